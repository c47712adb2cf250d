"""Registers a capability under one name in every node's capability store, while its provider runs.

Invariants:

1. `update` registers it on each node that lacks it because the node has joined, restarted or lost it. A node
   that already has it costs one request.
2. An unresponsive node does not delay the others (test_unresponsive_node_does_not_delay_the_others).
3. Another provider's live capability is replaced only on request, and only once per node, so two providers of
   one name do not keep replacing each other (test_second_provider_of_a_name_waits_for_the_first_to_leave).
4. `withdraw` deletes only this provider's entries, not any that have replaced them.

The named tests are in `tests/client/test_provider.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError, LocalError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.capnp.client import Client
    from wetware.capnp.runtime import Server
    from wetware.client.remote import RemoteNode
    from wetware.services.capstore.store import Store

__all__ = ["Provider"]

UPDATE_TIMEOUT_SECONDS: Final = 1.0
"""Seconds that `update` waits for slow nodes."""


class Provider:
    """Provides one capability to the programs of a cluster.

    Args:
        name: the capability's name in the stores.
        capability: the capability. Its object stays in this program, and this program answers the calls.
        replace: whether to replace a live capability with the same name.

    Attributes:
        nodes: the peer ids of the nodes that have the capability.
        failed: for each node that does not have the capability, the reason, keyed by the node's peer id.
        holders: the peer ids of the nodes that may still have an entry of this provider, live or lost.
    """

    def __init__(self, name: str, capability: Client | Server, *, replace: bool = False) -> None:
        self.name = name
        self.nodes: set[str] = set()
        self.failed: dict[str, str] = {}
        self.holders: set[str] = set()
        self._capability = capability
        self._replace = replace
        self._entry_node: RemoteNode | None = None
        self._stores: dict[str, Store] = {}
        self._versions: dict[tuple[str, int], int] = {}  # by peer id and server number
        self._registration_tasks: dict[str, asyncio.Task[None]] = {}

    async def update(self, first: RemoteNode, servers: Mapping[str, int]) -> None:
        """Register the capability on each node that lacks it.

        Registrations on slow nodes continue in the background after this call returns.

        Args:
            first: the node through which the other nodes are reached. After a lost connection, this may be a
                different node than in the previous call.
            servers: the boot id of each node of the cluster, keyed by peer id.
        """
        if first is not self._entry_node:
            self._entry_node = first
            for task in self._registration_tasks.values():  # their pending calls died with the old connection
                task.cancel()
            self._registration_tasks.clear()
            self._stores.clear()
        for gone in (self.nodes | self._registration_tasks.keys()) - servers.keys():
            self.nodes.discard(gone)
            self._stores.pop(gone, None)
            if gone in self._registration_tasks:
                self._registration_tasks.pop(gone).cancel()
        self._versions = {at: version for at, version in self._versions.items() if at[0] in servers}
        self.holders &= servers.keys()
        self.failed = {peer: why for peer, why in self.failed.items() if peer in servers}
        for peer, server in servers.items():
            if peer not in self._registration_tasks:
                self._registration_tasks[peer] = asyncio.create_task(
                    self._register_and_record(first, peer, server)
                )
        if self._registration_tasks:
            await asyncio.wait(self._registration_tasks.values(), timeout=UPDATE_TIMEOUT_SECONDS)

    async def withdraw(self) -> None:
        """Delete the capability from every store, waiting at most one request timeout.

        A node that does not respond in time stays in `holders`. It marks the entry as lost once it detects
        that the provider is gone.
        """

        async def delete(peer: str) -> None:
            if (asking := self._registration_tasks.get(peer)) is not None:
                await asking  # it may be about to register the capability
            store = self._stores.get(peer)
            versions = [version for (at, _), version in self._versions.items() if at == peer]
            if store is not None and versions:
                await store.delete(self.name, max(versions))
                self.holders.discard(peer)

        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(0 if self._entry_node is None else self._entry_node.timeout):
                await asyncio.gather(
                    *map(delete, self._registration_tasks.keys() | self._stores), return_exceptions=True
                )
        for task in self._registration_tasks.values():
            task.cancel()
        self._registration_tasks.clear()
        self._versions.clear()
        self.nodes.clear()

    async def _register_and_record(self, first: RemoteNode, peer: str, server: int) -> None:
        """Register the capability on one node, and record the outcome."""
        try:
            await self._register(first, peer, server)
        except WetwareError as problem:
            self._stores.pop(peer, None)  # reconnect on the next update
            self.nodes.discard(peer)
            self.failed[peer] = str(problem)
        else:
            self.nodes.add(peer)
            self.failed.pop(peer, None)
        finally:
            if self._registration_tasks.get(peer) is asyncio.current_task():
                del self._registration_tasks[peer]

    async def _register(self, first: RemoteNode, peer: str, server: int) -> None:
        store, connected = self._stores.get(peer), True
        if store is None:
            node = first if peer == first.peer else await first.dial(peer) or first
            store, connected = node.cap_store, False
        there = next((entry for entry in await store.list(self.name) if entry.name == self.name), None)
        own = self._versions.get((peer, server))
        if there is not None and there.state == "live":
            if there.version == own:
                if connected:
                    return
            elif not self._replace or own is not None:
                self.holders.discard(peer)
                raise LocalError(f"another provider has already registered {self.name!r}")
        live = there.version if there is not None and there.state == "live" else 0
        version = await store.compare_and_set(self.name, self._capability, live)
        if version is None:
            raise BrokenError(f"cannot register {self.name!r}: the name was modified concurrently")
        self._versions[peer, server] = version
        self._stores[peer] = store
        self.holders.add(peer)
