"""One turn of a durable function: from its saved state to the next one, or to its end.

What counts of it is decided by the records (`work/core/functions.py`).
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import logging
import math
import re
import time
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from wetware.base import plain_data
from wetware.base.backoff import exponential
from wetware.errors import ClosedError, LimitError, NodeLostError, WetwareError
from wetware.kv.core.transaction import MAX_KEYS, MAX_TRANSACTION
from wetware.process.reasons import Killed, NodeLost, Shutdown, Trapped
from wetware.sandbox.interpreter import NEW_SESSION_ARGUMENTS, Interpreter
from wetware.sandbox.result import Result
from wetware.services.blobs.client import blobs_of
from wetware.wasm.limits import Limits
from wetware.work.core.functions import (
    ANSWER,
    BUILT_IN,
    CANCEL,
    EARLY,
    ENDED,
    FUNCTION,
    GIVEN,
    STATE,
    Ended,
    Function,
    Given,
    Report,
    State,
    number_of,
    wait_number,
)
from wetware.work.core.records import HOLDERS, Place
from wetware.work.core.waiting import StartError, classify
from wetware.work.node.account_node import AccountNode
from wetware.work.node.names import resolved
from wetware.work.results import OUTPUT, pack_whole

if TYPE_CHECKING:
    from wetware.process.reasons import ExitReason
    from wetware.sandbox.snapshots.session_store import SessionStore
    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.work.node.function_runner import FunctionRunner

__all__ = ["Turn"]

PATIENCE: Final = 1.0
"""Seconds after which a function that keeps its process is given answers, and says what holds it."""
FOREVER: Final = 1e9
"""Seconds of no limit: the limits of a function are those of its account, and its own."""
CANCEL_GRACE_SECONDS: Final = 10.0
"""How long a cancelled function may run its `finally` blocks."""
FIRST_RETRY_SECONDS: Final = 1.0
MAX_RETRY_SECONDS: Final = 60.0
# These snippets bind no global names, which belong to the user. They also work in sessions of older nodes.
_GUEST: Final = "__import__('wetware.guest.functions').guest.functions"
FIRST: Final = (
    f"{{source}}\nawait {_GUEST}.begin({{name!r}}, {{function}}, __arguments, {{{{}}}}, {PATIENCE})"
)
NEXT: Final = f"await {_GUEST}.go_on(__answers, {PATIENCE})"
CANCEL_AND_NEXT: Final = f"{_GUEST}._mine().task.cancel()\n{NEXT}"
LAST: Final = f"{_GUEST}.result()"
_PLACE: Final = re.compile(rb"\0place ([^\n]*)\n")  # as of `guest/functions.py`

_log: Final = logging.getLogger("wetware.jobs")


class Session(Interpreter):
    """The session of a function."""

    async def _begin(self) -> None:
        await super()._begin()
        if self._start is not None:
            self._count = 1  # the first snippet has the function: its name leads tracebacks to the source

    async def import_built_ins(self, names: list[str]) -> None:
        """Import built-in functions before the source runs, so that its own names take precedence."""
        await self.run(f"from wetware.guest.functions import {', '.join(names)}", timeout=FOREVER)
        self._count = 0

    async def offered(self, sessions: SessionStore, account: str, previous: str) -> BlobCid:
        """Save the session as it is now, until the cluster's store names it. Raises as `save`."""
        return await sessions.offer(await self._take_state(), account, previous)

    def place(self) -> str:
        """The line at which the function sleeps below a call that has not returned; empty for none."""
        found = _PLACE.findall(self._errors)
        return found[-1].decode(errors="replace") if found else ""


