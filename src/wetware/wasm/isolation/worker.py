"""The worker's main loop, which runs one guest at a time and blocks whenever the guest waits.

A worker uses the same fibers, host functions and programs as a node (`runtime/fiber.py`), so a guest sees no
difference. Only the scheduler differs: the single fiber has the thread to itself, until the guest has
subprocesses (`worker_sandbox.py`). Killing and pausing use signals, and need no code here.

Invariants:

1. The thread blocks only while the guest waits: in `_wait_for_events`, or in `exchange` for the same events.
2. Bytes that the guest writes to its channel are sent before the host call returns.
3. The final message reports the guest's exit. A worker that has not sent it was killed or has crashed.
4. Only the program, the engines and the worker's threads outlive a run (`_Lasting`). The run's memory is
   reset, and its sockets are closed, before its exit is reported: so each run pays for what it leaves
   behind.
"""

from __future__ import annotations

import contextlib
import dataclasses
import gc
import json
import os
import pickle
import select
import signal
import socket
import time
from functools import partial
from typing import TYPE_CHECKING, Any, Final, cast

from wetware.base.system.linux import process_cpu_ns
from wetware.errors import LocalError
from wetware.process.call_stacks import ProcessStack
from wetware.process.reasons import Exited, ExitReason, Trapped
from wetware.wasm.binary.cid import Cid
from wetware.wasm.common.abi import CHANNEL_DESCRIPTOR
from wetware.wasm.common.traps import EndOfProcess
from wetware.wasm.core_module.program import CoreModuleProgram
from wetware.wasm.isolation import messages
from wetware.wasm.isolation.confinement import confine
from wetware.wasm.isolation.guest_watch import SignalInterrupter, SliceTimer, WatchdogThread
from wetware.wasm.isolation.messages import U64
from wetware.wasm.isolation.node_network import NodeNetwork, socket_from_descriptor
from wetware.wasm.isolation.stack_requests import StackServer
from wetware.wasm.isolation.streams import FileOutput, Link, RelayedInput, RelayedOutput
from wetware.wasm.posix.launcher import python_handlers
from wetware.wasm.runtime.fiber import BLOCKED, ENDED, Fiber
from wetware.wasm.runtime.import_call import ImportCall
from wetware.wasm.runtime.wasi_setup import OpenDirectory, WasiSetup
from wetware.wasm.streams.channel import Channel
from wetware.wasm.streams.inputs import CLOSED_INPUT, BytesInput
from wetware.wasm.streams.outputs import NULL_OUTPUT
from wetware.wasm.system.file_rules import Directory

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Callable

    from wetware.wasm.isolation.messages import Stream, Task
    from wetware.wasm.isolation.recipes import Engines
    from wetware.wasm.isolation.worker_sandbox import WorkerSandbox
    from wetware.wasm.runtime.program import Program

__all__ = ["run"]

_LONG_RUN_NS: Final = 20_000_000
_RECEIVE_BYTES: Final = 64 * 1024
_MAX_EXCHANGES_IN_SLICE: Final = 256
"""Some accounting happens only at the end of a time slice, which `exchange` must not postpone forever."""


