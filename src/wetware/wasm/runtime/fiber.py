"""The wasmtime side of a process: a store, and the future of its `_start`, which is polled to completion.

Invariants:

1. The thread that polls a fiber owns it: only one thread at a time calls `run_time_slice` or `close` (the
   scheduler's invariant 1).
2. A poll that does not finish means either that the time slice ran out (an epoch), or that a host call is
   pending (`attempt` is set). A host call is attempted immediately, off the fiber's stack; the thread is
   released only if the call would block.
3. Once `ending` is set, no further attempt is made, so no more host calls take effect.
4. Only what the program imports is set up: wasmtime's WASI state exists only for its native functions.
5. A Python process with threads has a store for each, and `threads.py` polls them instead of
   `run_time_slice`.
"""

from __future__ import annotations

import time
from threading import get_ident
from typing import TYPE_CHECKING, Any, Final, Literal, Protocol

from wetware.process.call_stacks import ProcessStack
from wetware.process.reasons import Exited, ExitReason, Limit, Trapped
from wetware.wasm.common import abi
from wetware.wasm.common.traps import EndOfProcess, trap_reason
from wetware.wasm.limits import Limits
from wetware.wasm.runtime.buffered_output import BufferedGuestOutput, OutputWatcher
from wetware.wasm.runtime.deferred_warnings import print_warnings
from wetware.wasm.runtime.fiber_streams import FiberStreams
from wetware.wasm.runtime.hostcall import CURRENT_FIBERS
from wetware.wasm.runtime.slices import BLOCKED, ENDED, SLICE_EXPIRED
from wetware.wasm.runtime.threads import Threads
from wetware.wasm.unsafe.memory import MemoryFaultError, Region
from wetware.wasm.unsafe.store import Store

if TYPE_CHECKING:
    from collections.abc import Callable
    from types import ModuleType

    from wetware.base.deadline import Deadline
    from wetware.process.budget import Budgets
    from wetware.wasm.posix.launcher import Launcher
    from wetware.wasm.posix.process import SandboxProcess
    from wetware.wasm.runtime.caller import IdleCallback
    from wetware.wasm.runtime.image_memory import ImageMemory
    from wetware.wasm.runtime.preemption import Clock
    from wetware.wasm.runtime.program import Program, StackSource
    from wetware.wasm.runtime.stacks import StackUsage
    from wetware.wasm.runtime.typed_hostcall import Handler
    from wetware.wasm.runtime.wasi_setup import WasiSetup
    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.network import Network
    from wetware.wasm.streams.outputs import Output

__all__ = ["BLOCKED", "ENDED", "SLICE_EXPIRED", "Fiber"]

SHORT_WRITES_BEFORE_BUFFERING: Final = 4
"""The number of short writes after which a process buffers its output. Quiet programs rarely write more."""
DIRTY_PAGE_COUNT_INTERVAL_NS: Final = 50_000_000
"""The CPU time between two counts of a process's dirty image pages, in nanoseconds."""
SLICE_NS: Final = 5_000_000
"""How long a fiber that keeps making host calls may run before another fiber gets a turn."""

_NO_MEMORY: Final = Region()

State = Literal["new", "ready", "running", "waiting", "parked", "ended"]


class LoopCallbacks(Protocol):
    """Runs a fiber's callbacks on the event loop's thread. `LoopThread` documents the methods."""

    def call(self, fiber: Fiber, callback: Callable[[], object]) -> None: ...
    def run_callbacks(self, fiber: Fiber) -> bool: ...
    def should_take_over_fiber(self, fiber: Fiber) -> bool: ...


class FiberScheduler(Protocol):
    """The interface that a fiber needs from the scheduler."""

    @property
    def clock(self) -> Clock[Fiber]:
        """The clock that wakes a fiber at a given time."""

    @property
    def loop_thread(self) -> LoopCallbacks:
        """The event loop's thread."""

    def wake(self, fiber: Fiber) -> None:
        """Make a waiting fiber runnable. Thread-safe."""

    def charge_memory_growth(self, fiber: Fiber) -> Limit | None:
        """Charge a fiber's memory growth to its node. Return the limit that would be exceeded, if any."""

    def subprocess_handlers(self) -> ModuleType:
        """Return the handlers of a Python process's calls about subprocesses."""

    def launcher_for(self, fiber: Fiber, /) -> Launcher:
        """Return a launcher for a fiber's subprocesses. Raises `LocalError` if it cannot have any."""


