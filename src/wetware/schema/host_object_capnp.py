"""Generated from host_object.capnp by `python -m wetware.capnp.generate`; do not edit.

Calls to Python functions and objects that have no schema.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0x9faea52991429172

class HostObject_CallParams(_rt.StructReader, size=(0, 3), id=0xa243ac53569279ad):
    __slots__ = ()
    Builder: _rt.TypeAlias = "HostObject_CallParams_Builder"
    method: _rt.Text = _rt.at(0)
    arguments: _rt.Data = _rt.at(1)
    number: _rt.Text = _rt.at(2)
    @staticmethod
    def new(**fields: _rt.Unpack[HostObject_CallParams_Fields]) -> HostObject_CallParams_Builder:
        return _rt.new_message(HostObject_CallParams_Builder, fields)
class HostObject_CallParams_Builder(HostObject_CallParams, _rt.StructBuilder): __slots__ = ()

class HostObject_CallResults(_rt.StructReader, size=(0, 3), id=0xc4978e26abd276c0):
    __slots__ = ()
    Builder: _rt.TypeAlias = "HostObject_CallResults_Builder"
    result: _rt.Data = _rt.at(0)
    raised: _rt.Text = _rt.at(1)
    message: _rt.Text = _rt.at(2)
    message_ = message
    @staticmethod
    def new(**fields: _rt.Unpack[HostObject_CallResults_Fields]) -> HostObject_CallResults_Builder:
        return _rt.new_message(HostObject_CallResults_Builder, fields)
class HostObject_CallResults_Builder(HostObject_CallResults, _rt.StructBuilder): __slots__ = ()
class HostObject_CallResults_Promise(_rt.PendingCall[HostObject_CallResults]): __slots__ = ()

class HostObject(_rt.Client, id=0xa7080844b48ebfb6):
    """A function, or an object with methods. Arguments and results are plain data: JSON as defined in
    `wetware/base/plain_data.py`.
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
        """
        ...
class HostObject_Server(_rt.Server, client=HostObject):
    __slots__ = ()
    @_rt.abstractmethod
    async def call(
        self, *, method: str, arguments: memoryview, number: str, context: _rt.CallContext,
    ) -> _rt.Returns[HostObject_CallResults, HostObject_CallResults_Fields]: ...

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    HostObject_CallParams_Fields = _rt.TypedDict("HostObject_CallParams_Fields", {
        "method": "str | None", "arguments": "_rt.Bytes | None", "number": "str | None",
    }, total=False)
    HostObject_CallResults_Fields = _rt.TypedDict("HostObject_CallResults_Fields", {
        "result": "_rt.Bytes", "raised": "str", "message": "str", "message_": "str",
    }, total=False)
