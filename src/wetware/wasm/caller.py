"""The protocols of a process that `Fiber` meets, for the code that serves processes.

Streams need the least (`streams/waker.py`), host functions more (`Caller`); programs set up the store of a
process, too (`Guest`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Protocol

from wetware.wasm.streams.waker import Waker

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.process.reasons import ExitReason
    from wetware.wasm.gathered_output import GatheredOutput
    from wetware.wasm.limits import Limits
    from wetware.wasm.program import Program
    from wetware.wasm.streams.channel import Channel
    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.outputs import Output
    from wetware.wasm.wasi.setup import WasiSetup
    from wetware.wasm.wasi2.network import Network

__all__ = ["Caller", "Guest"]


class OnRest(Protocol):
    """Takes the state of a process once, when it rests after it was `prepared` for that."""

    prepared: bool

    def __call__(self, fiber: Any, /) -> object:
        """Take it."""


class Caller(Waker, Protocol):
    """The process that has called a host function.

    Attributes:
        block, continuation: addresses of the native block, and of the continuation in there (`hostcall.py`).
        attempt, arguments, results: the pending host call, its arguments, and the address of its result.
        base, size: the address of the guest's memory during a host call, and its size in bytes.
        program: the program that the process runs.
        cpu_ns: nanoseconds of processor time that the process is charged with.
        inputs, outputs: the streams of the process, by descriptor.
        streams: the number of lowest descriptors that are streams at first.
        deferred_channel: the channel that `open_channel` connects, and whether it is a listener.
        nonblocking: the descriptors that answer EAGAIN in place of waiting.
        output_used: the number of bytes that the process has printed.
        ending: the exit reason of a process that was told to end; None for others.
        yield_now: whether the slice ends with this host call.
        waiting_for: the events that the pending host call waits for, with relative times made absolute.
        clock_base: the start of the guest's monotonic clock, in nanoseconds of `time.monotonic_ns`.
        gathered: the gathered output; None where the guest's module gathers none, or not yet.
        limits: the limits of the process.
        wasi: arguments, environment and directories; None where the program imports no function for these.
        network: the network that the guest's sockets reach.
        interrupt: interrupts the guest's computation; None where the guest has not asked for that.
        handles: the resources of a component.
        keep: the program's own state for this process: linkers, or a call's arguments.
        for_host: whether memory that the engine asks for now is the host's own, and not counted.
        memory_bytes, most_memory: the size of all its memories, and the limit on that, in bytes.
    """

    block: int
    continuation: int
    attempt: Any
    arguments: tuple[Any, ...]
    results: int
    base: int
    size: int
    program: Program
    cpu_ns: int
    inputs: dict[int, Input]
    outputs: dict[int, Output]
    streams: int
    deferred_channel: tuple[Channel, bool] | None
    nonblocking: frozenset[int]
    output_used: int
    ending: ExitReason | None
    yield_now: bool
    waiting_for: list[tuple[int, int, int]] | None
    clock_base: int
    gathered: GatheredOutput | None
    limits: Limits
    wasi: WasiSetup | None
    network: Network | None
    interrupt: Callable[[], None] | None
    handles: Any
    keep: Any
    on_rest: OnRest | None
    for_host: bool
    memory_bytes: int
    most_memory: int

    @property
    def has_files(self) -> bool:
        """Whether the process was granted a directory."""

    def take_memory(self, more: int) -> bool:
        """Count `more` bytes of memory, or below 0, their return; False if a limit refuses them."""

    def is_stream(self, descriptor: int) -> bool:
        """Whether a descriptor is a stream, not a file or directory."""

    def open_channel(self, descriptor: int) -> bool:
        """Connect the deferred channel, if `descriptor` is the channel's; returns whether it was."""

    def pend(self) -> None:
        """Mark the host call that was just recorded as pending."""

    def answer(self, errno: int) -> None:
        """Answer the pending host call with an errno."""

    def wrote_shortly(self) -> None:
        """Count a short write that the host has taken; after some, the guest's module gathers its output."""

    def interrupted(self) -> bool:
        """Interrupt the guest if its stdin has bytes or has ended; returns whether it was interrupted."""

    def wake_at(self, deadline: int) -> None:
        """Have the process woken at a time of `time.monotonic_ns`."""

    def run_loop_callbacks(self) -> bool:
        """On the event loop's thread, run the callbacks of `call_on_loop`; returns whether any was run.

        For a host call that would wait for the effect of these callbacks.
        """

    def moves_to_loop(self) -> bool:
        """Whether the process is to wait now, and to continue on the event loop's thread."""


class Guest(Caller, Protocol):
    """A process whose store a program sets up.

    Attributes:
        context: the store's context, for the engine.
        future: the call that is polled; 0 where the process rests between two calls.
        refused_memory: whether the process was refused more memory.
        application: the application to serve (`guest/runner/guest.wit`); empty where the program is run.
    """

    context: int
    future: int
    refused_memory: bool
    application: str

    def call(self, name: bytes) -> int:
        """The future of a call of an exported function without parameters or results."""
