"""Gives guests their connections and sessions, and spawns for them.

Rules that hold here:

1. A session is the whole authority of a guest: a capability that was not granted is null in it.
2. Everything that waits on a guest's behalf is a task of `Guests`, and ends with that object.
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
from wetware.base.stopwatch import Stopwatch
from wetware.capnp.rpc.vat import Vat, local
from wetware.cluster.net.view import NoView
from wetware.errors import WetwareError
from wetware.host.client_session import ClientSession
from wetware.host.executor_capability import ExecutorFacade, ProcessFacade
from wetware.host.guest_connection import GUEST_OPTIONS, GuestConnection
from wetware.host.process import Process
from wetware.host.remote_nodes import RemoteNodes
from wetware.host.spawn_limits import most_of
from wetware.process.owner import Owner
from wetware.process.stimuli import Kill
from wetware.schema.core_capnp import Session, Session_Builder
from wetware.schema.process_capnp import ExitReason
from wetware.schema.questions_capnp import Asking
from wetware.services.capstore.server import NodeStore
from wetware.services.channels.server import NodeChannels
from wetware.services.volumes import InUse
from wetware.spawn.asking import ASKING, follow
from wetware.spawn.process_info import reason_fields
from wetware.wasm.streams.outputs import Borrowed

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.capnp.client import Client
    from wetware.cluster.core.policy import AccountLimits
    from wetware.cluster.keys.identity import PeerId
    from wetware.host.executor import Executor
    from wetware.host.extension import Extension
    from wetware.host.spawn_plan import SpawnPlan
    from wetware.process.entry import Entry
    from wetware.schema.core_capnp import MonitorHandler
    from wetware.services.blobs.server import NodeBlobs
    from wetware.services.volumes import VolumeServer
    from wetware.wasm.loading.bytecode import BytecodeCache
    from wetware.wasm.loading.loader import Loader

__all__ = ["Guests", "Runs"]

T = TypeVar("T")

log: Final = logging.getLogger("wetware.services")

MAX_REMEMBERED_ACCOUNTS = 8
"""All accounts together have at most so many times `REMEMBERED` ended processes."""
REMEMBERED = 32
"""The number of ended detached processes whose exit reason and output are kept, for each account."""

Runs = Callable[[Callable[[], Coroutine[Any, Any, None]]], asyncio.Task[None]]
"""Runs a coroutine function as a task of `Guests`, which ends with that object."""


async def _hold(_held: Sequence[VolumeServer], process: Process) -> None:
    """Keep volumes that exist only while they are referenced, until a process has ended."""
    await process.monitor()


class Guests:
    """The capability side of an executor.

    Attributes:
        executor: runs the processes.
        loader: compiles programs.
        bytecode: the cache of the programs' bytes.
        host: the name of this host, as sessions tell it.
        remote_nodes: the sessions at other nodes, and the links with their processes.
        cap_store: the capability store of the node.
        channels: the channels that the node makes for accounts.
        blobs: the blobs of the node.
        states: gives the sessions of an account (`sandbox/snapshots/session_states.py`), and is told how
            many bytes of them it may keep.
        extensions: the features of the node, in the order in which they start.
    """

    def __init__(
        self,
        executor: Executor,
        loader: Loader,
        bytecode: BytecodeCache,
        host: str,
        blobs: NodeBlobs[PeerId],
    ) -> None:
        self.executor = executor
        self.loader = loader
        self.bytecode = bytecode
        self.host = host
        self.blobs = blobs
        self.states: Callable[[str, int | None], Any] | None = None
        self._vat = Vat(options=GUEST_OPTIONS, max_connections=1 << 20)
        self.remote_nodes = RemoteNodes(executor, self._run, blobs, self._vat)
        self.cap_store: NodeStore[PeerId] = NodeStore()
        self.channels: NodeChannels[PeerId] = NodeChannels()
        self.extensions: list[Extension] = []
        # an account's owner lives as long as the account has a session or a process here
        self._owners: weakref.WeakValueDictionary[PeerId, Owner] = weakref.WeakValueDictionary()
        self._client_sessions: weakref.WeakSet[ClientSession] = weakref.WeakSet()
        self._tasks: set[asyncio.Task[Any]] = set()
        self._detached: dict[int, tuple[Process, Owner | None]] = {}
        self._in_use = InUse()
        executor.deliver = self._deliver

    # --- sessions ---
    def tenant(self, account: PeerId, limits: AccountLimits, *, own_only: bool = False) -> ExecutorFacade:
        """The executor of the whole node for an account that has logged in; each login has one of its own.

        Args:
            account: the account.
            limits: the limits of the account from now on, for all its sessions together.
            own_only: whether the executor reaches only the account's own processes.
        """
        owner = self._owners.get(account)
        if owner is None:
            owner = self._owners[account] = Owner(account)
        owner.max_processes = limits.processes
        client_session = ClientSession(account, owner, most_of(limits), limits.blobs)
        self._client_sessions.add(client_session)
        return ExecutorFacade(
            self, None, whole=True, client_session=client_session, tenant=owner if own_only else None
        )

    def revoke(self, account: PeerId, why: str) -> None:
        """End an account's processes here, detached ones included, and refuse all calls of its sessions.

        The policy decides whether the account may log in again.

        Args:
            account: the account.
            why: the message of the errors that its sessions get from now on.
        """
        for client_session in list(self._client_sessions):
            if client_session.account == account:
                client_session.revoke(why)
        self.cap_store.revoke(account, why)
        self.channels.revoke(account, why)
        self.blobs.revoke(account, why)
        for extension in self.extensions:
            extension.revoke(account, why)
        self.end_processes(account, why)

    def process_counts(self) -> dict[PeerId, int]:
        """Return the number of processes of each account."""
        return {account: len(owner.entries) for account, owner in list(self._owners.items())}

    def end_processes(self, account: PeerId, why: str) -> None:
        """Kill all processes of an account, and forget the output of its detached ones."""
        owner = self._owners.get(account)
        self._detached = {
            pid: kept for pid, kept in self._detached.items() if owner is None or kept[1] is not owner
        }
        for entry in list(owner.entries if owner is not None else ()):
            if entry.live:
                log.info("process %d of %s ends: %s", entry.pid, account, why)
                self.executor.apply(Kill(entry))

    def capability(self, process: Process) -> ProcessFacade:
        """The capability of a process of this node, to be handed on, or linked with a process elsewhere."""
        return ProcessFacade(ExecutorFacade(self, None), process)

    def session(self, process: Process, plan: SpawnPlan) -> Session_Builder:
        """The session of a process, with the capabilities that its plan names, and no others."""
        cap_store, executor = plan.get("cap_store"), cast("Any", plan.get("executor"))
        if executor is True or executor == "all":
            account = plan.get("account")
            executor = ExecutorFacade(
                self, process, whole=executor == "all", account=account, tenant=plan.get("tenant")
            )
        return Session.new(
            local=cast("Any", plan.get("local") or {"host": self.host}),
            # a guest of the original would wait for ever for the records of a null view
            view=plan.get("view") or (NoView() if process.numbered else None),
            exec=executor or None,
            cap_store=self.cap_store.client() if cap_store is True else cap_store or None,
            extra=[{"name": name, "client": held} for name, held in (plan.get("capabilities") or {}).items()],
        )

    def attach(
        self, process: Process, session: Session_Builder, trace: Callable[[str], None] | None = None
    ) -> None:
        """Give a process its connection, unless its spawner receives from its channel.

        `trace` is called with each message, as one line.
        """
        if process.channel is not None and not process.channel.claimed and process.entry.live:
            process.connection = GuestConnection(
                process,
                process.channel,
                self._vat,
                session,
                lambda: ProcessFacade(ExecutorFacade(self, process), process),
                self._run,
                trace,
            )

    def spawn(
        self,
        view: ExecutorFacade,
        plan: SpawnPlan,
        *,
        detached: bool = False,
        volumes: Sequence[tuple[str, VolumeServer]] = (),
    ) -> Process:
        """Spawn a process for the holder of `view`, with the grants of the plan and these volumes."""
        client_session = view.client_session
        plan["by"] = view.by
        if client_session is not None:
            plan["owner"] = client_session.owner
        executor: Any = plan.get("executor")
        handed = local(executor) if executor else None
        if isinstance(handed, ExecutorFacade):  # in the plan, it would keep alive the processes spawned by it
            plan["executor"], plan["account"] = "all" if handed.whole else True, handed.account
            plan["tenant"] = handed.tenant
        self._in_use.check(volume for _, volume in volumes)
        dirs = plan["dirs"] = [volume.opened(path) for path, volume in volumes]
        capabilities = dict(plan.get("capabilities") or {})
        asking = capabilities.pop(ASKING, None)
        plan["capabilities"] = capabilities
        given = plan.copy()  # as in `plan_of`. It shares `capabilities`, so extensions can remove theirs.
        plan["connect"] = lambda process: self.attach(process, self.session(process, given))
        for extension in self.extensions:
            if (process := extension.start_process(plan)) is not None:
                break
        else:
            process = self.executor.start(plan)
            if asking is not None and (client_session is None or client_session.limits.deadline is None):
                self._leave_out(process, asking)
        # where a program serves, `process` is the leader, which outlives the processes that answer requests
        self._in_use.given(process, dirs)
        if held := [volume for _, volume in volumes if volume.HELD]:
            self._run(partial(_hold, held, process))
        if client_session is not None:
            client_session.spawned(process, detached=detached)
            if detached:
                self._remember(process, client_session.owner)
        return process

    def _leave_out(self, process: Process, asking: Client) -> None:
        """Let time not count towards the deadline of a process while its spawner's people are asked.

        An account whose policy has a deadline is left out: it could say that they always are.
        """
        deadline = process.fiber.limits.deadline
        if deadline is None or not process.entry.live:
            return
        watch = Stopwatch()
        process.fiber.deadline = Deadline(deadline, lambda: watch.seconds)

        async def until_its_end() -> None:
            following = asyncio.ensure_future(follow(asking._as(Asking), watch))  # noqa: SLF001 - its way to cast
            await process.monitor()
            following.cancel()

        self._run(until_its_end)

    def _remember(self, process: Process, owner: Owner | None) -> None:
        """Keep a detached process after its end, for its exit reason and output; forget the oldest ones."""
        detached = self._detached
        detached[process.pid] = process, owner
        ended = [pid for pid, (kept, _) in detached.items() if not kept.entry.live]
        own = [pid for pid in ended if detached[pid][1] is owner]
        for pid in {*own[:-REMEMBERED], *ended[: -REMEMBERED * MAX_REMEMBERED_ACCOUNTS]}:
            del detached[pid]

    def remembered(self, pid: int) -> Process | None:
        """The detached process with this pid, ended or not; None where none is remembered."""
        return self._detached.get(pid, (None, None))[0]

    def owner_of(self, entry: Entry) -> Owner | None:
        """Return the account of a live process, or of a detached one that is remembered."""
        process, owner = self._detached.get(entry.pid, (None, None))
        return owner if process is not None and process.entry is entry else entry.owner

    def ended(self) -> list[Process]:
        """The detached processes that have ended and are still remembered, by pid."""
        return [process for _, (process, _) in sorted(self._detached.items()) if not process.entry.live]

    def inherited(self, spawner: Process | None) -> dict[str, Any]:
        """The outputs of a process that inherits them from its spawner; "null" without a spawner."""
        if spawner is None:
            return {"stdout": "null", "stderr": "null"}
        outputs = spawner.fiber.outputs
        return {
            name: Borrowed(outputs[descriptor]) if descriptor in outputs else "null"
            for name, descriptor in (("stdout", 1), ("stderr", 2))
        }

    # --- tasks ---
    def watch(self, process: Process, handler: MonitorHandler) -> None:
        """Call a handler when a process has ended, with its exit reason."""

        async def tell() -> None:
            reason = await process.monitor()
            await handler.ended(reason=ExitReason.new(**reason_fields(reason)))

        self._run(tell)

    def _deliver(self, process: Process, pause: bool) -> None:
        if process.connection is not None:
            process.connection.deliver(paused=pause)

    def _run(self, work: Callable[[], Coroutine[Any, Any, None]]) -> asyncio.Task[None]:
        async def quiet() -> None:
            with contextlib.suppress(WetwareError):  # a guest's handler that fails harms only that guest
                await work()

        return self.task(quiet())

    def task(self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Run a coroutine as a task that ends with this object, at the latest."""
        task = asyncio.get_running_loop().create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def close(self) -> None:
        """End all tasks and connections. To be called after the executor's `close`: no guest runs then."""
        await self.remote_nodes.close()
        await self.blobs.close()
        await self.cap_store.leave()
        for extension in reversed(self.extensions):
            await extension.close()
        self.cap_store.close()
        for task in self._tasks:
            task.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks)
        await self._vat.close()
