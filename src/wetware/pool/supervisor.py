"""Supervisors, which start, monitor and restart local or remote processes.

    async with Supervisor(
        [
            Child("store", lambda: node.spawn("store.wasm")),
            Child("web", lambda: node.spawn("web.wasm"), restart="transient"),
        ],
        strategy="rest-for-one",
    ) as supervisor:
        await supervisor.wait()

Invariants:

1. When its block ends, for whatever reason, every child is stopped, the last one first
   (test_leaving_the_supervisor_block_stops_the_children_in_reverse_order).
2. A child is anything that can be waited for and killed: a `Process`, a `RemoteProcess`, an actor, or
   another `Supervisor`, which runs as long as it is a child (test_supervisors_can_be_nested).
3. A normal exit is exit code 0 or, for a supervisor, finishing all its work. A failed start and a lost node
   count as abnormal exits (test_child_on_a_lost_node_restarts_elsewhere).
4. All decisions are made in `core/supervision.py`.

The named tests are in `tests/client/test_supervisor.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import logging
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, Protocol, Self

from wetware.base.uninterrupted import shield
from wetware.errors import BrokenError, LocalError, WetwareError
from wetware.pool.core.supervision import (
    Backoff,
    GaveUp,
    StartChild,
    StopChild,
    Supervision,
    SupervisionFinished,
)
from wetware.pool.tree_reports import reporting
from wetware.process.reasons import Exited
from wetware.schema.process_capnp import State
from wetware.spawn.last_lines import last_stderr_lines
from wetware.spawn.lineage import starting_child
from wetware.spawn.options import as_process
from wetware.spawn.process import ProcessHandle

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence
    from types import TracebackType

    from wetware.pool.core.supervision import Instruction, Restart, Strategy
    from wetware.process.reasons import ExitReason

__all__ = ["Backoff", "Child", "GaveUpError", "Supervisor", "stop_all_supervisors"]

log: Final = logging.getLogger("wetware.services")

_MAX_NAMES_IN_REPR: Final = 8
_RECHECK_SECONDS: Final = 1.0
_running: Final[dict[asyncio.Task[None], Supervisor]] = {}
"""This program's supervisors, by their tasks. One that is a child comes after its parent."""


class GaveUpError(BrokenError):
    """The restart limit was exceeded and all children were stopped. The message names the last exit."""


class RunningChild(Protocol):
    """A running child: a process, an actor, or another supervisor."""

    async def monitor(self) -> object:
        """Wait until the child has ended, and return its `ExitReason`, or its `Ended` in a guest."""

    def kill(self) -> Any:
        """Kill the child. If this method returns an awaitable, the supervisor awaits it."""


@dataclass(frozen=True, slots=True)
class Child:
    """A child of a supervisor, and its restart policy.

    Attributes:
        name: the child's name, unique within its supervisor.
        start: called to start each instance of the child.
        restart: `permanent` to always restart it, `transient` to restart it only after an abnormal exit, or
            `temporary` to never restart it.
    """

    name: str
    start: Callable[[], Awaitable[RunningChild]]
    restart: Restart = "permanent"


