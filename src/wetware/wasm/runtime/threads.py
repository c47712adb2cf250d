"""The threads of one Python process. Each is a wasmtime store with its own instance, over the same memory.

The guest's half is `python/patches/pthreads.py`, and the host functions are in `wasi2/threads.py`.

Invariants:

1. One thread at a time is *loaded*: its store and pending host call are in the fiber's attributes
   (`_PER_THREAD_ATTRIBUTES`). Only that one is polled, so the stores never run concurrently.
2. A thread stops running only in a host call, never at an epoch: libc has no locks, and wasmtime assumes
   that the memory does not change while it reads a call's arguments. A thread that computes is asked to
   release the GIL (`request_yield`), and then calls the host.
3. The process is one fiber to the scheduler, so kill, pause and the CPU limit apply to all of its threads.
4. A thread is charged for its instance, its tables, its own memories, its native stack and its memory maps.
5. The main thread's store owns the memory, and is deleted last.
6. While the process is idle between snippets, no thread runs. The main thread is the first to continue.
7. The guest is untrusted: an address that it passes is only an offset into its memory's region.
"""

from __future__ import annotations

import contextlib
import threading
import time
from collections import deque
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import LimitError
from wetware.process.reasons import Trapped
from wetware.wasm.common.traps import EndOfProcess, trap_reason
from wetware.wasm.memory.memory_budget import TABLE_ELEMENT_BYTES
from wetware.wasm.memory.memory_maps import MEMORY_MAP_BUDGET, memory_map_count
from wetware.wasm.runtime.slices import BLOCKED, ENDED, SLICE_EXPIRED
from wetware.wasm.unsafe.memory import MemoryFaultError, Region

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["MAX_THREADS", "Thread", "Threads"]

MAX_THREADS: Final = 512
"""The maximum number of threads in a process, besides the main thread."""
INSTANCE_BYTES: Final = 256 << 10
"""The minimum that a thread is charged for the engine's state of its instance, excluding tables."""
HEADROOM_BYTES: Final = 3 << 20
"""The memory that must be left to create a thread. `Thread.start` hangs if its thread runs out early."""
MAX_MEMORY_MAP_FRACTION: Final = 0.75
"""The share of the node's memory maps above which threads are refused, so that processes can still start."""
DEADLOCK_MESSAGE: Final = (
    "deadlock: every thread is waiting, without a timeout, for a lock, an event, a queue or another thread"
)

_DROP_GIL_REQUEST: Final = 1
"""The bit of CPython's `eval_breaker` that makes a thread release the GIL."""
_PER_THREAD_ATTRIBUTES: Final = {
    **dict.fromkeys(("store", "attempt", "waiting_for"), None),
    "arguments": (),
}
"""The attributes of a fiber that belong to its loaded thread, with their values for a new thread."""
_read_attributes: Final = attrgetter(*_PER_THREAD_ATTRIBUTES)


class Thread:
    """The scheduling state of a guest thread.

    Attributes:
        identifier: The guest's number for the thread; 0 for the main thread.
        started: Whether its instance was created; None while that is in progress.
        child: The thread that this thread is currently creating, or None.
        deadline: The `time.monotonic_ns` time at which its pending host call must be retried, if any.
        sleeping: Whether that call waits for nothing but the deadline.
        parked_at: The address on which it is parked, or None.
        notified: Whether another thread has asked to wake up this thread's event loop.
        cpu_ns: Its CPU time in nanoseconds, up to the last switch to another thread.
    """

    __slots__ = (
        *("attributes", "charged_bytes", "child", "creator", "deadline", "has_memory", "identifier"),
        *("cpu_ns", "notified", "parked_at", "sleeping", "started"),
    )

    def __init__(self, identifier: int, creator: Thread | None = None, charged_bytes: int = 0) -> None:
        self.identifier = identifier
        self.creator = creator
        self.child: Thread | None = None
        self.charged_bytes = charged_bytes
        self.attributes: tuple[Any, ...] = tuple(_PER_THREAD_ATTRIBUTES.values())
        self.started: bool | None = True if creator is None else None
        self.has_memory = creator is None
        self.deadline: int | None = None
        self.sleeping = False
        self.parked_at: int | None = None
        self.notified = False
        self.cpu_ns = 0


