"""Reads the output of a job's attempts, including a running one (`core/job_logs.py`)."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
from functools import partial
from typing import Final

from wetware.base.backoff import exponential_delay
from wetware.errors import LocalError, RemoteError, WetwareError
from wetware.kv.client import Store
from wetware.work.core.job_logs import LOG_REQUEST_PREFIX, LOGS_PREFIX, JobOutput, read_logs
from wetware.work.core.records import ATTEMPT_HISTORY_PREFIX, DONE_PREFIX, JOB_PREFIX, Job
from wetware.work.job_checks import check_integer, check_types
from wetware.work.job_records import read_job_state, read_result
from wetware.work.queue_records import QueueRecords

__all__ = ["JobOutputs"]

OUTPUT_TIMEOUT_SECONDS: Final = 15.0
"""How long a job's node has to store the output. The job of a lost node is taken over before then."""
CANCEL_OUTPUT_TIMEOUT_SECONDS: Final = 1.0
_POLL_SECONDS: Final = (0.01, 0.25)


class JobOutputs(QueueRecords):
    """The part of `Jobs` that reads output."""

    async def output(self, key: str, *, attempt: int | None = None) -> JobOutput | None:
        """Return what a running or finished attempt has printed; None if the job has not started.

        Args:
            key: the job's key.
            attempt: the number of the attempt; by default the latest.

        Raises:
            LocalError: there is no such attempt.
            RemoteError: the node that runs the job does not answer.
        """
        check_types(str, key=key)
        if attempt is not None:
            check_integer("attempt", attempt, 1)
        for item in (await self._get(f"{JOB_PREFIX}{key}")).values():
            job = Job.read(item.value)
            if job.holder and attempt in (None, job.begun):
                await self._request_output(key, item.version, OUTPUT_TIMEOUT_SECONDS)
        return await self._stored_output(key, attempt)

    async def _output_before_cancelling(self, key: str, job: Job, version: int) -> JobOutput:
        """Return the output for the result of a cancelled job. No failure here may prevent the cancelling."""
        if job.holder:
            with contextlib.suppress(WetwareError):
                await self._request_output(key, version, CANCEL_OUTPUT_TIMEOUT_SECONDS)
        return (await self._stored_output(key, None) if job.begun else None) or JobOutput(0, 0.0)

    async def _request_output(self, key: str, version: int, seconds: float) -> None:
        """Wait until the node has stored a running job's output, or the job's record has another version."""
        job, request, loop = f"{JOB_PREFIX}{key}", f"{LOG_REQUEST_PREFIX}{key}", asyncio.get_running_loop()
        if not await self._send_request(partial(Store.commit, expect={job: version}, put={request: b"1"})):
            return
        deadline = loop.time() + seconds
        for count in itertools.count():
            await asyncio.sleep(exponential_delay(count, *_POLL_SECONDS))
            if request not in (found := await self._get(job, request)):
                return
            has_ended = job not in found or found[job].version != version
            if has_ended or loop.time() > deadline:
                break
        await self._send_request(lambda store: store.delete(request))
        if not has_ended:
            raise RemoteError(
                f"the job {key!r} is running, but its node has sent no output within {seconds:g} s: "
                "free space if the store is full, or wait for the job's result"
            )

    async def _stored_output(self, key: str, attempt: int | None) -> JobOutput | None:
        keys = [f"{kind}{key}" for kind in (JOB_PREFIX, DONE_PREFIX, ATTEMPT_HISTORY_PREFIX, LOGS_PREFIX)]
        job, done, runs, logs = map((await self._get(*keys)).get, keys)
        if (item := done or job) is None or not (state := read_job_state(item, runs, ())).begun:
            return None
        number, starts = attempt or state.begun, {each.number: each.started for each in state.attempts}
        if number != state.begun and number not in starts:
            raise LocalError(
                f"the job {key!r} has no stored attempt {number}: "
                f"choose one from {min(starts, default=state.begun)} to {state.begun}"
            )
        output = JobOutput(number, starts.get(number, 0.0))
        output = next(
            (each for each in read_logs(logs.value if logs else b"") if each[:2] == output[:2]), output
        )
        if done is not None and number == state.begun:
            result = read_result(done.key, done.version, done.value)
            final = JobOutput(number, output.started, result.stdout_bytes, result.stderr_bytes)
            return final if final.size > output.size else output
        return output
