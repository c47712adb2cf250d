"""Links between processes on different nodes.

Each node stores its end of a link in its process table. It watches the other process through a *witness*, a
capability on the connection over which the link was made. A process's exit and the loss of a node or
connection therefore look the same: the call to the witness returns or fails.

Invariants:

1. Both ends exist or neither does, whichever node gets the request. One node coordinates, and handles
   requests one at a time (`core/link_pairs.py`). Requests for the same two processes through one capability
   are handled in order.
2. Concurrent links in opposite directions cannot deadlock: the coordinator waits only for the other node,
   which responds immediately.
3. Linking to an unreachable process is the same as linking to one that has ended, because it is unknown
   whether its end was created.
4. A remote process is identified by its own node, over an authenticated connection, so no capability can
   impersonate another node's process.
5. If a caller disappears before its request completes, no end is leaked.
6. A witness grants no control over the process and holds no reference to it, so a link does not keep an
   abandoned process alive.

Tested in `tests/host/test_remote_nodes.py`, and with random histories in `test_remote_nodes_histories.py`.
"""

from __future__ import annotations

import asyncio
import logging
import weakref
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final, TypedDict, cast

from wetware.base.uninterrupted import shield
from wetware.capnp.rpc.exceptions import FailedError, UnimplementedError
from wetware.cluster.keys.identity import PeerId
from wetware.errors import BrokenError, ClosedError, WetwareError
from wetware.host.core.link_pairs import (
    CompleteRequest,
    CreateLink,
    Instruction,
    KillLinkedProcess,
    LinkCoordinator,
    RemoveLink,
    RemoveLocalLinkEnd,
)
from wetware.process.reasons import Linked, NodeLost
from wetware.process.stimuli import (
    CancelMonitor,
    ForeignEnded,
    Kill,
    Link,
    LinkForeign,
    Monitor,
    Unlink,
    UnlinkForeign,
)
from wetware.schema.peering_capnp import Half_Server, LinkEnd_Server, Witness_Server
from wetware.spawn.process_info import exit_reason_fields, reason_of

if TYPE_CHECKING:
    from collections.abc import Hashable, Sequence

    from wetware.host.executor import Executor
    from wetware.host.executor_capability import ProcessFacade
    from wetware.host.guest_sessions import TaskStarter
    from wetware.host.process import Process
    from wetware.host.remote_nodes import RemoteNodes
    from wetware.process.entry import Entry
    from wetware.process.reasons import ExitReason
    from wetware.schema.peering_capnp import Half, LinkEnd, Witness
    from wetware.schema.process_capnp import Process as ProcessClient

__all__ = ["LinkEndServer", "Links", "RemoteProcessId", "identity_of"]

log: Final = logging.getLogger("wetware.services")


@dataclass(frozen=True, slots=True)
class RemoteProcessId:
    """Identifies a process on another node.

    Attributes:
        node: the node's peer id.
        id: the process's unique id, as reported by its node.
        pid: the pid on its node, for display.
        account: its account; empty for its node's own process.
    """

    node: str
    id: int
    pid: int = field(compare=False)
    account: str = field(default="", compare=False)

    def __str__(self) -> str:
        return f"{self.pid}@{self.node}"


class _Identity(TypedDict):
    id: int
    pid: int
    account: str


def identity_of(process: Process) -> _Identity:
    """Return the fields from which another node builds a local process's `RemoteProcessId`."""
    return {"id": process.id, "pid": process.pid, "account": process.account_name or ""}


Pair = tuple["Entry", RemoteProcessId]
"""A local process and a remote one."""


@dataclass(eq=False, slots=True)
class _LinkChangeRequest:
    """A request to link or unlink.

    Attributes:
        process: the local process.
        end: the capability through which the remote process is linked.
        answer: the future that the caller awaits.
    """

    process: Process
    end: LinkEnd
    answer: asyncio.Future[None]


