"""Runs jobs on a node, and writes their results.

A job runs with what its account may do on this node at that moment.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import tempfile
import time
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Final

from wetware.base import plain_data
from wetware.errors import (
    BrokenError,
    ClosedError,
    LimitError,
    LocalError,
    NodeLostError,
    WetwareError,
)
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
    TURN,
    USE,
    Job,
    Place,
    Task,
    Turn,
    Use,
)
from wetware.work.core.records import ITEM as ITEM_BLOB
from wetware.work.core.schedule import Bounds
from wetware.work.node.names import content_of, resolved
from wetware.work.node.task_runner import TaskRunner
from wetware.work.results import large_part, pack

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.process.reasons import ExitReason
    from wetware.sandbox.result import Result
    from wetware.work.core.schedule import Choice
    from wetware.work.node.names import AccountSession
    from wetware.work.node.worker import Worker

__all__ = ["JobRunner"]

AGAIN: Final = 1.0
"""Seconds before a failed job is begun again; twice as long after each further try."""
LONGEST: Final = 300.0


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
        self._writing = 0

    @property
    def room_left(self) -> int:
        """The number of jobs that can be begun now: those whose results are being written leave room."""
        return super().room_left + self._writing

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

    def _use(self, queue: str) -> Use | None:
        """The program of a queue. A client of the first version writes `USE` over all else."""
        uses = self._uses.get(queue, {})
        return uses.get(USE) or uses.get(PROGRAM)

    async def do(self, place: Place, task: Job, version: int) -> None:
        use = self._use(place.queue)
        if use is None:  # it was removed meanwhile
            await self._write(place, version, replace(task, begun=task.begun - 1, holder=0))
            return
        item = BlobCid.parse(task.large) if task.large else task.item
        large = ""
        if (full := self.worker.quota.exceeded(place.account)) is not None:
            await self._fail(place, version, task, full)
            return
        try:
            node = self._session(place.account)
            given = item
            if task.large:
                given = plain_data.decode(await content_of(task.large, blobs_of(node.session)))
            result = await _run(node, use, given)
            if part := large_part(result.value, result.display):
                with contextlib.suppress(WetwareError):  # without blobs, the reason says the limit
                    large = str(await blobs_of(node.session).put(part, pin=False, name=place.key))
        except NodeLostError:  # this node is stopping: the job is another's
            return
        except (LimitError, BrokenError, ClosedError):  # there is no room for it here now
            due = time.time() + AGAIN
            await self._write(place, version, replace(task, begun=task.begun - 1, holder=0, due=due))
            return
        except WetwareError as error:
            await self._fail(place, version, task, Trapped(str(error)))
            return
        if isinstance(result.reason, Shutdown | NodeLost):
            return
        if not result.ok and task.begun < use.tries:
            wait = min(AGAIN * 2 ** (task.begun - 1), LONGEST)
            await self._write(place, version, replace(task, holder=0, due=time.time() + wait))
            return
        content = pack(
            result.reason,
            item,
            begun=task.begun,
            stdout=result.stdout_bytes,
            stderr=result.stderr_bytes,
            value=None if large else result.value,
            value_repr=result.value_repr,
            display=() if large else result.display,
            cpu=result.cpu,
            memory=result.memory,
            seconds=result.seconds,
            large=large,
        )
        await self._end(place, version, content, blobs=[each for each in (large, task.large) if each])

    async def give_up(self, choice: Choice, task: Job) -> None:
        lost = NodeLost(f"that held lease {choice.holder}")
        await self._fail(choice.place, choice.version, task, lost, free=choice.holder)

    async def _fail(
        self, place: Place, version: int, task: Job, reason: ExitReason, *, free: int = 0
    ) -> None:
        """End a job that has no output and no value."""
        item = BlobCid.parse(task.large) if task.large else task.item
        content = pack(reason, item, begun=task.begun)
        await self._end(place, version, content, free=free, blobs=[task.large] if task.large else [])

    async def _end(
        self, place: Place, version: int, result: bytes, *, blobs: Sequence[str], free: int = 0
    ) -> None:
        """Put a result in the place of a job, if its record has this version."""
        self._writing += 1
        self.news.set()
        try:
            await self._put_result(place, version, result, blobs, free)
        finally:
            self._writing -= 1

    async def _put_result(
        self, place: Place, version: int, result: bytes, blobs: Sequence[str], free: int
    ) -> None:
        expect = {str(place): version, **({f"{HOLDERS}{free}": 0} if free else {})}
        put, delete = (
            {str(place._replace(kind=DONE)): result},
            [str(place), str(place._replace(kind=ITEM_BLOB))],
        )
        use, old = self._use(place.queue), str(place._replace(kind=OLD))
        if use is not None and use.keep:
            put[old] = Task(due=time.time() + use.keep).content()
        else:
            delete.append(old)  # of a result that was there before
        await self.worker.write(expect, put, delete, blobs)

    async def _write(self, place: Place, version: int, job: Job) -> None:
        await self.worker.write({str(place): version}, {str(place): job.content()})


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
