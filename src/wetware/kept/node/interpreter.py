"""Turns a template into an interpreter that runs with the rights of its account."""

from __future__ import annotations

import json
import math
from dataclasses import replace
from functools import partial
from hashlib import sha256
from typing import TYPE_CHECKING, Final, NamedTuple, cast

from wetware.base.keyword_arguments import to_seconds
from wetware.errors import BrokenError, WetwareError
from wetware.kept.node.steps import Steps
from wetware.kept.node.stranded import check_fits
from wetware.kept.placement import HOST_PREFIX, UNSUITABLE_NODE, has_volume
from wetware.pool.core.placement import Condition
from wetware.sandbox.core.losses import Loss, LossKind
from wetware.sandbox.session import launcher as session_launcher
from wetware.services.outbound.grants import HTTP_GRANT
from wetware.spawn.options import Options, Role, changed, with_role
from wetware.wasm.limits import Limits
from wetware.wasm.python.command_files import shell_commands
from wetware.wasm.python.resumed import ResumedProgram
from wetware.work.core.waiting import RefusedError
from wetware.work.node.account_node import AccountSpawner
from wetware.work.node.names import resolve_spec
from wetware.work.node.volume_bindings import VolumeBindings, unbound_warning, writable_volumes

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence

    from wetware.host.executor import Executor
    from wetware.host.process import Process
    from wetware.kept.node.ledger import Record
    from wetware.process.description import WorkUnit
    from wetware.process.handle import ProcessHandle
    from wetware.sandbox.snapshots.session_store import LoadedSession, SessionStore
    from wetware.sandbox.spawner import Purpose, Runnable
    from wetware.schema.kept_capnp import Sandboxes_OfferResults_Fields
    from wetware.services.volumes import DirectoriesInUse
    from wetware.work.node.admission import AdmissionControl
    from wetware.work.node.names import Accounts, AccountSession

    Templates = Callable[[str, str], Awaitable[Options]]

__all__ = ["Launcher", "Terms"]

DEFAULT_IDLE_SECONDS: Final = 30.0


class _Spawner(AccountSpawner):
    """Spawns through the account's executor. Unless that is leashed, the process is then used without RPC."""

    env: Mapping[str, str]  # as an option, it would undo changes of `os.environ` at each wake-up

    def __init__(
        self, session: AccountSession, store: SessionStore, account: str, executor: Executor, *, leashed: bool
    ) -> None:
        super().__init__(session, store, account)
        self._executor, self._leashed = executor, leashed

    async def spawn_with(self, program: Runnable, options: Options, purpose: Purpose) -> ProcessHandle:
        options, purpose = changed(options, env=self.env), purpose if self._leashed else "process"
        # Releasing the handle could kill the process.
        self._handle = handle = await self._session.spawn_with(program, options, purpose)
        if (process := self._executor.find(handle.pid)) is None:
            raise BrokenError(f"the sandbox could not start: it {await handle.monitor()}")
        self.process = process
        await process.wait_for_worker()
        return handle if self._leashed else process


class Terms(NamedTuple):
    """What a template has set for one process.

    Attributes:
        idle: The seconds without a request after which it should be saved and ended.
        steps: Its running snippets and commands.
        warnings: Name the requested variables that it did not get; usually empty.
        max_lifetime: The seconds after which a new sandbox is deleted; infinity for never.
    """

    idle: float
    steps: Steps
    warnings: Sequence[Loss]
    max_lifetime: float


def _free_start(process: Process, _exit: object) -> None:
    """Free the state that an ended process has resumed. Reference cycles keep the process for long."""
    if isinstance(process.fiber.program, ResumedProgram):
        process.fiber.program = process.fiber.program.state.program


