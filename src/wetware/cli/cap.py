"""`ww cap`: inspect and manage a node's capability store."""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar, Literal

import click

from wetware.cli.app import LazyGroup, json_option
from wetware.cli.completing import complete_node
from wetware.cli.connection_options import client_options, cluster_connection, cluster_query
from wetware.cli.exit_codes import ExitCode
from wetware.cli.removal import Removal
from wetware.cli.results import Block, Fields, Table

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Mapping, Sequence

    from wetware.services.capstore.store import Entry, Store

__all__ = ["CapabilityList", "CapabilityStatus", "DeletedCapabilities", "cap", "get", "ls", "rm"]


class _Commands(LazyGroup):
    table: ClassVar[Mapping[str, tuple[str, str, str]]] = {  # type: ignore[misc]  # each group has its own
        "ls": ("wetware.cli.cap", "ls", "List the capabilities stored on a node."),
        "get": ("wetware.cli.cap", "get", "Check that a capability exists and responds."),
        "provide": ("wetware.cli.cap_provide", "provide", "Provide HTTP or TCP access to programs."),
        "rm": ("wetware.cli.cap", "rm", "Delete capabilities from the store."),
    }


@click.group(cls=_Commands, epilog="Example: ww cap ls")
def cap() -> None:
    """Inspect and manage a node's capability store, where programs register capabilities by name."""


on_option = click.option(
    "--on",
    metavar="NODE",
    shell_complete=complete_node,
    help="Use this node's store: a host, a meta name, or a node id prefix.",
)


@contextlib.asynccontextmanager
async def _store(
    on: str | None, options: dict[str, Any], *, is_short: bool = True, writes: bool = False
) -> AsyncIterator[Store]:
    """Yield the capability store of the node named `on`, or of the connected node if `on` is None."""
    from wetware.cli.fleet_connection import fleet
    from wetware.services.capstore.store import store_of

    if on is None:
        async with (
            cluster_query(writes=writes, **options) if is_short else cluster_connection(**options)
        ) as client:
            yield store_of(client.session)
    else:
        async with fleet(**options) as cluster:
            limit = cluster.client.deadline(cluster.timeout, writes=writes)
            async with limit if is_short else contextlib.nullcontext():
                yield (await cluster.node(cluster.select_nodes([on], [])[0])).cap_store


@dataclass(frozen=True, slots=True)
class CapabilityList:
    """The entries of a capability store, sorted by name."""

    rows: Sequence[Entry]
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """Always 0, even if the list is empty."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return a table of the capabilities."""
        rows = [(row.name, str(row.version), row.state) for row in self.rows]
        return [Table("capabilities", ("name", "version", "state"), rows)]

    def to_json(self) -> dict[str, object]:
        """Return the list of capabilities as JSON."""
        return {"capabilities": [row._asdict() for row in self.rows]}


@click.command(short_help="List the capabilities stored on a node.", epilog="Example: ww cap ls jobs/")
@click.argument("prefix", default="")
@on_option
@client_options
@json_option
def ls(*, prefix: str, on: str | None, **options: Any) -> CapabilityList:
    """List stored capabilities, optionally only those whose names start with PREFIX.

    A capability is shown as `lost` if its provider has disconnected.
    """

    async def query() -> list[Entry]:
        async with _store(on, options) as store:
            return await store.list(prefix)

    return CapabilityList(asyncio.run(query()))


@dataclass(frozen=True, slots=True)
class CapabilityStatus:
    """The state of a named capability: `live`, `lost`, `silent` or `missing`."""

    name: str
    state: str
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """0 if the provider responds, 127 if the name is unknown, else 1."""
        return {"live": ExitCode.OK, "missing": ExitCode.NOT_FOUND}.get(self.state, ExitCode.FAILED)

    def output_blocks(self) -> Sequence[Block]:
        """Return the capability's state as text."""
        return [Fields([(self.name, self.state)])]

    def to_json(self) -> dict[str, object]:
        """Return the name and the state."""
        return {"name": self.name, "state": self.state}


@click.command(
    short_help="Check that a capability exists and responds.",
    epilog="Example: ww cap get jobs/queue",
)
@click.argument("name")
@on_option
@client_options
@json_option
def get(*, name: str, on: str | None, **options: Any) -> CapabilityStatus:
    """Look up the capability NAME and ping its provider.

    The exit code is 0 if the provider responds, 127 if there is no such capability, and 1 if the provider has
    disconnected (`lost`) or does not respond within --timeout (`silent`).
    """

    async def query() -> str:
        from wetware.errors import BrokenError
        from wetware.services.capstore.liveness import is_alive

        async with _store(on, options, is_short=False) as store:  # silence is one of its results
            if not any(entry.name == name for entry in await store.list(name)):
                return "missing"
            try:
                async with asyncio.timeout(options["timeout"]):
                    return "live" if await is_alive(await store.get(name)) else "lost"
            except BrokenError:
                return "lost"
            except TimeoutError:
                return "silent"

    return CapabilityStatus(name, asyncio.run(query()))


class DeletedCapabilities(Removal):
    """The capabilities that were deleted, and the names that were not found."""

    JSON_KEY = "deleted"


@click.command(short_help="Delete capabilities from the store.", epilog="Example: ww cap rm jobs/queue")
@click.argument("names", metavar="NAME...", nargs=-1, required=True)
@on_option
@client_options
@json_option
def rm(*, names: tuple[str, ...], on: str | None, **options: Any) -> DeletedCapabilities:
    """Delete the named capabilities from the store. Programs that already hold one can still use it.

    The exit code is 127 if any name does not exist; the others are still deleted.
    """

    async def delete() -> list[bool]:
        async with _store(on, options, writes=True) as store:
            return [await store.delete(name) for name in names]

    deleted = dict(zip(names, asyncio.run(delete()), strict=True))
    return DeletedCapabilities(
        [name for name, done in deleted.items() if done], [name for name, done in deleted.items() if not done]
    )
