"""Generated from primes.capnp by `python -m wetware.capnp.generate`; do not edit.

The interfaces between the supervisor and its workers.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xd3c5f0a4b1e27a91

class Worker_CountParams(_rt.StructReader, size=(1, 0), id=0x8bc1c1a5640f75ac):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Worker_CountParams_Builder"
    below: _rt.UInt32 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Worker_CountParams_Fields]) -> Worker_CountParams_Builder:
        return _rt.new_message(Worker_CountParams_Builder, fields)
class Worker_CountParams_Builder(Worker_CountParams, _rt.StructBuilder): __slots__ = ()

class Worker_CountResults(_rt.StructReader, size=(1, 0), id=0xef398553ca9abfd4):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Worker_CountResults_Builder"
    primes: _rt.UInt32 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Worker_CountResults_Fields]) -> Worker_CountResults_Builder:
        return _rt.new_message(Worker_CountResults_Builder, fields)
class Worker_CountResults_Builder(Worker_CountResults, _rt.StructBuilder): __slots__ = ()
class Worker_CountResults_Promise(_rt.PendingCall[Worker_CountResults]): __slots__ = ()

class Worker(_rt.Client, id=0x8b98253cf6493aa3):
    """Provided by each worker."""
    __slots__ = ()
    CountParams: _rt.TypeAlias = "Worker_CountParams"
    CountResults: _rt.TypeAlias = "Worker_CountResults"
    Server: _rt.TypeAlias = "Worker_Server"
    @_rt.method(0)
    def count(self, **params: _rt.Unpack[Worker_CountParams_Fields]) -> Worker_CountResults_Promise:
        """Count the primes less than `below`."""
        ...
class Worker_Server(_rt.Server, client=Worker):
    __slots__ = ()
    @_rt.abstractmethod
    async def count(
        self, *, below: int, context: _rt.CallContext,
    ) -> _rt.Returns[Worker_CountResults, Worker_CountResults_Fields]: ...

class Journal_NoteParams(_rt.StructReader, size=(0, 1), id=0xa4233c18239953d4):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Journal_NoteParams_Builder"
    text: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Journal_NoteParams_Fields]) -> Journal_NoteParams_Builder:
        return _rt.new_message(Journal_NoteParams_Builder, fields)
class Journal_NoteParams_Builder(Journal_NoteParams, _rt.StructBuilder): __slots__ = ()

class Journal(_rt.Client, id=0x8b2d8f09dc2d3912):
    """Provided by the supervisor, to its workers only."""
    __slots__ = ()
    NoteParams: _rt.TypeAlias = "Journal_NoteParams"
    NoteResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "Journal_Server"
    @_rt.method(0)
    def note(self, **params: _rt.Unpack[Journal_NoteParams_Fields]) -> _rt.Empty_Promise: ...
class Journal_Server(_rt.Server, client=Journal):
    __slots__ = ()
    @_rt.abstractmethod
    async def note(
        self, *, text: str, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Worker_CountParams_Fields = _rt.TypedDict("Worker_CountParams_Fields", {"below": "int"}, total=False)
    Worker_CountResults_Fields = _rt.TypedDict("Worker_CountResults_Fields", {"primes": "int"}, total=False)
    Journal_NoteParams_Fields = _rt.TypedDict("Journal_NoteParams_Fields", {
        "text": "str | None",
    }, total=False)
