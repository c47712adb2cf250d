"""One running attempt of a job: stops it for a reason, and stores its output (`core/job_logs.py`)."""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING, Final

from wetware.errors import LimitError, WetwareError
from wetware.kv.core.transaction import Space
from wetware.sandbox.result import Result
from wetware.work.core.job_logs import LOG_REQUEST_PREFIX, LOGS_PREFIX, JobOutput, encode_logs, read_logs
from wetware.work.results import MAX_OUTPUT_BYTES

if TYPE_CHECKING:
    from collections.abc import Awaitable, Mapping

    from wetware.process.reasons import ExitReason
    from wetware.sandbox.running import ActiveRun
    from wetware.work.core.records import RecordKey
    from wetware.work.node.claimer import Claimer
    from wetware.work.node.job_waits import JobWaits
    from wetware.work.node.names import ActorAttempt

__all__ = ["JobAttempt"]

_log: Final = logging.getLogger("wetware.jobs")


class JobAttempt:
    """An attempt that this node has claimed.

    Attributes:
        place, version: the key and the version of the job's record.
        number: the number of the attempt.
        waits: the other work that the job waits for.
        instance: see `AttemptHistory`.
        hash_seed: the variables of `HashSeeds`.
        actors: its calls of durable actors; None if it was granted none.
        started: the start time in the job's attempt history.
        stop_reason: why the node has stopped the attempt; None if it has not.
        answering: the task that answers requests for the output; None if there was no request.
    """

    def __init__(
        self, claimer: Claimer, place: RecordKey, version: int, number: int, waits: JobWaits
    ) -> None:
        self.place, self.version, self.number, self.waits = place, version, number, waits
        self.instance = ""
        self.hash_seed: dict[str, str] = {}
        self.actors: ActorAttempt | None = None
        self.started = 0.0
        self.stop_reason: ExitReason | None = None
        self.answering: asyncio.Task[None] | None = None
        self._claimer = claimer
        self._execution: asyncio.Task[object] | None = None
        self._process: ActiveRun | None = None
        self._result: Result | None = None
        self._is_requested = False
        self._storing = asyncio.Lock()

    def on_start(self, process: ActiveRun) -> None:
        """Record the attempt's process."""
        self._process = process

    async def supervise(self, run: Awaitable[Result]) -> Result:
        """Return the result of `run`; after `stop`, one with that reason and the output so far."""
        execution = self._execution = asyncio.current_task()
        try:
            self._result = await run
        except asyncio.CancelledError:
            if self.stop_reason is None or execution is None or execution.uncancel():
                raise
            stdout, stderr = self._printed()
            self._result = Result(stdout_bytes=stdout, stderr_bytes=stderr, reason=self.stop_reason)
        finally:
            self._execution = self._process = None
            self.waits.close()
        return self._result

    def stop(self, reason: ExitReason) -> bool:
        """Stop the program. Return False if it is not running."""
        if self._execution is not None and self.stop_reason is None:
            self.stop_reason = reason
            self._execution.cancel()
        return self._execution is not None

    def _printed(self) -> tuple[bytes, bytes]:
        if self._result is not None:
            return self._result.stdout_bytes, self._result.stderr_bytes
        return (b"", b"") if self._process is None else self._process.printed()

    def on_output_requested(self) -> None:
        """Store the output so far, in the background."""
        self._is_requested = True
        if self.answering is None or self.answering.done():
            self.answering = asyncio.create_task(self._answer_requests(), name=f"output of {self.place}")

    async def _answer_requests(self) -> None:
        while self._is_requested:
            self._is_requested = False
            await self.store_output({str(self.place): self.version}, self.place.sibling(LOG_REQUEST_PREFIX))

    async def store_output(self, expect: Mapping[str, int], *delete: str) -> None:
        """Store the output so far if the records in `expect` are unchanged. A failure is only logged."""
        async with self._storing:
            put = await self._changed_logs()
            try:
                if put or delete:  # the store's reserve is for results
                    await self._claimer.write_records(expect, put, delete, space=Space.NEW_DATA)
            except WetwareError as error:
                _log.warning("cannot store the output of %s: %s", self.place, error)

    async def _changed_logs(self) -> dict[str, bytes]:
        stdout, stderr = self._printed()
        if not stdout and not stderr:
            return {}
        tails = stdout[-MAX_OUTPUT_BYTES:], stderr[-MAX_OUTPUT_BYTES:]
        omitted = len(stdout) - len(tails[0]), len(stderr) - len(tails[1])
        key = self.place.sibling(LOGS_PREFIX)
        before = item.value if (item := await self._claimer.read_record(key)) else b""
        outputs = [each for each in read_logs(before) if each.attempt < self.number]
        outputs.append(JobOutput(self.number, self.started, *tails, *omitted))
        content = encode_logs(outputs)
        try:
            await self._claimer.retrying(
                lambda: self._claimer.quota.admit(self.place.account, {key: content})
            )
        except LimitError:
            content = encode_logs(outputs, 0)
        return {} if content == before else {key: content}
