"""One process of a persistent interpreter: it runs steps, takes snapshots, and ends.

Invariants:

1. It runs one snippet or action at a time. Commands and file operations wait only for its start-up.
2. With `step_limits`, its subprocesses are ended if it uses more CPU time between two steps than one step
   may. If it still computes, so is the process. Commands and file operations count as steps.
"""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from functools import cached_property, partial
from typing import TYPE_CHECKING, Final, Protocol, cast

from wetware.base.guest_protocol.installation import mentions_pip
from wetware.base.steps import QUEUES
from wetware.base.uninterrupted import uninterrupted
from wetware.errors import ClosedError, SandboxBusyError, WetwareError
from wetware.process.reasons import DEADLINE, NODE_CPU, Limit
from wetware.sandbox import old_guests
from wetware.sandbox.core.lifecycle import BUSY_WAIT_SECONDS, END_SECONDS
from wetware.sandbox.core.losses import Loss, LossKind
from wetware.sandbox.guest_protocol import GuestProtocol, plain_request
from wetware.sandbox.replies import encode_request
from wetware.sandbox.result import replaced
from wetware.sandbox.result_values import UnreadFiles, unread_files
from wetware.sandbox.run import DEFAULT_DEADLINE_SECONDS
from wetware.sandbox.running import wait_for_delivery
from wetware.sandbox.session.step_parts import joined, joined_files
from wetware.sandbox.snapshots.current_files import LocalFiles, reader_of_files
from wetware.sandbox.step_limits import MIN_CPU_BETWEEN_STEPS
from wetware.sandbox.tracing import traced_snippet

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Mapping

    from wetware.base.guest_protocol.snippet_request import Request
    from wetware.host.process import Process
    from wetware.sandbox.call_places import CallPlace
    from wetware.sandbox.connection import Connection
    from wetware.sandbox.installer import Installer
    from wetware.sandbox.result import Result
    from wetware.sandbox.snapshots.saved import CurrentFiles, SavedSession, SessionLimits
    from wetware.sandbox.spawner import Spawner
    from wetware.sandbox.step_runner import StepRunner
    from wetware.sandbox.traced_calls import TracedCalls
    from wetware.sandbox.uploads import Upload
    from wetware.schema.sandbox_capnp import Ports

__all__ = ["RunningInterpreter"]

_MAX_PAUSED_PORTS: Final = 256

_KILL_ALL: Final = """
from sys import modules
modules["wetware.guest.threads"].pause_others()  # or one of them could start its job again
modules.get("wetware.guest.processes.signals", modules["os"]).kill(-1, 9)  # `os.kill` may be a mock
"""
_ENDED_JOBS: Final = (
    "The background jobs were ended, because they used more than {:g} s of CPU time between steps. Start "
    "long work with `commands.start` (in E2B's client, `background=True, timeout=0`), or raise `step_limits`."
)


class Listener(Protocol):
    """What a running interpreter tells the object that holds it."""

    async def on_started(self, running: RunningInterpreter) -> None:
        """Prepare the process for its first request. After a cancellation, this is called again."""

    def on_losses(self, losses: list[Loss]) -> None:
        """Take note of ended work, or of missing variables."""

    async def end_commands(self) -> None:
        """Kill the commands that would prevent a forced snapshot."""


