"""A node's interactions with the other nodes of its cluster.

Invariants:

1. When a guest or client dials another node, it gets the session of its own account, never the node's.
2. A process is addressed from other nodes by an unguessable reference, which is valid only while the process
   capability is held.
3. An introduced capability is reached over this node's own connection, so it outlives the caller's connection
   (`test_introductions.py`). It holds no reference to its process; otherwise processes that know each other
   would keep each other alive forever. That of a leashed process is reached through the leash.
4. Outside a cluster, every method that needs one raises an error that says so.

Tested in `tests/host/test_remote_nodes.py`.
"""

from __future__ import annotations

import secrets
import weakref
from hashlib import blake2b
from typing import TYPE_CHECKING, Any

from wetware.capnp.rpc.exceptions import FailedError, UnimplementedError
from wetware.cluster.keys.identity import PeerId
from wetware.host.blob_peers import PeeringBlobs
from wetware.host.dialled_sessions import DialledSessions
from wetware.host.handoffs import fetch_export, fetch_export_by_handoff
from wetware.host.links import Links
from wetware.host.program_fetch import Fetcher
from wetware.host.remote_children import RemoteChildren
from wetware.host.resumption import Resumption
from wetware.process.references import LINK_REFERENCE_BYTES, REFERENCE_BYTES, link_reference
from wetware.schema.process_capnp import AddressLease_Server

if TYPE_CHECKING:
    from wetware.capnp.client import Client
    from wetware.capnp.rpc.vat import Vat
    from wetware.host.cluster_peers import ClusterPeers
    from wetware.host.executor import Executor
    from wetware.host.executor_capability import ProcessFacade
    from wetware.host.guest_sessions import TaskStarter
    from wetware.schema.cluster_capnp import View_Server
    from wetware.schema.core_capnp import Session
    from wetware.schema.process_capnp import AddressLease_DeriveResults_Fields, BytecodeCache
    from wetware.schema.process_capnp import Process as ProcessClient
    from wetware.services.blobs.server import NodeBlobs
    from wetware.wasm.binary.cid import Cid

__all__ = ["RemoteNodes"]


class _AddressLease(AddressLease_Server):
    """Issues further references to a process. A derived lease withdraws its own when it is released."""

    __slots__ = ("_is_derived", "_processes", "_reference")

    def __init__(
        self,
        processes: weakref.WeakValueDictionary[bytes, ProcessFacade],
        reference: bytes,
        *,
        is_derived: bool,
    ) -> None:
        self._processes = processes
        self._reference = reference
        self._is_derived = is_derived

    async def derive(self, *, context: object) -> AddressLease_DeriveResults_Fields:
        process = self._processes.get(self._reference)
        if process is None:
            raise FailedError("no such process on this node, or all references to it were released")
        process.check()
        reference = secrets.token_bytes(LINK_REFERENCE_BYTES)
        self._processes[reference] = process
        return {"reference": reference, "lease": _AddressLease(self._processes, reference, is_derived=True)}

    def released(self) -> None:
        if self._is_derived:
            self._processes.pop(self._reference, None)


