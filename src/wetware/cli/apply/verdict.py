"""Handles the cases in which `Service.ready` would misjudge a release, or never return."""

from __future__ import annotations

import asyncio
import time
from typing import TYPE_CHECKING, Final

from wetware.errors import RemoteError, WetwareError
from wetware.work.core.replicas import STABLE_AFTER_SECONDS
from wetware.work.placement import describe_needed_node
from wetware.work.services import MAX_CONSECUTIVE_EXITS

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.cluster_client import ClusterClient
    from wetware.work.services import Service

__all__ = ["process_age", "wait_for_verdict"]

CLAIM_TIMEOUT_SECONDS: Final = 30.0
POLL_INTERVAL_SECONDS: Final = 0.25


async def process_age(client: ClusterClient, address: str) -> float:
    """Return for how many seconds a process has run; 0 if that is unknown."""
    try:
        process = await (await client.process(address)).resolve()
    except WetwareError:
        return 0.0
    return max(0.0, time.time() - process.created)


async def wait_for_verdict(service: Service, age_of: Callable[[str], Awaitable[float]]) -> None:
    """Wait until a node has responded to the service, and any crash loop has either continued or ended.

    A replica in a crash loop can be ready between two exits, and one that is starting may have recovered.
    Raises `RemoteError` if no node claims or refuses a replica in time.
    """
    clock = asyncio.get_running_loop().time
    deadline = clock() + CLAIM_TIMEOUT_SECONDS
    stable_at: dict[str, float] = {}
    while True:
        state = await service.state()
        current = [each for each in state.replicas if each.version == state.version]
        looping = [each for each in current if each.ends >= MAX_CONSECUTIVE_EXITS]
        for process in {each.process for each in looping if each.process} - stable_at.keys():
            stable_at[process] = clock() + STABLE_AFTER_SECONDS - await age_of(process)
        if {each.state for each in state.replicas} == {"waiting"} and not state.waiting:
            if clock() >= deadline:
                needed = describe_needed_node(state.where)
                raise RemoteError(
                    f"{service.name}: no node has started it within {CLAIM_TIMEOUT_SECONDS:g} s: it needs "
                    f"{needed} and is new enough for its settings; `ww ls` lists the nodes"
                )
        elif any(each.state == "failing" for each in looping) or all(
            each.process and clock() >= stable_at[each.process] for each in looping
        ):
            return
        await asyncio.sleep(POLL_INTERVAL_SECONDS)
