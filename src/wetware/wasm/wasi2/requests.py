"""`ww:guest/host.serve`: the request stream of a Python web application.

It is separate from the channel, so that the application can also use its capabilities.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from wetware.wasm.common.abi import REQUEST_STREAM_KEY
from wetware.wasm.common.traps import trap
from wetware.wasm.runtime.typed_hostcall import BLOCKED, ComponentFunction
from wetware.wasm.streams.channel import Writer
from wetware.wasm.wasi2.guest import (
    CHARACTER_BY_FLAG_BITS,
    ready_events,
    schedule_wake_up_unless_expired,
)
from wetware.wasm.wasi2.signatures import MAX_READ_BYTES, WRITE_REFUSED

if TYPE_CHECKING:
    from wetware.wasm.runtime.caller import Caller

__all__ = ["SERVE_FUNCTION"]

READABLE: Final = 32
WRITABLE: Final = 64


def _exchange_request_data(caller: Caller, content: bytes, interest: int, timeout: int) -> Any:
    if content:
        output = caller.outputs.get(REQUEST_STREAM_KEY)
        if not isinstance(output, Writer):
            raise trap("this process was not started as a web application")
        try:
            if output.write_beyond_capacity(caller, content) is None:
                return CHARACTER_BY_FLAG_BITS[WRITE_REFUSED]
        except OSError:  # the node has stopped serving, and will end this process
            pass
        caller.run_loop_callbacks()
    return _finish_request_exchange(caller, content, interest, timeout)


def _finish_request_exchange(caller: Caller, _content: bytes, interest: int, timeout: int) -> Any:
    source = caller.inputs.get(REQUEST_STREAM_KEY)
    if source is None:
        raise trap("this process was not started as a web application")
    content = source.read(caller, MAX_READ_BYTES) if interest & READABLE else None
    ready = ready_events(caller, interest)
    if content is not None:
        ready |= READABLE
    if interest & WRITABLE:
        output = caller.outputs[REQUEST_STREAM_KEY]
        try:
            ready |= WRITABLE if output.writable(caller) else 0
        except OSError:
            ready |= WRITABLE
    if not ready and schedule_wake_up_unless_expired(caller, None if timeout < 0 else timeout):
        return BLOCKED
    return (
        CHARACTER_BY_FLAG_BITS[ready] + content.decode("latin-1")
        if content
        else CHARACTER_BY_FLAG_BITS[ready]
    )


SERVE_FUNCTION: Final = ComponentFunction(_exchange_request_data, again=_finish_request_exchange)