@dataclass(eq=False, kw_only=True)
class RunningInterpreter:
    """An interpreter's process, as `Launcher` has started it.

    Attributes:
        node: The node that runs the process.
        steps: Runs its requests within their limits, and knows whether it has ended.
        guest: Encodes the requests for its version.
        limits: The limits that its snapshots record.
        requirements: The packages that its launcher gives a new interpreter; None if a template decides.
        has_grants: Whether its snippets can call objects of the host.
        calls, call_place: The traces of those calls, and where they run.
        installer: Serves its pip.
        listener: Its owner, if it has one.
        upload_seconds: `Upload.seconds` of its first request, if that was large.
        late_files: The input files of a resumed session, until its start-up sends them.
        is_ready: Whether its start-up is complete.
        may_lack_modules: Whether native modules may have been installed that it does not have.
        linking: The task of `begin_link`, while it runs.
        connections_made: The number of its commands and file operations so far.
        successor: The process that has taken over its state, and the requests that were waiting for it.
    """

    node: Spawner
    steps: StepRunner
    guest: GuestProtocol
    limits: SessionLimits
    requirements: list[str] | None
    has_grants: bool
    calls: TracedCalls | None
    call_place: CallPlace | None
    installer: Installer | None
    listener: Listener | None = None
    upload_seconds: float = 0.0
    late_files: Mapping[str, bytes] = field(default_factory=dict)
    is_ready: bool = False
    may_lack_modules: bool = False
    linking: asyncio.Task[SavedSession | None] | None = None
    connections_made: int = 0
    successor: RunningInterpreter | None = None
    _startup: Result | None = None  # until the first snippet reports it
    _connections: int = 0
    _has_disconnected: asyncio.Event = field(default_factory=asyncio.Event)
    _no_new_commands: asyncio.Lock = field(default_factory=asyncio.Lock)
    _lock: asyncio.Lock = field(default_factory=asyncio.Lock)

    @property
    def is_busy(self) -> bool:
        """Whether a snippet or an action has yet to return."""
        return self._lock.locked()

    @property
    def needs_new_worker(self) -> bool:
        """Whether commands lack installed native modules, because a running worker cannot load them."""
        if self.installer is None or not self.installer.has_sent_native:
            return False
        if self.steps.meter.local is not None:
            return not getattr(self.steps.meter.local.fiber, "loads_late", True)
        return bool(getattr(self.steps.process, "has_fixed_code", False))

    def may_link(self, source: str) -> bool:
        """Return whether a snippet must look for new native modules. Only then does it cost anything."""
        return self.may_lack_modules or mentions_pip(source)

    def check_alive(self) -> None:
        """Raise `ClosedError` if the process has ended."""
        if self.steps.ended is not None:
            raise ClosedError(f"this interpreter has ended ({self.steps.ended}); create a new one")

    # --- starting
    async def start_up(self, seconds: float = DEFAULT_DEADLINE_SECONDS) -> None:
        """Run the first action, so that no snippet is charged for the start of the process."""
        if self.is_ready:  # a snippet that has the lock may be waiting for this very call
            return
        async with self._lock:
            if not self.is_ready:
                try:
                    self._startup = self._startup or await self._run_action(
                        self.guest.start_action, seconds + self.upload_seconds, self.guest.old_start_source
                    )
                    if self.guest.lacks_exit_code and self._startup.ok:
                        await self.steps.run(
                            plain_request(old_guests.EXIT_CODE_SOURCE, "<start>"), seconds, None
                        )
                    if self.listener is not None:
                        await self.listener.on_started(self)
                    if self.upload_seconds and self.steps.ended is None:  # the node copies the files
                        await self.wait_for_files()
                    for source in self.guest.late_sources if self.steps.ended is None else ():
                        await self.steps.run(plain_request(source, "<start>"), seconds, None)
                    try:
                        await self._send_late_files(seconds)
                    finally:  # the session stays usable if they are refused
                        self.is_ready = True
                finally:
                    self.watch_cpu()

    async def _send_late_files(self, seconds: float) -> None:
        files = self.late_files
        self.late_files = {}
        if files and self.steps.ended is None:
            upload, message = await self.guest.encode({"source": "", "name": "<start>", "files": files})
            if upload is None or (await self.steps.upload(upload, seconds)).ok:
                await self.steps.run(message, seconds, None)

    async def keep_files(self, start: SavedSession | None) -> CurrentFiles:
        """Make the files outlive the process. See `Sessions.keep_files`."""
        files: CurrentFiles
        if start is None and self.node.has_local_sessions:  # `sessions` would load all features and the blobs
            process = cast("Process", self.steps.process)
            files = LocalFiles(await reader_of_files(process, None), None, self.limits, process.entry)
        else:
            files = await self.node.sessions.keep_files(self.steps.process, start, self.limits)
        self.steps.take_files = files.serve_results()
        return files

    async def wait_for_files(self) -> None:
        """Wait until replaced files are in place. Only `Listener.on_started` may call this."""
        await self._run_action({"action": "wait_for_files"}, DEFAULT_DEADLINE_SECONDS + self.upload_seconds)

    async def _run_action(self, action: Request, seconds: float, old_source: str = "") -> Result:
        """Run an action; an old guest also runs `old_source`."""
        _, message = await self.guest.encode({"source": "", "name": "<start>", **action}, old_source)
        result = await self.steps.run(message, seconds, None)
        result, losses = self.guest.read_report(action, result, self.steps.streams.reply)
        if self.listener is not None:
            self.listener.on_losses(losses)
        return result

    async def run_link_action(self, action: Request) -> tuple[Result, Mapping[str, object]]:
        """Run an action of `command_links.py`, and return its result and its reply."""
        async with self._lock:
            try:
                _, message = await self.guest.encode({"source": "", "name": "<start>", **action})
                return await self.steps.run(message, DEFAULT_DEADLINE_SECONDS, None), self.steps.streams.reply
            finally:
                self.watch_cpu()

    def serves_only_during_snippets(self, port: int) -> bool:
        """Return whether the last snippet has reported that one of its threads listens on a port."""
        ports = self.steps.streams.reply.get("paused_ports")
        return isinstance(ports, list) and port in ports[:_MAX_PAUSED_PORTS]

    @property
    def has_room_for_unreported(self) -> bool:
        """Whether the files that wait for the next snippet's result are below the limit of a result."""
        files = {} if self._startup is None else unread_files(self._startup)
        return UnreadFiles(files).size < self.steps.streams.max_buffered

    def take_unreported(self) -> Result | None:
        """Remove and return what the next snippet would report besides its own result."""
        unreported = self._startup
        self._startup = None
        return unreported

    def report_later(self, earlier: Result | None) -> None:
        """Add output and files to the next snippet's result, in front of those that already wait."""
        if earlier is not None:
            if self.requirements is None:  # a template's node would hold them for nothing: see `_run_snippet`
                earlier = replaced(earlier, files={})
            later = self._startup
            self._startup = earlier if later is None else joined(earlier, later, self.steps.meter.max_output)

    # --- steps
    async def run(
        self,
        request: Request,
        seconds: float | None,
        on_output: Callable[[str], object] | None = None,
        spent: float = 0.0,
    ) -> Result:
        """Run a snippet, by default within the deadline of a step, which has `spent` CPU seconds so far."""
        steps = self.steps
        seconds = steps.meter.seconds if seconds is None else seconds
        with traced_snippet(self.node, self.calls) as traced:
            if not self.is_ready:
                await self.start_up(max(seconds, DEFAULT_DEADLINE_SECONDS if steps.has_step_limits else 0))
            async with self._lock:
                if spent:
                    steps.cpu_used = (await steps.meter.cpu_and_memory())[0] - spent
                try:
                    upload, message = await self.guest.encode(request)
                    running = self._run_snippet(upload, message, seconds, on_output)
                    if "may_link" in request:
                        self.may_lack_modules = False
                    result = await (self.call_place.step(running) if self.call_place else running)
                finally:
                    self.watch_cpu()
                    self.may_lack_modules |= "may_link" in steps.streams.reply
            if traced is not None:
                traced.ended(result.reason, ok=result.ok)
        return result

    async def _run_snippet(
        self, upload: Upload | None, message: bytes, seconds: float, on_output: Callable[[str], object] | None
    ) -> Result:
        if upload is not None and self.steps.ended is None:
            uploaded = await self.steps.upload(upload, seconds)
            if not uploaded.ok:
                return uploaded
        startup = self._startup
        self._startup = None
        if startup is not None:
            if on_output is not None and (startup.stdout_bytes or startup.stderr_bytes):
                on_output(startup.stdout + startup.stderr)
            is_late = isinstance(startup.reason, Limit) and startup.reason.which in (DEADLINE, NODE_CPU)
            if is_late or (self.steps.ended is not None and not startup.ok):
                return startup
        result = await self.steps.run_snippet(message, seconds, on_output)
        if QUEUES and result.ok and self.has_grants:
            await wait_for_delivery(self.steps.process, min(seconds, DEFAULT_DEADLINE_SECONDS))
        # A template's output is streamed by its position, which that of the start-up would shift.
        if startup is None or (startup.ok and self.requirements is None):
            return result
        return replaced(  # such as a warning about a preloaded module
            result,
            stdout_bytes=startup.stdout_bytes + result.stdout_bytes,
            stderr_bytes=startup.stderr_bytes + result.stderr_bytes,
            files=joined_files(startup, result) if startup.files else result.files,
        )

    @cached_property
    def _connection(self) -> Connection:
        from wetware.sandbox.connection import Connection  # loads the RPC layer

        return Connection(self.steps.meter, self.steps.wait_for_exit)

    @property
    def ports(self) -> Ports | None:
        """Reaches its ports, once it has started. Unlike `connect`, that does not renew its CPU time."""
        return self._connection.sandbox if self.is_ready else None

    @asynccontextmanager
    async def connect(self) -> AsyncIterator[Connection]:
        """Give access to the files and commands of the process. Raises `ClosedError`."""
        await self.start_up()
        async with self._no_new_commands:
            if self.successor is None:
                self.check_alive()
                self._connections += 1
                self.connections_made += 1
        if self.successor is not None:
            async with self.successor.connect() as connection:
                yield connection
            return
        self.steps.stop_idle_watch()
        try:
            yield self._connection
        finally:
            self._connections -= 1
            self._has_disconnected.set()
            self.may_lack_modules = True
            self.steps.cpu_used = None  # the next snippet must not be charged for a command
            if not self.is_busy:
                self.watch_cpu()

    @asynccontextmanager
    async def undisturbed(self) -> AsyncIterator[None]:
        """Wait briefly for commands and file operations, and delay new ones. Raises `SandboxBusyError`."""
        async with self._no_new_commands:
            with suppress(TimeoutError):
                async with asyncio.timeout(BUSY_WAIT_SECONDS):
                    while self._connections:
                        self._has_disconnected.clear()
                        await self._has_disconnected.wait()
            if self._connections:
                raise SandboxBusyError("a command or a file transfer is still running: wait for it")
            yield

    def watch_cpu(self, at_least: float = 0.0, *, spent: float = 0.0) -> None:
        """Bound the CPU time until the next step, unless a command runs."""
        if self.steps.has_step_limits and not self._connections:
            self.steps.watch_cpu_between_steps(at_least or MIN_CPU_BETWEEN_STEPS, self._on_overuse, spent)

    async def _on_overuse(self, exceeded: Limit) -> None:
        if self.is_busy or not self.is_ready:  # during a snapshot or its start, no job is to blame
            await self.steps.end(exceeded)
        else:  # the next step cancels this task
            await uninterrupted(self._end_detached_jobs(exceeded))

    async def _end_detached_jobs(self, exceeded: Limit) -> None:
        if self.is_busy or self._connections:  # a step has just begun, and would be killed too
            return
        async with self._no_new_commands, self._lock:
            # The guest need not obey, so the limits of this request and the next watch end the process.
            try:
                result = await self.steps.run(
                    plain_request(f"exec({_KILL_ALL!r}, {{}})", "<stop>"), END_SECONDS, None
                )
            finally:
                self.steps.watch_cpu_between_steps(MIN_CPU_BETWEEN_STEPS, self.steps.end)
            if result.exit_code is None:
                await self.steps.end(exceeded)
            elif result.ok and self.listener is not None:  # otherwise they have just ended
                self.listener.on_losses(
                    [Loss(LossKind.TEXT, detail=_ENDED_JOBS.format(exceeded.allowed or 0))]
                )

    # --- snapshots
    async def snapshot(self, *, force: bool = False, is_checkpoint: bool = False) -> SavedSession:
        """Return the state of the process.

        Args:
            force: Whether to first end the threads and subprocesses.
            is_checkpoint: Whether nobody has asked for it. A thread pool with state then counts as busy.
        """
        return await (await self.capture(force=force, is_checkpoint=is_checkpoint))()

    async def capture(
        self, *, force: bool, is_checkpoint: bool = False
    ) -> Callable[[], Awaitable[SavedSession]]:
        """Do the part of `snapshot` during which no snippet can run, and return the other part."""
        await self.start_up()
        async with self._lock:
            self.check_alive()
            spent = self.steps.cpu_between_steps  # or regular checkpoints would let a job compute for ever
            try:
                capture = await self._capture_if_idle(is_checkpoint=is_checkpoint)
            except WetwareError as error:
                if error.error_code != "sandbox-busy" or not (force or self.guest.lacks_background_work):
                    raise
                await self._end_background_work(force=force)
                capture = await self._capture_if_idle()
            finally:
                self.watch_cpu(spent=0.0 if force else spent)
        return partial(self.node.sessions.snapshot_from_capture, capture, self.limits)

    def begin_link(self, snapshot: SavedSession) -> asyncio.Task[SavedSession | None]:
        """Start `Sessions.with_new_modules`, which is cancelled when the process ends."""
        ended = self.steps.streams.exit
        task = asyncio.create_task(self.node.sessions.with_new_modules(self.steps.process, snapshot))

        def cancel(_exit: object) -> None:
            task.cancel()

        def forget(_task: object) -> None:
            ended.remove_done_callback(cancel)
            self.linking = None
            if not task.cancelled():
                task.exception()  # its snippet may have stopped waiting

        ended.add_done_callback(cancel)
        task.add_done_callback(forget)
        self.linking = task
        return task

    async def _capture_if_idle(self, *, is_checkpoint: bool = False) -> object:
        self.steps.cpu_used = None  # the next snippet must not be charged for the snapshot
        self.watch_cpu(DEFAULT_DEADLINE_SECONDS)
        prepare = self.steps.streams.send(encode_request({"rest": True, "checkpoint": is_checkpoint}))
        return await self.node.sessions.capture_when_idle(self.steps.process, prepare, self.limits)

    async def _end_background_work(self, *, force: bool) -> None:
        """Teach an old guest to leave out idle threads; with `force`, end all threads and subprocesses."""
        source = old_guests.background_work_source() if self.guest.lacks_background_work else ""
        self.guest.lacks_background_work = False
        if force:
            await self._run_action({"action": "end_all"}, END_SECONDS, source)
        else:
            await self._run_action({"action": "prepare"}, DEFAULT_DEADLINE_SECONDS, source)
        if self.steps.ended is not None:
            raise ClosedError(
                f"the interpreter has ended while its threads were stopped ({self.steps.ended})"
            )
        if force and self.listener is not None:  # a guest of format 5 or earlier cannot kill them
            await self.listener.end_commands()

    async def close(self) -> None:
        """End the process. A running snippet gets its output so far."""
        if self.calls is not None:
            self.calls.end_open_calls()
        await self.steps.close()
        if self.linking is not None:  # it uses the engine, which may be closed next
            self.linking.cancel()
            await asyncio.wait([self.linking])
