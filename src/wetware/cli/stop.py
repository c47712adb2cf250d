"""`ww stop`: gracefully stop this user's nodes on this machine."""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

import click

from wetware.cli.app import json_option
from wetware.cli.command_error import CommandError
from wetware.cli.completing import complete_node
from wetware.cli.connection_options import ns_option
from wetware.cli.exit_codes import ExitCode
from wetware.cli.nodes import NodeRow, find_node, short_names
from wetware.cli.options import DURATION_TYPE
from wetware.cli.results import SilentResult
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.cluster.net.runtime_directory import Entry

__all__ = ["StoppedNodes", "stop"]

_POLL_INTERVAL_SECONDS = 0.05
"""How often to check whether the nodes have exited."""
_MIN_PREFIX_LENGTH = 4
"""The minimum length of a peer id prefix.

Without a minimum, `ww stop b` could stop any node whose id starts with "b" while the node named "b" is down.
"""


@dataclass(frozen=True, slots=True)
class StoppedNodes(SilentResult):
    """The peer ids of the stopped nodes."""

    peers: Sequence[str]
    output_stream: Literal["stdout", "stderr"] = "stdout"

    def to_json(self) -> dict[str, object]:
        """Return the peer ids of the stopped nodes."""
        return {"stopped": list(self.peers)}


@click.command(short_help="Stop nodes that run on this machine.", epilog="Example: ww stop k3fWq9")
@click.argument("nodes", metavar="[NODE]...", nargs=-1, shell_complete=complete_node)
@click.option("--all", "everyone", is_flag=True, help="Stop all your nodes on this machine.")
@click.option(
    "--timeout",
    type=DURATION_TYPE,
    default=15.0,
    show_default="15s",
    help="How long to wait for the nodes to exit.",
)
@ns_option
@json_option
def stop(*, nodes: tuple[str, ...], everyone: bool, timeout: float, ns: str) -> StoppedNodes:
    """Stop your nodes on this machine. NODE can be omitted if only one is running.

    Each node ends its processes, notifies clients that are waiting for them, and leaves the cluster.
    """
    from wetware.cluster.net.runtime_directory import RuntimeDirectory

    if nodes and everyone:
        raise click.UsageError("--all cannot be combined with node names")
    directory = RuntimeDirectory()
    here = {str(entry.peer): entry for entry in directory.entries(ns)}
    chosen = _select_nodes(here, nodes, everyone=everyone, ns=ns)
    with contextlib.ExitStack() as stack:
        is_locked = {entry: stack.enter_context(directory.watch_lock(entry)) for entry in chosen}
        for entry in chosen:
            os.kill(entry.pid, signal.SIGTERM)
        end = time.monotonic() + timeout
        while True:
            # A node removes its entry before it closes its store, but holds the entry's lock until it exits.
            listed = directory.entries(ns)
            left = [entry for entry in chosen if entry in listed or is_locked[entry]()]
            if not left:
                break
            if time.monotonic() > end:
                raise CommandError(
                    f"these nodes are still running after {timeout:g} s: "
                    f"{', '.join(str(entry.peer) for entry in left)}",
                    hint="run `ww stop` again to stop a node immediately",
                )
            time.sleep(_POLL_INTERVAL_SECONDS)
    return StoppedNodes([str(entry.peer) for entry in chosen])


def _select_nodes(here: dict[str, Entry], names: Sequence[str], *, everyone: bool, ns: str) -> list[Entry]:
    """Select the local nodes to stop.

    Raises:
        CommandError: a name matches no node or several, or the node is on another machine.
    """
    if not here:
        raise CommandError("you have no nodes running on this machine", exit_code=ExitCode.NOT_FOUND)
    if everyone:
        return list(here.values())
    rows = [NodeRow(peer, 0, "") for peer in here]
    if not names:
        if len(here) > 1:
            raise CommandError(
                f"cannot tell which node you mean, because {len(here)} nodes run on this machine: "
                f"{', '.join(short_names(rows).values())}",
                exit_code=ExitCode.USAGE,
                hint="specify one, or use --all",
            )
        return list(here.values())
    found = {}
    for name in names:
        by_prefix = [row for row in rows if row.id_suffix.startswith(name) or row.peer.startswith(name)]
        if len(by_prefix) == 1 and len(name) >= _MIN_PREFIX_LENGTH:
            row = by_prefix[0]
        else:
            row = find_node(name, _list_cluster_nodes(ns) or rows, min_prefix=_MIN_PREFIX_LENGTH)
        if row.peer not in here:
            raise CommandError(
                f"cannot stop {name}: it runs on another machine ({row.host}) or as another user",
                exit_code=ExitCode.USAGE,
                hint=f"on that machine, run: ww stop {row.id_suffix[:6]}",
            )
        found[row.peer] = here[row.peer]
    return list(found.values())


def _list_cluster_nodes(ns: str) -> list[NodeRow]:
    """Return the cluster's nodes as seen by a local node, or an empty list if none responds."""
    from wetware.cli.fleet import fleet

    async def query() -> list[NodeRow]:
        options: dict[str, Any] = {"peers": (), "ns": ns, "cluster_key": None, "timeout": 5.0}
        async with fleet(**options) as cluster:
            return cluster.rows

    try:
        return asyncio.run(query())
    except WetwareError:
        return []
