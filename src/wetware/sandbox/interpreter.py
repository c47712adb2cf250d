"""A persistent interpreter, which keeps its state between snippets.

    async with node.interpreter() as python:
        await python.run("x = 1")
        print((await python.run("x + 1")).value)

Invariants:

1. Snippets run one at a time: concurrent calls of `run` are queued.
2. The interpreter ends when its block exits, or after `idle` seconds without a snippet.
3. Commands and file operations do not wait for snippets. For 2, they count as snippets.

`step_runner.py` runs each snippet within its limits.
"""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import Collection
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final, Self, cast

from wetware.base import snippet_request
from wetware.base.installation import INSTALLER_NAME
from wetware.base.keyword_arguments import positive_count, to_seconds
from wetware.base.renamed import renamed_keywords
from wetware.base.steps import QUEUES
from wetware.base.uninterrupted import uninterrupted
from wetware.errors import BrokenError, ClosedError, LocalError, WetwareError
from wetware.process.reasons import Killed, Limit
from wetware.sandbox import background_work, old_guests
from wetware.sandbox.agent_limits import with_agent_defaults
from wetware.sandbox.call_places import CallPlace
from wetware.sandbox.pool_processes import apply_pool_processes
from wetware.sandbox.replies import (
    Snippet,
    encode_inputs,
    encode_request,
    reported_text,
    served_account,
    with_length_prefix,
)
from wetware.sandbox.run import (
    DEFAULT_DEADLINE_SECONDS,
    SandboxSpec,
    as_bytes,
    export_capabilities,
    files_as_bytes,
    initial_request,
    snippet_runner_for,
)
from wetware.sandbox.running import wait_for_delivery
from wetware.sandbox.session_streams import SessionStreams
from wetware.sandbox.snapshots.saved import SessionLimits
from wetware.sandbox.step_limits import (
    MIN_CPU_BETWEEN_STEPS,
    step_values,
)
from wetware.sandbox.step_runner import StepRunner
from wetware.sandbox.tracing import trace_calls, traced_snippet
from wetware.spawn.arguments import check_arguments
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Mapping, Sequence

    from wetware.base.limit_table import LimitSpec
    from wetware.base.snippet_request import Request
    from wetware.sandbox.commands import Commands
    from wetware.sandbox.connection import Connection
    from wetware.sandbox.files import Files
    from wetware.sandbox.installer import Installer
    from wetware.sandbox.result import Result
    from wetware.sandbox.snapshots.saved import CurrentFiles, SavedSession, Start
    from wetware.sandbox.spawner import Spawner
    from wetware.sandbox.traced_calls import TracedCalls

__all__ = [
    "NEW_SESSION_ARGUMENTS",
    "Interpreter",
    "InterpreterSpec",
    "check_session_arguments",
    "expiry_time",
]

SINGLE_RUN_ARGUMENTS: Final = {
    "stdin": "each snippet has its own stdin, so pass it to `run`",
    "on_output": "read the output from each result",
    **dict.fromkeys(("shell", "cwd"), "use its `commands.run`"),
}
_CREATION_ONLY_ARGUMENTS: Final = ("packages", "imports")
NEW_SESSION_ARGUMENTS: Final = ("values", "files", "packages", "imports", "env", "pool_processes")
"""The arguments that apply only to a new session. A forked or resumed session keeps the originals, except
for variables to which its caller gives new values."""
_KEPT_VARIABLES_NOTICE: Final = (
    "These variables differ from `env`, and keep their values because a snippet may have set them; "
    "if not, set them in `os.environ`"
)


def expiry_time(after: float | str | None) -> float:
    """Return the Unix time at which a session expires, or 0 for never. Raises `LocalError`."""
    return 0.0 if after is None else time.time() + to_seconds("expires", after, maximum=math.inf)