class Launcher:
    """Starts the interpreters of a node's kept sandboxes.

    `check_node` raises unless the node meets a `where`. For `hosts`, see `ClusterContext`.
    """

    def __init__(
        self,
        templates: Templates,
        accounts: Accounts,
        admission: AdmissionControl,
        sessions: SessionStore,
        executor: Executor,
        check_node: Callable[[Sequence[str]], None],
        hosts: Mapping[str, Sequence[str]],
        bindings: VolumeBindings,
        mounts: DirectoriesInUse[Process],
    ) -> None:
        self._check_node = check_node
        self._hosts = hosts
        self._bindings = bindings
        self._mounts = mounts
        self.accounts, self._admission = accounts, admission
        self._templates, self._sessions, self._executor = templates, sessions, executor

    def is_leashed(self, account: str) -> bool:
        """Return whether the policy has a leash on an account's executor."""
        return "exec" in self.accounts.grant_of(account).leashes

    async def offer(self, account: str, template: str, *, internet: bool) -> Sandboxes_OfferResults_Fields:
        """See `Sandboxes.offer`. Raises `WetwareError` unless the account may use the template."""
        stored = await self._options_of(account, template, internet=internet)
        return {
            "where": list(stored.where),
            "stays": not stored.where and (has_volume(stored) or bool(stored.capabilities)),
            "refusal": self._refusal(account, stored),
            "software": [
                *map(str, stored.packages),
                *["bash"] * bool(shell_commands()),
                *self._host_digests(account, stored),
            ],
            "memory": Limits.of(stored.limits).memory,
        }

    def _host_digests(self, account: str, stored: Options) -> list[str]:
        """Return a hash for each host that a template gets here. It covers the leash on its grant."""
        grant = self.accounts.grant_of(account)
        return [
            HOST_PREFIX
            + sha256(
                json.dumps([name, host, grant.leashes.get(name)], sort_keys=True, default=str).encode()
            ).hexdigest()[:16]
            for name, hosts in self._hosts.items()
            if name in grant and (stored.network or (name == HTTP_GRANT and stored.secret_headers))
            for host in hosts
        ]

    async def _options_of(self, account: str, template: str, *, internet: bool) -> Options:
        found = await self._templates(account, template)
        # An object could lead to a host too, and the installer uses an index.
        return found if internet else found.without(with_role(Role.GRANT, unless=Role.OFFLINE))

    def _refusal(self, account: str, stored: Options) -> str:
        try:
            self._check_accepts(account, stored)
        except WetwareError as error:
            return str(error)
        return ""

    def _check_accepts(self, account: str, stored: Options) -> None:
        self._check_node(stored.where)
        try:
            self._admission.check_grants(account, stored)
        except RefusedError as error:
            raise error.with_code(UNSUITABLE_NODE) from None

    async def may_publish(self, account: str, record: Record, key: str) -> bool:
        """Return whether a new sandbox or fork gets public ports. Others could guess the id from a `key`."""
        if key or not (record.public and record.internet):
            return False
        return (await self._templates(account, record.template_name)).public_ports

    async def bind(self, account: str, record: Record) -> Record:
        """Return the record with which a sandbox can start here. Raises like `VolumeBindings.bind`."""
        stored = await self._options_of(account, record.template_name, internet=record.internet)
        bound = await self._bind(record, writable_volumes(stored.dirs), stored.where)
        # A node that is about to refuse the sandbox must not tie it to its own directory.
        return record if bound == record or self._refusal(account, stored) else bound

    async def bind_process(self, process: Process, record: Record) -> Record:
        """Like `bind`, for a named session, whose client has chosen the directories."""
        return await self._bind(record, self._bindings.names_of(self._mounts.written_by(process)), ())

    async def _bind(self, record: Record, names: Sequence[str], where: Sequence[str]) -> Record:
        volumes = await self._bindings.bind(
            record.volumes, names, lambda node: all(Condition.parse(each).holds(node) for each in where)
        )
        if volumes is None:
            return record.with_losses(Loss(LossKind.ENVIRONMENT, detail=unbound_warning(names)))
        return replace(record, volumes=volumes)

    async def launch(
        self, account: str, record: Record, origin: session_launcher.Origin, work: WorkUnit | None = None
    ) -> tuple[session_launcher.Launched, Terms]:
        """Start a process, as the template and the policy allow it now. Raises `WetwareError`."""
        stored = await self._options_of(account, record.template_name, internet=record.internet)
        self._check_accepts(account, stored)
        idle = DEFAULT_IDLE_SECONDS if stored.idle is None else to_seconds("idle", stored.idle)
        session = self._admission.recent_session(account)
        options = await resolve_spec(session, stored)
        if options.isolation == "account":  # or it could follow a run that is not of its template
            options = changed(options, isolation="process")
        spawner = _Spawner(session, self._sessions, account, self._executor, leashed=self.is_leashed(account))
        secrets = stored.secrets or {}
        overrides = {name: value for name, value in record.overrides.items() if name not in secrets}
        spawner.env = {**record.env, **(options.env or {}), **overrides}
        # Without step limits, nothing would bound threads between steps.
        options = changed(options, env=None, step_limits=Limits.of(options.step_limits))
        listed = self.accounts.grant_of(account).packages
        launcher = session_launcher.Launcher(spawner, options, account=account, listed=listed)
        launcher.find_local = lambda: spawner.process
        launcher.env = spawner.env
        launcher.secret_names = secrets.keys()
        launcher.resumed_limits = lambda _saved, given: Limits.of(given)  # the operator may have changed them
        launcher.modes = {
            "inline_figures": True,
            "survive_exit": True,
            "from_template": True,
            "directory": spawner.env.get("PWD", ""),
        }
        start = None if origin.start is None else await spawner.find(origin.start)
        if start is not None:
            await check_fits(cast("LoadedSession", start), Limits.of(options.limits))
        running, _ = await launcher.launch(origin._replace(start=start))
        spawner.process.work = work
        running.steps.streams.exit.add_done_callback(partial(_free_start, spawner.process))
        problems = []
        if ignored := ", ".join(sorted(record.overrides.keys() & secrets.keys())):
            problems.append(f"The template's secrets take precedence over these variables: {ignored}.")
        return (running, start), Terms(
            idle=idle if record.idle is None else min(idle, record.idle),
            steps=Steps(running.steps.meter.limits, spawner.process, caps_commands=stored.has_deadline),
            warnings=[Loss(LossKind.ENVIRONMENT, detail=each) for each in problems],
            max_lifetime=cast("float", stored.max_lifetime or math.inf),
        )
