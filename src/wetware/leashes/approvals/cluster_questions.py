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
from wetware.leashes.approvals.local import questions_here
from wetware.leashes.approvals.server import QuestionsServer, RemoteQuestions
from wetware.leashes.approvals.sources import AddresseeFilter, Several

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.cluster.core.policy import Policy
    from wetware.cluster.keys.identity import PeerId
    from wetware.host.cluster_peers import ClusterPeers
    from wetware.leashes.approvals.question import Source
    from wetware.schema.questions_capnp import Questions

__all__ = ["ClusterQuestions"]


class ClusterQuestions:
    """The approval requests of this node and its peers.

    Args:
        policy: Maps account names to accounts.
        peers: Returns the other nodes, or None while there are none.
        functions: Returns the requests of durable functions that may address an account. Optional.
    """

    def __init__(
        self,
        policy: Policy,
        peers: Callable[[], ClusterPeers | None],
        functions: Callable[[PeerId], Source] | None = None,
    ) -> None:
        self._policy = policy
        self._functions = functions
        self._peers = peers

    def here(self, account: PeerId) -> QuestionsServer:
        """Return the requests on this node that are addressed to an account."""
        return QuestionsServer(self._local_requests(account))

    def _local_requests(self, account: PeerId) -> Source:
        return AddresseeFilter(questions_here(), partial(self._policy.is_called, account))

    def everywhere(self, account: PeerId) -> QuestionsServer:
        """Return the requests on all nodes that are addressed to an account."""
        own = self._local_requests(account)
        durable: dict[str, Source] = {}
        if self._functions is not None:
            durable["functions"] = AddresseeFilter(
                self._functions(account), partial(self._policy.is_called, account)
            )
        known: dict[PeerId, Source] = {}

        def sources() -> dict[str, Source]:
            peers = self._peers()
            others = [] if peers is None else peers.others()
            for gone in known.keys() - set(others):
                del known[gone]
            for peer in others:
                known.setdefault(peer, RemoteQuestions(partial(self._peer_requests, peer, account)))
            return {
                "this node": own,
                **durable,
                **{str(peer): source for peer, source in known.items()},
            }

        return QuestionsServer(Several(sources))

    async def _peer_requests(self, peer: PeerId, account: PeerId) -> Questions:
        peers = self._peers()
        if peers is None:
            raise ClosedError("this node has left its cluster")
        return (await peers.peering(peer)).questions(account=account.binary).questions
