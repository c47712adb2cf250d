"""Serves the executor and its processes as RPC capabilities.

Invariants:

1. A facade has a root: the process whose session holds it. `ps`, `ppid` and calls by pid reach only the root
   and its descendants. Calls are made on behalf of the root, and have no effect once it is ending. A `whole`
   facade reaches every process, or with a `tenant` every process of that account. A facade with neither a
   root nor a client session is the node's own.
2. A client, or a guest of another node, has a client session instead of a root. That session owns the
   processes spawned through it (`client_session.py`), and any parent pid that it sends is ignored.
3. A child gets the capabilities that its spawner passes. An executor among them is replaced by the child's
   own facade, which acts for the same account and is on the same leashes (`inherited_executor.py`).
4. A process's limits never exceed those of the process or account that spawned it.
5. A method that blocks delays no other call, since each call has its own task. The exception is programs
   written for the Go middleware: as there, their `exec` and `execCached` calls are serialized, and each
   process starts once the previous one has its session.
6. A capability to a local process is recognised when it is passed back. A link to a process on another node
   goes through that node.
7. `start` applies the holder's isolation, limits and revocation. Requests and the node's jobs both use it.
"""

from __future__ import annotations

import asyncio
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar, Final, cast

from wetware.base.steps import BRIEF_VALUES
from wetware.base.uninterrupted import shield
from wetware.capnp.client import hook_of
from wetware.capnp.members import non_null_fields
from wetware.capnp.rpc.exceptions import FailedError
from wetware.capnp.rpc.large_calls import build_for, read_for
from wetware.capnp.rpc.membrane import unwrap_membranes
from wetware.capnp.rpc.runner import server_of
from wetware.capnp.rpc.vat import local
from wetware.cluster.keys.identity import PeerId
from wetware.errors import LocalError
from wetware.host.bytecode_capability import BytecodeFacade
from wetware.host.client_session import ClientSession
from wetware.host.exit_record_capability import ExitRecordFacade
from wetware.host.handle_charge import charge_for
from wetware.host.process_capability import ProcessFacade, local_process_of
from wetware.host.process_streams import with_retention
from wetware.host.spawn_limits import limits_for_spawn
from wetware.host.spawn_plan import SpawnPlan
from wetware.process.entry import INIT_PID, Entry
from wetware.schema.core_capnp import Executor_EndedResults, Executor_PsResults, Executor_Server, Limits
from wetware.schema.inheritance_capnp import Inheritable_Server
from wetware.services.reuse_labels import BY_SOURCE, combined_label
from wetware.services.volumes import MAX_DIRECTORIES, local_volumes
from wetware.spawn.lineage import Lineage
from wetware.spawn.options import Options, Role, changed
from wetware.spawn.process_info import exit_reason_fields, info_fields
from wetware.spawn.wire import decode_options, session_options
from wetware.spawn.wire_limits import decode_limits
from wetware.wasm.binary.cid import Cid
from wetware.wasm.compiling.spawner import Spawner
from wetware.wasm.compiling.turns import on_behalf_of
from wetware.wasm.limits import DEFAULT_LIMITS
from wetware.wasm.loading.loader import NotRunnableError
from wetware.wasm.streams.outputs import RetainedOutput

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from pathlib import Path

    from wetware.capnp.client import Client
    from wetware.capnp.rpc.core.capability import Cap
    from wetware.host.exit_records import ExitRecord
    from wetware.host.guest_sessions import Guests
    from wetware.host.process import Process
    from wetware.host.remote_nodes import RemoteNodes
    from wetware.host.sandbox_capability import SandboxFacade
    from wetware.process.owner import Owner
    from wetware.schema.core_capnp import (
        Executor,
        Executor_DescribeResults_Fields,
        Executor_LinkModulesResults_Fields,
        Session,
        SpawnRequest,
        Started_Fields,
        State,
    )
    from wetware.schema.process_capnp import BytecodeCache
    from wetware.schema.process_capnp import Process as ProcessClient
    from wetware.services.volumes import VolumeServer
    from wetware.spawn.process_info import ProcessInfo
    from wetware.wasm.isolation.code import WorkerCode
    from wetware.wasm.limits import Limits as ProcessLimits
    from wetware.wasm.runtime.program import Program

__all__ = ["UNNAMED_NODE", "ExecutorFacade", "ProcessFacade", "local_process_of"]