class Supervisor:
    """Runs and restarts children for the duration of an `async with` block.

    Args:
        children: the children, in start order.
        strategy: which other children to restart when one exits (see `supervision.py`).
        intensity: the maximum number of exits tolerated within `period`.
        period: the window in seconds over which exits are counted.
        backoff: the delays between restarts. They can keep the exits below `intensity` forever.
        max_failures: give up if one child fails more often than this in a row, whatever the delays. A normal
            exit, or a run of `backoff.steady` seconds (at least two), resets the count.
        on_event: called with a description of each event.

    Attributes:
        running: the children that run now, by name, as their start functions have returned them.
        restarts: for each child that has run, how often it has been started again.
    """

    def __init__(
        self,
        children: Sequence[Child],
        *,
        strategy: Strategy = "one-for-one",
        intensity: int = 3,
        period: float = 5.0,
        backoff: Backoff | None = None,
        max_failures: int | None = None,
        on_event: Callable[[str], None] | None = None,
    ) -> None:
        self._children = {child.name: child for child in children}
        if len(self._children) != len(children):
            raise LocalError("two children of one supervisor have the same name")
        self._core = Supervision(
            {child.name: child.restart for child in children},
            strategy=strategy,
            intensity=intensity,
            period=period,
            backoff=backoff,
            max_failures=max_failures,
        )
        self._on_event = on_event or (lambda text: log.info("%s", text))
        self._child_runs: dict[str, _ChildRun] = {}
        self._events: asyncio.Queue[Callable[[float], list[Instruction]]] = asyncio.Queue()
        self._task: asyncio.Task[None] | None = None
        self._outcome: SupervisionFinished | GaveUp | None = None
        self._changed = asyncio.Event()
        self._complete = False
        self._unexpected_error: Exception | None = None
        self.running: dict[str, Any] = {}  # an actor has the methods of its class
        self.restarts: dict[str, int] = {}

    async def wait(self) -> None:
        """Wait until no child is running or due to be restarted.

        Raises:
            GaveUpError: the restart limit was exceeded.
        """
        if self._task is None:
            raise LocalError("this supervisor is not running; use it inside `async with`")
        await shield(self._task)
        if isinstance(self._outcome, GaveUp):
            raise GaveUpError(f"the supervisor gave up: {self._outcome.why}")

    async def ready(self) -> None:
        """Wait until every child, including those of nested supervisors, is running or has finished.

        Each child is checked, so a caller that has just seen one crash waits for its replacement.

        Raises:
            GaveUpError: the restart limit was exceeded.
            Exception: an unexpected error from a child's start function, which indicates a bug rather than a
                failure to reach a node or run a program. The start is still retried.
        """
        while self._outcome is None:
            changed = self._changed
            if not self._complete:
                if self._unexpected_error is not None:
                    raise self._unexpected_error
                await changed.wait()
            elif await self._children_are_alive():
                return
            else:
                # Not only for a change: a node that has missed the check may still respond, with its child.
                with contextlib.suppress(TimeoutError):
                    await asyncio.wait_for(changed.wait(), _RECHECK_SECONDS)
        await self.wait()

    async def _children_are_alive(self) -> bool:
        """Check the running children, whose exits may not have been reported yet."""
        checked = dict(self.running)
        for child in checked.values():
            if not await _is_alive(as_process(child)):
                return False
        # One may have ended, and even have been replaced, while a later one was checked.
        return self._complete and all(self.running.get(name) is child for name, child in checked.items())

    async def monitor(self) -> ExitReason:
        """Wait like `wait`, and return an exit reason.

        This lets a supervisor be the child of another supervisor.
        """
        await self.wait()
        return Exited(0)

    def kill(self) -> None:
        """Stop all children, each within its `stop_timeout`; `wait` returns when they have ended."""
        self._events.put_nowait(self._core.stop)

    async def __aenter__(self) -> Self:
        if self._task is not None:
            raise LocalError("this supervisor has already been used; create a new one")
        self._task = asyncio.get_running_loop().create_task(self._run(), name="supervisor")
        _running[self._task] = self
        self._task.add_done_callback(_running.pop)
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        assert self._task is not None, "it was entered"
        self.kill()
        await self._task

    # --- what is decided is done ---
    async def _run(self) -> None:
        loop = asyncio.get_running_loop()
        try:
            async with reporting(self._core) as report, asyncio.TaskGroup() as tasks:
                self._events.put_nowait(self._core.begin)
                while self._outcome is None:
                    happened = await self._next_event(loop)
                    for instruction in happened(loop.time()):
                        self._execute_instruction(instruction, tasks)
                    report()
                    self._complete = self._core.all_running and self._events.empty()
                    if self._complete:
                        self._unexpected_error = None
                        self._notify_waiters()
        finally:
            self._notify_waiters()

    def _notify_waiters(self) -> None:
        """Wake the callers that are waiting in `ready`."""
        self._changed.set()
        self._changed = asyncio.Event()

    async def _next_event(self, loop: asyncio.AbstractEventLoop) -> Callable[[float], list[Instruction]]:
        """Wait for the next event for the state machine.

        If its deadline comes first, return a timer event.
        """
        wakes = self._core.next_deadline
        try:
            async with asyncio.timeout_at(wakes):
                return await self._events.get()
        except TimeoutError:
            return self._core.advance

    def _execute_instruction(self, instruction: Instruction, tasks: asyncio.TaskGroup) -> None:
        match instruction:
            case StartChild(name):
                life = self._child_runs[name] = _ChildRun(self, self._children[name])
                tasks.create_task(life.run(), name=f"child {name}")
            case StopChild(name):
                self.tell(f"{name} is stopped")
                self._child_runs[name].stop()
            case SupervisionFinished() | GaveUp():
                self._outcome = instruction
                if isinstance(instruction, GaveUp):
                    self.tell(f"gave up: {instruction.why}")

    def tell(self, text: str) -> None:
        """Pass an event description to `on_event`."""
        try:
            self._on_event(text)
        except Exception:  # a failing callback must not break supervision
            log.exception("a supervisor's on_event callback failed")

    def started(self, name: str, process: RunningChild) -> None:
        """Report that a child has started."""
        self.running[name] = process
        self.tell(f"{name} runs: {process!r}")
        self._events.put_nowait(lambda now: self._core.started(name, now))

    def ended(self, name: str, why: str, *, normal: bool, mistake: Exception | None = None) -> None:
        """Report that a child has exited or failed to start.

        If starting the child raised an unexpected exception, `mistake` is that exception.
        """
        self.running.pop(name, None)
        self._complete = False
        self.tell(f"{name} {why}")
        if mistake is not None:
            self._unexpected_error = mistake
            self._notify_waiters()
        self._events.put_nowait(lambda now: self._core.ended(name, now, normal=normal, why=why))

    def __repr__(self) -> str:
        return (
            f"<supervisor of {len(self._children)}: {', '.join(list(self._children)[:_MAX_NAMES_IN_REPR])}>"
        )


