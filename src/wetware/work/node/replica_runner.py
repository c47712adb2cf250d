"""Runs the replicas of services on a node.

`work/core/replicas.py` decides the steps of an update. Invariants:

1. A replica runs only while its record names this node and this run. If the store is unreachable for a whole
   lease period, the replica is stopped, since another node may have claimed it.
2. Each run has a fencing token that is higher than those of all earlier runs of the replica. The program
   reads it from `WW_FENCE`, and can pass it to systems that reject stale tokens.

Tests: `tests/work/test_services_simulation.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections import defaultdict
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, ClassVar, Final

from wetware.cluster.net.addresses import advertised_addresses
from wetware.errors import LocalError, NodeLostError, WetwareError
from wetware.kv.core.transaction import Space
from wetware.pool.core.placement import Condition, is_eligible
from wetware.process.reasons import NodeLost, Shutdown
from wetware.services.blobs.client import blobs_of
from wetware.services.blobs.program_source import ProgramSource
from wetware.spawn.options import Kind, Options, changed
from wetware.spawn.tree_status import TreeStatus
from wetware.work.core.health import HealthCheck, Readiness, drain_seconds
from wetware.work.core.replicas import (
    HEALTH_PREFIX,
    PLACEMENT_KEY,
    REPLICA_PREFIX,
    RUN_PREFIX,
    SERVICE_KEY,
    VERSION_PREFIX,
    WARNING_PREFIX,
    Placement,
    Replica,
    Service,
    Step,
    Version,
    alternate_replica_slot,
    has_predecessor,
    next_step,
    obsolete_versions,
    parse_run_key,
    records_after_exit,
    replica_of,
)
from wetware.work.core.scaling import SCALING_KEY, Scaling
from wetware.work.core.schedule import QueueLimits
from wetware.work.core.waiting import RefusedError, StartError, WaitingError, classify_start_error
from wetware.work.endpoints import dns_label, endpoint_of, route_of
from wetware.work.node.actor_replicas import ActorReplicas, StartedReplica, wait_until_loaded
from wetware.work.node.last_output import last_output
from wetware.work.node.names import probe_capacity, read_single_file_blob, resolve_spec
from wetware.work.node.replica_health import ReplicaHealth
from wetware.work.node.rollout import KnownService, Rollout, fixed_address
from wetware.work.node.run_record import RunRecord
from wetware.work.node.running_replica import RunningReplica
from wetware.work.node.task_runner import TaskRunner
from wetware.work.placement import describe_needed_node
from wetware.work.stored_spec import is_python_program, program_environment, read_stored_spec

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.pool.core.placement import Candidate
    from wetware.serving.site import Site
    from wetware.work.core.records import RecordKey
    from wetware.work.core.schedule import ClaimCandidate
    from wetware.work.node.actor_replicas import OpenActorHosts, RunningTurns
    from wetware.work.node.claimer import Claimer
    from wetware.work.node.names import AccountSession
    from wetware.work.sessions import ReplicaProcess

__all__ = ["ReplicaRunner"]

MAX_REPLICAS_PER_NODE: Final = 1000
"""The maximum number of replicas on a node. The node's own limits bound their memory."""
BALANCING_DELAY_SECONDS: Final = 0.8
READY_AFTER_SECONDS: Final = 2.0
"""How long a program that serves no HTTP has to run before it counts as ready."""
MAX_OUTPUT_BYTES: Final = 4000
"""The size of the output tail in a replica's record."""


_log: Final = logging.getLogger("wetware.jobs")


