"""Runs a durable function from its saved state until it is suspended again or returns (one *step*).

`work/core/functions.py` defines what a step commits.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import logging
import math
import time
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from wetware.base import plain_data
from wetware.base.backoff import exponential_delay
from wetware.errors import ClosedError, LimitError, NodeLostError, WetwareError
from wetware.kv.core.transaction import MAX_TRANSACTION_BYTES, MAX_TRANSACTION_KEYS
from wetware.process.reasons import Killed, NodeLost, Shutdown, Trapped
from wetware.sandbox.interpreter import NEW_SESSION_ARGUMENTS
from wetware.sandbox.result import Result
from wetware.services.blobs.client import blobs_of
from wetware.wasm.limits import Limits
from wetware.work.core.functions import (
    ANSWER_PREFIX,
    ANSWERER_PREFIX,
    ATTEMPTS_PREFIX,
    BUILT_IN_NAMES,
    CANCEL_PREFIX,
    DEFINITION_PREFIX,
    EARLY_ANSWER_PREFIX,
    FUNCTION_PREFIX,
    RESULT_PREFIX,
    STATE_PREFIX,
    UNSAVED_TIMERS_PREFIX,
    Function,
    FunctionDefinition,
    FunctionOutcome,
    PendingWaitsReport,
    State,
    idempotency_key_of,
    parse_wait_number,
)
from wetware.work.core.records import LEASE_HOLDER_PREFIX, AttemptHistory, RecordKey
from wetware.work.core.waiting import StartError, classify_start_error
from wetware.work.functions import FunctionSpec
from wetware.work.node.account_node import AccountSpawner
from wetware.work.node.attempts import (
    current_attempt_node,
    describe_run_failure,
    drop_last_attempt,
    end_attempt,
    mark_lost_attempts,
    read_stored_attempts,
)
from wetware.work.node.function_session import PRACTICALLY_INFINITE_SECONDS, SLEEP_MARKER, Session
from wetware.work.node.names import probe_capacity, resolve_spec
from wetware.work.node.verified_answers import read_verified_answer
from wetware.work.results import MAX_OUTPUT_BYTES, pack_result
from wetware.work.trace_links import task_span

if TYPE_CHECKING:
    from wetware.process.reasons import ExitReason
    from wetware.sandbox.tracing import TracedSpan
    from wetware.work.node.function_runner import FunctionRunner
    from wetware.work.node.names import AccountSession

__all__ = ["FunctionExecutionStep"]

REPORT_INTERVAL_SECONDS: Final = 1.0
"""How often a function that cannot be suspended receives new answers and reports what blocks it."""
CANCEL_GRACE_SECONDS: Final = 10.0
"""How long a cancelled function may run its `finally` blocks."""
FIRST_RETRY_SECONDS: Final = 1.0
MAX_RETRY_SECONDS: Final = 60.0
# These snippets bind no global names, which belong to the user. They also work in sessions of older nodes.
_GUEST_MODULE: Final = "__import__('wetware.guest.functions').guest.functions"
BEGIN_SNIPPET: Final = (
    f"{{source}}\nawait {_GUEST_MODULE}.begin({{name!r}}, {{function}}, __arguments, {{{{}}}}, "
    f"{REPORT_INTERVAL_SECONDS})"
)
RESUME_SNIPPET: Final = f"await {_GUEST_MODULE}.go_on(__answers, {REPORT_INTERVAL_SECONDS})"
CANCEL_SNIPPET: Final = f"{_GUEST_MODULE}._mine().task.cancel()\n{RESUME_SNIPPET}"
RESULT_SNIPPET: Final = f"{_GUEST_MODULE}.result()"

_log: Final = logging.getLogger("wetware.jobs")


class FunctionExecutionStep:
    """An execution step of a durable function, from resuming until it is suspended or returns.

    Args:
        runner: the node's runner of functions.
        place: the key of the function's record.
        task: the function's record, as this node wrote it.
        version: the version of that record.
    """

    def __init__(self, runner: FunctionRunner, place: RecordKey, task: Function, version: int) -> None:
        self._runner = runner
        self._worker = runner.worker
        self._place = place
        self._task = task
        self._fence = task.fence or version
        self._version = version
        self._definition = FunctionDefinition()
        self._state = State()
        self._runs = AttemptHistory()
        self._traced: TracedSpan | None = None
        self._attempts_key = place.sibling(ATTEMPTS_PREFIX)
        self._last_wait = task.waits
        self._cancel_deadline = math.inf  # finite once the cancellation was delivered
        # The timers that expired in this step although the function could have been suspended for them.
        self._unsaved_timers_key = self._answer_key(f"{UNSAVED_TIMERS_PREFIX}{task.turn}", early=True)
        self._unsaved_timers = 0  # in this attempt
        self._earlier_unsaved_timers = 0  # in the attempt that got furthest

    async def run(self) -> None:
        """Run the function until it is suspended or ends.

        Raises `WetwareError` if the function has failed and no result was written.
        """
        await self._load_records()
        with task_span(self._place, self._runs) as traced:
            self._traced = traced
            try:
                await self._run_step()
            finally:
                self._traced = None  # `end` may still be called, after the span has ended

    async def _run_step(self) -> None:
        if not self._task.turn and self._runner.is_cancelled(self._place, self._task):
            await self.end(Killed())
            return
        async with contextlib.AsyncExitStack() as stack:
            try:
                python = await stack.enter_async_context(await self._create_interpreter())
            except NodeLostError:
                raise
            except (WetwareError, OSError) as error:  # none of the function's code has run
                await self._handle_start_error(error)
                return
            self._runner.on_task_started(self._place)
            try:
                await self._run_until_suspended(python)
            except TimeoutError:  # it has outlived the grace period of its cancellation
                await self.end(Killed())
            except ClosedError as error:  # its process has ended between two snippets
                if not isinstance(python.ended, Shutdown | NodeLost):
                    await self.end(python.ended or Trapped(str(error)))

    async def _resolve_session_and_spec(self) -> tuple[AccountSession, Any]:
        """Return the account's session and the arguments of the function's interpreter."""
        place, task, runner = self._place, self._task, self._runner
        node = runner.session(place.account)
        left_out = NEW_SESSION_ARGUMENTS if self._state.cid else ()
        given = {name: what for name, what in self._definition.spec.items() if name not in left_out}
        if self._worker.admission is not None:
            # Only the memory: the deadline of a run does not apply to a function.
            memory = self._worker.admission.check_grants(place.account, given).memory
            if memory < (asked := Limits.of(given.get("limits"))).memory:
                given["limits"] = replace(asked, memory=memory)
        identity = place._replace(key=task.answer_address_prefix(place.key))
        return node, await resolve_spec(
            node, given, FunctionSpec, partial(idempotency_key_of, identity, task.turn)
        )

    async def _create_interpreter(self) -> Session:
        node, spec = await self._resolve_session_and_spec()
        spawner = AccountSpawner(node, self._runner.sessions, self._place.account)
        return Session(spawner, PRACTICALLY_INFINITE_SECONDS, spec, self._state.cid or None)

    async def _check_can_start(self) -> None:
        """Check that a postponed function could start on this node, without resuming it.

        Resuming could run the function's code even though this node has not claimed the function.
        """
        node, spec = await self._resolve_session_and_spec()
        if self._state.cid:
            await AccountSpawner(node, self._runner.sessions, self._place.account).find(self._state.cid)
        await probe_capacity(node, spec)

    def _add_cannot_answer_warnings(self, report: PendingWaitsReport) -> PendingWaitsReport:
        """Add a warning to the report for each person whom the function has asked, but who may not answer."""
        admission, account = self._worker.admission, self._place.account
        if admission is None:
            return report
        # One text for all causes, so that a tenant cannot find out the names of other tenants.
        warnings = [
            f"node {self._worker.name} knows no account {person[:100]!r} that may answer this function: "
            "check the name, and the grant 'questions' in the node's policy"
            for person in dict.fromkeys(person for person, _ in report.asks.values())
            if person and not admission.may_approve(account, person)
        ]
        for warning in warnings:
            if warning not in self._task.warnings:
                _log.warning("%s: %s", self._place, warning)
        return replace(report, warnings=warnings)

    async def _run_until_suspended(self, python: Session) -> None:
        """Run the function until it is suspended or has ended."""
        result = await (self._resume(python, None) if self._state.cid else self._start_function(python))
        while True:
            sent = result.value
            if not (result.ok and isinstance(sent, dict)):
                if not isinstance(result.reason, Shutdown | NodeLost):
                    await self.end(result.reason, result)
                return
            if sent.get("done"):
                last = await self._run_snippet(python, RESULT_SNIPPET, {})
                cancelled = self._cancel_deadline < math.inf and "CancelledError" in last.stderr
                await self.end(Killed() if cancelled else last.reason, last)
                return
            report = self._add_cannot_answer_warnings(PendingWaitsReport.parse(sent))
            task = self._task.with_pending_waits(report, time.time())
            self._last_wait = max(self._last_wait, task.last_wait)
            if len(task.content()) > MAX_TRANSACTION_BYTES // 2:
                raise LimitError(
                    f"the function's open questions exceed {MAX_TRANSACTION_BYTES // 2} bytes: shorten them"
                )
            # A yes to "pay 150?" must not approve the "pay 99999?" that a repeated step asks in its place.
            if (changed := self._task.changed_questions(report)) and not await self._write_function_record(
                replace(task, fence=self._fence),
                [key for number in changed for key in self._answer_keys(number, early=False)],
            ):
                return
            if self._is_cancelled():
                if (
                    self._cancel_deadline < math.inf
                ):  # cleanup is never suspended: it has only the grace period
                    await asyncio.sleep(REPORT_INTERVAL_SECONDS / 4)
            # Answers that have already arrived belong to this step. Otherwise a repeated step could stop
            # earlier than its first attempt did, and make the same calls again with the idempotency keys of
            # the next step.
            elif self._runner.has_answer(self._place, task):
                if not await self._confirm_unsaved_progress(timer_expired=False):
                    return
            elif not report.rests:
                if not await self._store_why_cannot_suspend(report):
                    return
            elif report.until == math.inf and not report.asks:
                await self.end(
                    Trapped(f"deadlock: it has no timer and expects no answer: {', '.join(report.lines)}")
                )
                return
            elif await self._suspend(python, report) or not await self._confirm_unsaved_progress(
                timer_expired=time.time() >= report.until
            ):
                return
            result = await self._resume(python, task)

    def _is_cancelled(self) -> bool:
        return self._runner.is_cancelled(self._place, self._task)

    async def _load_records(self) -> None:
        """Load the function's attempts, source and arguments, and its last saved state."""
        self._runs = read_stored_attempts(await self._worker.read_record(self._attempts_key))
        if (found := await self._worker.read_record(self._place.sibling(DEFINITION_PREFIX))) is not None:
            self._definition = FunctionDefinition.read(found.value)
        if (found := await self._worker.read_record(self._place.sibling(STATE_PREFIX))) is not None:
            self._state = State.read(found.value)
        if (found := await self._worker.read_record(self._unsaved_timers_key)) is not None:
            self._earlier_unsaved_timers = int.from_bytes(found.value)

    async def _confirm_unsaved_progress(self, *, timer_expired: bool) -> bool:
        """Prepare to continue after a wait without a new saved state. Return False if the claim is lost.

        Idempotency keys include the step number, so no later attempt may be suspended for this wait. A later
        attempt finds a stored answer by itself, but its timers start again, so expired timers are counted.
        """
        self._unsaved_timers += timer_expired
        put = {}
        if self._unsaved_timers > self._earlier_unsaved_timers:
            put[self._unsaved_timers_key] = self._unsaved_timers.to_bytes(8)
            self._earlier_unsaved_timers = self._unsaved_timers
        return bool(await self._worker.write_when_possible({str(self._place): self._version}, put))

    async def _start_function(self, python: Session) -> Result:
        given = self._definition
        variables = {
            name for kind in ("values", "capabilities", "grants") for name in given.spec.get(kind) or ()
        }
        if names := [name for name in BUILT_IN_NAMES if name in given.source and name not in variables]:
            await python.import_built_ins(names)
        name = self._task.answer_address_prefix(self._place.key)
        source = BEGIN_SNIPPET.format(source=given.source, name=name, function=given.name)
        return await self._run_snippet(python, source, {"__arguments": list(given.arguments)})

    async def _resume(self, python: Session, task: Function | None) -> Result:
        """Resume the function, and deliver the answers that it was waiting for.

        The waits are taken from `task`, or from the saved state if `task` is None.
        """
        if self._cancel_deadline == math.inf and self._is_cancelled():
            self._cancel_deadline = asyncio.get_running_loop().time() + CANCEL_GRACE_SECONDS
            return await self._run_snippet(python, CANCEL_SNIPPET, {"__answers": {}})
        stored, early = self._runner.answers(self._place, self._task)
        # The record may list the waits of a lost attempt instead of those of the saved state.
        numbers = stored if task is None else set()
        task = task or self._task
        answers = {}
        for number in sorted(numbers | {n for n in task.asks if task.is_answered(n, stored, early)}):
            item = await (
                read_verified_answer(self._worker, self._place, task, self._version, number)
                if number in stored
                else self._worker.read_record(self._answer_key(number, early=True))
            )
            if item is not None:
                answers[number] = plain_data.decode(item.value)
        self._last_wait = max(self._last_wait, 0 if task.runtime else task.last_wait)
        return await self._run_snippet(python, RESUME_SNIPPET, {"__answers": answers})

    def _answer_key(self, number: str, *, early: bool) -> str:
        name = self._place.key
        rest = f"{EARLY_ANSWER_PREFIX}{name}/{self._task.instance_id}" if early else f"{ANSWER_PREFIX}{name}"
        return f"{self._place.queue}{rest}/{number}"

    def _answer_keys(self, number: str, *, early: bool) -> list[str]:
        """Return the keys of an answer and of its `Answerer`, in the order in which to delete them."""
        key = self._answer_key(number, early=early)
        return [key] if early else [key, f"{self._place.sibling(ANSWERER_PREFIX)}/{number}"]

    async def _run_snippet(self, python: Session, source: str, values: dict[str, Any]) -> Result:
        """Run a snippet in the function's interpreter. If it blocks, store the blocking source line.

        Raises `TimeoutError` if the function was cancelled and its grace period has expired.
        """
        loop, deadline = asyncio.get_running_loop(), self._cancel_deadline
        if loop.time() > deadline:
            raise TimeoutError
        running = asyncio.ensure_future(
            python.run(source, values=values, timeout=PRACTICALLY_INFINITE_SECONDS)
        )
        try:
            while not (await asyncio.wait([running], timeout=2 * REPORT_INTERVAL_SECONDS))[0]:
                if self._is_cancelled():
                    deadline = min(deadline, loop.time() + CANCEL_GRACE_SECONDS)
                if loop.time() > deadline:
                    raise TimeoutError
                lines = [place] if (place := python.last_sleep_source_line()) else self._task.lines
                asks = {number: (wait[0], wait[1]) for number, wait in self._task.asks.items()}
                stays = ["a call that has not returned"]
                await self._store_why_cannot_suspend(
                    PendingWaitsReport(asks, self._task.approvals, lines, stays, warnings=self._task.warnings)
                )
            self._add_usage(running.result())
            return running.result()
        finally:
            running.cancel()
            await asyncio.wait([running])

    def _add_usage(self, result: Result) -> None:
        state = self._state
        self._state = replace(
            state,
            stdout=(state.stdout + result.stdout_bytes)[-MAX_OUTPUT_BYTES:],
            stderr=(state.stderr + SLEEP_MARKER.sub(b"", result.stderr_bytes))[-MAX_OUTPUT_BYTES:],
            cpu=state.cpu + result.cpu,
            memory=max(state.memory, result.memory),
        )

    # --- outcomes
    async def _suspend(self, python: Session, report: PendingWaitsReport) -> bool:
        """Save the function's state, retrying on failure. Return False if it must keep running instead.

        The process is kept alive during the retries. Otherwise everything since the last saved state would
        run again, including its side effects.
        """
        if report.until < math.inf and self._unsaved_timers < self._earlier_unsaved_timers:
            stays = ["a timer for which an interrupted attempt could not be suspended"]
            if not await self._store_why_cannot_suspend(replace(report, stays=stays)):
                return True
            return not await self._wait_until_runnable(report, math.inf)
        for attempt in itertools.count():
            try:
                await self._save_session_and_waits(python, report)
            except (NodeLostError, ClosedError):
                raise
            except (WetwareError, OSError) as error:
                if not attempt:
                    _log.warning("%s keeps its process, since it cannot be saved: %s", self._place, error)
                    if not await self._store_why_cannot_suspend(
                        replace(report, stays=[f"its state to be saved ({error})"])
                    ):
                        return True
            else:
                return True
            delay = exponential_delay(attempt, FIRST_RETRY_SECONDS, MAX_RETRY_SECONDS)
            if await self._wait_until_runnable(report, delay):
                return False
        raise AssertionError("unreachable")

    async def _wait_until_runnable(self, report: PendingWaitsReport, seconds: float) -> bool:
        """Wait for the function's timer, an answer or a cancellation. Return False if none comes in time."""
        task = self._task.with_pending_waits(report, time.time())
        deadline = time.time() + seconds
        while time.time() < deadline:
            if (
                time.time() >= report.until
                or self._is_cancelled()
                or self._runner.has_answer(self._place, task)
            ):
                return True
            await asyncio.sleep(REPORT_INTERVAL_SECONDS / 4)
        return False

    async def _save_session_and_waits(self, python: Session, report: PendingWaitsReport) -> None:
        """Save the interpreter session, and record which timers and answers the function is waiting for."""
        cid = str(
            await python.save_provisionally(self._runner.sessions, self._place.account, self._state.cid)
        )
        task = self._task.as_suspended(report, time.time(), self._last_wait)
        state_key, state = (
            self._place.sibling(STATE_PREFIX),
            replace(self._state, cid=cid).content(),
        )
        stored, early = self._runner.answers(self._place, task)
        used = [
            key
            for numbers in (stored, early)
            for number in numbers
            # This includes the count of unsaved timers, whose name is not a number.
            if parse_wait_number(number) <= self._last_wait and number not in task.asks
            for key in self._answer_keys(number, early=numbers is early)
        ]
        put, batch = {str(self._place): task.content(), state_key: state}, MAX_TRANSACTION_KEYS // 2
        put[self._attempts_key] = end_attempt(self._runs, "", time.time()).content()
        try:
            saved = bool(
                await self._worker.write_records({str(self._place): self._version}, put, used[:batch], [cid])
            )
        except LimitError:
            await self._runner.release_saved_state(cid, self._place.account)
            raise
        if not saved:  # unless the response to the write was lost, another node has the function now
            found = await self._worker.read_record(state_key)
            if found is None or found.value != state:
                await self._runner.release_saved_state(cid, self._place.account)
            return
        for first in range(batch, len(used), batch):
            await self._worker.write_records({}, {}, used[first : first + batch])

    async def _store_why_cannot_suspend(self, report: PendingWaitsReport) -> bool:
        """Store the reason why the function cannot be suspended, unless that reason is already stored.

        Returns whether this node still holds the claim on the function.
        """
        self._runner.staying.add(self._place)
        self._runner.wakeup.set()
        task = replace(self._task.with_pending_waits(report, time.time()), fence=self._fence)
        if replace(self._task, fence=self._fence) == task:
            return True
        return await self._write_function_record(task, [])

    async def _write_function_record(self, task: Function, stale_answers: list[str]) -> bool:
        """Write the record of a running function. Return whether this node still holds the claim on it."""
        key = str(self._place)
        write = self._worker.write_when_possible if stale_answers else self._worker.write_records
        try:
            await write({key: self._version}, {key: task.content()}, stale_answers)
        except LimitError as error:  # a full store must not end a function that is running
            _log.warning("cannot record what %s waits for: %s", self._place, error)
            return True
        found = await self._worker.read_record(key)  # the response to the write may have been lost
        if found is None or found.value != task.content():
            return False
        self._task, self._version = task, found.version
        return True

    async def _handle_start_error(self, error: Exception) -> None:
        """Give up the claim on the function so that another node can run it, and record the start error."""
        if self._is_cancelled():
            await self.end(Killed())
            return
        # A saved function holds days of progress: no error of a single node may discard that.
        if classify_start_error(error) is StartError.INVALID and not self._task.turn:
            await self.end(Trapped(str(error)))
            return
        self._runner.postpone(self._place, error, self._check_can_start)
        task = replace(self._task, begun=self._task.begun - 1, holder=0, fence=0)
        put = {str(self._place): task.content(), self._attempts_key: drop_last_attempt(self._runs).content()}
        await self._worker.write_when_possible({str(self._place): self._version}, put)

    async def fail_after_last_attempt(self, holder: int) -> None:
        """Fail the function, because every attempt to run it ended with the loss of its node.

        `holder` is the lease of the last node that ran the function.
        """
        await self._load_records()
        await self.end(NodeLost(current_attempt_node(self._runs) or f"that held lease {holder}"), free=holder)

    async def end(self, reason: ExitReason, result: Result | None = None, *, free: int = 0) -> None:
        """Replace the function's records with its result."""
        place, state = self._place, self._state
        self._runner.ending.add(place)
        whole = replace(
            result or Result(stdout_bytes=b"", stderr_bytes=b"", reason=reason),
            reason=reason,
            stdout_bytes=state.stdout,
            stderr_bytes=state.stderr,
            cpu=state.cpu,
            memory=state.memory,
            seconds=time.time() - self._task.started,
        )
        content, blobs = await pack_result(
            whole,
            None,
            begun=self._task.turn + 1,
            blobs=lambda: blobs_of(self._runner.session(place.account).session),
            name=place.key,
        )
        expect = {str(place): self._version, **({f"{LEASE_HOLDER_PREFIX}{free}": 0} if free else {})}
        gone = [place.sibling(kind) for kind in (FUNCTION_PREFIX, DEFINITION_PREFIX, STATE_PREFIX)]
        gone.append(f"{place.queue}{CANCEL_PREFIX}{place.key}/{self._task.instance_id}")
        last_errors = b"" if result is None else SLEEP_MARKER.sub(b"", result.stderr_bytes)
        error = "" if whole.ok else describe_run_failure(reason, last_errors.decode(errors="replace"))
        if self._traced is not None:
            self._traced.ended(reason, ok=whole.ok)
        runs = mark_lost_attempts(self._runs) if free else end_attempt(self._runs, error, time.time())
        # `results` expects the attempts to precede the result.
        put = {self._attempts_key: runs.content()}
        put[place.sibling(RESULT_PREFIX)] = FunctionOutcome(content, time.time()).content()
        if await self._worker.write_when_possible(expect, put, gone, blobs):
            # No further answers can be written now. If this node dies here, they expire with the result.
            await self._worker.delete_messages(place)
