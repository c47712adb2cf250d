"""The choice of nodes on which `ww cluster run` starts its processes."""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.cli.command_error import CommandError
from wetware.cli.exit_codes import ExitCode

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.cli.fleet import Fleet
    from wetware.cli.nodes import NodeRow

__all__ = ["placed"]


def placed(
    cluster: Fleet,
    on: str | None,
    spread: int | None,
    where: tuple[str, ...],
    missing: Mapping[str, float] | None = None,
) -> list[NodeRow]:
    """The node of each process.

    Args:
        cluster: the nodes.
        on: the node that the user names.
        spread: the number of processes that are to be spread over the nodes.
        where: the conditions that the nodes have to meet.
        missing: the nodes that have the volumes, by peer id, each with the share of the files that it has to
            be sent; None where the program is given neither.

    Raises:
        CommandError: no node fits.
    """
    from wetware.client.core.placement import least_loaded
    from wetware.client.core.placement import spread as spread_evenly

    rows = cluster.chosen([on] if on is not None else [], where)
    if not rows:
        raise CommandError("no node of the cluster matches --where", exit_code=ExitCode.USAGE)
    having = [row for row in rows if row.peer in (missing or ())]
    if missing is not None and having:  # if no node has the volumes, the spawn says so
        rows = having
        least = min(missing[row.peer] for row in rows)
        if spread is None and not where and missing.get(cluster.here.peer) != least:
            return [row for row in rows if missing[row.peer] == least][:1]
    if spread is None and (on is not None or not where):
        return rows if on is not None else [cluster.here]
    by_peer = {row.peer: row for row in rows}
    nodes = [row.candidate for row in rows]
    if spread is None:
        chosen = [least_loaded(nodes, missing=missing)]
    else:
        chosen = spread_evenly(nodes, spread, missing=missing)
    return [by_peer[node.peer] for node in chosen]
