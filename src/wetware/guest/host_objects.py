"""The guest-side proxies for Python functions and objects that the host has granted.

    await granted("shop").email("ada@site.test", subject="Hello")
    await host.capability("price")("tea", count=2)

Arguments and results are plain data. An exception raised by the call is raised again here. The host side is
`spawn/host_objects.py`. A call by name needs no RPC connection if the host accepts it directly
(`direct_calls.py`).
"""

from __future__ import annotations

import asyncio
import builtins
import contextlib
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

from wetware.base import plain_data
from wetware.base.installation import INSTALLER_NAME
from wetware.base.typed_values.calls import IN_TYPED_SNIPPET, encode_typed_call, explained
from wetware.base.typed_values.envelope import is_envelope, opened
from wetware.capnp.client import Client
from wetware.capnp.rpc.exceptions import UnimplementedError, call_error
from wetware.errors import LocalError
from wetware.guest import direct_calls, threads
from wetware.guest.loop import GuestLoop
from wetware.guest.relay import ACTIVE_RELAYS, is_relayed
from wetware.schema.host_object_capnp import HostObject
from wetware.spawn.exports import PLAIN_CALLS
from wetware.spawn.proxy_method import method_of
from wetware.spawn.received_values import received

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.base.call_log import CallLog

__all__ = ["CALL_CODES", "CALL_LOGS", "GrantedObject", "ObjectClient", "resolve_granted_object"]

MAX_DIRECT_ARGUMENT_BYTES: Final = 128 << 10
"""Larger arguments are sent over the RPC connection, which has flow control."""
MAX_CALLS_ON_CONNECTION: Final = 960
"""Further calls wait for their turn. The host refuses more than 1,024, which includes all other RPC calls."""

CALL_LOGS: Final[list[CallLog]] = []
"""In an agent's session, has the log of the current step."""

_NOT_LOGGED: Final = contextlib.nullcontext()
_calls_on_connection: Final[list[None]] = []
"""Has an entry for each call that is on the RPC connection, or is waiting for its turn or the login."""


class ObjectClient(Client):
    """A proxy for a Python function or object, which needs no schema. Its calls must be awaited."""

    __slots__ = ()

    def __getattr__(self, method: str) -> Any:
        if method.startswith("_"):
            raise AttributeError(f"a capability has no attribute {method!r}")
        return method_of(_call_host_object, self, method)

    async def __call__(self, /, *args: object, **named: object) -> Any:
        return await _call_host_object(self, "", *args, **named)


class GrantedObject:
    """A proxy for a granted function or object that is looked up by name on each call.

    Args:
        name: The name under which it was granted.
        find: Returns the capability with that name, or raises.
    """

    __slots__ = ("_find", "_name")

    def __init__(self, name: str, find: Callable[[str], Awaitable[Client]]) -> None:
        self._name = name
        self._find = find

    def __getattr__(self, method: str) -> Any:
        if method.startswith("_"):
            raise AttributeError(f"{self._name} has no method {method!r}")
        return method_of(_call_host_object, self, method)

    async def __call__(self, /, *args: object, **named: object) -> Any:
        return await _call_host_object(self, "", *args, **named)

    def __reduce__(self) -> tuple[object, ...]:
        # By default a copy would start without `_name`, and `__getattr__` would recurse.
        return GrantedObject, (self._name, self._find)

    def __repr__(self) -> str:
        return f"<{self._name} of the host>"


async def resolve_granted_object(what: object) -> object:
    """Resolve a `GrantedObject` to its capability, so that it can be passed to a child."""
    return await what._find(what._name) if isinstance(what, GrantedObject) else what  # noqa: SLF001 - of this file


async def _call_host_object(
    what: ObjectClient | GrantedObject, method: str, /, *args: object, **named: object
) -> Any:
    if ACTIVE_RELAYS and ACTIVE_RELAYS[0].is_needed():
        return ACTIVE_RELAYS[0].run(_call_host_object(what, method, *args, **named))
    name = what._name if isinstance(what, GrantedObject) else ""  # noqa: SLF001 - of this file
    is_logged = CALL_LOGS and name and name[0] != "_"  # the others are wetware's own
    is_typed = IN_TYPED_SNIPPET[0] and name != INSTALLER_NAME
    arguments = encode_typed_call(args, named) if is_typed else plain_data.encode_converted([args, named])
    reply = None
    try:
        with CALL_LOGS[0].call(f"{name}.{method}".rstrip("."), args, named) if is_logged else _NOT_LOGGED:
            if name and (loop := _loop_for_direct_call(method, arguments)) is not None:
                reply = await direct_calls.call(loop, name, method, arguments.decode())
            result = (
                await _call_over_connection(what, method, arguments)
                if reply is None
                else _decode_reply(reply)
            )
    except UnimplementedError:
        raise LocalError(
            "this capability is not a Python function or object: pass its interface class, as in "
            "`host.capability(name, Journal)`"
        ) from None
    return received(opened(result)) if is_typed and is_envelope(result) else result


CALL_CODES: Final = tuple(
    f.__code__ for f in (ObjectClient.__call__, GrantedObject.__call__, _call_host_object, *PLAIN_CALLS)
)
"""The code of each coroutine that a proxy returns."""


def _loop_for_direct_call(method: str, arguments: bytes) -> GuestLoop | None:
    """Return the running loop if the call can bypass the RPC connection, otherwise None."""
    loop = asyncio.get_running_loop()
    if (
        isinstance(loop, GuestLoop)
        and not (_calls_on_connection or loop.has_open_questions)  # it would overtake them
        and len(arguments) <= MAX_DIRECT_ARGUMENT_BYTES
        and (not method or method.isidentifier())
        and threads.is_main()
    ):
        return loop
    return None


def _decode_reply(reply: str) -> Any:
    """Return the result in a direct call's reply (`guest.wit`), or raise its exception."""
    if reply[0] == "r":
        return plain_data.decode(reply[1:].encode("latin-1"))
    if reply[0] == "x":
        raised, _, message = reply[1:].partition("\0")
        raise _rebuild_exception(raised, message)
    raise call_error(int(reply[1]), *reply[2:].split("\0", 1))


@lru_cache(1)
def _call_slots(_loop: asyncio.AbstractEventLoop) -> asyncio.Semaphore:
    """Return the semaphore that admits a loop's calls to the RPC connection, in the order of their start."""
    return asyncio.Semaphore(MAX_CALLS_ON_CONNECTION)


async def _call_over_connection(what: ObjectClient | GrantedObject, method: str, arguments: bytes) -> Any:
    _calls_on_connection.append(None)
    try:
        async with contextlib.nullcontext() if is_relayed() else _call_slots(asyncio.get_running_loop()):
            client: Any = await resolve_granted_object(what)
            answer = await client._as(HostObject).call(method=method, arguments=arguments)  # noqa: SLF001 - its way to cast
    finally:
        _calls_on_connection.pop()
    if answer.raised:
        raise _rebuild_exception(answer.raised, answer.message)
    return plain_data.decode(bytes(answer.result))


def _rebuild_exception(raised: str, message: str) -> Exception:
    kind: Any = getattr(builtins, raised, None)
    known = isinstance(kind, type) and issubclass(kind, Exception)
    error: Exception = (kind if known else RuntimeError)(explained(message))
    return error
