"""Attaches durable actors to a node."""

from __future__ import annotations

import contextlib
from functools import cached_property, partial
from typing import TYPE_CHECKING, Final

from wetware.durable_actors import ACTORS_CAPABILITY
from wetware.errors import BrokenError, NodeStoppingError, RemoteError
from wetware.host.extension import Extension

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
    from typing import TypeVar

    from wetware.base.metrics import Metric
    from wetware.capnp.runtime import Server
    from wetware.cluster.core.policy import Grant
    from wetware.cluster.keys.identity import PeerId
    from wetware.durable_actors.client import Actors
    from wetware.durable_actors.node.embedded import EmbeddedDeployer, LocalNode
    from wetware.durable_actors.node.hosts import AccountActors, Hosts
    from wetware.durable_actors.node.reports import ActorMetrics
    from wetware.host.extension import ClusterContext
    from wetware.kv.extension import KvExtension
    from wetware.schema import actors_capnp as wire
    from wetware.work.access import NodeAccess
    from wetware.work.extension import WorkExtension
    from wetware.work.node.actor_replicas import ActorHosts

    T = TypeVar("T")

__all__ = ["DurableActorsExtension"]

_KEYLESS_ACCOUNT: Final = "local"
"""The account of a node outside a cluster that has no data directory, and so no key of its own."""


def _may_use(grant: Grant) -> bool:
    """A class is a service. A leash on the records of work must not be bypassed through its data."""
    return "jobs" in grant and "jobs" not in grant.leashes