class Threads:
    """Schedules the threads of a process within its fiber's time slices.

    Args:
        fiber: The process's `Fiber`, which is in a host call of its main thread.
        wake_at: Schedules a wake-up of a fiber at a `time.monotonic_ns` time.

    Attributes:
        main, current: The main thread, and the thread that the fiber is currently running.
        memory: The memory that the threads share.
        exclusive: A thread that runs exclusively, or None. Other threads can run only while that thread is
            parked.
        names: The guest's description of its threads, for error messages.
        may_be_left_out: Whether the guest can resume without them (`guest/background_work.py`).
    """

    def __init__(self, fiber: Any, wake_at: Callable[[Any, int], object]) -> None:
        self._fiber = fiber
        self._wake_at = wake_at
        self.memory: Region = Region() if fiber.image_memory is None else fiber.image_memory.mapping.loan
        self.main = self.current = Thread(0)
        self.exclusive: Thread | None = None
        self.names, self.may_be_left_out = "", False
        self._others: set[Thread] = set()
        self._last_run = self.main  # `current` also changes while blocked calls are retried
        self._switched_at_ns = 0  # the process's CPU time when that thread's turn began
        self._is_running = True  # whether the loaded thread continues before any other
        self._is_idle = False  # whether the process is between two snippets
        self._is_yielding = False
        self._ready: deque[Thread] = deque()
        self._waiting: dict[Thread, None] = {}  # an ordered set
        self._parked: dict[int, dict[Thread, None]] = {}
        self._maps_per_thread = memory_map_count(fiber.program.counts[2])
        self._yield_lock = threading.Lock()
        self._yield_addresses: tuple[int, int, int] | None = None

    @property
    def count(self) -> int:
        """The number of threads besides the main thread."""
        return len(self._others)

    # --- for host functions, in the loaded thread
    def spawn(self, identifier: int, table_elements: int, addresses: tuple[int, int, int]) -> bool:
        """Start creating a new thread, and store it in the current thread's `child` attribute.

        Return False if a limit refuses the new thread.

        Args:
            identifier: The argument of the thread's entry point.
            table_elements: The size of the interpreter's largest table.
            addresses: The address of the yield flag, the address of the pointer to the current thread state,
                and the offset of `eval_breaker` in a thread state.
        """
        fiber = self._fiber
        elements = min(table_elements, fiber.program.budget(fiber.limits.memory).table_elements)
        # The estimate is an upper bound. CPython's own would lower the documented number of threads.
        estimate = fiber.program.instance_bytes
        size = estimate if estimate > 2 * INSTANCE_BYTES else INSTANCE_BYTES
        size += fiber.program.counts[1] * elements * TABLE_ELEMENT_BYTES
        if fiber.program.is_subprocess:
            size += fiber.program.engine.pulley_stack_bytes
        if (
            self.count >= MAX_THREADS
            or not self.memory.size
            or MEMORY_MAP_BUDGET.used + self._maps_per_thread
            > MEMORY_MAP_BUDGET.allowed * MAX_MEMORY_MAP_FRACTION
            or fiber.memory_bytes + size + HEADROOM_BYTES > fiber.max_memory
            or not fiber.charge_memory(size)
        ):
            return False
        try:
            MEMORY_MAP_BUDGET.acquire(self._maps_per_thread)
        except LimitError:
            fiber.charge_memory(-size)
            return False
        self._yield_addresses = addresses
        self.current.child = thread = Thread(identifier, self.current, size)
        thread.attributes = tuple({**_PER_THREAD_ATTRIBUTES, "arguments": (elements,)}.values())
        self._others.add(thread)
        self._ready.appendleft(thread)
        return True

    def park(self, address: int) -> None:
        """Make the current thread wait on an address, like a futex.

        The wait ends at `unpark` or `remove_from_wait_queue`.
        """
        self.current.parked_at = address
        self._parked.setdefault(address, {})[self.current] = None

    def remove_from_wait_queue(self, thread: Thread) -> None:
        """Remove a thread from the wait queue of the address on which it is parked."""
        assert thread.parked_at is not None
        queue = self._parked[thread.parked_at]
        del queue[thread]
        if not queue:
            del self._parked[thread.parked_at]
        thread.parked_at = None

    def unpark(self, address: int, count: int) -> None:
        """Wake up to `count` of the threads that are parked on an address, oldest first."""
        while count and address in self._parked:
            thread = next(iter(self._parked[address]))
            self.remove_from_wait_queue(thread)
            self._make_ready(thread)
            count -= 1

    def yield_to_other_threads(self) -> None:
        """Make the current thread yield to all other runnable threads when its host call returns."""
        self._is_yielding = True

    def notify(self, identifier: int | None = None) -> None:
        """Wake a thread's event loop from its current or next wait.

        If `identifier` is None, wake the event loops of all other threads.
        """
        if identifier is None:
            threads = {self.main, *self._others} - {self.current}
        else:
            threads = {each for each in self._others if each.identifier == identifier} or {self.main}
        for thread in threads:
            thread.notified = True
            if thread.parked_at is None and not thread.sleeping:
                self._make_ready(thread)

    def thread_cpu_ns(self) -> int:
        """Return the CPU time of the running thread, in nanoseconds."""
        process_cpu_ns: int = self._fiber.cpu_now_ns()
        return self._last_run.cpu_ns + process_cpu_ns - self._switched_at_ns

    def claim_memory(self) -> bool:
        """Return whether the current thread's store may be given the shared memory.

        This returns True only once per thread, while the thread's instance is being created.
        """
        thread = self.current
        allowed, thread.has_memory = thread.started is None and not thread.has_memory, True
        return allowed

    # --- preemption
    def request_yield(self) -> None:
        """Ask the running thread to release the GIL and make a host call, so that threads can be switched.

        A worker's watch thread calls this while the guest runs.
        """
        with self._yield_lock, contextlib.suppress(MemoryFaultError):
            if self._yield_addresses is None:
                return
            flag, state_pointer, breaker_offset = self._yield_addresses
            # The flag comes first. A thread that is about to free its thread state then calls the host and
            # waits for the lock, so the write below cannot land in freed memory.
            self.memory.write_u32(flag, 1)
            if state := self.memory.read_u32(state_pointer):
                self.memory.set_bits(state + breaker_offset, _DROP_GIL_REQUEST)

    def _cancel_yield(self) -> None:
        with self._yield_lock:
            if self._yield_addresses is not None and self._yield_addresses[0] + 4 <= self.memory.size:
                self.memory.write_u32(self._yield_addresses[0], 0)

    # --- for the fiber
    def run_time_slice(self, until: int) -> int:
        """Run threads until the process ends, the time `until` has passed, or all threads are waiting.

        Raises `EndOfProcess`.
        """
        fiber = self._fiber
        if fiber.ending is None:
            self._retry_blocked_calls()
        if self._is_running and self._next_ready_thread() is not None:
            self.request_yield()
        has_run = False
        while fiber.ending is None:  # otherwise a host call could take effect after a kill
            if not self._is_running and not self._switch_to_next_thread():
                # The threads that ran, or the host's callbacks, may have unblocked another thread.
                if not (fiber.run_loop_callbacks() or has_run):
                    return self._block()
                has_run = False
                self._retry_blocked_calls()
                continue
            has_run = True
            # Idleness lasts until the main thread's code runs. A thread that ran first would overwrite
            # CPython's current thread state, and the main thread would then wait for the GIL that it holds.
            self._is_idle &= fiber.attempt is not None
            if fiber.store is None:
                self._begin_instance()
            elif fiber.attempt is not None:
                if not self._attempt_host_call():
                    self._waiting[self.current] = None
                    self._is_running = False
                elif self._is_yielding:
                    self._retry_blocked_calls()
                    self._ready.append(self.current)
                    self._is_running = self._is_yielding = False
            elif fiber.store.poll():
                if self.current is not self.main:
                    self._next_phase()
                elif fiber.next_phase(fiber.store):
                    return ENDED
                else:
                    self._is_idle = not fiber.store.is_calling
            elif fiber.attempt is None:  # an epoch
                break
            if fiber.yield_now or time.monotonic_ns() > until:
                fiber.yield_now = False
                break
        return SLICE_EXPIRED

    def close(self) -> None:
        """Delete all threads except the main thread, and make the main thread current."""
        with self._yield_lock:  # the memory is about to be freed
            self._yield_addresses = None
        for thread in list(self._others):
            self._switch_to_thread(thread)
            self._delete_current_thread()
        self._switch_to_thread(self.main)

    # --- scheduling
    def _switch_to_thread(self, thread: Thread) -> None:
        if thread is not self.current:
            fiber = self._fiber
            self.current.attributes = _read_attributes(fiber)
            for name, value in zip(_PER_THREAD_ATTRIBUTES, thread.attributes, strict=True):
                setattr(fiber, name, value)
            self.current = thread

    def _only_allowed_thread(self) -> Thread | None:
        """Return the only thread that may run now, or None if all may."""
        if self._is_idle:
            return self.main
        thread = self.exclusive
        if thread is None or thread.parked_at is not None or (thread.child and thread in self._waiting):
            return None
        return thread

    def _next_ready_thread(self) -> Thread | None:
        if (sole := self._only_allowed_thread()) is not None:
            return sole if sole in self._ready else None
        return self._ready[0] if self._ready else None

    def _switch_to_next_thread(self) -> bool:
        """Make the next runnable thread current. Return False if no thread can run."""
        thread = self._next_ready_thread()
        if thread is None:
            return False
        self._ready.remove(thread)
        self._cancel_yield()
        if thread is not self._last_run:
            now = self._fiber.cpu_now_ns()
            self._last_run.cpu_ns += now - self._switched_at_ns
            self._last_run, self._switched_at_ns = thread, now
        self._switch_to_thread(thread)
        self._is_running = True
        return True

    def _make_ready(self, thread: Thread) -> None:
        """Make a waiting thread retry its host call the next time it is scheduled."""
        if thread in self._waiting:
            del self._waiting[thread]
            self._ready.append(thread)

    def _attempt_host_call(self) -> bool:
        """Attempt the current thread's host call. Return False if the thread must wait."""
        fiber, thread = self._fiber, self.current
        thread.deadline, thread.sleeping = None, False
        errno = fiber.attempt(fiber, *fiber.arguments)
        if errno is not None:
            fiber.complete_call(errno)
        return errno is not None

    def _threads_to_retry(self) -> list[Thread]:
        sole = self._only_allowed_thread()
        return list(self._waiting) if sole is None else [sole]

    def _retry_blocked_calls(self) -> None:
        """Retry the blocked host calls that may be able to complete now. This runs no guest code."""
        loaded, now = self.current, time.monotonic_ns()
        for thread in self._threads_to_retry():
            waits_for_event = thread.parked_at is None and not thread.sleeping
            is_due = thread.deadline is not None and thread.deadline <= now
            # The main thread is always retried, because it may have been interrupted.
            if thread in self._waiting and (waits_for_event or is_due or thread is self.main):
                self._switch_to_thread(thread)
                if self._attempt_host_call():
                    self._make_ready(thread)
        self._switch_to_thread(loaded)

    def _block(self) -> int:
        """Schedule the fiber's wake-up. Raises `EndOfProcess` if no thread can ever run again."""
        waiting = self._threads_to_retry()
        deadlines = [thread.deadline for thread in waiting if thread.deadline is not None]
        if deadlines:
            self._wake_at(self._fiber, min(deadlines))
        elif self._fiber.interrupt is None and all(thread.parked_at is not None for thread in waiting):
            posix = self._fiber.posix
            # A subprocess, or a root with a signal handler, may be waiting for a signal.
            if posix is None or (posix is posix.sandbox.root and posix.deliver is None):
                raise EndOfProcess(Trapped(DEADLOCK_MESSAGE))
        return BLOCKED

    # --- the life of a thread other than the main thread
    def _begin_instance(self) -> None:
        fiber = self._fiber
        (table_elements,) = fiber.arguments
        fiber.program.begin_thread_instance(fiber, fiber.new_store(table_elements))

    def _next_phase(self) -> None:
        """Start the current thread's next phase, because its future has finished.

        Raises `EndOfProcess` if the thread trapped.
        """
        fiber, thread = self._fiber, self.current
        failure = fiber.store.finish()
        self._is_running = False
        if thread.started:
            if failure is not None:
                raise EndOfProcess(trap_reason(*failure))
            self._delete_current_thread()
            return
        thread.started = failure is None
        assert thread.creator is not None
        self._make_ready(thread.creator)
        thread.creator = None
        if thread.started:
            fiber.program.begin_thread(fiber.store, thread.identifier)
            self._ready.append(thread)
        else:
            self._delete_current_thread()

    def _delete_current_thread(self) -> None:
        """Delete the current thread, and make the main thread current instead."""
        fiber, thread = self._fiber, self.current
        if fiber.store is not None:
            fiber.handles.memory.hold(fiber.store, 0)  # the arguments of its blocked calls
            fiber.store.close()
        self._others.remove(thread)
        if self.exclusive is thread:
            self.exclusive = None
        MEMORY_MAP_BUDGET.release(self._maps_per_thread)
        fiber.charge_memory(-thread.charged_bytes)
        self._switch_to_thread(self.main)
