"""All nodes of a cluster, for a command that has reached one of them.

Rules that hold here:

1. The user is told of every node that could not be asked, by name and with the reason, on stderr and in the
   exit code. The answers of the other nodes are shown all the same.
2. A process that is named by its pid alone is looked for on every node, and has to be the only one with that
   pid. If a node cannot be asked, that is unknown, and an error.
3. No call waits longer than `--timeout`.
4. When the node that was reached first is lost, questions are repeated through another one
   (`cluster_client.py`); calls that change something are not.
"""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar

from wetware.cli.command_error import CommandError
from wetware.cli.exit_codes import ExitCode
from wetware.cli.joining import connected
from wetware.cli.nodes import NodeRow, NoNodeError, Target, find_node, fits, parse_condition, short_names
from wetware.client.reconnecting import NamedProcess
from wetware.cluster.keys.identity import PeerId
from wetware.errors import BrokenError, WetwareError

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Iterable

    from wetware.capnp.rpc.vat import Connection
    from wetware.client.remote import RemoteNode, RemoteProcess
    from wetware.cluster_client import ClusterClient
    from wetware.spawn.process_info import ProcessInfo

__all__ = ["Fleet", "Unreachable", "fleet"]

T = TypeVar("T")

AT_ONCE = 64
"""The number of nodes that are dialled at the same time."""


@dataclass(frozen=True, slots=True)
class Unreachable:
    """A node that could not be asked.

    Attributes:
        row: the node.
        why: the reason, in words.
    """

    row: NodeRow
    why: str


