"""Generated from host_object.capnp by `python -m wetware.capnp.generate`; do not edit.

Calls to Python functions and objects that have no schema.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0x9faea52991429172

class HostObject_CallParams(_rt.StructReader, size=(2, 6), id=0xa243ac53569279ad):
    __slots__ = ()
    Builder: _rt.TypeAlias = "HostObject_CallParams_Builder"
    method: _rt.Text = _rt.at(0)
    arguments: _rt.Data = _rt.at(1)
    number: _rt.Text = _rt.at(2)
    handles: _rt.InterfaceList[HostObject, HostObject_Server] = _rt.at(3)
    secret: _rt.UInt64 = _rt.at(0)
    shapes: _rt.Data = _rt.at(4)
    parts: _rt.Data = _rt.at(5)
    accepts_parts: _rt.Bool = _rt.at(64)
    @staticmethod
    def new(**fields: _rt.Unpack[HostObject_CallParams_Fields]) -> HostObject_CallParams_Builder:
        return _rt.new_message(HostObject_CallParams_Builder, fields)
class HostObject_CallParams_Builder(HostObject_CallParams, _rt.StructBuilder):
    __slots__ = ()
    init_handles: _rt.InitList[HostObject] = _rt.init("handles")

class HostObject_CallResults(_rt.StructReader, size=(0, 7), id=0xc4978e26abd276c0):
    __slots__ = ()
    Builder: _rt.TypeAlias = "HostObject_CallResults_Builder"
    result: _rt.Data = _rt.at(0)
    raised: _rt.Text = _rt.at(1)
    message: _rt.Text = _rt.at(2)
    handles: _rt.InterfaceList[HostObject, HostObject_Server] = _rt.at(3)
    shape: _rt.Data = _rt.at(4)
    traceback: _rt.Text = _rt.at(5)
    parts: _rt.Data = _rt.at(6)
    @staticmethod
    def new(**fields: _rt.Unpack[HostObject_CallResults_Fields]) -> HostObject_CallResults_Builder:
        return _rt.new_message(HostObject_CallResults_Builder, fields)
class HostObject_CallResults_Builder(HostObject_CallResults, _rt.StructBuilder):
    __slots__ = ()
    init_handles: _rt.InitList[HostObject] = _rt.init("handles")
class HostObject_CallResults_Promise(_rt.PendingCall[HostObject_CallResults]): __slots__ = ()

class HostObject(_rt.Client, id=0xa7080844b48ebfb6):
    """A function, or an object with methods. Arguments and results are plain data: JSON as defined in
    `wetware/base/values/plain_data.py`. Wetware's own programs replace the messages of `call` by frames
    (`wetware/capnp/rpc/core/frames.py`) if both ends of a connection ask for that.
    """
    __slots__ = ()
    CallParams: _rt.TypeAlias = "HostObject_CallParams"
    CallResults: _rt.TypeAlias = "HostObject_CallResults"
    Server: _rt.TypeAlias = "HostObject_Server"
    @_rt.method(0)
    def call(self, **params: _rt.Unpack[HostObject_CallParams_Fields]) -> HostObject_CallResults_Promise:
        """Call a method, or the function itself if `method` is empty. `arguments` contains a list of positional
        arguments and a mapping of keyword arguments. If the caller caused an exception, `raised` is its type and
        `message` its text; otherwise `raised` is empty. `number` is an optional idempotency key, which is the
        same for each retry of a call.

        `handles` has the capabilities, of any interface, for the placeholders in the plain data
        (`wetware/spawn/calls/handles.py`). A reply with both `raised` and `result` is *extended*: `result` contains the
        name of a listed exception, its fields, and the places of the handles. If `raised` is "Handles", the call
        has succeeded, the name is empty, and the result stands in place of the fields.

        `parts` has large bytes and texts that were taken out of the plain data, which then names their places
        (`wetware/base/values/raw_parts.py`). A reply has parts or raw arrays only if the call has `acceptsParts`.
        Whatever forwards a call without covering its parts must leave out both fields.

        Only actors read the other fields. If `secret` is the number that the actor has given to its creator, any
        exception has its type, its text and a `traceback`. `shapes` offers the types of the arguments, and asks
        for the `shape` of the result (`wetware/spawn/calls/offered_types.py`).
        """
        ...
class HostObject_Server(_rt.Server, client=HostObject):
    __slots__ = ()
    @_rt.abstractmethod
    async def call(
        self, *, method: str, arguments: memoryview, number: str, handles: _rt.ListReader[HostObject],
        secret: int, shapes: memoryview, parts: memoryview, accepts_parts: bool, context: _rt.CallContext,
    ) -> _rt.Returns[HostObject_CallResults, HostObject_CallResults_Fields]: ...

class GuestCalls_TakeReplyParams(_rt.StructReader, size=(1, 0), id=0xe2a4c32ab6c864a7):
    __slots__ = ()
    Builder: _rt.TypeAlias = "GuestCalls_TakeReplyParams_Builder"
    number: _rt.UInt64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[GuestCalls_TakeReplyParams_Fields]) -> GuestCalls_TakeReplyParams_Builder:
        return _rt.new_message(GuestCalls_TakeReplyParams_Builder, fields)
class GuestCalls_TakeReplyParams_Builder(GuestCalls_TakeReplyParams, _rt.StructBuilder): __slots__ = ()

class GuestCalls_TakeReplyResults(_rt.StructReader, size=(0, 4), id=0xfe704b6354f09008):
    __slots__ = ()
    Builder: _rt.TypeAlias = "GuestCalls_TakeReplyResults_Builder"
    result: _rt.Data = _rt.at(0)
    raised: _rt.Text = _rt.at(1)
    message: _rt.Text = _rt.at(2)
    handles: _rt.InterfaceList[HostObject, HostObject_Server] = _rt.at(3)
    @staticmethod
    def new(**fields: _rt.Unpack[GuestCalls_TakeReplyResults_Fields]) -> GuestCalls_TakeReplyResults_Builder:
        return _rt.new_message(GuestCalls_TakeReplyResults_Builder, fields)
class GuestCalls_TakeReplyResults_Builder(GuestCalls_TakeReplyResults, _rt.StructBuilder):
    __slots__ = ()
    init_handles: _rt.InitList[HostObject] = _rt.init("handles")
class GuestCalls_TakeReplyResults_Promise(_rt.PendingCall[GuestCalls_TakeReplyResults]): __slots__ = ()

class GuestCalls_SetIdleParams(_rt.StructReader, size=(1, 0), id=0x87e3d567923ab410):
    __slots__ = ()
    Builder: _rt.TypeAlias = "GuestCalls_SetIdleParams_Builder"
    idle: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[GuestCalls_SetIdleParams_Fields]) -> GuestCalls_SetIdleParams_Builder:
        return _rt.new_message(GuestCalls_SetIdleParams_Builder, fields)
class GuestCalls_SetIdleParams_Builder(GuestCalls_SetIdleParams, _rt.StructBuilder): __slots__ = ()

class GuestCalls(_rt.Client, id=0xe3641cdc820a072b):
    """What the bootstrap capability of a guest's connection offers for its calls."""
    __slots__ = ()
    TakeReplyParams: _rt.TypeAlias = "GuestCalls_TakeReplyParams"
    TakeReplyResults: _rt.TypeAlias = "GuestCalls_TakeReplyResults"
    SetIdleParams: _rt.TypeAlias = "GuestCalls_SetIdleParams"
    SetIdleResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "GuestCalls_Server"
    @_rt.method(0)
    def take_reply(self, **params: _rt.Unpack[GuestCalls_TakeReplyParams_Fields]) -> GuestCalls_TakeReplyResults_Promise:
        """Obsolete: it always fails. Saved interpreters call it only for a reply to `call-object` (`guest.wit`)."""
        ...
    @_rt.method(1)
    def set_idle(self, **params: _rt.Unpack[GuestCalls_SetIdleParams_Fields]) -> _rt.Empty_Promise:
        """Say whether an interpreter is between snippets. Calls to its objects then fail, instead of waiting."""
        ...
