"""Runs jobs on a node, and stores their results.

A job runs with the rights that this node grants to its account at that moment.
"""

from __future__ import annotations

import asyncio
import json
import secrets
import sys
import time
from contextlib import nullcontext, suppress
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Final, cast

from wetware.base.guest_protocol.job_protocol import JOB_INFO_VARIABLE
from wetware.base.guest_protocol.snippet_request import JOB_VARIABLE
from wetware.base.steps import in_steps
from wetware.base.system.cpus import usable_cpus
from wetware.base.system.private_paths import scratch_folder
from wetware.base.uninterrupted import shield
from wetware.base.values.plain_steps import decoding
from wetware.errors import LocalError, NodeLostError, WetwareError
from wetware.process.reasons import Killed, NodeLost, Shutdown, Trapped
from wetware.sandbox import tracing
from wetware.sandbox.function_source import ITEM_VARIABLE
from wetware.sandbox.run import run_observed
from wetware.sandbox.source_text import mark_as_source
from wetware.services.blobs.client import blobs_of
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.spawn.lineage import starting_child
from wetware.spawn.options import Kind, Options, changed
from wetware.work.core.call_keys import CallKeys
from wetware.work.core.groups import GROUP_CLAIM_PREFIX
from wetware.work.core.job_logs import LOG_REQUEST_PREFIX
from wetware.work.core.records import (
    ATTEMPT_HISTORY_PREFIX,
    DONE_PREFIX,
    EXPIRY_PREFIX,
    JOB_PREFIX,
    LEASE_HOLDER_PREFIX,
    PROGRAM_KEY,
    QUEUE_CLAIM_KEY,
    QUEUE_CONFIG_KEY,
    AttemptHistory,
    DamagedRecordError,
    Job,
    QueueClaim,
    QueueConfig,
    RecordKey,
    Task,
    has_actor_grant,
    is_actor_grant,
)
from wetware.work.core.records import ITEM_PREFIX as ITEM_BLOB
from wetware.work.core.retries import request_line, requested_delay, retry_delay
from wetware.work.core.schedule import QueueLimits
from wetware.work.core.waiting import StartError, WaitingError, classify_start_error
from wetware.work.job_files import decode_job_files
from wetware.work.node.attempts import (
    current_attempt_node,
    describe_run_failure,
    drop_last_attempt,
    end_attempt,
    mark_lost_attempts,
    read_stored_attempts,
    start_attempt,
)
from wetware.work.node.hash_seeds import HashSeeds
from wetware.work.node.job_attempt import JobAttempt
from wetware.work.node.job_slots import JobSlots
from wetware.work.node.job_waits import JobWaits
from wetware.work.node.named_objects import check_workers
from wetware.work.node.names import probe_capacity, read_single_file_blob, resolve_spec
from wetware.work.node.repeatable_calls import job_claim
from wetware.work.node.result_batches import ResultBatches
from wetware.work.node.task_runner import Claim, TaskRunner
from wetware.work.results import PackedResult, pack, pack_result
from wetware.work.stored_spec import is_python_program, program_environment, read_stored_spec
from wetware.work.stored_values import for_program
from wetware.work.trace_links import task_span

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from wetware.process.reasons import ExitReason
    from wetware.sandbox.result import Result
    from wetware.work.core.schedule import ClaimCandidate
    from wetware.work.node.claimer import Claimer
    from wetware.work.node.names import AccountSession

__all__ = ["JobRunner"]

_SALT_KEY: Final = "job-salt"


@dataclass(frozen=True, slots=True)
class _DamagedJob(Job):
    """A placeholder for a job whose record is corrupt. The job has no attempts left, so it fails."""

    begun: int = sys.maxsize
    problem: str = ""


