"""Runs a durable function from its saved state until it is suspended again or returns (one *turn*).

`work/core/functions.py` defines what a turn commits.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import logging
import math
import time
from dataclasses import replace
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, Final, cast

from wetware.base.backoff import exponential_delay
from wetware.base.guest_protocol.function_protocol import (
    ANSWER_TIMES,
    CHECKPOINT_OUTCOME,
    KEEPS_RETRY_KEYS,
    NEXT_REPLY_TIME,
    POLL_TIME,
    TAPE_STATUS,
    UNDONE_BY,
)
from wetware.base.steps import in_steps
from wetware.base.typed_values.envelope import opened
from wetware.base.uninterrupted import uninterrupted
from wetware.base.values.plain_steps import decoding
from wetware.errors import BrokenError, ClosedError, LimitError, NodeLostError, WetwareError
from wetware.kv.core.transaction import MAX_TRANSACTION_BYTES
from wetware.kv.named_blobs import RELEASE_DELAY_SECONDS
from wetware.process.reasons import Killed, NodeLost, Shutdown, Trapped, is_worker_lost
from wetware.sandbox.result import replaced
from wetware.sandbox.result_values import plain_field
from wetware.services.outbound.grants import NETWORK_GRANT_NAMES
from wetware.spawn.options import Kind, Options, Role, changed, with_role
from wetware.wasm.limits import Limits
from wetware.work.core.call_journal import MAX_LABEL_LENGTH
from wetware.work.core.call_keys import interrupted_seconds
from wetware.work.core.function_history import Origin
from wetware.work.core.functions import (
    BUILT_IN_NAMES,
    DIGEST_PREFIX,
    ORIGIN_PREFIX,
    Function,
    PendingWaitsReport,
    parse_wait_number,
)
from wetware.work.core.waiting import RunsElsewhereError, StartError, classify_start_error
from wetware.work.node.account_node import AccountSpawner
from wetware.work.node.attempts import (
    drop_last_attempt,
    seconds_since_last_success,
)
from wetware.work.node.function_cancellation import CATCH_UP_SNIPPET, Cancellation, Phase
from wetware.work.node.function_session import PRACTICALLY_INFINITE_SECONDS, SLEEP_MARKER, Session
from wetware.work.node.function_tape import FunctionTape
from wetware.work.node.function_tracebacks import with_user_frames
from wetware.work.node.function_turn_records import TurnRecords
from wetware.work.node.function_volumes import bind_function
from wetware.work.node.journaled_http import JournaledHttp
from wetware.work.node.names import probe_capacity, resolve_spec
from wetware.work.node.repeatable_calls import function_claim
from wetware.work.node.verified_answers import read_verified_answer
from wetware.work.results import MAX_OUTPUT_BYTES
from wetware.work.stored_spec import read_stored_spec
from wetware.work.stored_values import for_function, for_program
from wetware.work.trace_links import task_span

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.capnp.client import Client
    from wetware.process.reasons import ExitReason
    from wetware.sandbox.result import Result
    from wetware.services.tcp.guest_network import GuestNetwork
    from wetware.work.node.names import AccountSession

__all__ = ["MAX_ATTEMPTS_PER_TURN", "FunctionTurn"]

REPORT_INTERVAL_SECONDS: Final = 1.0
"""How often a function that cannot be suspended receives new answers and reports what blocks it."""
CANCEL_GRACE_SECONDS: Final = 10.0
"""How long a cancelled function may run its `finally` blocks, not counting its waits for calls."""
MAX_ATTEMPTS_PER_TURN: Final = 10
"""The maximum number of attempts at one turn.

