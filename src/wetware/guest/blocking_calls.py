"""Calls granted functions without running the event loop. Arguments and results are plain data.

Meanwhile, the connection still serves the calls that arrive, and takes the replies for other tasks.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final, cast

from wetware.base.guest_protocol.installation import INSTALLER_NAME
from wetware.base.steps import finish
from wetware.base.values import plain_data
from wetware.capnp.rpc.core.frames import OBJECT_INTERFACE
from wetware.capnp.rpc.exceptions import call_error
from wetware.errors import BrokenError
from wetware.guest import host
from wetware.guest.link import connected_loop, link_on
from wetware.guest.loop import new_event_loop
from wetware.spawn.calls.exports import (
    EncodedCall,
    LocalReply,
    content_of,
    encode_for,
    reading_outcome,
    reply_of,
)
from wetware.spawn.calls.handles import Conventions

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.base.steps import Steps
    from wetware.guest.loop import GuestLoop

__all__ = ["call_and_block", "call_installer", "calling"]

_UNTYPED: Final = Conventions(typed=False)
_WAIT_SECONDS: Final = 0.25
"""Another thread may read the reply, which would not end the wait."""


def call_and_block(name: str, *arguments: object) -> object:
    """Call a granted function, and return its result or raise its exception."""
    return finish(calling(name, arguments))


def calling(name: str, arguments: Sequence[object]) -> Steps[object]:
    """Like `call_and_block`. Its caller can be interrupted between steps. Closing it cancels the call."""
    running = cast("GuestLoop | None", asyncio._get_running_loop())  # noqa: SLF001 - documented
    is_own_loop = running is None and connected_loop() is None
    loop = connected_loop() or running or new_event_loop()
    asyncio._set_running_loop(loop)  # noqa: SLF001 - as above
    try:
        with loop.accepting_callbacks():
            return (yield from _calling_on(loop, name, arguments))
    finally:
        asyncio._set_running_loop(running)  # noqa: SLF001 - as above
        if is_own_loop:
            loop.close()


def _calling_on(loop: GuestLoop, name: str, arguments: Sequence[object]) -> Steps[object]:
    link = link_on(loop)
    hook = link.peer.connection.imports.named(name)
    call = encode_for(hook, "", arguments, {}, _UNTYPED)
    content = content_of(call, (), _UNTYPED) if isinstance(call, EncodedCall) else call
    answer = hook.send(OBJECT_INTERFACE, 0, content)
    try:
        while not answer.done:
            loop.poll_connection(_WAIT_SECONDS)
            yield 1
    finally:
        if not answer.done:
            answer.cancel()
            link.flush()
    return finish(reading_outcome(reply_of(answer), "", _UNTYPED))


def call_installer(method: str, arguments: Sequence[object]) -> LocalReply:
    """In a subprocess, which has no connection, call its sandbox's installer."""
    reply = host.call_object(INSTALLER_NAME, method, plain_data.encode([arguments, {}]).decode())
    if reply is None:
        raise BrokenError("this sandbox has no installer, or another call to it is in progress")
    if reply[0] == "r":
        return LocalReply(reply[1:].encode("latin-1"), "", "")
    if reply[0] == "x":
        raised, _, message = reply[1:].partition("\0")
        return LocalReply(b"", raised, message)
    raise call_error(int(reply[1]), reply[2:])