class SingleFiberScheduler:
    """The scheduler of a worker, which runs a single fiber.

    It also provides the fiber with stand-ins for the clock, the event loop and the loop's thread.
    """

    def __init__(self, link: Link, engines: Engines) -> None:
        self._link, self._engines = link, engines
        self._sandbox: WorkerSandbox | None = None
        self._wake_at: int | None = None
        self._woken = False
        self._reported_memory_bytes = 0
        self._relays: list[_ChannelSocket] = []
        self._unopened: Channel | None = None  # the guest's channel, until its socket arrives
        self._network: NodeNetwork | None = None
        self.slices: SliceTimer | None = None
        self.watch: WatchdogThread | None = None
        self._poller = select.poll()
        self._watched: dict[int, int] = {}  # the poller's descriptors, with their events
        self._exchanges_left = 0
        self.clock: Any = self
        self.loop_thread: Any = self

    # --- the scheduler's methods, for the fiber ---
    def wake(self, fiber: Fiber) -> None:
        self._woken = True
        if self._sandbox is not None:
            self._sandbox.ready[fiber] = None

    def wake_at(self, fiber: Fiber, deadline: int) -> None:
        if self._sandbox is not None:
            self._sandbox.wake_at(fiber, deadline)
            return
        self._wake_at = deadline if self._wake_at is None else min(self._wake_at, deadline)

    def charge_memory_growth(self, _fiber: Fiber) -> None:
        """Do nothing, because the node enforces the guest's memory limits."""

    subprocess_handlers = staticmethod(python_handlers)

    def launcher_for(self, fiber: Fiber) -> WorkerSandbox:
        from wetware.wasm.isolation.worker_sandbox import WorkerSandbox  # `Engines.commands` has loaded it

        if not getattr(fiber.program, "has_subprocesses", True):
            raise LocalError("a module cannot start a subprocess while it is preloaded; import it later")
        if self._sandbox is None:
            assert self.slices is not None
            self._sandbox = WorkerSandbox(fiber, self, self._link, self.slices, self._engines)
            self.slices.share_thread(fiber)
        return self._sandbox

    def call(self, _fiber: Fiber, callback: Callable[[], object]) -> None:
        callback()

    def run_callbacks(self, fiber: Fiber) -> bool:
        """Handle the messages and bytes that have arrived. Return True if there were any."""
        came = (bool(self._relays) or self._link.is_readable()) and self._poll_once()
        fiber.woken = fiber.woken or came
        return came

    def should_take_over_fiber(self, _fiber: Fiber) -> bool:
        return False

    # --- the event loop's methods, for channels ---
    def call_soon(self, callback: Callable[..., object], *arguments: object) -> None:
        callback(*arguments)

    call_soon_threadsafe = call_soon

    # --- the worker's own ---
    def socket_channel(self, connection: socket.socket | None, *, connected: bool = True) -> Channel:
        """Return a channel for the guest that is backed by a socket. With None, it requests one if needed."""
        channel = Channel(connected=connected, loop=cast("asyncio.AbstractEventLoop", self))
        if connection is None:
            self._unopened, self._link.on_channel_socket = channel, self._open_channel
            channel.notify_on_first_write(self._link.announce_channel)
        else:
            self._relays.append(_ChannelSocket(connection, channel))
        return channel

    def _open_channel(self, connection: socket.socket) -> None:
        assert self._unopened is not None
        channel, self._unopened = self._unopened, None
        self._relays.append(_ChannelSocket(connection, channel))

    def _await_channel_socket(self) -> None:
        """Wait for a socket that was requested, or the bytes that the guest has written would be lost."""
        while self._unopened is not None and self._link.is_channel_used:
            select.select([self._link], [], [])
            self._link.receive()

    def open_network(self) -> NodeNetwork:
        """Return the network for the guest's sockets."""
        self._network = self._link.network = NodeNetwork(self._link, self.socket_channel, self._fail_channel)
        return self._network

    def _fail_channel(self, channel: Channel) -> None:
        self._woken = True  # no event of the socket follows
        for carrier in self._relays:
            if carrier.relays(channel):
                carrier.fail()

    def finish(self) -> None:
        """Send the guest's remaining bytes, because the guest has ended."""
        for carrier in self._relays:
            carrier.finish()
            carrier.close()

    @property
    def has_subprocesses(self) -> bool:
        """Whether a subprocess is running or starting."""
        return self._sandbox is not None and not self._sandbox.is_empty

    def read_stack(self, root: Fiber, pid: int) -> ProcessStack | None:
        """Return the stack of a subprocess, or of the root if `pid` is 0. Thread-safe."""
        if not pid:
            return root.read_stack()
        fiber = None if self._sandbox is None else self._sandbox.fiber_of(pid)
        return ProcessStack() if fiber is None else fiber.read_stack()

    def _poll_once(self) -> bool:
        """Handle messages and transfer bytes without blocking. Return True if anything arrived."""
        came = self._link.receive()
        for carrier in list(self._relays):
            if carrier.send_and_receive():
                came = True
                self._link.events += 1
                if self._network is not None:
                    self._network.activity += 1
            if carrier.is_finished:
                self._relays.remove(carrier)
                carrier.close()
        return came

    def run(self, fiber: Fiber, *, is_last: bool = True) -> ExitReason:
        """Run a fiber to completion, and return its exit reason. With `is_last`, the worker exits next."""
        while True:
            try:
                self._woken = False
                self._exchanges_left = _MAX_EXCHANGES_IN_SLICE
                if self.slices is not None:
                    self.slices.on_computing_started()
                outcome = fiber.run_time_slice()
                if self.slices is not None:
                    self.slices.on_computing_stopped()
                if fiber.over is not None:
                    outcome, fiber.reason = ENDED, fiber.over
                if outcome != ENDED and (self._sandbox or self._link.sandbox_socket):
                    outcome = self._run_subprocesses(fiber, outcome)
                elif outcome == BLOCKED:
                    fiber.flush_output()
                    self._report_memory(fiber.private_memory_bytes())
                    # Otherwise the event has already arrived, and waiting could hang.
                    if not self._woken and self._link.sandbox_socket is None:
                        self._wait_for_events()
                elif outcome != ENDED:
                    self._poll_once()
                    continue
            except EndOfProcess as end:  # for example, the files of a saved session cannot be restored
                outcome, fiber.reason = ENDED, end.reason
            except LocalError as error:  # for example, a granted directory is gone
                outcome, fiber.reason = ENDED, Trapped(str(error))
            except Exception as error:  # noqa: BLE001 - a fault of ours ends this process, not the node
                outcome, fiber.reason = ENDED, Trapped(f"internal error: {error!r}")
            if outcome == ENDED:
                assert fiber.reason is not None
                if self.slices is not None:
                    self.slices.share_thread(None)
                if not is_last and self.watch is not None:
                    self.watch.forget()
                self._await_channel_socket()
                # The host may read the channel's last bytes only after the end of the guest's output.
                self._link.is_corked = not self._relays
                # The worker's exit frees an interpreter's store faster than deleting it would.
                return fiber.close(fiber.reason, later=is_last and fiber.image_memory is not None)

    def exchange(
        self, channel: Channel, fiber: Fiber, content: bytes, limit: int, milliseconds: float | None
    ) -> bytes | None:
        """See `WaitingExchange`. It does what `run` does for a waiting fiber, without suspending it."""
        link, slices = self._link, self.slices
        carrier = next((each for each in self._relays if each.relays(channel)), None)
        has_threads = fiber.threads is not None and fiber.threads.count
        has_other_work = self._woken or self._sandbox or link.sandbox_socket or has_threads
        if carrier is None or has_other_work or not (self._exchanges_left and carrier.is_idle_for(fiber)):
            return None
        self._exchanges_left -= 1
        events = link.events
        if milliseconds != 0:
            fiber.flush_output()
            self._report_memory(fiber.private_memory_bytes())
        if content:
            carrier.send(content)
        if link.events != events:  # sending has received too
            return b""
        if slices is not None:
            slices.on_computing_stopped()
        ready = self._poll(milliseconds)
        if slices is not None:
            slices.on_computing_started()
        if ready == [(carrier.fileno(), select.POLLIN)] and (received := carrier.receive_now(limit)):
            return received
        if ready:
            self._exchanges_left = 0  # the ordinary call handles it
        return b""

    def _poll(self, milliseconds: float | None, sandbox_events: int = 0) -> list[tuple[int, int]]:
        link = self._link
        watched = {link.fileno(): select.POLLIN | (select.POLLOUT if link.congested else 0)}
        for carrier in self._relays:
            if interest := carrier.wanted_poll_events:
                watched[carrier.fileno()] = interest
        if sandbox_events and link.sandbox_socket is not None:
            watched[link.sandbox_socket.fileno()] = sandbox_events
        if watched != self._watched:
            self._poller, self._watched = select.poll(), watched
            for descriptor, interest in watched.items():
                self._poller.register(descriptor, interest)
        return self._poller.poll(milliseconds)

    def _report_memory(self, held: int) -> None:
        if held != self._reported_memory_bytes and self._link.send(messages.MEMORY_SIZE, U64.pack(held)):
            self._reported_memory_bytes = held

    def _run_subprocesses(self, root: Fiber, outcome: int) -> int:
        """Run the other processes after a slice of the root. Return `ENDED` if the root must end."""

        def wait(deadline: int | None, events: int) -> None:
            before, others = self._link.events, _subprocess_bytes(root)
            self._report_memory(max(self._reported_memory_bytes, root.private_memory_bytes() + others))
            self._wake_at = deadline if before == self._link.events else 0  # sending may have received too
            self._wait_for_events(events)

        sandbox = self.launcher_for(root)
        assert self.slices is not None
        self.slices.share_thread(None)
        if outcome == BLOCKED:
            root.flush_output()
        else:
            self.wake(root)
        sandbox.run_until_root_is_ready(wait)
        self.slices.share_thread(root)
        root.reason = root.ending
        return outcome if root.ending is None else ENDED

    def _wait_for_events(self, sandbox_events: int = 0) -> None:
        """Block until there are messages, data or buffer space, or until the guest's timer is due."""
        link = self._link
        if self._unopened is not None and self._unopened.writer.ended:  # the host may be waiting for that
            link.announce_channel()
            if self._woken:  # sending may have received too
                return
        timeout = None
        if self._wake_at is not None:
            timeout = max(0.0, (self._wake_at - time.monotonic_ns()) / 1e6)
        self._wake_at = None
        self._poll(None if timeout is None else min(timeout, _MAX_WAIT_MS), sandbox_events)
        self._poll_once()
        link.flush()


