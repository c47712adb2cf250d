"""Finds the members that cannot call each other, and the nodes that have reached no seed."""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError, LocalError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.admin.health import ClusterHealth
    from wetware.admin.nodes import NodeRow

__all__ = ["network_problems"]

MAX_PAIRS: Final = 256
"""The maximum number of calls between nodes other than the entry node. Each may open a connection."""


def _pairs(rows: Sequence[NodeRow]) -> list[tuple[NodeRow, NodeRow]]:
    """Return all ordered pairs, or as many as allowed, starting with the relayed nodes."""
    rows, count = sorted(rows, key=lambda row: row.path != "relayed"), len(rows)
    return [
        (rows[at % count], rows[(at + 1 + at // count) % count])
        for at in range(min(count * (count - 1), MAX_PAIRS))
    ]


async def network_problems(health: ClusterHealth) -> list[str]:
    """Make the nodes call each other, and describe each failure. Raises if the account may not do that."""
    fleet, name = health.fleet, health.node_name
    problems: list[str] = []
    denials: list[WetwareError] = []

    async def can_call(caller: NodeRow, callee: NodeRow) -> bool:
        why = f"no response within {fleet.timeout:g} s"
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(fleet.timeout):
                    if caller is fleet.here:
                        await fleet.node(callee)
                    else:
                        await (await fleet.node(caller)).dial(callee.peer)
                    return True
        except BrokenError as error:
            why = health.replace_ids_with_names(str(error))
        except WetwareError as error:  # a policy's refusal says nothing about the network
            denials.append(error)
            return False
        problems.append(f"{name(caller.peer)} cannot call {name(callee.peer)} over TCP ({why})")
        return False

    others = [row for row in fleet.rows if row is not fleet.here]
    results = await asyncio.gather(*(can_call(fleet.here, row) for row in others))
    reached = [fleet.here, *(row for row, works in zip(others, results, strict=True) if works)]
    await asyncio.gather(*(can_call(*pair) for pair in _pairs(reached) if pair[0] is not fleet.here))
    for peer, seeds in (await health.silent_seeds(reached)).items():
        if seeds:
            problems.append(f"{name(peer)} has reached no seed over UDP or TCP ({', '.join(seeds)})")
    if {row.path for row in fleet.rows} == {"relayed"}:
        problems.append(f"{name(fleet.here.peer)} needs a relay, but reaches none over UDP or TCP")
    if denials and not problems:
        raise LocalError(health.replace_ids_with_names(str(denials[0])))
    return sorted(problems)
