"""The rights of accounts on this node, as the work that it does for them needs them."""

from __future__ import annotations

import contextlib
from functools import partial
from typing import TYPE_CHECKING, Any

from wetware.cluster.keys.identity import PeerId
from wetware.errors import RemoteError, WetwareError
from wetware.kv.client import Store
from wetware.services.outbound.grants import HTTP
from wetware.work.core.quota import WorkQuota
from wetware.work.core.records import WORK, Place
from wetware.work.node.secret_store import SECRETS

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from wetware.cluster.core.policy import Grant, Policy
    from wetware.host.account_sessions import AccountSessions
    from wetware.kv.server import StoreHandle, StoreService
    from wetware.schema.core_capnp import Session_Builder
    from wetware.work.node.secret_store import KeptSecrets

__all__ = ["WorkAccounts"]


class WorkAccounts:
    """The accounts whose work this node does. Methods raise `LoginDeniedError` for one that is not let in.

    Args:
        policy: the login policy.
        sessions: makes the sessions of accounts.
        service: the node's key-value store.
        secrets: the secrets of all accounts.

    Attributes:
        quota: the bytes that the work of accounts holds.
        drain: `Worker.drain` of the node's job worker, once that runs.
    """

    def __init__(
        self, policy: Policy, sessions: AccountSessions, service: StoreService[PeerId], secrets: KeptSecrets
    ) -> None:
        self._policy = policy
        self._sessions = sessions
        self._service = service
        self._secrets = secrets
        self.quota = WorkQuota(self._limit)
        self.drain: Callable[[float], Awaitable[None]] | None = None

    def _limit(self, account: str) -> int | None:
        try:
            limits = self._policy.decide(PeerId.parse(account)).limits
        except WetwareError:  # nothing of such an account is run here
            return None
        return limits.store.get("") if limits.jobs is None else limits.jobs

    @property
    def policy_revision(self) -> int:
        """A number that changes when the policy is reloaded."""
        return self._policy.revision

    async def reload_limits(self) -> None:
        """Apply the limits of a reloaded policy to the records that exist."""
        for account in self.quota.reload_limits():
            with contextlib.suppress(WetwareError):  # the worker counts again when the store is back
                async for item in Store(self._service.own("")).items(f"{WORK}{account}/"):
                    if (place := Place.of(item.key)) is not None:
                        self.quota.take(place, item.value)

    def records(self, account: PeerId) -> StoreHandle:
        """The handle of an account for its records of work."""
        return self._service.own(f"{WORK}{account}/", account, partial(self.quota.admit, str(account)))

    def grant(self, account: str) -> Grant:
        """Return what the policy grants to an account."""
        return self._policy.decide(PeerId.parse(account))

    def session(self, account: str) -> Session_Builder:
        """The session that an account would be given here now."""
        peer = PeerId.parse(account)
        return self._sessions.make(peer, self._policy.decide(peer))

    async def secret(self, account: str, name: str) -> str:
        """The value of an account's secret. Raises `RemoteError` where there is none that it may use here."""
        peer = PeerId.parse(account)
        if SECRETS not in self._policy.decide(peer):
            raise RemoteError(f"this node has granted no {SECRETS!r} to this account")
        return await self._secrets.value(peer, name)

    def http(self, account: str, headers: Mapping[str, Mapping[str, str]]) -> Any:
        """The HTTP of an account, with secret headers by host. Raises where that is not granted."""
        peer = PeerId.parse(account)
        return self._sessions.prepared(peer, self._policy.decide(peer), HTTP, lambda lent: lent.add(headers))
