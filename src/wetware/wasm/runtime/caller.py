"""Protocols that describe the parts of a `Fiber` that host code uses.

Streams need the least (`streams/waker.py`), host functions need more (`Caller`), and programs also set up the
process's wasmtime store (`Guest`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Protocol

from wetware.wasm.streams.waker import Waker

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.process.reasons import ExitReason
    from wetware.wasm.limits import Limits
    from wetware.wasm.posix.process import SandboxProcess
    from wetware.wasm.runtime.buffered_output import BufferedGuestOutput, OutputWatcher
    from wetware.wasm.runtime.image_memory import ImageMemory
    from wetware.wasm.runtime.import_call import ImportCall
    from wetware.wasm.runtime.program import Program
    from wetware.wasm.runtime.stacks import StackUsage
    from wetware.wasm.runtime.threads import Threads
    from wetware.wasm.runtime.typed_hostcall import Handler
    from wetware.wasm.runtime.wasi_setup import WasiSetup
    from wetware.wasm.streams.channel import Channel
    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.network import Network
    from wetware.wasm.streams.outputs import Output
    from wetware.wasm.unsafe.memory import Region
    from wetware.wasm.unsafe.store import Store

__all__ = ["Caller", "Guest", "WaitingExchange"]


class IdleCallback(Protocol):
    """A one-shot callback that snapshots a process once the process is idle and `prepared` is set."""

    prepared: bool

    def __call__(self, fiber: Any, /) -> object:
        """Take the snapshot."""


class WaitingExchange(Protocol):
    """Writes to a guest's channel, and blocks the thread until it can read. Only a worker has one."""

    def __call__(
        self, caller: Caller, content: bytes, limit: int, milliseconds: float | None, /
    ) -> bytes | None:
        """Return at most `limit` bytes; none if the wait has ended otherwise. None declines the call."""