def check_session_arguments(spec: Mapping[str, object], declared: type, function: str) -> None:
    """Like `check_arguments`, but raise `LocalError` with a remedy for an option of a single run."""
    for name in SINGLE_RUN_ARGUMENTS.keys() & spec.keys():
        raise LocalError(f"an interpreter does not support {name}: {SINGLE_RUN_ARGUMENTS[name]}")
    check_arguments(spec, declared, function)


def _snippet_request(source: str, name: str) -> bytes:
    return with_length_prefix(snippet_request.encode_persistent_request(source, name))


class InterpreterSpec(SandboxSpec, total=False):
    """The inputs, grants and limits of an interpreter: those of `SandboxSpec`, and the following.

    Attributes:
        step_limits: The `deadline`, `cpu` and `output` of each snippet. A snippet that exceeds one is
            interrupted. By default, a resumed session has those that it was saved with.
        installable: The packages that snippets and commands may add with `pip install`, with their
            dependencies: requirements such as "jinja2>=3", or "*" for any. By default, none.
    """

    step_limits: Limits | LimitSpec | None
    installable: Sequence[str]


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
        notice: With `keep`, says if the name's previous interpreter was lost.
            Also names the threads and subprocesses that a save has ended, and variables that ignore `env`.
    """

    notice = ""
    has_versioned_guest = False  # internal: its process has stated a version, and needs no `old_guests.py`
    _start_request: Request  # the action that precedes a process's first snippet
    _old_start_source = ""
    _secret_names: Collection[str] = ()  # the variables that hold secrets
    _has_agent_defaults = False  # see `agent_limits.py`
    _keeps_files = False  # its files outlive its process
    _has_saved_files = False  # under its name, after its process has ended
    _resumed: SavedSession | None = None  # what its process has started from, until `_keep_files`
    _keeping: asyncio.Task[None] | None = None
    _current_files: CurrentFiles | None = None
    _suspended = False  # its process was ended on purpose, and the next use starts another
    _has_supervisor = False  # another object replaces this one once its process has ended
    _is_old_guest = False  # it lacks `guest/background_work.py`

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
        self._idle = to_seconds("idle", idle, maximum=math.inf)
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
        # Internal: before the start, its owner may set `survive_exit` and `keep_modules`, and for a new
        # interpreter `inline_figures` and `directory`.
        self.modes: Request = {}
        self._start, self._renewed = start, renewed
        if start is not None and getattr(start, "has_memory", True):
            for name in _CREATION_ONLY_ARGUMENTS:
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
        self._last_used = 0.0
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
    def _saved_limits(self) -> SessionLimits:
        return SessionLimits(self._limits, step_values(self._step_limits))

    async def _start_process(self) -> None:
        if await self._spawn_process(with_modules=True):
            # A module's start function runs in every process. It must not keep the user from the files.
            await StepRunner._run(self, _snippet_request("", "<start>"), DEFAULT_DEADLINE_SECONDS, None)  # noqa: SLF001 - of the base class
            if self.ended is not None:
                await self._close_process()
                await self._spawn_process(with_modules=False)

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
                if self._suspended and self._command_env:  # a fork's are not in its `_spec`
                    options.setdefault("env", self._command_env)
            else:
                for name in NEW_SESSION_ARGUMENTS if self._suspended else ():
                    options.pop(name, None)
                program: Any = await self._node.sessions.program(start, self._limits)
        self._resumed = start if self._keeps_files or self._is_new else None
        self._keeping = self._current_files = None
        self._calls = trace_calls(options)
        options["limits"] = replace(self._limits, output=None)
        request = await initial_request(self._token, options, served_account(self._node))
        if self._is_new and "inline_figures" in self.modes:
            request = old_guests.translate({**request, "inline_figures": True})
        first = {**request, **dict.fromkeys(self.modes.keys() & {"survive_exit", "keep_modules"}, True)}
        # These are added after the first request is built, so that they do not become variables.
        if (installer := self._installer) is not None:
            options["capabilities"] |= export_capabilities({INSTALLER_NAME: installer})[1]
            installer.native, installer.has_sent_native = self._limits.module_size != 0, False
        first["packages"] = self._requirements
        self._start_request, self.has_versioned_guest = {"action": "prepare"}, False
        self._old_start_source = old_guests.STEP_ENVIRONMENT_SOURCE if "survive_exit" in self.modes else ""
        has_modules = False
        if self._is_new:
            program = plain = await snippet_runner_for(self._node, options)
            if start is not None and with_modules:
                program = await self._node.sessions.program_for_files(start, plain, self._limits)
                has_modules = program is not plain
            first["persistent"] = True
            if directory := self.modes.get("directory"):
                self._start_request["directory"] = directory
        else:
            first |= {"environment": dict(options.get("env") or {}), "renewed": self._renewed}
            if program_name := self._spec.get("name"):
                self._start_request["program"] = str(program_name)
            if arguments := options.get("args"):
                self._start_request["arguments"] = [*map(str, arguments)]
            if self._command_env:
                options["env"], first["given_environment"] = self._command_env, dict(self._command_env)
            self._old_start_source += old_guests.resume_source(start, self._command_env, self._secret_names)
        spawn = self._node.spawn_sandbox
        try:
            self._process = await spawn(program, stdin="pipe", stdout="pipe", stderr="pipe", **options)
        except BrokenError:  # some spawners report a process that has ended at once
            if not has_modules:
                raise
            return await self._spawn_process(with_modules=False)
        self._streams = SessionStreams(self._process, self._token, self._output_limit, self._limits.files)
        self._streams.account = served_account(self._node) or id(self._node)
        self._streams.exit.add_done_callback(self._stop_idle_watch)
        if installer is not None:
            self._streams.exit.add_done_callback(lambda _: installer.cancel())
        self._is_starting, self._cpu_used = True, None
        self._connection = self._startup = self._kill_reason = None
        try:
            # Send this now, so that the interpreter is ready when the first snippet arrives.
            await self._streams.send(await encode_inputs(first, served_account(self._node)))
        except BaseException:
            await (self._close_process() if self._suspended else self.close())
            raise
        self._start_idle_timer()
        return has_modules

    def _limits_for_resumed_session(self, start: SavedSession) -> Limits:
        return start.narrowed(self._spec.get("limits"))

    async def __aexit__(self, *_error: object) -> None:
        await self.close()

    async def close(self) -> None:
        """End the interpreter. Leaving its `async with` block does the same."""
        self._suspended = False
        await self._close_process()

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
        self._uses += 1
        try:
            while not self._ready.is_set():
                await self._wait_until_ready()
            await self._check_alive()
            self._stop_idle_watch()
            self._connection = self._connection or Connection(self._process, self._wait_for_exit)
            yield self._connection
        finally:
            self._uses -= 1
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

        Raises:
            ClosedError: The interpreter has ended; the message says why.
            LocalError: An argument is invalid.
        """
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
                request["name"] = f"<snippet {self._count}>"
                with traced_snippet(self._node, self._calls) as traced:
                    running = self._run_and_deliver(request, seconds)
                    result = await (self._place.step(running) if self._place else running)
                    if traced is not None:
                        traced.ended(result.reason, ok=result.ok)
                return result
            finally:
                self._start_idle_timer()

    async def _encode(self, request: Request, old_source: str = "") -> bytes:
        if not self.has_versioned_guest:
            if "survive_exit" in self.modes:
                request = {**request, "survive_exit": True}
            request = old_guests.translate(request, old_source)
        if len(request) == 2:
            return _snippet_request(request["source"], request["name"])
        return await encode_inputs({"values": {}, "files": {}, **request}, served_account(self._node))

    async def _run_and_deliver(self, request: Request, seconds: float) -> Result:
        if self._is_starting:
            result = await self._run_first_snippet(request, seconds, self._step_limits.cpu)
        else:
            result = await self._run(await self._encode(request), seconds, self._step_limits.cpu)
        if QUEUES and result.ok and self._spec.get("capabilities"):
            await wait_for_delivery(self._process, min(seconds, DEFAULT_DEADLINE_SECONDS))
        return result

    async def _run_first_snippet(self, request: Request, seconds: float, max_cpu: float | None) -> Result:
        """Run a process's first snippet.

        An action runs beforehand, so that the snippet is not charged for the startup of the process.
        """
        allowed = max(seconds, DEFAULT_DEADLINE_SECONDS) if self._has_step_limits else seconds
        startup = await self._start_up(allowed)
        message = await self._encode(request)
        self._is_starting = False  # only now, because a cancelled start must be repeated
        if not self.alive or (isinstance(startup.reason, Limit) and startup.reason.which == "deadline"):
            return startup
        result = await self._run(message, seconds, max_cpu)
        # Output from startup, such as a warning about a preloaded module, is printed only once.
        return replace(
            result,
            stdout_bytes=startup.stdout_bytes + result.stdout_bytes,
            stderr_bytes=startup.stderr_bytes + result.stderr_bytes,
        )

    async def _start_up(self, seconds: float) -> Result:
        if self._startup is None:
            request = self._start_request.copy()
            if not self._is_new:
                request["action"] = "after_resume"
            self._startup, has_reported = await self._run_own(request, seconds, self._old_start_source)
            self._is_old_guest = not (self._is_new or has_reported)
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

    def _continue_with(self, files: SavedSession | None) -> None:
        """Before the start, make the files outlive the process, and take over another's `_last_files`."""
        self._keeps_files, self._has_supervisor, self._start = True, True, files

    async def _restart_if_unsaved(self) -> bool:
        """Restart an ended named session whose files cannot be stored. Return whether it runs again."""
        return False

    async def _last_files(self) -> SavedSession | None:
        """Hand over the files of the ended process, with its last saved variables; None if none were kept."""
        files, self._current_files = self._current_files, None
        if files is not None:
            return await files.snapshot()
        # It has ended before it got its files. If it has refused them, so would every later process.
        keeping = self._keeping
        has_refused = keeping and keeping.done() and not keeping.cancelled() and keeping.exception()
        return self._resumed if self._is_new and not has_refused else None

    async def _run_own(self, action: Request, seconds: float, old_source: str = "") -> tuple[Result, bool]:
        """Run an action; an old guest also runs `old_source`. Return whether it reports on ended work."""
        message = await self._encode({"source": "", "name": "<start>", **action}, old_source)
        result, reply = await self._run(message, seconds, None), self._streams.reply
        if "version" in reply:
            self.has_versioned_guest = True
        else:
            result, reply = old_guests.split_reply(result)
        if ended := reported_text(reply, "ended"):
            self._note_ended_work(background_work.notice_of(ended))
        kept = (names := reported_text(reply, "kept_variables")) and f"{_KEPT_VARIABLES_NOTICE}: {names}."
        if kept not in self.notice:
            self.notice = f"{self.notice} {kept}".lstrip()
        return result, "ended" in reply

    def _note_ended_work(self, notice: str) -> None:
        if notice not in self.notice:
            self.notice = f"{self.notice} {notice}".lstrip()

    async def _check_alive(self) -> None:
        """Restart the interpreter's process if it is suspended, and raise `ClosedError` if it has ended.

        The caller must hold the lock, unless `_ready` is set.
        """
        await self._wake()
        if not self.alive:
            raise ClosedError(f"this interpreter has ended ({self.ended}); create a new one")

    @property
    def alive(self) -> bool:
        """Whether the session can accept another snippet."""
        return self._suspended or super().alive

    async def _wake(self) -> None:
        """Start a new process if the last one has ended on purpose. After a failure, it can be repeated."""

        async def start() -> None:
            if self._current_files is not None:
                self._start = await self._current_files.snapshot()
            await self._start_process()
            self._suspended, self._start = False, None
            if not self._is_new:  # as if it had never been saved: a crash must not bring back these variables
                self._resumed = None

        if self._suspended:
            await uninterrupted(start())

    async def _suspend(self) -> None:
        """End the process. The next use starts another."""
        self._suspended = True
        self._ready.clear()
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
            self.notice = (
                "The interpreter was restarted with its files, but without its variables and imports."
            )
            await self._suspend()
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
        if self._uses or not self._ready.is_set() or self.ended is not None or not self.needs_new_worker:
            return
        if self._limits.deadline is None:  # which a new process would reset
            await uninterrupted(self._suspend_if_saved())

    async def _suspend_if_saved(self) -> None:
        self._ready.clear()  # or a file that is written after the snapshot would be lost
        try:
            await self._save_for_next_process()
        except WetwareError as error:  # it keeps running, and an import says why it fails
            self._ready.set()
            if error.error_code != "sandbox-busy" and self._installer is not None:
                self._installer.has_sent_native = False  # or each request would try a whole save
        else:
            await self._suspend()

    async def _save_for_next_process(self) -> None:
        capture = await self._capture_process()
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
        has_work = self._old_start_source or len(self._start_request) > 1
        if (has_work or self._spec.get("isolation") == "auto") and self._is_starting and not self._startup:
            await self._run_own(self._start_request, DEFAULT_DEADLINE_SECONDS, self._old_start_source)
        try:
            return await self._capture_if_idle()
        except WetwareError as error:
            if error.error_code != "sandbox-busy" or not (force or self._is_old_guest):
                raise
        await self._end_background_work(force=force)
        return await self._capture_if_idle()

    async def _end_background_work(self, *, force: bool) -> None:
        """Teach an old guest to leave out idle threads; with `force`, end all threads and subprocesses."""
        source = old_guests.background_work_source() if self._is_old_guest else ""
        self._is_old_guest = False
        if force:
            await self._run_own({"action": "end_all"}, background_work.END_SECONDS, source)
        else:
            await self._run_own({"action": "prepare"}, DEFAULT_DEADLINE_SECONDS, source)
        if self.ended is not None:
            raise ClosedError(f"the interpreter has ended while its threads were stopped ({self.ended})")
        if force and self._uses:  # a guest of format 5 or earlier cannot kill them
            await asyncio.gather(*(each.kill() for each in self.commands.running))

    async def _capture_if_idle(self) -> object:
        self._cpu_used = None  # the next snippet must not be charged for the snapshot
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
        spec: Any = {name: given for name, given in self._spec.items() if name not in NEW_SESSION_ARGUMENTS}
        forks = [
            Interpreter(self._node, self._idle, spec, saved, renewed=not same_random) for _ in range(count)
        ]
        try:
            for fork in forks:
                fork._command_env, fork.modes = self._command_env, self.modes  # noqa: SLF001 - of this class
                await fork._start_process()  # noqa: SLF001 - of this class
        except BaseException:
            started_forks = [fork for fork in forks if fork._process is not None]  # noqa: SLF001 - as above
            await asyncio.gather(*(fork.close() for fork in started_forks))
            raise
        return forks

    def _start_idle_timer(self) -> None:
        """Start the timer that calls `_on_idle_timeout` after `idle` seconds without a snippet."""
        self._last_used = time.monotonic()
        if self._timer is None:  # a running timer is left alone, which is faster than replacing it
            self._timer = asyncio.get_running_loop().call_later(self._idle, self._check_idle)
        self._watch_cpu_between_steps(
            DEFAULT_DEADLINE_SECONDS if self._is_starting and self._startup is None else MIN_CPU_BETWEEN_STEPS
        )

    def _check_idle(self) -> None:
        self._timer = None
        if self._lock.locked() or self._uses:  # its user starts the timer again, or closes the interpreter
            return
        if (left := self._last_used + self._idle - time.monotonic()) > 0:
            self._timer = asyncio.get_running_loop().call_later(left, self._check_idle)
        else:
            self._idle_task = asyncio.ensure_future(self._on_idle_timeout())

    async def _on_idle_timeout(self) -> None:
        self._start = self._resumed = self._current_files = None
        self._suspended = False
        await self._kill(Limit("idle", self._idle, self._idle))