SESSION_POLL_INTERVAL_SECONDS: Final = 0.02
"""How often to check whether a Go middleware program has requested its session."""
MAX_SESSION_POLLS: Final = 250
"""The maximum number of checks for a session request. After that, the next program starts anyway."""
SHORT_RUN_SECONDS: Final = 0.25
"""How long a spawn with `SpawnRequest.soon` waits for the process to exit before it returns a handle."""
INHERITANCE_TIMEOUT_SECONDS: Final = 10
"""How long a spawn that cannot be cancelled waits for a reply from the executor that it passes on."""
UNNAMED_NODE: Final = {"host": ""}
"""`SpawnPlan.local` if the spawner gives none. The default would reveal the node's host name."""
MAX_CONCURRENT_FETCHES: Final = 4
"""The maximum number of programs that one holder can have this node fetch concurrently."""


class ExecutorFacade(Executor_Server):
    """The RPC interface of the executor, restricted to the rights of the client or process that holds it.

    Attributes:
        root: the process whose session holds this executor; None if the holder is not a local process.
        whole: whether the holder can access every process of the node.
        spans_nodes: whether its root can spawn on other nodes (`remote_children.py`).
        tenant: if set, `whole` gives access only to the processes of this account.
        client_session: the session of a holder that is a client or a guest of another node; else None.
        account: the account that the executor acts for on other nodes; None for this node itself.
        owner: the holder's account, whose revocation ends this executor; None for this node itself.
    """

    __slots__ = (
        *("_charge", "_fetch_slots", "_guests", "_revocations", "_start_lock"),
        *("account", "client_session", "owner", "root", "spans_nodes", "tenant", "whole"),
    )

    METHODS: ClassVar = {**Executor_Server.METHODS, **Inheritable_Server.METHODS}

    def __init__(
        self,
        guests: Guests,
        root: Process | None,
        *,
        whole: bool = False,
        client_session: ClientSession | None = None,
        account: PeerId | None = None,
        tenant: Owner | None = None,
        spans_nodes: bool = False,
    ) -> None:
        self.tenant = tenant
        self._guests = guests
        self._start_lock = asyncio.Lock()
        self._fetch_slots = asyncio.Semaphore(MAX_CONCURRENT_FETCHES)
        self.root = root
        self._charge = charge_for(root)
        self.whole = whole or (root is None and client_session is None)
        self.spans_nodes: bool = spans_nodes or self.whole
        self.client_session = client_session
        self.account = account if client_session is None else client_session.account
        self.owner: Owner | None = None if root is None else root.entry.owner
        if client_session is not None:
            self.owner = client_session.owner
            client_session.acquire_executor()
        self._revocations: int = 0 if self.owner is None else self.owner.revocations

    def released(self) -> None:
        """Tell the client session that the holder has released this executor capability."""
        if self.client_session is not None:
            self.client_session.release_executor()

    async def _load_program(self, source: bytes | Cid, elsewhere: BytecodeCache | None = None) -> Program:
        """Load a program that the caller has uploaded or identified by CID.

        The load can be cancelled. A program that is cached does not wait for any compilation.
        """
        self.check()
        if isinstance(source, Cid) and (ready := self._guests.loader.get_if_loaded(source)) is not None:
            return ready
        if isinstance(source, Cid) and not self._guests.loader.has(source):
            async with self._fetch_slots:
                source = await self._guests.remote_nodes.fetch(source, elsewhere)
        loader, spawner = self._guests.loader, self._spawner
        loading = loader.load_cached(source) if isinstance(source, Cid) else loader.load(source)
        return await (loading if spawner is None else on_behalf_of(spawner.account, loading))

    async def load_local(self, source: bytes | Path) -> Program:
        """Load a locally available program for the holder of this capability.

        The same limits apply as if the holder had uploaded the program.
        """
        self.check()
        return await on_behalf_of(self.account or "", self._guests.loader.load(source))

    @property
    def guests(self) -> Guests:
        """The `Guests` object, which manages the node's processes."""
        return self._guests

    @property
    def caller(self) -> Entry | None:
        """The local process that holds this capability, or None if a client or remote process holds it."""
        return None if self.root is None else self.root.entry

    @property
    def remote_nodes(self) -> RemoteNodes:
        """The object used to open sessions on other nodes and to link to processes on those nodes."""
        return self._guests.remote_nodes

    def check(self) -> None:
        """Raise `FailedError` if the account that holds this capability has been revoked."""
        if self.owner is not None and self.owner.revocations != self._revocations:
            raise FailedError(self.owner.revocation_reason)

    def is_visible(self, entry: Entry | None) -> bool:
        """Return whether the client or process that holds this capability may see a process."""
        if entry is None or entry.pid == INIT_PID:
            return False
        if self.whole:
            return self.tenant is None or self._guests.owner_of(entry) is self.tenant
        if self.root is not None:
            return entry.is_in_subtree_of(self.root.entry)
        return self.client_session is not None and self.client_session.owns_process(entry)

    def may_read(self, record: ExitRecord) -> bool:
        """Return whether the holder may see the record of an exited process."""
        return self.whole and (self.tenant is None or record.owner is self.tenant)

    def parent_of(self, ppid: int) -> int:
        """Return the parent pid to use when a spawn through this facade requests `ppid`."""
        if self.client_session is not None:
            return INIT_PID  # the pid may refer to the caller's own node
        whole = self.whole and ppid == INIT_PID
        if whole or self.is_visible(self._guests.executor.table.find(ppid)):
            return ppid
        return INIT_PID if self.root is None else self.root.pid

    def effective_limits(self, asked: Limits) -> ProcessLimits:
        """Return the effective limits for a spawn that requests the given ones.

        Raises `LimitError` if an account requests more than it is allowed.
        """
        return self._within_limits(decode_limits(asked))

    def _within_limits(self, asked: Mapping[str, float | None]) -> ProcessLimits:
        if self.root is not None:
            return limits_for_spawn(asked, self.root.fiber.limits, is_child=True)
        return limits_for_spawn(
            asked, DEFAULT_LIMITS if self.client_session is None else self.client_session.limits
        )

    async def start(
        self, plan: SpawnPlan, asked: Mapping[str, float | None], volumes: Sequence[tuple[str, VolumeServer]]
    ) -> tuple[Process, WorkerCode | None]:
        """Start a process for the holder. Return it, and the code of its worker if it is isolated.

        Args:
            plan: its grants must be capabilities. `executor=True` would grant the node's own.
            asked: the limits that the holder has asked for.
            volumes: the directories, by their paths in the guest.

        Raises:
            LimitError: a limit is above the holder's, or the node or the account has no capacity.
            LocalError: the program or an option is invalid.
            RemoteError: the account was revoked.
        """
        code = await self.prepare_spawn(plan.program, plan)
        label = "" if code is None else self.reuse_label(plan, has_grants=bool(plan.having(Role.GRANT)))
        plan = changed(plan, isolated=code, worker_label=label, limits=self._within_limits(asked))
        if code is not None and plan.program.is_component and plan.stdin == "pipe":
            plan = changed(plan, isolated=await self._worker_code_of_session(plan))
        if plan.executor:
            plan = await self._with_inherited_executor(plan, None)
        return self._guests.spawn(self, plan, volumes), plan.isolated

    # --- methods of the Go middleware ---
    async def exec(
        self, *, session: Session, bytecode: Any, ppid: int, args: Sequence[str], context: Any
    ) -> Any:
        return {"process": await self._start_uncancellable(bytes(bytecode), session, ppid, args, context)}

    async def exec_cached(
        self, *, session: Session, cid: Any, ppid: int, args: Sequence[str], context: Any
    ) -> Any:
        return {"process": await self._start_uncancellable(Cid(bytes(cid)), session, ppid, args, context)}

    async def _start_uncancellable(
        self, source: bytes | Cid, session: Session, ppid: int, args: Sequence[str], call: object
    ) -> ProcessFacade:
        """Start a process, and complete the start even if the caller cancels the RPC call.

        Programs written for the Go middleware cancel their spawn call immediately.
        """

        async def begin() -> ProcessFacade:
            program = await self._load_program(source)
            plan = changed(
                SpawnPlan.of(program, session_options(session)),
                isolated=await self.prepare_spawn(program, Options()),
                local=_described_node(session),
                capabilities=await _read_capabilities(call, session),
                args=await read_for(call, args, len(args)),
            )
            plan = await self._with_inherited_executor(plan, INHERITANCE_TIMEOUT_SECONDS)
            if self.root is None or not self.root.numbered:
                return self._start_numbered(plan, ppid)
            await self._start_lock.acquire()
            try:
                started = self._start_numbered(plan, ppid)
            except BaseException:
                self._start_lock.release()
                raise
            self._guests.create_task(self._await_session(started.process))
            return started

        begun = self._guests.create_task(begin())
        try:
            return await shield(begun)
        except asyncio.CancelledError:
            begun.add_done_callback(_release_abandoned_process)
            raise

    async def _await_session(self, process: Process) -> None:
        """Delay the next spawn until this process requests its session or exits, or a timeout expires.

        This spaces out process starts, as the Go middleware does by compiling each program on every start.
        Its crawler depends on that delay: if several members join a Raft group at once, all but one are
        refused and do not retry.
        """
        try:
            for _ in range(MAX_SESSION_POLLS):
                if process.reason is not None or (process.connection and process.connection.asked):
                    break
                await asyncio.sleep(SESSION_POLL_INTERVAL_SECONDS)
        finally:
            self._start_lock.release()

    def must_isolate(self, options: Options) -> bool:
        """Return whether code that runs for this holder needs a worker, given what the spawn has asked for.

        Raises `RemoteError` if this node cannot provide the isolation that the policy requires.
        """
        if self.client_session is not None and self.client_session.isolation != "shared":
            from wetware.host.required_isolation import check_kernel_provides  # only clusters need it

            check_kernel_provides(self.client_session.isolation)
            return True
        if self.root is None:
            return options.is_isolated
        # Otherwise a process could escape its isolation by spawning a child.
        return self.root.isolated or options.asks_for_worker

    def reuse_label(self, options: Options, *, has_grants: bool) -> str:
        """Return `SpawnPlan.worker_label` for an isolated spawn of this holder."""
        label = options.reuse_label
        root = self.root if self.root is not None and self.root.isolated else None
        least = "shared" if self.client_session is None else self.client_session.isolation
        if least not in ("shared", "account") or (root is not None and not root.reuse_label):
            return ""
        if root is not None and root.reuse_label.startswith(BY_SOURCE) and not label:
            return ""  # its source says nothing of the child's
        # Without a label, only a parent or the policy allows reuse, and nothing can compare the grants.
        is_imposed = not options.asks_for_worker if root is not None else options.isolation == "shared"
        if not label and (has_grants or not is_imposed):
            return ""
        # With its parent's label, a child cannot choose to follow the runs of another label.
        prefix = BY_SOURCE * label.startswith(BY_SOURCE)
        return prefix + combined_label(label, None if self.root is None else self.root.reuse_label)

    async def prepare_spawn(self, program: Program, options: Options) -> WorkerCode | None:
        """Call `Loader.prepare_spawn` for this holder."""
        if isolated := self.must_isolate(options):
            await self._guests.executor.workers.check_system(components=program.is_component)
        return await self._guests.loader.prepare_spawn(
            program, self._spawner, isolated=isolated, env=options.env
        )

    @property
    def _spawner(self) -> Spawner | None:
        """The holder's account and limits; None if the holder is the node's own user."""
        if (root := self.root) is not None:
            owner = root.entry.owner
            return Spawner("" if owner is None else owner.name, root.fiber.limits, root.entry.budgets)
        held = self.client_session
        return None if held is None else Spawner(held.account or "", held.limits)

    def _start_numbered(self, plan: SpawnPlan, ppid: int) -> ProcessFacade:
        root, guests = self.root, self._guests
        stdout, stderr = guests.inherited_outputs(root)
        limits = self._within_limits({}) if root is None else root.fiber.limits.own
        plan = changed(
            plan, stdout=stdout, stderr=stderr, parent=self.parent_of(ppid), numbered=True, limits=limits
        )
        process = guests.spawn(self, plan)
        guests.executor.exit_records.watch(process, self.owner, only_crash=True)
        return ProcessFacade(self, process)

    async def ps(self, *, context: Any) -> Any:
        self.check()
        executor = self._guests.executor
        if self.whole or self.client_session is None:
            rows = executor.ps(None if self.whole else self.caller)
            if self.tenant is not None:
                own = {entry.pid for entry in self.tenant.entries}
                rows = [row for row in rows if row.pid in own]
        else:
            found = {row.pid: row for process in self.client_session for row in executor.ps(process.entry)}
            rows = [found[pid] for pid in sorted(found)]
        return await self._listing(context, Executor_PsResults.new(), rows)

    async def ended(self, *, context: Any) -> Any:
        self.check()
        seen = [process.info() for process in self._guests.ended() if self.is_visible(process.entry)]
        seen += [record.info for record in self._guests.executor.exit_records if self.may_read(record)]
        return await self._listing(
            context, Executor_EndedResults.new(), sorted(seen, key=lambda info: info.pid)
        )

    async def _listing(self, call: object, results: object, rows: Sequence[ProcessInfo]) -> object:
        fields = {"procs": [info_fields(row, self.remote_nodes.name) for row in rows]}
        count = sum(len(row.args) + len(row.waiting) for row in rows)
        return fields if count < BRIEF_VALUES else await build_for(call, results, fields, count)

    async def bytecode_cache(self, *, context: Any) -> Any:
        self.check()
        return {"cache": BytecodeFacade(self._guests.bytecode, self.check)}

    async def dial_peer(self, *, peer_id: Any, dial_key: Any = b"", context: Any) -> Any:
        self.check()
        remote_nodes, by = self._guests.remote_nodes, self.caller
        if by is not None and not by.live:
            raise FailedError(f"process {by.pid} is ending and cannot dial other nodes")
        peer, me = PeerId.from_bytes_or_text(bytes(peer_id)), remote_nodes.cluster.me
        if peer == me:
            return {"self_": True}
        if not self.whole:
            raise FailedError("cannot dial other nodes: this executor is limited to its own processes")
        return {"session": await remote_nodes.session_at(peer, self.account, bytes(dial_key))}

    # --- methods added by wetware ---
    async def spawn(self, *, request: SpawnRequest, context: Any) -> Any:
        guests, given = self._guests, non_null_fields(request)
        if "node" in given and request.node not in ("", self.remote_nodes.name):
            return await self.remote_nodes.children.spawn(self, PeerId.parse(request.node), request, context)
        if "state" in given and request.state:
            program = await self._resumed_program(request)
        elif (requested := request.program).which == "cid":
            source = request.source if "source" in given else None
            program = await self._load_program(Cid(bytes(requested.cid)), source or None)
        else:
            program = await self._load_program(bytes(requested.bytecode))
        if request.soon or request.needs_main:
            program.check_has_main()
        # A leash hides a client's `State`. Failing here would keep that client from its files.
        if "modules_of" in given and (state := _state_of_this_node(request.modules_of)) is not None:
            program = await state.program_for_files(program, self.effective_limits(request.limits))
        plan = await self._plan_of(request, program, context)
        dirs = request.dirs[: MAX_DIRECTORIES + 1] if "dirs" in given else ()  # enough to be refused
        volumes = await local_volumes([(one.path, one.volume) for one in dirs]) if dirs else ()
        process, isolated = await self.start(plan, decode_limits(request.limits), volumes)
        detached, soon, sandbox = plan.detached, request.soon, request.sandbox
        if sandbox:
            await process.wait_for_worker()
        # Runs and sessions report their own end, and `Guests` retains the detached processes of clients.
        if not (soon or sandbox or (detached and self.client_session is not None)):
            unread = RetainedOutput in (type(plan.stdout), type(plan.stderr))
            guests.executor.exit_records.watch(process, self.owner, only_crash=not unread)
        if soon and not detached and len(process.args) < BRIEF_VALUES and await _wait_for_quick_exit(process):
            end = {
                "info": info_fields(process.info(), self._guests.remote_nodes.name),
                "stdout": _remaining_output(process.stdout),
                "stderr": _remaining_output(process.stderr),
            }
            return {"isolated": isolated is not None, "end": end}
        if "monitor" in given and request.monitor:
            guests.watch(process, request.monitor, context)
        started: Started_Fields = {
            "pid": process.pid,
            "time": int(process.entry.created * 1000),
            "cid": process.cid.binary,
            "fixed_code": isolated is not None and not isolated.loads_late,
        }
        if (reason := process.reason) is not None:
            started["reason"] = exit_reason_fields(reason)
        results = {
            "process": ProcessFacade(self, process),
            "isolated": isolated is not None,
            "started": started,
        }
        return {**results, "sandbox": self._sandbox_of(process)} if sandbox else results

    async def _plan_of(self, request: SpawnRequest, program: Program, call: object) -> SpawnPlan:
        """Decode a request, apart from its program, limits and directories."""
        guests, given = self._guests, non_null_fields(request)
        if request.link and self.root is None:
            raise LocalError(
                "cannot link: the caller is not a process of this node; use `Process.link` after spawning"
            )
        parent: Process | int = self.parent_of(0)
        if "parent" in given and request.parent:
            under = await local_process_of(request.parent, guests.executor)
            if under is None:
                raise LocalError(
                    "the requested parent process runs on another node; link to that process instead"
                )
            parent = under
        writer = parent if self.root is None and not isinstance(parent, int) else self.root
        plan = SpawnPlan.of(program, decode_options(request, guests.inherited_outputs(writer)))
        plan = changed(plan, parent=parent, link=self.root if request.link else None, local=UNNAMED_NODE)
        if "args" in given:
            plan = changed(plan, args=await read_for(call, args := request.args, len(args)))
        if "env" in given:
            env = request.env
            plan = changed(plan, env=dict(await read_for(call, ((v.name, v.value) for v in env), len(env))))
        if "session" in given:
            capabilities = await _read_capabilities(call, request.session)
            plan = changed(plan, capabilities=capabilities, local=_described_node(request.session))
        if "lineage" in given:
            lineage = Lineage.read(request.lineage)
            # Only another node reports a parent. Listings would show a false one instead of the real one.
            if not (self.client_session and self.client_session.for_program):
                lineage = Lineage(lineage.child, lineage.restarts)
            plan = changed(plan, lineage=lineage)
        retained = partial(with_retention, detached=plan.detached, pipes=request.log_pipes)
        stdout = retained(plan.stdout) if request.retain_stdout else plan.stdout
        return changed(
            plan, stdout=stdout, stderr=retained(plan.stderr) if request.retain_stderr else plan.stderr
        )

    async def _worker_code_of_session(self, plan: SpawnPlan) -> WorkerCode | None:
        from wetware.host.installed_code import prepare_worker

        held, spawner = self.client_session, self._spawner
        is_user = self.root is None and (
            held is None or not (held.for_program or held.isolation == "confined")
        )
        account = "" if spawner is None else spawner.account
        return await prepare_worker(self._guests.loader, plan, account, may_load_code=is_user)

    def _sandbox_of(self, spawned: Process) -> SandboxFacade | None:
        from wetware.host.sandbox_capability import SandboxFacade

        # Calls on it run on the event loop, where a program's CPU limit would not count them.
        if self.root is not None or (self.client_session is not None and self.client_session.for_program):
            return None
        return SandboxFacade(spawned, self.check, self._session_states)

    async def _with_inherited_executor(self, plan: SpawnPlan, seconds: float | None) -> SpawnPlan:
        """If the executor in a plan is behind a proxy, arrange for the child's own to be behind it too."""
        passed = cast("Executor | None", plan.executor)
        if passed and not isinstance(local(passed), ExecutorFacade):
            inherited = await self._guests.inheritances.request(passed, self.account, seconds)
            if not isinstance(local(passed), ExecutorFacade):  # else it was a promise, not a proxy
                return changed(plan, executor=inherited)
        return plan

    async def inherit(self, *, token: Any, context: Any) -> Any:
        """Serve `Inheritable.inherit`."""
        self.check()
        create = partial(
            ExecutorFacade,
            self._guests,
            whole=self.whole,
            account=self.account,
            tenant=self.tenant,
            spans_nodes=self.spans_nodes,
        )
        return {"source": self._guests.inheritances.answer(bytes(token), self.account, create)}

    async def prepare(self, *, cid: Any, source: BytecodeCache, context: Any) -> Any:
        try:
            await self._load_program(Cid(bytes(cid)), source or None)
        except NotRunnableError as problem:
            return {"problem": str(problem)}
        return {}

    async def find(self, *, pid: int, ended: bool = False, context: Any) -> Any:
        self.check()
        process = self._guests.executor.find(pid) or self._guests.find_detached(pid)
        record = self._guests.executor.exit_records.find(pid) if ended and process is None else None
        if record is not None and self.may_read(record):
            return {"process": ExitRecordFacade(self, record)}
        if process is None or not self.is_visible(process.entry):
            raise LocalError(f"process {pid} not found")
        return {"process": ProcessFacade(self, process)}

    async def describe(
        self, *, pid: int, time: int, dial_key: memoryview, context: object
    ) -> Executor_DescribeResults_Fields:
        from wetware.host.process_description import describe_as_json  # most nodes never need it

        return {"json": await describe_as_json(self, bytes(dial_key), pid, time)}

    async def narrowed(self, *, cluster: bool = False, context: Any) -> Any:
        self.check()
        if cluster and not self.spans_nodes:
            raise FailedError('cannot grant executor="cluster": the spawner does not have that right')
        client_session = ClientSession() if self.client_session is None else self.client_session.narrowed()
        if self.root is not None:
            return {
                "executor": ExecutorFacade(self._guests, self.root, account=self.account, spans_nodes=cluster)
            }
        return {
            "executor": ExecutorFacade(self._guests, None, client_session=client_session, spans_nodes=cluster)
        }

    async def introduce(self, *, process: ProcessClient, context: Any) -> Any:
        self.check()
        if not process:
            raise LocalError("`introduce` received a null capability: pass the capability of a process")
        return {"capability": await self.remote_nodes.introduce(process)}

    # --- saved sessions ---
    def _session_states(self) -> Any:
        """Return the saved sessions of the account that holds this capability.

        Raises `FailedError` if the holder is a program instead of a logged-in account.
        """
        self.check()
        held = self.client_session
        if held is None or held.account is None or held.for_program:
            raise FailedError("programs cannot save or resume sessions: only a logged-in account can")
        if self._guests.states is None:
            raise FailedError("a node with features=False cannot save or resume sessions: use another node")
        return self._guests.states(str(held.account), held.blobs)

    async def rest(self, *, process: ProcessClient, limits: Limits, context: Any) -> Any:
        states, found = self._session_states(), await local_process_of(process, self._guests.executor)
        if found is None or not self.is_visible(found.entry):
            raise LocalError(
                "cannot snapshot the process: it is on another node, or not visible to this session"
            )
        return {"state": await states.capture_when_idle(found, limits, self.check)}

    async def link_modules(
        self, *, process: ProcessClient, state: State, context: object
    ) -> Executor_LinkModulesResults_Fields:
        states, found = self._session_states(), await local_process_of(process, self._guests.executor)
        if found is None or found.reason is not None or not self.is_visible(found.entry):
            raise LocalError("the process has ended, is on another node, or is not visible to this session")
        return {"state": await states.with_new_modules(found, state, self.check)}

    async def saved(self, *, cid: Any, context: Any) -> Any:
        return {"state": await self._session_states().state_for_cid(bytes(cid), self.check)}

    async def _resumed_program(self, request: SpawnRequest) -> Program:
        """Return the program to spawn in order to resume the saved session that the request specifies."""
        self.check()
        if (state := _state_of_this_node(request.state)) is None:
            raise LocalError("cannot resume the session: its `State` capability must come from this node")
        return cast("Program", await state.program(self.effective_limits(request.limits)))


