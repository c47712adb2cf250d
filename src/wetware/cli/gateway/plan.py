"""What `ww gateway` was asked to run, and the node or the connection that each of its processes uses."""

from __future__ import annotations

import contextlib
import os
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final

from wetware.base.cpus import usable_cpus
from wetware.base.units import format_size
from wetware.cli.connection_options import cluster_connection
from wetware.cli.network import pop_network_options
from wetware.cli.render import note

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Mapping
    from pathlib import Path

    from wetware.cli.gateway.operator import ClientOptions
    from wetware.gateway.sessions import Backend
    from wetware.gateway.settings import Settings
    from wetware.tokens.client import TokenAdmin

__all__ = ["Plan", "automatic_process_count"]

_STARTUP_TOKEN: Final = "startup"  # noqa: S105 - its name
_MAX_TEMPLATE_MEMORY: Final = 4 << 30
_CPUS_PER_PROCESS: Final = 2
"""About as many as one node keeps busy with short runs (docs/guides/capacity.md)."""
_MIN_AUTOMATIC_MEMORY_BYTES: Final = 2 << 30


def automatic_process_count() -> int:
    """Return the value of `--processes auto`."""
    from wetware.wasm.memory.node_memory import default_node_memory_limit

    by_memory = default_node_memory_limit() // _MIN_AUTOMATIC_MEMORY_BYTES
    return max(1, min(usable_cpus() // _CPUS_PER_PROCESS, by_memory))


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """The options of a gateway. Its processes get a pickled copy.

    Attributes:
        settings: those of the whole gateway.
        processes: the number of processes that serve requests.
        client: selects the cluster, or the namespace of the embedded nodes.
        data: the directory of the embedded nodes; None for a client of a cluster.
        blob_store: the bucket of the embedded nodes.
        network: their `network_options`.
        installable: what their built-in templates may install.
        with_token: whether to replace the token `startup`.
    """

    settings: Settings
    processes: int
    client: ClientOptions
    data: Path | None
    blob_store: str
    network: Mapping[str, object]
    with_token: bool
    installable: tuple[str, ...] = ()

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

        return default_node_memory_limit() // self.processes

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

    def backend(self, number: int = 1) -> contextlib.AbstractAsyncContextManager[tuple[Backend, str]]:
        """Provide the backend of a process, and the new token if there is one. Number 1 holds the store."""
        return self._cluster_client(number) if self.data is None else self._embedded_node(self.data, number)

    @contextlib.asynccontextmanager
    async def _cluster_client(self, number: int) -> AsyncIterator[tuple[Backend, str]]:
        from wetware.gateway.sessions import ClusterBackend

        options, peers = self.client.copy(), self.client["peers"]
        first = (number - 1) % max(1, len(peers))
        options["peers"] = peers[first:] + peers[:first]
        async with cluster_connection(reconnect=True, **options) as client:
            yield ClusterBackend(client), ""

    @contextlib.asynccontextmanager
    async def _embedded_node(self, data: Path, number: int) -> AsyncIterator[tuple[Backend, str]]:
        from wetware.admin.command_error import check_all_saved
        from wetware.cli.start import node_key
        from wetware.cluster.core.policy import AccountLimits, Grant, Policy
        from wetware.cluster.core.settings import Settings as Timing
        from wetware.cluster.keys.key_paths import account_key
        from wetware.cluster_node import Cluster
        from wetware.gateway.endpoint import SHUTDOWN_SECONDS
        from wetware.gateway.sessions import EmbeddedBackend
        from wetware.node import Node
        from wetware.tokens.client import TokenAdmin

        os.environ["WW_HINTS_FOR"] = "cluster"
        account, ns, cpus = account_key().peer, self.client["ns"], usable_cpus()
        http, tcp = pop_network_options(dict(self.network))
        # Further nodes have no replica and no vote, so the data directory is the same for any number of them.
        own, vote = (data, None) if number == 1 else (None, False)
        # Only this user can log in, and a token gets only what its templates grant.
        policy = Policy("allow", Grant(everything=True, limits=AccountLimits(memory=_MAX_TEMPLATE_MEMORY)))
        # On one machine, a closed connection reports a death. Fewer heartbeats cost less, and bear a stall.
        timing = Timing(tick=0.5, interval=2, suspect_after=6, dead_after=10) if self.processes > 1 else None
        with node_key(own) as key:
            async with (
                Node(
                    data=own,
                    blob_dir=data / "blobs",
                    blob_store=self.blob_store,
                    max_memory=self.node_memory(),
                    runners=min(cpus, 2 * -(-cpus // self.processes)),  # twice its share, for uneven load
                    command=True,
                ) as node,
                Cluster(
                    node, key=key, ns=ns, policy=policy, http=http, tcp=tcp, vote=vote, settings=timing
                ) as member,
            ):
                node.features.kept.gate().cores = -(-cpus // self.processes)
                if self.installable:
                    registry = node.features.tokens.service().registry
                    if (stored := await registry.allow_installing(self.installable)) and number == 1:
                        note(
                            f"--installable does not apply to {', '.join(stored)}, which a stored template "
                            "replaces: add `installable` to that, or use `ww template rm`"
                        )
                admin, token = TokenAdmin(node.features.tokens.admin()), ""
                if self.with_token and number == 1:
                    token = await _replace_startup_token(admin, str(account))
                elif self.processes > 1:
                    await admin.tokens()  # a process gets no connection until it reaches the store
                yield EmbeddedBackend(node), token
                check_all_saved(await member.drain(SHUTDOWN_SECONDS))


async def _replace_startup_token(admin: TokenAdmin, account: str) -> str:
    """Return a new token. Those of earlier starts are revoked, because they remain in terminals and logs."""
    for each in await admin.tokens():
        if (each.name, each.account) == (_STARTUP_TOKEN, account):
            await admin.revoke(each.id)
    return (await admin.create_token(_STARTUP_TOKEN, account)).secret
