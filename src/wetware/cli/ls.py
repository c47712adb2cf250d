"""`ww ls`: the nodes of the cluster."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

import click

from wetware.admin.nodes import NodeRow, matches_conditions, parse_condition, short_names
from wetware.cli.app import json_option
from wetware.cli.connection_options import client_options, cluster_connection, where_option
from wetware.cli.exit_codes import ExitCode
from wetware.cli.results import AbbreviatedCell, Block, Table

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from pathlib import Path


__all__ = ["Nodes", "ls"]


@dataclass(frozen=True, slots=True)
class Nodes:
    """The nodes, ordered by peer id, and their unique short names."""

    rows: Sequence[NodeRow]
    short: Mapping[str, str]
    output_stream: Literal["stdout", "stderr"] = "stdout"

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
                " ".join(row.meta),
                row.version or "older",
            )
            for row in self.rows
        ]
        return [Table("nodes", ("peer", "server", "host", "address", "meta", "version"), rows)]

    def to_json(self) -> dict[str, object]:
        """Return the list of nodes as JSON."""
        return {"nodes": [row.to_json() for row in self.rows]}


@click.command(short_help="List the nodes of the cluster.", epilog="Example: ww ls --where gpu=yes")
@where_option
@client_options
@json_option
def ls(
    *, where: tuple[str, ...], peers: tuple[str, ...], ns: str, cluster_key: Path | None, timeout: float
) -> Nodes:
    """List the nodes of the cluster, as seen by the node that this command connects to.

    The version "older" means that the node is too old to report its version.
    """
    wanted = [parse_condition(text) for text in where]
    rows = asyncio.run(_fetch_nodes(peers=peers, ns=ns, cluster_key=cluster_key, timeout=timeout))
    _warn_if_stores_differ(rows)
    return Nodes([row for row in rows if matches_conditions(row, wanted)], short_names(rows))


def _warn_if_stores_differ(rows: Sequence[NodeRow]) -> None:
    """Print a warning if nodes of this cluster have different key-value stores."""
    from wetware.cli.render import note
    from wetware.errors import WetwareError
    from wetware.kv.core.group import ReplicaState, TwoStoresError, choose_route

    copies = {row.peer: copy for row in rows if (copy := ReplicaState.from_meta(row.own)) is not None}
    try:
        choose_route("", copies)
    except TwoStoresError as problem:
        note(str(problem))
    except WetwareError:
        pass  # a cluster without a store is normal


async def _fetch_nodes(**options: Any) -> list[NodeRow]:
    async with cluster_connection(reconnect=True, **options) as client:
        return [NodeRow.of(record) for record in await client.nodes()]
