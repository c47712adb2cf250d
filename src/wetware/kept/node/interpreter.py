"""Turns a template into an interpreter that runs with the rights of its account."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Final, Unpack, cast

from wetware.base.hash_seed import SEED_WARNING, asks_for_hash_seed
from wetware.base.keyword_arguments import to_seconds
from wetware.base.uninterrupted import uninterrupted
from wetware.errors import BrokenError, LocalError, WetwareError
from wetware.host.run_clock import own_time_limit
from wetware.kept.node.ledger import saving
from wetware.kept.node.steps import Steps
from wetware.kept.node.stranded import check_fits
from wetware.kept.placement import UNSUITABLE_NODE, has_volume
from wetware.kept.records import SandboxBusyError
from wetware.sandbox.core.losses import Loss, LossKind
from wetware.sandbox.interpreter import Interpreter, InterpreterSpec
from wetware.sandbox.interpreter_spec import NEW_SESSION_ARGUMENTS
from wetware.sandbox.running import end_of_output
from wetware.sandbox.snapshots.save_charge import SaveCharge
from wetware.wasm.limits import Limits
from wetware.wasm.python.command_files import shell_commands
from wetware.wasm.python.resumed import ResumedProgram
from wetware.work.core.waiting import RefusedError
from wetware.work.job_types import JobSpec
from wetware.work.node.account_node import AccountSpawner
from wetware.work.node.function_session import PRACTICALLY_INFINITE_SECONDS
from wetware.work.node.names import resolve_spec

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence
    from contextlib import AbstractAsyncContextManager

    from wetware.host.executor import Executor
    from wetware.host.process import Process
    from wetware.kept.node.ledger import Record
    from wetware.process.handle import ProcessHandle
    from wetware.process.reasons import ExitReason, Limit
    from wetware.sandbox.connection import Connection
    from wetware.sandbox.result import Result
    from wetware.sandbox.snapshots.current_files import LocalFiles
    from wetware.sandbox.snapshots.saved import SavedSession, Start
    from wetware.sandbox.snapshots.session_store import LoadedSession, SessionStore
    from wetware.sandbox.spawner import Runnable, StartSpec
    from wetware.schema.kept_capnp import Sandboxes_OfferResults_Fields
    from wetware.services.tcp.guest_network import GuestNetwork
    from wetware.work.node.admission import AdmissionControl
    from wetware.work.node.names import Accounts, AccountSession

    Templates = Callable[[str, str], Awaitable[Mapping[str, object]]]

__all__ = ["KeptInterpreter", "Launcher"]

DEFAULT_IDLE_SECONDS: Final = 30.0
_LOW_MEMORY_IDLE_SECONDS: Final = 1.0
_OPERATOR_ARGUMENTS: Final = ("step_limits", "installable")
"""What a template may have beyond the arguments of a job, because only an operator can write it."""
_OWN_ARGUMENTS: Final = frozenset({*_OPERATOR_ARGUMENTS, "idle", "has_deadline", "where"})
_OFFLINE_ARGUMENTS: Final = frozenset(
    {
        "packages",
        "imports",
        "env",
        "limits",
        "isolation",
        "dirs",
        "secrets",
        "step_limits",
        "idle",
        "has_deadline",
        "where",
    }
)
"""What a sandbox without internet gets. An object could lead to a host, and the installer uses an index."""


class _Spawner(AccountSpawner):
    """Spawns through the account's executor. Unless that is leashed, the process is then used without RPC."""

    env: Mapping[str, str]  # given to `Interpreter`, it would undo changes of `os.environ` at each wake-up
    secret_names: tuple[str, ...]  # the variables in `env` that hold secrets
    packages: frozenset[str] | None  # those that the account's policy lists

    def __init__(
        self, session: AccountSession, store: SessionStore, account: str, executor: Executor, *, leashed: bool
    ) -> None:
        super().__init__(session, store, account)
        self.account, self._executor, self._leashed = account, executor, leashed

    async def spawn(self, program: Runnable, **spec: Unpack[StartSpec]) -> ProcessHandle:
        spawn = self._session.spawn_sandbox if self._leashed else self._session.spawn
        spec["env"] = self.env
        self._handle = handle = await spawn(program, **spec)  # releasing it could kill the process
        if (process := self._executor.find(handle.pid)) is None:
            raise BrokenError(f"the sandbox could not start: it {await handle.monitor()}")
        self.process = process
        await process.wait_for_worker()
        return handle if self._leashed else process