class ReplicaRunner(TaskRunner[Replica]):
    """Runs the replicas of services on one node.

    Args:
        claimer: see `TaskRunner`.
        session: returns the session of an account on this node.
        me: returns this node's attributes for placement conditions.
        site_of: returns the site of a live process on this node, if it has one.
        tree_of: returns the status of a process's supervised descendants; None before its first child.
        actor_hosts: opens this node's durable actors, when the first service is one of their classes.
    """

    kind: ClassVar[str] = REPLICA_PREFIX
    follows: ClassVar[tuple[str, ...]] = (SERVICE_KEY, VERSION_PREFIX, PLACEMENT_KEY, SCALING_KEY, RUN_PREFIX)
    record: ClassVar[type[Replica]] = Replica
    claim_space: ClassVar[Space] = (
        Space.FINISH
    )  # replicas leave no results, so those of jobs must not stop them

    def __init__(
        self,
        claimer: Claimer,
        session: Callable[[str], AccountSession],
        me: Callable[[], Candidate],
        site_of: Callable[[ReplicaProcess], Site | None] = lambda _process: None,
        tree_of: Callable[[ReplicaProcess], TreeStatus | None] = lambda _process: TreeStatus(),
        actor_hosts: OpenActorHosts | None = None,
    ) -> None:
        super().__init__(claimer, MAX_REPLICAS_PER_NODE)
        self._session = session
        self._me = me
        self._site_of = site_of
        self._tree_of = tree_of
        self._actors = ActorReplicas(actor_hosts, lambda number: self.schedule.holds_lease(number))  # noqa: PLW0108 - a reload replaces it
        self._replicas = set[RunningReplica]()
        self._services: defaultdict[str, KnownService] = defaultdict(KnownService)
        self._rollouts: dict[str, asyncio.Task[None]] = {}
        self._synced = False
        self._changed = asyncio.Event()
        self._programs: dict[tuple[str, int], ProgramSource] = {}
        self._run_records: dict[tuple[RecordKey, int], RunRecord] = {}
        self._node_is_stopping = False

    # --- changes in the store
    def clear_cached_records(self) -> None:
        super().clear_cached_records()
        self._services.clear()
        self._synced = False

    def on_synced(self) -> None:
        self._synced = True
        self._actors.forget_removed(self._services)
        self._notify_records_changed(*self._services)

    def _notify_records_changed(self, *queues: str) -> None:
        changed, self._changed = self._changed, asyncio.Event()
        changed.set()
        for queue in queues:
            if self._synced:
                self._actors.report(queue, self._services[queue])
            rollout = self._rollouts.get(queue)
            if rollout is not None and rollout.done():
                del self._rollouts[queue]
            if self._synced and queue not in self._rollouts and self._services[queue].is_updating:
                work = Rollout(self.claimer, queue, partial(self._refusal_reason, queue)).run(
                    partial(self._current_service, queue)
                )
                self._rollouts[queue] = asyncio.create_task(work, name=f"update of {queue}")

    def _current_service(self, queue: str) -> tuple[KnownService | None, asyncio.Event]:
        return self._services[queue] if self._synced else None, self._changed

    async def stop(self) -> None:
        rollouts, self._rollouts = list(self._rollouts.values()), {}
        for rollout in rollouts:
            rollout.cancel()
        await asyncio.gather(super().stop(), *rollouts, return_exceptions=True)

    def on_node_draining(self) -> None:
        for replica in self._replicas:
            if replica.drain_time and replica.turns is None:
                replica.take_out("its node is shutting down")

    def on_node_drained(self) -> None:
        # No sooner, or a job that calls a durable actor would wait for it until the job is ended.
        for replica in self._replicas:
            if replica.turns is not None:
                replica.take_out("its node is shutting down")

    @property
    def tasks_to_finish(self) -> list[asyncio.Task[None]]:
        return [each.taken_out for each in self._replicas if each.taken_out and not each.taken_out.done()]

    def on_node_stopping(self) -> None:
        self._node_is_stopping = True
        for record in self._run_records.values():
            record.report_stopping("its node is shutting down")

    def _is_eligible(self, version: Version) -> bool:
        return is_eligible(self._me(), [Condition.parse(str(each)) for each in version.where])

    async def _refusal_reason(self, queue: str, version: Version) -> str:
        """Return why this node cannot run a service version, or "" if it can."""
        try:
            if not (is_for_me := self._is_eligible(version)) and version.where:
                return f"it needs {describe_needed_node(version.where)}"
            if refusal := await self._policy_refusal(queue, version) or self._port_refusal(queue, version):
                return refusal
            if not is_for_me:  # after the policy, whose refusal other nodes probably share
                return "it needs a node that was started without --no-work"
            await resolve_spec(
                self._session(queue.split("/")[1]), read_stored_spec(version.spec, Kind.SERVICE)
            )
        except (WetwareError, AttributeError, LookupError, TypeError, ValueError) as error:
            return str(error)
        return ""

    def _port_refusal(self, queue: str, version: Version) -> str:
        """Return why an update cannot start a replica beside this node's own, or "" if it can."""
        known = self._services[queue]
        address = fixed_address(version)
        if not (address and version.max_surge and known.service is not None and known.service.before):
            return ""
        for place, _ in self._run_records:
            if place.queue == queue:
                copy, _ = known.copies.get(place.key_as_int, (None, 0))
                running = known.versions.get(known.service.before if copy is None else copy.version)
                if running is not None and fixed_address(running) == address:
                    return f"another replica listens on {address}: add a node, or set max_surge to 0"
        return ""

    async def _policy_refusal(self, queue: str, version: Version) -> str:
        admission = self.claimer.admission
        return "" if admission is None else await admission.refusal_reason(queue.split("/")[1], version.spec)

    def on_record(self, place: RecordKey, value: bytes | None, version: int) -> None:
        known = self._services[place.queue]
        if place.kind == SERVICE_KEY:
            known.service, known.revision = None if value is None else Service.read(value), version
            for slot in known.copies:
                # the obstacle may belong to an earlier version
                self.end_postponement(place._replace(kind=REPLICA_PREFIX, key=str(slot)))
                self._skip_backoff(place._replace(kind=REPLICA_PREFIX, key=str(slot)))
        elif place.kind == PLACEMENT_KEY:
            known.placement = None if value is None else Placement.read(value)
        elif place.kind == SCALING_KEY:
            known.scaling = Scaling() if value is None else Scaling.read(value)
        elif place.kind == RUN_PREFIX:
            known.record_run(parse_run_key(place.key), value)
        elif value is None:
            known.versions.pop(place.key_as_int, None)
            self._programs.pop((place.queue, place.key_as_int), None)
        else:
            known.versions[place.key_as_int] = Version.read(value)
        wanted = None if known.service is None else known.versions.get(known.service.version)
        fits = wanted is not None and self._is_eligible(wanted)
        self.schedule.set_queue_limits(
            place.queue, QueueLimits(spread_delay=BALANCING_DELAY_SECONDS) if fits else None
        )
        self._notify_records_changed(place.queue)

    def _skip_backoff(self, place: RecordKey) -> None:
        """Restart a failing replica immediately if the service has a new version, which may fix it."""
        known = self._services[place.queue]
        copy, version = known.copies[place.key_as_int]
        if known.service is not None and copy.due and copy.version != known.service.version:
            self.schedule.put(place, replace(copy, due=0.0), version)

    def on_task(self, place: RecordKey, task: Replica | None, version: int) -> None:
        copies = self._services[place.queue].copies
        if task is None:
            copies.pop(place.key_as_int, None)
        else:
            copies[place.key_as_int] = task, version
        super().on_task(place, task, version)
        if task is not None:
            self._skip_backoff(place)
        self._notify_records_changed(place.queue)

    # --- running
    async def check_task(self, place: RecordKey, task: Replica) -> None:
        # Check before the claim: a failed start would roll an update back although another node may accept
        # it.
        known = self._services[place.queue]
        service = known.service
        if service is None or (wanted := known.versions.get(service.version)) is None:
            return
        if refusal := self._port_refusal(place.queue, wanted):
            raise WaitingError(refusal, lambda: bool(self._port_refusal(place.queue, wanted)))
        check = self._refusal_reason if service.before else self._policy_refusal
        if refusal := await check(place.queue, wanted):
            raise RefusedError(refusal)

    def claim(self, place: RecordKey, task: Replica) -> tuple[dict[str, bytes], list[str]]:
        # This node was chosen by the conditions of the service's version, so that is the one to run.
        service = self._services[place.queue].service
        return super().claim(place, task if service is None else task.with_version(service.version))

    def as_claimed(self, task: Replica) -> Replica:
        return super().as_claimed(task.without_node())

    async def fail_after_last_attempt(self, choice: ClaimCandidate, task: Replica) -> None:
        """Do nothing: a replica has no limit on its attempts."""

    async def run_task(self, place: RecordKey, task: Replica, version: int) -> None:
        await self._wait_for_predecessor(place, version)
        record = self._run_records[place, version] = RunRecord(self.claimer, place, version)
        try:
            await record.hold_during(partial(self._run_replica, place, task, version))
        finally:
            del self._run_records[place, version]

    async def _wait_for_predecessor(self, place: RecordKey, version: int) -> None:
        """Wait until the earlier runs of a replica have exited on all nodes, or this claim is outdated."""
        slot = place.key_as_int
        while True:
            known = self._services[place.queue]
            outdated = known.copies.get(slot, (None, 0))[1] != version
            if self._synced and (outdated or not has_predecessor(slot, known.runs, known.copies)):
                return
            await self._changed.wait()

    async def _run_replica(self, place: RecordKey, task: Replica, version: int) -> None:
        started_at = asyncio.get_running_loop().time()
        try:
            settings = self._services[place.queue].versions.get(task.version, Version())
            check, drain_time = HealthCheck.parse(settings.health), drain_seconds(settings.drain)
            readiness = Readiness.of(settings)
            process, turns = await self._start(place, task, version)
        except NodeLostError:  # this node is stopping, and another one takes over the replica
            return
        except WetwareError as error:
            service = self._services[place.queue].service
            # During an update, any failed start counts: that is what rolls the update back.
            if classify_start_error(error) is StartError.INVALID or (service is not None and service.before):
                await self._record_exit(place, version, str(error), "", 0.0)
            else:
                self.postpone(place, error, partial(self._check_can_start, place, task))
                await self._update_record(place, version, Replica.without_node)
            return
        except Exception as error:  # noqa: BLE001 - an unusable record must fail alone, and visibly
            _log.exception("%s could not be started", place)
            await self._record_exit(place, version, f"{type(error).__name__}: {error}", "", 0.0)
            return
        self.on_task_started(place)
        if (site := self._site_of(process)) is not None:
            site.route = route_of(place.account, dns_label(place.name)).encode()
            self._run_records[place, version].routed = site.routed
        health = ReplicaHealth(
            self.claimer,
            f"{place.sibling(HEALTH_PREFIX)}/{version}",
            site,
            check,
            lambda: len(self._services[place.queue].copies),
            warning_key=f"{place.sibling(WARNING_PREFIX)}/{version}",
            readiness=readiness,
            tree=partial(self._tree_of, process) if settings.spec.get("executor") else None,
            can_roll_back=partial(self._is_updating_to, place.queue, task.version),
        )
        started = partial(self._wait_until_ready, process)
        if turns is not None:
            started = partial(wait_until_loaded, process, health.start_timeout)
        replica = RunningReplica(
            process,
            self._run_records[place, version],
            drain_time,
            end=asyncio.ensure_future(process.monitor()),
            ready=asyncio.ensure_future(health.wait_until_ready(started, READY_AFTER_SECONDS)),
            cut_off=asyncio.ensure_future(self.claimer.cut_off.wait()),
            unhealthy=health.failed,
            turns=turns,
        )
        self._replicas.add(replica)
        async with health.watching():
            try:
                why = await self._supervise(place, version, replica, health.start_timeout)
            finally:
                replica.record.withdraw()
                self._replicas.discard(replica)
                await replica.close()
        # Not in the `finally` block: a process that is stuck in a host call must not delay a shutdown.
        with contextlib.suppress(WetwareError):
            await process.monitor()  # or the next run could overlap with this one
        if why:
            lasted = asyncio.get_running_loop().time() - started_at if replica.was_ready else 0.0
            await self._record_exit(
                place, version, why, await last_output(process, MAX_OUTPUT_BYTES // 2), lasted
            )
        elif self._node_is_stopping:  # or the replica would count as ready until another node claims it
            await self._update_record(place, version, Replica.without_node)

    async def _start(
        self, place: RecordKey, task: Replica, run: int
    ) -> tuple[ReplicaProcess, RunningTurns | None]:
        """Start a replica's process, and a class's turns. Raises the errors of `RemoteNode.spawn`."""
        node, version, program, options = await self._load_spawn_inputs(place, task)
        numbers = {
            "WW_SERVICE": place.name,
            "WW_COPY": str(replica_of(place.key_as_int)),
            "WW_FENCE": str(run),
        }
        env = program_environment(options, is_python=is_python_program(program.content))
        options = changed(options, name=version.name, env=env | numbers, detached=True)
        process = await node.spawn_with(
            program, changed(options, stdout="capture", stderr="capture"), "process"
        )
        return process, await self._actors.run_turns(
            StartedReplica(place, run, version, node, program, process)
        )

    async def _load_spawn_inputs(
        self, place: RecordKey, task: Replica
    ) -> tuple[AccountSession, Version, ProgramSource, Options]:
        """Return the account's session, and the replica's version, program and options."""
        node = self._session(place.account)
        version = self._services[place.queue].versions.get(task.version)
        if version is None:
            raise LocalError(f"version {task.version} of the service does not exist")
        key = place.queue, task.version
        if (program := self._programs.get(key)) is None:
            content = version.source
            if version.blob:
                content = await read_single_file_blob(version.blob, blobs_of(node.session))
            program = self._programs[key] = ProgramSource(content)
        return node, version, program, await resolve_spec(node, read_stored_spec(version.spec, Kind.SERVICE))

    async def _check_can_start(self, place: RecordKey, task: Replica) -> None:
        """Check that a replica that this node has postponed could start now. The replica is not run.

        Raises the errors of a real start.
        """
        node, _, _, options = await self._load_spawn_inputs(place, task)
        await probe_capacity(node, options)

    @staticmethod
    async def _wait_until_ready(process: ReplicaProcess) -> str:
        """Wait until a replica is ready, and return its address."""
        if process.site is None:
            await asyncio.sleep(READY_AFTER_SECONDS)
            return ""
        await process.site.ready()
        return await process.site.address()

    def _is_updating_to(self, queue: str, version: int) -> bool:
        service = self._services[queue].service
        return service is not None and bool(service.before) and service.version == version

    async def _supervise(
        self, place: RecordKey, run: int, replica: RunningReplica, start_timeout: float
    ) -> str:
        """Supervise a replica until it stops on this node.

        Return the failure reason, or "" if it did not fail.
        """
        end, ready = replica.end, replica.ready
        while True:
            changed = self._changed
            if end.done():
                return "" if isinstance(end.result(), Shutdown | NodeLost) else str(end.result())
            # Calls wait for a class's next replica, so that must not wait for the rest of the node's stop.
            if replica.cut_off.done() or replica.has_finished_turns:
                await replica.kill_and_wait()
                await self._update_record(place, run, Replica.without_node)
                return ""
            if ready.done() and isinstance(ready.exception(), TimeoutError):
                return f"it was not ready after {start_timeout:g} s: if it needs longer, raise start_timeout"
            if replica.unhealthy.done():
                replica.record.report_stopping(replica.unhealthy.result())
                return replica.unhealthy.result()
            was_starting = not ready.done()
            if self._synced and await self._reconcile(place, run, replica):
                return ""
            if not (was_starting and ready.done()):
                await replica.wait_for_event(changed)

    async def _reconcile(self, place: RecordKey, run: int, replica: RunningReplica) -> bool:
        """Compare a running replica with the service's desired state.

        Return True if the replica must stop.
        """
        known, process, ready = self._services[place.queue], replica.process, replica.ready
        copy, version = known.copies.get(place.key_as_int, (None, 0))
        if copy is None or known.service is None:
            await replica.drain("it is no longer needed")
            return True
        if (copy.fence or version) != run:
            return True
        if not copy.ready and replica.was_ready:
            if url := ready.result():  # first: an update takes out the next replica once this one is ready
                endpoint = endpoint_of(place, url, advertised_addresses(self._me().meta))
                await self._run_records[place, run].publish(endpoint)
            is_ready = replace(copy, ready=True, fence=run, process=process.address, address=ready.result())
            await self.claimer.write_records({str(place): version}, {str(place): is_ready.content()})
            return False
        obsolete = obsolete_versions(known.service, known.versions)
        step = next_step(known.service, known.replicas, 1 + len(obsolete), place.key_as_int)
        wanted = known.service.version
        if step is Step.REPLACE and known.placement == Placement(wanted, place.key_as_int):
            if wanted not in known.versions or not known.versions[wanted].max_surge:
                if copy.ready and known.is_another_stopping(place.key_as_int):
                    return False
                await replica.drain("it is being replaced")
                await replica.kill_and_wait()
                await self._release_for_replacement(place, run, wanted)
                return True
            twin = str(place._replace(key=str(alternate_replica_slot(place.key_as_int))))
            expect = {f"{place.queue}{SERVICE_KEY}": known.revision, str(place): version, twin: 0}
            await self.claimer.write_records(expect, {twin: Replica(version=wanted).content()})
        if step is Step.FINISH_UPDATE:
            await self._finish_update(place.queue)
        return False

    async def _release_for_replacement(self, place: RecordKey, run: int, wanted: int) -> None:
        """Give up this node's claim on a stopped replica, so that its replacement can start.

        Each replica has two record slots. The record is moved to the first.
        """
        key = str(place._replace(key=str(replica_of(place.key_as_int))))
        while (found := await self.claimer.read_record(str(place))) is not None:
            copy = Replica.read(found.value)
            if (copy.fence or found.version) != run or copy.holder != self.claimer.mine:
                return
            delete = [f"{place.queue}{PLACEMENT_KEY}", *({found.key} - {key})]
            put = {key: copy.without_node().with_version(wanted).content()}
            if await self.claimer.write_records({found.key: found.version}, put, delete):
                return

    async def _finish_update(self, queue: str) -> None:
        """Record that an update is complete."""
        found = await self.claimer.read_record(f"{queue}{SERVICE_KEY}")
        if found is not None and (service := Service.read(found.value)) == self._services[queue].service:
            obsolete = obsolete_versions(service, self._services[queue].versions)
            old = [f"{queue}{VERSION_PREFIX}{each}" for each in obsolete]
            old.append(f"{queue}{PLACEMENT_KEY}")
            settled = replace(service, before=0).content()
            await self.claimer.write_records({found.key: found.version}, {found.key: settled}, old)

    async def _update_record(self, place: RecordKey, run: int, change: Callable[[Replica], Replica]) -> None:
        """Apply `change` to a replica's record, unless the replica was claimed again since."""
        while (found := await self.claimer.read_record(str(place))) is not None:
            copy = Replica.read(found.value)
            if (copy.fence or found.version) != run or copy.holder != self.claimer.mine:
                return
            if await self.claimer.write_when_possible(
                {found.key: found.version}, {found.key: change(copy).content()}
            ):
                return

    async def _record_exit(self, place: RecordKey, run: int, why: str, said: str, lasted: float) -> None:
        """Record that a replica exited or failed to start."""
        at = f"{place.queue}{SERVICE_KEY}"
        while True:
            found, of_service = await self.claimer.read_record(str(place)), await self.claimer.read_record(at)
            if found is None or of_service is None:
                return
            copy, service = Replica.read(found.value), Service.read(of_service.value)
            if (copy.fence or found.version) != run or copy.holder != self.claimer.mine:
                return
            surge = alternate_replica_slot(place.key_as_int) in self._services[place.queue].copies
            after, updated = records_after_exit(service, copy, why, said, time.time(), lasted, surge=surge)
            expect, put = {found.key: found.version}, {found.key: after.content()}
            if updated != service:
                expect[at], put[at] = of_service.version, updated.content()
            if await self.claimer.write_when_possible(expect, put):
                return
