"""The scheduler: runner threads that poll fibers, and the rules for handing a fiber between threads.

Invariants:

1. Only one thread at a time polls, closes or deletes a fiber's store: the one that dequeued it. `state` shows
   the ownership: a `ready` fiber is queued, a `running` one belongs to one thread, and a `waiting` or
   `parked` one belongs to none.
2. Other threads only set a flag (`ending`, `suspended`, `woken`), and queue the fiber if no thread owns it.
   Flags and states change under one lock, which is held for only a few assignments.
3. Fibers to be ended go first. `run_queue.py` orders the others, and gives each sandbox one share.
4. Short slices may run on the event loop's own thread; `loop_thread.py` decides which.
5. A fiber's end is reported on the event loop after its store is released, in batches. If an interpreter ends
   on the loop's thread, a runner deletes its store afterwards.
"""

from __future__ import annotations

import _thread
import asyncio
import threading
import time
import weakref
from collections import deque
from collections.abc import Callable
from functools import partial
from itertools import compress
from queue import SimpleQueue
from typing import TYPE_CHECKING, Final

from wetware.base.system.cpus import usable_cpus
from wetware.errors import LocalError
from wetware.process.reasons import ExitReason, Limit, Trapped, deadline_reached
from wetware.process.states import Activity
from wetware.wasm.memory.node_memory import NodeMemory
from wetware.wasm.runtime.engine import Engine
from wetware.wasm.runtime.fiber import BLOCKED, ENDED, SLICE_EXPIRED, SLICE_NS, Fiber
from wetware.wasm.runtime.preemption import Clock
from wetware.wasm.scheduling.loop_thread import LoopThread
from wetware.wasm.scheduling.run_queue import RunQueue, Share
from wetware.wasm.scheduling.signal_mask import SignalMask
from wetware.wasm.scheduling.thread_hop import (
    LoopThreadThresholds,
    measure_thread_switches,
    median_thread_switch_ns,
)

if TYPE_CHECKING:
    from types import ModuleType

    from wetware.wasm.posix.launcher import Launcher

__all__ = ["Scheduler"]

MAX_DEADLINE_SECONDS: Final = 1e9
"""The cap on deadlines, which is longer than any node runs."""


