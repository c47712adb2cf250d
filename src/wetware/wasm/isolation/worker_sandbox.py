"""Runs a sandbox's subprocesses in its root's worker, and serves the node's requests for commands and files.

Invariants:

1. The processes take turns on the worker's one thread. The node's messages are handled between their slices.
2. A subprocess starts only once the node has entered it in its process table.
3. Nothing blocks on the socket, and the worker always reads it, so the two sides cannot wait for each other.
"""

from __future__ import annotations

import errno
import json
import os
import pickle
import select
import time
from collections import deque
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.errors import LimitError, LocalError, WetwareError
from wetware.process.reasons import Exited, ExitReason, Killed, Trapped
from wetware.wasm.isolation import messages
from wetware.wasm.isolation.command_streams import WorkerStream
from wetware.wasm.isolation.late_code import InterpreterReceiver, encode_modules
from wetware.wasm.isolation.messages import U32, U64, MessageParser, encode_message
from wetware.wasm.isolation.node_network import NodeNetwork, SubprocessNetwork
from wetware.wasm.isolation.sandbox_messages import ToNode, ToWorker, encode_file_reply
from wetware.wasm.posix.core.signals import SIGKILL, shell_code
from wetware.wasm.posix.file_requests import perform
from wetware.wasm.posix.port_bridge import PortBridge
from wetware.wasm.posix.sandbox import Sandbox, process_of
from wetware.wasm.posix.sandbox_access import CHUNK_BYTES, FileReply
from wetware.wasm.python.program import PythonProgram
from wetware.wasm.runtime.fiber import BLOCKED, ENDED, Fiber
from wetware.wasm.runtime.import_call import ImportCall
from wetware.wasm.streams.inputs import CLOSED_INPUT
from wetware.wasm.streams.outputs import NULL_OUTPUT

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from wetware.wasm.isolation.guest_watch import SliceTimer
    from wetware.wasm.isolation.late_code import LateInterpreter
    from wetware.wasm.isolation.recipes import Engines
    from wetware.wasm.isolation.streams import Link
    from wetware.wasm.posix.command_program import CommandRecipe
    from wetware.wasm.posix.commands import Executable
    from wetware.wasm.posix.process import Launch
    from wetware.wasm.posix.sandbox_access import CommandRequest
    from wetware.wasm.python.loaded_interpreter import Runner
    from wetware.wasm.runtime.fiber import FiberScheduler
    from wetware.wasm.runtime.program import Program

__all__ = ["WorkerSandbox"]

_MAX_TEXT_LENGTH: Final = 1000
_USAGE_INTERVAL_NS: Final = 100_000_000
_FIXED_CODE: Final = (
    "this isolated sandbox cannot load code while it runs. Its commands get a new module when no command or "
    "thread is running: in the next request if it came from the package index, and otherwise after a pause. "
    "In /usr/local, any snippet or `%restart` is enough. Two environments cannot have two versions of it"
)


