"""Calls granted functions and objects through the host, without an RPC connection (`host/direct_calls.py`).

Invariants:

1. If the calling task may block (`GuestLoop.blocking_wait_events_and_timeout`), one host call sends the call
   and returns its reply. Otherwise the event loop reads the reply, as it would from a socket.
2. Cancelling the calling task cancels the call in the host.
3. Calls that are open in a snapshot fail in the resumed process, like those on its connection.
"""

from __future__ import annotations

import asyncio
import itertools
from typing import TYPE_CHECKING, Final

from wetware.capnp.rpc.exceptions import FIRST_CALL_WITH_PARTS, UnansweredError
from wetware.guest import host

if TYPE_CHECKING:
    from wetware.guest.loop import GuestLoop

__all__ = ["call", "call_and_block", "fail_open_calls"]

_numbers: Final = itertools.count(FIRST_CALL_WITH_PARTS)
_open_calls: Final[dict[int, asyncio.Future[str]]] = {}
"""The calls whose replies the event loop waits for, by number."""


async def call(loop: GuestLoop, name: str, method: str, arguments: str) -> str | None:
    """Make a call, and return its encoded reply (`guest.wit`), or None if the host did not accept it."""
    number = next(_numbers)
    reply = host.call_object(number, name, method, arguments, *loop.blocking_wait_events_and_timeout())
    if reply != "":
        return reply
    future: asyncio.Future[str] = loop.create_future()
    _open_calls[number] = future
    if not loop.is_waiting_for_replies:
        loop.add_reader(host.CALL_REPLIES_DESCRIPTOR, _read_replies)
    try:
        return await future
    finally:
        if _open_calls.pop(number, None) is not None:
            host.cancel_call(number)
        if not any(each.get_loop() is loop for each in _open_calls.values()):
            loop.remove_reader(host.CALL_REPLIES_DESCRIPTOR)


def call_and_block(name: str, arguments: bytes) -> None:
    """Call a granted function without an event loop, and ignore its reply, or that it was not granted."""
    number = next(_numbers)
    if host.call_object(number, name, "", arguments.decode(), 0, None) == "":
        host.cancel_call(number)


def _read_replies() -> None:
    while _open_calls and (found := host.next_reply()) is not None:
        future = _open_calls.pop(found[0], None)
        if future is not None and not future.done() and not future.get_loop().is_closed():
            future.set_result(found[1])


def fail_open_calls(why: str) -> None:
    """Fail the open calls after resuming from a snapshot, because the process has a new host."""
    for future in _open_calls.values():
        if not future.done() and not future.get_loop().is_closed():
            future.set_exception(UnansweredError(why))
    _open_calls.clear()
