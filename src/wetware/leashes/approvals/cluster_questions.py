"""The questions that lie on the nodes of a cluster, for accounts that log in at one of them.

Rules that hold here:

1. The node on which a question lies decides whom it asks, by its own policy. Those of functions that wait lie
   in the store: the node at which an account logs in decides.
2. Only a login gives this capability. The session that a node gives to an account which another node
   introduces has none: programs can ask for such sessions, and must not answer in their own cause.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from wetware.errors import ClosedError
from wetware.leashes.approvals.local import questions_here
from wetware.leashes.approvals.server import QuestionsServer, RemoteQuestions
from wetware.leashes.approvals.sources import AskedOf, Several

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.cluster.core.policy import Policy
    from wetware.cluster.keys.identity import PeerId
    from wetware.host.cluster_peers import ClusterPeers
    from wetware.leashes.approvals.question import Source
    from wetware.schema.questions_capnp import Questions

__all__ = ["ClusterQuestions"]


class ClusterQuestions:
    """The questions of this node and of the others.

    Args:
        policy: tells the names of accounts.
        peers: gives the other nodes; None while there are none.
        functions: gives the questions of durable functions that may ask an account; None if there are none.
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
        """The questions on this node that ask an account."""
        return QuestionsServer(self._own(account))

    def _own(self, account: PeerId) -> Source:
        return AskedOf(questions_here(), partial(self._policy.is_called, account))

    def everywhere(self, account: PeerId) -> QuestionsServer:
        """The questions on all nodes that ask an account."""
        own = self._own(account)
        lasting: dict[str, Source] = {}
        if self._functions is not None:
            lasting["functions"] = AskedOf(self._functions(account), partial(self._policy.is_called, account))
        known: dict[PeerId, Source] = {}

        def sources() -> dict[str, Source]:
            peers = self._peers()
            others = [] if peers is None else peers.others()
            for gone in known.keys() - set(others):
                del known[gone]
            for peer in others:
                known.setdefault(peer, RemoteQuestions(partial(self._of, peer, account)))
            return {
                "this node": own,
                **lasting,
                **{str(peer): source for peer, source in known.items()},
            }

        return QuestionsServer(Several(sources))

    async def _of(self, peer: PeerId, account: PeerId) -> Questions:
        peers = self._peers()
        if peers is None:
            raise ClosedError("this node has left its cluster")
        return (await peers.peering(peer)).questions(account=account.binary).questions