_MAX_WAIT_MS: Final = 1e9
"""The maximum poll timeout in milliseconds, which must fit in 32 bits."""


class _ChannelSocket:
    """Relays one of the guest's channels to and from the node, over a non-blocking socket."""

    def __init__(self, connection: socket.socket, channel: Channel) -> None:
        self._socket = connection
        self._channel = channel
        self._unsent = b""
        self._write_closed = False  # the guest has stopped writing
        self._reads = True
        self._writes = True
        channel.receive(self.send, self._on_guest_eof)

    def fileno(self) -> int:
        return self._socket.fileno()

    @property
    def wanted_poll_events(self) -> int:
        return (select.POLLIN if self._reads and self._has_space() else 0) | (
            select.POLLOUT if self._unsent else 0
        )

    @property
    def is_finished(self) -> bool:
        """Whether the socket can no longer send or receive any bytes."""
        return (self._write_closed or not self._writes) and not self._unsent and self._channel.reader.closed

    def close(self) -> None:
        self._socket.close()

    def relays(self, channel: Channel) -> bool:
        return channel is self._channel

    def fail(self) -> None:
        """Pass on the bytes in the socket, to which the node adds none, and then fail the channel."""
        with contextlib.suppress(OSError):
            while content := self._socket.recv(_RECEIVE_BYTES):
                self._channel.reader.put(content)
        self._reads, self._writes, self._unsent = False, False, b""  # the guest's EOF is never delivered now
        self._channel.fail()

    def _has_space(self) -> bool:
        return self._channel.unread_byte_count < _RECEIVE_BYTES

    def is_idle_for(self, fiber: Fiber) -> bool:
        """Return whether this is the fiber's open channel, with nothing buffered in either direction."""
        reader, writer = self._channel.reader, self._channel.writer
        is_own = (
            fiber.inputs.get(CHANNEL_DESCRIPTOR) is reader and fiber.outputs.get(CHANNEL_DESCRIPTOR) is writer
        )
        return (
            is_own
            and self._reads
            and self._writes
            and not (self._unsent or reader.size or self._write_closed)
        )

    def receive_now(self, limit: int) -> bytes:
        """Take bytes from the socket without buffering them. `send_and_receive` notices its end."""
        try:
            return self._socket.recv(limit)
        except OSError:
            return b""

    def send(self, content: bytes) -> None:
        """Send bytes, and buffer what the socket does not take."""
        self._unsent += content
        self._flush()
        if self._unsent:
            self._channel.pause()

    def _flush(self) -> bool:
        if not self._unsent or not self._writes:
            return False
        try:
            sent = self._socket.send(self._unsent)
        except BlockingIOError:
            return False
        except OSError:
            self._writes = False
            self._unsent = b""
            self._channel.writer.reject_further_writes()  # the node says how the other direction ends
            return True
        self._unsent = self._unsent[sent:]
        if not self._unsent:
            self._channel.resume()
            if self._write_closed:
                self._shut_down_socket()
        return True

    def _on_guest_eof(self) -> None:
        self._write_closed = True
        if not self._unsent:
            self._shut_down_socket()

    def _shut_down_socket(self) -> None:
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR if self._channel.reader.closed else socket.SHUT_WR)

    def send_and_receive(self) -> bool:
        """Send and receive without blocking. Return True if any bytes moved, or an EOF arrived."""
        came = self._flush()
        while self._reads and self._has_space():
            try:
                content = self._socket.recv(_RECEIVE_BYTES)
            except BlockingIOError:
                break
            except OSError:
                content = b""
            came = True
            if content:
                self._channel.reader.put(content)
            else:
                self._reads = False
                self._channel.end()
        return came

    def finish(self) -> None:
        """Send the remaining bytes after the guest has ended, blocking as long as necessary."""
        while self._unsent and self._writes:
            if not self._flush():
                select.select([], [self._socket], [])