async def stop_all_supervisors() -> None:
    """Stop the children of each supervisor of this program, as the end of its block would."""
    for task, supervisor in list(_running.items()):
        supervisor.kill()
        await asyncio.wait([task])


class _ChildRun:
    """An instance of a supervised child, from its start to its exit."""

    def __init__(self, supervisor: Supervisor, child: Child) -> None:
        self._supervisor = supervisor
        self._child = child
        self._stopped = asyncio.Event()

    def stop(self) -> None:
        """End the child."""
        self._stopped.set()

    async def run(self) -> None:
        """Start the child, and wait until it has ended."""
        name = self._child.name
        restarts = self._supervisor.restarts.get(name, -1) + 1
        try:
            with starting_child(name, restarts):
                started = await self._child.start()
            process = as_process(started)
            if not (hasattr(process, "monitor") and hasattr(process, "kill")):
                raise TypeError(
                    f"the start function of {name} returned {process!r} instead of a process or a supervisor"
                )
            if isinstance(process, Supervisor):
                await process.__aenter__()
        except Exception as error:  # any error counts as a failed start
            mistake = None if isinstance(error, WetwareError | OSError) else error
            if mistake is not None:
                log.exception("failed to start %s", name)
            why = f"could not be started ({str(error) or type(error).__name__})"
            self._supervisor.ended(name, why, normal=False, mistake=mistake)
            return
        self._supervisor.restarts[name] = restarts
        self._supervisor.started(name, started)
        normal, why = False, "cannot be reached any more"
        try:
            async with asyncio.TaskGroup() as tasks:
                watching = tasks.create_task(self._watch(process))
                stopping = tasks.create_task(self._stop(started, watching))
                await asyncio.wait([watching])
                stopping.cancel()
            if not watching.cancelled():
                normal, why = watching.result()
            if not (normal or self._stopped.is_set()) and (lines := await last_stderr_lines(process)):
                why += f"\nlast lines on stderr:\n{lines}"
        except asyncio.CancelledError:
            _fire_and_forget(process.kill())
            raise
        self._supervisor.ended(name, why, normal=normal)

    @staticmethod
    async def _watch(process: RunningChild) -> tuple[bool, str]:
        try:
            reason = await process.monitor()
        except GaveUpError as error:
            return False, str(error)
        except Exception as error:  # whatever it is, the next one runs alone
            if not isinstance(error, WetwareError):
                log.exception("failed to monitor a child")
            _fire_and_forget(process.kill())
            return False, f"cannot be watched any more ({error})"
        return getattr(reason, "code", None) == 0, str(reason)

    async def _stop(self, started: RunningChild, watching: asyncio.Task[Any]) -> None:
        await self._stopped.wait()
        process = as_process(started)
        if process is not started:  # an actor, so its module is loaded
            from wetware.spawn.actors import Actor, stopper_of

            if isinstance(started, Actor):
                await stopper_of(started).stop()
        try:
            answer = process.kill()
            if inspect.isawaitable(answer):
                await answer
        except WetwareError as error:
            log.warning("failed to stop %s: %s", self._child.name, error)
            watching.cancel()


async def _is_alive(process: object) -> bool:
    """Return False if a child is ending, has ended or is unreachable. Wait until a supervisor is ready."""
    try:
        if isinstance(process, Supervisor):
            await process.ready()
            return process._outcome is None  # noqa: SLF001 - of this file
        if isinstance(process, ProcessHandle):
            reply = await process._ask(process.client.info())  # noqa: SLF001 - it has the node's timeout
            return reply.info.state not in (State.ENDING, State.EXITED)
    except BrokenError:  # also if a supervisor has given up, which its parent restarts
        return False
    except WetwareError:
        if isinstance(process, Supervisor):
            raise
        return True  # a leash hides its state, or its node is busy
    # Not `isinstance`: guests lack the local `Process`. A child of any other class has no state to check.
    return getattr(getattr(process, "entry", None), "live", True) is not False


def _fire_and_forget(answer: Any) -> None:
    """Run an awaitable up to its first suspension point, and then discard it.

    This is enough for a `kill` call, which sends its request before it first suspends.
    """
    if inspect.iscoroutine(answer):
        with contextlib.suppress(Exception):
            answer.send(None)
        answer.close()