class KeptInterpreter(Interpreter):
    """The process of a kept sandbox.

    Attributes:
        sleeps_after: The seconds without a request after which it should be saved and ended.
        steps: Its running snippets and commands.
        thawed: Set unless its process is frozen.
        has_unsaved_start: Whether the files with which it started have yet to be saved.
        warnings: Name the requested variables that it did not get; usually empty.
    """

    warnings: Sequence[Loss] = ()
    has_unsaved_start = False
    _keeps_files = _has_supervisor = _has_step_environment = True
    _current_files: LocalFiles | None
    _charge: SaveCharge | None = None
    _expiry: Limit

    def __init__(
        self,
        spawner: _Spawner,
        spec: InterpreterSpec,
        start: SavedSession | None,
        sleeps_after: float,
        *,
        renewed: bool,
        has_deadline: bool,
    ) -> None:
        super().__init__(spawner, PRACTICALLY_INFINITE_SECONDS, spec, start, renewed=renewed)
        self._spawner, self.sleeps_after = spawner, sleeps_after
        self._command_env, self._secret_names = spawner.env, spawner.secret_names
        if installable := spec.get("installable"):  # this installer takes turns with other accounts
            from wetware.sandbox.installer import Installer  # slow to import

            self._installer = Installer(installable, spawner.account, spawner.packages)
        self.steps = Steps(self._step_limits, self.process, caps_commands=has_deadline)
        self.thawed = asyncio.Event()
        self.thawed.set()
        self.modes = {
            "inline_figures": True,
            "survive_exit": True,
            "from_template": True,
            "directory": spawner.env.get("PWD", ""),
        }

    def _limits_for_resumed_session(self, start: SavedSession) -> Limits:
        return self._limits  # the operator may have raised or lowered them

    def _can_grant(self, _packages: object) -> bool:
        return True  # its template does

    async def _move_to_new_worker(self) -> None:
        """Do nothing: `AwakeSandbox` sleeps instead."""

    def _local_process(self) -> Process:
        return self.process()  # also behind a leash

    def _has_fixed_code(self) -> bool:
        return not getattr(self.process().fiber, "loads_late", True)

    async def start(self, snippets: int) -> None:
        """Start the process, and number its snippets from `snippets` on, for tracebacks."""
        if self._start is not None:
            await check_fits(cast("LoadedSession", self._start), self._limits)
        await self._start_process()
        if self._installer is not None:  # the policy may have lowered it
            self._installer.native = self.process().fiber.limits.module_size != 0
        self._count, self._charge = snippets, SaveCharge(self.process())

    async def _start_up(self, seconds: float) -> Result:
        """Omit the output of a successful start, which would shift the streamed output."""
        result = await super()._start_up(seconds)
        return replace(result, stdout_bytes=b"", stderr_bytes=b"") if result.ok else result

    def _time_limit(self, seconds: float) -> AbstractAsyncContextManager[asyncio.Timeout]:
        return own_time_limit(
            self.process(), seconds, self._granted_clients, partial(setattr, self, "_expiry")
        )

    def _timeout_reason(self, _seconds: float) -> Limit:
        return self._expiry

    async def _interrupt(self, why: ExitReason) -> dict[str, object] | None:
        async def once_thawed() -> dict[str, object] | None:
            await self.thawed.wait()  # a frozen process cannot react, and would be killed for that
            return await Interpreter._interrupt(self, why)  # noqa: SLF001 - of this class

        return await (once_thawed() if self.thawed.is_set() else uninterrupted(once_thawed()))

    def process(self) -> Process:
        """Return its process."""
        return self._spawner.process

    @property
    def snippets(self) -> int:
        """The number of snippets that the sandbox has run."""
        return self._count

    @property
    def memory_limit(self) -> int:
        """The limit in bytes that the template and the policy have given."""
        return self._spawner.process.fiber.limits.memory

    @property
    def output_limit(self) -> int:
        """The bytes of output that the result of a step may have."""
        return self._output_limit

    @property
    def has_connections(self) -> bool:
        """Whether it has an open socket, which sleeping would break."""
        network = cast("GuestNetwork | None", self._spawner.process.fiber.network)
        return network is not None and network.open > 0

    def on_exit(self, callback: Callable[[], object]) -> None:
        """Call a function once the process has ended."""
        self._streams.exit.add_done_callback(lambda _: callback())

    async def snapshot(self, *, force: bool = False) -> SavedSession:
        """Capture its state. Raises `SandboxBusyError` if it has threads or subprocesses."""
        if not self._ready.is_set():  # a new fork may not have its isolated process yet
            await self._wait_until_ready()
        try:
            with saving():
                return self._charged(await self._capture_state(force=force))
        except LocalError as error:
            if error.error_code != SandboxBusyError.error_code:
                raise
            raise SandboxBusyError(SandboxBusyError.PREFIX + str(error).partition(": ")[2]) from None

    async def snapshot_files(self) -> SavedSession | None:
        """Return its current files with the variables of the last save, or None if that has these files.

        This does not wait for its code, and works after its process has ended, until `stop`.
        """
        if (files := self._current_files) is None:
            return self._resumed if self.has_unsaved_start else None
        snapshot = await files.snapshot()
        return None if files.is_saved(snapshot) and not self.has_unsaved_start else self._charged(snapshot)

    def _charged(self, snapshot: SavedSession) -> SavedSession:
        if self._charge is not None and not self._charge.update(cast("LoadedSession", snapshot)):
            self.sleeps_after = min(self.sleeps_after, _LOW_MEMORY_IDLE_SECONDS)  # which frees the copy
        return snapshot

    def mark_saved(self, snapshot: SavedSession) -> None:
        """Record that one of its snapshots is now its last save."""
        self._start, self.has_unsaved_start = snapshot, False
        if self._current_files is not None:
            self._current_files.saved = cast("LoadedSession", snapshot)

    @property
    def has_saved_variables(self) -> bool:
        """Whether its last save has more than files."""
        return self._start is not None and cast("SavedSession", self._start).has_memory

    def connect(self) -> AbstractAsyncContextManager[Connection]:
        """Give access to its files and commands."""
        return self._connect()

    async def stop(self) -> None:
        """End the process. A running snippet gets its result first."""
        self._spawner.process.kill()
        if self._charge is not None:
            self._charge.release()
            self._charge = None
        await asyncio.wait([self._streams.exit])
        async with self._lock:
            await self.close()
        # Reference cycles keep this object and its process until a full garbage collection, which is rare.
        self._streams.clear()
        self._start = self._resumed = self._current_files = None
        fiber = self._spawner.process.fiber
        if isinstance(fiber.program, ResumedProgram):
            fiber.program = fiber.program.state.program

    def allowed_seconds(self, asked: float | None) -> float | None:
        """Return the timeout of a snippet. A request cannot exceed the template's deadline."""
        deadline = self._step_limits.deadline
        return asked if asked is None or deadline is None else min(asked, deadline)

    async def streaming(self, run: Awaitable[Result], on_output: Callable[[bytes, bytes], None]) -> Result:
        """Await a call of `run`, and pass on its new stdout and stderr whenever the snippet waits."""
        streams, token, passed = self._streams, self._token.encode(), [0, 0]

        def pass_on() -> None:
            if self._startup is None:
                return
            parts = []
            for number, stream in enumerate((streams.output, streams.errors)):
                end = end_of_output(stream, token, passed[number])
                end = min(end, passed[number] + self._output_limit - sum(passed))
                parts.append(bytes(stream[passed[number] : end]))
                passed[number] += len(parts[-1])
            if any(parts):
                on_output(*parts)

        streams.on_wait = pass_on
        try:
            return await run
        finally:
            streams.on_wait = None


