"""The relations of a node with the other nodes of its cluster.

Rules that hold here:

1. A node acts towards others for an account, and never for itself where a guest or a client has asked: a
   guest's or client's dialled session is that of its own account (test_a_dialled_session_is_the_callers).
2. A remote process is addressed by a reference that cannot be guessed, and only while there is a holder of
   the process (test_a_reference_lasts_as_long_as_its_holder).
3. A capability that is introduced here is reached over this node's own connection, and outlives the
   connection of the caller (`test_introductions.py`). It does not hold its process: processes that know each
   other would keep each other alive for ever.
4. Outside a cluster, every method here raises an error that says so.

The named tests are in `tests/host/test_remote_nodes.py`.
"""

from __future__ import annotations

import secrets
import weakref
from typing import TYPE_CHECKING, Any

from wetware.capnp.rpc.exceptions import FailedError, UnimplementedError
from wetware.cluster.keys.identity import PeerId
from wetware.host.blob_peers import PeeringBlobs
from wetware.host.handoffs import offered_by_handoff
from wetware.host.links import Links
from wetware.host.program_fetch import Fetcher
from wetware.host.resumption import Resumption

if TYPE_CHECKING:
    from wetware.capnp.client import Client
    from wetware.capnp.rpc.vat import Vat
    from wetware.host.cluster_peers import ClusterPeers
    from wetware.host.executor import Executor
    from wetware.host.executor_capability import ProcessFacade
    from wetware.host.guest_sessions import Runs
    from wetware.schema.core_capnp import Session
    from wetware.schema.process_capnp import BytecodeCache
    from wetware.schema.process_capnp import Process as ProcessClient
    from wetware.services.blobs.server import NodeBlobs
    from wetware.wasm.loading.cid import Cid

__all__ = ["RemoteNodes"]


class RemoteNodes:
    """The relations of one node with other nodes.

    Attributes:
        cluster_peers: the other nodes; None where the node is in no cluster.
        links: the links between processes here and elsewhere.
        resumption: restores capabilities of programs after a lost connection.
    """

    def __init__(self, executor: Executor, run: Runs, blobs: NodeBlobs[PeerId], programs: Vat) -> None:
        self.cluster_peers: ClusterPeers | None = None
        self.links = Links(executor, self, run)
        self.resumption = Resumption(programs, run)
        self._fetcher = Fetcher()
        self._blobs = blobs
        self._references: weakref.WeakKeyDictionary[ProcessFacade, bytes] = weakref.WeakKeyDictionary()
        self._addressed: weakref.WeakValueDictionary[bytes, ProcessFacade] = weakref.WeakValueDictionary()

    # --- the cluster ---
    def join(self, cluster_peers: ClusterPeers) -> None:
        """Note that this node has joined a cluster."""
        self.cluster_peers = self._fetcher.cluster_peers = cluster_peers
        self._blobs.join(PeeringBlobs(cluster_peers))
        self.resumption.join(cluster_peers)

    def leave(self) -> None:
        """Note that this node has left its cluster."""
        self.cluster_peers = self._fetcher.cluster_peers = None
        self._blobs.join(None)
        self.resumption.join(None)

    @property
    def name(self) -> str:
        """The peer id of this node; empty where it is in no cluster."""
        return "" if self.cluster_peers is None else self.cluster_peers.me.text

    @property
    def cluster(self) -> ClusterPeers:
        """The cluster. Raises `UnimplementedError` where there is none."""
        if self.cluster_peers is None:
            raise UnimplementedError("this node is in no cluster: it knows no other node")
        return self.cluster_peers

    async def session_at(self, peer: PeerId, account: PeerId | None) -> Session:
        """The session that another node gives to an account; None stands for this node itself.

        Raises:
            BrokenError: the node cannot be reached; the message says what was tried.
            RemoteError: the node does not let the account in, or does not accept introductions by this node.
        """
        cluster = self.cluster
        peering = await cluster.peering(peer)
        return (await peering.session_for(account=(account or cluster.me).binary)).session

    # --- processes of this node ---
    def address_of(self, process: ProcessFacade) -> dict[str, Any]:
        """The address by which another node finds a process of this one (`Process.address`)."""
        reference = self._references.get(process)
        if reference is None:
            reference = self._references[process] = secrets.token_bytes(16)
            self._addressed[reference] = process
        node = b"" if self.cluster_peers is None else self.cluster_peers.me.binary
        return {"node": node, "reference": reference, "pid": process.process.pid}

    def addressed(self, reference: bytes) -> ProcessFacade | None:
        """The process of a reference."""
        return self._addressed.get(reference)

    # --- what programs offer ---
    async def introduce(self, process: ProcessClient) -> Client:
        """The capability that the program of a process offers, on whichever node, reached from this one.

        Raises:
            RemoteError: the process has ended, or belongs to no node of the cluster.
            BrokenError: the node of the process cannot be reached.
        """
        address = await process.address()
        node, reference = bytes(address.node), bytes(address.reference)
        if node == (b"" if self.cluster_peers is None else self.cluster_peers.me.binary):
            return await self.offered(reference)
        if (direct := await offered_by_handoff(process, node)) is not None:
            return direct
        peering = await self.cluster.peering(PeerId(node))
        return (await peering.offered(reference=reference)).capability

    async def offered(self, reference: bytes) -> Client:
        """The capability that a process of this node offers. Raises as `introduce`."""
        found = self.addressed(reference)
        if found is None:
            raise FailedError("there is no such process here, or nobody holds it any more")
        return await found.process.capability()

    # --- programs ---
    async def fetch(self, cid: Cid, source: BytecodeCache | None = None) -> bytes:
        """The bytes of a program that is not here, from `source` or another holder (see `Fetcher`)."""
        return await self._fetcher.fetch(cid, source)

    async def close(self) -> None:
        """After the executor: nothing is asked any more."""
        await self._fetcher.close()
        self.leave()
