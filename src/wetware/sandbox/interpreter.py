"""A persistent interpreter, which keeps its state between snippets.

    async with node.interpreter() as python:
        await python.run("x = 1")
        print((await python.run("x + 1")).value)

Invariants:

1. Snippets run one at a time: concurrent calls of `run` are queued.
2. The interpreter ends when its block exits, or after `idle` seconds without a snippet.
3. Commands and file operations do not wait for snippets. For 2, they count as snippets.
4. After `supervise`, an ended process is replaced by one with its files, and each end gives one loss.

`step_runner.py` runs each snippet within its limits, and `core/lifecycle.py` decides when to sleep or end.
"""

from __future__ import annotations

import asyncio
import inspect
import logging
import math
import time
from collections.abc import Collection
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, Self, cast

from wetware.base.installation import INSTALLER_NAME
from wetware.base.keyword_arguments import positive_count, to_seconds
from wetware.base.renamed import renamed_keywords
from wetware.base.steps import QUEUES
from wetware.base.uninterrupted import uninterrupted
from wetware.errors import BrokenError, ClosedError, LocalError, WetwareError
from wetware.process.reasons import NODE_CPU, Killed, Limit
from wetware.sandbox import old_guests
from wetware.sandbox.agent_limits import with_agent_defaults
from wetware.sandbox.call_places import CallPlace
from wetware.sandbox.core.lifecycle import END_SECONDS, Action, Activity, Lifecycle, Rescue, Saving, State
from wetware.sandbox.core.losses import Loss, Losses, notice_of
from wetware.sandbox.guest_protocol import GuestProtocol, plain_request
from wetware.sandbox.interpreter_spec import (
    CREATION_ONLY_ARGUMENTS,
    NEW_SESSION_ARGUMENTS,
    InterpreterSpec,
    check_session_arguments,
    expiry_time,
)
from wetware.sandbox.pool_processes import apply_pool_processes
from wetware.sandbox.replies import (
    Snippet,
    encode_inputs,
    encode_request,
    served_account,
)
from wetware.sandbox.run import (
    DEFAULT_DEADLINE_SECONDS,
    as_bytes,
    export_capabilities,
    files_as_bytes,
    initial_request,
    snippet_runner_for,
)
from wetware.sandbox.running import streaming, wait_for_delivery
from wetware.sandbox.session_streams import SessionStreams
from wetware.sandbox.snapshots.saved import SessionLimits
from wetware.sandbox.step_limits import (
    MIN_CPU_BETWEEN_STEPS,
    step_values,
)
from wetware.sandbox.step_runner import StepRunner
from wetware.sandbox.tracing import trace_calls, traced_snippet
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Mapping, Sequence

    from wetware.base.snippet_request import Request
    from wetware.process.reasons import ExitReason
    from wetware.sandbox.commands import Commands
    from wetware.sandbox.connection import Connection
    from wetware.sandbox.files import Files
    from wetware.sandbox.installer import Installer
    from wetware.sandbox.result import Result
    from wetware.sandbox.snapshots.saved import CurrentFiles, SavedSession, Start
    from wetware.sandbox.spawner import Spawner
    from wetware.sandbox.traced_calls import TracedCalls

__all__ = ["Interpreter", "InterpreterSpec"]

_log = logging.getLogger(__name__)