def _subprocess_bytes(root: Fiber) -> int:
    return root.posix.sandbox.usage.subprocess_bytes if root.posix else 0


def _open_stream(link: Link, descriptor: int, stream: Stream, files: list[int]) -> Any:
    if stream.kind == "file":
        return FileOutput(files.pop(0), stream.filetype)
    if descriptor == 0:
        if stream.kind == "node":
            link.stdin = RelayedInput(link, stream.filetype)
            return link.stdin
        return BytesInput(stream.content) if stream.kind == "bytes" else CLOSED_INPUT
    if stream.kind == "null":
        return NULL_OUTPUT
    link.outputs[descriptor] = output = RelayedOutput(link, descriptor, stream.filetype)
    return output


def _build_program(engines: Engines, task: Task, files: list[int]) -> Program:
    assert task.recipe is not None
    native = [files.pop(0) for _ in range(task.recipe.files)]
    program = task.recipe.build_program(
        engines, Cid(task.cid), task.size, *(f"/proc/self/fd/{fd}" for fd in native)
    )
    for descriptor in native:
        os.close(descriptor)
    return program


def _create_fiber(
    program: Program, scheduler: SingleFiberScheduler, link: Link, task: Task, files: list[int]
) -> Fiber:
    """Create the fiber that a task describes."""
    program.set_module_source(link.code)
    channel, listening, late = None, False, False
    if task.channel is not None:
        listening, late = task.channel
        connection = None if program.is_component else socket_from_descriptor(files.pop(0))
        channel = scheduler.socket_channel(connection, connected=not listening)
    requests = (
        None if task.application is None else scheduler.socket_channel(socket_from_descriptor(files.pop(0)))
    )
    streams = [_open_stream(link, number, stream, files) for number, stream in enumerate(task.streams)]
    wasi = None
    if task.arguments is not None:
        wasi = WasiSetup(task.arguments, task.environment)
        wasi.directories = [
            OpenDirectory(files.pop(0), each.guest, each.host_code, writable=each.writable)
            for each in task.directories
        ]
    stdin, stdout, stderr = streams
    fiber = Fiber(scheduler, program, task.limits, stdin, stdout, stderr, wasi, None)
    link.total_memory = lambda: fiber.memory_bytes + _subprocess_bytes(fiber)
    if task.calls:
        fiber.calls = link.calls = ImportCall(
            lambda _, request: link.send_in_full(messages.CALL_REQUEST, request)
        )
    if task.network:
        fiber.network = scheduler.open_network()
    if channel is not None:
        fiber.connect(channel, listening=listening, late=late)
        fiber.waiting_exchange = partial(scheduler.exchange, channel)
    if requests is not None:
        fiber.attach_request_stream(requests, task.application or "")
    return fiber