class Scheduler:
    """Runs the fibers of one engine on a pool of runner threads.

    Args:
        engine: The fibers' engine, which must outlive the scheduler.
        runners: The number of threads; by default one per CPU.
        hop: The cost in nanoseconds of handing work to another thread; measured by default.
        memory: The node's memory account, to which the growth of fibers is charged.
        on_end: Called on the event loop with each ended fiber and its exit reason, after its store is
            released.
    """

    subprocess_handlers: Callable[[], ModuleType]
    """See `FiberScheduler`. Set by the executor."""
    launcher_for: Callable[[Fiber], Launcher]
    """Returns a launcher for a fiber's subprocesses. Set by the executor."""

    def __init__(
        self,
        engine: Engine,
        on_end: Callable[[Fiber, ExitReason], None],
        memory: NodeMemory,
        runners: int | None = None,
        hop: int | None = None,
    ) -> None:
        self._engine = engine
        self._on_end = on_end
        self._memory = memory
        self.charge_memory_growth = memory.charge_memory_growth
        self._loop = asyncio.get_running_loop()
        self._lock = threading.Lock()
        self._tokens: SimpleQueue[bool] = SimpleQueue()  # one per queued fiber
        self._fibers_to_end: deque[Fiber] = deque()
        self._queue: RunQueue[Fiber] = RunQueue(SLICE_NS)
        self._abandoned = False
        self._ended: deque[tuple[Fiber, ExitReason]] = deque()
        self._reporting = False
        count = runners or usable_cpus()
        self._polling = [False] * (count + 1)  # the last one is the event loop's thread
        self._turn_starts = [0.0] * (count + 1)  # when each thread took its current fiber
        self.clock = Clock(
            self._is_any_thread_polling,
            engine.tick,
            self.wake,
            self._enforce_deadline,
            self._oldest_turn_start,
        )
        self._threads = [
            threading.Thread(target=self._run, args=(index,), name=f"ww-runner-{index}")
            for index in range(count)
        ]
        self.is_daemon = self._threads[0].daemon  # inherited from the creating thread
        thresholds = LoopThreadThresholds.from_thread_switch_time(
            hop or median_thread_switch_ns(measure_thread_switches())
        )
        self.signal_mask = SignalMask.acquire(self)
        self.loop_thread = LoopThread(
            self._loop,
            thresholds,
            self._lock,
            self._polling,
            self.clock,
            self.signal_mask,
            self._run_on_loop,
            self._runners_have_work,
        )
        self.clock.start()
        for thread in self._threads:
            thread.start()
        _OPEN_SCHEDULERS.add(self)

    def _is_any_thread_polling(self) -> bool:
        return True in self._polling

    def _oldest_turn_start(self) -> float:
        return min(compress(self._turn_starts, self._polling), default=time.monotonic())

    def _runners_have_work(self) -> bool:
        return not self._abandoned and (not self._tokens.empty() or True in self._polling)

    # --- called from the event loop ---
    def start(self, fiber: Fiber) -> ExitReason | None:
        """Start a fiber. The caller must hold `signal_mask`.

        If the fiber ends during this call, return its exit reason without calling `on_end`. Otherwise return
        None.
        """
        deadline = fiber.limits.deadline
        if deadline is not None:
            self.clock.set_fiber_deadline(
                fiber, time.monotonic_ns() + int(min(deadline, MAX_DEADLINE_SECONDS) * 1e9)
            )
        if self.loop_thread.should_start_inline(fiber) and not self._must_queue(fiber):
            if fiber.has_grants and fiber.program.reads_first:
                # Its host functions could not run now, in the middle of an update of the process table.
                self.loop_thread.start_soon(fiber)
                return None
            fiber.state = "running"
            return self._run_fiber(fiber, len(self._threads))
        with self._lock:
            self._enqueue(fiber, woken=True)
        return None

    def run_now(self, wake: Callable[[], object] | None = None) -> None:
        """Call `LoopThread.run_now`, and then immediately report the fibers that have ended."""
        if self.loop_thread.is_running:  # the caller is a host function, and the queued fibers follow it
            if wake is not None:
                wake()
            return
        with self._lock:
            was_reporting, self._reporting = self._reporting, True
        try:
            self.loop_thread.run_now(wake)
        finally:
            if not was_reporting:
                self._report_ended_fibers()

    def prestart(self, fiber: Fiber) -> None:
        """Start a fiber before a process needs it, at the lowest priority.

        Once the fiber blocks, `start` can continue it.
        """
        with self._lock:
            self._enqueue(fiber, woken=False)

    # --- called from any thread ---
    def end(self, fiber: Fiber, reason: ExitReason) -> None:
        """End a fiber at its next yield, or immediately if it is not running.

        If this is called more than once, the first exit reason is kept.
        """
        with self._lock:
            if fiber.ending is not None or fiber.state == "ended":
                return
            fiber.ending = reason
            preempt = fiber.state in ("running", "ready")  # end its slice, or the one it waits behind
            if fiber.state in ("waiting", "parked", "ready"):
                # A `ready` fiber is already queued, so this is its second entry. The thread that reaches the
                # old entry finds that the fiber is no longer `ready`, and skips it.
                fiber.state = "ready"
                self._fibers_to_end.append(fiber)
                self._tokens.put(True)
                self.loop_thread.runner_has_work()
        # Advancing the epoch makes running guests yield. Otherwise the kill would wait for the next tick.
        if preempt:
            self._engine.tick()

    def suspend(self, fiber: Fiber) -> None:
        """Pause a fiber between two instructions, until `resume`."""
        with self._lock:
            fiber.suspended = True
            running = fiber.state == "running"
        if running:
            self._engine.tick()

    def resume(self, fiber: Fiber) -> None:
        with self._lock:
            fiber.suspended = False
            if fiber.state == "parked":
                self._enqueue(fiber, woken=True)

    def wake(self, fiber: Fiber) -> None:
        """Make a waiting fiber runnable, because the event that it waits for may have occurred."""
        with self._lock:
            if fiber.state != "waiting":  # it may be about to wait, and would miss the event
                fiber.woken = True
            elif self._must_queue(fiber) or not self.loop_thread.try_enqueue(fiber):
                self._enqueue(fiber, woken=True)

    def _enforce_deadline(self, fiber: Fiber) -> None:
        cpu = (fiber.cpu_ns + fiber.subprocess_ns) / 1e9
        if fiber.deadline is not None and (left := fiber.deadline.seconds_left(cpu)):
            self.clock.set_fiber_deadline(fiber, time.monotonic_ns() + int(left * 1e9))
            return
        self.end(fiber, deadline_reached(fiber.limits.deadline))

    def activity(self, fiber: Fiber) -> Activity:
        """Return a live fiber's activity, for process listings."""
        if fiber.state in ("running", "waiting"):
            return fiber.state
        return "runnable"

    # --- runners ---
    def _enqueue(self, fiber: Fiber, *, woken: bool) -> None:
        fiber.state = "ready"
        self._queue.push(fiber, None if fiber.posix is None else fiber.posix.sandbox, woken=woken)
        self._tokens.put(True)
        self.loop_thread.runner_has_work()

    def _must_queue(self, fiber: Fiber) -> bool:
        """Return whether running a fiber on the loop's thread would exceed its sandbox's share."""
        return fiber.program.is_subprocess and self._queue.is_contended

    def _dequeue_fiber(self) -> tuple[Fiber | None, Share[Fiber] | None]:
        """Like `RunQueue.pop`. The fiber is None if another thread has already taken it."""
        with self._lock:
            fiber, turn = (self._fibers_to_end.popleft(), None) if self._fibers_to_end else self._queue.pop()
            if fiber is None or fiber.state != "ready":
                return None, turn
            fiber.state = "running"
            return fiber, turn

    def _run(self, index: int) -> None:
        while self._tokens.get() and not self._abandoned:
            fiber, turn = self._dequeue_fiber()
            begun = 0 if turn is None else time.monotonic_ns()
            if fiber is not None:
                if (
                    fiber.owner is None and not fiber.store
                ):  # a prestarted one can reuse an ended one's memory
                    self._engine.reclaim_memories()
                reason = self._run_fiber(fiber, index)
                if reason is not None:
                    self._queue_exit_report(fiber, reason)
                    self._engine.reclaim_memories()
            if turn is not None:
                with self._lock:
                    self._queue.end_turn(turn, time.monotonic_ns() - begun)
            del fiber, turn  # an idle runner must not keep the fiber alive

    def _run_on_loop(self, fiber: Fiber) -> None:
        reason = self._run_fiber(fiber, len(self._threads))
        if reason is not None:
            self._queue_exit_report(fiber, reason)

    def _run_fiber(self, fiber: Fiber, index: int) -> ExitReason | None:
        """Run a fiber until the fiber yields or ends, and return its exit reason if it has ended.

        The calling thread must own the fiber.
        """
        polling, here = self._polling, index == len(self._threads)
        # A turn inside another fiber's host call must not reset the time, or that fiber could avoid ticks.
        if not polling[index]:
            self._turn_starts[index] = time.monotonic()
        while True:
            if _pending_exit(fiber) is not None:
                return self._finish_fiber(fiber, here=here)
            if fiber.suspended:
                with self._lock:
                    if _is_suspended(fiber) and _pending_exit(fiber) is None:
                        fiber.state = "parked"
                        return None
                continue
            # For a prestarted interpreter (`host/prestarted.py`), the first slice after adoption counts as
            # first.
            first = not fiber.cpu_ns and bool(fiber.store) is fiber.program.reads_first
            polling[index] = True
            # Check only after setting `polling`: then either the clock sees this thread, or this thread sees
            # the stop flag. In the other order the clock could stop, and this slice would never end.
            if _is_stop_requested(self):
                polling[index] = False
                return None
            if self.clock.resting:
                self.clock.resume_ticking()
            used = fiber.cpu_ns
            try:
                outcome = fiber.run_time_slice()
                if outcome == BLOCKED:
                    fiber.flush_output()
            except LocalError as error:  # for example, a granted directory is gone
                outcome = ENDED
                fiber.reason = Trapped(str(error))
            except BaseException as error:  # noqa: BLE001 - our own bug must end this process, not the node
                outcome = ENDED
                fiber.reason = Trapped(f"internal error: {error!r}")
                if not isinstance(error, Exception):  # raised by an unmasked signal
                    _thread.interrupt_main()
            finally:
                polling[index] = False
            spent = fiber.cpu_ns - used
            overspent = self._memory.charge(fiber.budgets, spent) if fiber.budgets else None
            answers = self.loop_thread.record_slice(
                fiber, spent, here=here, first=first, preempted=outcome == SLICE_EXPIRED
            )
            if fiber.unchanged and fiber.cpu_ns > fiber.recount_at:
                fiber.over = fiber.recount_dirty_pages() or fiber.over
            if fiber.over is not None:
                fiber.reason = fiber.over
                return self._finish_fiber(fiber, here=here)
            if outcome == ENDED:
                return self._finish_fiber(fiber, here=here)
            cpu = fiber.limits.cpu
            if cpu is not None and fiber.cpu_ns > cpu * 1e9:
                fiber.reason = Limit("cpu", fiber.cpu_ns / 1e9, cpu)
                return self._finish_fiber(fiber, here=here)
            if overspent is not None:
                fiber.reason = overspent
                return self._finish_fiber(fiber, here=here)
            with self._lock:
                # Check under the lock: a flag set just before the state change would otherwise never be read.
                if _pending_exit(fiber) is not None or fiber.suspended:
                    continue
                moving = False
                if outcome == BLOCKED:
                    if fiber.woken:
                        fiber.woken = False
                        continue
                    fiber.state = "waiting"
                    moving, fiber.moving_to_loop = fiber.moving_to_loop, False
                elif not (answers and self.loop_thread.try_enqueue(fiber)):
                    self._enqueue(fiber, woken=False)
            if moving:
                self.loop_thread.call_soon(partial(self.wake, fiber))
            return None

    def _finish_fiber(self, fiber: Fiber, *, here: bool) -> ExitReason:
        self.clock.cancel_timers(fiber)
        reason = _pending_exit(fiber) or fiber.reason
        assert reason is not None
        # On the loop's thread the spawner is waiting for the result, so a runner deletes the store later.
        final = fiber.close(reason, later=here and fiber.program.reads_first)
        with self._lock:
            fiber.state = "ended"
        return final

    def _queue_exit_report(self, fiber: Fiber, reason: ExitReason) -> None:
        self._ended.append((fiber, reason))
        with self._lock:
            if self._reporting:
                return
            self._reporting = True
        try:
            self._loop.call_soon_threadsafe(self._report_ended_fibers)
        except RuntimeError:
            self.stop_without_waiting()  # the event loop closed before the node did

    def _report_ended_fibers(self) -> None:
        with self.signal_mask:
            with self._lock:
                self._reporting = False
            # Fibers that end meanwhile wait for the next iteration, so that other tasks are not starved.
            for _ in range(len(self._ended)):
                fiber, reason = self._ended.popleft()
                self._on_end(fiber, reason)

    def close(self) -> None:
        """Stop the threads and wait for them. Every fiber must already have ended."""
        self.stop_without_waiting()
        for thread in self._threads:
            thread.join()
        self.clock.join()

    def stop_without_waiting(self) -> None:
        """Ask the threads to stop, without waiting for them.

        This is for an interrupted `close`, and for a program that exits without closing its node.
        """
        self._abandoned = True
        for _ in self._threads:
            self._tokens.put(False)
        self.clock.stop()
        self.signal_mask.release(self)


_OPEN_SCHEDULERS: Final[weakref.WeakSet[Scheduler]] = weakref.WeakSet()


def _abandon_open_schedulers() -> None:
    for scheduler in list(_OPEN_SCHEDULERS):
        if not scheduler.is_daemon:  # daemons do not block exit; `wetware.run` closes its node later
            scheduler.stop_without_waiting()


# Without this hook, a program that exits without closing its nodes would wait for their threads forever.
# `concurrent.futures` uses the same hook.
if (_register := getattr(threading, "_register_atexit", None)) is not None:
    _register(_abandon_open_schedulers)


def _is_stop_requested(scheduler: Scheduler) -> bool:
    """Return whether the threads were asked to stop. Another thread may set this at any time."""
    return scheduler._abandoned  # noqa: SLF001 - of this file


def _pending_exit(fiber: Fiber) -> ExitReason | None:
    """Return the reason for which a fiber must end, if any. Another thread may set it at any time."""
    return fiber.ending


def _is_suspended(fiber: Fiber) -> bool:
    """Return whether a fiber must pause. Another thread may change this at any time."""
    return fiber.suspended
