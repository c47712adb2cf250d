"""The wasmtime side of a process: a store, and the future of its `_start`, which is polled to completion.

Invariants:

1. The thread that polls a fiber owns it: only one thread at a time calls `run_time_slice` or `close` (the
   scheduler's invariant 1).
2. A poll that does not finish means either that the time slice ran out (an epoch), or that a host call is
   pending (`attempt` is set). A host call is attempted immediately, off the fiber's stack; the thread is
   released only if the call would block.
3. Once `ending` is set, no further attempt is made, so no more host calls take effect.
4. Only what the program imports is set up: wasmtime's WASI state exists only for its native functions.
5. The native block holds every out-pointer for the lifetime of the store.
6. A Python process with threads has a store for each, and `threads.py` polls them instead of
   `run_time_slice`.
"""

from __future__ import annotations

import ctypes
import struct
import time
from threading import get_ident
from typing import TYPE_CHECKING, Any, Final, Literal, Protocol

from wetware.process.reasons import Exited, ExitReason, Limit, Trapped
from wetware.wasm import capi
from wetware.wasm.buffered_output import BufferedGuestOutput, OutputWatcher
from wetware.wasm.fiber_streams import FiberStreams
from wetware.wasm.hostcall import CURRENT_FIBERS, PENDING, MemoryFaultError
from wetware.wasm.limits import Limits
from wetware.wasm.slices import BLOCKED, ENDED, SLICE_EXPIRED
from wetware.wasm.threads import Threads
from wetware.wasm.traps import trap_reason
from wetware.wasm.wasi import abi
from wetware.wasm.wasi.descriptor_router import ROUTED_FUNCTIONS
from wetware.wasm.wasi.functions import EndOfProcess

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.base.deadline import Deadline
    from wetware.process.budget import Budgets
    from wetware.wasm.caller import IdleCallback
    from wetware.wasm.preemption import Clock
    from wetware.wasm.program import Program
    from wetware.wasm.stacks import StackUsage
    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.outputs import Output
    from wetware.wasm.wasi.setup import WasiSetup
    from wetware.wasm.wasi2.network import Network

__all__ = ["BLOCKED", "ENDED", "SLICE_EXPIRED", "Fiber"]

SHORT_WRITES_BEFORE_BUFFERING: Final = 4
"""The number of short writes after which a process buffers its output. Quiet programs rarely write more."""
DIRTY_PAGE_COUNT_INTERVAL_NS: Final = 50_000_000
"""The CPU time between two counts of a process's dirty image pages, in nanoseconds."""
SLICE_NS: Final = 5_000_000
"""How long a fiber that keeps making host calls may run before another fiber gets a turn."""

# Offsets in the native block, which holds out-pointers and the continuation of a host call.
_TRAP_OFFSET: Final = 0
_ERROR_OFFSET: Final = 8
_INSTANCE_OFFSET: Final = 16
_EXTERN_OFFSET: Final = 32
_CALL_DONE_FLAG_OFFSET: Final = 64
_CONTINUATION_OFFSET: Final = 72
_MEMORY_OFFSET: Final = 96  # where host calls cache the memory export
_WASM_VALUE_OFFSET: Final = 128
_NATIVE_STATE_BYTES: Final = 160
_Block = ctypes.c_uint8 * _NATIVE_STATE_BYTES