Without a limit, a function that crashes its node would crash every node in turn.
"""
FIRST_RETRY_SECONDS: Final = 1.0
MAX_RETRY_SECONDS: Final = 60.0
# These snippets bind no global names, which belong to the user. They also work in sessions of older nodes.
_GUEST_MODULE: Final = "__import__('wetware.guest.functions').guest.functions"
START_TAPE_SNIPPET: Final = f"{_GUEST_MODULE}.__dict__.get('start_tape', (lambda: None))()"
BEGIN_SNIPPET: Final = (
    f"{{source}}\nawait {_GUEST_MODULE}.begin({{name!r}}, {{function}}, __arguments, {{{{}}}}, "
    f"{REPORT_INTERVAL_SECONDS})"
)
RESUME_SNIPPET: Final = f"await {_GUEST_MODULE}.go_on(__answers, {REPORT_INTERVAL_SECONDS})"
CANCEL_SNIPPET: Final = f"{_GUEST_MODULE}._mine().task.cancel()\n{RESUME_SNIPPET}"
RESULT_SNIPPET: Final = f"{_GUEST_MODULE}.result()"
LAST_WAIT_SNIPPET: Final = f"{_GUEST_MODULE}._mine()._count"
_PASSED_WITHOUT_SAVING: Final = "an interrupted attempt at this turn could not be saved here either"

_log: Final = logging.getLogger("wetware.jobs")


class _JournalError(Exception):
    """The journal has found that the function must fail."""


class FunctionTurn(TurnRecords):
    """One turn of a durable function, from resuming until it is suspended or returns."""

    _cancellation: Cancellation
    _spawner: AccountSpawner
    _checkpoint_problem = ""  # why the requested checkpoint was not saved, until the function has been told
    _has_failed_to_save = False  # the history gets one warning for each turn
    _next_reply_time: float | None = None  # the journal's, at the start of the previous snippet
    _holds_timers_until = 0.0  # by the clock of the event loop

    async def run(self) -> None:
        """Run the function until it is suspended or ends.

        Raises `WetwareError` if the function has failed and no result was written.
        """
        self._cancellation = Cancellation(self.journal, interrupted_seconds(self._runs), CANCEL_GRACE_SECONDS)
        with task_span(self._place, self._runs) as traced:
            self._traced = traced
            try:
                await self._run_turn()
            finally:
                self._traced = None  # `end` may still be called, after the span has ended

    async def _run_turn(self) -> None:
        if not await self._delete_inherited_messages():
            return
        if not self._unclaimed_task.has_run and self._must_end():
            await self.end(Killed())
            return
        async with contextlib.AsyncExitStack() as stack:
            try:
                python = await stack.enter_async_context(await self._create_interpreter())
            except NodeLostError:
                raise
            except (WetwareError, OSError) as error:  # none of the function's code has run
                await self.handle_start_error(error)
                return
            stack.callback(self.journal.close)
            self._runner.on_task_started(self._place)
            try:
                await self._run_until_suspended(python)
            except TimeoutError:  # it has outlived the grace period of its cancellation
                self._note_cut_off()
                await self.end(Killed())
            except _JournalError as error:
                self._note(str(error))
                await self.end(Trapped(str(error)))
            except ClosedError as error:  # its process has ended between two snippets
                await self._end_or_hand_over(python.ended or Trapped(str(error)))

    @property
    def _unclaimed_task(self) -> Function:
        """The function's record without this attempt, but with one that format 13 has not counted."""
        begun = max(self._task.begun - 1, int(bool(interrupted_seconds(self._runs))))
        return replace(self._task, begun=begun)

    def _note_cut_off(self) -> None:
        self._note_incomplete_cleanup(
            f"the function was stopped, since its {CANCEL_GRACE_SECONDS:g} s for cleanup were over"
        )

    def _note_incomplete_cleanup(self, text: str) -> None:
        self._note(text)
        self._add_warning(text)

    async def _end_or_hand_over(self, reason: ExitReason, result: Result | None = None) -> None:
        if is_worker_lost(reason) and self._task.begun < MAX_ATTEMPTS_PER_TURN:
            await self._hand_over(lost=reason)
        elif not isinstance(reason, Shutdown | NodeLost):
            await self.end(reason, result)
        elif self._runner.stopping.is_set():
            await self._hand_over()

    async def _hand_over_after_calls(self) -> None:
        """Give up a turn whose call this stopping node will not send, once its other calls are stored.

        If the function kept running, its timeouts would expire, and it would take the stop for a failure.
        """
        self.journal.close()
        while self.journal.in_progress and not self._runner.stopping.is_set():
            await asyncio.wait(self.journal.in_progress, timeout=REPORT_INTERVAL_SECONDS / 4)
        await self._hand_over()

    @cached_property
    def _options(self) -> Options:
        return read_stored_spec(self._definition.spec, Kind.FUNCTION)

    @cached_property
    def _tape(self) -> FunctionTape:
        return FunctionTape(
            self.journal, self._runner.secrets, str(self._identity), self._is_cancelled_by_tape
        )

    async def _start_tape(self, python: Session) -> None:
        """Let the guest record and replay its inputs. An interpreter of 0.5.0 or earlier cannot."""
        dirs = cast("Mapping[str, object]", self._options.dirs or {})
        self._tape.volumes = [path for path, given in dirs.items() if not isinstance(given, dict)]
        # The connection must open on the function's loop. A resumed function has one, which must not run yet.
        opening = "" if self._state.cid else "await __import__('asyncio').sleep(0)\n"
        result = await python.prepare(opening + START_TAPE_SNIPPET)
        if not self.journal.has_tape:
            return
        if not result.ok and python.ended is None:
            raise _JournalError(f"the turn's recorded inputs cannot be read: {result.stderr[-200:]}")
        if not self._tape.was_stopped:  # the tape has these timers
            self._earlier_unsaved_timers = 0
        if (network := cast("GuestNetwork | None", self._spawner.process.fiber.network)) is not None:
            network.journal = JournaledHttp(self.journal, self._tape, self._task.turn)

    @property
    def _cancels_by_tape(self) -> bool:
        return self.journal.has_tape and not self._tape.was_stopped

    async def _is_cancelled_by_tape(self) -> bool:
        """Return whether the guest must deliver a cancellation, and start the time that it has for that."""
        if not (self._cancels_by_tape and self._must_end()):
            return False
        if self._cancellation.phase is Phase.RUNNING:
            self._cancellation.start_catching_up(holds_calls=False)
        is_due = self._tape.replay_ended.is_set() and not self._tape.delays_cancellation
        if self._cancellation.phase is Phase.CATCHING_UP and is_due:
            await self._start_cleanup()
        return True

    async def _start_cleanup(self) -> None:
        self._cancellation.start_cleanup()
        with self.journal.waiting_for_reply(is_awaited=False):  # which extends the time for cleanup
            await self._children.cancel()

    async def _resolve_session_and_spec(self) -> tuple[AccountSession, Options]:
        """Return the account's session and the options of the function's interpreter."""
        place, runner = self._place, self._runner
        self._claimer.check_placement(self._definition.where)
        if self._must_end():  # its claim may have skipped this check
            await bind_function(runner.bindings, self._claimer, place, self._task)
        node = runner.session(place.account)
        given = self._options.without(with_role(Role.AT_CREATION) if self._state.cid else ())
        if self._claimer.admission is not None:
            # Only the memory: the deadline of a run does not apply to a function.
            memory = self._claimer.admission.check_grants(place.account, given).memory
            if memory < (asked := Limits.of(given.limits)).memory:
                given = changed(given, limits=replace(asked, memory=memory))
        claim = function_claim(place, self._fence, self._task)
        spec = await resolve_spec(
            node,
            given,
            self._keys.next_key,
            repeats=True,
            journal=self.journal,
            claim=claim,
            children=self._children,
            tape=self._tape,
        )
        if given.network and self._cancellation.is_repeated_turn:
            held = dict(spec.capabilities or {})
            for name in held.keys() & NETWORK_GRANT_NAMES:
                held[name] = self._cancellation.network_gate.wrap(cast("Client", held[name]))
            spec = changed(spec, capabilities=held)
        return node, spec

    async def _create_interpreter(self) -> Session:
        node, spec = await self._resolve_session_and_spec()
        self._spawner = AccountSpawner(
            node,
            self._runner.sessions,
            self._place.account,
            lambda: seconds_since_last_success(self._runs, time.time()),
        )
        # A saved state has its secret, but its subprocesses need the seed too.
        seed = await self._runner.hash_seeds.variables(str(self._place))
        spec = changed(spec, env={**(spec.env or {}), **seed})
        return Session(self._spawner, spec, self._state.cid or None)

    async def _check_can_start(self) -> None:
        """Check that a postponed function could start on this node, without resuming it.

        Resuming could run the function's code even though this node has not claimed the function.
        """
        if self._runner.can_end_anywhere(self._place, self._unclaimed_task):  # which needs no process
            return
        node, spec = await self._resolve_session_and_spec()
        if self._state.cid:
            await AccountSpawner(node, self._runner.sessions, self._place.account).find(self._state.cid)
        await probe_capacity(node, spec)

    def _add_cannot_answer_warnings(self, report: PendingWaitsReport) -> PendingWaitsReport:
        """Add a warning to the report for each person whom the function has asked, but who may not answer."""
        admission, account = self._claimer.admission, self._place.account
        if admission is None:
            return report
        # One text for all causes, so that a tenant cannot find out the names of other tenants.
        warnings = [
            f"node {self._claimer.name} knows no account {person[:100]!r} that may answer this function: "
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
        await self._start_tape(python)
        self._next_reply_time = self.journal.next_reply_time
        # A turn that makes other calls never reaches its stored replies, and still needs its timeouts.
        self._holds_timers_until = asyncio.get_running_loop().time() + interrupted_seconds(self._runs)
        result = await (self._resume(python, None) if self._state.cid else self._start_function(python))
        while True:
            if self.journal.held_calls and self._claimer.is_draining:
                await self._hand_over_after_calls()
                return
            sent = plain_field(result)
            if not (result.ok and isinstance(sent, dict)):
                # The value is the runtime's report, not what the function returned.
                await self._end_or_hand_over(result.reason, replaced(result, value=None))
                return
            if sent.get("done"):
                if isinstance(call := sent.get(UNDONE_BY), str) or self.journal.is_empty:
                    self._undone_by = call[:MAX_LABEL_LENGTH] if isinstance(call, str) else ""
                last = await self._run_snippet(python, RESULT_SNIPPET, {})
                self._note_calls_without_cleanup()
                cancelled = self._cancellation.phase is Phase.CLEANING_UP and "CancelledError" in last.stderr
                if last.ok and isinstance(sent.get("successor"), list):
                    await self._continue_as_new(python, sent["successor"])
                else:
                    await self._end_or_hand_over(Killed() if cancelled else last.reason, last)
                return
            report = self._add_cannot_answer_warnings(PendingWaitsReport.parse(sent))
            # A false claim gains no more time for cleanup than a call that never returns.
            self.journal.set_backing_off(is_backing_off=report.is_backing_off)
            task = self._task.with_pending_waits(report, time.time())
            self._last_wait = max(self._last_wait, task.last_wait, report.last_wait)
            if len(task.content()) > MAX_TRANSACTION_BYTES // 2:
                raise LimitError(
                    f"the function's open questions exceed {MAX_TRANSACTION_BYTES // 2} bytes: shorten them"
                )
            self._note_questions(task)
            # A yes to "pay 150?" must not approve the "pay 99999?" that a repeated turn asks in its place.
            if (changed := self._task.changed_questions(report)) and not await self._write_function_record(
                replace(task, fence=self._fence),
                report,
                [key for number in changed for key in self._answer_keys(number, early=False)],
            ):
                return
            if self._must_end():
                await self._continue_cancellation(report, task)
            # Answers that have already arrived belong to this turn. Otherwise a repeated turn could stop
            # earlier than its first attempt did, and make the same calls again with the idempotency keys of
            # the next turn.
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

    async def _catch_up_if_cancelled(self, python: Session, *, has_run: bool) -> None:
        """Let a cancelled function catch up, if it is behind an interrupted attempt."""
        cancellation = self._cancellation
        if (
            await self._is_cancelled_by_tape()
            or cancellation.phase is not Phase.RUNNING
            or not self._must_end()
        ):
            return
        if not cancellation.must_catch_up(has_run=has_run):
            return
        if self._options.network:
            # Before the requests are held: a resumed process first opens its idle connections again.
            await python.prepare(CATCH_UP_SNIPPET)
            network = cast("GuestNetwork", self._spawner.process.fiber.network)
            network.must_cancel = cancellation.on_blocking_request
        cancellation.start_catching_up()

    async def _continue_cancellation(self, report: PendingWaitsReport, task: Function) -> None:
        """Handle the report of a cancelled function. That is never suspended: its time is limited."""
        cancellation = self._cancellation
        if cancellation.phase is Phase.RUNNING:
            return
        idle_seconds = report.until - time.time() if report.rests else 0.0
        has_answer = self._runner.has_answer(self._place, task)
        if cancellation.phase is Phase.CLEANING_UP:
            await self._children.cancel()  # in case a blocking request has started the cleanup
            self._children.may_show_ends.set()
            if report.is_checkpoint:
                self._checkpoint_problem = "it was cancelled, and cleanup is never saved"
        elif self._cancels_by_tape:
            return
        # An earlier attempt can only have passed this checkpoint if it has failed there.
        elif report.is_checkpoint and self.journal.is_behind:
            self._checkpoint_problem = _PASSED_WITHOUT_SAVING
        elif cancellation.has_caught_up(idle_seconds=idle_seconds, has_answer=has_answer):
            cancellation.stop_catching_up()
            return
        await asyncio.sleep(REPORT_INTERVAL_SECONDS / 4)

    def _note_calls_without_cleanup(self) -> None:
        if self._cancellation.phase is Phase.CLEANING_UP and (unused := self.journal.unused_calls):
            self._note_incomplete_cleanup(
                f"warning: the cleanup ran without {len(unused)} completed calls of an interrupted turn, "
                f"first {unused[0].call}: check whether their effects must be undone"
            )

    async def _start_function(self, python: Session) -> Result:
        await self._catch_up_if_cancelled(python, has_run=False)
        given, options = self._definition, self._options
        variables = {*(options.values or ()), *(options.capabilities or ()), *(options.grants or ())}
        if names := [name for name in BUILT_IN_NAMES if name in given.source and name not in variables]:
            await python.import_built_ins(names)
        name = self._task.answer_address_prefix(self._place.key)
        source = BEGIN_SNIPPET.format(source=given.source, name=name, function=given.name)
        arguments = for_function(given.arguments, typed=bool(options.typed))
        return await self._run_snippet(python, source, {"__arguments": arguments})

    async def _resume(self, python: Session, task: Function | None) -> Result:
        """Resume the function, and deliver the answers that it was waiting for.

        The waits are taken from `task`, or from the saved state if `task` is None.
        """
        answers: dict[str, object] = {KEEPS_RETRY_KEYS: True}
        await self._catch_up_if_cancelled(python, has_run=task is not None)
        if self.journal.has_tape:
            answers[TAPE_STATUS] = await self._tape.status()
        is_due = self._cancellation.phase in (Phase.RUNNING, Phase.CAUGHT_UP) and self._must_end()
        if is_due and not self._cancels_by_tape:
            await self._start_cleanup()
            if task is None:
                await self.journal.mark_cancelled_at_start()
            return await self._run_snippet(python, CANCEL_SNIPPET, {"__answers": answers})
        if self._checkpoint_problem:
            answers[CHECKPOINT_OUTCOME] = self._checkpoint_problem
            self._checkpoint_problem = ""
        # One snippet late, or a timer could overtake a reply that has only just left the journal.
        next_reply_time, self._next_reply_time = self._next_reply_time, self.journal.next_reply_time
        if next_reply_time is not None and asyncio.get_running_loop().time() < self._holds_timers_until:
            answers[NEXT_REPLY_TIME] = next_reply_time
        times: dict[str, float] = {}
        answers[ANSWER_TIMES] = times
        answers[POLL_TIME] = time.time()
        stored, early = self._runner.answers(self._place, self._task)
        # The record may list the waits of a lost attempt instead of those of the saved state.
        numbers = stored if task is None else set()
        task = task or self._task
        for number in sorted(numbers | {n for n in task.asks if task.is_answered(n, stored, early)}):
            item = await (
                read_verified_answer(self._claimer, self._place, task, self._version, number)
                if number in stored
                else self._claimer.read_record(self._answer_key(number, early=True))
            )
            if item is not None:
                answer = await in_steps(decoding(item.value), len(item.value), None, self._place.account)
                answers[number] = for_program(answer, typed=bool(self._options.typed))
                times[number] = await self._note_answer(task, number, opened(answer).plain)
        return await self._run_snippet(python, RESUME_SNIPPET, {"__answers": answers})

    async def _run_snippet(self, python: Session, source: str, values: dict[str, Any]) -> Result:
        """Run a snippet in the function's interpreter. If it blocks, store the blocking source line.

        Raises `TimeoutError` if the function was cancelled and its grace period has expired.
        """
        loop = asyncio.get_running_loop()
        blocked_until = math.inf  # for a function that never lets its cancellation be delivered
        if loop.time() > self._cancellation.deadline:
            raise TimeoutError
        running = asyncio.ensure_future(
            python.run(source, values=values, timeout=PRACTICALLY_INFINITE_SECONDS)
        )
        stopping = asyncio.ensure_future(self._runner.stopping.wait())
        wait = partial(asyncio.wait, timeout=2 * REPORT_INTERVAL_SECONDS, return_when=asyncio.FIRST_COMPLETED)
        try:
            events: list[asyncio.Future[Any]] = [running, stopping, self.journal.failure]
            while running not in (await wait(events))[0]:
                if self.journal.failure.done():
                    break
                if stopping.done():
                    await python.kill(Shutdown())
                    break
                if self._must_end():
                    blocked_until = min(blocked_until, loop.time() + CANCEL_GRACE_SECONDS)
                deadline = (
                    blocked_until
                    if self._cancellation.phase is Phase.RUNNING
                    else self._cancellation.deadline
                )
                if loop.time() > deadline:
                    await python.kill(Killed())
                    await self._add_usage(await running)
                    raise TimeoutError
                lines = [place] if (place := python.last_sleep_source_line()) else self._task.lines
                asks = {number: (wait[0], wait[1]) for number, wait in self._task.asks.items()}
                stays = ["a call that has not returned"]
                report = PendingWaitsReport(
                    asks, self._task.approvals, lines, stays, warnings=self._task.warnings
                )
                await self._store_why_cannot_suspend(replace(report, deadlines=self._deadlines.at))
            if self.journal.failure.done():
                await python.kill(Killed())
            await self._add_usage(await running)
            if self.journal.failure.done():
                raise _JournalError(self.journal.failure.result())
            return running.result()
        finally:
            stopping.cancel()
            if not running.done():
                # This node has lost the function. Cancelling only the snippet would interrupt it, and so run
                # its compensation, although another attempt continues it.
                self.journal.close()
                await uninterrupted(python.kill(Killed()))
            running.cancel()
            await asyncio.wait([running, stopping])

    async def _add_usage(self, result: Result) -> None:
        state, stderr = self._state, SLEEP_MARKER.sub(b"", result.stderr_bytes)[-MAX_OUTPUT_BYTES:]
        if b'File "' in stderr:
            stored = [
                await self._read_value(self._place.sibling(kind)) for kind in (ORIGIN_PREFIX, DIGEST_PREFIX)
            ]
            origin = Origin.of(*stored) or Origin()
            stderr = with_user_frames(stderr, origin.file or f"<{self._definition.name:.100}>", origin.offset)
        self._state = replace(
            state,
            stdout=(state.stdout + result.stdout_bytes)[-MAX_OUTPUT_BYTES:],
            stderr=(state.stderr + stderr)[-MAX_OUTPUT_BYTES:],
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
            if report.is_checkpoint:
                self._checkpoint_problem = _PASSED_WITHOUT_SAVING
                return False
            stays = ["a timer for which an interrupted attempt could not be suspended"]
            if not await self._store_why_cannot_suspend(replace(report, stays=stays)):
                return True
            return not await self._wait_until_runnable(report, math.inf)
        expects_space_until = 0.0  # deleted blobs count for a while longer
        for attempt in itertools.count():
            try:
                await self._save_session_and_waits(python, report)
            except NodeLostError, ClosedError:
                raise
            except (WetwareError, OSError) as error:
                if not self._has_failed_to_save:
                    self._has_failed_to_save = True
                    await self._store_warning(f"cannot save the function: {error}")
                if isinstance(error, LimitError) and await self.journal.make_space(blobs_only=True):
                    expects_space_until = time.monotonic() + 2 * RELEASE_DELAY_SECONDS
                may_wait = not (self._must_end() or self._runner.stopping.is_set())
                if report.is_checkpoint and not (may_wait and time.monotonic() < expects_space_until):
                    self._checkpoint_problem = str(error)
                    return False
                if not attempt:
                    _log.warning("%s keeps its process, since it cannot be saved: %s", self._place, error)
                    if not await self._store_why_cannot_suspend(
                        replace(report, stays=[f"its state to be saved ({error})"])
                    ):
                        return True
            else:
                return True
            if report.is_checkpoint:
                await asyncio.sleep(FIRST_RETRY_SECONDS)
                continue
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
                or self._must_end()
                or self._runner.stopping.is_set()
                or self._runner.has_answer(self._place, task)
            ):
                return True
            await asyncio.sleep(REPORT_INTERVAL_SECONDS / 4)
        return False

    async def _continue_as_new(self, python: Session, arguments: list[object]) -> None:
        """Replace this execution with its successor, waiting if there is no space for that."""
        counted = await self._run_snippet(python, LAST_WAIT_SNIPPET, {})
        if not counted.ok:  # with a guess, the successor could get an answer that was meant for another wait
            await self._end_or_hand_over(counted.reason, counted)
            return
        self._last_wait = max(self._last_wait, parse_wait_number(f"{plain_field(counted)!s:.10}"))
        for attempt in itertools.count():
            if self._must_end():
                await self.end(Killed())
                return
            try:
                if await self._start_successor(arguments):
                    return
            except (BrokenError, ClosedError, LimitError) as error:
                if isinstance(error, LimitError) and error.limit == "work-bytes":
                    raise
                if isinstance(error, LimitError):  # the journal itself may be what fills the quota
                    await self.journal.make_space(blobs_only=False)
                stays = [f"its successor to be stored ({error})"]
                if not attempt and not await self._store_why_cannot_suspend(PendingWaitsReport(stays=stays)):
                    return
            if self._runner.stopping.is_set():
                await self._hand_over()
                return
            delay = exponential_delay(attempt, FIRST_RETRY_SECONDS, MAX_RETRY_SECONDS)
            await self._wait_until_runnable(PendingWaitsReport(), delay)

    async def handle_start_error(self, error: Exception) -> None:
        """Give up the claim on the function so that another node can run it, and record the start error."""
        is_invalid = classify_start_error(error) is StartError.INVALID
        may_skip_cleanup = is_invalid or self._runner.can_end_anywhere(self._place, self._unclaimed_task)
        if self._must_end() and may_skip_cleanup and not isinstance(error, RunsElsewhereError):
            if self._unclaimed_task.has_run:
                self._note_incomplete_cleanup(
                    f"the function was stopped without cleanup, since it could not resume: {error}"
                )
            await self.end(Killed())
            return
        # A saved function holds days of progress: no error of a single node may discard that.
        if is_invalid and not self._task.turn:
            await self.end(Trapped(str(error)))
            return
        self._runner.postpone(self._place, error, self._check_can_start)
        task = replace(self._task, begun=self._task.begun - 1, holder=0, fence=0)
        runs = replace(drop_last_attempt(self._runs), uses_frames=self._runs.uses_frames and task.has_run)
        put = {str(self._place): task.content(), self._attempts_key: runs.content()}
        await self._claimer.write_when_possible({str(self._place): self._version}, put)
