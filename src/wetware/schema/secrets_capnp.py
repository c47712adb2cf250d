"""Generated from secrets.capnp by `python -m wetware.capnp.generate`; do not edit.

An account's secrets, which its jobs, services and functions request by name.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xe3a9c5d17b42f860

class Secrets_SetParams(_rt.StructReader, size=(0, 2), id=0xc46e30318caf20b2):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Secrets_SetParams_Builder"
    name: _rt.Text = _rt.at(0)
    value: _rt.Text = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Secrets_SetParams_Fields]) -> Secrets_SetParams_Builder:
        return _rt.new_message(Secrets_SetParams_Builder, fields)
class Secrets_SetParams_Builder(Secrets_SetParams, _rt.StructBuilder): __slots__ = ()

class Secrets_ListResults(_rt.StructReader, size=(0, 2), id=0xa3e7ebc7f04486e4):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Secrets_ListResults_Builder"
    names: _rt.TextList = _rt.at(0)
    revisions: _rt.UInt64List = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Secrets_ListResults_Fields]) -> Secrets_ListResults_Builder:
        return _rt.new_message(Secrets_ListResults_Builder, fields)
class Secrets_ListResults_Builder(Secrets_ListResults, _rt.StructBuilder):
    __slots__ = ()
    init_names: _rt.InitList[str] = _rt.init("names")
    init_revisions: _rt.InitList[int] = _rt.init("revisions")
class Secrets_ListResults_Promise(_rt.PendingCall[Secrets_ListResults]): __slots__ = ()

class Secrets_RemoveParams(_rt.StructReader, size=(0, 1), id=0xf77644c98c65899e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Secrets_RemoveParams_Builder"
    name: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Secrets_RemoveParams_Fields]) -> Secrets_RemoveParams_Builder:
        return _rt.new_message(Secrets_RemoveParams_Builder, fields)
class Secrets_RemoveParams_Builder(Secrets_RemoveParams, _rt.StructBuilder): __slots__ = ()

class Secrets(_rt.Client, id=0x8a09d1718befa1cb):
    """No method returns a secret's value."""
    __slots__ = ()
    SetParams: _rt.TypeAlias = "Secrets_SetParams"
    SetResults: _rt.TypeAlias = "_rt.Empty"
    ListParams: _rt.TypeAlias = "_rt.Empty"
    ListResults: _rt.TypeAlias = "Secrets_ListResults"
    RemoveParams: _rt.TypeAlias = "Secrets_RemoveParams"
    RemoveResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "Secrets_Server"
    @_rt.method(0)
    def set(self, **params: _rt.Unpack[Secrets_SetParams_Fields]) -> _rt.Empty_Promise:
        """Store a secret, replacing any with the same name."""
        ...
    @_rt.method(1)
    def list(self) -> Secrets_ListResults_Promise:
        """For each name, the key-value store's revision at which the secret got its value."""
        ...
    @_rt.method(2)
    def remove(self, **params: _rt.Unpack[Secrets_RemoveParams_Fields]) -> _rt.Empty_Promise:
        """Delete a secret. Unknown names are ignored."""
        ...
class Secrets_Server(_rt.Server, client=Secrets):
    __slots__ = ()
    @_rt.abstractmethod
    async def set(
        self, *, name: str, value: str, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def list(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Secrets_ListResults, Secrets_ListResults_Fields]: ...
    @_rt.abstractmethod
    async def remove(
        self, *, name: str, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Secrets_SetParams_Fields = _rt.TypedDict("Secrets_SetParams_Fields", {
        "name": "str | None", "value": "str | None",
    }, total=False)
    Secrets_ListResults_Fields = _rt.TypedDict("Secrets_ListResults_Fields", {
        "names": "_rt.Iterable[str]", "revisions": "_rt.Iterable[int]",
    }, total=False)
    Secrets_RemoveParams_Fields = _rt.TypedDict("Secrets_RemoveParams_Fields", {
        "name": "str | None",
    }, total=False)
