"""Lets another event loop call an object, as an `AsyncSandbox` does with an actor that it was granted.

A capability belongs to one loop, so only plain data crosses here. Each handle in it gets a bridge of its own.

Tests: `tests/leashes/test_several_loops.py`.
"""

from __future__ import annotations

import asyncio
from itertools import islice
from typing import TYPE_CHECKING, Final
from weakref import WeakValueDictionary

from wetware.capnp.client import hook_of
from wetware.capnp.rpc.runner import server_of
from wetware.errors import BrokenError
from wetware.schema.host_object_capnp import HostObject, HostObject_Server
from wetware.spawn.calls.handles import MAX_HANDLES

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.capnp.client import Client
    from wetware.schema.host_object_capnp import HostObject_CallParams_Fields, HostObject_CallResults_Fields

__all__ = ["on_this_loop"]

_bridges: Final[WeakValueDictionary[tuple[int, asyncio.AbstractEventLoop], _Bridge]] = WeakValueDictionary()
"""By the `id` of the target's hook and the calling loop, so that equal handles stay equal."""


def on_this_loop(target: Client, home: asyncio.AbstractEventLoop) -> HostObject:
    """Return a capability of the running event loop for one of `home`."""
    hook, loop = hook_of(target), asyncio.get_running_loop()
    if isinstance(returning := server_of(hook), _Bridge) and returning.home is loop:
        return returning.target
    if loop is home:
        return HostObject(hook)
    return HostObject(hook_of(_bridges.setdefault((id(hook), loop), _Bridge(HostObject(hook), home))))


class _Bridge(HostObject_Server):
    """Makes each call on the target's loop, in order. It has no raw parts, so callers send none."""

    __slots__ = ("home", "target")

    def __init__(self, target: HostObject, home: asyncio.AbstractEventLoop) -> None:
        self.target, self.home = target, home

    async def call(
        self,
        *,
        method: str,
        arguments: memoryview,
        number: str,
        handles: Iterable[HostObject],
        secret: int,
        shapes: memoryview,
        **_unused: object,
    ) -> HostObject_CallResults_Fields:
        if not self.home.is_running():
            raise BrokenError("the event loop of this object is not running: grant it from one that is")
        fields: HostObject_CallParams_Fields = {"method": method, "number": number, "secret": secret}
        fields |= {"arguments": bytes(arguments), "shapes": bytes(shapes)}
        request = self._forward(asyncio.get_running_loop(), fields, [*islice(handles, MAX_HANDLES)])
        try:
            reply, returned = await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(request, self.home))
        finally:
            fields |= {"arguments": b"", "shapes": b""}  # a blocked loop would keep a cancelled call
        return reply | {"handles": [on_this_loop(each, self.home) for each in returned]}

    async def _forward(
        self,
        caller: asyncio.AbstractEventLoop,
        fields: HostObject_CallParams_Fields,
        passed: list[HostObject],
    ) -> tuple[HostObject_CallResults_Fields, list[HostObject]]:
        reply = await self.target.call(
            **fields | {"handles": [on_this_loop(each, caller) for each in passed]}
        )
        return {
            "result": bytes(reply.result),
            "raised": reply.raised,
            "message": reply.message,
            "shape": bytes(reply.shape),
            "traceback": reply.traceback,
        }, [*islice(reply.handles, MAX_HANDLES)]