class Interpreter(StepRunner):
    """A persistent Python interpreter in its own sandboxed process.

    Args:
        node: The node that runs the process.
        idle: The idle timeout after which the interpreter ends: seconds, or text such as "10m".
        spec: The process's inputs, grants and limits; see `InterpreterSpec`. `limits` apply to the
            interpreter's whole lifetime, except `output`, which applies to each snippet.
        start: The saved session to resume from.
        renewed: Whether to reseed the random number generators when resuming.

    Attributes:
        life: Its state machine, through which its owner acknowledges `losses`.
    """

    _saving, _name = Saving.NEVER, ""
    guest: GuestProtocol  # internal: of its current process
    _secret_names: Collection[str] = ()  # the variables that hold secrets
    _has_agent_defaults = False  # see `agent_limits.py`
    _keeps_files = False  # its files outlive its process
    _resumed: SavedSession | None = None  # what its process has started from, until `_keep_files`
    _keeping: asyncio.Task[None] | None = None
    _current_files: CurrentFiles | None = None
    _found: Sequence[Loss] = ()  # those that the state of its next process shows
    _before_request: Callable[[], None] | None = None
    _restarts = False  # it replaces its own process once that has ended
    _has_supervisor = False  # it, or another object, does so
    _has_snippet = False
    _has_step_environment = False  # its snippets can have their own variables
    last_exit: ExitReason | None = None  # internal: why it last had to recover

    def __init__(
        self,
        node: Spawner,
        idle: float | str,
        spec: InterpreterSpec,
        start: Start | None = None,
        *,
        renewed: bool = False,
    ) -> None:
        check_session_arguments(spec, InterpreterSpec, "interpreter")
        self.life = Lifecycle(self._saving, to_seconds("idle", idle, maximum=math.inf), 0.0, State.NEW)
        self._node = node
        self._spec = spec
        options: dict[str, object] = {**spec}
        apply_pool_processes(options)
        # A saved session has only Python's own `os.environ`.
        self._command_env = cast("Mapping[str, str] | None", options.get("env"))
        packages = spec.get("packages")  # an iterator must not be consumed here
        self._requirements = [
            each for each in (packages if isinstance(packages, Collection) else ()) if isinstance(each, str)
        ]
        # Internal: before the start, its owner may set `survive_exit`, `keep_modules` and `from_template`,
        # and for a new interpreter `inline_figures` and `directory`.
        self.modes: Request = {}
        self._start, self._renewed, self._is_start_given = start, renewed, start is not None
        if start is not None and getattr(start, "has_memory", True):
            for name in CREATION_ONLY_ARGUMENTS:
                if spec.get(name):
                    raise LocalError(
                        f"cannot change the option `{name}` when resuming a saved session: pass it when you "
                        "create the session"
                    )
        granted = [*(spec.get("capabilities") or {}).values(), spec.get("http"), spec.get("tcp")]
        super().__init__(Limits.of(spec.get("limits")), spec.get("step_limits"), granted)
        self._installer: Installer | None = None
        if installable := spec.get("installable"):
            from wetware.sandbox.installer import Installer  # slow to import

            self._installer = Installer(installable)
        self._place = CallPlace(call_in) if (call_in := spec.get("call_in")) else None
        self._calls: TracedCalls | None = None
        self._is_starting = False
        self._startup: Result | None = None  # of the empty snippet, until the first real one reports it
        self._ready = asyncio.Event()  # the process has its initial files, and is not being suspended
        self._connection: Connection | None = None
        self._lock = asyncio.Lock()
        self._count = 0
        self._timer: asyncio.TimerHandle | None = None
        self._entered = False
        self._idle_task: asyncio.Task[Any] | None = None

    async def __aenter__(self) -> Self:
        if self._entered:
            raise LocalError("this interpreter was already started; create a new one")
        if self._process is None:  # a fork is already running
            await self._start_process()
        self._entered = True
        return self

    @property
    def losses(self) -> Sequence[Loss]:
        """What it has lost: its name's previous interpreter, variables, or work that a save has ended."""
        return self.life.losses.pending

    @property
    def notice(self) -> str:
        """The text of `losses`; usually empty."""
        return notice_of(self.losses)

    @notice.setter
    def notice(self, text: str) -> None:
        self.life.acknowledge(self.losses)
        self.life.report(*Losses().pending_or_text(text))

    def supervise(self, *, restarts: bool = True, before_request: Callable[[], None] | None = None) -> None:
        """Internal: give it the default limits of an agent's session, and replace its process if that ends.

        `before_request` can refuse a command or a file operation by raising.
        """
        self._has_agent_defaults, self._before_request = True, before_request
        if restarts:
            self._keeps_files = self._has_supervisor = self._restarts = True

    @property
    def _saved_limits(self) -> SessionLimits:
        return SessionLimits(self._limits, step_values(self._step_limits))

    async def _start_process(self) -> None:
        if await self._spawn_process(with_modules=True):
            # A module's start function runs in every process. It must not keep the user from the files.
            await StepRunner._run(self, plain_request("", "<start>"), DEFAULT_DEADLINE_SECONDS, None)  # noqa: SLF001 - of the base class
            if self.ended is not None:
                await self._close_process()
                await self._spawn_process(with_modules=False)
        self.life.woke(time.monotonic(), self._found)
        self._found, self._is_start_given = (), False

    async def _spawn_process(self, *, with_modules: bool) -> bool:
        """Start the process. Return whether it may have the native modules that are among its files."""
        options: dict[str, Any] = {**self._spec}
        options.pop("step_limits", None)
        options.pop("installable", None)
        options.pop("call_in", None)
        if self._place is not None:
            options["capabilities"] = self._place.apply(options.get("capabilities"))
        apply_pool_processes(options)
        start = None if self._start is None else await self._node.sessions.find(self._start)
        self._is_new = start is None or not start.has_memory
        if start is not None:
            self._limits = self._limits_for_resumed_session(start)
            if self._spec.get("step_limits") is None:
                self._set_step_limits(start.step_limits or None)
        if self._has_agent_defaults:
            given, saved = Limits.of(self._spec.get("limits")).given, None if start is None else start.limits
            self._limits = with_agent_defaults(self._limits, given, self._node.max_limits, saved)
        if start is not None:
            if self._is_new:
                options.pop("files", None)  # the saved ones replace them
            else:
                for name in () if self._is_start_given else NEW_SESSION_ARGUMENTS:
                    options.pop(name, None)
                program: Any = await self._node.sessions.program(start, self._limits)
        self._resumed = start if self._keeps_files or self._is_new else None
        self._keeping = self._current_files = None
        self._calls = trace_calls(options)
        options["limits"] = replace(self._limits, output=None)
        account = served_account(self._node)
        guest = self.guest = GuestProtocol(
            self.modes, account, has_step_environment=self._has_step_environment
        )
        first = guest.first_request(await initial_request(self._token, options, account), is_new=self._is_new)
        # These are added after the first request is built, so that they do not become variables.
        if (installer := self._installer) is not None:
            options["capabilities"] |= export_capabilities({INSTALLER_NAME: installer})[1]
            installer.native, installer.has_sent_native = self._limits.module_size != 0, False
        first["packages"] = self._requirements
        has_modules = False
        if self._is_new:
            program = plain = await snippet_runner_for(self._node, options)
            if start is not None and with_modules:
                program = await self._node.sessions.program_for_files(start, plain, self._limits)
                has_modules = program is not plain
            first["persistent"] = True
        else:
            first |= {"environment": dict(options.get("env") or {}), "renewed": self._renewed}
            if self._command_env:
                options["env"], first["given_environment"] = self._command_env, dict(self._command_env)
            old_source = old_guests.resume_source(start, self._command_env, self._secret_names)
            guest.resume_with(self._spec.get("name"), options.get("args") or (), old_source)
        spawn = self._node.spawn_sandbox
        try:
            self._process = await spawn(program, stdin="pipe", stdout="pipe", stderr="pipe", **options)
        except BrokenError:  # some spawners report a process that has ended at once
            if not has_modules:
                raise
            return await self._spawn_process(with_modules=False)
        self._streams = SessionStreams(self._process, self._token, self._output_limit, self._limits.files)
        self._streams.account = account or id(self._node)
        self._streams.exit.add_done_callback(self._stop_idle_watch)
        if installer is not None:
            self._streams.exit.add_done_callback(lambda _: installer.cancel())
        self._is_starting, self._cpu_used = True, None
        self._connection = self._startup = self._kill_reason = None
        try:
            # Send this now, so that the interpreter is ready when the first snippet arrives.
            await self._streams.send(await encode_inputs(first, account))
        except BaseException:
            await (self.close() if self.life.state is State.NEW else self._close_process())
            raise
        self._start_idle_timer()
        return has_modules

    def _limits_for_resumed_session(self, start: SavedSession) -> Limits:
        return start.narrowed(self._spec.get("limits"))

    async def __aexit__(self, *_error: object) -> None:
        await self.close()

    async def close(self) -> None:
        """End the interpreter. Leaving its `async with` block does the same."""
        self.life.close()
        self._before_request = None
        await self._close_process()
        if self._restarts and not self._name:
            await self._drop_files()

    async def delete(self) -> None:
        """End the interpreter without saving it, and delete what is saved under its name."""
        await self.close()

    async def _close_process(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if self._calls is not None:
            self._calls.end_open_calls()
        if self._process is None:  # never started
            return
        try:
            await self._process.__aexit__(None, None, None)
        finally:
            tasks: list[asyncio.Task[Any]] = []
            if self._idle_task is not None and self._idle_task is not asyncio.current_task():
                tasks.append(self._idle_task)
            if self._idle_watch is not None:
                tasks.append(self._idle_watch.task)
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, self._streams.close(), return_exceptions=True)

    @cached_property
    def commands(self) -> Commands:
        """Runs shell commands and programs on the session's files."""
        from wetware.sandbox.commands import Commands

        return Commands(
            self._connect,
            lambda: replace(self._step_limits, deadline=self._step_seconds, output=self._output_limit),
            self._cpu_and_memory,
            self._granted_clients,
            self._timeout_note,
        )

    @cached_property
    def files(self) -> Files:
        """Reads, writes and lists the session's files."""
        from wetware.sandbox.files import Files

        return Files(self._connect)

    @asynccontextmanager
    async def _connect(self) -> AsyncIterator[Connection]:
        from wetware.sandbox.connection import Connection

        if self.needs_new_worker and not self._lock.locked():  # a snippet may be waiting for this call
            async with self._lock:
                await self._move_to_new_worker()
        if self._must_recover and not self._has_snippet:  # as above
            self._ready.clear()
        self.life.begin_use(time.monotonic())
        try:
            while not self._ready.is_set():
                await self._wait_until_ready()
            self._raise_if_ended()
            if self._before_request is not None:
                self._before_request()
            self._stop_idle_watch()
            self._connection = self._connection or Connection(self._process, self._wait_for_exit)
            yield self._connection
        finally:
            self.life.end_use(time.monotonic())
            self._cpu_used = None  # the next snippet must not be charged for a command
            if self._ready.is_set() and self.alive and not self._lock.locked():
                self._start_idle_timer()

    async def _wait_until_ready(self) -> None:
        async def start_up() -> None:
            async with self._lock:
                await self._check_alive()
                try:
                    if self._is_starting:
                        await self._start_up(DEFAULT_DEADLINE_SECONDS)
                    self._ready.set()
                finally:
                    self._start_idle_timer()

        # A snippet that has the lock starts the process itself, and may then wait for this very call.
        tasks = asyncio.create_task(start_up()), asyncio.create_task(self._ready.wait())
        try:
            done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            for task in done:
                task.result()
        finally:
            for task in tasks:
                task.cancel()

    async def run(
        self,
        source: str,
        *,
        stdin: str | bytes = b"",
        values: Mapping[str, object] | None = None,
        files: Mapping[str, bytes | str] | None = None,
        timeout: float | str | None = None,  # noqa: ASYNC109 - it interrupts the snippet; the state stays
        on_output: Callable[[str], object] | None = None,
    ) -> Result:
        """Run a snippet and return its result.

        As long as the interpreter survives, the result's reason is "exited", with code 1 after an exception.

        Args:
            source: Python source. The value of its last expression is also stored as `_`.
            stdin: The snippet's standard input.
            values: Variables to define, by name. They remain for later snippets.
            files: Files to create in the current directory, by name. They remain for later snippets.
            timeout: The time after which the snippet is interrupted: seconds, or text such as "5s". By
                default, the deadline of `step_limits`, or else 30 seconds plus their CPU time.
            on_output: Called with text from stdout and stderr as it is printed.

        Raises:
            ClosedError: The interpreter has ended; the message says why.
            LocalError: An argument is invalid.
        """
        if on_output and inspect.iscoroutinefunction(on_output):
            run = partial(
                Interpreter.run, self, source, stdin=stdin, values=values, files=files, timeout=timeout
            )
            return await streaming(lambda put: run(on_output=put), on_output)
        seconds = self._step_seconds if timeout is None else to_seconds("timeout", timeout, maximum=math.inf)
        request: Request = {"source": source}
        if isinstance(source, Snippet):
            request = {"source": str(source), **source.fields}
        if (content := as_bytes(stdin)) or values or files or not isinstance(source, str):
            request["stdin"], request["values"] = content, dict(values or {})
            request["files"] = await files_as_bytes(files, served_account(self._node))
        async with self._lock:
            if self.needs_new_worker:
                await self._move_to_new_worker()
            await self._check_alive()
            try:
                self._count += 1
                self._has_snippet = True
                request["name"] = f"<snippet {self._count}>"
                with traced_snippet(self._node, self._calls) as traced:
                    running = self._run_and_deliver(request, seconds, on_output)
                    result = await (self._place.step(running) if self._place else running)
                    if traced is not None:
                        traced.ended(result.reason, ok=result.ok)
                if self._must_recover:  # now, or a waiting snippet would get the loss
                    await uninterrupted(self._recover())
                return result
            finally:
                self._has_snippet = False
                self._start_idle_timer()

    async def _run_and_deliver(
        self, request: Request, seconds: float, on_output: Callable[[str], object] | None
    ) -> Result:
        if self._is_starting:
            result = await self._run_first_snippet(request, seconds, on_output)
        else:
            result = await self._run_snippet(await self.guest.encode(request), seconds, on_output)
        if QUEUES and result.ok and self._spec.get("capabilities"):
            await wait_for_delivery(self._process, min(seconds, DEFAULT_DEADLINE_SECONDS))
        return result

    async def _run_first_snippet(
        self, request: Request, seconds: float, on_output: Callable[[str], object] | None
    ) -> Result:
        """Run a process's first snippet.

        An action runs beforehand, so that the snippet is not charged for the startup of the process.
        """
        allowed = max(seconds, DEFAULT_DEADLINE_SECONDS) if self._has_step_limits else seconds
        startup = await self._start_up(allowed)
        message = await self.guest.encode(request)
        self._is_starting = False  # only now, because a cancelled start must be repeated
        if on_output is not None and (text := startup.stdout + startup.stderr):
            on_output(text)
        if not self.alive or (
            isinstance(startup.reason, Limit) and startup.reason.which in ("deadline", NODE_CPU)
        ):
            return startup
        result = await self._run_snippet(message, seconds, on_output)
        # Output from startup, such as a warning about a preloaded module, is printed only once.
        return replace(
            result,
            stdout_bytes=startup.stdout_bytes + result.stdout_bytes,
            stderr_bytes=startup.stderr_bytes + result.stderr_bytes,
        )

    async def _start_up(self, seconds: float) -> Result:
        if self._startup is None:
            action = self.guest.start_action.copy()
            if not self._is_new:
                action["action"] = "after_resume"
            self._startup = await self._run_own(action, seconds, self.guest.old_start_source)
        if (start := self._resumed) is not None or self._keeps_files:
            self._keeping = self._keeping or asyncio.create_task(self._keep_files())
            await asyncio.shield(self._keeping)
            if start is not None and (self._is_new or start.files_are_newer) and self.alive:
                # Wait for the files here, or restoring them could make each short step time out again.
                await self._run_own({"action": "wait_for_files"}, DEFAULT_DEADLINE_SECONDS)
        self._ready.set()
        return self._startup

    async def _keep_files(self) -> None:
        """Give a new process the files of its session, and make them outlive it."""
        start = self._resumed
        try:
            files = await self._node.sessions.keep_files(self._process, start, self._saved_limits)
        except WetwareError:  # it has ended, its node is too old, or this client may not save sessions
            if start is not None and self._is_new and self.alive:
                await self._kill(Killed())  # or its empty files could be saved in their place
                await self._wait_for_exit()
                raise
        else:
            self._current_files, self._resumed = files if self._keeps_files else None, None

    async def _run_own(self, action: Request, seconds: float, old_source: str = "") -> Result:
        """Run an action; an old guest also runs `old_source`."""
        message = await self.guest.encode({"source": "", "name": "<start>", **action}, old_source)
        result = await self._run(message, seconds, None)
        result, losses = self.guest.read_report(action, result, self._streams.reply)
        self.life.report(*losses)
        return result

    async def _check_alive(self) -> None:
        """Start a process if one is due, or raise `ClosedError`. The caller must hold the lock."""
        if self._must_recover:
            await uninterrupted(self._recover())
        if self.life.state is State.ASLEEP:
            await self._wake()
        self._raise_if_ended()

    def _raise_if_ended(self) -> None:
        if self._must_recover:
            raise BrokenError(f"the interpreter ended before this request ({self.ended}): send it again")
        if not self.alive:
            raise ClosedError(f"this interpreter has ended ({self.ended}); create a new one")

    @property
    def alive(self) -> bool:
        """Whether the session can accept another snippet."""
        return self.life.state is State.ASLEEP or super().alive

    async def _wake(self) -> None:
        """Start the next process. After a failure, this can be repeated."""

        async def start() -> None:
            if self._current_files is not None:
                self._start = await self._current_files.snapshot()
            await self._start_process()
            self._start = None
            if not self._is_new:  # as if it had never been saved: a crash must not bring back these variables
                self._resumed = None
            if self.life.state is State.CLOSED:  # meanwhile
                await self.close()

        await uninterrupted(start())

    @property
    def _must_recover(self) -> bool:
        return self._restarts and self.life.state is State.AWAKE and self.ended is not None

    async def recover(self, *, wake: bool = False) -> None:
        """Internal: keep the files of a supervised process that has ended; with `wake`, start another."""
        if self._must_recover or wake:
            async with self._lock:
                if wake:
                    await self._check_alive()
                elif self._must_recover:
                    await uninterrupted(self._recover())

    async def _recover(self) -> None:
        self.last_exit, cause = self.ended, f"it {self.ended}"
        self._ready.clear()
        with suppress(WetwareError):  # its node is lost
            await self._close_process()
        files, has_variables = await self._rescue_files()
        loss, restarts_now = self.life.recovery(files, cause, has_saved_variables=has_variables)
        self.life.recovered(loss)
        try:
            if restarts_now:
                await self._wake()
        except WetwareError as error:
            _log.warning("a session has lost its latest files: %s", error)
            await self._drop_files()
            self.life.lost_files(cause)
        self._start_idle_timer()

    async def _rescue_files(self) -> tuple[Rescue, bool]:
        """Keep the files of an ended process for the next one. Also return if they come with variables."""
        files, keeping, self._current_files = self._current_files, self._keeping, None
        # It may have ended before it got its files. If it has refused them, so would every later process.
        has_refused = keeping and keeping.done() and not keeping.cancelled() and keeping.exception()
        found = self._resumed if self._is_new and not has_refused else None
        try:
            found = found if files is None else await files.snapshot()
        except WetwareError as error:
            _log.warning("a session has lost its latest files: %s", error)
        self._start = found
        return (Rescue.LOST, False) if found is None else (Rescue.KEPT, found.has_memory)

    async def _drop_files(self) -> None:
        """Forget the state that only this program, or its connection, has kept for the next process."""
        self._start = self._resumed = self._current_files = None

    async def move_to(self, node: Spawner) -> None:
        """Internal: continue on another node, because the client has lost this one."""

        async def move() -> None:
            if (is_awake := self.life.state is State.AWAKE) and self._name and self.ended is None:
                with suppress(WetwareError):  # the next node says what is lost
                    await self._sleep(force=True)
            self._ready.clear()
            with suppress(WetwareError):
                await self._close_process()
            if not self._name and (is_awake or self._start is not None):
                self.life.lost_files("its node was lost")
            elif is_awake:
                self.life.fell_asleep()
            await self._drop_files()
            self._node = node

        async with self._lock:
            if getattr(node, "session", None) is not getattr(
                self._node, "session", None
            ):  # by another caller
                await uninterrupted(move())

    async def pause(self, *, force: bool = False) -> None:
        """Save the session, and end its process. Its next use continues from there. See `save` for errors."""
        async with self._lock:
            if self.life.state is not State.ASLEEP:
                await self._check_alive()
                if self.life.uses and not force:
                    raise LocalError("cannot pause a session while a command runs: end it, or pass `force`")
                await uninterrupted(self._sleep(force=force))

    async def _sleep(self, *, force: bool = False) -> None:
        """Save the session, and end its process; or raise, and keep it running. The caller holds the lock."""
        was_ready = self._ready.is_set()
        self._ready.clear()  # or a file that is written after the snapshot would be lost
        try:
            await self._save_for_next_process(force=force)
        except WetwareError:
            if was_ready:
                self._ready.set()
            self._start_idle_timer()
            raise
        self.life.fell_asleep()
        await self._close_process()

    async def _end_for_restart(self, packages: object) -> str:
        limits = self._limits
        if not self._has_supervisor and (limits.cpu, limits.total_cpu, limits.deadline) != (None, None, None):
            return "that would reset its limits `cpu`, `total_cpu` and `deadline`"
        if not self._can_grant(packages):
            return "it was resumed without its `packages`"
        if not self._keeps_files:
            self._keeps_files, self._resumed = True, None
            await self._keep_files()
        if self._current_files is None:
            return "its files cannot be kept"
        self._ready.clear()
        await super()._end_for_restart(packages)
        if not self._has_supervisor:
            self.life.recovered(self.life.recovery(Rescue.KEPT, "", has_saved_variables=False).loss)
            await self._close_process()
        return ""

    def _can_grant(self, packages: object) -> bool:
        """Return whether a new interpreter would have the packages that the guest has listed."""
        return isinstance(packages, list) and all(each in self._requirements for each in packages)

    @property
    def needs_new_worker(self) -> bool:
        """Whether commands lack installed native modules, because a running worker cannot load them."""
        return self._installer is not None and self._installer.has_sent_native and self._has_fixed_code()

    def _has_fixed_code(self) -> bool:
        return bool(getattr(self._process, "has_fixed_code", False))

    async def _move_to_new_worker(self) -> None:
        """Suspend the session, unless something runs in it. The caller must hold the lock."""
        if self.life.uses or not self._ready.is_set() or self.ended is not None or not self.needs_new_worker:
            return
        try:
            if self._limits.deadline is None:  # which a new process would reset
                await uninterrupted(self._sleep())
        except WetwareError as error:  # it keeps running, and an import says why it fails
            if error.error_code != "sandbox-busy" and self._installer is not None:
                self._installer.has_sent_native = False  # or each request would try a whole save

    async def _save_for_next_process(self, *, force: bool) -> None:
        capture = await self._capture_process(force=force)
        self._start = await self._node.sessions.snapshot_from_capture(capture, self._saved_limits)
        self._current_files = None

    @renamed_keywords(copies="replicas")
    async def save(
        self, *, replicas: int = 1, expires: float | str | None = None, force: bool = False
    ) -> SavedSession:
        """Save a snapshot of the session, with its variables, files and tasks. The session keeps running.

        `Node.interpreter(start=saved)` resumes from the snapshot, on this node or another, at any later time.

        Args:
            replicas: The number of nodes that store the session before this returns.
            expires: The time after which the saved session is removed: seconds, or text such as "30d". By
                default, never.
            force: Whether to end running threads and subprocesses, instead of raising `LocalError`.

        Raises:
            ClosedError: The interpreter has ended.
            LimitError: The node's blob store is full.
            BrokenError: Too few nodes could store the session. The replicas that were made remain.
        """
        replicas = positive_count("replicas", replicas)
        until, sessions = expiry_time(expires), self._node.sessions
        return await sessions.keep(await self._capture_state(force=force), copies=replicas, expires=until)

    async def _capture_state(self, *, force: bool = False) -> SavedSession:
        sessions = self._node.sessions
        async with self._lock:
            await self._check_alive()
            try:
                capture = await self._capture_process(force=force)
            finally:
                self._start_idle_timer()
        # Outside the lock: snippets can run again.
        return await sessions.snapshot_from_capture(capture, self._saved_limits)

    async def _capture_process(self, *, force: bool = False) -> Any:
        """Capture the state of the idle process, to pass to `Sessions.snapshot_from_capture`.

        The caller must hold the lock.
        """
        if self._is_new and self._resumed is not None:  # it does not have its files yet
            await self._start_up(DEFAULT_DEADLINE_SECONDS)
            self._ready.clear()
        # A node of version 0.2.0 refuses to save a process that still waits for its worker.
        guest, is_auto = self.guest, self._spec.get("isolation") == "auto"
        if (guest.has_work_at_start or is_auto) and self._is_starting and not self._startup:
            await self._run_own(guest.start_action, DEFAULT_DEADLINE_SECONDS, guest.old_start_source)
        try:
            return await self._capture_if_idle()
        except WetwareError as error:
            if error.error_code != "sandbox-busy" or not (force or guest.lacks_background_work):
                raise
        await self._end_background_work(force=force)
        return await self._capture_if_idle()

    async def _end_background_work(self, *, force: bool) -> None:
        """Teach an old guest to leave out idle threads; with `force`, end all threads and subprocesses."""
        source = old_guests.background_work_source() if self.guest.lacks_background_work else ""
        self.guest.lacks_background_work = False
        if force:
            await self._run_own({"action": "end_all"}, END_SECONDS, source)
        else:
            await self._run_own({"action": "prepare"}, DEFAULT_DEADLINE_SECONDS, source)
        if self.ended is not None:
            raise ClosedError(f"the interpreter has ended while its threads were stopped ({self.ended})")
        if force and self.life.uses:  # a guest of format 5 or earlier cannot kill them
            await asyncio.gather(*(each.kill() for each in self.commands.running))

    async def _capture_if_idle(self) -> object:
        self._cpu_used = None  # the next snippet must not be charged for the snapshot
        if not self.life.uses:
            self._watch_cpu_between_steps(DEFAULT_DEADLINE_SECONDS)
        prepare = self._streams.send(encode_request({"rest": True}))
        return await self._node.sessions.capture_when_idle(self._process, prepare, self._saved_limits)

    async def fork(
        self, count: int = 1, *, same_random: bool = False, force: bool = False
    ) -> list[Interpreter]:
        """Create independent copies of this interpreter, with the same state, grants and limits.

        Each copy ends with its own `async with` block, on `close`, or after `idle` seconds without a snippet.

        Args:
            count: The number of copies.
            same_random: Whether the copies continue the same random sequence. By default each is reseeded.
            force: See `save`.

        Raises:
            ClosedError: The interpreter has ended.
            LimitError: The node has no capacity for the copies.
        """
        if count < 1:
            raise LocalError(f"count must be at least 1, not {count}")
        saved = await self._capture_state(force=force)
        forks = [
            Interpreter(self._node, self.life.idle, self._spec, renewed=not same_random) for _ in range(count)
        ]
        try:
            for fork in forks:
                fork._start, fork.modes = saved, self.modes  # noqa: SLF001 - of this class
                await fork._start_process()  # noqa: SLF001 - of this class
        except BaseException:
            started_forks = [fork for fork in forks if fork._process is not None]  # noqa: SLF001 - as above
            await asyncio.gather(*(fork.close() for fork in started_forks))
            raise
        return forks

    def _start_idle_timer(self) -> None:
        """Start the timer that calls `_on_idle_timeout` after `idle` seconds without a snippet."""
        if self.life.state is State.CLOSED:  # the timer would keep this object alive
            return
        self.life.last_used = time.monotonic()
        if self._timer is None:  # a running timer is left alone, which is faster than replacing it
            self._timer = asyncio.get_running_loop().call_later(self.life.idle, self._check_idle)
        if not self.life.uses:
            is_starting = self._is_starting and self._startup is None
            self._watch_cpu_between_steps(DEFAULT_DEADLINE_SECONDS if is_starting else MIN_CPU_BETWEEN_STEPS)

    def _check_idle(self) -> None:
        self._timer = None
        # Without a deadline, its user starts the timer again, or closes the interpreter.
        left = self.life.next_deadline(Activity(snippets=self._lock.locked())) - time.monotonic()
        if left <= 0:
            self._idle_task = asyncio.ensure_future(self._on_idle_timeout())
        elif left < math.inf:
            self._timer = asyncio.get_running_loop().call_later(left, self._check_idle)

    async def _on_idle_timeout(self) -> None:
        async with self._lock:
            action = self.life.next_action(time.monotonic(), Activity())
            if action is Action.EXPIRE:
                await self._drop_files()
                if self.life.state is State.AWAKE:
                    await self._kill(Limit("idle", self.life.idle, self.life.idle))
                elif self._restarts:
                    self.life.lost_files("it was idle for too long")
                else:
                    self.life.close()
            elif action is Action.SLEEP and self.ended is None:
                try:
                    await self._sleep()
                except WetwareError as error:
                    _log.warning("cannot save session %s, so it keeps running: %s", self._name, error)
                    self.life.failed(action, time.monotonic())
