"""Attaches the administration of accounts to a node."""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING

from wetware.host.extension import Extension

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Mapping

    from wetware.capnp.runtime import Server
    from wetware.cluster.core.policy import Grant, Policy
    from wetware.cluster.keys.identity import PeerId
    from wetware.host.extension import ClusterContext
    from wetware.host.guest_sessions import Guests
    from wetware.kv.extension import KvExtension
    from wetware.work.extension import WorkExtension

__all__ = ["AccountsExtension"]


class AccountsExtension(Extension):
    """Lets every account see its own resource usage, and lets operators list and purge accounts."""

    grants = frozenset({"accounts"})
    _policy: Policy

    def __init__(
        self,
        guests: Guests,
        kv: KvExtension,
        work: WorkExtension,
        revoke_tokens: Callable[[PeerId], Awaitable[None]],
    ) -> None:
        self._revoke_tokens = revoke_tokens
        self._guests = guests
        self._kv = kv
        self._work = work

    async def open(self, cluster: ClusterContext) -> None:
        self._policy = cluster.policy
        self._awaited_seeds = cluster.awaited_seeds
        self._lost_nodes = cluster.lost_nodes

    @contextlib.asynccontextmanager
    async def joined(self) -> AsyncIterator[None]:
        from wetware.accounts.purges import apply_missed_purges

        task = asyncio.create_task(apply_missed_purges(self._kv.store, self._guests), name="missed purges")
        try:
            yield
        finally:
            task.cancel()
            await asyncio.wait([task])

    def capabilities(self, account: PeerId, grant: Grant, *, introduced: bool) -> Mapping[str, Server]:
        from wetware.accounts.admin import AccountsServer

        def monitor() -> Server:
            from wetware.accounts.monitor import MonitorServer

            return MonitorServer(
                self._guests,
                self._kv.store,
                self._work,
                self._policy,
                account,
                introduced=introduced,
                awaited_seeds=self._awaited_seeds,
                lost_nodes=self._lost_nodes,
            )

        # Every account gets it for `whoami`. The other methods check the grant at each call.
        store, secrets = self._kv.store, self._work.secrets
        return {
            "accounts": AccountsServer(
                self._guests,
                store,
                secrets,
                self._policy,
                account,
                monitor,
                self._work.refusal_reason,
                self._revoke_tokens,
            )
        }