class DurableActorsExtension(Extension):
    """Gives the capability `durableActors` to the accounts that may have services, and runs their turns.

    Attributes:
        hosts: the classes that this node knows; None until it has needed one.
    """

    def __init__(self, kv: KvExtension, work: WorkExtension) -> None:
        self.hosts: Hosts | None = None
        self._kv = kv
        self._work = work
        self._cluster: ClusterContext | None = None
        self._is_member = False
        self._is_stopped = False
        self._embedded: EmbeddedDeployer | None = None
        self._has_drained = False
        work.actor_hosts = self._service_replicas

    # --- in a cluster
    async def open(self, cluster: ClusterContext) -> None:
        await self._close_hosts()  # the services that are registered from now on find the same keys
        self._cluster = cluster

    @contextlib.asynccontextmanager
    async def joined(self) -> AsyncIterator[None]:
        from wetware.cluster.environment import GRACE_SECONDS

        self._is_member = True
        self._has_drained = False
        try:
            yield
            if self.hosts is not None:
                await self.hosts.drain(0.0 if self._has_drained else GRACE_SECONDS)
        finally:
            self._is_member = False
            await self._close_hosts()
            self._cluster = None

    def capabilities(self, account: PeerId, grant: Grant, *, introduced: bool) -> Mapping[str, Server]:
        if not _may_use(grant):
            return {}
        from wetware.durable_actors.node.server import ActorsServer

        report = partial(self._report, account, introduced=introduced)
        of = partial(self._chosen_actors, account, introduced=introduced)
        return {ACTORS_CAPABILITY: ActorsServer(partial(self._actors_of, account), report, of)}

    def _check_scope(self, account: PeerId, wanted: str, *, introduced: bool) -> bool:
        """Raise `RemoteError` unless an account may see the wanted one. Return whether it is an operator."""
        assert self._cluster is not None, "this node is a member"
        is_operator = self._cluster.policy.decide(account).is_operator(introduced=introduced)
        if not is_operator and wanted not in ("", account.text):
            raise RemoteError(
                f"the account {account} needs the grant 'all', and a direct connection to this node, to see "
                "other accounts' classes"
            )
        return is_operator

    def _chosen_actors(self, account: PeerId, wanted: str, *, introduced: bool) -> AccountActors:
        from wetware.cluster.keys.identity import PeerId

        own = self._actors_of(account)
        self._check_scope(account, wanted, introduced=introduced)
        return self._actors_of(PeerId.parse(wanted)) if wanted else own

    async def _report(self, account: PeerId, wanted: str, name: str, key: str, *, introduced: bool) -> str:
        import json

        from wetware.cluster.keys.identity import PeerId
        from wetware.durable_actors.node.reports import class_reports

        is_operator = self._check_scope(account, wanted, introduced=introduced)
        if not self._kv.store.exists:  # a read would create a store
            return "[]"
        # Parsed, because it becomes part of the records' keys.
        scope = PeerId.parse(wanted).text if wanted else None if is_operator and not name else account.text
        index = await self._work.index_follower.index()
        return json.dumps(await class_reports(self._cluster_hosts(), index, scope, name, key))

    @cached_property
    def _metrics(self) -> ActorMetrics:
        from wetware.durable_actors.node.reports import ActorMetrics

        return ActorMetrics()

    async def metrics(self) -> Sequence[Metric]:
        return self._metrics.collect(self.hosts)

    def peer_capability(self, method: str, account: PeerId) -> Server | None:
        if method != "actors":
            return None
        from wetware.durable_actors.node.server import ActorHostServer

        return ActorHostServer(partial(self._actors_of, account))

    def revoke(self, account: PeerId, reason: str) -> None:
        """Do nothing: each request checks the policy, and the core ends the account's processes."""

    def _actors_of(self, account: PeerId) -> AccountActors:
        from wetware.durable_actors.node.hosts import AccountActors

        hosts = self._cluster_hosts()
        assert self._cluster is not None, "this node is a member"
        if not _may_use(self._cluster.policy.decide(account)):
            raise RemoteError("to use durable actors, an account needs the grant 'tenant' or 'jobs'")
        return AccountActors(hosts, account.text)

    def _service_replicas(self, holds_lease: Callable[[int], bool]) -> ActorHosts:
        from wetware.durable_actors.node.service_replicas import ServiceReplicas

        return ServiceReplicas(self._cluster_hosts(), holds_lease)

    def _cluster_hosts(self) -> Hosts:
        if not self._is_member or self._cluster is None:
            raise NodeStoppingError
        if self.hosts is None:
            from wetware.durable_actors.node.hosts import Hosts

            me = str(self._cluster.heartbeat().peer)
            self.hosts = Hosts(self._kv.store.service, me, self._quota, self._reach, self._work.lease)
        return self.hosts

    def _quota(self, account: str) -> int | None:
        from wetware.cluster.keys.identity import PeerId

        if self._cluster is None:
            return None
        limits = self._cluster.policy.decide(PeerId.parse(account)).limits
        return limits.store.get("", limits.jobs)

    async def _reach(self, node: str, account: str) -> wire.ActorHost:
        from wetware.cluster.keys.identity import PeerId

        if self._cluster is None or (peers := self._cluster.peers()) is None:
            raise BrokenError("this node has left its cluster")
        peers.check_accepted(peer := PeerId.parse(node))
        peering = await peers.peering(peer)
        return (await peering.actors(account=PeerId.parse(account).binary)).host

    # --- for the node's own program
    def own_actors(
        self, node: LocalNode, access: Callable[[], NodeAccess], key: Callable[[], object]
    ) -> Actors:
        """Return `Node.actors`.

        Args:
            node: the node.
            access: returns its own account's work, in a cluster.
            key: returns the peer id that it keeps in its data directory, if any. That is its account in a
                cluster, so its keys stay its own when it joins one.
        """
        from wetware.capnp.client import hook_of
        from wetware.durable_actors.client import Actors
        from wetware.durable_actors.deployment import Deployer, ServiceDeployer
        from wetware.durable_actors.node.hosts import AccountActors
        from wetware.durable_actors.node.server import ActorsServer
        from wetware.schema import actors_capnp as wire

        def deployer() -> Deployer:
            return ServiceDeployer(access()) if self._is_member else self._embedded_deployer(node, key)

        def actors() -> AccountActors:
            hosts = self._cluster_hosts() if self._is_member else self._embedded_deployer(node, key).hosts
            return AccountActors(hosts, hosts.me)

        def request(ask: Callable[[wire.Actors], Awaitable[T]]) -> Awaitable[T]:
            actors()  # a stopped node raises here: `Caller` would repeat a refusal that came through the call
            return ask(wire.Actors(hook_of(ActorsServer(actors))))

        return Actors(request, deployer)

    def _embedded_deployer(self, node: LocalNode, key: Callable[[], object]) -> EmbeddedDeployer:
        if self._is_stopped or self._cluster is not None:
            raise NodeStoppingError
        if self._embedded is None:
            from wetware.durable_actors.node.embedded import EmbeddedDeployer
            from wetware.durable_actors.node.hosts import Hosts

            me = str(key() or _KEYLESS_ACCOUNT)
            self.hosts = Hosts(self._kv.store.service, me, self._quota, self._reach, None)
            self._embedded = EmbeddedDeployer(self.hosts, node)
        return self._embedded

    # --- shutdown
    async def finish_work(self, grace: float) -> None:
        self._has_drained = True  # the runner of services waits for the turns

    async def stop(self) -> None:
        self._is_stopped = True
        await self._close_hosts()

    async def drain(self) -> None:
        await self.stop()

    async def _close_hosts(self) -> None:
        embedded, self._embedded = self._embedded, None
        hosts, self.hosts = self.hosts, None
        if embedded is not None:
            await embedded.close()
        if hosts is not None:
            hosts.close()
