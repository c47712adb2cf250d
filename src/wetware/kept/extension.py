"""Attaches kept sandboxes to a node."""

from __future__ import annotations

import asyncio
import contextlib
from functools import partial
from typing import TYPE_CHECKING, Final
from weakref import WeakValueDictionary

from wetware.errors import BrokenError, NodeStoppingError, RemoteError
from wetware.host.extension import Extension

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Mapping, Sequence

    from wetware.base.metrics import Metric
    from wetware.capnp.runtime import Server
    from wetware.cluster.core.policy import Grant
    from wetware.cluster.keys.identity import PeerId
    from wetware.host.extension import ClusterContext
    from wetware.host.guest_sessions import Guests
    from wetware.host.run_gate import RunGate
    from wetware.kept.node.access import Access, AccountState
    from wetware.kept.node.interpreter import Templates
    from wetware.kept.node.keeper import Keeper
    from wetware.kept.node.ledger import Address
    from wetware.kv.client import Store
    from wetware.kv.extension import KvExtension
    from wetware.sandbox.core.losses import Receipt
    from wetware.sandbox.extension import SandboxExtension
    from wetware.schema.kept_capnp import KeptSandbox
    from wetware.work.extension import WorkExtension
    from wetware.work.node.names import Accounts, AccountSession

__all__ = ["KeptExtension"]

STORE_POLL_INTERVAL_SECONDS: Final = 2.0
MAX_GRACE_SECONDS: Final = 5.0
"""How long running code may take before a stop interrupts it. More would take time from the saves."""


def _may_keep(grant: Grant) -> bool:
    """A sandbox is a process and a durable record, so it needs the grants for both."""
    return grant.tenant or ("exec" in grant and "jobs" in grant)


