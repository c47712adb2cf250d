"""The handle of a process, for the program that spawned it."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Self, TypeVar, overload

from wetware.base.completed import COMPLETED, Completed
from wetware.host.bootstrap import Offer
from wetware.process.entry import Entry
from wetware.process.reasons import ExitReason
from wetware.process.states import EXITED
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
from wetware.spawn.usage import Usage
from wetware.wasm.streams.inputs import InputWriter, PipeInput
from wetware.wasm.streams.outputs import Capture

if TYPE_CHECKING:
    from wetware.capnp.client import Client
    from wetware.capnp.runtime import Server
    from wetware.host.executor import Executor
    from wetware.host.guest_connection import GuestConnection
    from wetware.host.spawn_plan import SpawnPlan
    from wetware.serving.site import Site
    from wetware.spawn.process_info import ProcessInfo
    from wetware.wasm.fiber import Fiber
    from wetware.wasm.isolation.guest import IsolatedGuest
    from wetware.wasm.streams.channel import Channel
    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.outputs import Output

__all__ = ["Process"]

C = TypeVar("C", bound="Client")


class Process:
    """A running program, or an ended one: the object stays valid, and its methods then return at once.

    `kill`, `pause`, `resume`, `link` and `unlink` act when they are called. Their result may be awaited, so
    that the same code works with a `RemoteProcess`.

    Attributes:
        pid: the process's number on this node, unique among the living processes.
        cid: the CID of the process's program.
        stdin: the writing end of the process's stdin if spawned with `stdin="pipe"`, else None.
        stdout: the process's output, if spawned with `stdout="capture"` or "pipe", else None.
        stderr: the process's error output, likewise.
        channel: the host's end of the process's channel; None if spawned with `channel="none"`.
    """

    __slots__ = (
        *(
            "_id",
            "_usage",
            "above",
            "args",
            "channel",
            "cid",
            "connection",
            "entry",
            "executor",
            "fiber",
            "name",
            "numbered",
            "offer",
            "pid",
            "site",
            "stderr",
            "stdin",
        ),
        *("__weakref__", "stdout"),
    )

    fiber: Fiber | IsolatedGuest
    entry: Entry
    pid: int
    numbered: bool
    connection: GuestConnection | None
    """The process's Cap'n Proto connection to this host; None without one."""
    site: Site | None
    """The site at which the program answers requests; None if it was not spawned to serve."""

    above: tuple[Usage, ...]
    """The usages in which the process counts besides its own."""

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
        self.site = None
        self.offer = Offer()
        self._id = 0
        self._usage: Usage | None = None
        self.above = ()
        self.cid = cid = plan["program"].cid
        name = plan.get("name")
        self.name = str(cid) if name is None else name
        self.args = tuple(plan.get("args", ()))
        self.numbered = plan.get("numbered", False)
        self.stdin = InputWriter(stdin) if type(stdin) is PipeInput else None
        self.stdout = stdout if isinstance(stdout, Capture) else None
        self.stderr = stderr if isinstance(stderr, Capture) else None
        self.channel = channel

    @property
    def isolated(self) -> bool:
        """Whether the process has an operating-system process to itself."""
        from wetware.wasm.isolation.guest import IsolatedGuest

        return isinstance(self.fiber, IsolatedGuest)

    @property
    def reason(self) -> ExitReason | None:
        """The exit reason; None while the process lives."""
        return self.entry.reason if self.entry.state == EXITED else None

    @property
    def id(self) -> int:
        """A random number that identifies the process among those of all nodes. Drawn at the first use."""
        if not self._id:
            import secrets  # imports OpenSSL, which takes time that most processes need not spend

            self._id = secrets.randbits(63) or 1
        return self._id

    @property
    def client(self) -> Server:
        """The capability of the process itself, to be handed on."""
        return self.executor.capability_of(self)

    @property
    def usage(self) -> Usage:
        """The usage of the process and all below it. Made at the first use, before anything is below it."""
        if self._usage is None:
            self._usage = Usage()
            self._usage.begun(self.fiber)
        return self._usage

    @property
    def usages(self) -> tuple[Usage, ...]:
        """All usages in which the process counts."""
        return (self.usage, *self.above)

    def begun(self) -> None:
        """Count the process where it belongs."""
        for usage in self.above:
            usage.begun(self.fiber)

    def ended(self) -> None:
        """Settle what the process has used: its fiber has stopped."""
        for usage in self.above if self._usage is None else (self._usage, *self.above):
            usage.ended(self.fiber)

    async def wait(self) -> int:
        """Wait until the process has ended.

        Returns its exit code, or the code of its reason (a UInt32, see `ExitReason.wait_code`).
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
        """Wait until the process has ended and its resources are released; returns the exit reason."""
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
    async def capability(self) -> Client: ...
    @overload
    async def capability(self, kind: type[C]) -> C: ...
    async def capability(self, kind: type[C] | None = None) -> Client | C:
        """The capability that the program offers to the holders of its process; waits until it does.

        The tests are in `test_bootstrap.py`.

        Args:
            kind: the generated class of the capability's interface; without a class, the client knows no
                methods.

        Raises:
            NothingOfferedError: the process has ended, before or meanwhile; its `reason` says why.
            LocalError: the process has no connection, and so can offer nothing.
            LimitError: too many callers wait for this process.
        """
        offered = await self.offer.take(self)
        return offered if kind is None else offered._as(kind)  # noqa: SLF001 - a client has no public names

    def kill(self) -> Completed:
        """End the process, and all below it, at its next yield. No effect on an ended process."""
        self.executor.apply(Kill(self.entry))
        return COMPLETED

    def pause(self, *, force: bool = False) -> Completed:
        """Pause the process, between two instructions.

        A program that handles the event pauses itself. If it has not done so within a second, or with
        `force`, the process is suspended.
        """
        self.executor.apply(Pause(self.entry, force))
        return COMPLETED

    def resume(self) -> Completed:
        """Resume the process."""
        self.executor.apply(Resume(self.entry))
        return COMPLETED

    def link(self, other: Process) -> Completed:
        """Link two processes: the end of either, for any reason, ends the other. Repeating it has no effect.

        Raises `LocalError` for a process of another node, `LimitError` for too many links.
        """
        self.executor.check_own(other)
        self.executor.apply(Link(self.entry, other.entry))
        return COMPLETED

    def unlink(self, other: Process) -> Completed:
        """Undo `link`. No effect where there is no link."""
        self.executor.check_own(other)
        self.executor.apply(Unlink(self.entry, other.entry))
        return COMPLETED

    def info(self) -> ProcessInfo:
        """A snapshot of the process."""
        return self.executor.info(self)

    async def __aenter__(self) -> Self:
        """`async with await node.spawn(...) as process:` ends it when the block is left."""
        return self

    async def __aexit__(self, *_error: object) -> None:
        self.kill()
        await self.monitor()

    def __repr__(self) -> str:
        return f"<process {self.pid} {self.name!r} {self.info().state}>"
