"""Shell completion of node and process names.

Queries to the cluster have a short timeout, because the user's shell is waiting.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING

from click.shell_completion import CompletionItem

if TYPE_CHECKING:
    import click

    from wetware.admin.nodes import NodeRow

__all__ = ["complete_node", "complete_process"]

TIMEOUT_SECONDS = 1.0


def complete_node(ctx: click.Context, _parameter: click.Parameter, prefix: str) -> list[CompletionItem]:
    """Return the nodes whose names start with `prefix`."""
    rows, _ = _query_cluster(ctx, processes=False)
    return node_completions(rows, prefix)


def complete_process(ctx: click.Context, _parameter: click.Parameter, prefix: str) -> list[CompletionItem]:
    """Return the processes whose `PID@NODE` starts with `prefix`."""
    _, found = _query_cluster(ctx, processes=True)
    return [CompletionItem(name, help=line) for name, line in found if name.startswith(prefix)]


def node_completions(rows: list[NodeRow], prefix: str) -> list[CompletionItem]:
    """Return completions by short name and by host, omitting hosts that have several nodes."""
    from wetware.admin.nodes import short_names

    short = short_names(rows)
    hosts = [row.host for row in rows]
    names = [(short[row.peer], row.host) for row in rows]
    names += [(row.host, short[row.peer]) for row in rows if hosts.count(row.host) == 1]
    return [CompletionItem(name, help=line) for name, line in names if name and name.startswith(prefix)]


def _query_cluster(ctx: click.Context, *, processes: bool) -> tuple[list[NodeRow], list[tuple[str, str]]]:
    from wetware.cli.fleet_connection import fleet

    peers, cluster_key = ctx.params.get("peers") or (), ctx.params.get("cluster_key")
    ns = ctx.params.get("ns") or "ww"

    async def query() -> tuple[list[NodeRow], list[tuple[str, str]]]:
        async with fleet(peers=peers, ns=ns, cluster_key=cluster_key, timeout=TIMEOUT_SECONDS) as cluster:
            if not processes:
                return cluster.rows, []
            found, _ = await cluster.processes(cluster.rows)
            return cluster.rows, [
                (f"{info.pid}@{cluster.short[peer]}", " ".join((info.name, *info.args)))
                for peer, infos in found.items()
                for info in infos
            ]

    with contextlib.suppress(Exception):  # an error message would corrupt the user's command line
        return asyncio.run(query())
    return [], []
