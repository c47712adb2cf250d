"""`ww stop`: gracefully stop this user's nodes on this machine."""

from __future__ import annotations

import asyncio
import contextlib
import os
import shlex
import signal
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

import click

from wetware.admin.command_error import CommandError, check_all_saved
from wetware.admin.nodes import PEER_ID_PREFIX, NodeRow, NoNodeError, find_node, short_names
from wetware.cli.app import json_option
from wetware.cli.completing import complete_node
from wetware.cli.connection_options import ns_option
from wetware.cli.exit_codes import ExitCode
from wetware.cli.options import DURATION_TYPE
from wetware.cli.results import SilentResult
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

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
@click.option("--all", "everyone", is_flag=True, help="Stop all your nodes in the namespace on this machine.")
@click.option(
    "--timeout",
    type=DURATION_TYPE,
    default=120.0,
    show_default="120s",
    help="How long to wait for the nodes to exit.",
)
@ns_option
@json_option
def stop(*, nodes: tuple[str, ...], everyone: bool, timeout: float, ns: str) -> StoppedNodes:
    """Stop your nodes on this machine. NODE can be omitted if only one is running.

    Each node ends its processes, notifies clients that are waiting for them, and leaves the cluster. Running
    jobs first get the grace period of `ww start --grace`. A second `ww stop` during that time stops the node
    immediately. A node also saves its kept sandboxes and named sessions; if it could not save one, the
    command names it and fails.
    """
    from wetware.cluster.net.runtime_directory import RuntimeDirectory

    if nodes and everyone:
        raise click.UsageError("--all cannot be combined with node names")
    directory = RuntimeDirectory()
    chosen = _select_nodes(directory.entries(), nodes, everyone=everyone, ns=ns)
    unsaved: list[str] = []
    with contextlib.ExitStack() as stack:
        is_locked = {entry: stack.enter_context(directory.watch_lock(entry)) for entry in chosen}
        for entry in chosen:
            stack.enter_context(directory.collect_unsaved(entry, unsaved))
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
                    hint="a second `ww stop` ends a node's grace period; if a node is frozen or stuck, run: "
                    f"kill -KILL {' '.join(str(entry.pid) for entry in left)}",
                )
            time.sleep(_POLL_INTERVAL_SECONDS)
    check_all_saved(unsaved)
    return StoppedNodes([str(entry.peer) for entry in chosen])


def _select_nodes(entries: list[Entry], names: Sequence[str], *, everyone: bool, ns: str) -> list[Entry]:
    """Select the local nodes to stop.

    Raises:
        CommandError: a name matches no node or several, or the node is on another machine.
    """
    if not entries:
        raise CommandError("you have no nodes running on this machine", exit_code=ExitCode.NOT_FOUND)
    here = {str(entry.peer): entry for entry in entries if entry.ns == ns}
    if not here:
        raise CommandError(
            f"you have no nodes running in the namespace {ns!r} on this machine",
            exit_code=ExitCode.NOT_FOUND,
            hint=_namespace_hint(
                [entry for name in names for entry in _match_entries(name, entries)] or entries
            ),
        )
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
        # Try the entries first, because a frozen node cannot answer a query.
        if len(matches := _match_entries(name, here.values())) == 1:
            found[str(matches[0].peer)] = matches[0]
            continue
        cluster = _list_cluster_nodes(ns)
        try:
            row = find_node(name, cluster or rows, min_prefix=_MIN_PREFIX_LENGTH)
        except NoNodeError:
            if not matches and (elsewhere := _match_entries(name, entries)):
                raise CommandError(
                    f"the node {name!r} is not in the namespace {ns!r}",
                    exit_code=ExitCode.USAGE,
                    hint=_namespace_hint(elsewhere),
                ) from None
            if not cluster:
                raise CommandError(
                    f"cannot tell which node {name!r} is, because the cluster did not answer",
                    exit_code=ExitCode.USAGE,
                    hint=f"specify a node by its id: {', '.join(short_names(rows).values())}",
                ) from None
            raise
        if row.peer not in here:
            raise CommandError(
                f"cannot stop {name}: it runs on another machine ({row.host}) or as another user",
                exit_code=ExitCode.USAGE,
                hint=f"on that machine, run: ww stop {row.id_suffix[:6]}",
            )
        found[row.peer] = here[row.peer]
    return list(found.values())


def _match_entries(name: str, entries: Collection[Entry]) -> list[Entry]:
    """Return the entries whose peer id starts with `name`, or else those with that `name` metadata."""
    by_prefix = [entry for entry in entries if str(entry.peer).startswith((name, PEER_ID_PREFIX + name))]
    if by_prefix and len(name) >= _MIN_PREFIX_LENGTH:
        return by_prefix
    return [entry for entry in entries if name in entry.names]


def _namespace_hint(entries: Collection[Entry]) -> str:
    options = sorted({f"--ns {shlex.quote(entry.ns)}" for entry in entries})
    return f"to stop a node in another namespace, add {' or '.join(options)}"


def _list_cluster_nodes(ns: str) -> list[NodeRow]:
    """Return the cluster's nodes as seen by a local node, or an empty list if none responds."""
    from wetware.cli.fleet_connection import fleet

    async def query() -> list[NodeRow]:
        options: dict[str, Any] = {"peers": (), "ns": ns, "cluster_key": None, "timeout": 5.0}
        async with fleet(**options) as cluster:
            return [*cluster.rows, *map(NodeRow.of, await cluster.client.unaccepted_members())]

    try:
        return asyncio.run(query())
    except WetwareError:
        return []
