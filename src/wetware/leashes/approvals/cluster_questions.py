"""Collects the approval requests from all nodes of a cluster, for an account that is logged in at one node.

Invariants:
1. The node that holds a request uses its own policy to decide which account the request is addressed to.
   Requests of durable functions are in the key-value store, so the node at which the account logs in makes
   that decision for them.
2. Only a direct login grants this capability. A session for an account that another node introduces lacks it,
   because programs can request such sessions and must not approve their own calls.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from wetware.errors import ClosedError
from wetware.leashes.approvals.local import local_approval_requests
from wetware.leashes.approvals.server import QuestionsServer, RemoteQuestions
from wetware.leashes.approvals.sources import AddresseeFilter, MergedSource

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.cluster.core.policy import Policy
    from wetware.cluster.keys.identity import PeerId
    from wetware.host.cluster_peers import ClusterPeers
    from wetware.leashes.approvals.question import ApprovalSource
    from wetware.schema.questions_capnp import Questions

__all__ = ["ClusterApprovals"]


class ClusterApprovals:
    """Collects the pending approval requests from this node and from the other nodes.

    Args:
        policy: Maps account names to accounts.
        peers: Returns the other nodes, or None while there are none.
        functions: Returns the requests of durable functions that may be addressed to an account. Optional.
    """

    def __init__(
        self,
        policy: Policy,
        peers: Callable[[], ClusterPeers | None],
        functions: Callable[[PeerId], ApprovalSource] | None = None,
    ) -> None:
        self._policy = policy
        self._functions = functions
        self._peers = peers

    def local_source(self, account: PeerId) -> QuestionsServer:
        """Return the requests on this node that are addressed to an account."""
        return QuestionsServer(self._local_requests(account))

    def _local_requests(self, account: PeerId) -> ApprovalSource:
        return AddresseeFilter(local_approval_requests(), partial(self._policy.has_name, account))

    def cluster_source(self, account: PeerId) -> QuestionsServer:
        """Return the requests on all nodes that are addressed to an account."""
        own = self._local_requests(account)
        durable: dict[str, ApprovalSource] = {}
        if self._functions is not None:
            durable["functions"] = AddresseeFilter(
                self._functions(account), partial(self._policy.has_name, account)
            )
        known: dict[PeerId, ApprovalSource] = {}

        def sources() -> dict[str, ApprovalSource]:
            peers = self._peers()
            others = [] if peers is None else peers.peer_ids()
            for gone in known.keys() - set(others):
                del known[gone]
            for peer in others:
                known.setdefault(peer, RemoteQuestions(partial(self._peer_requests, peer, account)))
            return {
                "this node": own,
                **durable,
                **{str(peer): source for peer, source in known.items()},
            }

        return QuestionsServer(MergedSource(sources))

    async def _peer_requests(self, peer: PeerId, account: PeerId) -> Questions:
        peers = self._peers()
        if peers is None:
            raise ClosedError("this node has left its cluster")
        return (await peers.peering(peer)).questions(account=account.binary).questions
