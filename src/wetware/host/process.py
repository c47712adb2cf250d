"""The handle that a spawner gets for a local process."""

from __future__ import annotations

import asyncio
import contextlib
from functools import partial
from typing import TYPE_CHECKING, Final, Protocol, Self, TypeVar, cast, overload

from wetware.base.completed import COMPLETED, CompletedAwaitable
from wetware.base.guest_protocol.installation import INSTALLER_NAME
from wetware.base.steps import Place
from wetware.errors import LimitError, LocalError
from wetware.host.bootstrap import Offer
from wetware.process.entry import Entry
from wetware.process.reasons import ExitReason, Limit
from wetware.process.states import EXITED, PAUSED
from wetware.process.stimuli import (
    CancelMonitor,
    CancelWait,
    Kill,
    Link,
    Monitor,
    Pause,
    Resume,
    Unlink,
    Wait,
)
from wetware.process.views import subtree
from wetware.spawn.options import Role, as_process, with_role
from wetware.spawn.usage import Usage
from wetware.wasm.limits import CAPTURE_BUFFER_BYTES
from wetware.wasm.runtime.fiber import Fiber
from wetware.wasm.runtime.import_call import ImportCall
from wetware.wasm.streams.inputs import InputWriter, PipeInput
from wetware.wasm.streams.outputs import BorrowedOutput, Capture, RetainedOutput

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from wetware.capnp.client import Client
    from wetware.capnp.runtime import Server
    from wetware.capnp.wire.message_reader import Sender
    from wetware.host.buffer_charge import BufferCharge
    from wetware.host.executor import Executor
    from wetware.host.guest_connection import GuestConnection
    from wetware.host.handle_charge import HandleCharge, Payer
    from wetware.host.import_calls import ImportCalls
    from wetware.host.spawn_plan import SpawnPlan
    from wetware.host.web_applications import RunningSite
    from wetware.process.call_stacks import ProcessStack
    from wetware.process.description import ProcessDescription, WorkUnit
    from wetware.process.handle import ProcessHandle
    from wetware.services.tcp.guest_network import GuestNetwork
    from wetware.services.tcp.tls_work import TlsWork
    from wetware.spawn.calls.exports import Proxy
    from wetware.spawn.process_info import ProcessInfo
    from wetware.wasm.isolation.guest import IsolatedGuest
    from wetware.wasm.streams.channel import Channel
    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.outputs import Output
    from wetware.wasm.streams.waker import Waker

__all__ = ["Process", "granted_by", "new_process_id", "output_not_retained_error"]

C = TypeVar("C", bound="Client")

_DESCRIBED_FIELDS: Final = frozenset({*with_role(Role.GRANT), "dirs", "isolated", "spans_nodes"})


