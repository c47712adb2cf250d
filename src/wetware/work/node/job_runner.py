"""Runs jobs on a node, and writes their results.

A job runs with what its account may do on this node at that moment.
"""

from __future__ import annotations

import asyncio
import logging
import os
import sys
import tempfile
import time
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Final

from wetware.base import plain_data
from wetware.base.backoff import exponential
from wetware.errors import LimitError, LocalError, NodeLostError, WetwareError
from wetware.process.reasons import NodeLost, Shutdown, Trapped
from wetware.sandbox.function_source import ITEM
from wetware.sandbox.run import run
from wetware.services.blobs.client import blobs_of
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.work.core.records import (
    DONE,
    HOLDERS,
    JOB,
    OLD,
    PROGRAM,
    RUNS,
    TURN,
    USE,
    DamagedRecordError,
    Job,
    Place,
    Runs,
    Task,
    Turn,
    Use,
)
from wetware.work.core.records import ITEM as ITEM_BLOB
from wetware.work.core.schedule import Bounds
from wetware.work.core.waiting import StartError, classify
from wetware.work.node.names import content_of, resolved
from wetware.work.node.task_runner import Claim, TaskRunner
from wetware.work.results import Packed, pack, pack_whole

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.process.reasons import ExitReason
    from wetware.sandbox.result import Result
    from wetware.work.core.schedule import Choice
    from wetware.work.node.names import AccountSession
    from wetware.work.node.worker import Worker

__all__ = ["JobRunner"]

AGAIN: Final = 1.0
"""Seconds before a failed job is begun again; twice as long after each further try."""
LONGEST: Final = 300.0
MAX_STORED_ATTEMPTS: Final = 20
MAX_ERROR_LENGTH: Final = 500

_log: Final = logging.getLogger("wetware.jobs")


@dataclass(frozen=True, slots=True)
class _DamagedJob(Job):
    """Stands for a record that no version can read. It has no attempts left, so it fails."""

    begun: int = sys.maxsize
    problem: str = ""


