"""`ww ls`: the nodes of the cluster."""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

import click

from wetware.admin.nodes import NodeRow, matches_conditions, parse_condition, short_names
from wetware.base.versions import describe_outdated
from wetware.cli.app import json_option
from wetware.cli.connection_options import client_options, cluster_query, where_option
from wetware.cli.exit_codes import ExitCode
from wetware.cli.results import AbbreviatedCell, Block, Table
from wetware.cluster.core.load import NO_WORK_META_ENTRY
from wetware.errors import RemoteError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence
    from pathlib import Path


__all__ = ["Nodes", "ls"]


@dataclass(frozen=True, slots=True)
class Nodes:
    """The nodes, ordered by peer id, and their unique short names."""

    rows: Sequence[NodeRow]
    short: Mapping[str, str]
    output_stream: Literal["stdout", "stderr"] = "stdout"
    unaccepted: Collection[str] = ()

    @property
    def exit_code(self) -> int:
        """Always 0, even if the list is empty."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return a table of the nodes."""
        rows = [
            (
                AbbreviatedCell(row.peer, self.short[row.peer]),
                f"{row.server:016x}",
                row.host,
                " ".join(row.addresses),
                " ".join([*row.meta, *(entry for entry in row.own if entry == NO_WORK_META_ENTRY)]),
                row.version or "older",
                row.path,
            )
            for row in self.rows
        ]
        return [Table("nodes", ("peer", "server", "host", "address", "meta", "version", "path"), rows)]

    def to_json(self) -> dict[str, object]:
        """Return the list of nodes as JSON."""
        return {"nodes": [row.to_json() | {"accepted": row.peer not in self.unaccepted} for row in self.rows]}


@click.command(short_help="List the nodes of the cluster.", epilog="Example: ww ls --where gpu=yes")
@where_option
@client_options
@json_option
def ls(
    *, where: tuple[str, ...], peers: tuple[str, ...], ns: str, cluster_key: Path | None, timeout: float
) -> Nodes:
    """List the nodes of the cluster, as seen by the node that this command connects to.

    The version "older" means that the node is too old to report its version. The path is "direct" if other
    nodes can dial the node, "relayed" if they cannot, and "unknown" if it is too old or does not know yet.
    """
    from wetware.cli.render import note

    wanted = [parse_condition(text) for text in where]
    accepted, others = asyncio.run(_fetch_nodes(peers=peers, ns=ns, cluster_key=cluster_key, timeout=timeout))
    _warn_if_stores_differ(accepted)
    rows = sorted(accepted + others, key=lambda row: row.peer)
    for row in others:
        why = "the policy does not grant it 'peering'"
        if row.is_outdated:  # the view does not say whether both reasons apply
            why = f"it may lack 'peering' in the policy, and {describe_outdated([row.peer])}"
        note(f"{row.peer} gets no work, and other commands ignore it: {why}")
    shown = [row for row in rows if matches_conditions(row, wanted)]
    return Nodes(shown, short_names(rows), unaccepted={row.peer for row in others})


def _warn_if_stores_differ(rows: Sequence[NodeRow]) -> None:
    """Print a warning if nodes of this cluster have different key-value stores."""
    from wetware.cli.render import note
    from wetware.kv.core.group import ReplicaState, TwoStoresError, choose_route

    copies = {row.peer: copy for row in rows if (copy := ReplicaState.from_meta(row.own)) is not None}
    try:
        choose_route("", copies)
    except TwoStoresError as problem:
        note(str(problem))
    except WetwareError:
        pass  # a cluster without a store is normal


async def _fetch_nodes(**options: Any) -> tuple[list[NodeRow], list[NodeRow]]:
    """Return the members that the policy accepts as nodes, and the others."""
    async with cluster_query(reconnect=True, **options) as client:
        accepted, others = await client.nodes(), []
        with contextlib.suppress(RemoteError):  # a leash on the view may allow only `iter`
            others = await client.unaccepted_members()
        return [*map(NodeRow.of, accepted)], [*map(NodeRow.of, others)]
