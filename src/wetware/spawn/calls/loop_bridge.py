"""Lets another event loop call an actor, as an `AsyncSandbox` does with one that it was granted.

A capability belongs to one loop, so only plain data crosses here. Each handle in it gets a bridge of its own.

Tests: `tests/leashes/test_several_loops.py`.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Unpack

from wetware.capnp.client import hook_of
from wetware.errors import BrokenError
from wetware.schema.host_object_capnp import HostObject, HostObject_Server

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.capnp.client import Client
    from wetware.schema.host_object_capnp import HostObject_CallParams_Fields, HostObject_CallResults_Fields

__all__ = ["on_this_loop"]


def on_this_loop(target: Client, home: asyncio.AbstractEventLoop) -> HostObject:
    """Return a capability of the running event loop for one of `home`."""
    held = HostObject(hook_of(target))
    return held if asyncio.get_running_loop() is home else HostObject(hook_of(_Bridge(held, home)))


class _Bridge(HostObject_Server):
    """Makes each call on the target's loop, in order. It has no raw parts, so callers send none."""

    __slots__ = ("_home", "_target")

    def __init__(self, target: HostObject, home: asyncio.AbstractEventLoop) -> None:
        self._target, self._home = target, home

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
        if self._home.is_closed():
            raise BrokenError("the event loop of this actor's creator has ended: start the actor again")
        request = self._forward(
            asyncio.get_running_loop(),
            list(handles),
            method=method,
            arguments=bytes(arguments),
            number=number,
            secret=secret,
            shapes=bytes(shapes),
        )
        reply, returned = await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(request, self._home))
        return reply | {"handles": [on_this_loop(each, self._home) for each in returned]}

    async def _forward(
        self,
        caller: asyncio.AbstractEventLoop,
        passed: list[HostObject],
        **fields: Unpack[HostObject_CallParams_Fields],
    ) -> tuple[HostObject_CallResults_Fields, list[HostObject]]:
        fields["handles"] = [on_this_loop(each, caller) for each in passed]
        reply = await self._target.call(**fields)
        return {
            "result": bytes(reply.result),
            "raised": reply.raised,
            "message": reply.message,
            "shape": bytes(reply.shape),
            "traceback": reply.traceback,
        }, list(reply.handles)
