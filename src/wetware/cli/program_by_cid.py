"""Lets commands take a program's CID in place of a file, and fetches the program from a node's cache."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from wetware.admin.command_error import CommandError
from wetware.cli.exit_codes import ExitCode

if TYPE_CHECKING:
    from wetware.admin.fleet import Fleet
    from wetware.client.remote import RemoteNode
    from wetware.schema.process_capnp import BytecodeCache
    from wetware.wasm.binary.cid import Cid

__all__ = ["cid_of", "fetch", "find_cache_with_program"]

_MIN_CID_LENGTH = 60
"""The minimum length of a program's CID. Shorter arguments are treated as file names."""


def cid_of(file: str) -> Cid | None:
    """Return the CID that was given in place of a file, or None if the argument is a file name.

    Raises:
        click.UsageError: the text looks like a CID, but is invalid.
    """
    if len(file) < _MIN_CID_LENGTH or file[0] not in "zb" or not file.isalnum() or Path(file).exists():
        return None
    from wetware.wasm.binary.cid import Cid, InvalidCidError

    try:
        return Cid.parse(file)
    except InvalidCidError as problem:
        raise click.UsageError(
            f"there is no file {file}, and it is not a valid program CID: {problem}"
        ) from None


async def find_cache_with_program(cluster: Fleet, cid: Cid) -> BytecodeCache:
    """Return the bytecode cache of a node that has this program.

    Raises:
        CommandError: no reachable node has the program.
    """

    async def query(node: RemoteNode) -> BytecodeCache | None:
        cache = (await node.ask(node.executor.bytecode_cache())).cache
        return cache if (await node.ask(cache.has(cid=cid.binary))).has else None

    found, unreachable = await cluster.query_nodes_concurrently(cluster.rows, query)
    for row in (cluster.here, *cluster.rows):
        if cache := found.get(row.peer):
            return cache
    suffix = f"; {len(unreachable)} could not be reached ({unreachable[0].why})" if unreachable else ""
    raise CommandError(
        f"no node of the cluster has the program {cid}{suffix}",
        exit_code=ExitCode.NOT_FOUND,
        hint="nodes cache programs only while they have space: run it from its file",
    )


async def fetch(cid: Cid) -> bytes:
    """Fetch a program from a node's cache.

    The environment selects the cluster: `WW_PEERS`, `WW_NS`, `WW_CLUSTER_KEY` and `WW_TIMEOUT`.

    Raises:
        CommandError: no node was reached, or none has the program.
    """
    from wetware.cli.fleet_connection import fleet
    from wetware.cluster.net.dialer import UnreachableError
    from wetware.host.program_fetch import Fetcher

    try:
        async with fleet(**_client_options_from_environment()) as cluster:
            return await Fetcher().fetch(cid, await find_cache_with_program(cluster, cid))
    except UnreachableError as problem:
        raise CommandError(
            f"there is no file {cid}, and no node could be reached to look it up as a CID: {problem}",
            exit_code=ExitCode.NOT_FOUND,
        ) from None


def _client_options_from_environment() -> dict[str, Any]:
    """Return the client options as the environment sets them."""
    from wetware.cli.connection_options import client_options

    command = click.command("run")(client_options(lambda: None))
    return dict(command.make_context("ww run", []).params)