class Process:
    """A running or exited program. After the exit the object stays valid, and its methods return immediately.

    `kill`, `pause`, `resume`, `link` and `unlink` take effect when called. Their result can also be awaited,
    so that the same code works with a `RemoteProcess`.

    Attributes:
        pid: the process's number, unique among the live processes of this node.
        cid: the CID of the process's program.
        stdin: the write end of the process's stdin if it was spawned with `stdin="pipe"`, else None.
        stdout: the process's output if it was spawned with `stdout="capture"` or "pipe", else None.
        stderr: the same for its error output.
        channel: the host's end of the process's channel; None if it was spawned with `channel="none"`.
    """

    _handle_kind = "process"

    __slots__ = (
        *(
            "_buffers",
            "_id",
            "_tls_work",
            "_usage",
            "above",
            "args",
            "channel",
            "cid",
            "connection",
            "import_calls",
            "entry",
            "executor",
            "fiber",
            "granted",
            "handle_charge",
            "installer",
            "launch",
            "logs",
            "lineage",
            "name",
            "reuse_label",
            "root",
            "numbered",
            "offer",
            "payers",
            "pid",
            "program_bytes",
            "site",
            "stderr",
            "stdin",
            "watchers",
            "work",
        ),
        *("__weakref__", "stdout"),
    )

    fiber: Fiber | IsolatedGuest
    entry: Entry
    pid: int
    numbered: bool
    logs: tuple[Capture | None, Capture | None]
    """The retained stdout and stderr."""
    connection: GuestConnection | None
    """The process's Cap'n Proto connection to this host, or None if it has none."""
    site: RunningSite | None
    """The site that serves the program's HTTP requests, or None if it is not a web application."""

    above: tuple[Usage, ...]
    """The `Usage` objects that the process counts toward, besides its own."""

    def __init__(
        self,
        executor: Executor,
        plan: SpawnPlan,
        stdin: Input,
        stdout: Output,
        stderr: Output,
        channel: Channel | None,
    ) -> None:
        self.executor = executor
        self.connection = None
        self.import_calls: ImportCalls | None = None
        self.installer: object = (plan.capabilities or {}).get(INSTALLER_NAME)  # for its subprocesses
        self.site = None
        self.granted = granted_by(plan)  # for descriptions, as are the next two
        self.watchers: dict[object, Sender | None] | None = None  # who waits for its exit over RPC
        self.work: WorkUnit | None = None
        self.launch = plan.launch
        self.lineage = plan.lineage
        self.reuse_label = plan.worker_label
        self.root: Process | None = None  # set if this is a subprocess of that process's sandbox
        self.offer = Offer()
        self._tls_work: TlsWork | None = None
        self._buffers: BufferCharge | None = None
        self.payers: tuple[Payer, ...] = ()
        self.handle_charge: Callable[[], HandleCharge | None] | None = None  # a weak reference
        self._id = self.program_bytes = 0
        self._usage: Usage | None = None
        self.above = ()
        self.cid = cid = plan.program.cid
        name = plan.name
        self.name = str(cid) if name is None else name
        self.args = tuple(plan.args or ())
        self.numbered = plan.numbered
        self.stdin = InputWriter(stdin) if type(stdin) is PipeInput else None
        self.logs = output, errors = _log_of(stdout), _log_of(stderr)
        self.stdout = None if type(output) is RetainedOutput else output
        self.stderr = None if type(errors) is RetainedOutput else errors
        self.channel = channel

    @property
    def isolated(self) -> bool:
        """Whether the process runs in a separate operating-system process."""
        from wetware.wasm.isolation.guest import IsolatedGuest

        return isinstance(self.fiber, IsolatedGuest)

    @property
    def is_held(self) -> bool:
        """Whether `Executor.hold` has stopped the process, or one of its subprocesses."""
        return any(
            each.fiber.suspended and not each.entry.suspended for each in (self, *self._subprocesses())
        )

    @property
    def has_started(self) -> bool:
        """False while the process waits for its worker."""
        return isinstance(self.fiber, Fiber) or self.fiber.started.is_set()

    @property
    def wants_core(self) -> bool:
        """Whether the process, or one of its subprocesses, is running or ready to run."""
        return any(each.fiber.state in ("ready", "running") for each in (self, *self._subprocesses()))

    def _subprocesses(self) -> list[Process]:
        """Return those that run apart from it. In a worker, all share one thread."""
        children = (self.entry.children or {}).values() if isinstance(self.fiber, Fiber) else ()
        return [each.what for each in children if isinstance(each.what, Process) and each.what.root is self]

    @property
    def reason(self) -> ExitReason | None:
        """The exit reason, or None while the process is alive."""
        return self.entry.reason if self.entry.state == EXITED else None

    @property
    def id(self) -> int:
        """A random number that identifies the process across all nodes. Generated on first use."""
        if not self._id:
            self._id = new_process_id()
        return self._id

    @property
    def known_id(self) -> int:
        """`id` if it was already generated, else 0."""
        return self._id

    @property
    def client(self) -> Server:
        """A capability for this process, which can be passed to others."""
        return self.executor.capability_of(self)

    @property
    def usage(self) -> Usage:
        """The resource usage of the process and its descendants.

        The object is created on first access, which happens before the first child is spawned.
        """
        if self._usage is None:
            self._usage = Usage()
            self._usage.begun(self.fiber, self.fiber.program.spent_ns)
        return self._usage

    @property
    def usages(self) -> tuple[Usage, ...]:
        """All `Usage` counters to which the resource usage of this process is added."""
        return (self.usage, *self.above)

    @property
    def buffers(self) -> BufferCharge:
        """The charge for what the event loop holds for this process."""
        if self._buffers is None:
            from wetware.host.buffer_charge import BufferCharge  # most runs have no capabilities

            self._buffers = BufferCharge(self)
            if self.reason is not None:  # the guest's last bytes can arrive after its end
                self._buffers.close()
        return self._buffers

    def open_import_calls(self, capabilities: Mapping[str, object]) -> None:
        """Let a component or a subprocess call these capabilities without a connection, until it ends."""
        from wetware.host.import_calls import ImportCalls  # loads the RPC layer, which most runs do not need

        calls = self.import_calls = ImportCalls(self, capabilities)
        if not isinstance(fiber := self.fiber, Fiber):
            fiber.relay_calls(calls.start)
            return

        def forward(waker: Waker, request: bytes) -> None:
            assert fiber.calls is not None
            waker.call_on_loop(partial(calls.start, request, fiber.calls.on_reply))

        fiber.calls = ImportCall(forward)

    def begun(self) -> None:
        """Start adding this process's resource usage to the usage counters of its ancestors."""
        for usage in self.above:
            usage.begun(self.fiber, self.fiber.program.spent_ns)
        if (network := cast("GuestNetwork | None", self.fiber.network)) is not None:
            network.on_traffic = self.buffers.add_source(network.held_bytes)
            self._tls_work = network.tls_work
            self._tls_work.account = self.account_name
            self._tls_work.on_cpu = self.charge_cpu
            self._tls_work.on_growth = network.on_traffic

    def charge_for(self, sender: Sender) -> None:
        """Charge this process for the memory and the CPU time of that sender's calls."""
        sender.on_growth = self.buffers.add_source(lambda: sender.decoded_bytes)
        sender.on_cpu = self.charge_cpu
        sender.account = self.account_name
        sender.pid = self.pid
        sender.memory_limit = self.fiber.limits.memory
        sender.wait_for_room = self.buffers.wait_for_room

    @property
    def account_name(self) -> str | None:
        """The account for which the process runs; None for the node itself, and after the exit."""
        return None if self.entry.owner is None else str(self.entry.owner.name)

    @property
    def is_reading_calls(self) -> bool:
        """Whether the node is working on one of the process's calls in steps."""
        if self.import_calls is not None and Place.is_taken(self.import_calls.sender):
            return True
        return self.connection is not None and self.connection.is_reading_calls

    def charge_cpu(self, nanoseconds: int) -> None:
        """Count work of the event loop as this process's CPU time, and end the process beyond a limit."""
        fiber, over = self.fiber, None
        if not self.entry.live:
            return
        if isinstance(fiber, Fiber):
            fiber.cpu_ns += nanoseconds
            if fiber.state != "running":  # otherwise the scheduler counts it as a part of the time slice
                over = self.executor.memory.charge(fiber.budgets, nanoseconds)
            # In any state: a slice tells the sandbox only its own time. The next one applies the limit.
            if self.root is not None and fiber.posix is not None:
                fiber.posix.sandbox.usage.charge_cpu(nanoseconds)
        else:
            fiber.charge_cpu(nanoseconds)
        used, allowed = self.cpu_and_memory()[0], fiber.limits.cpu
        if allowed is not None and used > allowed:
            over = Limit("cpu", used, allowed)
        if over is not None:  # later, because the caller may be in the middle of a message
            asyncio.get_running_loop().call_soon(self.executor.apply, Kill(self.entry, over))

    def join_sandbox(self, root: Process) -> None:
        """Make this new process a subprocess of `root`. Raises `LimitError` or `ClosedError`."""
        fiber, network = self.fiber, cast("GuestNetwork | None", root.fiber.network)
        assert self.launch is not None
        assert isinstance(fiber, Fiber)
        self.root = root
        self.launch.attach(fiber)
        fiber.suspended = root.entry.state == PAUSED  # or its first slice could run before it is paused
        if network is not None and fiber.program.is_component:
            fiber.network = network.for_subprocess(self.usages)
        if root.installer is not None and fiber.program.is_component:
            self.open_import_calls({INSTALLER_NAME: root.installer})

    def ended(self) -> None:
        """Record the process's final resource usage, after the process has stopped executing."""
        self.installer = None
        self.granted = self.granted.only(())  # or a handle would keep its capabilities alive
        if self.import_calls is not None:
            self.import_calls.close()
            if isinstance(self.fiber, Fiber):
                self.fiber.calls = None  # a reference cycle
        if self._tls_work is not None:
            self._tls_work.close()
        if self._buffers is not None:
            self._buffers.close()
        for usage in self.above if self._usage is None else (self._usage, *self.above):
            usage.ended(self.fiber)
        if self.handle_charge is not None and (charge := self.handle_charge()) is not None:
            charge.begin()

    async def wait(self) -> int:
        """Wait until the process has ended.

        Returns its exit code, or the code for its exit reason (a UInt32; see `ExitReason.wait_code`).
        """
        return (await self._result()).wait_code

    async def _result(self) -> ExitReason:
        if self.entry.state == EXITED and self.entry.reason is not None:
            return self.entry.reason
        answer: asyncio.Future[ExitReason] = asyncio.get_running_loop().create_future()
        self.executor.apply(Wait(self.entry, answer))
        try:
            return await answer
        finally:
            if not answer.done() or answer.cancelled():
                self.executor.apply(CancelWait(self.entry, answer))

    async def monitor(self) -> ExitReason:
        """Wait until the process has ended and its resources are released. Return the exit reason."""
        if self.entry.state == EXITED and self.entry.reason is not None:
            return self.entry.reason
        answer: asyncio.Future[ExitReason] = asyncio.get_running_loop().create_future()
        self.executor.apply(Monitor(self.entry, answer))
        try:
            return await answer
        finally:
            if not answer.done() or answer.cancelled():
                self.executor.apply(CancelMonitor(self.entry, answer))

    @overload
    async def capability(self) -> Proxy: ...
    @overload
    async def capability(self, kind: type[C]) -> C: ...
    async def capability(self, kind: type[C] | None = None) -> Client | C:
        """Wait until the program exports a capability to its callers, and return that capability.

        Args:
            kind: the generated class of the capability's interface. Without it, the client calls a Python
                object, or is the `Exports` of a component.

        Raises:
            NothingOfferedError: the process has ended, before or during the wait; see its `reason`.
            LocalError: the process has no connection, so it cannot offer anything.
            LimitError: too many callers are waiting for this process.
        """
        from wetware.spawn.calls.exports import Proxy  # `ww run` starts without Cap'n Proto

        offered = await self.offer.wait_for_capability(self)
        if kind is None and isinstance(offered, Proxy):
            return offered
        return offered._as(Proxy if kind is None else kind)  # noqa: SLF001 - a client has no public names

    async def log(
        self, *, stderr: bool = False, offset: int = 0, wait: bool = False, limit: int = CAPTURE_BUFFER_BYTES
    ) -> tuple[int, bytes, bool]:
        """Read retained output without consuming it. With `wait`, wait until there is some at `offset`.

        Returns:
            The offset of the first byte, at most `limit` bytes, and whether they are the end of the stream.

        Raises:
            LocalError: the stream is not retained.
        """
        if (stream := self.logs[1] if stderr else self.logs[0]) is None:
            raise output_not_retained_error(self.pid, stderr=stderr)
        return await stream.peek(offset, limit, wait=wait)

    async def stack(self) -> ProcessStack:
        """Return where each thread and asyncio task of a Python process is. The process need not respond.

        Raises:
            LocalError: the process is not a Python program, has ended, or is both isolated and paused.
        """
        from wetware.host.process_stack import stack_of

        return await stack_of(self)

    async def describe(self) -> ProcessDescription:
        """Return the process's relatives, limits, grants, handles and open calls.

        Raises:
            LocalError: the process has ended.
        """
        from wetware.host.process_description import describe
        from wetware.host.process_viewer import Viewer

        return await describe(self, Viewer(self.executor, self.executor.remote_nodes))

    def kill(self) -> CompletedAwaitable:
        """Kill the process and its descendants. Each one stops when it next yields to the scheduler.

        Does nothing if the process has already ended.
        """
        self.executor.apply(Kill(self.entry))
        return COMPLETED

    def pause(self, *, force: bool = False) -> CompletedAwaitable:
        """Pause the process between two instructions.

        A program that handles the pause event pauses itself. If it has not done so within a second, or if
        `force` is true, the process is suspended.
        """
        self.executor.apply(Pause(self.entry, force))
        return COMPLETED

    def resume(self) -> CompletedAwaitable:
        """Resume the process."""
        self.executor.apply(Resume(self.entry))
        return COMPLETED

    def link(self, other: Process | ProcessHandle) -> Awaitable[None]:
        """Link two processes: if either one exits, for any reason, the other is killed. Idempotent.

        A link to a remote process exists only once the result has been awaited.

        Raises:
            LocalError: `other` belongs to another `Node` object of this program.
            LimitError: there are too many links.
        """
        other = as_process(other)
        if not isinstance(other, Process):
            return _require_handle(other).link(self.client)
        self.executor.check_is_local(other)
        self.executor.apply(Link(self.entry, other.entry))
        return COMPLETED

    def unlink(self, other: Process | ProcessHandle) -> Awaitable[None]:
        """Undo `link`. Does nothing if the processes are not linked."""
        other = as_process(other)
        if not isinstance(other, Process):
            return _require_handle(other).unlink(self.client)
        self.executor.check_is_local(other)
        self.executor.apply(Unlink(self.entry, other.entry))
        return COMPLETED

    async def wait_for_worker(self) -> None:
        """Wait until an isolated process has started or ended. Kill it if the caller is cancelled."""
        if not isinstance(self.fiber, Fiber):
            try:
                await self.fiber.started.wait()
            except BaseException:
                self.kill()
                raise

    def cpu_and_memory(self, *, subprocesses: bool = True) -> tuple[float, int]:
        """Return the process's CPU time in seconds and its memory in bytes, faster than `info`.

        Both include its subprocesses by default, but never the children that it has spawned.
        """
        fiber = self.fiber
        memory = fiber.memory_bytes or fiber.size
        if not isinstance(fiber, Fiber):
            return fiber.listed_usage or (
                fiber.cpu_ns / 1e9,
                fiber.memory_bytes or max(memory, fiber.total_bytes),
            )
        cpu_ns = fiber.cpu_now_ns()
        if (posix := fiber.posix) is not None and subprocesses and self.root is None:
            return (cpu_ns + fiber.subprocess_ns) / 1e9, memory + posix.sandbox.usage.subprocess_bytes
        return cpu_ns / 1e9, memory

    def info(self) -> ProcessInfo:
        """Return a snapshot of the process's state and usage."""
        return self.executor.info(self)

    async def __aenter__(self) -> Self:
        """Return the process, which is killed when the `async with` block exits."""
        return self

    async def __aexit__(self, *_error: object) -> None:
        # Children start to end only after their parent, and hold their memory until they have ended.
        descendants = [entry.what for entry, _, _ in subtree(self.entry) if entry is not self.entry]
        self.kill()
        await self.monitor()
        for process in descendants:
            if isinstance(process, Process):
                with contextlib.suppress(LimitError):  # guests can take all its monitors; it still ends
                    await process.monitor()

    def __repr__(self) -> str:
        return f"<process {self.pid} {self.name!r} {self.info().state}>"


