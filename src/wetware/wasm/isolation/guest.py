"""The node's side of a guest that runs in a worker. The executor uses it like a `Fiber`.

Invariants:

1. Killing, pausing and accounting need no cooperation from the worker: they use signals and kernel clocks.
2. The exit is reported once: when the worker has sent its exit reason and all the guest's bytes have arrived,
   or when it is known how the worker died.
3. The node also enforces the guest's limits itself, because the guest may have compromised its worker.
4. `end` always leads to the exit report, whatever the worker has sent or left unread.
5. A worker is killed as soon as the node stops serving its socket, unless it is `released` for another run.
6. Each run has new sockets, so a late message cannot reach the next run.
7. The guest's deadline and CPU time count from when its worker is ready. A worker can report that only once,
   and does so before any code of a guest has run in it. Budgets also pay for its setup.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import pickle
import signal
import socket
import weakref
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any, Final, Literal, Protocol

from wetware.base.system.cpus import usable_cpus
from wetware.errors import LocalError
from wetware.process.call_stacks import ProcessStack
from wetware.process.reasons import (
    FILE_HELPER_LOST,
    FORK_SERVER_LOST,
    ExitReason,
    Limit,
    Trapped,
    deadline_reached,
)
from wetware.wasm.files.file_types import HELPER_LOST_STATUS
from wetware.wasm.isolation import messages
from wetware.wasm.isolation.channel_socket import ChannelSocket
from wetware.wasm.isolation.confinement import max_worker_bytes
from wetware.wasm.isolation.deadline_thread import DeadlineThread
from wetware.wasm.isolation.guest_stack import GuestStack
from wetware.wasm.isolation.messages import MessageError, Stream, Task, decode_exit_report, encode_message
from wetware.wasm.isolation.stack_requests import StackClient
from wetware.wasm.isolation.stream_server import StreamServer
from wetware.wasm.memory.dirty_pages import DIRTY_PAGE_SCANNER
from wetware.wasm.python.stack_reader import with_location
from wetware.wasm.streams.inputs import CLOSED_INPUT, BytesInput
from wetware.wasm.streams.outputs import NULL_OUTPUT, FileOutput
from wetware.wasm.system.file_rules import Directory

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable

    from wetware.base.deadline import Deadline
    from wetware.process.budget import Budgets
    from wetware.process.owner import Owner
    from wetware.wasm.files.saved_files import SavedFiles
    from wetware.wasm.isolation.code import WorkerCode
    from wetware.wasm.isolation.file_mirror import FileMirror
    from wetware.wasm.isolation.recipes import InterpreterRecipe
    from wetware.wasm.isolation.worker_handle import Worker
    from wetware.wasm.isolation.worker_snapshot import LatestMemory, WorkerSnapshot
    from wetware.wasm.limits import Limits
    from wetware.wasm.memory.dirty_pages import OwnedFile
    from wetware.wasm.memory.node_memory import NodeMemory
    from wetware.wasm.runtime.import_call import StartCall
    from wetware.wasm.runtime.program import Program
    from wetware.wasm.runtime.wasi_setup import WasiSetup
    from wetware.wasm.streams.channel import Channel
    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.network import Network
    from wetware.wasm.streams.outputs import Output

__all__ = ["IsolatedGuest"]

MAX_WORKER_THREADS: Final = 16
"""A worker starts a few threads before it confines itself. This bounds them on a kernel without seccomp."""
KILL_TIMEOUT_SECONDS: Final = 2.0
"""How long the node waits for a killed worker's last output. A hung file system can delay its death."""
MEMORY_SLACK_BYTES: Final = 16 * 1024 * 1024
"""How much a worker's resident memory may grow without being charged to its guest."""
START_TIMEOUT_SECONDS: Final = 60.0
"""The wait for a worker after which a guest's clock starts anyway."""
_ALARM_GRACE_SECONDS: Final = 0.1
"""The head start of the node's timer, which takes a last sample of a worker before it ends that."""
_CHANNEL_CLOSE_SECONDS: Final = 0.1
_IDLE_CPU_CHECK_SECONDS: Final = 0.05
_MAX_DEADLINE_SECONDS: Final = 1e9
"""The cap on deadlines, which is longer than any node runs."""


class _SandboxServer(Protocol):
    cpu_ns: int

    def close(self) -> None: ...