class KeptExtension(Extension):
    """Gives the capability `sandboxes` to the accounts that may run processes and jobs.

    Attributes:
        templates: Returns a template's options, by account and name. It raises if the account
            may not use the template.
    """

    templates: Templates
    _cluster: ClusterContext

    def __init__(
        self,
        guests: Guests,
        kv: KvExtension,
        sandbox: SandboxExtension,
        work: WorkExtension,
        open_session: Callable[[Accounts, str], AccountSession],
    ) -> None:
        self._guests, self._kv, self._sandbox, self._work = guests, kv, sandbox, work
        self._open_session = open_session
        self._states: WeakValueDictionary[PeerId, AccountState] = WeakValueDictionary()
        self._keeper: Keeper | None = None
        self._gate: RunGate | None = None
        self._is_member = self._is_saving = False

    async def open(self, cluster: ClusterContext) -> None:
        self._cluster = cluster
        self._kv.store.backups.after_restore["sandboxes"] = lambda: self.keeper().ledger.report_restore()  # noqa: PLW0108 - no keeper yet
        self._kv.store.backups.save_sandboxes = self._save_for_backup

    async def _save_for_backup(self, seconds: float) -> int:
        return await self._keeper.save_for_backup(seconds) if self._keeper else 0

    def capabilities(self, account: PeerId, grant: Grant, *, introduced: bool) -> Mapping[str, Server]:
        return (
            {"sandboxes": self._server(account, partial(self._leases, account))} if _may_keep(grant) else {}
        )

    def for_token(self, account: PeerId, only: str = "") -> Server:
        """Return an account's sandboxes without its named sessions; with `only`, just the use of one."""
        return self._server(account, None, only)

    def ports_for_visitors(self, account: PeerId, sandbox: str) -> Server:
        """Return the ports of one sandbox, and nothing else of it."""
        from wetware.kept.node.ports import VisitorPorts

        return VisitorPorts(self._access(account, None, sandbox))

    def peer_capability(self, method: str, account: PeerId) -> Server | None:
        if method == "saving":
            from wetware.kept.node.joint_stop import SavingServer

            return SavingServer(
                lambda: self._is_saving, lambda: bool(self._keeper and self._keeper.lease.held)
            )
        return self._server(account, None) if method == "sandboxes" else None

    def _server(self, account: PeerId, leases: Callable[[], Store] | None, only: str = "") -> Server:
        from wetware.kept.node.server import SandboxesServer

        return SandboxesServer(self._access(account, leases, only))

    def _access(self, account: PeerId, leases: Callable[[], Store] | None, only: str) -> Access:
        from wetware.kept.node.access import Access, AccountState

        def check_grant() -> None:
            if not _may_keep(self._cluster.policy.decide(account)):
                raise RemoteError(
                    "to keep sandboxes, an account needs the grant 'tenant', or 'exec' and 'jobs'"
                )

        state = self._states.setdefault(account, AccountState())
        return Access(str(account), state, self.keeper, check_grant, leases, only)

    def _leases(self, account: PeerId) -> Store:
        from wetware.kv.client import Store

        return Store(self._kv.store.service.handle(account))

    def revoke(self, account: PeerId, reason: str) -> None:
        if (state := self._states.pop(account, None)) is not None:
            state.revoked = reason

    def gate(self) -> RunGate:
        """Return the queue that sandboxes share with the runs of tokens."""
        if self._gate is None:
            from wetware.base.system.cpus import usable_cpus
            from wetware.host.run_gate import RunGate

            self._gate = RunGate(self._guests.executor, usable_cpus())
        return self._gate

    def check_node(self, where: Sequence[str]) -> None:
        """Raise `RemoteError` unless this node meets a template's conditions."""
        if where:
            from wetware.kept.placement import check_where
            from wetware.work.placement import candidate_of

            check_where(candidate_of(self._cluster.heartbeat()), where)

    def keeper(self) -> Keeper:
        """Return this node's sandboxes. Raises `BrokenError` unless the node is in a cluster."""
        if not self._is_member:
            raise NodeStoppingError
        if self._keeper is None:
            from wetware.kept.node.interpreter import Launcher
            from wetware.kept.node.keeper import Keeper
            from wetware.kept.node.ledger import Ledger
            from wetware.kv.internal_records import InternalRecords
            from wetware.work.node.admission import AdmissionControl

            sessions, accounts = self._sandbox.sessions, self._work.accounts
            admission = AdmissionControl(accounts, self._open_session)
            self._keeper = Keeper(
                Ledger(
                    InternalRecords(self._kv.store.service), sessions, str(self._cluster.heartbeat().peer)
                ),
                Launcher(
                    self.templates,
                    accounts,
                    admission,
                    sessions,
                    self._guests.executor,
                    self.check_node,
                    self._cluster.hosts,
                    self._work.volume_bindings(),
                    self._guests.mounts,
                ),
                self._work.lease,
                self._reach,
                self.gate(),
            )
        return self._keeper

    async def _reach(self, node: str, address: Address, known: Receipt) -> KeptSandbox:
        from wetware.cluster.keys.identity import PeerId

        if (peers := self._cluster.peers()) is None:
            raise BrokenError("this node has left its cluster")
        peers.check_accepted(peer := PeerId.parse(node))
        peering = await peers.peering(peer)
        sandboxes = peering.sandboxes(account=PeerId.parse(address.account).binary).sandboxes
        # Awaited, so that a request is sent only to a node that has just answered.
        opening = sandboxes.open(id=address.id, confirms=True, known=known.text, known_losses=known.numbers)
        return (await opening).sandbox

    @contextlib.asynccontextmanager
    async def joined(self) -> AsyncIterator[None]:
        self._is_member, self._gate = True, None
        starting = asyncio.create_task(self._start_with_the_store(), name="kept sandboxes")
        try:
            yield
        finally:
            starting.cancel()
            await self.drain()
            await asyncio.wait([starting])

    async def finish_work(self, grace: float) -> None:
        from wetware.kept.node.joint_stop import wait_for_saving_nodes

        may_have_sandboxes = not self._keeper.index.is_empty if self._keeper else self._kv.store.exists
        peers = self._cluster.peers() if may_have_sandboxes else None
        # Other nodes can still connect, to fetch the saves.
        await asyncio.gather(self._save(min(grace, MAX_GRACE_SECONDS)), wait_for_saving_nodes(peers))

    async def drain(self) -> None:
        """Save the sandboxes, before the node ends their processes."""
        await self._save(0.0)

    async def _save(self, grace: float) -> None:
        keeper, self._keeper, self._is_member = self._keeper, None, False
        if keeper is None:
            await self.gate().close(grace)
            return
        self._is_saving = True
        try:
            await keeper.gate.close(grace)
        finally:
            try:
                self.unsaved_at_stop = await keeper.close()
            finally:
                self._is_saving = False

    async def _start_with_the_store(self) -> None:
        """Start the keeper without a request too, or no node might end the sandboxes that time out."""
        while True:  # there is no event for it, and a read would create a store
            await asyncio.sleep(STORE_POLL_INTERVAL_SECONDS)
            if self._is_member and self._kv.store.exists:
                self.keeper()
                return

    async def metrics(self) -> Sequence[Metric]:
        from wetware.base.metrics import Metric

        keeper = self._keeper
        return [
            Metric(
                "waiting_runs",
                "Runs of gateways, and requests of kept sandboxes, that wait for a core or for memory.",
                self._gate.waiting if self._gate else 0,
            ),
            Metric(
                "awake_sandboxes",
                "Kept sandboxes that have a process on this node.",
                len(keeper.awake) if keeper else 0,
            ),
            Metric(
                "cluster_sandboxes",
                "Kept sandboxes, awake or asleep.",
                keeper.index.counts.total() if keeper else 0,
            ),
        ]
