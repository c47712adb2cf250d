"""What `ww gateway` was asked to run, and the node or the connection that each of its processes uses."""

from __future__ import annotations

import asyncio
import contextlib
import os
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.system.cpus import usable_cpus
from wetware.base.units import format_size
from wetware.cli.connection_options import cluster_connection
from wetware.cli.network import pop_network_options
from wetware.cli.render import note
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
    from pathlib import Path

    from wetware.base.metrics import Metric
    from wetware.cli.gateway.operator import ClientOptions
    from wetware.cli.node_options import NodeOptions
    from wetware.cluster.core.policy import Policy
    from wetware.cluster.keys.identity import PeerId
    from wetware.cluster_node import Cluster
    from wetware.gateway.server import HttpGateway
    from wetware.gateway.sessions import Backend
    from wetware.gateway.settings import Settings
    from wetware.node import Node
    from wetware.tokens.client import TokenAdmin

__all__ = ["Plan", "automatic_process_count"]

_STARTUP_TOKEN: Final = "startup"  # noqa: S105 - its name
_MAX_TEMPLATE_MEMORY: Final = 4 << 30
_MAX_TEMPLATE_DESCRIPTORS: Final = 256
_CPUS_PER_PROCESS: Final = 2
"""About as many as one node keeps busy with short runs (docs/guides/capacity.md)."""
_MIN_AUTOMATIC_MEMORY_BYTES: Final = 2 << 30


class _Running(NamedTuple):
    """The backend of a process, the new token if there is one, and the metrics of its embedded node."""

    backend: Backend
    token: str = ""
    node_metrics: Callable[[], Awaitable[list[Metric]]] | None = None

    async def metrics(self, server: HttpGateway) -> str:
        """Return all metrics of the process, in the Prometheus format."""
        from wetware.cli.metrics import metrics_text

        return metrics_text([*(await self.node_metrics() if self.node_metrics else ()), *server.metrics()])


