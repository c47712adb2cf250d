"""Attaches tokens and templates to a node."""

from __future__ import annotations

import contextlib
from functools import partial
from typing import TYPE_CHECKING

from wetware.cluster.keys.identity import PeerId
from wetware.errors import NodeStoppingError, RemoteError
from wetware.host.extension import Extension
from wetware.tokens import ADMIN_GRANT, GATEWAY_GRANT

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Mapping

    from wetware.capnp.runtime import Server
    from wetware.cluster.core.policy import Grant, Policy
    from wetware.host.extension import ClusterContext
    from wetware.kept.extension import KeptExtension
    from wetware.kv.extension import KvExtension
    from wetware.services.blobs.server import NodeBlobs
    from wetware.spawn.options import Options
    from wetware.tokens.service import TokenService
    from wetware.work.extension import WorkExtension

__all__ = ["TokensExtension"]


class TokensExtension(Extension):
    """Lets gateways exchange tokens for sessions, and lets operators manage tokens and templates."""

    grants = frozenset({GATEWAY_GRANT, ADMIN_GRANT})
    _policy: Policy
    _cluster: ClusterContext

    def __init__(
        self,
        kv: KvExtension,
        work: WorkExtension,
        kept: KeptExtension,
        blobs: NodeBlobs[PeerId],
    ) -> None:
        self._kv = kv
        self._work = work
        self._kept = kept
        self._blobs = blobs
        self._service: TokenService | None = None
        self._is_member = False

    async def open(self, cluster: ClusterContext) -> None:
        self._cluster, self._policy = cluster, cluster.policy

    @contextlib.asynccontextmanager
    async def joined(self) -> AsyncIterator[None]:
        self._is_member, backups = True, self._kv.store.backups
        backups.before_backup["templates"] = lambda: self.service().reference_directories()
        backups.after_restore["tokens"] = self._name_restored_tokens
        try:
            yield
        finally:
            del backups.before_backup["templates"]
            service, self._service, self._is_member = self._service, None, False
            if service is not None:
                await service.close()

    async def _name_restored_tokens(self) -> list[str]:
        return [
            f"the token {each.name!r} of {each.account} is valid: if it was revoked after the backup, run "
            f"`ww token revoke {each.id}`"
            for each in await self.service().registry.tokens()
        ]

    def service(self) -> TokenService:
        """Return the node's token sessions. They are loaded at their first use."""
        if not self._is_member:
            raise NodeStoppingError
        if self._service is None:
            from wetware.tokens.service import TokenService

            self._service = TokenService(self._kv.store, self._policy, self._work, self._kept, self._blobs)
        return self._service

    def _service_for(self, account: PeerId | None, name: str) -> TokenService:
        if account is not None and name not in self._policy.decide(account):
            raise RemoteError(f"this node no longer grants {name!r} to this account")
        if account is not None and name == GATEWAY_GRANT and self._kv.store.exists:
            # As the node, because the account of a gateway may run nothing.
            self.service().prepare_templates(self._cluster.heartbeat().peer)
        return self.service()

    def gateway(self, account: PeerId | None = None) -> Server:
        """Return the capability of a gateway: for an account, or for the program that embeds this node."""
        from wetware.tokens.gateway_server import GatewayServer

        return GatewayServer(partial(self._service_for, account, GATEWAY_GRANT), account)

    def admin(self, account: PeerId | None = None) -> Server:
        """Return the capability of an operator: for an account, or for the program that embeds this node."""
        from wetware.tokens.methods import MethodServer

        return MethodServer(lambda: self._service_for(account, ADMIN_GRANT).operator_methods())

    async def sandbox_options(self, account: str, template: str) -> Options:
        """Return the options of a sandbox. Raises `NotFoundError` unless they are permitted."""
        found = await self.service().registry.sandbox_template(account, template)
        return found.sandbox_for(self._policy.decide(PeerId.parse(account)).packages)

    async def purge(self, account: PeerId) -> None:
        """Revoke all tokens of an account."""
        await self.service().purge(account)

    def capabilities(self, account: PeerId, grant: Grant, *, introduced: bool) -> Mapping[str, Server]:
        makers = {GATEWAY_GRANT: self.gateway, ADMIN_GRANT: self.admin}
        return {name: make(account) for name, make in makers.items() if name in grant and not introduced}

    def revoke(self, account: PeerId, reason: str) -> None:
        if self._service is not None:
            self._service.revoke_account(account, reason)