class GuestCalls_Server(_rt.Server, client=GuestCalls):
    __slots__ = ()
    @_rt.abstractmethod
    async def take_reply(
        self, *, number: int, context: _rt.CallContext,
    ) -> _rt.Returns[GuestCalls_TakeReplyResults, GuestCalls_TakeReplyResults_Fields]: ...
    @_rt.abstractmethod
    async def set_idle(
        self, *, idle: bool, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    HostObject_CallParams_Fields = _rt.TypedDict("HostObject_CallParams_Fields", {
        "method": "str | None", "arguments": "_rt.Bytes | None", "number": "str | None",
        "handles": "_rt.Iterable[HostObject | HostObject_Server | None] | None", "secret": "int",
        "shapes": "_rt.Bytes | None", "parts": "_rt.Bytes | None", "accepts_parts": "bool",
    }, total=False)
    HostObject_CallResults_Fields = _rt.TypedDict("HostObject_CallResults_Fields", {
        "result": "_rt.Bytes", "raised": "str", "message": "str",
        "handles": "_rt.Iterable[HostObject | HostObject_Server | None]", "shape": "_rt.Bytes",
        "traceback": "str", "parts": "_rt.Bytes",
    }, total=False)
    GuestCalls_TakeReplyParams_Fields = _rt.TypedDict("GuestCalls_TakeReplyParams_Fields", {
        "number": "int",
    }, total=False)
    GuestCalls_TakeReplyResults_Fields = _rt.TypedDict("GuestCalls_TakeReplyResults_Fields", {
        "result": "_rt.Bytes", "raised": "str", "message": "str",
        "handles": "_rt.Iterable[HostObject | HostObject_Server | None]",
    }, total=False)
    GuestCalls_SetIdleParams_Fields = _rt.TypedDict("GuestCalls_SetIdleParams_Fields", {
        "idle": "bool",
    }, total=False)