@dataclass(slots=True)
class _LocalLinkEnd:
    """This node's end of a link between a local process and a process on another node.

    Attributes:
        watch: the task that waits for the remote process to end.
        theirs: the other node's end of the link, if this node coordinates the link.
        ours: if the other node coordinates the link, the capability through which that node accesses this
            end.
    """

    watch: asyncio.Task[None]
    theirs: Half | None = None
    ours: _LinkEndServer | None = None


class Links:
    """Manages this node's side of all links between local processes and processes on other nodes."""

    def __init__(self, executor: Executor, remote_nodes: RemoteNodes, run: TaskStarter) -> None:
        self._executor = executor
        self._remote_nodes = remote_nodes
        self._run = run
        self._pairs: LinkCoordinator[Pair, _LinkChangeRequest] = LinkCoordinator()
        self._local_halves: dict[RemoteProcessId, dict[Entry, _LocalLinkEnd]] = {}
        self._request_locks: weakref.WeakValueDictionary[tuple[Process, bytes, bytes], asyncio.Lock] = (
            weakref.WeakValueDictionary()
        )
        executor.on_linked_exit = self._on_linked_exit

    # --- local requests ---
    async def link(self, mine: ProcessFacade, other: ProcessClient) -> None:
        """Link a local process to another process, given as a capability that may be remote.

        Raises:
            RemoteError: the other capability is not a process of the cluster, or its node refuses.
            LimitError: one of the two processes has too many links.
        """
        await self._request_link_change(mine, other, linked=True)

    async def unlink(self, mine: ProcessFacade, other: ProcessClient) -> None:
        """Remove a link. Once this returns, neither process's exit affects the other.

        Raises:
            RemoteError: as for `link`; or the other node is lost, which ends both processes if they were
                linked.
        """
        await self._request_link_change(mine, other, linked=False)

    async def _request_link_change(self, mine: ProcessFacade, other: ProcessClient, *, linked: bool) -> None:
        process, by = mine.process, mine.caller
        if by is not None and not by.live:
            return  # requests from an ending process have no effect
        name = "?"
        try:
            address = await other.address()
            node, reference = bytes(address.node), bytes(address.reference)
            if home := self._resolve_local_process(node, reference):
                kind = Link if linked else Unlink
                self._executor.apply(kind(process.entry, home.process.entry, by))
                return
            peer = PeerId(node)
            name = f"{address.pid}@{peer}"
            turn = self._request_locks.setdefault((process, node, reference), asyncio.Lock())
            async with turn:  # otherwise a later request could overtake one that is still dialling
                await self._send_request(process, peer, reference, linked=linked)
        except BrokenError as error:
            if not linked:
                raise
            log.info("process %d is linked with process %s, which is lost: %s", process.pid, name, error)
            self._executor.apply(Kill(process.entry, Linked(name, name, lost=True)))

    async def _send_request(self, process: Process, peer: PeerId, reference: bytes, *, linked: bool) -> None:
        peering = await self._remote_nodes.cluster.peering(peer)
        if self.is_coordinator_for(peer):
            theirs = await peering.process(reference=reference)
            name = RemoteProcessId(peer.text, theirs.id, theirs.pid, theirs.account)
            await self.link_or_unlink_in_order(process, name, theirs.end, linked=linked)
        else:
            end = LinkEndServer(self, process, peer)
            await peering.decide(reference=reference, linked=linked, end=end, **identity_of(process))

    def _resolve_local_process(self, node: bytes, reference: bytes) -> ProcessFacade | None:
        """Return the local process that an address refers to, or None if the address is on another node."""
        cluster = self._remote_nodes.cluster_peers
        if cluster is None or not node:
            raise UnimplementedError("cannot link processes on nodes that are not in the same cluster")
        if node != cluster.me.binary:
            return None
        found = self._remote_nodes.find_by_reference(reference)
        if found is None:
            raise FailedError("no such process on this node, or all references to it were released")
        return found

    # --- as the coordinator ---
    def is_coordinator_for(self, peer: PeerId) -> bool:
        """Return whether this node coordinates the links with processes on `peer`."""
        return self._remote_nodes.cluster.me.binary < peer.binary

    async def link_or_unlink_in_order(
        self, process: Process, name: RemoteProcessId, end: LinkEnd, *, linked: bool
    ) -> None:
        """Link or unlink two processes, once all earlier requests for the same pair have completed."""
        pair = process.entry, name
        request = _LinkChangeRequest(process, end, asyncio.get_running_loop().create_future())
        self._execute_instructions(self._pairs.request(pair, request, linked=linked))
        try:
            await request.answer
        except asyncio.CancelledError:
            self._pairs.cancel_request(pair, request)
            raise

    def _execute_instructions(self, instructions: Sequence[Instruction[Pair, _LinkChangeRequest]]) -> None:
        for instruction in instructions:
            match instruction:
                case CreateLink(pair, request):
                    self._start_linking(pair, request)
                case RemoveLink((entry, name) as pair):
                    self._start_unlinking(pair, self._local_halves[name][entry].theirs)
                case RemoveLocalLinkEnd((entry, name)):
                    self._remove_local_link(entry, name)
                case KillLinkedProcess((entry, name)):
                    log.info("process %d is linked with process %s, which is lost", entry.pid, name)
                    self._remove_local_link(entry, name)
                    self._executor.apply(Kill(entry, Linked(name, name, lost=True)))
                case CompleteRequest(request, error):
                    if request.answer.done():
                        continue
                    if error is None:
                        request.answer.set_result(None)
                    else:
                        request.answer.set_exception(error)

    def _start_linking(self, pair: Pair, request: _LinkChangeRequest) -> None:
        self._run(lambda: self._link_pair(pair, request.process, request.end))

    def _start_unlinking(self, pair: Pair, half: Half | None) -> None:
        self._run(lambda: self._unlink_pair(pair, half))

    async def _link_pair(self, pair: Pair, process: Process, end: LinkEnd) -> None:
        entry, name = pair
        try:
            self._executor.apply(LinkForeign(entry, name))
            witness = _ExitMonitorServer(process)
            half = (await end.link(witness=witness, **identity_of(process))).half
        except BrokenError as error:
            self._execute_instructions(self._pairs.on_connection_lost(pair, error))
        except WetwareError as error:
            self._execute_instructions(self._pairs.on_step_refused(pair, error))
        else:
            self._execute_instructions(
                self._pairs.on_step_done(pair, stands=self._start_watching(entry, name, half, theirs=half))
            )

    async def _unlink_pair(self, pair: Pair, half: Half | None) -> None:
        try:
            if half is not None:
                await half.undo()
        except BrokenError as error:
            self._execute_instructions(self._pairs.on_connection_lost(pair, error))
        except WetwareError as error:
            self._execute_instructions(self._pairs.on_step_refused(pair, error))
        else:
            self._execute_instructions(self._pairs.on_step_done(pair))

    # --- when the other node coordinates ---
    def create_local_link_end(
        self, process: Process, name: RemoteProcessId, witness: Witness
    ) -> _LinkEndServer:
        """Create this node's end of a link between a local process and a remote process.

        Raises `LimitError` if the process has too many links or monitors.
        """
        half = _LinkEndServer(self, process, name)
        try:
            self._executor.apply(LinkForeign(process.entry, name))
        except WetwareError:
            half.released()
            raise
        self._start_watching(process.entry, name, witness, ours=half)
        return half

    def remove_local_link_end(self, entry: Entry, name: RemoteProcessId, half: _LinkEndServer) -> None:
        """Remove this node's end of a link, unless a newer link of the same processes has replaced it."""
        kept = self._local_halves.get(name, {}).get(entry)
        if kept is not None and kept.ours is half:
            self._remove_local_link(entry, name)

    # --- this node's ends ---
    def _start_watching(
        self,
        entry: Entry,
        name: RemoteProcessId,
        witness: Witness,
        *,
        theirs: Half | None = None,
        ours: _LinkEndServer | None = None,
    ) -> bool:
        """Start monitoring the remote process of a link.

        Return False if this node's end of the link no longer exists.
        """
        if name not in (entry.foreign or ()):
            return False
        self._stop_watching(entry, name)
        watch = self._run(lambda: self._monitor_remote_process(name, witness))
        self._local_halves.setdefault(name, {})[entry] = _LocalLinkEnd(watch, theirs, ours)
        return True

    def _remove_local_link(self, entry: Entry, name: RemoteProcessId) -> None:
        self._executor.apply(UnlinkForeign(entry, name))
        self._stop_watching(entry, name)

    def _stop_watching(self, entry: Entry, name: RemoteProcessId) -> None:
        of_name = self._local_halves.get(name, {})
        kept = of_name.pop(entry, None)
        if kept is not None:
            kept.watch.cancel()
            if not of_name:
                del self._local_halves[name]

    async def _monitor_remote_process(self, name: RemoteProcessId, witness: Witness) -> None:
        reason: ExitReason
        try:
            reason = reason_of((await witness.ended()).reason, name.node)
        except BrokenError, ClosedError:
            reason = NodeLost(name.node)
        except WetwareError as error:
            log.warning("process %s cannot be watched, and counts as lost: %s", name, error)
            reason = NodeLost(name.node)
        me = asyncio.current_task()
        for entry, kept in self._local_halves.pop(name, {}).items():
            if kept.watch is not me:
                kept.watch.cancel()
            self._pairs.on_local_link_end_removed((entry, name))
        self._executor.apply(ForeignEnded(name, reason))

    def _on_linked_exit(self, entry: Entry, peer: Hashable, _reason: ExitReason) -> None:
        """Clean up after the exit of a local process that was linked to a remote process.

        No message is sent here, because the other node already monitors the process through its `Witness`
        capability.
        """
        name = cast("RemoteProcessId", peer)
        self._stop_watching(entry, name)
        self._pairs.on_local_link_end_removed((entry, name))


