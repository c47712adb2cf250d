"""The session through which a node runs an account's jobs, services and durable functions."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Final, cast

from wetware.capnp.client import hook_of
from wetware.capnp.rpc.membrane import unwrap_membranes
from wetware.capnp.rpc.runner import server_of
from wetware.capnp.rpc.vat import local
from wetware.client.remote import RemoteNode, RemoteProcess
from wetware.durable_actors import ACTORS_CAPABILITY
from wetware.errors import LocalError
from wetware.host.executor_capability import UNNAMED_NODE, ExecutorFacade, ProcessFacade
from wetware.host.spawn_plan import SpawnPlan
from wetware.services.outbound.grants import granted_capabilities
from wetware.services.reuse_labels import label_with_grants
from wetware.services.volumes import local_volumes
from wetware.spawn.lineage import current_lineage
from wetware.spawn.options import Kind, Options, accepted_by, changed, check_values
from wetware.wasm.limits import Limits
from wetware.work.node.current_work import current_work

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from wetware.capnp.rpc.core.capability import Cap
    from wetware.capnp.runtime import Server
    from wetware.client.remote import ProgramGiven, SpawnPurpose
    from wetware.durable_actors.granted import GrantedActor
    from wetware.durable_actors.node.attempt import Attempt
    from wetware.durable_actors.node.server import ActorsServer
    from wetware.process.handle import ProcessHandle
    from wetware.sandbox.running import EndedRun
    from wetware.schema.core_capnp import Volume
    from wetware.work.core.call_keys import WorkClaim
    from wetware.work.node.call_numbers import CallNumbers
    from wetware.work.node.names import Accounts, ActorAttempt

__all__ = ["WorkSession"]

_NEEDS_REQUEST: Final = (
    accepted_by(Kind.REMOTE_SPAWN) - accepted_by(Kind.QUEUE) - {"name", "args", "stdout", "stderr"}
)
"""The options of a spawn that a job gets neither from its queue nor from `run`, whose streams are pipes."""


class WorkSession(RemoteNode):
    """Implements `AccountSession`. Unlike a client's session, it can read secrets."""

    _inherits_from_parent = True  # this program's own output is the node's log

    def __init__(self, accounts: Accounts, account: str) -> None:
        super().__init__(accounts.create_session(account))
        self._accounts = accounts
        self._account = self.served_account = account
        self._programs: dict[tuple[object, ...], Path] = {}

    @property
    def must_reuse_workers(self) -> bool:
        return self._accounts.grant_of(self._account).isolation == "account"

    async def secret(self, name: str) -> str:
        return await self._accounts.secret(self._account, name)

    async def package_program(self, requirements: list[str], imports: bytes) -> tuple[Path, bool]:
        key, made = (*requirements, imports), False
        if key not in self._programs or not self._programs[key].is_file():
            self._programs[key], made = await self._accounts.package_program(
                self._account, requirements, imports
            )
        return self._programs[key], made

    def http_with(self, headers: Mapping[str, Mapping[str, str]]) -> object:
        return self._accounts.http_capability(self._account, headers)

    def actor_grant(
        self,
        grant: Mapping[str, object],
        numbers: CallNumbers,
        claim: WorkClaim | None,
        timeout: float | None,
        attempt: ActorAttempt | None = None,
    ) -> Server:
        granted = self._actors().granted(grant, numbers, claim, timeout, cast("Attempt | None", attempt))
        cast("GrantedActor", granted).account = self._account
        return granted

    def actor_attempt(self, classes: Iterable[object], claim: WorkClaim) -> ActorAttempt:
        return self._actors().job_attempt(classes, claim)

    def _actors(self) -> ActorsServer:
        from wetware.durable_actors.node.server import ActorsServer

        actors = local(self.capability(ACTORS_CAPABILITY))
        if not isinstance(actors, ActorsServer):
            raise LocalError(
                f"stored work cannot use durable actors: the policy has a leash on {ACTORS_CAPABILITY}"
            )
        return actors

    async def _spawn(
        self, program: ProgramGiven, options: Options, purpose: SpawnPurpose
    ) -> RemoteProcess | EndedRun:
        options = _checked(options)
        if isinstance(program, Path) and isinstance(executor := local(self.executor), ExecutorFacade):
            # The node knows the file. A client would read and hash all of its packages for each spawn.
            options = changed(options, name=options.name or program.name)
            program = (await executor.load_local(program)).cid
        spawned = await super()._spawn(program, options, purpose)
        if isinstance(spawned, RemoteProcess) and (hook := hook_of(spawned.capability)) is not None:
            facade = server_of(unwrap_membranes(cast("Cap", hook.resolved())))  # it may be leashed
            if isinstance(facade, ProcessFacade):
                facade.process.work = current_work()
        return spawned

    async def spawn_run(self, program: ProgramGiven, options: Options) -> ProcessHandle | EndedRun:
        """Start a process that runs one job or snippet to completion.

        A request and its response take about as long as the start itself, so this calls the executor's
        `start`. A leash on the executor needs a request, and so does an option that no job can have.
        """
        executor = local(self.executor)
        needs_request = any(options.given.get(name) is not None for name in _NEEDS_REQUEST)
        if needs_request or not isinstance(executor, ExecutorFacade) or not isinstance(program, bytes | Path):
            return await super().spawn_run(program, options)
        options = label_with_grants(_checked(options))
        loaded = await executor.load_local(program)
        loaded.check_has_main()
        plan = changed(
            SpawnPlan.of(loaded, options),
            name=options.name or (program.name if isinstance(program, Path) else None),
            capabilities=granted_capabilities(options),
            lineage=current_lineage(),
            local=UNNAMED_NODE,
        )
        volumes = await local_volumes(list(cast("Mapping[str, Volume]", options.dirs or {}).items()))
        process, _ = await executor.start(plan, Limits.of(options.limits).given, volumes)
        process.work = current_work()
        return process


def _checked(options: Options) -> Options:
    """Check the options again, because names, items and secrets that an account has written were added."""
    check_values((options := options.only(accepted_by(Kind.REMOTE_SPAWN))).given)
    return options