def _set_up_watchdog(
    fiber: Fiber, scheduler: SingleFiberScheduler, link: Link, watch: WatchdogThread
) -> None:
    scheduler.watch = watch
    if isinstance(fiber.program, CoreModuleProgram):
        fiber.output_watch = watch if fiber.limits.output is None else None
    elif fiber.program.engine.worker:
        fiber.output_watch = scheduler.slices = SignalInterrupter(
            fiber, watch, link.fileno(), lambda: link.stdin is None or link.stdin.awaits_response
        )
    else:
        fiber.output_watch = scheduler.slices = SliceTimer(fiber, watch)


class _Saving:
    """Handles the node's messages about snapshots and files. `FILES_SOCKET` precedes the others."""

    def __init__(self, fiber: Fiber, scheduler: SingleFiberScheduler, link: Link) -> None:
        self._fiber, self._scheduler, self._link = fiber, scheduler, link

    def __call__(self, kind: int, content: bytes, files: list[int]) -> None:
        from wetware.wasm.isolation.file_mirror import FileSender
        from wetware.wasm.isolation.worker_snapshot import SnapshotWriter

        fiber = self._fiber
        if kind == messages.FILES_SOCKET:
            self._sender = FileSender(fiber, socket_from_descriptor(files.pop(0)), has_files=bool(content))
        elif kind == messages.SNAPSHOT_REQUEST:
            fiber.on_rest = SnapshotWriter(self._link, files.pop(0), self._sender)
        elif self._scheduler.slices is not None:
            fiber.handles.on_files = self._sender.send
            fiber.handles.on_result = self._sender.mark_result if content else None
            self._scheduler.slices.call_periodically(self._sender.send_if_due)
            fiber.handles.report_files()


@dataclasses.dataclass(slots=True)
class _Lasting:
    """What the first run sets up for all runs, because a confined worker could not."""

    program: Program | None = None
    watch: WatchdogThread | None = None
    stacks: StackServer | None = None
    helper_pid: int = 0