class _ExitMonitorServer(Witness_Server):
    """Reports a process's exit over RPC. Creating one raises `LimitError` if there are too many monitors."""

    __slots__ = ("_answer", "_process")

    def __init__(self, process: Process) -> None:
        self._process = process
        self._answer: asyncio.Future[ExitReason] = asyncio.get_running_loop().create_future()
        process.executor.apply(Monitor(process.entry, self._answer))

    async def ended(self, *, context: Any) -> Any:
        return {"reason": exit_reason_fields(await shield(self._answer))}

    def released(self) -> None:
        """Cancel the monitor, because the other node has released this capability."""
        self._process.executor.apply(CancelMonitor(self._process.entry, self._answer))


class _LinkEndServer(_ExitMonitorServer, Half_Server):
    """The capability with which the coordinating node monitors and removes this node's end of a link."""

    __slots__ = ("_links", "_name")

    def __init__(self, links: Links, process: Process, name: RemoteProcessId) -> None:
        super().__init__(process)
        self._links = links
        self._name = name

    async def undo(self, *, context: Any) -> Any:
        self._links.remove_local_link_end(self._process.entry, self._name, self)


class LinkEndServer(LinkEnd_Server):
    """A capability that lets a specific remote node link its processes to one local process."""

    __slots__ = ("_links", "_peer", "_process")

    def __init__(self, links: Links, process: Process, peer: PeerId) -> None:
        self._links = links
        self._process = process
        self._peer = peer

    async def link(self, *, id: int, pid: int, witness: Witness, account: str, context: Any) -> Any:  # noqa: A002 - the schema's name
        if self._links.is_coordinator_for(self._peer):
            raise FailedError(
                "protocol error: the called node, not the caller, coordinates the links between the two nodes"
            )
        name = RemoteProcessId(self._peer.text, id, pid, account)
        return {"half": self._links.create_local_link_end(self._process, name, witness)}
