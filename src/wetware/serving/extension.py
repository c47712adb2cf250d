"""Attaches HTTP serving to a node."""

from __future__ import annotations

from functools import cached_property
from typing import TYPE_CHECKING, Any, Final, cast

from wetware.errors import LocalError
from wetware.host.extension import Extension
from wetware.spawn.node_support import SERVE_GRANT

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.base.metrics import Metric
    from wetware.capnp.runtime import Server
    from wetware.cluster.core.policy import Grant
    from wetware.cluster.keys.identity import PeerId
    from wetware.host.extension import ClusterContext
    from wetware.host.guest_sessions import Guests
    from wetware.host.process import Process
    from wetware.host.spawn_plan import SpawnPlan
    from wetware.services.outbound.grants import AccountNetwork
    from wetware.serving.capability import ListenCapability
    from wetware.serving.routed_addresses import RoutedAddresses
    from wetware.serving.sites import Sites

__all__ = ["ServingExtension"]

DRAIN_TIMEOUT_SECONDS: Final = 5.0
"""How long web applications have to finish the requests in progress when the node stops."""


class ServingExtension(Extension):
    """Runs web applications, and grants the addresses at which they may listen."""

    grants = frozenset({SERVE_GRANT})
    for_programs = grants

    def __init__(self, guests: Guests) -> None:
        self._guests = guests
        self._addresses: AccountNetwork[PeerId] | None = None

    @cached_property
    def _routed(self) -> RoutedAddresses:
        from wetware.serving.routed_addresses import RoutedAddresses

        return RoutedAddresses()

    @cached_property
    def sites(self) -> Sites:
        """The applications that are being served. The HTTP server is imported on first use."""
        from wetware.serving.sites import Sites

        return Sites(self._guests.executor, self._routed)

    @property
    def _has_created_sites(self) -> bool:
        return "sites" in self.__dict__

    async def open(self, cluster: ClusterContext) -> None:
        from wetware.services.outbound.grants import AccountNetwork

        self._addresses = None
        if cluster.serve:
            from wetware.serving.capability import ListenCapability

            if cluster.runtime is not None:
                self._routed.share_through(cluster.runtime)
            granted = ListenCapability.from_grants(cluster.serve, lambda: self._guests.loader)
            self._addresses = AccountNetwork(None, None, **{SERVE_GRANT: granted})

    def capabilities(self, account: PeerId, grant: Grant, *, introduced: bool) -> Mapping[str, Server]:
        if self._addresses is None or SERVE_GRANT not in grant:
            return {}
        lent = cast("ListenCapability", self._addresses.factories()[SERVE_GRANT](account))
        lent.is_routed_to_another = lambda sockets: self._routed.belongs_to_another(sockets, str(account))
        return {SERVE_GRANT: lent}

    def revoke(self, account: PeerId, reason: str) -> None:
        if self._addresses is not None:
            self._addresses.revoke(account, reason)

    def start_process(self, plan: SpawnPlan) -> Process | None:
        capabilities: Any = plan.capabilities or {}
        if SERVE_GRANT not in capabilities:
            return None
        from wetware.serving.capability import local_site_of

        site = local_site_of(
            capabilities.pop(SERVE_GRANT)
        )  # in place, so that the program's session does not hold it
        address = site.claim_address()
        dirs: Any = plan.dirs  # a request over RPC has them as `Directory` objects
        if address.settings.processes > 1 and any(directory.writable for directory in dirs):
            address.close()
            raise LocalError(
                "a writable directory cannot be shared by an application's processes: use one process, "
                "or make the directory read-only"
            )
        leader = self.sites.open(address, plan)
        site.set_main_process(leader)
        return leader

    async def metrics(self) -> Sequence[Metric]:
        from wetware.base.metrics import Metric

        responses = {f"{digit}xx": self.sites.responses[digit] for digit in range(2, 6)}
        return [
            Metric("http_applications", "Web applications that this node serves.", len(self.sites)),
            Metric("http_responses_total", "HTTP responses of those applications.", responses, "status"),
        ]

    async def drain(self) -> None:
        if self._has_created_sites:
            await self.sites.drain(DRAIN_TIMEOUT_SECONDS)

    async def stop(self) -> None:
        if self._has_created_sites:
            await self.sites.close()
