"""Gives guests their connections and sessions, and spawns processes on their behalf.

Invariants:

1. A session is a guest's entire authority. Capabilities that were not granted are null in it.
2. All background work on behalf of guests runs in tasks that `Guests` owns and cancels when it closes.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import weakref
from collections.abc import Callable, Coroutine
from functools import partial
from typing import TYPE_CHECKING, Any, Final, TypeVar, cast

from wetware.base.deadline import Deadline
from wetware.base.steps import BRIEF_VALUES
from wetware.base.stopwatch import Stopwatch
from wetware.capnp.rpc.vat import local
from wetware.cluster.keys.identity import PeerId
from wetware.cluster.net.view import DeniedViewServer
from wetware.errors import LocalError, WetwareError
from wetware.host.client_session import ClientSession
from wetware.host.executor_capability import ExecutorFacade, ProcessFacade
from wetware.host.extension import log_extension_errors, shut_down_extensions
from wetware.host.guest_connection import GuestServices, connect_guest
from wetware.host.handle_charge import Payer
from wetware.host.inherited_executor import Inheritances, InheritedExecutor
from wetware.host.process_capability import Watching
from wetware.host.remote_nodes import RemoteNodes
from wetware.process.owner import Owner
from wetware.process.stimuli import Kill
from wetware.schema.core_capnp import Session, Session_Builder
from wetware.schema.process_capnp import ExitReason
from wetware.schema.questions_capnp import Asking
from wetware.services.capstore.server import NodeCapStore
from wetware.services.channels.server import NodeChannels
from wetware.services.volumes import DirectoriesInUse
from wetware.spawn.approval_waits import APPROVAL_NOTIFIER_NAME, track_approval_waits
from wetware.spawn.options import changed
from wetware.spawn.process_info import exit_reason_fields
from wetware.spawn.wire import PROTOCOL_REVISION
from wetware.wasm.limits import Limits
from wetware.wasm.streams.outputs import NULL_OUTPUT, BorrowedOutput

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.capnp.client import Client
    from wetware.capnp.rpc.vat import Vat
    from wetware.cluster.core.policy import AccountLimits, Isolation
    from wetware.host.executor import Executor
    from wetware.host.extension import Extension
    from wetware.host.process import Process
    from wetware.host.spawn_plan import SpawnPlan
    from wetware.process.entry import Entry
    from wetware.schema.core_capnp import MonitorHandler
    from wetware.services.blobs.server import NodeBlobs
    from wetware.services.volumes import VolumeServer
    from wetware.wasm.loading.loader import Loader
    from wetware.wasm.runtime.bytecode import BytecodeCache

__all__ = ["Guests", "TaskStarter"]

T = TypeVar("T")

log: Final = logging.getLogger("wetware.services")

NODE_EXITED_LIMIT_MULTIPLIER = 8
"""The node-wide limit on retained exited processes, as a multiple of the per-account limit."""
MAX_EXITED_PER_ACCOUNT = 32
"""The number of exited detached processes per account whose exit reason and output are retained."""

TaskStarter = Callable[[Callable[[], Coroutine[Any, Any, None]]], asyncio.Task[None]]
"""Runs a coroutine function in a task that is cancelled when `Guests` closes."""


async def _hold_volumes(_held: Sequence[VolumeServer], process: Process) -> None:
    """Keep reference-counted volumes alive until a process has ended."""
    await process.monitor()


class Guests:
    """Builds the sessions of guest processes, and manages their RPC connections to the node.

    Attributes:
        executor: runs the processes.
        loader: compiles programs.
        bytecode: the cache of the programs' bytes.
        mounts: the directories of the live processes.
        host: the host name that sessions report.
        remote_nodes: the sessions on other nodes, and the links to their processes.
        cap_store: the node's capability store.
        channels: the channels that the node creates for accounts.
        blobs: the node's blobs.
        states: returns an account's saved sessions (`sandbox/snapshots/session_states.py`), given the account
            and its quota in bytes.
        inheritances: the spawns that are passing a proxied executor to a child.
        extensions: the node's features, in startup order.
        core_only: whether the node runs without the built-in features.
    """

    def __init__(
        self,
        executor: Executor,
        loader: Loader,
        bytecode: BytecodeCache,
        host: str,
        blobs: NodeBlobs[PeerId],
        vat: Vat,
        *,
        core_only: bool = False,
    ) -> None:
        self.core_only = core_only
        self.executor = executor
        self.loader = loader
        self.bytecode = bytecode
        self.host = host
        self.blobs = blobs
        self.states: Callable[[str, int | None], Any] | None = None
        self._vat = vat
        self.remote_nodes = RemoteNodes(executor, self._start_task_ignoring_errors, blobs, self._vat)
        self.cap_store: NodeCapStore[PeerId] = NodeCapStore()
        self.channels: NodeChannels[PeerId] = NodeChannels()
        self.inheritances = Inheritances()
        self.extensions: list[Extension] = []
        # An account's `Owner` lives as long as the account has a session or a process here.
        self._owners: weakref.WeakValueDictionary[PeerId, Owner] = weakref.WeakValueDictionary()
        self._tasks: set[asyncio.Task[Any]] = set()
        self._detached: dict[int, tuple[Process, Owner | None]] = {}
        self._payers: weakref.WeakKeyDictionary[Owner | Process, Payer] = weakref.WeakKeyDictionary()
        self.mounts: DirectoriesInUse[Process] = DirectoriesInUse()
        executor.remote_nodes = self.remote_nodes

    # --- sessions ---
    def executor_for_account(
        self,
        account: PeerId,
        limits: AccountLimits,
        *,
        own_only: bool = False,
        isolation: Isolation = "shared",
    ) -> ExecutorFacade:
        """Create an executor capability for an account that has logged in to this node.

        Each login gets its own executor capability.

        Args:
            account: the account.
            limits: the account's limits from now on, shared by all its sessions.
            own_only: whether the executor can access only the account's own processes.
            isolation: the least isolation of the processes that it spawns.
        """
        owner = self._owners.get(account)
        if owner is None:
            owner = self._owners[account] = Owner(account)
        owner.max_processes = limits.processes
        client_session = ClientSession(account, owner, Limits.of(limits.per_process), limits.blobs, isolation)
        self._payers.setdefault(owner, Payer()).memory = client_session.limits.memory if own_only else None
        return ExecutorFacade(
            self, None, whole=True, client_session=client_session, tenant=owner if own_only else None
        )

    def revoke(self, account: PeerId | str, why: str) -> None:
        """Kill an account's processes on this node, even detached ones, and reject all calls on its sessions.

        The policy decides whether the account may log in again.

        Args:
            account: the account, or its id as `ww whoami --id` prints it.
            why: the error message that its sessions get from now on.
        """
        if not isinstance(account, PeerId | str):
            raise LocalError(f"account must be an id, such as `key.peer`, not {type(account).__name__}")
        if isinstance(account, str):
            account = PeerId.parse(account.strip())
        why = why or f"the access of the account {account} was revoked"  # empty text means "not revoked"
        if (owner := self._owners.get(account)) is not None:
            owner.revocations += 1
            owner.revocation_reason = why
        self.cap_store.revoke(account, why)
        self.channels.revoke(account, why)
        self.blobs.revoke(account, why)
        for extension in self.extensions:
            with log_extension_errors(extension, "revoke"):
                extension.revoke(account, why)
        self.remote_nodes.revoke(account, why)
        self.end_processes(account, why)
        for process in self.mounts.with_revoked_volumes():  # a running process cannot give a mount back
            if process.entry.live:
                log.warning("process %d ends, because it has a volume of %s: %s", process.pid, account, why)
                self.executor.apply(Kill(process.entry))

    def process_counts(self) -> dict[PeerId, int]:
        """Return the number of processes of each account."""
        return {account: len(owner.entries) for account, owner in list(self._owners.items())}

    def process_owners(self) -> dict[int, str]:
        """Return the account of each live or recently exited process that has one, by pid."""
        owners = {record.info.pid: record.owner for record in self.executor.exit_records}
        owners |= {pid: owner for pid, (_, owner) in self._detached.items()}
        owners |= {entry.pid: owner for owner in list(self._owners.values()) for entry in owner.entries}
        return {pid: str(owner.name) for pid, owner in owners.items() if owner is not None}

    def end_processes(self, account: PeerId, why: str) -> None:
        """Kill all processes of an account, and forget their output and exit reasons."""
        self.loader.forget_images(account)
        owner = self._owners.get(account)
        if owner is not None:
            self.executor.exit_records.forget(owner)
            self.executor.retire_idle_workers(owner)
        self._detached = {
            pid: kept for pid, kept in self._detached.items() if owner is None or kept[1] is not owner
        }
        for entry in list(owner.entries if owner is not None else ()):
            if entry.live:
                log.info("process %d of %s ends: %s", entry.pid, account, why)
                self.executor.apply(Kill(entry))

    def capability(self, process: Process) -> ProcessFacade:
        """Return a capability for a local process, which can be passed on or linked to a remote process."""
        return ProcessFacade(ExecutorFacade(self, None), process)

    def session(self, process: Process, plan: SpawnPlan) -> Session_Builder:
        """Build a process's session, with exactly the capabilities that its `SpawnPlan` lists."""
        cap_store, executor = plan.cap_store, cast("Any", plan.executor)
        # Only `Node.spawn` passes "cluster". Other spawners pass their own view, if they have one.
        view = self.remote_nodes.view if executor == "cluster" else plan.view
        if executor is True or executor in ("cluster", "all"):
            account = plan.account
            executor = ExecutorFacade(
                self,
                process,
                whole=executor == "all",
                account=account,
                tenant=plan.tenant,
                spans_nodes=executor == "cluster" or plan.spans_nodes,
            )
        elif isinstance(executor, InheritedExecutor):
            executor = executor.executor_of(process)
        return Session.new(
            local=cast("Any", {**(plan.local or {"host": self.host}), "revision": PROTOCOL_REVISION}),
            # A Go middleware guest would wait forever for the records of a null view.
            view=view or (DeniedViewServer() if process.numbered else None),
            exec=executor or None,
            cap_store=self.cap_store.local_client() if cap_store is True else cap_store or None,
            extra=[{"name": name, "client": held} for name, held in (plan.capabilities or {}).items()],
        )

    def services(self, plan: SpawnPlan, process: Process) -> GuestServices:
        """Build what a process has besides its named capabilities."""
        are_many = len(plan.capabilities or ()) >= BRIEF_VALUES
        if not process.entry.live:  # it has no account any more, whose revocation would end its executor
            plan = changed(plan, executor=False)
        return GuestServices(
            self.session(process, changed(plan, capabilities=None) if are_many else plan),
            lambda: ProcessFacade(ExecutorFacade(self, process), process),
            self._start_task_ignoring_errors,
        )

    def connect(self, plan: SpawnPlan, process: Process) -> None:
        """Give a process its connection, with the session and the named capabilities of its plan."""
        connect_guest(plan, process, self._vat, partial(self.services, plan, process))

    def spawn(
        self,
        view: ExecutorFacade,
        plan: SpawnPlan,
        volumes: Sequence[tuple[str, VolumeServer]] = (),
    ) -> Process:
        """Spawn a process on behalf of a caller. `view` is the executor capability that the caller used.

        The process gets the capabilities in `plan` and the given volumes.
        """
        view.check()  # the account may have been revoked while its program was compiled
        payers = self._payers_of_spawn(view)
        client_session = view.client_session
        executor: Any = plan.executor
        handed = local(executor) if executor and not isinstance(executor, InheritedExecutor) else None
        if isinstance(handed, ExecutorFacade):  # leaving it in the plan would keep its processes alive
            handed.check()  # or the child would get a working copy of a revoked executor
            plan = changed(plan, executor="all" if handed.whole else True, account=handed.account)
            plan = changed(plan, tenant=handed.tenant, spans_nodes=handed.spans_nodes)
        if volumes:
            self.mounts.check_no_write_conflict(volume for _, volume in volumes)
        dirs = [volume.open_directory(path) for path, volume in volumes]
        capabilities = dict(plan.capabilities or {})  # extensions remove theirs from it
        asking = capabilities.pop(APPROVAL_NOTIFIER_NAME, None)
        owner = None if client_session is None else client_session.owner
        plan = changed(plan, by=view.caller, owner=owner, dirs=dirs, capabilities=capabilities)
        plan = changed(plan, connect=partial(self.connect, plan))
        for extension in self.extensions:
            if (process := extension.start_process(plan)) is not None:
                break
        else:
            process = self.executor.start(plan)
            if asking is not None and (client_session is None or client_session.limits.deadline is None):
                self._exclude_approval_time(process, cast("Client", asking))
        process.payers, process.program_bytes = payers, self.loader.loaded_bytes_of(plan.program)
        # For a web application, `process` is the leader, which outlives the request workers.
        self.mounts.record_mounts(process, dirs, (volume for _, volume in volumes))
        if held := [volume for _, volume in volumes if volume.KEEP_UNTIL_PROCESS_EXITS]:
            self._start_task_ignoring_errors(partial(_hold_volumes, held, process))
        if client_session is not None:
            client_session.record_spawned_process(process, detached=plan.detached)
            if plan.detached:
                self._retain_detached_process(process, client_session.owner)
        return process

    def _payers_of_spawn(self, view: ExecutorFacade) -> tuple[Payer, ...]:
        """Return who will pay for a new process's handles (`handle_charge.py`). Raises `LimitError`."""
        payers = [self._payers.setdefault(each, Payer()) for each in (view.root, view.owner) if each]
        if view.root is not None:
            payers[0].memory = view.root.fiber.limits.memory
        for payer in payers:
            payer.check_may_spawn(self.loader)
        return tuple(payers)

    def _exclude_approval_time(self, process: Process, asking: Client) -> None:
        """Pause a process's timeout while the process's spawner is waiting for a person's approval.

        Callers skip this if the account's policy sets a deadline, because the account could evade that
        deadline by claiming to wait forever.
        """
        deadline = process.fiber.limits.deadline
        if deadline is None or not process.entry.live:
            return
        watch = Stopwatch()
        process.fiber.deadline = Deadline(deadline, lambda: watch.seconds)

        async def follow_until_exit() -> None:
            following = asyncio.ensure_future(track_approval_waits(asking._as(Asking), watch))  # noqa: SLF001 - clients are cast with `_as`
            await process.monitor()
            following.cancel()

        self._start_task_ignoring_errors(follow_until_exit)

    def _retain_detached_process(self, process: Process, owner: Owner | None) -> None:
        """Retain a detached process's exit reason and output, evicting the oldest retained ones if needed."""
        detached = self._detached
        detached[process.pid] = process, owner
        ended = [pid for pid, (kept, _) in detached.items() if not kept.entry.live]
        own = [pid for pid in ended if detached[pid][1] is owner]
        for pid in {
            *own[:-MAX_EXITED_PER_ACCOUNT],
            *ended[: -MAX_EXITED_PER_ACCOUNT * NODE_EXITED_LIMIT_MULTIPLIER],
        }:
            del detached[pid]

    def find_detached(self, pid: int) -> Process | None:
        """Return the detached process with this pid, live or exited, or None if it is not retained."""
        return self._detached.get(pid, (None, None))[0]

    def owner_of(self, entry: Entry) -> Owner | None:
        """Return the account that owns a live process or a retained detached process."""
        process, owner = self._detached.get(entry.pid, (None, None))
        return owner if process is not None and process.entry is entry else entry.owner

    def ended(self) -> list[Process]:
        """Return the retained detached processes that have exited, in pid order."""
        return [process for _, (process, _) in sorted(self._detached.items()) if not process.entry.live]

    def inherited_outputs(self, spawner: Process | None) -> tuple[object, object]:
        """Return the `stdout` and `stderr` that a child inherits from its spawner; "null" without one."""
        if spawner is None:
            return "null", "null"
        outputs = spawner.fiber.outputs
        return BorrowedOutput(outputs.get(1, NULL_OUTPUT)), BorrowedOutput(outputs.get(2, NULL_OUTPUT))

    # --- tasks ---
    def watch(self, process: Process, handler: MonitorHandler, call: object = None) -> None:
        """Call a handler with the exit reason when a process ends. `call` is the request's context."""
        watching = Watching(process, call)

        async def notify() -> None:
            with watching:
                reason = await process.monitor()
            await handler.ended(reason=ExitReason.new(**exit_reason_fields(reason)))

        self._start_task_ignoring_errors(notify)

    def _start_task_ignoring_errors(
        self, work: Callable[[], Coroutine[Any, Any, None]]
    ) -> asyncio.Task[None]:
        async def run_ignoring_errors() -> None:
            with contextlib.suppress(WetwareError):  # a guest's handler that fails harms only that guest
                await work()

        return self.create_task(run_ignoring_errors())

    def create_task(self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Run a coroutine in a background task, which `close` cancels."""
        task = asyncio.get_running_loop().create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def drain(self) -> None:
        """Let the extensions finish the requests in progress."""
        for extension in reversed(self.extensions):
            with log_extension_errors(extension, "drain"):
                await extension.drain()

    async def stop(self) -> None:
        """Make the extensions stop starting processes. Call this before `Executor.close`."""
        await shut_down_extensions(self.extensions, "stop")

    async def close(self) -> None:
        """Close all tasks and connections. Call this after `Executor.close`, when no guest is running."""
        await self.remote_nodes.close()
        await self.blobs.close()
        await self.cap_store.stop_sharing_names()
        try:
            await shut_down_extensions(self.extensions, "close")
        finally:
            self.cap_store.close()
            for task in self._tasks:
                task.cancel()
            if self._tasks:
                await asyncio.wait(self._tasks)
            await self._vat.close()
