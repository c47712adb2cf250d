"""The processes of one replica of a class. Each turn has one to itself, and leaves it to the next.

`core/turn_queue.py` bounds the number of turns, and so of processes. Invariants:

1. A process starts only for a turn that is waiting, and ends after `IDLE_SECONDS`. One always stays.
2. Awaited calls get processes first, and other calls leave one spare. So even if the account can start no
   further process, a turn's call does not wait for the processes of the turns that are waiting for it.
3. If processes cannot start, a turn that depends on one fails after `SHORTAGE_SECONDS`, with the reason.

Tests: `tests/durable_actors/test_durable_turns.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from contextvars import copy_context
from functools import reduce
from typing import TYPE_CHECKING, Final, TypeAlias

from wetware.durable_actors.core.turn import Awaited, failure
from wetware.durable_actors.node.turn_process import TurnCalls, TurnProcess, WornOutError
from wetware.errors import BrokenError, LimitError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from wetware.durable_actors.core.turn import Outcome
    from wetware.durable_actors.node.turn_process import ClassRights, Launched, Turn

__all__ = ["Launch", "ProcessPool"]

Launch: TypeAlias = "Callable[[TurnCalls], Coroutine[object, object, Launched]]"
"""Starts a process with the capabilities of its turns. Raises `WetwareError`."""
_Waiters: TypeAlias = "dict[asyncio.Future[TurnProcess], float]"
"""The turns that wait for a process, each with the time at which it has begun to."""

IDLE_SECONDS: Final = 60.0
SHORTAGE_SECONDS: Final = 15.0
MAX_START_SECONDS: Final = 900.0
"""Only ends a start that hangs: compiling and imports can take minutes."""
MAX_STARTING: Final = 4
"""More at once would slow down the turns that are about to free a process."""
_RETRY_SECONDS: Final = 0.5


class ProcessPool:
    """Runs turns.

    Args:
        launch: starts a process.
        rights: what the processes may call.
        turn_timeout: the seconds after which a turn's process is killed.
        on_shortage: called when a limit has kept a process from starting.
    """

    def __init__(
        self, launch: Launch, rights: ClassRights, turn_timeout: float, on_shortage: Callable[[], object]
    ) -> None:
        self._launch = launch
        self._rights = rights
        self._turn_timeout = turn_timeout
        self._on_shortage = on_shortage
        self._loop = asyncio.get_running_loop()
        self._context = copy_context()
        self._processes: set[TurnProcess] = set()
        self._idle: list[TurnProcess] = []  # the most recently used one is last
        self._waiting: _Waiters = {}
        self._awaited: _Waiters = {}
        self._starting: set[asyncio.Task[None]] = set()
        self._retry: asyncio.TimerHandle | None = None  # while starts fail
        self._shrinking: asyncio.TimerHandle | None = None
        self._is_closed = False

    def __len__(self) -> int:
        return len(self._processes)

    async def start(self) -> None:
        """Start the first process. Raises `WetwareError`."""
        self._release(await self._start_process())

    async def run(self, turn: Turn) -> Outcome:
        """Run a turn.

        Raises:
            BrokenError: the pool was closed, or the process was killed. The turn may have started.
            WetwareError: no process can start.
        """
        process = await self._take(is_awaited=turn.request.origin.depth > 0)
        runs: list[Awaited] = []
        with contextlib.suppress(WornOutError):
            return await self._run_in(process, turn, runs)
        try:
            outcome = await self._run_in(await self._start_process(), turn, runs)
            return outcome._replace(awaited=outcome.awaited.after_rerun())
        except WornOutError as error:  # the call itself may be what kills its workers
            cause = f"its process has failed ({error})"
        except LimitError as error:  # the first run may have had effects, so this must not pass for a refusal
            cause = f"no process can start: {error}"
        failed = failure(f"the call has changed nothing, because {cause}", "RuntimeError")
        return failed._replace(awaited=reduce(Awaited.joined, runs, Awaited()))

    async def _run_in(self, process: TurnProcess, turn: Turn, runs: list[Awaited]) -> Outcome:
        """Run a turn once. If it wears out its process, add what its calls have done to `runs`."""
        process.calls.set_turn(turn)
        try:
            outcome = await process.run(turn, self._turn_timeout)
            return process.calls.with_awaited(outcome)
        except WornOutError:
            runs.append(process.calls.with_awaited(failure("", "RuntimeError")).awaited)
            raise
        finally:
            process.calls.set_turn(None)
            self._release(process)

    async def _take(self, *, is_awaited: bool) -> TurnProcess:
        if self._is_closed:
            raise _closed_error()
        waiters = self._awaited if is_awaited else self._waiting
        given: asyncio.Future[TurnProcess] = self._loop.create_future()
        waiters[given] = self._loop.time()
        self._dispatch()
        try:
            return await given
        except asyncio.CancelledError:
            waiters.pop(given, None)
            if not given.cancelled() and given.exception() is None:
                self._release(given.result())
            raise

    def _release(self, process: TurnProcess) -> None:
        if process.is_usable and not process.ended.done() and not self._is_closed:
            process.idle_since = self._loop.time()
            self._idle.append(process)
            if self._shrinking is None and len(self._processes) > 1:
                self._shrinking = self._loop.call_later(IDLE_SECONDS, self._shrink_later)
        else:
            self._discard(process)
        self._dispatch()

    def _dispatch(self) -> None:
        idle = self._idle
        while idle and (waiters := self._awaited or self._waiting):
            if waiters is self._waiting and len(idle) == 1 and len(self._processes) > 1:
                break  # the spare
            given = next(iter(waiters))
            del waiters[given]
            if not given.done():
                given.set_result(idle.pop())
        wanted = min(len(self._awaited) + len(self._waiting), MAX_STARTING)
        while len(self._starting) < wanted and self._retry is None and not self._is_closed:
            task = self._loop.create_task(self._grow(), name=f"process of {self._rights.name}")
            self._starting.add(task)

    async def _grow(self) -> None:
        process = None
        try:
            process = await self._start_process()
        except WetwareError as error:
            self._on_failed_start(error)
        finally:
            self._starting -= {asyncio.current_task()}
        if process is not None:
            self._release(process)

    async def _start_process(self) -> TurnProcess:
        calls = TurnCalls(self._rights)
        # In a caller's context, the process would be listed as part of that caller's job.
        launching = self._loop.create_task(self._launch(calls), context=self._context.copy())
        try:
            async with asyncio.timeout(MAX_START_SECONDS):
                process = TurnProcess(await launching, calls)
        except TimeoutError:
            raise LimitError(
                f"a process of {self._rights.name} has not loaded its class within {MAX_START_SECONDS:g} s: "
                "move slow work from its imports into its methods"
            ) from None
        self._processes.add(process)
        process.ended.add_done_callback(lambda _: self._on_ended(process))
        if self._is_closed:
            self._discard(process)
            raise _closed_error()
        return process

    def _on_failed_start(self, error: WetwareError) -> None:
        if isinstance(error, LimitError):
            self._on_shortage()
        # Other calls get the processes that are running now, however long that takes.
        stuck = [self._awaited] if self._processes else [self._awaited, self._waiting]
        for waiters in stuck:
            for given, since in list(waiters.items()):
                if self._loop.time() >= since + SHORTAGE_SECONDS:
                    del waiters[given]
                    if not given.done():
                        given.set_exception(error)
        if self._retry is None:
            self._retry = self._loop.call_later(_RETRY_SECONDS, self._try_again)

    def _try_again(self) -> None:
        self._retry = None
        self._dispatch()

    def _on_ended(self, process: TurnProcess) -> None:
        if not process.ended.cancelled():
            process.ended.exception()  # or asyncio would log it
        if process in self._idle:
            self._discard(process)
            self._dispatch()

    def _discard(self, process: TurnProcess) -> None:
        self._processes.discard(process)
        if process in self._idle:
            self._idle.remove(process)
        with contextlib.suppress(WetwareError):  # the node has stopped
            process.kill()
        process.ended.cancel()

    def shrink(self, idle_seconds: float = 0.0) -> None:
        """End the processes that have been idle for this long, except for the last one."""
        if self._waiting:  # the idle one is the spare
            return
        before = self._loop.time() - idle_seconds
        while self._idle and len(self._processes) > 1 and self._idle[0].idle_since <= before:
            self._discard(self._idle[0])

    def _shrink_later(self) -> None:
        self.shrink(IDLE_SECONDS / 2)
        has_more = len(self._processes) > 1
        self._shrinking = self._loop.call_later(IDLE_SECONDS, self._shrink_later) if has_more else None

    async def close(self) -> None:
        """Kill all processes. Their turns raise `BrokenError`."""
        self._is_closed = True
        for each in (self._retry, self._shrinking, *self._starting):
            if each is not None:
                each.cancel()
        for given in (*self._waiting, *self._awaited):
            if not given.done():
                given.set_exception(_closed_error())
        self._waiting.clear()
        self._awaited.clear()
        watches = [process.ended for process in self._processes]
        for process in list(self._processes):
            self._discard(process)
        if tasks := [*self._starting, *watches]:
            await asyncio.wait(tasks)


def _closed_error() -> BrokenError:
    return BrokenError("the replica of the class has stopped")