_ADDRESS_STRUCT: Final = struct.Struct("<Q")
_PACKED_RESULT_BY_ERRNO: Final = [struct.pack("<B7xi", capi.KIND_I32, errno) for errno in range(80)]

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
        *("_loop_thread", "_native", "_phase", "_scheduler", "_slice_start", "arguments", "armed", "attempt"),
        *("base", "block", "budgets", "called_from_runner", "clock_base", "committed", "context"),
        *("continuation", "counted", "cpu_ns", "deadline", "ending", "expires", "for_host", "future"),
        *("gathered", "handles", "host_ns", "interrupt", "keep", "limits", "max_memory", "memory_bytes"),
        *("moving_to_loop", "network", "ns_per_response", "on_rest", "output_used", "output_watch", "over"),
        *("owner", "program", "reason", "recount_at", "refused_memory", "reserved", "results"),
        *("short_slices", "short_writes", "size", "stacks", "state", "suspended", "threads", "unchanged"),
        *("waiting_for", "wanted", "wasi", "woken", "yield_now"),
    )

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
        self.host_ns = 0  # CPU time in this slice that was spent in host callbacks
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
        self.results = 0
        self.base = 0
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
        self.over: Limit | None = None  # the node or subtree limit that growth would have exceeded
        self.counted = 0
        self.committed = 0
        self.budgets: Budgets = ()
        self.reserved = 0
        self.clock_base = 0
        self.future = 0
        self._phase = 0
        self.size = 0
        self.keep: Any = None  # the program's per-process state: linkers, or a call's arguments
        self.handles: Any = None  # a component's resource table
        self.network: Network | None = None  # the network that the guest's sockets reach
        self.gathered: BufferedGuestOutput | None = None
        self.output_watch: OutputWatcher | None = None  # flushes buffered output if there are no time slices
        self.short_writes = 0
        self.interrupt: Callable[[], None] | None = None
        self.on_rest: IdleCallback | None = None
        self.threads: Threads | None = None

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
    def memory_map_count(self) -> int:
        """The number of memory maps that are charged to the process."""
        return self.program.memory_map_count_of(self)

    def cpu_now_ns(self) -> int:
        """Return the CPU time used until now, including the slice in progress. Thread-safe."""
        start = self._slice_start
        if start is None:
            return self.cpu_ns
        now = time.clock_gettime_ns(start[0])
        if self._slice_start is not start:  # that thread may since have worked for another process
            return self.cpu_ns
        return self.cpu_ns + now - start[1] - self.host_ns

    def wake(self) -> None:
        """Make the fiber runnable if it is waiting. Thread-safe."""
        self._scheduler.wake(self)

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

        The host makes the request by writing to the guest's stdin or closing it.

        Does nothing unless the guest has enabled interrupts. Only the main thread is interrupted.
        """
        if self.interrupt is None or self.inputs[0].available(self) is None:
            return False
        self.interrupt()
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

    def mark_pending(self) -> None:
        """Mark the host call that was just recorded as pending."""
        self._native[_CALL_DONE_FLAG_OFFSET] = 0

    def complete_call(self, errno: int) -> None:
        """Complete the pending host call with an errno. The next poll resumes the guest."""
        self.attempt = self.waiting_for = None
        if self.results:
            ctypes.memmove(self.results, _PACKED_RESULT_BY_ERRNO[errno], 12)
        self._native[_CALL_DONE_FLAG_OFFSET] = 1

    def count_short_write(self) -> None:
        """Count a short write. After several short writes, the guest starts buffering its output."""
        self.short_writes += 1
        if self.short_writes == SHORT_WRITES_BEFORE_BUFFERING and self.program.gathers:
            self.for_host = True  # or the output buffer would count against the guest's limit
            address = self.program.start_output_buffering(
                self, self.block + _INSTANCE_OFFSET, self.block + _WASM_VALUE_OFFSET
            )
            self.for_host = False
            if address:
                self.gathered = BufferedGuestOutput(self, address, self.output_watch)

    # --- lifecycle ---
    def new_store(self, table_cap: int) -> None:
        """Create the wasmtime store and the host's native state. `table_cap` limits each table's size."""
        program = self.program
        self._native = native = _Block()
        self.block = block = ctypes.addressof(native)
        self.continuation = block + _CONTINUATION_OFFSET
        _ADDRESS_STRUCT.pack_into(native, _CONTINUATION_OFFSET, PENDING)
        _ADDRESS_STRUCT.pack_into(native, _CONTINUATION_OFFSET + 8, block + _CALL_DONE_FLAG_OFFSET)
        self.store = store = capi.store_new(program.engine.address, 0, 0)
        self.context = context = capi.store_context(store)
        # Without this, the engine would trap the guest at the epoch deadline instead of ending its slice.
        capi.context_set_epoch_deadline(context, 1)
        capi.context_epoch_yield_and_update(context, 1)
        capi.store_limiter(store, -1, table_cap, *program.counts)  # `charge_memory` limits memories

    def instance_and_error_addresses(self) -> tuple[int, int]:
        """Return the addresses at which wasmtime writes the new instance and the future's error."""
        return self.block + _INSTANCE_OFFSET, self.block + _ERROR_OFFSET

    def _create_store_and_instantiate(self) -> None:
        program = self.program
        budget = program.budget(self.limits.memory)
        self.max_memory = budget.memory_bytes
        table_cap = budget.table_elements
        if program.uses_descriptor_router(self):
            table_cap = max(table_cap, len(ROUTED_FUNCTIONS))  # its trampolines have a table of their own
        self.new_store(table_cap)
        block = self.block
        if self.wasi is not None:
            self.clock_base = time.monotonic_ns()
        program.prepare(self)
        self.future = program.begin_instance(
            self, block + _INSTANCE_OFFSET, block + _TRAP_OFFSET, block + _ERROR_OFFSET
        )

    def run_time_slice(self) -> int:
        """Run the process, and return why it stopped: `ENDED`, `SLICE_EXPIRED` or `BLOCKED` (must wait)."""
        begun = time.thread_time_ns()
        until = time.monotonic_ns() + SLICE_NS  # ten times cheaper to read than the thread's CPU clock
        thread = get_ident()
        self._slice_start = time.pthread_getcpuclockid(thread), begun
        CURRENT_FIBERS[thread] = self  # the engine's callbacks have no other way to find their process
        try:
            if not self.store:
                self._create_store_and_instantiate()
            elif self.interrupt is not None and self.future:  # an idle guest is about to read that input
                self.interrupt_if_requested()
            if self.attempt is not None:
                # The epoch may have advanced while the guest waited, which would end this slice at its start.
                capi.context_set_epoch_deadline(self.context, 1)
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
                    except EndOfProcess as end:
                        self.reason = end.reason
                        return ENDED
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
                if capi.call_future_poll(self.future):
                    if self.next_phase():
                        return ENDED
                elif self.attempt is None:
                    return SLICE_EXPIRED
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
            if self.stacks is not None and self.cpu_ns >= self.stacks.due_ns:
                self.over = self.stacks.charge(self) or self.over

    def finish_future(self) -> ExitReason | None:
        """Delete the finished future. If it failed, return its trap or error as an exit reason."""
        capi.call_future_delete(self.future)
        self.future = 0
        trap, error = struct.unpack_from("<QQ", self._native, _TRAP_OFFSET)
        return trap_reason(trap, error) if trap or error else None

    def next_phase(self) -> bool:
        """Collect the result of the phase that has just finished, such as instantiation, and start the next.

        Return True if no phase is left.
        """
        if (failure := self.finish_future()) is not None:
            self.reason = failure
            return True
        block = self.block
        phase, self._phase = self._phase, self._phase + 1
        following = self.program.start_next_phase(
            self, phase, block + _INSTANCE_OFFSET, block + _TRAP_OFFSET, block + _ERROR_OFFSET
        )
        if following is None:
            self.reason = self.program.outcome(self)
            return True
        self.future = following
        return False

    def call(self, name: bytes) -> int:
        """Start calling an export that has no parameters or results, and return the call's future."""
        block = self.block
        if self._look_up_export(None, name) != capi.EXTERN_FUNC:
            raise RuntimeError(f"the instance has no export named {name.decode()}")
        function = block + _EXTERN_OFFSET + 8
        return capi.func_call_async(
            self.context, function, 0, 0, 0, 0, block + _TRAP_OFFSET, block + _ERROR_OFFSET
        )

    def _look_up_export(self, instance: int | None, name: bytes) -> int:
        """Look up an export, and return its kind, or -1 if it does not exist.

        The export's handle is stored in the fiber's native state (`self.block`).
        """
        block = self.block
        at = instance or block + _INSTANCE_OFFSET
        found = capi.instance_export_get(self.context, at, name, len(name), block + _EXTERN_OFFSET)
        return self._native[_EXTERN_OFFSET] if found else -1

    def close(self, reason: ExitReason, *, later: bool = False) -> ExitReason:
        """Release the store and the streams. With `later`, the store is deleted after the exit is reported.

        Returns the final exit reason, which may name a limit that caused the exit.
        """
        if self.threads is not None:  # before the main thread's store, which owns their memory
            self.threads.close()
            self.threads = None
        if self.future:  # before the store, which the future borrows from
            capi.call_future_delete(self.future)
            self.future = 0
        if self.gathered is not None:
            if self.gathered.lost is not None and isinstance(reason, Exited):
                reason = Trapped(f"its output cannot be written: {self.gathered.lost.strerror}")
            self.gathered.close()  # before the store, or the watch thread would read freed memory
        if self.store:
            abnormal = isinstance(reason, Trapped) or (isinstance(reason, Exited) and reason.code)
            if abnormal:
                reason = self.program.abnormal_exit_reason(self, reason)
            ready = self.program.is_guest_instantiated(self, self._phase)
            if ready and abnormal and isinstance(reason, Trapped | Exited):
                reason = self._exit_reason_from_limit(reason)
            if later:
                self.program.engine.defer_store_deletion(self.store, self._native)
            else:
                capi.store_delete(self.store)
            self.store = 0
        if self.gathered is not None:
            self.gathered = None
            self.program.end_output_buffering()
        self.program.release_instance(self)
        self.network = None
        self.attempt = self.waiting_for = None
        self.close_streams()
        return reason

    # --- memory accounting ---
    def charge_memory(self, more: int) -> bool:
        """Account for `more` bytes of memory (negative to release). Return False if a limit refuses them."""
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
        self.unchanged = self.program.engine.memories.unmodified_bytes(self)
        return None if self.owner is None else self._scheduler.charge_memory_growth(self)

    def _exit_reason_from_limit(self, reason: Trapped | Exited) -> ExitReason:
        """Return a `Limit` exit reason if a limit denied a request of the failed process, else `reason`."""
        for instance, export, which in self.program.refusal_counters(self):
            if self._look_up_export(instance, export) == capi.EXTERN_GLOBAL:
                capi.global_get(
                    self.context, self.block + _EXTERN_OFFSET + 8, self.block + _WASM_VALUE_OFFSET
                )
                if struct.unpack_from("<i", self._native, _WASM_VALUE_OFFSET + capi.VAL_PAYLOAD_OFFSET)[0]:
                    return Limit(which, None, getattr(self.limits, which), str(reason))
        return reason
