"""Creates a node's claimer, with one runner for each kind of task."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, cast

from wetware.kv.internal_records import InternalRecords
from wetware.spawn.tree_status import TreeStatus
from wetware.work.node.admission import AdmissionControl
from wetware.work.node.claimer import Claimer
from wetware.work.node.function_runner import FunctionRunner
from wetware.work.node.job_runner import JobRunner
from wetware.work.node.replica_runner import ReplicaRunner
from wetware.work.node.timer_runners import ScheduleRunner
from wetware.work.placement import candidate_of

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.cluster.core.heartbeat import Heartbeat
    from wetware.host.executor import Executor
    from wetware.kv.server import StoreService
    from wetware.sandbox.snapshots.session_store import SessionStore
    from wetware.serving.site import Site
    from wetware.work.node.actor_replicas import OpenActorHosts
    from wetware.work.node.names import Accounts
    from wetware.work.node.node_lease import NodeLease
    from wetware.work.node.task_runner import TaskRunner
    from wetware.work.node.volume_bindings import VolumeBindings
    from wetware.work.sessions import ReplicaProcess

__all__ = ["run_claimer"]


async def run_claimer(
    service: StoreService[Any],
    accounts: Accounts,
    me: Callable[[], Heartbeat],
    admission: AdmissionControl,
    sessions: SessionStore,
    bindings: VolumeBindings,
    executor: Executor,
    lease: NodeLease,
    check_placement: Callable[[object], None],
    actor_hosts: OpenActorHosts,
) -> None:
    """Run the cluster's work on this node until cancelled.

    Args:
        service: the node's key-value store.
        accounts: the rights of accounts on the node.
        me: returns the node's latest heartbeat.
        admission: decides which accounts' work may start on the node.
        sessions: the node's saved sessions.
        bindings: keeps functions with their volumes.
        executor: runs the node's processes.
        lease: the node's lease.
        check_placement: see `Claimer`.
        actor_hosts: see `ReplicaRunner`.
    """
    session_of = admission.create_session

    def site_of(replica: ReplicaProcess) -> Site | None:
        process = executor.find(replica.pid)
        return None if process is None else cast("Site | None", process.site)

    def tree_of(replica: ReplicaProcess) -> TreeStatus | None:
        if (process := executor.find(replica.pid)) is None:
            return TreeStatus(uptime=0.0)
        has_tree = process.entry.children or (process.connection and process.connection.trees)
        return executor.tree_status(process) if has_tree else None

    kinds: list[Callable[[Claimer], TaskRunner[Any]]] = [
        partial(JobRunner, session=admission.recent_session),
        partial(
            ReplicaRunner,
            session=session_of,
            me=lambda: candidate_of(me()),
            site_of=site_of,
            tree_of=tree_of,
            actor_hosts=actor_hosts,
        ),
        ScheduleRunner,
        partial(
            FunctionRunner, session=session_of, sessions=sessions, bindings=bindings, secrets=accounts.secrets
        ),
    ]
    claimer = Claimer(
        InternalRecords(service), str(me().peer), kinds, accounts.quota, admission, lease, check_placement
    )
    accounts.drain, accounts.leave = claimer.drain, claimer.leave
    await claimer.run()
