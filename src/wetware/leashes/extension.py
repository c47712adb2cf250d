"""The node extension that enforces a policy's call restrictions (leashes) and serves approval requests."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Any, Final

from wetware.host.extension import Extension

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from wetware.base.metrics import Metric
    from wetware.capnp.runtime import Server
    from wetware.cluster.core.policy import Grant, Policy
    from wetware.cluster.keys.identity import PeerId
    from wetware.host.extension import ClusterContext
    from wetware.leashes.approvals.cluster_questions import ClusterApprovals
    from wetware.leashes.approvals.question import ApprovalSource
    from wetware.leashes.grants import LeashedGrants

__all__ = ["LeashExtension"]

_QUESTIONS_GRANT: Final = "questions"


class LeashExtension(Extension):
    """Wraps granted capabilities in revocable proxies (leashes) that enforce the node's policy.

    It also lets accounts answer approval requests.

    Args:
        stored_requests: returns the requests of durable functions that an account may see.
    """

    grants = frozenset({_QUESTIONS_GRANT})
    _policy: Policy
    _leashes: LeashedGrants
    _questions: ClusterApprovals

    def __init__(self, stored_requests: Callable[[PeerId], ApprovalSource]) -> None:
        self._stored_requests = stored_requests

    async def open(self, cluster: ClusterContext) -> None:
        from wetware.leashes.approvals.cluster_questions import ClusterApprovals
        from wetware.leashes.grants import LeashedGrants

        self._policy = cluster.policy
        self._leashes = LeashedGrants()
        self._questions = ClusterApprovals(cluster.policy, cluster.peers, self._stored_requests)

    def capabilities(self, account: PeerId, grant: Grant, *, introduced: bool) -> Mapping[str, Server]:
        # A program can request an introduced session, and must not be able to approve its own calls.
        if introduced or _QUESTIONS_GRANT not in grant:
            return {}
        return {_QUESTIONS_GRANT: self._questions.cluster_source(account)}

    def restrict_capability(self, account: PeerId, grant: Grant, name: str, capability: Any) -> Any:
        return self._leashes.apply_leash(account, grant, name, capability)

    def peer_capability(self, method: str, account: PeerId) -> Server | None:
        return self._questions.local_source(account) if method == _QUESTIONS_GRANT else None

    async def metrics(self) -> Sequence[Metric]:
        from wetware.base.metrics import Metric
        from wetware.leashes.approvals.local import local_approval_requests

        now, asked = time.time(), [request.since for request in await local_approval_requests().list()]
        return [
            Metric("leash_approvals_open", "Calls on this node that wait for approval.", len(asked)),
            Metric(
                "leash_oldest_approval_age_seconds",
                "Age of the oldest pending approval.",
                now - min([now, *asked]),
            ),
        ]

    def check_policy(self, policy: Policy) -> None:
        from wetware.leashes.grants import check

        check(policy)

    def policy_changed(self, previous: Policy) -> None:
        for account in self._leashes.accounts():
            old, new = previous.grant_of(account), self._policy.grant_of(account)
            if old is None or new is None or new.leashes != old.leashes:
                self._leashes.reset_account(account)