class IsolatedGuest:
    """The node's handle for a guest that runs in a worker. Use it only from the event loop.

    Args:
        program: The program to run.
        code: The program's code, compiled for workers.
        limits: The process's limits.
        stdin: The input for descriptor 0.
        stdout: The output for descriptor 1.
        stderr: The output for descriptor 2.
        wasi: The arguments, environment and directories; None if the program imports no function for them.
        owner: The process that the guest belongs to, which this class never inspects.
        memory: The node's memory account, to which the guest's growth is charged.

    Attributes:
        worker: The worker while the guest runs, otherwise None.
        number: The worker's id; 0 until one is assigned.
        deadline: The time limit. It is set only if time spent waiting for an approval can extend the limit.
        ending: The exit reason, once the node has decided to end the guest.
        suspended: Whether the guest is paused.
        charged: The CPU time charged to the budgets so far, in nanoseconds.
        sandbox: The server for its subprocesses (`sandbox_server.py`), from their first use until its end.
        open_sandbox: Creates that server for `owner`. Set by the executor.
        listed_usage: The CPU time and memory for listings, if this only stands for a subprocess.
        reuse_key: What must be equal for another guest to get the same worker; None if none may.
        account: The account in that key.
        released: After the exit, the worker if it can serve another run.
        is_ready: Whether its worker is confined, and has started it.
        started: Set when its clock starts, or when it ends.
        total_bytes: The size of its memory with the shared pages, as its worker has last reported it.
        slowed_at_ns: See `ProcessInfo.slowed_at`.
    """

    memory_map_count = 0  # it uses no memory maps in the node's own process
    listed_usage: tuple[float, int] | None = None
    open_sandbox: Callable[[], object] | None = None
    sandbox: _SandboxServer | None = None
    _sandbox_socket: socket.socket | None = None  # the worker's end, until there is a worker
    _mirror: FileMirror | None = None
    _mirror_bytes = 0
    _is_snapshot_written = False
    reuse_key: Hashable = None
    account: Owner | None = None
    released: Worker | None = None
    _is_reusable = False  # the worker has reported that it is ready for another run
    _measured_bytes = 0
    _unopened: Channel | None = None
    _calls: StartCall | None = None
    is_ready = False
    total_bytes = slowed_at_ns = 0
    _deadline_thread: DeadlineThread | None = None
    _stack: GuestStack | None = None

    def __init__(
        self,
        program: Program,
        code: WorkerCode | None,
        limits: Limits,
        stdin: Input,
        stdout: Output,
        stderr: Output,
        wasi: WasiSetup | None,
        owner: Any,
        memory: NodeMemory,
    ) -> None:
        self.program = program
        self.limits = limits
        self.inputs: dict[int, Input] = {0: stdin}
        self.outputs: dict[int, Output] = {1: stdout, 2: stderr}
        self.wasi = wasi
        self.owner = owner
        self.network: Network | None = None
        self.committed = self.counted = self.reserved = 0
        self.budgets: Budgets = ()
        self.charged = program.spent_ns
        self.memory_bytes = 0
        self.size = 0
        self.deadline: Deadline | None = None
        self.ending: ExitReason | None = None
        self.suspended = False
        self.worker: Worker | None = None
        self.number = 0
        self.started = asyncio.Event()
        self._code = None if code is None else code.for_run(program, limits, wasi)
        self._memory = memory
        self._ended: Callable[[ExitReason], None] | None = None
        self._closed = False
        self._channel: tuple[Channel, bool, bool] | None = None
        self._requests: tuple[Channel, str] | None = None
        self._relays: list[ChannelSocket] = []  # for the channel and the request stream
        self._server: StreamServer | None = None
        self._reported_reason: ExitReason | None = None  # the exit reason that the worker reported
        self._closed_silently = False  # the worker closed the socket without reporting one
        self._status: tuple[int | None] | None = None  # the exit status of the worker, once it has ended
        self._reported_output_bytes = 0
        self._cpu_ns = 0
        self._cpu_before = 0
        self._resident_before = 0
        self._timers: dict[str, asyncio.TimerHandle] = {}
        self._spare_snapshot_files: list[OwnedFile] = []
        self._latest_memory: LatestMemory = []
        self._snapshot_request: tuple[OwnedFile, Callable[[WorkerSnapshot | Exception], object]] | None = None

    def connect(self, channel: Channel, *, listening: bool, late: bool = False) -> None:
        """See `Fiber.connect`."""
        self._channel = channel, listening, late

    def attach_request_stream(self, requests: Channel, application: str) -> None:
        """See `Fiber.serve`."""
        self._requests = requests, application

    def relay_calls(self, start: StartCall) -> None:
        """Let a component call its imports."""
        self._calls = start

    def allow_reuse(self, account: Owner | None, label: str) -> None:
        """Let the guest share a worker with the account's earlier and later runs that have the same label."""
        wasi, limits, code = self.wasi, self.limits, self._code
        # Landlock cannot be changed for another run, and no other run resumes the same snapshot.
        is_server = self._requests is not None and not self.program.serves_once
        if code is None or is_server or (wasi and wasi.directories) or hasattr(self.program, "state"):
            return
        # A confined worker can neither change its kernel limits nor load the code for long arguments.
        fixed = limits.memory, limits.cpu, limits.descriptors, wasi is not None and wasi.is_long
        self.account, self.reuse_key = account, (account, label, self.program.cid, code.key, fixed)

    @property
    def loads_late(self) -> bool:
        """See `WorkerCode.loads_late`."""
        return self._code is not None and self._code.loads_late

    @property
    def interpreter(self) -> InterpreterRecipe | None:
        """The interpreter of a Python guest that has not ended."""
        return None if self._code is None else self._code.interpreter

    def attach_sandbox(self, server: _SandboxServer, connection: socket.socket) -> None:
        """Take over the sandbox's server, and the worker's end of its socket."""
        self.sandbox, self._sandbox_socket = server, connection
        self._send_sandbox_socket()

    def _send_sandbox_socket(self) -> None:
        if self._sandbox_socket is not None and self._server is not None and not self._server.is_closed():
            connection, self._sandbox_socket = self._sandbox_socket, None
            self._server.send_sandbox_socket(connection)

    # --- used time, output and memory ---
    @property
    def unopened_descriptors(self) -> int:
        """The descriptors that the node will yet open for its worker, and for the sockets of a session."""
        stdin = self.inputs.get(0)
        is_session = self.program.is_component and not (
            stdin is CLOSED_INPUT or isinstance(stdin, BytesInput)
        )
        later = (self._mirror, self.sandbox, self._relays) if is_session else ()
        of_worker = 2 + (self.interpreter is not None)
        return of_worker * (self.worker is None) + sum(not each for each in later)

    @property
    def cpu_ns(self) -> int:
        """The CPU time that the guest has used, in nanoseconds."""
        if self.worker is not None and self.started.is_set():
            self._cpu_ns = max(self._cpu_ns, self.worker.cpu_ns() - self._cpu_before)
        return self._cpu_ns + sum(each.cpu_ns for each in (self._server, self.sandbox) if each is not None)

    def charge_cpu(self, nanoseconds: int) -> None:
        """Add CPU time that the node has spent on the guest's calls."""
        self._cpu_ns += nanoseconds
        self._cpu_before -= nanoseconds

    def _discount_cpu(self, nanoseconds: int) -> None:
        """Leave out CPU time that the worker has spent for someone else."""
        self._cpu_before += nanoseconds

    @property
    def output_used(self) -> int:
        """The bytes that the guest has printed. Output written directly to files is counted at exit."""
        return max(self._reported_output_bytes, 0 if self._server is None else self._server.written)

    @property
    def max_memory(self) -> int:
        """An upper bound on the memory of the guest and its subprocesses, in bytes."""
        return self.limits.memory + self.program.memory_allowance

    def private_memory_bytes(self) -> int:
        """Return the guest's memory use in bytes.

        This is the larger of the size that the worker reported and the measured growth of the worker process.
        The guest is ended if its worker has more memory or threads than any intact worker needs.
        """
        if self.worker is not None:
            used, threads = self.worker.measure()
            self._measured_bytes = used
            for file in self._spare_snapshot_files:  # empty, unless the worker has kept and filled them
                used += os.fstat(file.descriptor).st_blocks * 512
            self.size = max(self.size, used - self._resident_before - MEMORY_SLACK_BYTES)
            if used > max_worker_bytes(self.limits):  # `RLIMIT_DATA` misses stacks and read-only pages
                self.end(Limit("memory", used, self.limits.memory))
            elif threads > MAX_WORKER_THREADS:
                self.end(Trapped(f"its worker started {threads} threads (maximum {MAX_WORKER_THREADS})"))
        return self.size + self._mirror_bytes

    @property
    def state(self) -> Literal["ready", "running", "waiting", "parked", "ended"]:
        """The guest's state, as in `Fiber.state`."""
        if self._closed:
            return "ended"
        return "ready" if self.worker is None else self.worker.state()

    # --- lifecycle ---
    def start(self, ended: Callable[[ExitReason], None]) -> None:
        """Wait for a worker. `ended` is called once, with the exit reason."""
        self._ended = ended
        self._call_later("start", START_TIMEOUT_SECONDS, self._start_clock)

    def on_ready(self, cpu_ns: int, helper_pid: int) -> None:
        if self.is_ready:
            raise MessageError("the worker has reported twice that it is ready")
        self.is_ready = True
        if self.worker is not None:  # no code of the guest has run yet, so the pid is true
            self.worker.helper_pid = helper_pid
        if not self.started.is_set():
            setup_ns = max(0, cpu_ns - self.program.spent_ns - self._cpu_before)
            self._cpu_before += setup_ns
            self.charged -= setup_ns
            self._start_clock()

    def _start_clock(self) -> None:
        if self.started.is_set():
            return
        self.started.set()
        if self.deadline is not None:
            self.deadline.restart()
        if (deadline := self.limits.deadline) is not None:
            self._call_later("deadline", min(deadline, _MAX_DEADLINE_SECONDS), self._enforce_deadline)
        if self.limits.cpu is not None:
            self._enforce_cpu_limit(self.limits.cpu)
        if self._stack is not None:
            self._sample_stack(self._stack)

    def _sample_stack(self, stack: GuestStack) -> None:
        """Sample the stack as the guest nears a limit on time, because a killed worker cannot report it."""
        limits: dict[object, tuple[float, float]] = {
            each: (each.cpu, each.cpu - each.spent / 1e9) for each in self.budgets if each.cpu is not None
        }
        speed = usable_cpus() if limits else 1  # other processes use up a budget too
        if (cpu := self.limits.cpu) is not None:
            limits["cpu"] = cpu, cpu - self.cpu_ns / 1e9
        if (deadline := self.limits.deadline) is not None:
            if self.deadline is None:
                left = self._timers["deadline"].when() - asyncio.get_running_loop().time()
            else:
                left = self.deadline.seconds_left(self.cpu_ns / 1e9)
            limits["deadline"] = deadline, left
        if (delay := stack.sample_if_due(limits) / speed) < inf:
            self._call_later("stack", min(delay, _MAX_DEADLINE_SECONDS), partial(self._sample_stack, stack))

    async def fetch_stack(
        self, pid: int, charge: Callable[[int], None] | None
    ) -> Callable[[], ProcessStack | None]:
        """Like `GuestStack.fetch`, for the guest or for the subprocess with this pid in its sandbox."""
        if self.interpreter is None:
            return lambda: None
        if self.suspended:
            raise LocalError(
                "it is isolated, and its whole worker is stopped while it is paused: resume it, or start "
                'trusted code with isolation="shared"'
            )
        return ProcessStack if self._stack is None else await self._stack.fetch(pid, charge)

    def _enforce_deadline(self) -> None:
        if self.deadline is not None and (left := self.deadline.seconds_left(self.cpu_ns / 1e9)):
            self._call_later("deadline", left, self._enforce_deadline)
            return
        self.end(deadline_reached(self.limits.deadline))

    def run_in_worker(self, worker: Worker) -> None:
        """Run the guest in a worker."""
        self.worker, self.number = worker, worker.number
        is_used = self.is_ready = worker.runs > 0
        self._cpu_before = (worker.charged_cpu_ns if is_used else worker.cpu_ns()) - self.program.spent_ns
        self._resident_before = self._measured_bytes = worker.held_bytes if is_used else worker.measure()[0]
        if worker.counts_mapped_files and self._code is not None:  # its code and image are shared
            self._resident_before += sum(os.fstat(each).st_size for each in self._code.descriptors)
        self._server = StreamServer(
            worker.connection, self.inputs, self.outputs, self, self.network, self.limits.output, self._calls
        )
        passed: list[socket.socket] = []
        try:
            task, files = self._build_worker_task(passed)
            if self.interpreter is not None and not is_used:
                own, other = socket.socketpair()
                worker.stacks = StackClient(own, asyncio.get_running_loop())
                other.setblocking(True)
                files.append(other.fileno())
                passed.append(other)
            if self.interpreter is not None and worker.stacks is not None:
                self._stack = GuestStack(worker.stacks, self._discount_cpu)
            if self.reuse_key is not None:
                worker.code = worker.code or self._code
                worker.following, other = pair = socket.socketpair()
                for each in pair if socket.getdefaulttimeout() is not None else ():
                    each.settimeout(None)
                files.append(other.fileno())
                passed.append(other)
            if self.deadline is not None:
                if not self.started.is_set():
                    self.deadline.restart()
                self._deadline_thread = DeadlineThread(self.deadline, worker, _ALARM_GRACE_SECONDS)
        except (OSError, RuntimeError) as error:  # the node is out of descriptors or threads
            for connection in passed:
                connection.close()
            self._server.close()
            self.end(Trapped(f"its worker could not be set up: {error}"))
            return
        content, sent = encode_message(messages.START_TASK, pickle.dumps(task)), 0
        with contextlib.suppress(OSError):  # the worker is already dead, so `lost` will be called
            sent = messages.send_with_descriptors(worker.connection, content, files)
        for connection in passed:
            connection.close()
        self._server.start_serving(content[sent:])
        state = getattr(self.program, "state", None)  # importing `ResumedProgram` would slow other programs
        if state is not None and state.files.nodes:
            try:
                self._open_mirror(self._server, state.files)
            except LocalError as error:
                self.end(Trapped(str(error)))
        self._send_sandbox_socket()
        if self.suspended:
            worker.signal(signal.SIGSTOP)
        if self.started.is_set() and self._stack is not None and self.ending is None:
            self._sample_stack(self._stack)  # a pause has started its clock before it had a worker
        if is_used:
            self._start_clock()

    def _relay_channel(self, channel: Channel, files: list[int], passed: list[socket.socket]) -> None:
        """Relay a channel over a socket pair. The worker receives the other socket."""
        own, other = socket.socketpair()
        other.setblocking(False)
        self._relays.append(ChannelSocket(own, channel, self._report_exit_when_ready))
        files.append(other.fileno())
        passed.append(other)

    def _build_worker_task(self, passed: list[socket.socket]) -> tuple[Task, list[int]]:
        """Return the task for the worker, and the descriptors to send with it.

        The sockets that must be closed after sending are added to `passed`.
        """
        program, wasi = self.program, self.wasi
        assert self._code is not None, "a closed guest gets no worker"
        is_used = self.worker is not None and self.worker.runs > 0
        files = [] if is_used else self._code.descriptors
        channel = application = None
        if self._channel is not None:
            channel = self._channel[1:]
            if not program.is_component:
                self._relay_channel(self._channel[0], files, passed)
            else:
                self._unopened = self._channel[0]
                if self._unopened.reader.available(self) is not None:
                    self.wake()
        if self._requests is not None:
            application = self._requests[1]
            self._relay_channel(self._requests[0], files, passed)
        reusable = self.reuse_key is not None
        # The node cannot limit direct writes, and a worker could keep a file beyond its run.
        passes_files = self.limits.output is None and not reusable
        fixed = self.limits.deadline if self.deadline is None else None
        task = Task(
            cid=program.cid.binary,
            size=program.size,
            recipe=None if is_used else self._code.recipe(self.limits.memory),
            limits=self.limits,
            streams=[
                _describe_stream(stream, files if passes_files else None)
                for stream in (self.inputs[0], self.outputs[1], self.outputs[2])
            ],
            channel=channel,
            arguments=None if wasi is None else wasi.arguments,
            environment={} if wasi is None else dict(wasi.environment),
            directories=[
                Directory("", given.guest, given.writable, given.host_code)
                for given in (() if wasi is None else wasi.directories)
            ],
            network=self.network is not None,
            application=application,
            calls=self._calls is not None,
            reusable=reusable,
            loads_late=self._code.loads_late,
            serves_stacks=self.interpreter is not None and not is_used,
            scans_pages=reusable and not is_used and DIRTY_PAGE_SCANNER.is_supported(),
            alarm_seconds=0 if fixed is None else min(fixed, _MAX_DEADLINE_SECONDS) + _ALARM_GRACE_SECONDS,
        )
        if wasi is not None:
            files += [each.descriptor for each in wasi.directories]
        return task, files

    def _call_later(self, what: str, seconds: float, call: Callable[[], None]) -> None:
        self._timers[what] = asyncio.get_running_loop().call_later(seconds, call)

    def _enforce_cpu_limit(self, allowed: float, left_before: float | None = None) -> None:
        """End the guest if its CPU time is used up, or else schedule the next check.

        A single thread cannot use CPU time faster than real time, so the next check is due only when the
        remaining CPU time could have run out.
        """
        left = allowed - self.cpu_ns / 1e9
        if left < 0:
            self.end(Limit("cpu", self.cpu_ns / 1e9, allowed))
        else:
            # Otherwise guests that sleep just below their limits would keep the event loop busy.
            least = _IDLE_CPU_CHECK_SECONDS if left == left_before else 0.001
            self._call_later("cpu", max(left, least), partial(self._enforce_cpu_limit, allowed, left))

    def end(self, reason: ExitReason) -> None:
        """Kill the guest. If this is called more than once, the first exit reason is kept."""
        if self.ending is not None:
            return
        self.ending = reason
        self.started.set()  # so a setup that is cut short is charged too
        self._kill_worker()
        if self._server is None or self._server.is_closed():  # no message or EOF will follow
            asyncio.get_running_loop().call_soon(self._report_exit_when_ready)
        else:
            self._server.discard_blocked_output()
            self._call_later("kill", KILL_TIMEOUT_SECONDS, self._report_exit_when_ready)

    def _kill_worker(self) -> None:
        self._is_reusable = False
        if self.worker is not None:
            self.cpu_ns, self.private_memory_bytes()  # take a last sample while the worker exists
            self.worker.signal(signal.SIGKILL)

    def suspend(self) -> None:
        """Stop the guest between two instructions, until `resume`."""
        self.suspended = True
        self._start_clock()  # its worker cannot get ready, but a deadline also runs during a pause
        if self.worker is not None:
            self.worker.signal(signal.SIGSTOP)

    def resume(self) -> None:
        self.suspended = False
        if self.worker is not None:
            self.worker.signal(signal.SIGCONT)

    # --- messages of the worker ---
    def module_code(self, asker: StreamServer, path: str) -> bytes | None:
        """Return the compiled code of one of the program's Python files."""
        return self.program.module_code(asker, path)

    def _open_mirror(self, server: StreamServer, start: SavedFiles | None = None) -> FileMirror:
        from wetware.wasm.isolation.file_mirror import FileMirror

        if self._mirror is None:
            try:
                own, other = socket.socketpair()
            except OSError as error:
                raise LocalError(f"cannot transfer the session's files: {error.strerror}") from error
            other.setblocking(True)
            self._mirror = FileMirror(self, own, start)
            server.send_files_socket(other, has_files=start is not None)
        return self._mirror

    def keep_files(self, replacement: SavedFiles | None) -> FileMirror:
        """Keep a current copy of a Python guest's files, after replacing them. Raises `LocalError`."""
        if self._server is None or self._server.is_closed() or (self._mirror and replacement):
            raise LocalError("cannot keep the session's files: it is not a new, running interpreter")
        mirror = self._open_mirror(self._server, replacement)
        mirror.is_kept = True
        self._server.request_file_changes()
        return mirror

    def request_result_marks(self) -> None:
        """See `FileMirror.serve_results`."""
        if self._server is not None and not self._server.is_closed():
            self._server.request_file_changes(marks_results=True)

    def charge_files(self, size: int) -> None:
        """Charge for the node's copy of the guest's files, and end the guest if that exceeds a limit."""
        self._mirror_bytes = size
        self.on_memory_size(self.size)

    def capture_when_idle(self, callback: Callable[[WorkerSnapshot | Exception], object]) -> None:
        """Like `resumed.capture_when_idle`, but `callback` is called on the event loop."""
        from wetware.wasm.isolation.worker_snapshot import create_snapshot_file

        if self._server is None or self._server.is_closed():
            callback(LocalError("this session has not started yet, or has ended"))
            return
        if self._snapshot_request is not None:  # the worker still has the file of an earlier request
            self._snapshot_request = self._snapshot_request[0], callback
            return
        self._open_mirror(self._server).awaits_snapshot = True
        spare = self._spare_snapshot_files
        file = spare.pop() if spare else create_snapshot_file(self.limits)
        self._snapshot_request = file, callback
        self._server.request_snapshot(os.fdopen(os.dup(file.descriptor), "wb"))

    def on_channel_used(self) -> None:
        """Give a component's channel its socket, because either side has written to it or closed it."""
        channel, self._unopened = self._unopened, None
        if channel is not None and self._server is not None and not self._server.is_closed():
            passed: list[socket.socket] = []
            try:
                self._relay_channel(channel, [], passed)
            except OSError as error:
                self.end(Trapped(f"its channel could not be opened: {error.strerror or error}"))
            else:
                self._server.send_channel_socket(passed[0])

    def wake(self) -> None:
        """Serve as the `Waker` of a channel that has no socket yet."""
        self.call_on_loop(self.on_channel_used)

    def call_on_loop(self, callback: Callable[[], object]) -> None:
        asyncio.get_running_loop().call_soon(callback)

    def on_sandbox_request(self) -> None:
        open_sandbox, self.open_sandbox = self.open_sandbox, None
        if open_sandbox is None:
            raise MessageError("the worker has asked twice for its sandbox's socket")
        try:
            open_sandbox()
        except LocalError as error:
            self.end(Trapped(str(error)))

    def on_snapshot_written(self, content: bytes) -> None:
        if self._snapshot_request is None or self._mirror is None or self._is_snapshot_written:
            raise MessageError("the worker sent a snapshot that was not requested")
        self._is_snapshot_written = True
        self._mirror.take_snapshot(partial(self._deliver_snapshot, content))

    def _deliver_snapshot(self, content: bytes, files: SavedFiles | None) -> None:
        from wetware.wasm.isolation.worker_snapshot import WorkerSnapshot, recycle_snapshot_file

        self._is_snapshot_written = False
        if self._snapshot_request is None:  # the guest has ended meanwhile
            return
        (file, callback), self._snapshot_request = self._snapshot_request, None
        program: Any = self.program
        start = None if self._code is None else self._code.start
        try:
            snapshot = WorkerSnapshot(program, file, content, self._latest_memory, files, start)
        except LocalError as error:
            recycle_snapshot_file(file, self._spare_snapshot_files)
            callback(error)
        except MessageError as error:
            callback(LocalError(f"the session cannot be saved: {error}"))
            self.on_protocol_error(error)
        else:
            weakref.finalize(snapshot, recycle_snapshot_file, file, self._spare_snapshot_files)
            callback(snapshot)

    def on_memory_size(self, count: int) -> None:
        """Record the guest's new memory size, and end the guest if that exceeds a limit."""
        # Otherwise a worker could claim all of the node's memory, without using any.
        self.size = min(count, self.max_memory)
        over = self._memory.charge_memory_growth(self)
        if over is not None:
            self.end(over)

    def on_total_memory(self, count: int) -> None:
        self.total_bytes = min(count, self.max_memory)

    def on_output_limit(self) -> None:
        self.end(Limit("output", self.output_used, self.limits.output))

    def ended(self, reported: object) -> None:
        report = decode_exit_report(reported)
        self._reported_reason = report.reason
        CLOSED_INPUT.was_read |= report.has_read_closed_input
        self._reported_output_bytes, self.memory_bytes = report.output_bytes, report.memory_bytes
        # The worker may already have exited, and its clock with it. Its report can only raise the figure.
        self._cpu_ns = max(self._cpu_ns, report.cpu_ns - self._cpu_before)
        # With a mirror, the worker has had a file for snapshots, or has a socket that is still in use. And
        # the report of a killed worker can still arrive: the next run would then die in its place.
        is_spent = self._mirror is not None or self.ending is not None
        self._is_reusable = report.is_reusable and self.reuse_key is not None and not is_spent
        self._report_exit_when_ready()
        # The worker could keep its channel open. The bytes that it has sent still arrive after a kill.
        if not self._is_reusable:
            self._kill_worker()
        elif not self._closed:
            self._call_later("channel", _CHANNEL_CLOSE_SECONDS, self._kill_worker)

    def on_protocol_error(self, error: Exception) -> None:
        """End the guest, because its worker has violated the protocol."""
        self._reported_reason = Trapped(f"its worker violated the protocol: {error}")
        self.end(self._reported_reason)
        self._report_exit_when_ready()

    def on_worker_disconnected(self) -> None:
        """Record that the worker closed its socket without reporting an exit reason."""
        self._closed_silently = True
        self._kill_worker()  # this does not change the status of a worker that is already exiting
        self._finish_after_disconnect()

    def on_worker_exited(self, status: int | None) -> None:
        """Record the worker's exit status, as from `os.waitstatus_to_exitcode`; None if it is unknown."""
        self._status = (status,)
        if status != 0 and self._server is not None:
            self._server.discard_blocked_output()
        self._finish_after_disconnect()

    def _finish_after_disconnect(self) -> None:
        if self._closed_silently and self.ending is not None:
            self._report_exit_when_ready()
        elif self._closed_silently and self._status is not None and self._reported_reason is None:
            self.ending = _crash_reason(self._status[0], self.limits)
            self._report_exit_when_ready()

    def _report_exit_when_ready(self) -> None:
        """Report the guest's exit, once the exit reason is known and all its channel data is delivered."""
        reason = self.ending or self._reported_reason
        if reason is None or self._ended is None:
            return
        if self.ending is None and not all(carrier.is_finished for carrier in self._relays):
            return
        report, self._ended = self._ended, None
        # An idle worker is measured when it is stopped, so a series of short runs can skip most measurements.
        # A sample from before or during this run must not stand for what the run has left.
        worker = self.worker if self._is_reusable else None
        if not (worker and worker.was_measured_recently and self._measured_bytes == worker.held_bytes):
            self.private_memory_bytes()
        if self._stack is not None:
            reason = with_location(reason, self._stack.last_sample)
        self.close()
        report(reason)

    def close(self) -> None:
        """Kill or release the worker, and close the guest's streams and channels."""
        self._closed = True
        self.started.set()
        if self._deadline_thread is not None:
            self._deadline_thread.close()
        for timer in self._timers.values():
            timer.cancel()
        if self._server is not None:
            self._reported_output_bytes, self._cpu_ns = self.output_used, self.cpu_ns
            self._server.close()
            self._server = None
        if self.worker is not None:
            if self._is_reusable and not self.suspended and self._status is None:
                self.released = self.worker
                self.worker.finish_run(self._measured_bytes)
            else:
                self.worker.close()
            self.worker = None
        for part in (self.sandbox, self._sandbox_socket, self._mirror):
            if part is not None:
                part.close()
        self.network = self._snapshot_request = self.sandbox = self.open_sandbox = self._mirror = None
        self._spare_snapshot_files, self._latest_memory, self._calls = [], [], None
        self._stack = None
        self._code = None  # that of a resumed session holds its pages, its files, and descriptors
        for carrier in self._relays:
            carrier.close()
        self._relays = []  # they refer to this guest, whose files would then wait for the garbage collector
        for carried in (self._channel, self._requests):
            if carried is not None:  # so that the host sees the channel close
                carried[0].reader.close()
                carried[0].writer.close()
        for streams in (self.inputs, self.outputs):
            for stream in streams.values():
                with contextlib.suppress(Exception):  # one failure must not keep the others open
                    stream.close()
            streams.clear()


def _describe_stream(stream: Input | Output, files: list[int] | None) -> Stream:
    """Describe a stream for a worker. A file's descriptor is appended to `files`; without, it is relayed."""
    if stream is CLOSED_INPUT or stream is NULL_OUTPUT:
        return Stream("null", stream.filetype)
    if isinstance(stream, BytesInput):
        return Stream("bytes", stream.filetype, stream.content)
    if isinstance(stream, FileOutput) and files is not None:
        files.append(stream.fileno())
        return Stream("file", stream.filetype)
    return Stream("node", stream.filetype)


def _crash_reason(status: int | None, limits: Limits) -> ExitReason:
    """Return the exit reason for a worker that died without being killed by the node."""
    if status is None:
        return FORK_SERVER_LOST
    if status == -signal.SIGXCPU:
        return Limit("cpu", None, limits.cpu)
    if status == -signal.SIGALRM and limits.deadline is not None:
        return deadline_reached(limits.deadline)
    if status == HELPER_LOST_STATUS:
        return FILE_HELPER_LOST
    if status < 0:
        name = signal.Signals(-status).name if -status in set(signal.Signals) else f"signal {-status}"
        return Trapped(f"its worker was ended by {name}")
    return Trapped(f"its worker exited with status {status}")
