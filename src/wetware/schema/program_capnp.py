"""Generated from program.capnp by `python -m wetware.capnp.generate`; do not edit.

The interface that a program exposes to the user who runs it.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xd0a7c1b95e6f2c43

class Program_QuestionsResults(_rt.StructReader, size=(0, 1), id=0x9e026f31b04268a2):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Program_QuestionsResults_Builder"
    questions: _rt.Interface[questions_capnp.Questions, questions_capnp.Questions_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Program_QuestionsResults_Fields]) -> Program_QuestionsResults_Builder:
        return _rt.new_message(Program_QuestionsResults_Builder, fields)
class Program_QuestionsResults_Builder(Program_QuestionsResults, _rt.StructBuilder): __slots__ = ()
class Program_QuestionsResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    questions: _rt.Pipelined[questions_capnp.Questions] = _rt.pipelined(0)
class Program_QuestionsResults_Promise(Program_QuestionsResults_Pipeline, _rt.PendingCall[Program_QuestionsResults]): __slots__ = ()

class Program_LeashesResults(_rt.StructReader, size=(0, 1), id=0xa4354413eed3bc08):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Program_LeashesResults_Builder"
    leashes: _rt.Interface[Leashes, Leashes_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Program_LeashesResults_Fields]) -> Program_LeashesResults_Builder:
        return _rt.new_message(Program_LeashesResults_Builder, fields)
class Program_LeashesResults_Builder(Program_LeashesResults, _rt.StructBuilder): __slots__ = ()
class Program_LeashesResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    leashes: _rt.Pipelined[Leashes] = _rt.pipelined(0)
class Program_LeashesResults_Promise(Program_LeashesResults_Pipeline, _rt.PendingCall[Program_LeashesResults]): __slots__ = ()

class Program(_rt.Client, id=0xe5736537c3466efb):
    __slots__ = ()
    QuestionsParams: _rt.TypeAlias = "_rt.Empty"
    QuestionsResults: _rt.TypeAlias = "Program_QuestionsResults"
    LeashesParams: _rt.TypeAlias = "_rt.Empty"
    LeashesResults: _rt.TypeAlias = "Program_LeashesResults"
    Server: _rt.TypeAlias = "Program_Server"
    @_rt.method(0)
    def questions(self) -> Program_QuestionsResults_Promise:
        """Return the approval requests addressed to this user."""
        ...
    @_rt.method(1)
    def leashes(self) -> Program_LeashesResults_Promise: ...
class Program_Server(_rt.Server, client=Program):
    __slots__ = ()
    @_rt.abstractmethod
    async def questions(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Program_QuestionsResults, Program_QuestionsResults_Fields]: ...
    @_rt.abstractmethod
    async def leashes(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Program_LeashesResults, Program_LeashesResults_Fields]: ...

class Leashes_ListResults(_rt.StructReader, size=(0, 1), id=0xcc860155109397ed):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Leashes_ListResults_Builder"
    leashes: _rt.StructList[Leash, Leash_Builder, Leash_Fields] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Leashes_ListResults_Fields]) -> Leashes_ListResults_Builder:
        return _rt.new_message(Leashes_ListResults_Builder, fields)
class Leashes_ListResults_Builder(Leashes_ListResults, _rt.StructBuilder):
    __slots__ = ()
    init_leashes: _rt.InitList[Leash_Builder] = _rt.init("leashes")
class Leashes_ListResults_Promise(_rt.PendingCall[Leashes_ListResults]): __slots__ = ()

class Leashes_RevokeParams(_rt.StructReader, size=(0, 1), id=0xf77c14347cd9d4e8):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Leashes_RevokeParams_Builder"
    id: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Leashes_RevokeParams_Fields]) -> Leashes_RevokeParams_Builder:
        return _rt.new_message(Leashes_RevokeParams_Builder, fields)
class Leashes_RevokeParams_Builder(Leashes_RevokeParams, _rt.StructBuilder): __slots__ = ()

class Leashes(_rt.Client, id=0x92ce83d995afed86):
    """The leashes that the program has issued. A leash is a revocable proxy that enforces a call policy."""
    __slots__ = ()
    ListParams: _rt.TypeAlias = "_rt.Empty"
    ListResults: _rt.TypeAlias = "Leashes_ListResults"
    RevokeParams: _rt.TypeAlias = "Leashes_RevokeParams"
    RevokeResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "Leashes_Server"
    @_rt.method(0)
    def list(self) -> Leashes_ListResults_Promise:
        """List the visible leashes, oldest first."""
        ...
    @_rt.method(1)
    def revoke(self, **params: _rt.Unpack[Leashes_RevokeParams_Fields]) -> _rt.Empty_Promise:
        """Revoke one leash, or all of them if `id` is empty. Any holder of this capability may do so."""
        ...
class Leashes_Server(_rt.Server, client=Leashes):
    __slots__ = ()
    @_rt.abstractmethod
    async def list(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Leashes_ListResults, Leashes_ListResults_Fields]: ...
    @_rt.abstractmethod
    async def revoke(
        self, *, id: str, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

class Leash(_rt.StructReader, size=(2, 4), id=0xd3cd0b017d72b2aa):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Leash_Builder"
    id: _rt.Text = _rt.at(0)
    by: _rt.Text = _rt.at(1, doc="""A description of the program that issued the leash.""")
    name: _rt.Text = _rt.at(2, doc="""The name of the wrapped capability.""")
    calls: _rt.TextList = _rt.at(3, doc="""Descriptions of the most recent calls, oldest first.""")
    count: _rt.UInt64 = _rt.at(0, doc="""The total number of calls.""")
    revoked: _rt.Bool = _rt.at(64)
    @staticmethod
    def new(**fields: _rt.Unpack[Leash_Fields]) -> Leash_Builder:
        return _rt.new_message(Leash_Builder, fields)
class Leash_Builder(Leash, _rt.StructBuilder):
    __slots__ = ()
    init_calls: _rt.InitList[str] = _rt.init("calls")
class Leash_Promise(_rt.PendingCall[Leash]): __slots__ = ()

if _rt.TYPE_CHECKING:
    from . import questions_capnp
else:
    questions_capnp = _rt.schema_module(globals(), 'questions.capnp', 'questions_capnp', 0xc7b06ea1f2b0a3d9)

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Program_QuestionsResults_Fields = _rt.TypedDict("Program_QuestionsResults_Fields", {
        "questions": "questions_capnp.Questions | questions_capnp.Questions_Server | None",
    }, total=False)
    Program_LeashesResults_Fields = _rt.TypedDict("Program_LeashesResults_Fields", {
        "leashes": "Leashes | Leashes_Server | None",
    }, total=False)
    Leashes_ListResults_Fields = _rt.TypedDict("Leashes_ListResults_Fields", {
        "leashes": "_rt.Iterable[Leash | Leash_Fields]",
    }, total=False)
    Leashes_RevokeParams_Fields = _rt.TypedDict("Leashes_RevokeParams_Fields", {
        "id": "str | None",
    }, total=False)
    Leash_Fields = _rt.TypedDict("Leash_Fields", {
        "id": "str", "by": "str", "name": "str", "calls": "_rt.Iterable[str]", "count": "int",
        "revoked": "bool",
    }, total=False)