class Turn:
    """One turn of a function: from its saved state to the next one, or to its end.

    Args:
        runner: the node's runner.
        place: the function.
        task: its record, as this node has written it.
        version: the version of the record.
    """

    def __init__(self, runner: FunctionRunner, place: Place, task: Function, version: int) -> None:
        self._runner = runner
        self._worker = runner.worker
        self._place = place
        self._task = task
        self._fence = task.fence or version
        self._version = version
        self._given = Given()
        self._state = State()
        self._last_wait = task.waits
        self._cancel_by = math.inf  # finite once the cancellation was delivered

    async def run(self) -> None:
        """Run the turn. Raises `WetwareError` if the function has failed and no result was written."""
        await self._read()
        if not self._task.turn and self._runner.is_cancelled(self._place, self._task):
            await self.end(Killed())
            return
        async with contextlib.AsyncExitStack() as stack:
            try:
                python = await stack.enter_async_context(await self._session())
            except NodeLostError:
                raise
            except (WetwareError, OSError) as error:  # none of the function's code has run
                await self._refused(error)
                return
            self._runner.started(self._place)
            try:
                await self._drive(python)
            except TimeoutError:  # it has outlived the grace period of its cancellation
                await self.end(Killed())
            except ClosedError as error:  # its process has ended between two snippets
                if not isinstance(python.ended, Shutdown | NodeLost):
                    await self.end(python.ended or Trapped(str(error)))

    async def _session(self) -> Session:
        place, task, runner = self._place, self._task, self._runner
        node = runner.session(place.account)
        start = self._state.cid or None
        left_out = NEW_SESSION_ARGUMENTS if start else ()
        given = {name: what for name, what in self._given.spec.items() if name not in left_out}
        if self._worker.admission is not None:
            # Only the memory: the deadline of a run does not apply to a function.
            memory = self._worker.admission.check(place.account, given).memory
            if memory < (asked := Limits.of(given.get("limits"))).memory:
                given["limits"] = replace(asked, memory=memory)
        identity = place._replace(key=task.identity(place.key))
        spec: Any = await resolved(node, given, partial(number_of, identity, task.turn))
        return Session(AccountNode(node, runner.sessions, place.account), FOREVER, spec, start)

    async def _drive(self, python: Session) -> None:
        """Run the function until it is suspended or has ended."""
        result = await (self._resume(python, None) if self._state.cid else self._begin(python))
        while True:
            told = result.value
            if not (result.ok and isinstance(told, dict)):
                if not isinstance(result.reason, Shutdown | NodeLost):
                    await self.end(result.reason, result)
                return
            if told.get("done"):
                last = await self._run(python, LAST, {})
                cancelled = self._cancel_by < math.inf and "CancelledError" in last.stderr
                await self.end(Killed() if cancelled else last.reason, last)
                return
            report = Report.parse(told)
            task = self._task.told(report, time.time())
            self._last_wait = max(self._last_wait, task.last_wait)
            if len(task.content()) > MAX_TRANSACTION // 2:
                raise LimitError(f"its open questions exceed {MAX_TRANSACTION // 2} bytes: shorten them")
            if self._is_cancelled():
                if self._cancel_by < math.inf:  # cleanup is never suspended: it has only the grace period
                    await asyncio.sleep(PATIENCE / 4)
            # Answers that are there belong to this turn. Otherwise a repeated turn could stop earlier than
            # its first attempt did, and make the same calls again with the idempotency keys of the next turn.
            elif not self._runner.has_news(self._place, task):
                if not report.rests:
                    if not await self._tell(report):
                        return
                elif report.until == math.inf and not report.asks:
                    await self.end(Trapped(f"it waits for what can never come: {', '.join(report.lines)}"))
                    return
                elif await self._suspend(python, report):
                    return
            result = await self._resume(python, task)

    def _is_cancelled(self) -> bool:
        return self._runner.is_cancelled(self._place, self._task)

    async def _read(self) -> None:
        """Read what the function was given, and its last state."""
        if (found := await self._worker.read(str(self._place._replace(kind=GIVEN)))) is not None:
            self._given = Given.read(found.value)
        if (found := await self._worker.read(str(self._place._replace(kind=STATE)))) is not None:
            self._state = State.read(found.value)

    async def _begin(self, python: Session) -> Result:
        given = self._given
        variables = {
            name for kind in ("values", "capabilities", "grants") for name in given.spec.get(kind) or ()
        }
        if names := [name for name in BUILT_IN if name in given.source and name not in variables]:
            await python.import_built_ins(names)
        name = self._task.identity(self._place.key)
        source = FIRST.format(source=given.source, name=name, function=given.name)
        return await self._run(python, source, {"__arguments": list(given.arguments)})

    async def _resume(self, python: Session, task: Function | None) -> Result:
        """Continue with the answers to the waits of `task`; None stands for those of the saved state."""
        if self._cancel_by == math.inf and self._is_cancelled():
            self._cancel_by = asyncio.get_running_loop().time() + CANCEL_GRACE_SECONDS
            return await self._run(python, CANCEL_AND_NEXT, {"__answers": {}})
        stored, early = self._runner.answers(self._place, self._task)
        # The record may list the waits of a lost attempt instead of those of the saved state.
        numbers = stored if task is None else set()
        task = task or self._task
        answers = {}
        for number in sorted(numbers | {n for n in task.asks if task.is_answered(n, stored, early)}):
            item = await self._worker.read(self._answer_key(number, early=number not in stored))
            if item is not None:
                answers[number] = plain_data.decode(item.value)
        self._last_wait = max(self._last_wait, 0 if task.runtime else task.last_wait)
        return await self._run(python, NEXT, {"__answers": answers})

    def _answer_key(self, number: str, *, early: bool) -> str:
        name = self._place.key
        rest = f"{EARLY}{name}/{self._task.start_id}" if early else f"{ANSWER}{name}"
        return f"{self._place.queue}{rest}/{number}"

    async def _run(self, python: Session, source: str, values: dict[str, Any]) -> Result:
        """Run a snippet, and report its line if it blocks. Raises `TimeoutError` after a cancellation."""
        loop, deadline = asyncio.get_running_loop(), self._cancel_by
        if loop.time() > deadline:
            raise TimeoutError
        running = asyncio.ensure_future(python.run(source, values=values, timeout=FOREVER))
        try:
            while not (await asyncio.wait([running], timeout=2 * PATIENCE))[0]:
                if self._is_cancelled():
                    deadline = min(deadline, loop.time() + CANCEL_GRACE_SECONDS)
                if loop.time() > deadline:
                    raise TimeoutError
                lines = [place] if (place := python.place()) else self._task.lines
                asks = {number: (wait[0], wait[1]) for number, wait in self._task.asks.items()}
                await self._tell(Report(asks, self._task.approvals, lines, ["a call that has not returned"]))
            self._add(running.result())
            return running.result()
        finally:
            running.cancel()
            await asyncio.wait([running])

    def _add(self, result: Result) -> None:
        state = self._state
        self._state = replace(
            state,
            stdout=(state.stdout + result.stdout_bytes)[-OUTPUT:],
            stderr=(state.stderr + _PLACE.sub(b"", result.stderr_bytes))[-OUTPUT:],
            cpu=state.cpu + result.cpu,
            memory=max(state.memory, result.memory),
        )

    # --- what becomes of it
    async def _suspend(self, python: Session, report: Report) -> bool:
        """Save the function, retrying as long as that fails. Return False if it has to continue instead.

        The process stays meanwhile. Ending it would repeat the turn, with all of its side effects.
        """
        for attempt in itertools.count():
            try:
                await self._save(python, report)
            except (NodeLostError, ClosedError):
                raise
            except (WetwareError, OSError) as error:
                if not attempt:
                    _log.warning("%s keeps its process, since it cannot be saved: %s", self._place, error)
                    if not await self._tell(replace(report, stays=[f"space for its state ({error})"])):
                        return True
            else:
                return True
            task = self._task.told(report, time.time())
            retry_at = time.time() + exponential(attempt, FIRST_RETRY_SECONDS, MAX_RETRY_SECONDS)
            while time.time() < retry_at:
                if (
                    time.time() >= report.until
                    or self._is_cancelled()
                    or self._runner.has_news(self._place, task)
                ):
                    return False
                await asyncio.sleep(PATIENCE / 4)
        raise AssertionError("unreachable")

    async def _save(self, python: Session, report: Report) -> None:
        """Save the session, and write what it waits for."""
        cid = str(await python.offered(self._runner.sessions, self._place.account, self._state.cid))
        task = self._task.at_rest(report, time.time(), self._last_wait)
        state_key, state = str(self._place._replace(kind=STATE)), replace(self._state, cid=cid).content()
        stored, early = self._runner.answers(self._place, task)
        used = [
            self._answer_key(number, early=numbers is early)
            for numbers in (stored, early)
            for number in numbers
            if wait_number(number) <= self._last_wait and number not in task.asks
        ]
        put, batch = {str(self._place): task.content(), state_key: state}, MAX_KEYS // 2
        try:
            saved = bool(
                await self._worker.write({str(self._place): self._version}, put, used[:batch], [cid])
            )
        except LimitError:
            await self._runner.release(cid, self._place.account)
            raise
        if not saved:  # unless the reply to the write was lost, the function is not this node's any more
            found = await self._worker.read(state_key)
            if found is None or found.value != state:
                await self._runner.release(cid, self._place.account)
            return
        for first in range(batch, len(used), batch):
            await self._worker.write({}, {}, used[first : first + batch])

    async def _tell(self, report: Report) -> bool:
        """Write what keeps the function in its process, if that is news; whether it is still this node's."""
        self._runner.staying.add(self._place)
        self._runner.news.set()
        task = replace(self._task.told(report, time.time()), fence=self._fence)
        if replace(self._task, fence=self._fence) == task:
            return True
        key = str(self._place)
        try:
            await self._worker.write({key: self._version}, {key: task.content()})
        except LimitError as error:  # a full store must not end a function that is running
            _log.warning("cannot record what %s waits for: %s", self._place, error)
            return True
        found = await self._worker.read(key)  # the answer to the write may have been lost
        if found is None or found.value != task.content():
            return False
        self._task, self._version = task, found.version
        return True

    async def _refused(self, error: Exception) -> None:
        """Leave the turn to other nodes, and store why this one cannot start it."""
        if self._is_cancelled():
            await self.end(Killed())
            return
        # A saved function holds days of progress: no error of a single node may discard that.
        if classify(error) is StartError.INVALID and not self._task.turn:
            await self.end(Trapped(str(error)))
            return
        self._runner.hold(self._place, error)
        task = replace(self._task, begun=self._task.begun - 1, holder=0, fence=0)
        await self._worker.write({str(self._place): self._version}, {str(self._place): task.content()})

    async def give_up(self, holder: int) -> None:
        """Write that the node was lost in each try of this turn, the last one with this lease."""
        await self._read()
        await self.end(NodeLost(f"that held lease {holder}"), free=holder)

    async def end(self, reason: ExitReason, result: Result | None = None, *, free: int = 0) -> None:
        """Put the result in the place of the function."""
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
        content, blobs = await pack_whole(
            whole,
            None,
            begun=self._task.turn + 1,
            blobs=lambda: blobs_of(self._runner.session(place.account).session),
            name=place.key,
        )
        expect = {str(place): self._version, **({f"{HOLDERS}{free}": 0} if free else {})}
        gone = [str(place._replace(kind=kind)) for kind in (FUNCTION, GIVEN, STATE)]
        gone.append(f"{place.queue}{CANCEL}{place.key}/{self._task.start_id}")
        put = {str(place._replace(kind=ENDED)): Ended(content, time.time()).content()}
        for attempt in itertools.count():
            try:
                ended = await self._worker.write(expect, put, gone, blobs)
                break
            except LimitError as error:  # giving up would run the last turn again
                _log.warning("cannot store the result of %s yet: %s", place, error)
                await asyncio.sleep(exponential(attempt, FIRST_RETRY_SECONDS, MAX_RETRY_SECONDS))
        if ended:
            # No answer is written from now on. If this node dies here, they are removed with the result.
            await self._worker.clear(f"{place.queue}{ANSWER}{place.key}/")
            await self._worker.clear(f"{place.queue}{EARLY}{place.key}/{self._task.start_id}/")