def _described_node(session: Session) -> dict[str, str | int]:
    described = session.local
    return {"host": described.host, "peer": described.peer, "server": described.server}


def _state_of_this_node(given: Client) -> Any:
    return (local(given) or _nodes_own_state(given)) if given else None


def _nodes_own_state(given: Client) -> Any:
    """Return a `State` that the node itself has passed through an account's leash, which wraps arguments."""
    hook = hook_of(given)
    state = server_of(unwrap_membranes(cast("Cap", hook.resolved()))) if hook is not None else None
    return state if getattr(state, "is_nodes_own", False) is True else None


async def _wait_for_quick_exit(process: Process) -> bool:
    """Return whether a process ends within `SHORT_RUN_SECONDS`.

    The process is killed if the caller is cancelled.
    """
    try:
        async with asyncio.timeout(SHORT_RUN_SECONDS):
            await process.monitor()
    except TimeoutError:
        return False
    except BaseException:
        process.kill()
        raise
    return True


def _remaining_output(stream: Any) -> bytes:
    return b"" if stream is None else bytes(stream.read_nowait())


async def _read_capabilities(call: object, session: Session) -> dict[str, Client]:
    extra = session.extra
    return dict(await read_for(call, ((each.name, each.client) for each in extra), len(extra)))


def _release_abandoned_process(begun: asyncio.Task[ProcessFacade]) -> None:
    if not begun.cancelled() and begun.exception() is None:
        begun.result().released()