class JobRunner(TaskRunner[Job]):
    """Runs jobs on one node.

    Args:
        claimer: see `TaskRunner`.
        session: returns the session of an account on this node.
        room: the maximum number of concurrent jobs; by default two per CPU.
    """

    kind: ClassVar[str] = JOB_PREFIX
    follows: ClassVar[tuple[str, ...]] = (
        QUEUE_CLAIM_KEY,
        GROUP_CLAIM_PREFIX,
        QUEUE_CONFIG_KEY,
        PROGRAM_KEY,
        LOG_REQUEST_PREFIX,
    )
    record: ClassVar[type[Job]] = Job

    def __init__(
        self, claimer: Claimer, session: Callable[[str], AccountSession], room: int | None = None
    ) -> None:
        super().__init__(claimer, room or 2 * usable_cpus())
        self._session = session
        self._queue_programs: dict[str, dict[str, QueueConfig]] = {}
        self._last_read: tuple[QueueConfig, Options] | None = None
        """The last job's configuration, its admitted limits, and the two combined, for the next job."""
        self._last_program = "", "", b""
        """The queue, CID and content of the last program that was read from a blob."""
        self._writing_results: set[RecordKey] = set()
        self._batches = ResultBatches()
        self._runs: dict[RecordKey, AttemptHistory] = {}  # of the jobs that this node claims or runs
        self._attempts: dict[RecordKey, JobAttempt] = {}
        self._slot_use = JobSlots(self, self._slots)
        self._node_is_stopping = False
        self._salting: asyncio.Task[None] | None = None
        self._hash_seeds = HashSeeds(claimer.read_record, claimer.write_when_possible)

    @property
    def free_slots(self) -> int:
        """The number of jobs that can start now. Jobs that are only writing their result are not counted."""
        return super().free_slots + len(self._writing_results)

    @property
    def tasks_to_finish(self) -> list[asyncio.Task[None]]:
        return list(self.running.values())

    @property
    def tasks_without_slot(self) -> Collection[RecordKey]:
        return self._slot_use.waiting

    def on_node_stopping(self) -> None:
        self._node_is_stopping = True
        for attempt in self._attempts.values():
            attempt.stop(Shutdown())

    def retry_postponed(self, *, freed: bool = False) -> None:
        super().retry_postponed(freed=freed)
        if not freed:
            for attempt in self._attempts.values():
                attempt.waits.tick()
            self._slot_use.report_stalls()

    def decode_task(self, content: bytes) -> Job:
        try:
            return super().decode_task(content)
        except DamagedRecordError as error:
            return _DamagedJob(problem=str(error))

    def has_queue(self, target: RecordKey) -> bool:
        return self._config_of_queue(target.queue) is not None

    def check_queue(self, queue: str) -> None:
        if (use := self._config_of_queue(queue)) is not None:
            self.claimer.check_placement(use.where)
            if self.claimer.admission is not None:
                options, _ = self.claimer.admission.check_queue(queue, use.spec)
                if options.capabilities:
                    target = RecordKey(queue, JOB_PREFIX)
                    # A node's first check only starts to load the names, and would cause a false warning.
                    with nullcontext() if self.schedule.has_task(target) else suppress(WaitingError):
                        check_workers(self._session(target.account).session, options)
        self._slot_use.check_parents(queue)

    def on_task(self, place: RecordKey, task: Job | None, version: int) -> None:
        super().on_task(place, task, version)
        if task is None and place not in self._writing_results:  # it was cancelled or removed
            self._stop_removed_job(place)
        if task is None or (task.holder and task.holder != self.claimer.mine):
            self._runs.pop(place, None)

    def _stop_removed_job(self, place: RecordKey) -> None:
        if (attempt := self._attempts.get(place)) is None or not attempt.stop(Killed()):
            for (each, _), execution in self.running.items():
                if each == place:
                    execution.cancel()

    def _send_output(self, place: RecordKey) -> None:
        if (attempt := self._attempts.get(place)) is not None:
            attempt.on_output_requested()

    async def _stored_attempts(self, place: RecordKey, task: Job) -> AttemptHistory:
        """Return the previous attempts of a job."""
        use = self._config_of_queue(place.queue)
        needs_keys = use is not None and _needs_keys(use)
        # Before the first attempt, the record has only the trace link, and what `retry` keeps for the keys.
        if not (task.begun or needs_keys or tracing.is_enabled()):
            return AttemptHistory([], task.priority, task.files, group=task.group)
        found = await self.claimer.read_record(place.sibling(ATTEMPT_HISTORY_PREFIX))
        stored = read_stored_attempts(found)
        attempts = [each for each in stored.attempts if each[0] <= task.begun]
        instance = stored.instance
        if needs_keys and (job := await self.claimer.read_record(str(place))) is not None:
            is_own = found is not None and found.version >= job.created  # or a removed namesake has left it
            if not (instance and is_own):  # a backup has both parts, even if the job has not yet run
                instance = f"{await self._load_salt()}/{job.created}"
        return mark_lost_attempts(
            AttemptHistory(attempts, task.priority, task.files, stored.trace, task.group, instance)
        )

    async def _load_salt(self) -> str:
        """Return the store's random part of idempotency keys. Revisions alone would repeat in a new store."""
        while (found := await self.claimer.read_record(_SALT_KEY)) is None:
            await self.claimer.write_when_possible({_SALT_KEY: 0}, {_SALT_KEY: secrets.token_bytes(8)})
        return found.value.hex()

    async def _create_salts(self) -> None:
        await self._hash_seeds.load_salt()
        await self._load_salt()

    async def stop(self) -> None:
        salting, self._salting = self._salting, None
        if salting is not None:
            salting.cancel()
        await super().stop()

    async def prepare_claim(self, place: RecordKey, task: Job) -> Claim:
        runs, claim = await self._stored_attempts(place, task), await super().prepare_claim(place, task)
        if (use := self._config_of_queue(place.queue)) is not None and use.fresh_attempts:
            runs = replace(runs, instance=secrets.token_hex(16))
        runs = self._runs[place] = start_attempt(runs, task.begun + 1, self.claimer.name, time.time())
        claim.put[place.sibling(ATTEMPT_HISTORY_PREFIX)] = runs.content()
        return claim

    def clear_cached_records(self) -> None:
        super().clear_cached_records()
        self._queue_programs = {}
        self._hash_seeds.forget()

    def on_record(self, place: RecordKey, value: bytes | None, version: int) -> None:
        if place.kind == QUEUE_CLAIM_KEY:
            if value is None:  # a deletion has a version too, but the next claim must expect none
                self.schedule.on_queue_claim(place.queue, 0.0, 0)
            else:
                self.schedule.on_queue_claim(place.queue, QueueClaim.read(value).until, version)
        elif place.kind == LOG_REQUEST_PREFIX:
            if value is not None:  # deferred, in case the claim has arrived in the same batch of changes
                asyncio.get_running_loop().call_soon(self._send_output, place._replace(kind=JOB_PREFIX))
        elif place.kind == GROUP_CLAIM_PREFIX:
            self.schedule.on_group_claim(place, value, version)
        else:
            uses = self._queue_programs.setdefault(place.queue, {})
            uses.pop(place.kind, None)
            if self._last_program[0] == place.queue:
                self._last_program = "", "", b""
            try:
                if value is not None:
                    uses[place.kind] = QueueConfig.read(value)
            finally:
                use = self._config_of_queue(place.queue)
                if self._salting is None and use is not None and _needs_keys(use):
                    self._salting = asyncio.create_task(self._create_salts())  # a backup may precede claims
                bounds = None if use is None or use.paused else _limits_of(use)
                self.schedule.set_queue_limits(place.queue, bounds)
                self.end_postponement(
                    RecordKey(place.queue, JOB_PREFIX)
                )  # the new settings may not have the old obstacle
                self.accept_or_postpone_queue(place)

    def _config_of_queue(self, queue: str) -> QueueConfig | None:
        """Return the program of a queue.

        If both records exist, `QUEUE_CONFIG_KEY` takes precedence: format 4 has written it later.
        """
        uses = self._queue_programs.get(queue, {})
        return uses.get(QUEUE_CONFIG_KEY) or uses.get(PROGRAM_KEY)

    async def run_task(self, place: RecordKey, task: Job, version: int) -> None:
        waits = JobWaits(partial(self._slot_use.set_awaited, place))
        attempt = self._attempts[place] = JobAttempt(self.claimer, place, version, task.begun, waits)
        try:
            await self._run_attempt(attempt, task)
        finally:
            if self._attempts.get(place) is attempt:
                del self._attempts[place]
            if attempt.answering is not None:
                attempt.answering.cancel()

    async def _run_attempt(self, attempt: JobAttempt, task: Job) -> None:
        place, version = attempt.place, attempt.version
        runs = self._runs.pop(place, None) or await self._stored_attempts(place, task)
        attempt.instance = runs.instance
        attempt.started = runs.attempts[-1][2] if runs.attempts else 0.0
        full = await self.claimer.retrying(partial(self.claimer.quota.exceeded_results_limit, place.account))
        use = self._config_of_queue(place.queue)
        if use is None or use.paused or self._node_is_stopping:  # any of which happened after the claim
            await self._release_unstarted_job(place, version, task, runs)
            return
        if full is not None:
            await self._fail(place, version, task, end_attempt(runs, str(full), time.time()), full)
            return
        try:
            with task_span(place, runs) as traced:
                node, use, options, item = await self._load_run_inputs(place, task, use)
                attempt.hash_seed = await self._hash_seeds.variables(str(place))
                # A label, because the process's name is its `sys.argv[0]` and selects its preloaded image.
                with starting_child(f"job in {place.name}", attempt.number - 1):
                    result = await attempt.supervise(_run(node, use, options, item, attempt))
                if traced is not None:
                    traced.ended(result.reason, ok=result.ok)
        except NodeLostError:  # this node is stopping, and another one takes over the job
            return
        except Exception as error:  # noqa: BLE001 - or the job would count as running for ever
            if classify_start_error(error) is StartError.INVALID:
                reason = Trapped(str(error) if isinstance(error, WetwareError) else repr(error))
                await self._fail(place, version, task, end_attempt(runs, str(reason), time.time()), reason)
            else:
                # A missing blob concerns this job alone; a lack of capacity concerns the next one, too.
                target = place if task.large or task.files else place._replace(key="")
                self.postpone(target, error, partial(self._check_can_start, place, task))
                await self._release_unstarted_job(place, version, task, runs)
            return
        if isinstance(attempt.stop_reason, Killed):  # unless the job was removed, the client wrote its result
            if (done := await self.claimer.read_record(place.sibling(DONE_PREFIX))) is not None:
                await attempt.store_output({place.sibling(DONE_PREFIX): done.version})
        elif not isinstance(result.reason, NodeLost):
            await self._retry_or_finish(attempt, task, runs, result, use=use, node=node)

    async def _retry_or_finish(
        self,
        attempt: JobAttempt,
        task: Job,
        runs: AttemptHistory,
        result: Result,
        *,
        use: QueueConfig,
        node: AccountSession,
    ) -> None:
        place, version = attempt.place, attempt.version
        self.retry_postponed(freed=True)
        self.on_task_started(place)
        delay, error = None, ""
        if not result.ok:
            delay = retry_delay(use, task.begun, result.reason, result.stderr_bytes)
            cause = request_line(result.reason, result.stderr) or result.stderr
            error = describe_run_failure(result.reason, cause)
            if delay is None and requested_delay(result.reason, result.stderr_bytes) is not None:
                error = f"not retried, because max_attempts is {use.tries}; {error}"
            if attempt.actors is not None and attempt.actors.dead_end and not use.fresh_attempts:
                remedy = "if each attempt should make its calls again, use `fresh_attempts`"
                delay, error = None, f"not retried, because {attempt.actors.dead_end} ({remedy}); {error}"
        runs = end_attempt(runs, error, time.time())
        if delay is not None or attempt.answering is not None:
            await attempt.store_output({str(place): version})
        if delay is not None:
            due = time.time() + delay
            await self._write_job_record(place, version, replace(task, holder=0, due=due), runs)
            return
        packed = await pack_result(
            result,
            _job_input(task),
            begun=task.begun,
            blobs=lambda: blobs_of(node.session),
            name=place.key,
            account=place.account,
        )
        unwritten = len(self.running) + len(self.claiming) - len(self._writing_results)
        unwritten -= len(self.tasks_without_slot)
        await self._batches.wait_for_batch(unwritten, backlog=self.schedule.has_ready_tasks)
        is_stored = await self._store_result(place, version, task, packed, runs)
        if is_stored and result.ok and attempt.actors is not None:
            await shield(attempt.actors.release())  # the removal of the job's record may cancel this task

    async def _load_run_inputs(
        self, place: RecordKey, task: Job, use: QueueConfig
    ) -> tuple[AccountSession, QueueConfig, Options, object]:
        """Return what a job needs to run: the account's session, the configuration, its options and its item.

        The options are the queue's, with the policy's limits and the job's files applied.
        """
        self.claimer.check_placement(use.where)  # it may have changed since the claim
        admission = self.claimer.admission
        limits = None if admission is None else admission.check_queue(place.queue, use.spec)[1]
        if self._last_read is None or self._last_read[0] is not use:
            self._last_read = use, read_stored_spec(use.spec, Kind.QUEUE)
        options = self._last_read[1] if limits is None else changed(self._last_read[1], limits=limits)
        node, item = self._session(place.account), task.item
        if use.blob:
            # The queue is compared too, because another account may have no right to read this blob.
            if self._last_program[:2] != (place.queue, use.blob):
                content = await read_single_file_blob(use.blob, blobs_of(node.session))
                self._last_program = place.queue, use.blob, content
            use = replace(use, source=self._last_program[2])
        if task.large:
            content = await read_single_file_blob(task.large, blobs_of(node.session))
            item = await in_steps(decoding(content), len(content), None, place.account)
        if task.files:
            own = await decode_job_files(
                await read_single_file_blob(task.files, blobs_of(node.session)), place.account
            )
            # The queue's files come first, so that the file tree refuses a data file in their place.
            options = changed(options, files={**(options.files or {}), **cast("dict[str, bytes]", own)})
        return node, use, options, item

    async def _check_can_start(self, place: RecordKey, task: Job) -> None:
        """Check that a job that this node has postponed could start now. The job is not run.

        Raises the same errors as a real start.
        """
        if (use := self._config_of_queue(place.queue)) is not None:
            node, use, options, _ = await self._load_run_inputs(place, task, use)
            await _run_empty_program(node, use, options)

    async def fail_after_last_attempt(self, choice: ClaimCandidate, task: Job) -> None:
        if isinstance(task, _DamagedJob):
            await self._fail(choice.place, choice.version, Job(), AttemptHistory(), Trapped(task.problem))
            return
        runs = await self._stored_attempts(choice.place, task)
        reason: ExitReason = NodeLost(current_attempt_node(runs) or f"that held lease {choice.holder}")
        if not choice.holder:
            reason = Trapped(f"max_attempts was lowered, and the job has used {task.begun} attempts")
        await self._fail(choice.place, choice.version, task, runs, reason, free=choice.holder)

    async def _fail(
        self,
        place: RecordKey,
        version: int,
        task: Job,
        runs: AttemptHistory,
        reason: ExitReason,
        *,
        free: int = 0,
    ) -> None:
        """Mark a job as failed, with a result that has no output and no value."""
        packed = PackedResult(
            pack(reason, _job_input(task), begun=task.begun), [task.large] if task.large else []
        )
        await self._store_result(place, version, task, packed, runs, free=free)

    async def _store_result(
        self,
        place: RecordKey,
        version: int,
        task: Job,
        result: PackedResult,
        runs: AttemptHistory,
        *,
        free: int = 0,
    ) -> bool:
        """Replace a job's record with its result, if it still has this version. False may mean unknown."""
        done, old = place.sibling(DONE_PREFIX), place.sibling(EXPIRY_PREFIX)
        expect = {str(place): version, **({f"{LEASE_HOLDER_PREFIX}{free}": 0} if free else {})}
        put = {place.sibling(ATTEMPT_HISTORY_PREFIX): runs.content(), done: result.content}
        delete = [str(place), place.sibling(ITEM_BLOB)]
        if (use := self._config_of_queue(place.queue)) is not None and use.keep:
            put[old] = Task(due=time.time() + use.keep).content()
        else:
            delete.append(old)  # the expiry of an earlier result with this key
        self._writing_results.add(place)
        self.wakeup.set()
        try:
            blobs = [*result.blobs, task.files] if task.files else result.blobs
            try:
                return bool(await self.claimer.write_records(expect, put, delete, blobs))
            except WetwareError as error:  # the store is full, or a blob cannot be replicated
                reason = Trapped(f"the job has ended, but its result could not be stored: {error}")
                fallback = {**put, done: pack(reason, _job_input(task), begun=task.begun)}
                await self._store_result_or_fallback(expect, put, fallback, delete, blobs)
                return False
        finally:
            self._writing_results.discard(place)

    async def _store_result_or_fallback(
        self,
        expect: dict[str, int],
        whole: dict[str, bytes],
        fallback: dict[str, bytes],
        delete: list[str],
        blobs: list[str],
    ) -> None:
        """Store the full result if there is space for it. Otherwise store the short `fallback` result."""
        # The rewrite of the attempts is a small write that shows when the store has space again.
        attempts = dict([next(iter(whole.items()))])
        if not await self.claimer.write_when_possible(expect, attempts):
            return
        try:
            await self.claimer.write_records(expect, whole, delete, blobs)
        except WetwareError:
            await self.claimer.write_when_possible(expect, fallback, delete)

    async def _release_unstarted_job(
        self, place: RecordKey, version: int, task: Job, runs: AttemptHistory
    ) -> None:
        """Give up the claim on a job that has not started. The claim does not count as an attempt."""
        await self._write_job_record(
            place, version, replace(task, begun=task.begun - 1, holder=0), drop_last_attempt(runs)
        )

    async def _write_job_record(self, place: RecordKey, version: int, job: Job, runs: AttemptHistory) -> None:
        put = {str(place): job.content(), place.sibling(ATTEMPT_HISTORY_PREFIX): runs.content()}
        await self.claimer.write_when_possible({str(place): version}, put)