class Caller(Waker, Protocol):
    """The process that called a host function.

    Attributes:
        attempt, arguments: The pending host call, and its arguments.
        memory: The memory of a core module; empty before its first host call.
        image_memory: The memory of a Python process, which starts from an image; otherwise None.
        program: The program that the process runs.
        cpu_ns: The CPU time charged to the process, in nanoseconds.
        host_ns: The time to subtract from the thread's CPU time in this slice.
        inputs, outputs: The process's streams, by descriptor.
        streams: The number of descriptors, counted from 0, that refer to streams when the process starts.
        deferred_channel: The channel that `open_channel` connects, and whether the guest must accept that
            channel from a listening socket.
        nonblocking: The descriptors that return EAGAIN instead of waiting.
        output_used: The number of bytes that the process has printed.
        warnings: What it has yet to be told on its stderr (`deferred_warnings.py`).
        ending: The exit reason if the process has been asked to end, otherwise None.
        yield_now: Whether the time slice ends with this host call.
        waiting_for: The events that the pending host call waits for, with relative times made absolute.
        clock_base: The origin of the guest's monotonic clock, as a `time.monotonic_ns` value.
        gathered: The guest-side output buffer; None while the guest does not use such a buffer.
        output_watch: Flushes such output if the process has no time slices; otherwise None.
        errands: The functions that its thread calls before its next time slice.
        limits: The process's limits.
        wasi: The arguments, environment and directories; None if the program imports no function for them.
        network: The network that the guest's sockets reach.
        calls: The call of a component's import, or of a subprocess to the installer; None if it has neither.
        waiting_exchange: Set in a worker, for a process with a channel.
        interrupt: Interrupts the guest's computation; None unless the guest has enabled interrupts.
        has_own_data: Whether a component has made a host call that other processes could not share.
        handles: A component's resource table.
        store: The wasmtime store of its main thread.
        threads: The scheduler of a Python process's threads; None until it creates one or waits for a lock.
        posix: Its place in a sandbox with subprocesses; None until it needs one (`posix/sandbox.py`).
        subprocess_ns: The CPU time of its subprocesses, in nanoseconds.
        keep: State that the program stores for this process, such as its open files.
        for_host: Whether memory that the engine allocates now belongs to the host, and so is not counted.
        memory_bytes, max_memory: The total size of the process's memories and the maximum size, in bytes.
        over: The exit reason that ends the process after this slice, whatever else has happened in it.
        refused_memory: Whether a request for more memory was refused.
    """

    attempt: Any
    arguments: tuple[Any, ...]
    memory: Region
    image_memory: ImageMemory | None
    program: Program
    cpu_ns: int
    host_ns: int
    inputs: dict[int, Input]
    outputs: dict[int, Output]
    streams: int
    deferred_channel: tuple[Channel, bool] | None
    nonblocking: frozenset[int]
    output_used: int
    warnings: dict[int, str] | None
    ending: ExitReason | None
    yield_now: bool
    waiting_for: list[tuple[int, int, int]] | None
    clock_base: int
    gathered: BufferedGuestOutput | None
    output_watch: OutputWatcher | None
    errands: tuple[Callable[[], None], ...]
    limits: Limits
    wasi: WasiSetup | None
    network: Network | None
    calls: ImportCall | None
    waiting_exchange: WaitingExchange | None
    interrupt: Callable[[], None] | None
    has_own_data: bool
    handles: Any
    store: Store | None
    threads: Threads | None
    posix: SandboxProcess | None
    subprocess_ns: int
    keep: Any
    on_rest: IdleCallback | None
    for_host: bool
    memory_bytes: int
    max_memory: int
    over: ExitReason | None
    refused_memory: bool

    @property
    def has_files(self) -> bool:
        """Whether the process was granted a directory."""

    def cpu_now_ns(self) -> int:
        """Return the CPU time used until now, including the slice in progress."""

    def charge_memory(self, more: int) -> bool:
        """Account for `more` bytes of memory (negative to release). Return False if a limit refuses them."""

    def subprocess_handler(self, name: str) -> Handler:
        """Return a handler for `wasi2/processes.py`."""

    def is_stream(self, descriptor: int) -> bool:
        """Return whether a descriptor is a stream, rather than a file or directory."""

    def open_channel(self, descriptor: int) -> bool:
        """If `descriptor` is the channel to the host and is not connected yet, connect it and return True."""

    def bind_descriptor(self, descriptor: int, reader: Input | None, writer: Output | None) -> None:
        """Give a descriptor other streams, or none, and close those that it had."""

    def end_if_memory_is_corrupt(self) -> None:
        """Raise `EndOfProcess` if the guest has used the null pointer from a failed allocation."""

    def complete_call(self, errno: int) -> None:
        """Complete the pending host call with an errno."""

    def count_short_write(self) -> None:
        """Count a short write. After several short writes, the guest starts buffering its output."""

    def interrupt_if_requested(self) -> bool:
        """Interrupt the guest if the host has requested it, by writing to the guest's stdin or closing it.

        Return True if the guest was interrupted.
        """

    def wake_at(self, deadline: int) -> None:
        """Schedule a wake-up at a `time.monotonic_ns` time."""

    def get_or_create_threads(self) -> Threads:
        """Return the scheduler of the process's threads, creating it on first use."""

    def run_loop_callbacks(self) -> bool:
        """Run the callbacks that `call_on_loop` has queued, if this is the event loop's thread.

        Return True if any callback ran. A host call uses this if it would otherwise block until the callbacks
        have run.
        """

    def should_move_to_loop(self) -> bool:
        """Return whether the process should yield now, so that it can continue on the event loop's thread."""


class Guest(Caller, Protocol):
    """The interface that a `Program` uses to set up a process's wasmtime store.

    Attributes:
        stacks: The process's native stacks, if they are large enough to be counted.
        unchanged: The bytes of its memory image that are still shared with other processes.
        application: The application to serve (`guest/runner/guest.wit`); empty for an ordinary run.
    """

    stacks: StackUsage | None
    unchanged: int
    application: str
