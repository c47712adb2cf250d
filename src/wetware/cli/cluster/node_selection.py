"""Selects the nodes on which `ww cluster run` starts its processes."""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.admin.command_error import CommandError
from wetware.cli.exit_codes import ExitCode

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.admin.fleet import Fleet
    from wetware.admin.nodes import NodeRow

__all__ = ["choose_nodes"]


def choose_nodes(
    cluster: Fleet,
    on: str | None,
    spread: int | None,
    where: tuple[str, ...],
    missing: Mapping[str, float] | None = None,
) -> list[NodeRow]:
    """Return the node for each process.

    Args:
        cluster: the nodes.
        on: the node that the user named, if any.
        spread: the number of processes to spread over the nodes.
        where: the conditions that the nodes must match.
        missing: for each node that has the volumes, by peer id, the fraction of the files that must be
            uploaded to it. None if the program has no volumes or directories.

    Raises:
        CommandError: no node matches.
    """
    from wetware.admin.nodes import parse_condition
    from wetware.pool.core.placement import NO_WORK_HINT, is_eligible, least_loaded
    from wetware.pool.core.placement import spread as spread_evenly

    rows = cluster.select_nodes([on] if on is not None else [], where)
    if not rows:
        raise CommandError("no node of the cluster matches --where", exit_code=ExitCode.USAGE)
    if on is None:
        conditions = list(map(parse_condition, where))
        addressed = cluster.here if spread is None and not where else None
        rows = [row for row in rows if row == addressed or is_eligible(row.placement_candidate, conditions)]
        if not rows:
            raise CommandError(NO_WORK_HINT, exit_code=ExitCode.USAGE)
    having = [row for row in rows if row.peer in (missing or ())]
    if missing is not None and having:  # if no node has the volumes, spawning reports that
        rows = having
        least = min(missing[row.peer] for row in rows)
        if spread is None and not where and missing.get(cluster.here.peer) != least:
            return [row for row in rows if missing[row.peer] == least][:1]
    if spread is None and (on is not None or not where):
        return rows if on is not None else [cluster.here]
    by_peer = {row.peer: row for row in rows}
    nodes = [row.placement_candidate for row in rows]
    if spread is None:
        chosen = [least_loaded(nodes, missing=missing)]
    else:
        chosen = spread_evenly(nodes, spread, missing=missing)
    return [by_peer[node.peer] for node in chosen]