class JobRunner(TaskRunner[Job]):
    """Runs jobs on one node.

    Args:
        worker: see `TaskRunner`.
        session: the session of an account on this node.
        room: the most jobs at a time; by default two for each processor.
    """

    kind: ClassVar[str] = JOB
    follows: ClassVar[tuple[str, ...]] = (TURN, USE, PROGRAM)
    record: ClassVar[type[Job]] = Job

    def __init__(
        self, worker: Worker, session: Callable[[str], AccountSession], room: int | None = None
    ) -> None:
        super().__init__(worker, room or 2 * (os.cpu_count() or 1))
        self._session = session
        self._uses: dict[str, dict[str, Use]] = {}
        self._writing: set[Place] = set()
        self._runs: dict[Place, Runs] = {}  # of the jobs that this node claims or runs

    @property
    def room_left(self) -> int:
        """The number of jobs that can be begun now: those whose results are being written leave room."""
        return super().room_left + len(self._writing)

    @property
    def finishing(self) -> list[asyncio.Task[None]]:
        return list(self.running.values())

    def read(self, content: bytes) -> Job:
        try:
            return super().read(content)
        except DamagedRecordError as error:
            return _DamagedJob(problem=str(error))

    def has_queue(self, target: Place) -> bool:
        return self._use(target.queue) is not None

    def check_queue(self, queue: str) -> None:
        if self.worker.admission is not None and (use := self._use(queue)) is not None:
            self.worker.admission.check(queue.split("/")[1], use.spec)

    def told_of_task(self, place: Place, task: Job | None, version: int) -> None:
        super().told_of_task(place, task, version)
        if task is None and place not in self._writing:  # it was cancelled or removed
            for (each, _), doing in self.running.items():
                if each == place:
                    doing.cancel()
        if task is None or (task.holder and task.holder != self.worker.mine):
            self._runs.pop(place, None)

    async def _stored_runs(self, place: Place, task: Job) -> Runs:
        """Return the attempts that a job has had."""
        found = await self.worker.read(str(place._replace(kind=RUNS))) if task.begun else None
        try:
            attempts = [] if found is None else Runs.read(found.value).attempts
            attempts = [[*each[:5]] for each in attempts if each[0] <= task.begun and len(each) == 5]
        except (LocalError, TypeError, LookupError):  # an account can write anything into its records
            attempts = []
        for attempt in attempts:
            if not attempt[3]:
                attempt[4] = str(NodeLost(attempt[1]))
        return Runs(attempts[1 - MAX_STORED_ATTEMPTS :], task.priority, task.files)

    async def prepare_claim(self, place: Place, task: Job) -> Claim:
        runs, claim = await self._stored_runs(place, task), await super().prepare_claim(place, task)
        runs.attempts.append([task.begun + 1, self.worker.name, time.time(), 0.0, ""])
        self._runs[place] = runs
        claim.put[str(place._replace(kind=RUNS))] = runs.content()
        return claim

    def forget(self) -> None:
        super().forget()
        self._uses = {}

    def told(self, place: Place, value: bytes | None, version: int) -> None:
        if place.kind == TURN:
            self.schedule.turn(place.queue, 0.0 if value is None else Turn.read(value).until, version)
        else:
            uses = self._uses.setdefault(place.queue, {})
            uses.pop(place.kind, None)
            try:
                if value is not None:
                    uses[place.kind] = Use.read(value)
            finally:
                use = self._use(place.queue)
                bounds = None if use is None else Bounds(use.tries, use.at_once, use.rate)
                self.schedule.use(place.queue, bounds)
                self.end_hold(Place(place.queue, JOB))  # the new settings may not have the old obstacle
                self.admits(place)

    def _use(self, queue: str) -> Use | None:
        """The program of a queue. A client of the first version writes `USE` over all else."""
        uses = self._uses.get(queue, {})
        return uses.get(USE) or uses.get(PROGRAM)

    async def do(self, place: Place, task: Job, version: int) -> None:
        use = self._use(place.queue)
        runs = self._runs.pop(place, None) or await self._stored_runs(place, task)
        if use is None:  # it was removed meanwhile
            await self._give_back(place, version, task, runs)
            return
        if (full := self.worker.quota.exceeded(place.account)) is not None:
            await self._fail(place, version, task, _ended(runs, str(full)), full)
            return
        try:
            if self.worker.admission is not None:
                limits = self.worker.admission.check(place.account, use.spec)
                use = replace(use, spec={**use.spec, "limits": limits})
            node = self._session(place.account)
            given = task.item
            if task.large:
                given = plain_data.decode(await content_of(task.large, blobs_of(node.session)))
            if task.files:
                own = plain_data.decode(await content_of(task.files, blobs_of(node.session)))
                use = replace(use, spec={**use.spec, "files": {**(use.spec.get("files") or {}), **own}})
            result = await _run(node, use, given)
        except NodeLostError:  # this node is stopping: the job is another's
            return
        except Exception as error:  # noqa: BLE001 - or the job would count as running for ever
            if classify(error) is StartError.INVALID:
                reason = Trapped(str(error) if isinstance(error, WetwareError) else repr(error))
                await self._fail(place, version, task, _ended(runs, str(reason)), reason)
            else:
                # A missing blob concerns this job alone; a lack of capacity concerns the next one, too.
                self.hold(place if task.large or task.files else place._replace(key=""), error)
                await self._give_back(place, version, task, runs)
            return
        if isinstance(result.reason, Shutdown | NodeLost):
            return
        self.review_holds(freed=True)
        self.started(place)
        runs = _ended(runs, _error_of(result))
        if not result.ok and task.begun < use.tries:
            due = time.time() + exponential(task.begun - 1, AGAIN, LONGEST)
            await self._write(place, version, replace(task, holder=0, due=due), runs)
            return
        packed = await pack_whole(
            result, _item_of(task), begun=task.begun, blobs=lambda: blobs_of(node.session), name=place.key
        )
        await self._end(place, version, task, packed, runs)

    async def give_up(self, choice: Choice, task: Job) -> None:
        if isinstance(task, _DamagedJob):
            await self._fail(choice.place, choice.version, Job(), Runs(), Trapped(task.problem))
            return
        runs = await self._stored_runs(choice.place, task)
        reason: ExitReason = NodeLost(f"that held lease {choice.holder}")
        if not choice.holder:
            reason = Trapped(f"max_attempts was lowered, and the job has had {task.begun} attempts")
        await self._fail(choice.place, choice.version, task, runs, reason, free=choice.holder)

    async def _fail(
        self, place: Place, version: int, task: Job, runs: Runs, reason: ExitReason, *, free: int = 0
    ) -> None:
        """End a job that has no output and no value."""
        packed = Packed(pack(reason, _item_of(task), begun=task.begun), [task.large] if task.large else [])
        await self._end(place, version, task, packed, runs, free=free)

    async def _end(
        self, place: Place, version: int, task: Job, result: Packed, runs: Runs, *, free: int = 0
    ) -> None:
        """Put a result in the place of a job, if its record has this version."""
        done, old = str(place._replace(kind=DONE)), str(place._replace(kind=OLD))
        expect = {str(place): version, **({f"{HOLDERS}{free}": 0} if free else {})}
        put = {str(place._replace(kind=RUNS)): runs.content(), done: result.content}
        delete = [str(place), str(place._replace(kind=ITEM_BLOB))]
        if (use := self._use(place.queue)) is not None and use.keep:
            put[old] = Task(due=time.time() + use.keep).content()
        else:
            delete.append(old)  # of a result that was there before
        self._writing.add(place)
        self.news.set()
        try:
            blobs = [*result.blobs, task.files] if task.files else result.blobs
            try:
                await self.worker.write(expect, put, delete, blobs)
            except WetwareError as error:  # the store is full, or a blob cannot be kept
                reason = Trapped(f"the job has ended, but its result could not be stored: {error}")
                put[done] = pack(reason, _item_of(task), begun=task.begun)
                await self._write_patiently(expect, put, delete)
        finally:
            self._writing.discard(place)

    async def _give_back(self, place: Place, version: int, task: Job, runs: Runs) -> None:
        """Free a job that has not started; the claim does not count as an attempt."""
        runs = replace(runs, attempts=runs.attempts[:-1])
        await self._write(place, version, replace(task, begun=task.begun - 1, holder=0), runs)

    async def _write(self, place: Place, version: int, job: Job, runs: Runs) -> None:
        put = {str(place): job.content(), str(place._replace(kind=RUNS)): runs.content()}
        await self._write_patiently({str(place): version}, put, [])

    async def _write_patiently(
        self, expect: dict[str, int], put: dict[str, bytes], delete: list[str]
    ) -> None:
        """Write, and wait while the store is full: running the job again would repeat its effects."""
        for attempt in range(sys.maxsize):
            try:
                await self.worker.write(expect, put, delete)
            except LimitError as error:
                if not attempt:
                    _log.warning("cannot store the outcome of %s yet: %s", next(iter(expect)), error)
                await asyncio.sleep(exponential(attempt, AGAIN, LONGEST / 10))
            else:
                return