class Fleet:
    """The nodes of a cluster, as one node knows them.

    Attributes:
        rows: all nodes.
        short: the short names of the nodes, by peer id.
        here: the node that was reached first.
        timeout: seconds that each node has for an answer.
    """

    def __init__(self, client: ClusterClient, rows: list[NodeRow], timeout: float) -> None:
        self.timeout = timeout
        self.client = client
        self._see(rows)
        self._through = client.connection
        self._nodes: dict[str, RemoteNode] = {}
        self._dials = asyncio.Semaphore(AT_ONCE)

    def _see(self, rows: list[NodeRow]) -> None:
        client = self.client
        self.rows = rows
        self.here = next((row for row in rows if row.peer == str(client.node)), None) or NodeRow(
            str(client.node), client.session.local.server, client.session.local.host
        )
        if self.here not in self.rows:
            self.rows.append(self.here)
        self.short = short_names(self.rows)

    async def look_again(self) -> None:
        """Learn which nodes there are now. Raises as `ClusterClient.nodes`."""
        self._see([NodeRow.of(record) for record in await self.client.nodes()])

    def chosen(self, names: Iterable[str], where: Iterable[str]) -> list[NodeRow]:
        """The named nodes, or all nodes if none is named, as far as they fit every condition."""
        conditions = [parse_condition(text) for text in where]
        named = list({row.peer: row for row in (find_node(name, self.rows) for name in names)}.values())
        return [row for row in named or self.rows if fits(row, conditions)]

    async def node(self, row: NodeRow) -> RemoteNode:
        """Connect to a node, through the node that was reached first.

        Raises:
            BrokenError: the node cannot be reached.
            RemoteError: the node does not let this account in, or the node between refuses to introduce it.
        """
        first = await self.client.reached()
        first.timeout = self.timeout
        if self._through is not self.client.connection:  # nodes dialled over the lost one are lost, too
            self._through = self.client.connection
            self._nodes.clear()
        if row.peer == first.peer:
            return first
        known = self._nodes.get(row.peer)
        if known is None:
            through = self._through
            async with self._dials:
                known = await first.dial(PeerId.parse(row.peer)) or first
            if through is self._through:
                self._nodes[row.peer] = known
        return known

    async def ask_all(
        self, rows: Iterable[NodeRow], question: Callable[[RemoteNode], Awaitable[T]]
    ) -> tuple[dict[str, T], list[Unreachable]]:
        """Ask several nodes at once; returns the answers by peer id, and the nodes that gave none.

        Args:
            rows: the nodes.
            question: asks one node; it may be called twice, and so must change nothing.
        """

        async def ask(row: NodeRow) -> T | Unreachable:
            try:
                async with asyncio.timeout(self.timeout):
                    return await self.client.repeat(partial(self._ask, row, question))
            except TimeoutError:
                return Unreachable(row, f"no answer within {self.timeout:g} s")
            except WetwareError as error:
                return Unreachable(row, str(error))

        asked = list(rows)
        answers = await asyncio.gather(*(ask(row) for row in asked))
        good: dict[str, T] = {}
        bad: list[Unreachable] = []
        for row, answer in zip(asked, answers, strict=True):
            if isinstance(answer, Unreachable):
                bad.append(answer)
            else:
                good[row.peer] = answer
        return good, bad

    async def _ask(
        self, row: NodeRow, question: Callable[[RemoteNode], Awaitable[T]], _first: RemoteNode
    ) -> T:
        return await question(await self.node(row))

    async def processes(
        self, rows: Iterable[NodeRow], *, ended: bool = False
    ) -> tuple[dict[str, list[ProcessInfo]], list[Unreachable]]:
        """The processes of nodes, by pid; with `ended`, also ended ones that the nodes remember."""

        async def ask(node: RemoteNode) -> list[ProcessInfo]:
            living = await node.ps()
            if not ended:
                return living
            # a process that ends between the two questions is in both answers; the second one is newer
            both = {(info.pid, info.created): info for info in (*living, *await node.ended())}
            return [both[key] for key in sorted(both)]

        return await self.ask_all(rows, ask)

    async def named(self, target: Target) -> NamedProcess:
        """The process that a target names, found again when the node between is lost. Raises as `process`."""
        return NamedProcess(self.client, *await self._find(target))

    async def process(self, target: Target) -> RemoteProcess:
        """The process that a target names.

        Raises:
            CommandError: no process, or several, have this name.
            BrokenError: the process's node, or a node that may have the process, cannot be reached.
        """
        process, _ = await self._find(target)
        return process

    async def _find(self, target: Target) -> tuple[RemoteProcess, Connection]:
        """The process, and the connection through which it was found."""
        if target.node:
            try:
                row = find_node(target.node, self.rows)
            except NoNodeError as error:  # the node may have died, and its processes with it
                raise CommandError(
                    f"there is no process {target}: {error}", exit_code=ExitCode.NOT_FOUND, hint=error.hint
                ) from None
        else:
            found, silent = await self.processes(self.rows)
            rows = [row for row in self.rows if any(i.pid == target.pid for i in found.get(row.peer, ()))]
            if silent:
                raise BrokenError(
                    f"process {target.pid} could be on "
                    f"{', '.join(self.short[s.row.peer] for s in silent)}, which cannot be reached "
                    f"({silent[0].why}): specify its node, as in {target.pid}@"
                    + self.short[(rows or self.rows)[0].peer]
                )
            if not rows:
                raise CommandError(
                    f"no node of the cluster has a process {target.pid}", exit_code=ExitCode.NOT_FOUND
                )
            if len(rows) > 1:
                raise CommandError(
                    f"{len(rows)} nodes have a process {target.pid}: "
                    + ", ".join(f"{target.pid}@{self.short[row.peer]}" for row in rows),
                    exit_code=ExitCode.USAGE,
                    hint="specify the node as well",
                )
            row = rows[0]

        async def find(node: RemoteNode) -> tuple[RemoteProcess, Connection]:
            through = self._through
            try:
                return await node.find(target.pid), through
            except BrokenError:
                raise
            except WetwareError as error:
                raise CommandError(
                    f"{self.short[row.peer]} ({row.host}): {error}", exit_code=ExitCode.NOT_FOUND
                ) from None

        return await self.client.repeat(partial(self._ask, row, find))


@contextlib.asynccontextmanager
async def fleet(*, timeout: float, **options: Any) -> AsyncIterator[Fleet]:  # noqa: ASYNC109 - an option of the command line
    """Connect to the cluster that the options name."""
    async with connected(timeout=timeout, reconnect=True, **options) as client:
        try:
            async with asyncio.timeout(timeout):
                rows = [NodeRow.of(record) for record in await client.nodes()]
        except TimeoutError:
            raise BrokenError(
                f"connected to {client.node} at {client.address}, but it did not list the nodes within "
                f"{timeout:g} s"
            ) from None
        yield Fleet(client, rows, timeout)
