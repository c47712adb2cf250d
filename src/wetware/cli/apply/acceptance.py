"""Checks that some node accepts a version of a queue or function, since neither has a rollback."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.admin.fleet import Fleet
from wetware.admin.nodes import NodeRow
from wetware.errors import BrokenError, LocalError
from wetware.pool.core.placement import matching
from wetware.work.access import refusal_by_node
from wetware.work.core.functions import REGISTERED_FUNCTION_PREFIX, FunctionDefinition
from wetware.work.core.records import PROGRAM_KEY, QUEUE_CONFIG_KEY, QueueConfig

if TYPE_CHECKING:
    from wetware.cluster_client import ClusterClient

__all__ = ["check_accepted"]

_MAX_NAMED_REFUSALS: Final = 3


async def check_accepted(client: ClusterClient, key: str, value: bytes) -> None:
    """Check one write of a dry run.

    Raises:
        LocalError: it defines a queue or function that no node accepts.
        BrokenError: likewise, but some of the matching nodes could not be queried.
    """
    is_function = key.startswith(REGISTERED_FUNCTION_PREFIX)
    if not is_function and key not in (QUEUE_CONFIG_KEY, PROGRAM_KEY):
        return
    work = (FunctionDefinition if is_function else QueueConfig).read(value)
    fleet = Fleet(client, list(map(NodeRow.of, await client.nodes())), (await client.reached()).timeout)
    peers = {node.peer for node in matching((row.placement_candidate for row in fleet.rows), work.where)}
    rows, query = [row for row in fleet.rows if row.peer in peers], partial(refusal_by_node, spec=work.spec)
    # The connected node usually accepts, and then a frozen one delays nothing.
    for batch in [row for row in rows if row == fleet.here], rows:
        answers, silent = await fleet.query_nodes_concurrently(batch, query)
        if "" in answers.values():
            return
    reasons = [f"node {each.row.peer}: {each.why}" for each in silent]
    reasons += [reason or f"node {peer} runs without features" for peer, reason in answers.items()]
    raise (BrokenError if silent else LocalError)("; ".join(reasons[:_MAX_NAMED_REFUSALS]))