def _needs_keys(use: QueueConfig) -> bool:
    """Return whether a queue's jobs make calls that have idempotency keys."""
    return bool(use.spec.get("capabilities")) or has_actor_grant(use.spec)


def _limits_of(use: QueueConfig) -> QueueLimits:
    return QueueLimits(
        use.tries, use.at_once, use.rate, group_at_once=use.group_at_once, group_rate=use.group_rate
    )


def _job_input(task: Job) -> Any:
    return BlobCid.parse(task.large) if task.large else task.item


async def _run_empty_program(node: AccountSession, use: QueueConfig, options: Options) -> None:
    """Run an empty program with a queue's options, to check that its jobs could start."""
    options = await resolve_spec(node, options)
    await (
        run_observed(node, "None", options, None)
        if isinstance(use.source, str)
        else probe_capacity(node, options)
    )


async def _run(
    node: AccountSession, use: QueueConfig, options: Options, item: object, attempt: JobAttempt
) -> Result:
    """Run the program of a queue for one job. Raises the errors of `RemoteNode.run`."""
    place = attempt.place
    next_key = CallKeys.of_job(place, attempt.instance).next_key
    claim = job_claim(place, attempt.version, attempt.instance)
    if classes := [each.get("name") for each in (options.grants or {}).values() if is_actor_grant(each)]:
        attempt.actors = node.actor_attempt(classes, claim)
    options = await resolve_spec(
        node,
        options,
        next_key,
        waits=attempt.waits,
        job_account=place.account,
        claim=claim,
        attempt=attempt.actors,
        source=use.source,
    )
    info = {"queue": place.name, "key": place.key, "attempt": attempt.number, "max_attempts": use.tries}
    env = program_environment(options, is_python=is_python_program(use.source, use.suffix))
    env[JOB_INFO_VARIABLE] = json.dumps(info)
    if isinstance(use.source, str) or use.suffix in (".py", ".pyz"):  # or a missing `await` would only warn
        env[JOB_VARIABLE] = "1"
    if JOB_VARIABLE in env or is_python_program(use.source, use.suffix):
        env |= attempt.hash_seed  # only now, or each job would get a label and a worker of its own
    item = for_program(item, typed=bool(options.typed))
    if isinstance(use.source, str):
        options = changed(options, env=env, values={**(options.values or {}), ITEM_VARIABLE: item})
        return await run_observed(node, mark_as_source(use.source), options, attempt.on_start)
    arguments = [item] if isinstance(item, str) else item
    if not (isinstance(arguments, list) and all(isinstance(each, str) for each in arguments)):
        raise LocalError(
            "invalid job item: a program file receives the item as its command-line arguments, so use a "
            "string or a list of strings"
        )
    name, options = f"job{use.suffix}", changed(options, env=env, args=arguments)
    if use.suffix != ".py":  # only Python source is recognised by its file name
        return await run_observed(node, use.source, changed(options, name=name), attempt.on_start)
    with scratch_folder() as folder:
        program = Path(folder, name)
        await asyncio.to_thread(program.write_bytes, use.source)
        return await run_observed(node, program, options, attempt.on_start)
