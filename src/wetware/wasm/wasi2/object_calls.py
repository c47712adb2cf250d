"""The functions of `ww:guest/host` with which a Python subprocess calls its sandbox's installer.

Any other process has every call refused. A saved interpreter then repeats it over its RPC connection.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from wetware.wasm.runtime.typed_hostcall import BLOCKED, ComponentFunction
from wetware.wasm.wasi2.guest import ready_events, schedule_wake_up_unless_expired

if TYPE_CHECKING:
    from wetware.wasm.runtime.caller import Caller

__all__ = ["OBJECT_CALLS"]

_CALL_REFUSED_REPLY: Final = "-"
_NO_REPLY: Final = ""


def _call(caller: Caller, number: int, name: str, method: str, arguments: bytes, *wait: int) -> Any:
    if caller.calls is None or not caller.calls.send(caller, number, name, method, arguments):
        return _CALL_REFUSED_REPLY
    if wait[1]:  # a guest that does not wait may have more calls to send first
        caller.run_loop_callbacks()
    return _await_reply(caller, number, name, method, arguments, *wait)


def _await_reply(
    caller: Caller, number: int, _name: str, _method: str, _arguments: bytes, interest: int, timeout: int
) -> Any:
    assert caller.calls is not None
    # Other events come first, or a loop of quick calls would never notice an interrupt.
    if not timeout or (interest and ready_events(caller, interest)):
        return _NO_REPLY
    reply = caller.calls.take_reply(number)
    if reply is not None:
        return reply
    return BLOCKED if schedule_wake_up_unless_expired(caller, None if timeout < 0 else timeout) else _NO_REPLY


def _next_reply(caller: Caller) -> str:
    if caller.calls is None or (number := caller.calls.answered_call()) is None:
        return _NO_REPLY
    return f"{number} {caller.calls.take_reply(number)}"


def _cancel(caller: Caller, number: int) -> None:
    if caller.calls is not None:
        caller.calls.cancel(number)


OBJECT_CALLS: Final = {
    "call-object": ComponentFunction(_call, again=_await_reply, cut=lambda *_: _NO_REPLY),
    "next-reply": ComponentFunction(_next_reply, inline=True),
    "cancel-call": ComponentFunction(_cancel),
}