def granted_by(plan: SpawnPlan) -> SpawnPlan:
    """Return the part of a plan that says what a process may reach. The rest has its input and secrets."""
    return plan.only(_DESCRIBED_FIELDS)


def new_process_id() -> int:
    """Return a random number that identifies a process across all nodes."""
    import secrets  # loads OpenSSL, which is slow and which most runs do not need

    return secrets.randbits(63) or 1


def _log_of(output: Output) -> Capture | None:
    if isinstance(output, Capture):
        return output
    return output.log if isinstance(output, BorrowedOutput) else None


def output_not_retained_error(pid: int, *, stderr: bool) -> LocalError:
    """Return the error for reading a log that the node does not have."""
    name = "stderr" if stderr else "stdout"
    return LocalError(
        f"the {name} of process {pid} is not retained: it was discarded or sent elsewhere; "
        f"spawn the process with {name}='capture' to get its log"
    )


class _RemoteHandle(Protocol):
    """The handle of a remote process, which can also be linked to a capability."""

    def link(self, other: Server) -> Awaitable[None]: ...

    def unlink(self, other: Server) -> Awaitable[None]: ...


def _require_handle(other: ProcessHandle) -> _RemoteHandle:
    if not hasattr(other, "link"):
        raise LocalError(f"{other!r} is not a process: pass the result of `spawn` or `find`")
    return cast("_RemoteHandle", other)
