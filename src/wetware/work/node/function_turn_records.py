"""Reads and writes the records of a durable function during one turn; `function_turn.py` runs its code."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from wetware.errors import LimitError, LocalError
from wetware.kv.core.transaction import MAX_TRANSACTION_KEYS, Space
from wetware.process.reasons import Exited, Limit, NodeLost, Shutdown
from wetware.sandbox.result import Result, replaced
from wetware.services.blobs.client import blobs_of
from wetware.work.core.call_keys import CARRIED_KEYS_PREFIX, CallKeys, CarriedKeys, interrupted_seconds
from wetware.work.core.function_history import FunctionEvent, History, describe_value
from wetware.work.core.functions import (
    ANSWER_PREFIX,
    ANSWER_TIME_PREFIX,
    ANSWERER_PREFIX,
    ATTEMPTS_PREFIX,
    CANCEL_PREFIX,
    DEADLINES_KEY,
    DEFINITION_PREFIX,
    DELIVERED_ANSWERS_KEY,
    EARLY_ANSWER_PREFIX,
    EXECUTION_TIMEOUT,
    FAILED_PREFIX,
    FUNCTION_PREFIX,
    FUNCTIONS_QUEUE,
    HISTORY_PREFIX,
    PREDECESSOR_KEY,
    RESULT_PREFIX,
    STATE_PREFIX,
    UNDONE_KEY,
    UNSAVED_TIMERS_PREFIX,
    Answerer,
    Compensation,
    Function,
    FunctionDefinition,
    FunctionOutcome,
    PendingWaitsReport,
    Predecessor,
    State,
    WaitDeadlines,
    parse_wait_number,
)
from wetware.work.core.records import LEASE_HOLDER_PREFIX, AttemptHistory, RecordKey, ignoring_damage
from wetware.work.function_records import StoredFunction
from wetware.work.job_records import read_result
from wetware.work.node.attempts import (
    current_attempt_node,
    describe_run_failure,
    end_attempt,
    mark_lost_attempts,
    read_stored_attempts,
)
from wetware.work.node.call_journal import CallJournal
from wetware.work.node.function_session import SLEEP_MARKER, Session
from wetware.work.node.inherited_answers import move_inherited_answers
from wetware.work.node.turn_children import TurnChildren
from wetware.work.results import MAX_OUTPUT_BYTES, pack_result

if TYPE_CHECKING:
    from wetware.process.reasons import ExitReason
    from wetware.sandbox.tracing import TracedSpan
    from wetware.work.node.function_runner import FunctionRunner

__all__ = ["TurnRecords"]

_log: Final = logging.getLogger("wetware.jobs")


class TurnRecords:
    """The records of a function that this node has claimed, and the transactions that change them.

    Args:
        runner: the node's runner of functions.
        place: the key of the function's record.
        task: the function's record, as this node wrote it.
        version: the version of that record.

    Attributes:
        journal: the replies to the turn's calls.
    """

    def __init__(self, runner: FunctionRunner, place: RecordKey, task: Function, version: int) -> None:
        self._runner = runner
        self._claimer = runner.claimer
        self._place = place
        self._task = task
        self._fence = task.fence or version
        self._version = version
        self._definition = FunctionDefinition()
        self._state = State()
        self._runs = AttemptHistory()
        self._traced: TracedSpan | None = None
        self._attempts_key = place.sibling(ATTEMPTS_PREFIX)
        self._noted = task.asks  # the open questions that the history has
        self._last_wait = task.waits
        self._history = History.of(None, started=task.started)
        self._history_key = place.sibling(HISTORY_PREFIX)
        # The timers that expired in this turn although the function could have been suspended for them.
        self._unsaved_timers_key = self._answer_key(f"{UNSAVED_TIMERS_PREFIX}{task.turn}", early=True)
        self._unsaved_timers = 0  # in this attempt
        self._earlier_unsaved_timers = 0  # in the attempt that got furthest
        self._deadlines_key = self._answer_key(DEADLINES_KEY, early=True)
        self._deadlines = WaitDeadlines()  # as they are stored
        self._identity = place._replace(key=task.answer_address_prefix(place.key))
        self._keys = CallKeys(self._identity, task.turn, None, 0.0)
        self._undone_by: str | None = None  # see `Compensation.call`; None if that is unknown
        self._delivered: set[int] = set()  # the numbers of the answers that this attempt has received
        self.journal = CallJournal(runner, place, task, self._fence, self._store_warning)
        self._children = TurnChildren(runner, place, self._fence)

    def _carried_keys_key(self, turn: int) -> str:
        return self._answer_key(f"{CARRIED_KEYS_PREFIX}{turn}", early=True)

    def _must_end(self) -> bool:
        return self._runner.must_end(self._place, self._task)

    async def load_records(self) -> None:
        """Load the function's attempts, source and arguments, its last saved state, and its journal."""
        kinds = ATTEMPTS_PREFIX, HISTORY_PREFIX, DEFINITION_PREFIX, STATE_PREFIX
        keys = [
            *map(self._place.sibling, kinds),
            self._unsaved_timers_key,
            self._carried_keys_key(self._task.turn),
            self._deadlines_key,
        ]
        runs, history, given, state, timers, carried, deadlines = await asyncio.gather(
            *map(self._claimer.read_record, keys)
        )
        self._runs = read_stored_attempts(runs)
        self._history = History.of(history.value if history else None, started=self._task.started)
        if given is not None:
            self._definition = FunctionDefinition.read(given.value)
        self._state = self._history.with_unsaved_output(State.read(state.value) if state else State())
        if timers is not None:
            self._earlier_unsaved_timers = int.from_bytes(timers.value)
        if deadlines is not None:
            with ignoring_damage():
                self._deadlines = WaitDeadlines.read(deadlines.value)
        self._keys = CallKeys(
            self._identity,
            self._task.turn,
            carried.value if carried else None,
            interrupted_seconds(self._runs),
        )
        await self.journal.load(self._keys)

    def _note(self, text: str) -> None:
        self._state = replace(self._state, stderr=self._state.stderr + f"{text}\n".encode(errors="replace"))

    def _add_warning(self, text: str) -> None:
        self._history = self._history.with_events(FunctionEvent(time.time(), "warning", text))

    async def _store_warning(self, text: str) -> None:
        """Add a warning to the history, and write that now, because it matters most after a crash."""
        self._add_warning(text)
        with contextlib.suppress(LimitError):  # the end of the turn writes it too
            put = {self._history_key: self._history.content()}
            await self._claimer.write_records({self._attempts_key: self._fence}, put)

    def _describe_unused_replies(self) -> list[FunctionEvent]:
        """Return a warning if an earlier attempt got other outcomes for its calls than this one."""
        if unused := self.journal.unused_calls:
            problem = f"made other calls, and skipped {len(unused)} completed (first {unused[0].call:.30})"
        elif resent := self.journal.resent_calls:
            problem = f"sent a call that it had given up before ({resent[0].call:.30})"
        else:
            return []
        remedy = "use `await checkpoint()` before acting on an input that is not recorded"
        return [FunctionEvent(time.time(), "warning", f"the repeated turn {problem}: {remedy}")]

    def _unused_replies_output(self) -> bytes:
        """Return the warning of `_describe_unused_replies` as a line for `stderr`."""
        lines = [f"warning: {event.text}\n" for event in self._describe_unused_replies()]
        return "".join(lines).encode(errors="replace")

    async def _read_value(self, key: str) -> bytes | None:
        return None if (found := await self._claimer.read_record(key)) is None else found.value

    async def _delete_inherited_messages(self) -> bool:
        """Take over or delete the answers to a previous execution. Return False if the claim is lost."""
        if not self._history.has_predecessor:
            return True
        key, batch = str(self._place), MAX_TRANSACTION_KEYS // 2
        keys = self._runner.inherited_messages(self._place, self._task)
        if not keys:
            return True
        if (
            moved := await move_inherited_answers(self._runner, self._place, self._task, self._version)
        ) is None:
            return False
        keys = [each for each in keys if each not in moved]
        put = await self._report_unused_answers(keys)
        for first in range(0, len(keys), batch):
            if not await self._claimer.write_when_possible(
                {key: self._version}, put, keys[first : first + batch]
            ):
                return False
        return True

    async def _report_unused_answers(self, inherited: list[str]) -> dict[str, bytes]:
        """Name the answers to waits that `continue_as_new` has ended. Return the record that stores this.

        The predecessor could not do it, since an answer may be accepted until the moment it is replaced.
        """
        dropped = []
        for key in inherited:
            if key.endswith(f"/{DELIVERED_ANSWERS_KEY}"):
                delivered = (await self._read_value(key) or b"").decode(errors="replace").split()
                times = key.removesuffix(DELIVERED_ANSWERS_KEY) + ANSWER_TIME_PREFIX  # each answer has one
                accepted = {each.removeprefix(times) for each in inherited if each.startswith(times)}
                dropped += sorted(map(parse_wait_number, accepted.difference(delivered)))
                inherited.remove(key)
                inherited.insert(
                    0, key
                )  # it goes with the first write, or a repeated turn would report again
                break
        if not dropped:
            return {}
        numbers = ", ".join(f"#{number}" for number in dropped)
        warning = f"continue_as_new left accepted answers unused (await each reply before it): {numbers}"
        self._note(f"warning: {warning}")
        self._add_warning(warning)
        history = replace(
            self._history, stdout=self._state.stdout, stderr=self._state.stderr[-MAX_OUTPUT_BYTES:]
        )
        return {self._history_key: history.content()}

    def _note_questions(self, task: Function) -> None:
        """Add the questions that are new in `task` to the history."""
        for number, (to, what, since) in task.asks.items():
            if self._noted.get(number, [])[:2] != [to, what]:
                event = FunctionEvent(since, "question", f"#{number} {what}", to)
                self._history = self._history.with_events(event)
        self._noted = task.asks

    async def _note_answer(self, task: Function, number: str, answer: object) -> float:
        """Add an answer to the history, and return when it was accepted; 0 if that is unknown."""
        self._delivered.add(parse_wait_number(number))
        given_at, answerer = await asyncio.gather(
            self._read_value(self._answer_key(f"{ANSWER_TIME_PREFIX}{number}", early=True)),
            self._read_value(f"{self._place.sibling(ANSWERER_PREFIX)}/{number}"),
        )
        account = "" if task.asks_person(number) else self._place.account
        with contextlib.suppress(LocalError):
            account = Answerer.read(answerer or b"").account
        at = int.from_bytes(given_at[:8]) / 1e9 if given_at else time.time()
        text = f"#{number} {describe_value(answer)}"
        person = str(task.asks[number][0]) if number in task.asks else ""
        self._history = self._history.with_events(FunctionEvent(at, "answer", text, person, account))
        return at if given_at else 0.0

    def _history_after_turn(
        self, outcome: str, *, with_output: bool = False, keeps_journal: bool = False
    ) -> History:
        """Return the history with the end of this turn, and with its output if no other record gets that.

        With `keeps_journal`, a later attempt or turn may still use the stored replies that this one has not.
        """
        warnings = [] if keeps_journal else self._describe_unused_replies()
        event = FunctionEvent(time.time(), "turn", f"turn {self._task.turn + 1}: {outcome}")
        output = self._state if with_output else State()
        return replace(
            self._history.with_events(*warnings, event), stdout=output.stdout, stderr=output.stderr
        )

    async def _confirm_unsaved_progress(self, *, timer_expired: bool) -> bool:
        """Prepare to continue after a wait without a new saved state. Return False if the claim is lost.

        Idempotency keys include the turn number, so no later attempt may be suspended for this wait. A later
        attempt finds a stored answer by itself, but its timers start again, so expired timers are counted.
        """
        self._unsaved_timers += timer_expired
        put = {}
        if self._unsaved_timers > self._earlier_unsaved_timers:
            put[self._unsaved_timers_key] = self._unsaved_timers.to_bytes(8)
            self._earlier_unsaved_timers = self._unsaved_timers
        return bool(await self._claimer.write_when_possible({str(self._place): self._version}, put))

    def _answer_key(self, number: str, *, early: bool) -> str:
        name = self._place.key
        rest = f"{EARLY_ANSWER_PREFIX}{name}/{self._task.instance_id}" if early else f"{ANSWER_PREFIX}{name}"
        return f"{self._place.queue}{rest}/{number}"

    def _answer_keys(self, number: str, *, early: bool) -> list[str]:
        """Return the keys of an answer and of its `Answerer`, in the order in which to delete them."""
        key = self._answer_key(number, early=early)
        return [key] if early else [key, f"{self._place.sibling(ANSWERER_PREFIX)}/{number}"]

    async def _save_session_and_waits(self, python: Session, report: PendingWaitsReport) -> None:
        """Save the interpreter session, and record which timers and answers the function is waiting for."""
        paused_at = time.time()  # its monotonic clock stands from now, however long saving takes
        cid = str(
            await python.save_provisionally(self._runner.sessions, self._place.account, self._state.cid)
        )
        task = self._task.as_suspended(report, time.time(), self._last_wait)
        carried, warning = None, b""
        try:
            carried = self._keys.carried_over(report, paused_at)
        except LimitError as error:
            _log.warning("%s: %s", self._place, error)
            warning = f"warning: {error}\n".encode()
        if carried is None:
            warning += self._unused_replies_output()
        state_key = self._place.sibling(STATE_PREFIX)
        state = replace(self._state, cid=cid, stderr=self._state.stderr + warning).content()
        stored, early = self._runner.answers(self._place, task)
        used = [
            key
            for numbers in (stored, early)
            for number in numbers
            # This includes the unsaved timers and the carried keys, whose names are not numbers.
            if parse_wait_number(wait := number.removeprefix(ANSWER_TIME_PREFIX)) <= self._last_wait
            and wait not in task.asks
            for key in self._answer_keys(number, early=numbers is early)
        ]
        put, batch = {str(self._place): task.content(), state_key: state}, MAX_TRANSACTION_KEYS // 2
        put[self._attempts_key] = end_attempt(self._runs, "", paused_at).content()
        if carried is not None or report.is_backing_off:
            # An empty record continues no sequence, but durable actors keep their receipts while it exists.
            put[self._carried_keys_key(task.turn)] = carried or CarriedKeys().content()
        if report.deadlines:
            put[self._deadlines_key] = WaitDeadlines(report.deadlines).content()
        elif self._deadlines.at:  # even if this node's watch has not seen them yet
            used.insert(0, self._deadlines_key)
        used = [key for key in dict.fromkeys(used) if key not in put]
        put[self._history_key] = self._history_after_turn(
            " at ".join(["suspended", *report.lines[:1]]), keeps_journal=carried is not None
        ).content()
        try:
            saved = bool(
                await self._claimer.write_records({str(self._place): self._version}, put, used[:batch], [cid])
            )
        except LimitError:
            await self._runner.release_saved_state(cid, self._place.account)
            raise
        if not saved:  # unless the response to the write was lost, another node has the function now
            found = await self._claimer.read_record(state_key)
            if found is None or found.value != state:
                await self._runner.release_saved_state(cid, self._place.account)
            return
        for first in range(batch, len(used), batch):
            await self._claimer.write_records({}, {}, used[first : first + batch])
        await self.journal.delete(keep_unused=carried is not None)

    async def _store_why_cannot_suspend(self, report: PendingWaitsReport) -> bool:
        """Store the reason why the function cannot be suspended, unless that reason is already stored.

        Returns whether this node still holds the claim on the function.
        """
        self._runner.staying.add(self._place)
        self._runner.wakeup.set()
        task = replace(self._task.with_pending_waits(report, time.time()), fence=self._fence)
        if replace(self._task, fence=self._fence) == task and report.deadlines == self._deadlines.at:
            return True
        return await self._write_function_record(task, report, [])

    async def _write_function_record(
        self, task: Function, report: PendingWaitsReport, stale_answers: list[str]
    ) -> bool:
        """Write the record of a running function. Return whether this node still holds the claim on it."""
        key = str(self._place)
        write = self._claimer.write_when_possible if stale_answers else self._claimer.write_records
        deadlines = WaitDeadlines(report.deadlines)
        try:
            put = {key: task.content(), self._history_key: self._history.content()}
            if deadlines != self._deadlines:
                put[self._deadlines_key] = deadlines.content()
            await write({key: self._version}, put, stale_answers)
        except LimitError as error:  # a full store must not end a function that is running
            _log.warning("cannot record what %s waits for: %s", self._place, error)
            return True
        found = await self._claimer.read_record(key)  # the response to the write may have been lost
        if found is None or found.value != task.content():
            return False
        self._task, self._version = task, found.version
        self._deadlines = deadlines
        return True

    async def _start_successor(self, arguments: list[object]) -> bool:
        """Try to replace this execution. Return False if this node still holds the claim on it."""
        place = self._place
        # The account's own handle charges the arguments to its quota, and checks its right to the blobs.
        store = self._runner.session(place.account).work.narrowed(f"{FUNCTIONS_QUEUE}/")
        stored = await StoredFunction.read(store, place.key)
        if stored is None or stored.versions[f"{FUNCTION_PREFIX}{place.key}"] != self._version:
            return True
        history = self._history_after_turn("continued as new", with_output=True)
        history = replace(history, stderr=history.stderr + self._unused_replies_output())
        runs = end_attempt(self._runs, "", time.time())
        self._runner.ending.add(place)
        now, early = time.time(), f"{EARLY_ANSWER_PREFIX}{place.key}"
        own, successor = self._task.instance_id, Function(started=now).instance_id
        more = {
            f"{early}/{own}/{DELIVERED_ANSWERS_KEY}": " ".join(map(str, sorted(self._delivered))).encode(),
            f"{early}/{successor}/{PREDECESSOR_KEY}": Predecessor(own, self._last_wait).content(),
        }
        return await stored.start_successor(store, now, history, runs, arguments, more)

    async def _hand_over(self, lost: ExitReason | None = None) -> None:
        """Store the output of a turn that a shutdown or a `lost` worker has ended, and let it be repeated."""
        # A shutdown does not count, but a first turn must keep its `has_run`, or it would get no cleanup.
        begun = self._task.begun if lost else max(self._task.begun - 1, 0 if self._task.turn else 1)
        error = str(lost or Shutdown())
        task = replace(self._task, begun=begun, holder=0, fence=0, stays=[])
        history = self._history_after_turn(error, with_output=True, keeps_journal=True)
        put = {
            str(self._place): task.content(),
            self._attempts_key: end_attempt(self._runs, error, time.time()).content(),
            self._history_key: history.content(),
        }
        await self._claimer.write_when_possible({str(self._place): self._version}, put)

    async def fail_after_last_attempt(self, holder: int) -> None:
        """Fail the function, because every attempt to run it ended with the loss of its node.

        `holder` is the lease of the last node that ran the function.
        """
        await self.load_records()
        await self.end(NodeLost(current_attempt_node(self._runs) or f"that held lease {holder}"), free=holder)

    async def end(self, reason: ExitReason, result: Result | None = None, *, free: int = 0) -> None:
        """Replace the function's record with its result, and keep what `retry` and `restart` need."""
        place, state, is_final = self._place, self._state, self._must_end()
        if is_final and not self._runner.is_cancelled(place, self._task):
            timeout = self._definition.timeout
            reason = Limit(EXECUTION_TIMEOUT, None, timeout if 0 < timeout < 1e11 else None)
        # A function that has returned before its `CancelledError` has escaped its cancellation.
        if self.journal.is_cleanup or (is_final and reason != Exited(0)):
            await self._children.cancel()
        self._runner.ending.add(place)
        whole = replaced(
            result or Result(stdout_bytes=b"", stderr_bytes=b"", reason=reason),
            reason=reason,
            stdout_bytes=state.stdout,
            stderr_bytes=state.stderr + (b"" if result is None else self._unused_replies_output()),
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
            account=place.account,
        )
        expect = {str(place): self._version, **({f"{LEASE_HOLDER_PREFIX}{free}": 0} if free else {})}
        gone = [str(place), f"{place.queue}{CANCEL_PREFIX}{place.key}/{self._task.instance_id}"]
        last_errors = b"" if result is None else SLEEP_MARKER.sub(b"", result.stderr_bytes)
        error = "" if whole.ok else describe_run_failure(reason, last_errors.decode(errors="replace"))
        if self._traced is not None:
            self._traced.ended(reason, ok=whole.ok)
        is_at_end = result is not None  # a function that was stopped may not have reached its stored replies
        runs = mark_lost_attempts(self._runs) if free else end_attempt(self._runs, error, time.time())
        may_retry = not (is_final or read_result("", 0, content).ok)
        # `results` expects the attempts to precede the result.
        put = {self._attempts_key: replace(runs, uses_frames=runs.uses_frames and may_retry).content()}
        history = replace(
            self._history_after_turn(error or "returned", keeps_journal=not is_at_end), ended=time.time()
        )
        put[place.sibling(RESULT_PREFIX)] = FunctionOutcome(content, history.ended).content()
        kept = {self._history_key: history.content()}
        if may_retry:
            kept[place.sibling(FAILED_PREFIX)] = self._task.content()
            if self._undone_by is not None:
                key = self._answer_key(UNDONE_KEY, early=True)
                kept[key] = Compensation(history.ended, self._undone_by).content()
        dropped = [] if may_retry else [place.sibling(STATE_PREFIX), place.sibling(FAILED_PREFIX)]
        try:
            written = await self._claimer.write_records(
                expect, kept | put, gone + dropped, blobs, space=Space.SIGNAL
            )
        except LimitError as full:  # what is kept must not take the space that other work needs to start
            _log.warning("%s ends without keeping its arguments and state: %s", place, full)
            gone += map(place.sibling, (DEFINITION_PREFIX, STATE_PREFIX, FAILED_PREFIX, HISTORY_PREFIX))
            written, may_retry = await self._claimer.write_when_possible(expect, put, gone, blobs), False
        if written and may_retry:  # `retry` calls again: the cause may have been outside the function
            await self.journal.delete(has_failed=True)
        if written and not may_retry:
            # No further answers can be written now. If this node dies here, they expire with the result.
            await self._claimer.delete_messages(place)