def automatic_process_count(max_memory: int | None = None) -> int:
    """Return the value of `--processes auto`."""
    from wetware.wasm.memory.node_memory import default_node_memory_limit

    memory = default_node_memory_limit() if max_memory is None else max_memory
    return max(1, min(usable_cpus() // _CPUS_PER_PROCESS, memory // _MIN_AUTOMATIC_MEMORY_BYTES))


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """The options of a gateway. Its processes get a pickled copy.

    Attributes:
        settings: those of the whole gateway.
        processes: the number of processes that serve requests.
        client: selects the cluster, or the namespace of the embedded nodes.
        data: the directory of the embedded nodes; None for a client of a cluster.
        node: the options of the embedded nodes.
        network: their `network_options`.
        installable: what their built-in templates may install.
        public_ports: whether those templates allow public ports.
        with_token: whether to replace the token `startup`.
        with_metrics: whether metrics are served.
    """

    settings: Settings
    processes: int
    client: ClientOptions
    data: Path | None
    node: NodeOptions
    network: Mapping[str, object]
    with_token: bool
    with_metrics: bool
    installable: tuple[str, ...] = ()
    public_ports: bool = False

    def divided_settings(self) -> Settings:
        """Return the settings of each process."""
        return replace(
            self.settings,
            rate=self.settings.rate / self.processes,
            max_requests=-(-self.settings.max_requests // self.processes),
            max_connections=-(-self.settings.max_connections // self.processes),
        )

    def node_memory(self) -> int:
        """Return the memory limit of each embedded node."""
        from wetware.wasm.memory.node_memory import default_node_memory_limit

        given = self.node.max_memory
        return (default_node_memory_limit() if given is None else given) // self.processes

    def describe_division(self) -> list[str]:
        """Return what a user must know about the limits of several processes."""
        each = self.divided_settings()
        shares = [
            f"{each.rate:g} requests per second for a token",
            f"{each.max_requests} requests in progress",
            f"{each.max_connections} connections",
        ]
        whole = ["the bytes of the bodies in progress", "the checks of tokens"]
        if self.data is not None:
            shares.append(f"{format_size(self.node_memory())} for sandboxes")
            whole += ["an account's processes and network connections", "the slots for jobs and functions"]
        return [
            f"each of the {self.processes} processes has {', '.join(shares)}",
            f"these limits are not divided, and apply to each process: {', '.join(whole)}",
        ]

    def backend(self, number: int = 1) -> contextlib.AbstractAsyncContextManager[_Running]:
        """Provide the backend of a process. Number 1 holds the store."""
        return self._cluster_client(number) if self.data is None else self._embedded_node(self.data, number)

    @contextlib.asynccontextmanager
    async def _cluster_client(self, number: int) -> AsyncIterator[_Running]:
        from wetware.gateway.sessions import ClusterBackend

        options, peers = self.client.copy(), self.client["peers"]
        first = (number - 1) % max(1, len(peers))
        options["peers"] = peers[first:] + peers[:first]
        async with cluster_connection(reconnect=True, **options) as client:
            yield _Running(ClusterBackend(client))

    @contextlib.asynccontextmanager
    async def _embedded_node(self, data: Path, number: int) -> AsyncIterator[_Running]:
        from wetware.admin.command_error import check_all_saved
        from wetware.cluster.core.policy import AccountLimits, Grant, Policy
        from wetware.cluster.core.settings import Settings as Timing
        from wetware.cluster.environment import GRACE_SECONDS
        from wetware.cluster.keys.key_paths import account_key
        from wetware.gateway.sessions import EmbeddedBackend
        from wetware.tokens.client import TokenAdmin

        os.environ["WW_HINTS_FOR"] = "cluster"
        account, ns, cpus = account_key().peer, self.client["ns"], usable_cpus()
        http, tcp = pop_network_options(dict(self.network))
        # Further nodes have no replica and no vote, so the data directory is the same for any number of them.
        own, vote = (data, None) if number == 1 else (None, False)
        # Only this user can log in, and a token gets only what its templates grant.
        # A limit that the policy does not name has its ordinary default as its ceiling.
        limits = AccountLimits(memory=_MAX_TEMPLATE_MEMORY, descriptors=_MAX_TEMPLATE_DESCRIPTORS)
        policy = Policy("allow", Grant(everything=True, limits=limits))
        # On one machine, a closed connection reports a death. Fewer heartbeats cost less, and bear a stall.
        timing = Timing(tick=0.5, interval=2, suspect_after=6, dead_after=10) if self.processes > 1 else None
        options = replace(self.node, blobs=self.node.blobs or data / "blobs", max_memory=self.node_memory())
        with options.prepare(own, {"TLS key": self.settings.tls_key}, policy) as setup:
            async with (
                setup.node(
                    runners=min(cpus, 2 * -(-cpus // self.processes)),  # twice its share, for uneven load
                ) as node,
                setup.cluster(node, ns=ns, http=http, tcp=tcp, vote=vote, settings=timing) as member,
                contextlib.AsyncExitStack() as tasks,
            ):
                node.features.kept.gate().cores = -(-cpus // self.processes)
                if setup.policy_file is not None:
                    _note_gaps_of_policy(member.policy, account)
                    watch = setup.policy_file.watch(member.use_policy, lambda _, words, **_facts: note(words))
                    tasks.callback(asyncio.create_task(watch, name="policy file").cancel)
                registry = node.features.tokens.service().registry
                for key, value in ("installable", [*self.installable]), ("public_ports", self.public_ports):
                    if value and (stored := await registry.set_built_in(key, value)) and number == 1:
                        note(
                            f"--{key.replace('_', '-')} does not apply to {', '.join(stored)}, which a "
                            f"stored template replaces: add `{key}` to that, or use `ww template rm`"
                        )
                admin, token = TokenAdmin(node.features.tokens.admin()), ""
                if self.with_token and number == 1:
                    token = await _replace_startup_token(admin, str(account))
                elif self.processes > 1:
                    await admin.tokens()  # a process gets no connection until it reaches the store
                node.features.tokens.service().prepare_templates(account)
                tasks.callback(asyncio.create_task(_prepare_interpreter(node), name="prepare").cancel)
                if number == 1:
                    noting = asyncio.create_task(
                        _note_unused_node(member, self.processes), name="other nodes"
                    )
                    tasks.callback(noting.cancel)
                gather = None
                if self.with_metrics:
                    from wetware.cli.metrics import NodeMetrics

                    metrics = NodeMetrics(node, member, with_shared=number == 1)
                    tasks.callback(asyncio.create_task(metrics.observe(), name="event loop lag").cancel)
                    gather = metrics.gather
                yield _Running(EmbeddedBackend(node), token, gather)
                check_all_saved(await member.drain(GRACE_SECONDS))


def _note_gaps_of_policy(policy: Policy, account: PeerId) -> None:
    """Say what the built-in policy allows, and the operator's own does not."""
    from wetware.tokens import ADMIN_GRANT
    from wetware.wasm.limits import Limits

    grant = policy.grant_of(account)
    if grant is None or ADMIN_GRANT not in grant:
        note(
            "the policy does not let your own account manage tokens and templates, or see others' sandboxes: "
            f'add `[accounts."{account}"]` with `grant = "all"`'
        )
    if grant is not None and grant.limits.memory is None:
        note(
            f"the policy sets no memory limit, so a sandbox gets at most {format_size(Limits().memory)}: "
            'for more, add `limits = { memory = "4GiB", descriptors = 256 }`'
        )


async def _note_unused_node(member: Cluster, embedded_count: int) -> None:
    from wetware.cluster.net.membership import wait_for_node_count

    await wait_for_node_count(member.membership, embedded_count + 1)
    note(
        "another node has joined, but a gateway with an embedded node starts no work on other nodes: "
        "see docs/guides/gateway-deployment.md#move-to-a-cluster"
    )


async def _prepare_interpreter(node: Node) -> None:
    with contextlib.suppress(WetwareError):  # the first request gets the same error
        await node.prepare(isolation="process")


async def _replace_startup_token(admin: TokenAdmin, account: str) -> str:
    """Return a new token. Those of earlier starts are revoked, because they remain in terminals and logs."""
    for each in await admin.tokens():
        if (each.name, each.account) == (_STARTUP_TOKEN, account):
            await admin.revoke(each.id)
    return (await admin.create_token(_STARTUP_TOKEN, account)).secret