def _item_of(task: Job) -> Any:
    return BlobCid.parse(task.large) if task.large else task.item


def _error_of(result: Result) -> str:
    """Return why a run failed, with the last line of its traceback; empty if it succeeded."""
    if result.ok:
        return ""
    return ": ".join([str(result.reason), *result.stderr[-MAX_ERROR_LENGTH:].strip().splitlines()[-1:]])


def _ended(runs: Runs, error: str) -> Runs:
    """Return the record with its last attempt ended now."""
    last = [[*attempt[:3], time.time(), error[:MAX_ERROR_LENGTH]] for attempt in runs.attempts[-1:]]
    return replace(runs, attempts=[*runs.attempts[:-1], *last])


async def _run(node: AccountSession, use: Use, item: Any) -> Result:
    """Run the program of a queue for one job. Errors as `RemoteNode.run`."""
    spec = await resolved(node, use.spec)
    if isinstance(use.source, str):
        return await run(node, use.source, **{**spec, "values": {**(spec.get("values") or {}), ITEM: item}})
    arguments = [item] if isinstance(item, str) else item
    if not (isinstance(arguments, list) and all(isinstance(each, str) for each in arguments)):
        raise LocalError("a program's job is given a text, or a list of texts, which are its arguments")
    with tempfile.TemporaryDirectory(prefix="ww-job-") as folder:
        program = Path(folder, f"job{use.suffix}")
        await asyncio.to_thread(program.write_bytes, use.source)
        return await run(node, program, args=arguments, **spec)
