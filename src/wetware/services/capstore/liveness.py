"""Checks whether the provider of a capability is still alive."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any, Final

from wetware.capnp.client import hook_of
from wetware.capnp.rpc.core.capability import BrokenCap
from wetware.capnp.wire.message import MessageBuilder
from wetware.errors import BrokenError

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp.client import Client
    from wetware.capnp.hooks import Answer

__all__ = ["PING_INTERFACE_ID", "final_target", "is_alive", "is_lost", "is_remote", "probe"]

PING_INTERFACE_ID: Final = 0x8E3C5E0A1F8B7D42
"""A live provider responds with `unimplemented`, unless it implements `LoopbackGrants`, which has this id."""


def final_target(capability: Client) -> Any:
    """Return the local object that finally receives a capability's calls, after unwrapping all membranes."""
    hook: Any = hook_of(capability)
    end = hook.resolved()
    while (inner := getattr(end, "inner", None)) is not None:
        end = inner.resolved()
    return end


def is_lost(capability: Client) -> bool:
    """Return whether calls are known to fail, because the connection closed or the capability was revoked.

    A paused client counts as lost too (`host/paused_clients.py`).
    """
    end = final_target(capability)
    connection = getattr(end, "connection", None)
    if connection is not None and (connection.error is not None or connection.is_peer_paused):
        return True
    return isinstance(end, BrokenCap)


def is_remote(capability: Client) -> bool:
    """Return whether a capability is reached over a connection, so that its liveness must be probed."""
    return getattr(final_target(capability), "connection", None) is not None


def probe(capability: Client, lost: Callable[[], object]) -> Answer:
    """Ping a capability's provider, without a timeout. `lost` is called if the provider is gone."""
    hook = hook_of(capability)
    assert hook is not None, "a store never holds a null capability"

    def answered(answer: Answer) -> None:
        if isinstance(answer.failure, BrokenError):
            lost()

    sent = hook.send(PING_INTERFACE_ID, 0, MessageBuilder())
    sent.listen(answered)
    return sent


async def is_alive(capability: Client) -> bool:
    """Ping the provider, without a timeout, and return whether it is alive."""
    answered: asyncio.Future[None] = asyncio.get_running_loop().create_future()
    lost: list[bool] = []
    question = probe(capability, lambda: lost.append(True))
    question.listen(lambda _: None if answered.done() else answered.set_result(None))
    try:
        await answered
    finally:
        question.cancel()
    return not lost