def _confine_for(
    fiber: Fiber, task: Task, lasting: _Lasting, stack_socket: socket.socket | None, link: Link
) -> None:
    program = fiber.program

    def make_threads() -> None:
        is_core = isinstance(program, CoreModuleProgram)
        if not is_core or (program.gathers and (task.reusable or task.limits.output is None)):
            lasting.watch = WatchdogThread()
        if stack_socket is not None:
            lasting.stacks = StackServer(stack_socket)

    program.precompile_helpers(fiber)  # after confinement, new code cannot become executable
    if fiber.wasi is not None and (opened := fiber.wasi.directories):
        granted = [Directory(each.alias, each.guest, each.writable, each.host_code) for each in opened]
        task = task._replace(directories=granted)
    interpreted = program.engine.interpreted
    lasting.helper_pid = confine(task, make_threads, interpreted=interpreted, node=link.fileno())
    if lasting.helper_pid and fiber.wasi is not None:
        fiber.wasi.close()
    lasting.program = program


def run(engines: Engines, connection: socket.socket) -> None:
    """Run the guests that the node sends, until one is the last."""
    lasting = _Lasting()
    following: socket.socket | None = connection
    while following is not None:
        following = _run_task(engines, following, lasting)


def _run_task(engines: Engines, connection: socket.socket, lasting: _Lasting) -> socket.socket | None:
    """Run one guest to completion, and report its exit. Return the socket for the next, if any may follow."""
    task, files = receive_task(connection)
    following = socket_from_descriptor(files.pop()) if task.reusable else None
    stack_socket = socket_from_descriptor(files.pop()) if task.serves_stacks else None
    link = Link(connection)
    scheduler = SingleFiberScheduler(link, engines)
    used, is_reusable = {"memory": 0, "output": 0}, False
    try:
        program = lasting.program or _build_program(engines, task, files)
        fiber = _create_fiber(program, scheduler, link, task, files)
        link.on_saving = _Saving(fiber, scheduler, link)
        if lasting.program is None:
            if task.loads_late:
                engines.prepare_late_loads()
            _confine_for(fiber, task, lasting, stack_socket, link)
            report = messages.READY_REPORT.pack(time.process_time_ns(), lasting.helper_pid)
            link.send_in_full(messages.READY, report)
        if lasting.watch is not None:
            _set_up_watchdog(fiber, scheduler, link, lasting.watch)
        if lasting.stacks is not None:
            lasting.stacks.read_stack = partial(scheduler.read_stack, fiber)
    except (LocalError, OSError) as error:
        reason: ExitReason = Trapped(str(error))
    except Exception as error:  # noqa: BLE001 - as in `SingleFiberScheduler.run`
        reason = Trapped(f"internal error: {error!r}")
    else:
        signal.setitimer(signal.ITIMER_REAL, task.alarm_seconds)
        reason = scheduler.run(fiber, is_last=not task.reusable)
        signal.setitimer(signal.ITIMER_REAL, 0)
        if lasting.stacks is not None:
            lasting.stacks.forget()
        scheduler.finish()
        used = {"memory": fiber.memory_bytes, "output": fiber.output_used}
        if is_reusable := task.reusable and type(reason) is Exited and not scheduler.has_subprocesses:
            program.engine.memories.reclaim()
    used |= {"cpu_ns": time.process_time_ns() + process_cpu_ns(lasting.helper_pid), "reusable": is_reusable}
    used["read_closed_input"] = CLOSED_INPUT.was_read
    link.is_corked = True
    link.send(messages.GUEST_ENDED, json.dumps({**reason.to_dict(), **used}).encode())
    link.is_corked = False
    link.drain()
    if not is_reusable:
        return None
    link.close()
    if fiber.cpu_ns > _LONG_RUN_NS:  # it had the time to leave large objects in reference cycles
        del fiber, scheduler
        gc.collect()
    return following


def receive_task(connection: socket.socket) -> tuple[Task, list[int]]:
    """Wait for the task and the files that come with it, and return both."""
    received = messages.MessageParser(max_bytes=1 << 32)
    files: list[int] = []
    while True:
        wanted = min(received.missing_bytes(), _RECEIVE_BYTES)  # the next message is for the `Link`
        content, descriptors, _, _ = socket.recv_fds(connection, wanted, messages.MAX_DESCRIPTORS)
        if not content:
            os._exit(0)
        files += descriptors
        received.feed(content)
        for _, pickled in received:
            return pickle.loads(pickled), files  # noqa: S301 - of the node that has started this process
