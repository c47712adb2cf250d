"""Access to all nodes of a cluster through the *entry node*, the first one that a command reaches.

Invariants:

1. Every unreachable node is reported by name and with the reason, on stderr and in the exit code. The
   responses of the other nodes are still shown.
2. A pid without a node is looked up on every node, and must be unique. If any node is unreachable, uniqueness
   cannot be checked, which is an error.
3. No call waits longer than `--timeout`.
4. If the entry node is lost, read-only calls are retried through another node (`cluster_client.py`). Calls
   that change state are not retried.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, TypeVar

from wetware.admin.command_error import CommandError, ExitCode
from wetware.admin.nodes import (
    NodeRow,
    NoNodeError,
    Target,
    find_node,
    given_names,
    matches_conditions,
    parse_condition,
    short_names,
)
from wetware.client.reconnecting import ReconnectingProcess
from wetware.cluster.keys.identity import PeerId
from wetware.errors import BrokenError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable

    from wetware.capnp.rpc.vat import Connection
    from wetware.client.remote import RemoteNode, RemoteProcess
    from wetware.cluster_client import ClusterClient
    from wetware.spawn.process_info import ProcessInfo

__all__ = ["Fleet", "UnreachableNode"]

T = TypeVar("T")

MAX_CONCURRENT_DIALS = 64
"""The maximum number of nodes that are dialled concurrently."""


@dataclass(frozen=True, slots=True)
class UnreachableNode:
    """A node that did not respond.

    Attributes:
        row: the node.
        why: the reason as text.
    """

    row: NodeRow
    why: str


class Fleet:
    """The nodes of a cluster, as seen by the node that the command is connected to (the entry node).

    Attributes:
        rows: all nodes.
        short: the nodes' short names, by peer id.
        names: what tables call the nodes: the `name` metadata, or else the short name.
        here: the entry node.
        timeout: the time that each node has to respond, in seconds.
    """

    def __init__(self, client: ClusterClient, rows: list[NodeRow], timeout: float) -> None:
        self.timeout = timeout
        self.client = client
        self._set_nodes(rows)
        self._entry_connection = client.connection
        self._nodes: dict[str, RemoteNode] = {}
        self._dial_slots = asyncio.Semaphore(MAX_CONCURRENT_DIALS)

    def _set_nodes(self, rows: list[NodeRow]) -> None:
        client = self.client
        self.rows = rows
        self.here = next((row for row in rows if row.peer == str(client.node)), None) or NodeRow(
            str(client.node), client.session.local.server, client.session.local.host
        )
        if self.here not in self.rows:
            self.rows.append(self.here)
        self.short = short_names(self.rows)
        self.names = self.short | given_names(self.rows)

    async def refresh_nodes(self) -> None:
        """Refresh the list of nodes. Raises the same errors as `ClusterClient.nodes`."""
        self._set_nodes([NodeRow.of(record) for record in await self.client.nodes()])

    def select_nodes(self, names: Iterable[str], where: Iterable[str]) -> list[NodeRow]:
        """Return the named nodes (all nodes if none is named) that match every condition."""
        conditions = [parse_condition(text) for text in where]
        named = list({row.peer: row for row in (find_node(name, self.rows) for name in names)}.values())
        return [row for row in named or self.rows if matches_conditions(row, conditions)]

    async def node(self, row: NodeRow) -> RemoteNode:
        """Connect to a node by way of the entry node, to which the command is already connected.

        Raises:
            BrokenError: the node cannot be reached.
            RemoteError: the node denies this account, or the entry node refuses to vouch for the account.
        """
        first = await self.client.reached()
        first.timeout = self.timeout
        if (
            self._entry_connection is not self.client.connection
        ):  # nodes dialled over the lost connection are unusable
            self._entry_connection = self.client.connection
            self._nodes.clear()
        if row.peer == first.peer:
            return first
        known = self._nodes.get(row.peer)
        if known is None:
            through = self._entry_connection
            async with self._dial_slots:
                known = await first.dial(PeerId.parse(row.peer)) or first
            if through is self._entry_connection:
                self._nodes[row.peer] = known
        return known

    async def query_nodes_concurrently(
        self, rows: Iterable[NodeRow], question: Callable[[RemoteNode], Awaitable[T]]
    ) -> tuple[dict[str, T], list[UnreachableNode]]:
        """Query several nodes concurrently. Return the responses by peer id, and the unreachable nodes.

        Args:
            rows: the nodes.
            question: queries one node. It may be retried, so it must not change anything.
        """

        async def query(row: NodeRow) -> T | UnreachableNode:
            try:
                async with asyncio.timeout(self.timeout):
                    return await self.client.repeat(partial(self._query_node, row, question))
            except TimeoutError:
                return UnreachableNode(row, f"no answer within {self.timeout:g} s")
            except WetwareError as error:
                return UnreachableNode(row, str(error))

        asked = list(rows)
        answers = await asyncio.gather(*(query(row) for row in asked))
        good: dict[str, T] = {}
        bad: list[UnreachableNode] = []
        for row, answer in zip(asked, answers, strict=True):
            if isinstance(answer, UnreachableNode):
                bad.append(answer)
            else:
                good[row.peer] = answer
        return good, bad

    async def _query_node(
        self, row: NodeRow, question: Callable[[RemoteNode], Awaitable[T]], _first: RemoteNode
    ) -> T:
        if row.peer in self._nodes:
            try:
                return await question(await self.node(row))
            except BrokenError:
                # The entry node has lost its connection to this node, as it does when a relay fails.
                self._nodes.pop(row.peer, None)
        return await question(await self.node(row))

    async def processes(
        self, rows: Iterable[NodeRow], *, ended: bool = False
    ) -> tuple[dict[str, list[ProcessInfo]], list[UnreachableNode]]:
        """List each node's processes in pid order. If `ended` is true, include recently exited processes."""

        async def query(node: RemoteNode) -> list[ProcessInfo]:
            living = await node.ps()
            if not ended:
                return living
            # A process that exits between the two calls is in both lists. The second is newer.
            both = {(info.pid, info.created): info for info in (*living, *await node.ended())}
            return [both[key] for key in sorted(both)]

        return await self.query_nodes_concurrently(rows, query)

    async def reconnecting_process(self, target: Target, *, ended: bool = False) -> ReconnectingProcess:
        """Like `process`, but return a handle that fails over to another node if the connection is lost."""
        return ReconnectingProcess(self.client, *await self._find(target, ended=ended))

    async def process(self, target: Target, *, ended: bool = False) -> RemoteProcess:
        """Find the process that a `PID` or `PID@NODE` argument refers to. `ended` includes exited ones.

        Raises:
            CommandError: no process matches the target, or several do.
            BrokenError: a node that has, or might have, the process cannot be reached.
        """
        process, _ = await self._find(target, ended=ended)
        return process

    async def _find(self, target: Target, *, ended: bool = False) -> tuple[RemoteProcess, Connection]:
        """Return the process, and the connection through which it was found. `ended` includes exited ones."""
        if target.node:
            try:
                row = find_node(target.node, self.rows)
            except NoNodeError as error:  # the node may have died, and its processes with it
                raise CommandError(
                    f"there is no process {target}: {error}", exit_code=ExitCode.NOT_FOUND, hint=error.hint
                ) from None
        else:
            for exited in (False, True) if ended else (False,):  # a live process takes precedence
                found, silent = await self.processes(self.rows, ended=exited)
                rows = [row for row in self.rows if any(i.pid == target.pid for i in found.get(row.peer, ()))]
                if rows or silent:
                    break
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
            through = self._entry_connection
            try:
                return await node.find(target.pid, ended=ended), through
            except BrokenError:
                raise
            except WetwareError as error:
                raise CommandError(
                    f"{self.short[row.peer]} ({row.host}): {error}", exit_code=ExitCode.NOT_FOUND
                ) from None

        return await self.client.repeat(partial(self._query_node, row, find))
