"""The guest-side proxies for Python functions and objects that the host has granted.

    await granted("shop").email("ada@site.test", subject="Hello")
    await host.capability("price")("tea", count=2)

Arguments and results are plain data. An exception raised by the call is raised again here. The host side is
`spawn/host_objects.py`.
"""

from __future__ import annotations

import builtins
from functools import partial
from typing import TYPE_CHECKING, Any

from wetware.base import plain_data
from wetware.capnp.client import Client
from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.errors import LocalError
from wetware.guest.relay import RELAYS
from wetware.schema.host_object_capnp import HostObject

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

__all__ = ["GrantedObject", "ObjectClient", "resolve_granted"]


class ObjectClient(Client):
    """A proxy for a Python function or object, which needs no schema. Its calls must be awaited."""

    __slots__ = ()

    def __getattr__(self, method: str) -> Any:
        if method.startswith("_"):
            raise AttributeError(f"a capability has no attribute {method!r}")
        return partial(_call, self, method)

    async def __call__(self, *args: object, **named: object) -> Any:
        return await _call(self, "", *args, **named)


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
        return partial(_call, self, method)

    async def __call__(self, *args: object, **named: object) -> Any:
        return await _call(self, "", *args, **named)

    def __repr__(self) -> str:
        return f"<{self._name} of the host>"


async def resolve_granted(what: object) -> object:
    """Resolve a `GrantedObject` to its capability, so that it can be passed to a child."""
    return await what._find(what._name) if isinstance(what, GrantedObject) else what  # noqa: SLF001 - of this file


async def _call(what: ObjectClient | GrantedObject, method: str, /, *args: object, **named: object) -> Any:
    if RELAYS and RELAYS[0].is_needed():
        return RELAYS[0].run(_call(what, method, *args, **named))
    arguments = plain_data.encode([args, named])
    client: Any = await resolve_granted(what)
    try:
        answer = await client._as(HostObject).call(method=method, arguments=arguments)  # noqa: SLF001 - its way to cast
    except UnimplementedError:
        raise LocalError(
            "this capability is not a Python function or object: pass its interface class, as in "
            "`host.capability(name, Journal)`"
        ) from None
    if answer.raised:
        kind: Any = getattr(builtins, answer.raised, None)
        known = isinstance(kind, type) and issubclass(kind, Exception)
        raise (kind if known else RuntimeError)(answer.message)
    return plain_data.decode(bytes(answer.result))