class Launcher:
    """Starts the interpreters of a node's kept sandboxes. `check_node` raises unless it meets a `where`."""

    def __init__(
        self,
        templates: Templates,
        accounts: Accounts,
        admission: AdmissionControl,
        sessions: SessionStore,
        executor: Executor,
        check_node: Callable[[Sequence[str]], None],
    ) -> None:
        self._check_node = check_node
        self.accounts, self._admission = accounts, admission
        self._templates, self._sessions, self._executor = templates, sessions, executor

    def is_leashed(self, account: str) -> bool:
        """Return whether the policy has a leash on an account's executor."""
        return "exec" in self.accounts.grant_of(account).leashes

    async def offer(self, account: str, template: str, *, internet: bool) -> Sandboxes_OfferResults_Fields:
        """See `Sandboxes.offer`. Raises `WetwareError` unless the account may use the template."""
        stored, refusal = await self._stored_arguments(account, template, internet=internet), ""
        try:
            self._check_accepts(account, stored)
        except WetwareError as error:
            refusal = str(error)
        return {
            "where": cast("list[str]", stored.get("where", [])),
            "stays": not stored.get("where") and (has_volume(stored) or bool(stored.get("capabilities"))),
            "refusal": refusal,
            "software": [*cast("list[str]", stored.get("packages", [])), *["bash"] * bool(shell_commands())],
            "memory": Limits.of(cast("Mapping[str, object] | None", stored.get("limits"))).memory,
        }

    async def _stored_arguments(self, account: str, template: str, *, internet: bool) -> dict[str, object]:
        found = await self._templates(account, template)
        return {name: found[name] for name in found if internet or name in _OFFLINE_ARGUMENTS}

    def _check_accepts(self, account: str, stored: Mapping[str, object]) -> None:
        self._check_node(cast("list[str]", stored.get("where", [])))
        try:
            self._admission.check_grants(
                account, {key: stored[key] for key in stored.keys() - _OWN_ARGUMENTS}
            )
        except RefusedError as error:
            raise error.with_code(UNSUITABLE_NODE) from None

    async def launch(
        self, account: str, record: Record, start: Start | None, *, renewed: bool
    ) -> KeptInterpreter:
        """Start a process, as the template and the policy allow it now. Raises `WetwareError`."""
        stored = await self._stored_arguments(account, record.template_name, internet=record.internet)
        self._check_accepts(account, stored)
        stored.pop("where", None)
        idle = to_seconds("idle", stored.pop("idle", DEFAULT_IDLE_SECONDS))
        has_deadline = bool(stored.pop("has_deadline", False))
        own: dict[str, object] = {name: stored.pop(name) for name in _OPERATOR_ARGUMENTS if name in stored}
        session = self._admission.recent_session(account)
        spec = await resolve_spec(session, stored, JobSpec)
        spec.update(own)
        if spec.get("isolation") == "account":  # or it could follow a run that is not of its template
            spec["isolation"] = "process"
        spec["step_limits"] = Limits.of(spec.get("step_limits"))  # None would not bound threads between steps
        spawner = _Spawner(session, self._sessions, account, self._executor, leashed=self.is_leashed(account))
        spawner.packages = self.accounts.grant_of(account).packages
        secrets = cast("Mapping[str, str]", stored.get("secrets") or {})
        overrides = {name: value for name, value in record.overrides.items() if name not in secrets}
        spawner.env = {**record.env, **spec.pop("env", {}), **overrides}
        spawner.secret_names = (*secrets,)
        start = None if start is None else await spawner.find(start)
        if start is not None and start.has_memory:
            spec = {name: each for name, each in spec.items() if name not in NEW_SESSION_ARGUMENTS}
        python = KeptInterpreter(
            spawner,
            cast("InterpreterSpec", spec),
            start,
            idle if record.idle is None else min(idle, record.idle),
            renewed=renewed,
            has_deadline=has_deadline,
        )
        problems = [SEED_WARNING] if asks_for_hash_seed(spawner.env) else []
        if ignored := ", ".join(sorted(record.overrides.keys() & secrets.keys())):
            problems.insert(0, f"The template's secrets take precedence over these variables: {ignored}.")
        python.warnings = [Loss(LossKind.ENVIRONMENT, detail=each) for each in problems]
        await python.start(record.snippets)
        return python