class Fiber(FiberStreams):
    """The part of a process that runs in the engine: a guest's wasmtime store and its separate stack.

    Args:
        scheduler: The scheduler that polls the fiber.
        program: The program to run.
        limits: The process's limits.
        stdin: The input for descriptor 0.
        stdout: The output for descriptor 1.
        stderr: The output for descriptor 2.
        wasi: The arguments, environment and directories; None if the program imports no function for them.
        owner: The process that the fiber belongs to, which this class never inspects; None for a prestarted
            fiber.
    """

    __slots__ = (
        *("_loop_thread", "_phase", "_scheduler", "_slice_start", "arguments", "armed", "attempt", "budgets"),
        *(
            "called_from_runner",
            "clock_base",
            "committed",
            "counted",
            "cpu_ns",
            "deadline",
            "ending",
            "expires",
        ),
        *(
            "for_host",
            "gathered",
            "handles",
            "has_own_data",
            "host_ns",
            "image_memory",
            "interrupt",
            "keep",
            "limits",
        ),
        *("max_memory", "memory", "memory_bytes", "moving_to_loop", "network", "ns_per_response", "on_rest"),
        *(
            "output_used",
            "output_watch",
            "over",
            "owner",
            "program",
            "reason",
            "recount_at",
            "refused_memory",
        ),
        *("reserved", "short_slices", "short_writes", "stacks", "state", "suspended", "threads", "unchanged"),
        *("errands", "posix", "subprocess_ns", "waiting_for", "wanted", "wasi", "woken", "yield_now"),
        "_stack_reader",
    )
    total_bytes = 0  # as in `IsolatedGuest`; here `size` includes the shared pages

    def __init__(
        self,
        scheduler: FiberScheduler,
        program: Program,
        limits: Limits,
        stdin: Input,
        stdout: Output,
        stderr: Output,
        wasi: WasiSetup | None,
        owner: Any,
    ) -> None:
        super().__init__(stdin, stdout, stderr)
        self._scheduler = scheduler
        self._loop_thread = scheduler.loop_thread
        self.program = program
        self.limits = limits
        self.wasi = wasi
        self.owner = owner
        self.state: State = "new"
        self.ending: ExitReason | None = None
        self.reason: ExitReason | None = None
        self.suspended = False
        self.woken = False
        self.short_slices = 0  # consecutive short slices
        self.ns_per_response = 0  # CPU time per host response, in the last slice
        self.host_ns = 0  # this slice's CPU time in host callbacks
        self.called_from_runner = False  # the last event loop callback came from a runner
        self.moving_to_loop = False  # waiting for the event loop's thread to take it over
        self.yield_now = False
        self.armed: tuple[int, int] | None = None  # its entries in the clock's heap
        self.expires: tuple[int, int] | None = None
        self.deadline: Deadline | None = None  # set if approval waits can extend the time limit
        self.wanted = 0
        self.waiting_for: list[tuple[int, int, int]] | None = None
        self.attempt: Any = None  # the pending host call
        self.arguments: tuple[Any, ...] = ()
        self.memory = _NO_MEMORY
        self.image_memory: ImageMemory | None = None
        self.output_used = 0
        self.cpu_ns = program.spent_ns  # without the current slice
        self._slice_start: tuple[int, int] | None = None  # the polling thread's CPU clock, and its reading
        self.memory_bytes = 0
        self.max_memory = 0  # the limit on all memories together, in bytes
        self.unchanged = 0  # bytes of the image that are still shared with other processes
        self.recount_at = self.cpu_ns + DIRTY_PAGE_COUNT_INTERVAL_NS  # when to recompute `unchanged`
        self.stacks: StackUsage | None = None  # set by the engine's allocator if the stacks are large
        self.refused_memory = False
        self.for_host = False  # memory allocated now belongs to the host, and is not counted
        self.over: ExitReason | None = None  # usually the limit of a node or subtree that growth exceeded
        self.counted = 0
        self.committed = 0
        self.budgets: Budgets = ()
        self.reserved = 0
        self.clock_base = 0
        self._phase = 0
        self._stack_reader: StackSource | None = None
        self.keep: Any = None  # the program's per-process state
        self.handles: Any = None  # a component's resource table
        self.network: Network | None = None  # the network that the guest's sockets reach
        self.gathered: BufferedGuestOutput | None = None
        self.output_watch: OutputWatcher | None = None  # flushes buffered output if there are no time slices
        self.has_own_data = False
        self.short_writes = 0
        self.interrupt: Callable[[], None] | None = None
        self.on_rest: IdleCallback | None = None
        self.threads: Threads | None = None
        self.posix: SandboxProcess | None = None
        self.subprocess_ns = 0
        self.errands: tuple[Callable[[], None], ...] = ()  # to be called before the next slice, by its thread

    def assign_to_process(
        self, limits: Limits, stdin: Input, stdout: Output, stderr: Output, wasi: WasiSetup, owner: Any
    ) -> None:
        """Assign a prestarted, waiting fiber to a process, and reset the fiber's clocks."""
        self.limits = limits
        self.inputs = {0: stdin}
        self.outputs = {1: stdout, 2: stderr}
        self.wasi = wasi
        self.owner = owner
        self.cpu_ns = 0
        self.clock_base = time.monotonic_ns()

    # --- methods for host functions, as in `Caller` ---
    @property
    def has_files(self) -> bool:
        return self.wasi is not None and bool(self.wasi.directories)

    @property
    def may_wait_for_disk(self) -> bool:
        """Whether the process or its sandbox was granted a directory."""
        wasi = self.wasi if self.posix is None else self.posix.sandbox.root_fiber.wasi
        return wasi is not None and bool(wasi.directories)

    @property
    def size(self) -> int:
        """The size of a core module's memory, for `ResourceCounters`."""
        return self.memory.size

    @property
    def memory_map_count(self) -> int:
        """The number of memory maps that are charged to the process."""
        return self.program.maps

    def cpu_now_ns(self) -> int:
        """Return the CPU time used until now, including the slice in progress. Thread-safe."""
        start = self._slice_start
        if start is None:
            return self.cpu_ns
        now = time.clock_gettime_ns(start[0])
        if self._slice_start is not start:  # that thread may since have worked for another process
            return self.cpu_ns
        return self.cpu_ns + now - start[1] - self.host_ns

    def read_stack(self) -> ProcessStack | None:
        """Return where the process's threads and tasks are; None if it is not Python. Thread-safe."""
        if (reader := self._stack_reader) is not None:
            return reader.read()
        return ProcessStack() if self.program.has_stack else None

    def wake(self) -> None:
        """Make the fiber runnable if it is waiting. Thread-safe."""
        self._scheduler.wake(self)

    def subprocess_handler(self, name: str) -> Handler:
        """Return a handler for `wasi2/processes.py`."""
        found: Handler = getattr(self._scheduler.subprocess_handlers(), name)
        return found

    def new_launcher(self) -> Launcher:
        """Return a launcher for the process's subprocesses. Raises `LocalError` if it cannot have any."""
        return self._scheduler.launcher_for(self)

    def call_on_loop(self, callback: Callable[[], object]) -> None:
        """Schedule `callback` on the event loop.

        It runs after this time slice, or in `run_loop_callbacks`.
        """
        self._loop_thread.call(self, callback)

    def run_loop_callbacks(self) -> bool:
        """Run the `call_on_loop` callbacks if on the event loop's thread. Return True if any ran."""
        return self._loop_thread.run_callbacks(self)

    def should_move_to_loop(self) -> bool:
        """Return whether the fiber should yield now, so that it can continue on the event loop's thread."""
        return self._loop_thread.should_take_over_fiber(self)

    def interrupt_if_requested(self) -> bool:
        """Interrupt the guest if the host has requested it, and return whether the guest was interrupted.

        The host makes the request by writing to the guest's stdin or closing it. A pending signal from
        another process of its sandbox also interrupts it.

        Does nothing unless the guest has enabled interrupts. Only the main thread is interrupted.
        """
        if self.interrupt is not None and self.inputs[0].available(self) is not None:
            self.interrupt()
        elif (posix := self.posix) is None or posix.deliver is None or not posix.deliver():
            return False
        return self.threads is None or self.threads.current is self.threads.main

    def wake_at(self, deadline: int) -> None:
        """Schedule a wake-up at a `time.monotonic_ns` time."""
        if self.threads is None:
            self._scheduler.clock.wake_at(self, deadline)
        else:
            self.threads.current.deadline = deadline

    def get_or_create_threads(self) -> Threads:
        """Return the scheduler of the process's threads, creating it on first use."""
        if self.threads is None:
            self.threads = Threads(self, self._scheduler.clock.wake_at)
        return self.threads

    def end_if_memory_is_corrupt(self) -> None:
        """Raise `EndOfProcess` if the guest has used the null pointer from a failed allocation."""
        if (reason := self.program.memory_corruption_reason(self)) is not None:
            raise EndOfProcess(reason)

    def complete_call(self, errno: int) -> None:
        """Complete the pending host call with an errno. The next poll resumes the guest."""
        self.attempt = self.waiting_for = None
        self.arguments = ()  # or they would stay alive, uncharged, until the next call
        assert self.store is not None
        self.store.complete_host_call(errno)

    def count_short_write(self) -> None:
        """Count a short write. After several short writes, the guest starts buffering its output."""
        self.short_writes += 1
        if self.short_writes == SHORT_WRITES_BEFORE_BUFFERING and self.program.gathers:
            assert self.store is not None
            self.for_host = True  # or the output buffer would count against the guest's limit
            buffer = self.program.start_output_buffering(self, self.store)
            self.for_host = False
            if buffer is not None:
                self.gathered = BufferedGuestOutput(self, *buffer, self.output_watch)

    # --- lifecycle ---
    def new_store(self, table_cap: int) -> Store:
        """Create the wasmtime store. `table_cap` limits each table's size."""
        self.store = store = Store(self.program.engine, table_cap, self.program.counts)
        return store

    def _create_store_and_instantiate(self) -> Store:
        program = self.program
        budget = program.budget(self.limits.memory)
        self.max_memory = budget.memory_bytes
        store = self.new_store(budget.table_elements)
        if self.wasi is not None:
            self.clock_base = time.monotonic_ns()
        program.begin_instance(self, store)
        return store

    def run_time_slice(self) -> int:
        """Run the process, and return why it stopped: `ENDED`, `SLICE_EXPIRED` or `BLOCKED` (must wait)."""
        begun = time.thread_time_ns()
        until = time.monotonic_ns() + SLICE_NS  # ten times cheaper to read than the thread's CPU clock
        thread = get_ident()
        self._slice_start = time.pthread_getcpuclockid(thread), begun
        CURRENT_FIBERS[thread] = self  # the engine's callbacks have no other way to find their process
        try:
            store = self.store
            if store is None:
                store = self._create_store_and_instantiate()
            elif (self.interrupt or self.posix) and store.is_calling:  # an idle guest will read that input
                self.interrupt_if_requested()
                if (posix := self.posix) is not None and posix.on_signal is not None and posix.pending:
                    posix.on_signal()
            if self.errands:
                errands, self.errands = self.errands, ()
                for errand in errands:
                    errand()
            if self.attempt is not None:
                # The epoch may have advanced while the guest waited, which would end this slice at its start.
                store.renew_time_slice()
            threads = self.threads
            if threads is not None:
                return threads.run_time_slice(until)
            while True:
                attempt = self.attempt
                if attempt is not None:
                    # Without this check, a host call could take effect after a kill (invariant 3).
                    if self.ending is not None:
                        return SLICE_EXPIRED
                    try:
                        errno = attempt(self, *self.arguments)
                    except MemoryFaultError:
                        errno = abi.EFAULT
                    if errno is None:
                        if self.threads is not None:  # this call has created them
                            return self.threads.run_time_slice(until)
                        # The host may be able to respond immediately. Otherwise each response would cost an
                        # iteration of the event loop.
                        if self.run_loop_callbacks() and self.woken:
                            self.woken = False
                            continue
                        return BLOCKED
                    self.complete_call(errno)
                    if self.yield_now:
                        self.yield_now = False
                        return SLICE_EXPIRED
                    if time.monotonic_ns() > until:
                        return SLICE_EXPIRED
                if store.poll():
                    if self.next_phase(store):
                        return ENDED
                elif self.attempt is None:
                    return SLICE_EXPIRED
        except EndOfProcess as end:
            self.reason = end.reason
            return ENDED
        finally:
            if self.gathered is not None:
                self.gathered.forward_buffered_bytes()
            if self.refused_memory:  # the process may have exited, or may never call the host again
                self.over = self.over or self.program.memory_corruption_reason(self)
            del CURRENT_FIBERS[thread]
            spent = time.thread_time_ns() - begun - self.host_ns
            # No call comes between these three lines, so no thread switch: `cpu_now_ns` sees all or none.
            self._slice_start = None
            self.cpu_ns += spent
            self.host_ns = 0
            is_freed_next = self.reason is not None and self.program.is_subprocess
            if self.stacks is not None and self.cpu_ns >= self.stacks.due_ns and not is_freed_next:
                self.over = self.stacks.charge(self) or self.over
            if self.posix is not None:
                self.posix.sandbox.charge_slice(self, spent)

    def next_phase(self, store: Store) -> bool:
        """Collect the result of the phase that has just finished, such as instantiation, and start the next.

        Return True if no phase is left.
        """
        if (failure := store.finish()) is not None:
            self.reason = trap_reason(*failure)
            return True
        phase, self._phase = self._phase, self._phase + 1
        if not phase:
            self._stack_reader = self.program.stack_reader(self)
        if self.program.start_next_phase(self, store, phase):
            return False
        self.reason = self.program.outcome(self, store)
        return True

    def close(self, reason: ExitReason, *, later: bool = False) -> ExitReason:
        """Release the store and the streams. With `later`, the store is deleted after the exit is reported.

        Returns the final exit reason, which may name a limit that caused the exit.
        """
        if (reader := self._stack_reader) is not None:  # first, because another thread may be reading
            reason, self._stack_reader = reader.close(reason), None
        if (posix := self.posix) is not None and posix is posix.sandbox.root:
            posix.sandbox.close(reason)
        if self.threads is not None:  # before the main thread's store, which owns their memory
            self.threads.close()
            self.threads = None
        store, self.store = self.store, None
        if store is not None and store.is_calling:
            store.finish()
        if self.gathered is not None:
            if self.gathered.lost is not None and isinstance(reason, Exited):
                reason = Trapped(f"its output cannot be written: {self.gathered.lost.strerror}")
            self.gathered.close()  # before the store, or the watch thread would read freed memory
        if store is not None:
            if isinstance(reason, Trapped) or (isinstance(reason, Exited) and reason.code):
                reason = self.program.abnormal_exit_reason(self, reason)
            if later:
                self.program.engine.defer_store_deletion(store)
            else:
                store.close()
        if self.gathered is not None:
            self.gathered = None
            self.program.end_output_buffering()
        if self.warnings:
            print_warnings(self)
        self.program.release_instance(self)
        self.network = self.keep = self.attempt = self.waiting_for = None
        self.arguments = ()
        if posix is not None and posix is not posix.sandbox.root:
            posix.on_fiber_closed(self, reason)
        self.close_streams()
        return reason

    # --- memory accounting ---
    def charge_memory(self, more: int) -> bool:
        """Account for `more` bytes of memory (negative to release). Return False if a limit refuses them."""
        if (posix := self.posix) is not None:
            return posix.sandbox.usage.charge_memory(self, more)
        return self.charge_own_memory(more)

    def charge_own_memory(self, more: int) -> bool:
        """Like `charge_memory`, without regard to the other processes of a sandbox."""
        if self.memory_bytes + more > self.max_memory:
            self.refused_memory = True
            return False
        self.memory_bytes += more
        # A prestarted fiber's memory (`host/prestarted.py`) is charged to the node only once a process adopts
        # it.
        over = None if self.owner is None else self._scheduler.charge_memory_growth(self)
        if over is not None:
            self.memory_bytes -= more
            self.over = over
        return over is None

    def private_memory_bytes(self) -> int:
        """Return the process's private memory in bytes, excluding unmodified pages of the shared image."""
        return self.memory_bytes - self.unchanged

    def recount_dirty_pages(self) -> Limit | None:
        """Recount the dirty pages of the image. Return the memory limit that is now exceeded, if any."""
        self.recount_at = self.cpu_ns + DIRTY_PAGE_COUNT_INTERVAL_NS
        self.unchanged = 0 if self.image_memory is None else self.image_memory.unmodified_bytes()
        return None if self.owner is None else self._scheduler.charge_memory_growth(self)