class RemoteNodes:
    """Opens sessions on other nodes, fetches programs from them, and links to their processes.

    Attributes:
        cluster_peers: the other nodes; None outside a cluster.
        view: the cluster view; None outside a cluster.
        children: the children that local processes have on other nodes.
        links: the links between local and remote processes.
        resumption: restores programs' capabilities after a lost connection.
    """

    def __init__(self, executor: Executor, run: TaskStarter, blobs: NodeBlobs[PeerId], programs: Vat) -> None:
        self.cluster_peers: ClusterPeers | None = None
        self.view: View_Server | None = None
        self.children = RemoteChildren(run)
        self.links = Links(executor, self, run)
        self.resumption = Resumption(programs, run)
        self._dialled = DialledSessions()
        self._dial_secret = secrets.token_bytes(32)
        self._fetcher = Fetcher()
        self._blobs = blobs
        self._references: weakref.WeakKeyDictionary[ProcessFacade, bytes] = weakref.WeakKeyDictionary()
        self._processes_by_reference: weakref.WeakValueDictionary[bytes, ProcessFacade] = (
            weakref.WeakValueDictionary()
        )

    # --- the cluster ---
    def join(self, cluster_peers: ClusterPeers) -> None:
        """Record that this node has joined a cluster."""
        self.cluster_peers = self._fetcher.cluster_peers = cluster_peers
        self._blobs.set_peers(PeeringBlobs(cluster_peers))
        self.resumption.join(cluster_peers)

    def leave(self) -> None:
        """Record that this node has left its cluster."""
        self.cluster_peers = self._fetcher.cluster_peers = None
        self.view = None
        self._blobs.set_peers(None)
        self.resumption.join(None)

    @property
    def name(self) -> str:
        """This node's peer id, or "" outside a cluster."""
        return "" if self.cluster_peers is None else self.cluster_peers.me.text

    @property
    def cluster(self) -> ClusterPeers:
        """The cluster. Raises `UnimplementedError` if the node is not in one."""
        if self.cluster_peers is None:
            raise UnimplementedError("this node is not in a cluster, so it cannot reach other nodes")
        return self.cluster_peers

    def dial_key(self, account: PeerId) -> bytes:
        """Return the secret with which a client of this account proves that it is not a program.

        The executor that is called cannot show that, because a client can pass its own to a program.
        """
        return blake2b(account.binary, key=self._dial_secret, digest_size=16).digest()

    async def session_at(self, peer: PeerId, account: PeerId | None, dial_key: bytes = b"") -> Session:
        """Return an account's session on another node. An `account` of None means this node itself.

        Without the account's `dial_key`, the session has only the capabilities for programs.

        Raises:
            BrokenError: the node cannot be reached; the message says what was tried.
            RemoteError: the node denies the account, or one of the two nodes does not accept the other.
        """
        cluster = self.cluster
        cluster.check_accepted(peer)
        # Before the first await, so that a revocation while connecting also reaches this session.
        membrane = None if account is None else self._dialled.membrane(account, peer)
        peering = await cluster.peering(peer)
        if membrane is not None:
            peering = membrane.wrap(peering)
        account = account or cluster.me
        is_client = secrets.compare_digest(dial_key, self.dial_key(account))
        return (await peering.session_for(account=account.binary, for_program=not is_client)).session

    def revoke(self, account: PeerId, reason: str) -> None:
        """Revoke the capabilities that an account has transferred from one node to another.

        This covers three-party handoffs and the sessions that the account opened on other nodes.
        """
        self._dialled.revoke(account, reason)
        if self.resumption.handoffs is not None:
            self.resumption.handoffs.revoke(account, reason)

    # --- processes of this node ---
    def address_of(self, process: ProcessFacade) -> dict[str, Any]:
        """Return the address by which other nodes find a local process (`Process.address`)."""
        reference = self._references.get(process)
        if reference is None:
            reference = self._references[process] = secrets.token_bytes(REFERENCE_BYTES)
            self._processes_by_reference[link_reference(reference)] = process
        node = b"" if self.cluster_peers is None else self.cluster_peers.me.binary
        lease = _AddressLease(self._processes_by_reference, link_reference(reference), is_derived=False)
        return {"node": node, "reference": reference, "pid": process.process.pid, "lease": lease}

    def find_by_reference(self, reference: bytes) -> ProcessFacade | None:
        """Return the process with this reference, or None. Raises `FailedError` if it has been revoked."""
        found = self._processes_by_reference.get(link_reference(reference))
        if found is not None:
            found.check()  # another account's program may still hold the capability, and so the reference
        return found

    # --- offered capabilities ---
    async def introduce(self, process: ProcessClient) -> Client:
        """Return the capability that a process exports, connecting directly to the node that runs it.

        Raises:
            RemoteError: the process has ended, or is not on a node of the cluster.
            BrokenError: the process's node cannot be reached.
        """
        address = await process.address()
        node, reference = bytes(address.node), bytes(address.reference)
        if len(reference) == LINK_REFERENCE_BYTES:  # the process is behind a leash
            return await fetch_export(process)
        if node == (b"" if self.cluster_peers is None else self.cluster_peers.me.binary):
            return await self.offered(reference)
        if (direct := await fetch_export_by_handoff(process, node)) is not None:
            return direct
        peering = await self.cluster.peering(PeerId(node))
        return (await peering.offered(reference=reference)).capability

    async def offered(self, reference: bytes) -> Client:
        """Return the capability that a local process exports. Raises the same errors as `introduce`."""
        found = self.find_by_reference(reference)
        if found is None or not secrets.compare_digest(reference, self._references[found]):
            raise FailedError("no such process on this node, or all references to it were released")
        capability = await found.process.capability()
        found.check()
        return capability

    # --- programs ---
    async def fetch(self, cid: Cid, source: BytecodeCache | None = None) -> bytes:
        """Fetch a program from `source` or from any other node that has it (see `Fetcher`)."""
        return await self._fetcher.fetch(cid, source)

    async def close(self) -> None:
        """Stop all transfers and leave the cluster. Call this after closing the executor."""
        await self._fetcher.close()
        self.leave()