class WorkerSandbox:
    """The `Launcher` of a worker, and the scheduler of its subprocesses.

    Attributes:
        ready: The fibers that can run, in order. The worker's main loop runs the root.
    """

    def __init__(
        self, root: Fiber, scheduler: FiberScheduler, link: Link, slices: SliceTimer, engines: Engines
    ) -> None:
        self._root, self._scheduler, self._link = root, scheduler, link
        self._slices, self._engines, self._commands = slices, engines, engines.commands()
        self.ready: dict[Fiber, None] = {}
        self._fibers: dict[int, Fiber] = {}
        self._report_at: dict[int, int] = {}
        self._launches: dict[int, tuple[Launch, Program]] = {}
        self._loads: deque[tuple[bytes, Callable[[Program | WetwareError], None]]] = deque()
        self._on_linked: Callable[[Runner | None, str], None] | None = None
        self._receiver: InterpreterReceiver | None = None
        self._timers: dict[int | Fiber, tuple[int, Callable[[], object]]] = {}
        self._streams: dict[int, WorkerStream] = {}
        self._bridges: dict[int, PortBridge] = {}
        self._unsent = bytearray()
        self._received = MessageParser(max_bytes=1 << 32)
        self._has_asked = False
        self._link_events = -1
        self._slowed_ns = 0

    @property
    def _sandbox(self) -> Sandbox:
        return process_of(self._root).sandbox

    # --- `Launcher` ---
    def load(self, executable: Executable, done: Callable[[Program | WetwareError], None]) -> None:
        if executable.kind == "file":
            self._loads.append((executable.content, done))
            if len(self._loads) == 1:
                self._send_parts(ToNode.PROGRAM_PART, executable.content)
            return
        try:
            program = self._commands.packaged(executable.path)
        except WetwareError as error:
            done(error)
        else:
            done(program)

    def link(self, modules: Mapping[str, bytes], done: Callable[[Runner | None, str], None]) -> None:
        if self._engines.loads_late:
            self._on_linked = done
            self._send_parts(ToNode.MODULES_PART, encode_modules(modules))
        else:
            done(self._engines.installed, _FIXED_CODE)

    def _send_parts(self, kind: ToNode, content: bytes) -> None:
        for at in (*range(0, len(content), CHUNK_BYTES), len(content)):
            self._send(kind, 0, content[at : at + CHUNK_BYTES])

    def start(self, launch: Launch, program: Program) -> None:
        self._launches[launch.process.pid] = launch, program
        self._send(ToNode.ADMIT, launch.process.pid, json.dumps(launch.words).encode())

    def end(self, fiber: Fiber, reason: ExitReason) -> None:
        fiber.ending = fiber.ending or reason
        fiber.wake()

    def set_timer(self, key: int | Fiber, deadline: int | None, callback: Callable[[], object]) -> None:
        if deadline is None:
            self._timers.pop(key, None)
        else:
            self._timers[key] = deadline, callback

    def close(self) -> None:
        """Do nothing: a worker with subprocesses left is killed, and they with it."""

    @property
    def is_empty(self) -> bool:
        """Whether no subprocess is running or starting."""
        return not (self._fibers or self._launches or self._loads or self._on_linked)

    def fiber_of(self, pid: int) -> Fiber | None:
        """Return the fiber of a running subprocess. Thread-safe."""
        return self._fibers.get(pid)

    # --- scheduling ---
    def wake_at(self, fiber: Fiber, deadline: int) -> None:
        """Wake a fiber no later than at a `time.monotonic_ns` time."""
        if fiber not in self._timers or deadline < self._timers[fiber][0]:
            self.set_timer(fiber, deadline, fiber.wake)

    def run_until_root_is_ready(self, wait: Callable[[int | None, int], None]) -> None:
        """Run the subprocesses. `wait` takes a deadline, and the poll events for the sandbox's socket."""
        while True:
            self._flush()
            self._wake_all_after_events()
            due = 0 if self.ready else min((each[0] for each in self._timers.values()), default=None)
            wait(due, select.POLLIN | (select.POLLOUT if self._unsent else 0))
            self._receive()
            now = time.monotonic_ns()
            for key in [key for key, (deadline, _) in self._timers.items() if deadline <= now]:
                if key in self._timers:
                    self._timers.pop(key)[1]()
            if self._root.ending is not None:
                return
            if self.ready:
                fiber = next(iter(self.ready))
                del self.ready[fiber]
                if fiber is self._root:
                    self._flush()
                    return
                if fiber.posix is not None and (fiber.ending is not None or not fiber.suspended):
                    self._run_slice(fiber.posix.pid, fiber)

    def _wake_all_after_events(self) -> None:
        # The root's streams, the network and the module code remember at most one of those who wait.
        if self._link_events != self._link.events:
            self._link_events = self._link.events
            self.ready |= dict.fromkeys((self._root, *self._fibers.values()))

    def _run_slice(self, pid: int, fiber: Fiber) -> None:
        outcome, before_ns = ENDED, fiber.cpu_ns
        if fiber.ending is None:
            self._slices.share_thread(fiber)
            try:
                outcome = fiber.run_time_slice()
            except Exception as error:  # noqa: BLE001 - a fault of ours ends only this process
                fiber.reason = Trapped(
                    str(error) if isinstance(error, LocalError) else f"internal error: {error!r}"
                )
            finally:
                self._slices.share_thread(None)
        if (reason := fiber.ending or fiber.over or fiber.reason) is not None:
            process, reason = fiber.posix, fiber.close(reason)
            assert process is not None
            del self._fibers[pid], self._report_at[pid]
            self._timers.pop(fiber, None)
            self._give_up_place(pid, reason)
            process.ended(reason)
            return
        is_interpreted = fiber.program.engine.interpreted and not self._root.program.engine.interpreted
        if is_interpreted or (outcome != BLOCKED and self.ready.keys() - {fiber}):
            self._slowed_ns += fiber.cpu_ns - before_ns
            if self._slowed_ns >= _USAGE_INTERVAL_NS:
                self._slowed_ns = 0
                self._send(ToNode.SLOWED, 0, b"")
        if outcome != BLOCKED:
            self.ready[fiber] = None
        if fiber.cpu_ns >= self._report_at[pid]:
            self._report_at[pid] = fiber.cpu_ns + _USAGE_INTERVAL_NS
            self._send(ToNode.USAGE, pid, U64.pack(fiber.cpu_ns) + U64.pack(fiber.memory_bytes))

    def _give_up_place(self, pid: int, reason: ExitReason) -> None:
        fields = (Exited(shell_code(SIGKILL)) if isinstance(reason, Killed) else reason).to_dict()
        short = {
            name: value[:_MAX_TEXT_LENGTH] if isinstance(value, str) else value
            for name, value in fields.items()
        }
        self._send(ToNode.ENDED, pid, json.dumps({**short, "output": 0, "memory": 0, "cpu_ns": 0}).encode())

    # --- the socket ---
    def _send(self, kind: ToNode, number: int, content: bytes) -> None:
        if kind == ToNode.CLOSE:
            del self._streams[number]
        elif kind in (ToNode.FILE_REPLY, ToNode.EXITED):
            self._root.handles.report_files()
        self._unsent += encode_message(kind, U64.pack(number) + content)

    def _flush(self) -> None:
        connection = self._link.sandbox_socket
        if self._unsent and connection is None:
            self._has_asked = self._has_asked or self._link.send(messages.SANDBOX_REQUEST)
        elif self._unsent and connection is not None:
            try:
                del self._unsent[: connection.send(self._unsent)]
            except BlockingIOError:
                return

    def _receive(self) -> None:
        if self._link.sandbox_socket is None:
            return
        try:
            content = self._link.sandbox_socket.recv(CHUNK_BYTES)
        except BlockingIOError:
            return
        if not content:
            os._exit(1)
        self._received.feed(content)
        for kind, content in self._received:
            self._handle(kind, content)

    def _handle(self, kind: int, content: bytes) -> None:
        number, value = pickle.loads(content)  # noqa: S301 - of the node that has started this process
        match kind:
            case ToWorker.ADMITTED:
                self._on_admitted(number, value)
            case ToWorker.KILL if (member := self._sandbox.tree.members.get(number)) is not None:
                self._sandbox.perform(self._sandbox.tree.signal([member], SIGKILL))
            case ToWorker.PAUSE if number in self._fibers:
                self._fibers[number].suspended = value
                self._fibers[number].wake()
            case ToWorker.CONFIRM:
                self._send(ToNode.CONFIRMED, number, b"")
            case ToWorker.REPLY if (fiber := self._fibers.get(number)) is not None:
                assert fiber.calls is not None
                fiber.calls.on_reply(value)
            case ToWorker.PROGRAM:
                self._on_compiled(value)
            case ToWorker.INTERPRETER | ToWorker.INTERPRETER_PART:
                self._on_interpreter(value)
            case ToWorker.FILE:
                self._send(ToNode.FILE_REPLY, number, encode_file_reply(perform(self._sandbox.files, value)))
            case ToWorker.START:
                self._start_command(number, value[0], merged=value[1])
            case ToWorker.CONNECT:
                self._connect(number, *value)
            case ToWorker.DISCONNECT if number in self._bridges:
                self._bridges.pop(number).close(resets=value)
            case ToWorker.SIGNAL:
                self._sandbox.signal_job(number, value)
            case ToWorker.INPUT | ToWorker.WRITTEN if number in self._streams:
                self._streams[number].on_response(value)

    def _connect(self, number: int, port: int, request: bytes) -> None:
        def later(callback: Callable[[], object]) -> None:
            if not self._sandbox.is_closed:  # or the sandbox's end would look like that of a response
                self.set_timer(-number, 0, callback)  # the other keys are pids

        source, output = streams = [WorkerStream(number + each, self._send) for each in range(2)]
        self._streams.update(enumerate(streams, number))
        on_cut = partial(self._send, ToNode.CUT, number + 1, b"")
        bridge = PortBridge(self._sandbox, source, output, later, on_cut)
        if not (code := bridge.connect(port, request)):
            self._bridges[number] = bridge
        self._send(ToNode.FILE_REPLY, number, encode_file_reply(FileReply(code)))

    def _on_admitted(self, pid: int, refusal: WetwareError | None) -> None:
        launch, program = self._launches.pop(pid)
        if refusal is not None:
            launch.fail(refusal)
            return
        streams = CLOSED_INPUT, NULL_OUTPUT, NULL_OUTPUT
        fiber = Fiber(self._scheduler, program, self._sandbox.child_limits, *streams, None, None)
        fiber.has_own_data = True  # a worker cannot create the file for an image of its memory
        fiber.calls = ImportCall(lambda _, request: self._send(ToNode.CALL, pid, request), CHUNK_BYTES)
        if isinstance(self._root.network, NodeNetwork):
            fiber.network = SubprocessNetwork(self._root.network)
        try:
            launch.attach(fiber)
        except WetwareError as error:
            self._give_up_place(pid, Killed())
            launch.fail(error)
            return
        self._fibers[pid], self._report_at[pid], self.ready[fiber] = fiber, 0, None
        launch.started()

    def _on_compiled(self, result: tuple[CommandRecipe, bytes] | str) -> None:
        _, done = self._loads.popleft()
        if self._loads:
            self._send_parts(ToNode.PROGRAM_PART, self._loads[0][0])
        try:
            program = LocalError(result) if isinstance(result, str) else self._commands.interpreted(*result)
        except LocalError as error:
            program = error
        done(program)

    def _on_interpreter(self, part: LateInterpreter | bytes | str) -> None:
        runner, problem = None, part if isinstance(part, str) else ""
        if isinstance(part, bytes):
            assert self._receiver is not None
            try:
                runner = self._receiver.add(part)
            except LocalError as error:
                problem = str(error)
        elif not isinstance(part, str):
            assert isinstance(self._root.program, PythonProgram)
            self._receiver = InterpreterReceiver(self._engines, self._root.program.runner, part)
        if (runner or problem) and (done := self._on_linked) is not None:
            self._on_linked = self._receiver = None
            done(runner, problem)

    def _start_command(self, number: int, request: CommandRequest, *, merged: bool) -> None:
        def refuse(code: int, text: str) -> None:
            self._send(ToNode.REFUSED, number, U32.pack(code) + text.encode(errors="replace"))

        def on_done() -> None:
            if launch.error is None:
                self._send(ToNode.STARTED, number, U32.pack(launch.process.pid))
            elif isinstance(launch.error, LimitError):
                refuse(0, f"{launch.error}\0{launch.error.limit}")
            else:
                refuse(0, str(launch.error))

        streams = [WorkerStream(number + each, self._send) for each in range(3 - merged)]
        self._streams.update(enumerate(streams, number))
        try:
            launch = self._sandbox.start_command(*request, (streams[0], streams[1], streams[-1]))
        except OSError as error:
            refuse(error.errno or errno.EIO, f"{error.strerror}\0{error.filename}"[:_MAX_TEXT_LENGTH])
            return
        if launch.error is not None:
            on_done()
            return
        launch.on_done = on_done

        def on_exit(status: int) -> None:
            if not launch.process.sandbox.is_closed:  # else the node reports why the sandbox has ended
                self._send(ToNode.EXITED, number, bytes([shell_code(status)]))

        launch.process.on_exit = on_exit
