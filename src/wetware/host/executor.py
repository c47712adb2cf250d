"""The executor, which runs processes by connecting the process table to the engine.

Invariants:

1. The executor belongs to one event loop, and only that loop's thread touches the table.
2. The table's instructions are carried out immediately and in order. Any stimuli that result are queued and
   handled afterwards.
3. A failed spawn leaves nothing behind: its streams are closed, and no pid is consumed.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections import Counter, deque
from collections.abc import Callable, Collection, Hashable, Iterable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from wetware.base.steps import POLL_INTERVAL_SECONDS, QUEUES
from wetware.errors import ClosedError, LimitError, LocalError
from wetware.host.exit_records import ExitRecords
from wetware.host.heap import HeapTrimmer
from wetware.host.prestarted import PrestartedProcesses
from wetware.host.process import Process
from wetware.host.process_streams import OutputFilterFactory, ProcessStreams, new_channel
from wetware.host.spawn_plan import SpawnPlan
from wetware.process.budget import TOTAL_CPU_LIMIT_NAME
from wetware.process.entry import INIT_PID, Entry
from wetware.process.instructions import (
    AnswerWait,
    Continue,
    DeliverPause,
    DeliverResume,
    Instruction,
    NotifyForeignLink,
    NotifyMonitor,
    Release,
    Start,
    Stop,
    Suspend,
)
from wetware.process.reasons import Exited, ExitReason, Limit, deadline_reached
from wetware.process.states import PAUSED, Activity, DisplayState
from wetware.process.stimuli import (
    Kill,
    Pause,
    Released,
    Resume,
    ShutdownAll,
    Spawn,
    Started,
    Stimulus,
    Stopped,
)
from wetware.process.table import ProcessTable
from wetware.process.views import subtree
from wetware.services.outbound.grants import guest_network_for
from wetware.spawn.options import Role
from wetware.spawn.process_info import ProcessInfo
from wetware.spawn.tree_status import TreeStatus, combine
from wetware.spawn.waiting import deadline_excluding_approval_waits
from wetware.wasm.limits import Limits
from wetware.wasm.memory.memory_maps import MEMORY_MAP_BUDGET, memory_map_count
from wetware.wasm.memory.node_memory import NODE_MEMORY_LIMIT_NAME, NodeMemory, default_node_memory_limit
from wetware.wasm.posix.launcher import python_handlers
from wetware.wasm.runtime.engine import Engine
from wetware.wasm.runtime.fiber import Fiber
from wetware.wasm.runtime.wasi_setup import WasiSetup, normalize_granted_directories
from wetware.wasm.scheduling.scheduler import Scheduler
from wetware.wasm.scheduling.signal_mask import check_recursion_headroom
from wetware.wasm.streams.inputs import Input
from wetware.wasm.streams.outputs import FileOutput, Output
from wetware.wasm.streams.shared_output import SharedOutput

if TYPE_CHECKING:
    from wetware.capnp.runtime import Server
    from wetware.host.remote_nodes import RemoteNodes
    from wetware.process.owner import Owner
    from wetware.spawn.usage import Usage, UsageTotals
    from wetware.wasm.component.own_functions import OwnFunctions
    from wetware.wasm.isolation.guest import IsolatedGuest
    from wetware.wasm.isolation.workers import Workers
    from wetware.wasm.loading.loader import Loader
    from wetware.wasm.posix.launcher import Launcher

__all__ = ["Executor", "default_max_processes"]

CAPACITY_WAIT_SECONDS: Final = 1.0
"""How long a spawn waits for capacity while other processes are likely to end soon."""

log: Final = logging.getLogger("wetware.services")

OUTPUT_GRACE_SECONDS: Final = 2.0
"""How long shutdown waits for a slow reader of the processes' output."""
SHORT_LIVED_CPU_NS: Final = 20_000_000
"""A process that has used less CPU time than this is considered likely to end soon."""


def default_max_processes() -> int:
    """Return the default maximum number of live processes.

    The system's limit on memory maps allows this many, if each process has one memory (`memory_maps.py`).
    """
    return MEMORY_MAP_BUDGET.allowed // memory_map_count(1)


class Executor:
    """Spawns processes on one WebAssembly engine, and maintains the process table.

    Args:
        engine: the engine that runs the guests. It must outlive the executor.
        runners: the number of threads that run guests; by default one per CPU.
        max_processes: the maximum number of live processes.
        max_memory: the maximum total memory of all processes, in bytes (`wasm/memory/node_memory.py`).
        clean: creates a filter for each stream that a process inherits (for terminals); None for no filter.
        standby: the number of pre-started Python interpreters to keep ready (`prestarted.py`).
    """

    def __init__(
        self,
        engine: Engine,
        *,
        runners: int | None = None,
        max_processes: int | None = None,
        max_memory: int | None = None,
        clean: Callable[[SharedOutput], OutputFilterFactory | None] | None = None,
        standby: int = 0,
    ) -> None:
        self._engine = engine
        self.table = ProcessTable(max_processes=max_processes or default_max_processes())
        self.memory = NodeMemory(default_node_memory_limit() if max_memory is None else max_memory)
        self._scheduler = Scheduler(engine, self._on_end, self.memory, runners)
        self._scheduler.subprocess_handlers = python_handlers
        self._scheduler.launcher_for = self._launcher_for
        self._loop = asyncio.get_running_loop()
        self.loader: Loader | None = None
        """Loads the programs of subprocesses. Set by the node; without it, there are none."""
        self._ahead = PrestartedProcesses(self._scheduler, standby)
        self._heap = HeapTrimmer(engine.free_pooled_allocations)
        self._standby = standby
        self._workers: Workers | None = None
        self._stimuli: deque[Stimulus] = deque()
        self._handling = False
        self._streams = ProcessStreams(clean)
        self._empty: asyncio.Event | None = None
        self._closed = False
        self.exit_records = ExitRecords()
        self.exits = Counter[str]()
        """The number of processes that have ended, by kind of exit reason; "error" is a non-zero code."""
        self.capability_of: Callable[[Process], Server] = _fail_without_node
        """Creates the capability for a process. Set by the node."""
        self.remote_nodes: RemoteNodes | None = None
        """Knows the node's id, and its processes' children on other nodes. Set by `Guests`."""
        self.on_linked_exit: Callable[[Entry, Hashable, ExitReason], None] = _fail_without_remote_links
        """Called when a process that is linked to a remote one ends. Set by `Links`."""

    # --- spawning ---
    async def start_soon(self, plan: SpawnPlan) -> Process:
        """Like `start`, but retry briefly if the node is full and other processes are likely to end soon.

        Without the retry, a caller that spawns many short processes would hit the limit only because the
        event loop has not yet handled their exits.
        """
        until = 0.0
        while True:
            try:
                return self.start(plan)
            except LimitError as error:
                until = until or time.monotonic() + CAPACITY_WAIT_SECONDS
                waits = (
                    error.limit in ("maps", "processes", NODE_MEMORY_LIMIT_NAME)
                    and self.is_any_process_likely_to_exit_soon
                )
                if not waits or time.monotonic() >= until:
                    raise
            await asyncio.sleep(0.001)

    def start(self, plan: SpawnPlan) -> Process:
        """Start a process.

        Raises the errors documented on `Spawn`, `LimitError` (memory) and `LocalError`.
        """
        program, link = plan.program, plan.link
        if self._closed:
            raise ClosedError("cannot start a process: the executor is closed")
        if not self._engine.is_self_or_companion(program.engine):
            raise LocalError(
                "this program was loaded by another node, or before a restart; "
                "load the program again on this node"
            )
        if program.only_serves and plan.requests is None:
            raise LocalError(
                "this component only handles HTTP requests: give it an address with --serve or serve="
            )
        if link is not None:
            self.check_is_local(link)
        limits = Limits.of(plan.limits)
        imported = () if program.functions is None else _imported_capabilities(plan, program.functions)
        committed, counted = program.initial_memory_charge(limits.memory)  # raises if the memory cannot fit
        check_recursion_headroom()
        connect, kind = plan.connect, plan.channel
        channel = new_channel(kind, program)
        stdin = self._streams.input("closed" if plan.stdin is None else plan.stdin)
        outputs: list[Output] = []
        process: Process | None = None
        wasi: WasiSetup | None = None
        begun = False
        try:
            writer = object()  # identifies both streams' lines, so that they do not mix with other processes'
            outputs.append(self._streams.output(plan.stdout or "inherit", 1, writer))
            outputs.append(self._streams.output(plan.stderr or "inherit", 2, writer))
            process = Process(self, plan, stdin, outputs[0], outputs[1], channel)
            process.above = self._ancestor_usages(plan)
            dirs = normalize_granted_directories(plan.dirs)
            if (program.uses_native_wasi or dirs) and process.launch is None:
                cid = str(process.cid)
                words = ("", "", cid, *process.args) if process.numbered else (process.name, *process.args)
                wasi = WasiSetup(words, plan.env, dirs)
            fiber = self._create_fiber(process, plan, limits, (stdin, outputs[0], outputs[1]), wasi)
            fiber.committed, fiber.counted = committed, counted
            capabilities = plan.capabilities
            if capabilities:  # each process has its own names and sockets
                fiber.network = guest_network_for(capabilities, process.usages, self.memory)
                fiber.deadline = deadline_excluding_approval_waits(
                    limits.deadline, _distinct(capabilities.values())
                )
                if imported:
                    process.open_import_calls({name: capabilities[name] for name in imported})
                if isinstance(fiber, Fiber):
                    fiber.has_grants = bool(imported) or connect is not None
            if channel is not None:
                # Without a grant, descriptor 3 behaves as on other WASI hosts until the program uses it for
                # RPC.
                late = kind == "auto" and connect is not None and not plan.having(Role.GRANT)
                fiber.connect(channel, listening=not channel.connected, late=late)
            parent = plan.parent or INIT_PID
            if process.launch is not None:
                process.join_sandbox(_process_of(parent))
            ppid, under = (parent.pid, parent.entry) if isinstance(parent, Process) else (parent, None)
            linked, by, owner = None if link is None else link.entry, plan.by, plan.owner
            spawn = Spawn(
                ppid, time.time(), process, by, linked, (), limits.children, owner, under, limits.budget
            )
            fiber.budgets = self.table.budgets(spawn)
            self._scheduler.signal_mask.wrap_new_handlers()
            with self._scheduler.signal_mask:  # a signal handler raising here would leak the reservation
                self._reserve_memory(fiber)
                try:
                    if FileOutput in (type(outputs[0]), type(outputs[1])):
                        self._open_output_files(spawn, outputs)
                    self._add_to_process_table(spawn)
                except BaseException:
                    self._release_reservation(fiber)
                    raise
                begun = True
        except BaseException:
            if begun and process is not None:
                process.kill()  # a signal handler raised, so the caller will never get this process
            else:
                self._ahead.discard(process)
                if wasi is not None:
                    wasi.close()
                stdin.close()
                for output in outputs:
                    output.close()
            raise
        if connect is not None and channel is not None:
            channel.notify_on_first_write(partial(connect, process))
        return process

    def add_worker_subprocess(self, root: Process, fiber: IsolatedGuest, words: Sequence[str]) -> None:
        """Enter a subprocess that runs in the worker of `root`. Raises the errors documented on `Spawn`."""
        plan = SpawnPlan(program=fiber.program, name=words[0], args=words[1:])
        fiber.owner = process = Process(self, plan, fiber.inputs[0], fiber.outputs[1], fiber.outputs[2], None)
        process.fiber, process.root = fiber, root
        self.apply(Spawn(root.pid, time.time(), process, root.entry, parent=root.entry))

    def run_now(self, wake: Callable[[], object] | None = None) -> None:
        """Call the function `wake`, then run the ready processes on this thread. See `Scheduler.run_now`."""
        check_recursion_headroom()
        self._scheduler.run_now(wake)

    def _ancestor_usages(self, plan: SpawnPlan) -> tuple[Usage, ...]:
        """Return the additional `Usage` counters to which a new process's resource use is added.

        The counters come from the spawn arguments, from the parent process, and from the process that
        requested the spawn, which may differ from the parent.
        """
        given, parent, by = plan.usage, plan.parent, plan.by
        if given is None and by is None and (parent is None or parent == INIT_PID):
            return ()
        if isinstance(parent, int):
            parent = self.find(parent)
        found = {} if given is None else {given: None}
        for process in (parent, None if by is None else by.what):
            if isinstance(process, Process):
                found |= dict.fromkeys(process.usages)
        return tuple(found)

    def _create_fiber(
        self,
        process: Process,
        plan: SpawnPlan,
        limits: Limits,
        streams: tuple[Input, Output, Output],
        wasi: WasiSetup | None,
    ) -> Fiber | IsolatedGuest:
        """Create the engine's execution context (fiber) for a new process."""
        program, isolated = plan.program, plan.isolated
        fiber: Fiber | IsolatedGuest
        if isolated is None:
            fiber = self._ahead.take_or_create_fiber(program, limits, streams, wasi, process)
        else:
            from wetware.wasm.isolation.guest import IsolatedGuest  # most nodes never need it

            self.workers.make_room(may_reuse=bool(process.reuse_label))
            fiber = IsolatedGuest(program, isolated, limits, *streams, wasi, process, self.memory)
            fiber.total_bytes = program.budget(limits.memory).memory_at_first
            fiber.open_sandbox = partial(_open_isolated_sandbox, process)
        process.fiber = fiber
        if requests := plan.requests:
            fiber.attach_request_stream(requests, plan.application)
        elif program.functions is not None and program.functions.exports:
            from wetware.host.exports import offer_exports  # loads the RPC layer

            offer_exports(process, program.functions.exports)
        return fiber

    def _launcher_for(self, fiber: Fiber) -> Launcher:
        from wetware.host.subprocesses import NodeLauncher  # most runs start no subprocess

        if self.loader is None or fiber.owner is None:
            raise LocalError("a module cannot start a subprocess while it is preloaded; import it later")
        return NodeLauncher(fiber.owner, self._scheduler, self.loader, self._loop)

    def _reserve_memory(self, fiber: Fiber | IsolatedGuest) -> None:
        """Atomically reserve the memory maps and the memory that a process may need.

        Raises `LimitError`.
        """
        MEMORY_MAP_BUDGET.acquire(fiber.memory_map_count)
        try:
            self.memory.acquire(fiber.committed)
            try:
                if fiber.budgets:
                    self.memory.reserve(fiber.budgets, fiber.committed)
                    fiber.reserved = fiber.committed
            except BaseException:
                self.memory.release(fiber.committed)
                raise
        except BaseException:
            MEMORY_MAP_BUDGET.release(fiber.memory_map_count)
            raise

    def _release_reservation(self, fiber: Fiber | IsolatedGuest) -> None:
        MEMORY_MAP_BUDGET.release(fiber.memory_map_count)
        self.memory.release(fiber.committed)
        if fiber.budgets:
            self.memory.reserve(fiber.budgets, -fiber.reserved)

    def _open_output_files(self, spawn: Spawn, outputs: Sequence[Output]) -> None:
        """Validate the spawn, and only then open its output files, so a refused spawn modifies no file."""
        self.table.validate_spawn(spawn)
        files = [output for output in outputs if type(output) is FileOutput]
        for file in files:
            file.open()
        for file in files:
            file.truncate()

    def _runner_of(self, fiber: Fiber | IsolatedGuest) -> Any:
        """Return the object that runs a fiber: the in-process scheduler, or the isolated worker processes."""
        return self._scheduler if isinstance(fiber, Fiber) else self.workers

    @property
    def workers(self) -> Workers:
        """The workers, which run isolated guests in separate operating-system processes.

        Raises `LocalError` if the system does not support them.
        """
        if self._workers is None:
            from wetware.wasm.isolation.workers import Workers

            self._workers = Workers(
                self._on_end, self.memory, interpreted=self._engine.interpreted, standby=self._standby
            )
        return self._workers

    def retire_idle_workers(self, account: Owner) -> None:
        """End the workers that wait for an account's next runs."""
        if self._workers is not None:
            self._workers.used.retire_account(account)

    def check_is_local(self, process: Process) -> None:
        """Raise `LocalError` unless `process` belongs to this executor."""
        if not isinstance(process, Process):
            raise LocalError(f"{process!r} is not a process of this node")
        if process.executor is not self:
            raise LocalError(f"process {process.pid} runs on another node; use a process of this node")

    def _add_to_process_table(self, spawn: Spawn) -> None:
        if self._handling:  # pragma: no cover - no instruction spawns a process
            raise RuntimeError(
                "cannot spawn while the executor is in the middle of another update of its process table"
            )
        self._execute(self.table.handle(spawn))
        self._handle_queued_events()

    # --- the table and the engine ---
    def apply(self, stimulus: Stimulus) -> None:
        """Pass an event to the process table, and perform the actions that the table returns.

        Raises an error if the table rejects the event.
        """
        with self._scheduler.signal_mask:
            instructions = self.table.handle(stimulus)
            if instructions:
                self._execute(instructions)
            if self._stimuli and not self._handling:
                self._handle_queued_events()

    def _handle_queued_events(self) -> None:
        stimuli, handle = self._stimuli, self.table.handle
        self._handling = True
        try:
            while stimuli:
                instructions = handle(stimuli.popleft())
                if instructions:
                    self._execute(instructions)
        finally:
            self._handling = False
        if self._empty is not None and not self.table:
            self._empty.set()

    def _execute(self, instructions: Sequence[Instruction]) -> None:
        item: Any  # its attributes depend on its kind
        for item in instructions:
            kind = type(item)
            if kind is AnswerWait or kind is NotifyMonitor:
                if not item.token.done():
                    item.token.set_result(item.reason)
            elif kind is Release:
                # The engine released the wasmtime store before it reported the exit. Break the references, so
                # that only the holders of the process keep it in memory.
                process = _process_of_entry(item.entry)
                self.exit_records.on_exit(process)
                process.fiber.owner = None
                item.entry.what = None
                self._stimuli.append(Released(item.entry))
            elif kind is Start:
                self._start(item.entry)
            elif kind is Stop:
                fiber = _process_of_entry(item.entry).fiber
                self._runner_of(fiber).end(fiber, item.reason)
            elif kind is Suspend:
                fiber = _process_of_entry(item.entry).fiber
                self._runner_of(fiber).suspend(fiber)
                self._pause_subprocesses(item.entry)
            elif kind is Continue:
                fiber = _process_of_entry(item.entry).fiber
                self._runner_of(fiber).resume(fiber)
                self._pause_subprocesses(item.entry)
            elif kind is DeliverPause or kind is DeliverResume:
                if (connection := _process_of_entry(item.entry).connection) is not None:
                    connection.deliver(paused=kind is DeliverPause)
                self._pause_subprocesses(item.entry)
            elif kind is NotifyForeignLink:
                self.on_linked_exit(item.entry, item.peer, item.reason)
            else:  # pragma: no cover - the list is exhaustive
                raise RuntimeError(f"unhandled instruction {item!r}")

    def hold(self, process: Process, *, held: bool) -> None:
        """Stop a process for the node's own reasons, or let it continue. That does not end a pause.

        The thread that runs a fiber may call this too.
        """
        if process.entry.live and not process.entry.suspended:
            runner = self._runner_of(process.fiber)
            (runner.suspend if held else runner.resume)(process.fiber)

    def _pause_subprocesses(self, root: Entry) -> None:
        """Pause or resume a sandbox's subprocesses or a site's processes, to match their root or leader."""
        for child in (root.children or {}).values():
            if isinstance(child.what, Process) and _is_paused_with(root, child.what):
                self._stimuli.append(Pause(child, force=True) if root.state == PAUSED else Resume(child))

    def _start(self, entry: Entry) -> None:
        process = _process_of_entry(entry)
        process.entry = entry
        process.pid = entry.pid
        fiber = process.fiber
        if process.numbered and fiber.wasi is not None:
            fiber.wasi.set_pid_arguments(entry.pid, entry.ppid)
        if process.reuse_label and not isinstance(fiber, Fiber):
            fiber.allow_reuse(entry.owner, process.reuse_label)
        process.begun()
        fiber.program.process_started()
        launch, process.launch, reason = process.launch, None, None
        if launch is None or launch.process.sandbox.lock_queue.run(launch.started):
            reason = self._runner_of(fiber).start(fiber)
        else:  # the fiber must not run before it has joined its sandbox
            assert isinstance(fiber, Fiber)
            launch.process.sandbox.lock_queue.run(partial(self._scheduler.prestart, fiber))
        if reason is None or (QUEUES and self._postpones_exit(process, reason)):
            self._stimuli.append(Started(entry))
            above = entry.parent if process.root is None else process.root.entry
            if above is not None and above.state == PAUSED and _is_paused_with(above, process):
                self._stimuli.append(Pause(entry, force=True))
        else:
            self._on_process_ended(fiber, entry, reason)

    def _on_process_ended(self, fiber: Fiber | IsolatedGuest, entry: Entry, reason: ExitReason) -> None:
        self.exits["error" if isinstance(reason, Exited) and reason.code else reason.kind] += 1
        entry.cpu_seconds = fiber.cpu_ns / 1e9
        entry.memory_bytes = fiber.memory_bytes
        entry.output_bytes = fiber.output_used
        (process := _process_of_entry(entry)).ended()
        if process.root is not None and isinstance(fiber, Fiber) and fiber.posix is not None:
            fiber.posix.sandbox.lock_queue.run(partial(fiber.posix.ended, reason))
        fiber.program.process_ended()
        if fiber.wasi is not None:
            fiber.wasi.close()
        self._release_reservation(fiber)
        self._heap.schedule_trim()
        self._stimuli.append(Stopped(entry, reason))
        for budget in fiber.budgets:
            if budget.is_cpu_exceeded and budget.root is not None:
                self._stimuli.append(
                    Kill(budget.root, Limit(TOTAL_CPU_LIMIT_NAME, budget.spent / 1e9, budget.cpu))
                )

    def _on_end(self, fiber: Fiber | IsolatedGuest, reason: ExitReason) -> None:
        if fiber.owner is None and isinstance(fiber, Fiber):
            self._ahead.ended(fiber)
            return
        if not (QUEUES and self._postpones_exit(fiber.owner, reason)):
            self._on_process_ended(fiber, fiber.owner.entry, reason)
            self._handle_queued_events()

    def _postpones_exit(self, process: Process, reason: ExitReason) -> bool:
        """Keep a process that has exited alive, within its limits, until its last calls are delivered."""
        if must_wait := isinstance(reason, Exited) and process.entry.live and process.is_reading_calls:
            asyncio.get_running_loop().call_later(POLL_INTERVAL_SECONDS, self._retry_exit, process, reason)
        return must_wait

    def _retry_exit(self, process: Process, reason: ExitReason) -> None:
        fiber, entry = process.fiber, process.entry
        allowed = fiber.limits.deadline
        is_extended = fiber.deadline is not None and fiber.deadline.seconds_left(fiber.cpu_ns / 1e9)
        if allowed is not None and time.time() - entry.created > allowed and not is_extended:
            reason = deadline_reached(allowed)
        self._on_end(fiber, entry.cause or reason)

    # --- queries ---
    @property
    def is_any_process_likely_to_exit_soon(self) -> bool:
        """Whether any process is likely to exit soon: it has used little CPU time and is not blocked."""
        return any(_is_short_lived(_process_of_entry(entry).fiber) for entry in self.table)

    def _activity_of(self, entry: Entry) -> Activity:
        fiber = _process_of_entry(entry).fiber
        activity: Activity = self._runner_of(fiber).activity(fiber)
        return activity

    def _build_process_info(
        self, process: Process, state: DisplayState, usage: UsageTotals | None = None
    ) -> ProcessInfo:
        entry, fiber = process.entry, process.fiber
        whole = None if process.site is None else usage
        # In a listing, which has no `usage`, subprocesses have their own rows.
        own = process.cpu_and_memory(subprocesses=usage is not None)
        cpu, memory = own if whole is None else (whole.cpu, whole.memory)
        tree = process.connection.trees.get(None) if process.connection and entry.live else None
        return ProcessInfo(
            pid=entry.pid,
            ppid=entry.ppid,
            cid=process.cid,
            name=process.name,
            args=process.args,
            state=state,
            created=entry.created,
            cpu=cpu,
            memory=memory,
            output=fiber.output_used,
            reason=entry.reason or entry.cause,
            usage=usage,
            lineage=process.lineage,
            waiting=tree.waiting if tree else (),
            slowed_at=0.0 if isinstance(fiber, Fiber) else fiber.slowed_at_ns / 1e9,
        )

    def info(self, process: Process) -> ProcessInfo:
        """Return a snapshot of a process. For a web application, usage includes all its workers."""
        entry, usage = process.entry, process.usage.totals
        return self._build_process_info(
            process, self._activity_of(entry) if entry.state == "alive" else entry.state, usage
        )

    def final_info(self, process: Process) -> ProcessInfo:
        """Return the row with which a process that has stopped is listed from now on."""
        return self._build_process_info(process, "exited")

    def ps(self, root: Entry | None = None) -> list[ProcessInfo]:
        """Return all live processes in pid order, or only `root` and its descendants."""
        rows = self.table.snapshot(self._activity_of, root=root)
        return [self._build_process_info(_process_of(row.what), row.state) for row in rows]

    def tree(self) -> list[tuple[int, bool, ProcessInfo]]:
        """Return all live processes in tree order.

        Each item is (depth, whether it is the last of its siblings, process).
        """
        return [
            (row.depth, row.last, self._build_process_info(_process_of(row.row.what), row.row.state))
            for row in self.table.tree(self._activity_of)
        ]

    def tree_status(self, root: Process) -> TreeStatus:
        """Combine what the supervisors in a process and in its descendants on all nodes have reported."""
        guests = (_process_of_entry(entry).connection for entry, _, _ in subtree(root.entry) if entry.live)
        return combine([each for guest in guests if guest for each in guest.trees.values()], waiting=False)

    def find(self, pid: int) -> Process | None:
        """Return the live process with this pid, or None."""
        entry = self.table.find(pid)
        return None if entry is None or entry.pid == INIT_PID else _process_of_entry(entry)

    # --- shutdown ---
    async def close(self) -> None:
        """Kill all processes, wait until they are released, and stop the threads. Idempotent."""
        if self._closed:
            return
        self._closed = True
        self._heap.close()
        self._empty = asyncio.Event()
        if log.isEnabledFor(logging.DEBUG):
            log.debug("the last events of the process table were:\n%s", self.table.transcript())
        try:
            self.apply(ShutdownAll())
            if self.table:
                await self._empty.wait()
            await self._streams.close(OUTPUT_GRACE_SECONDS)
            await self._ahead.close()
        except BaseException:
            self._scheduler.stop_without_waiting()
            raise
        finally:
            if self._workers is not None:
                await self._workers.close()
        self._scheduler.close()


def _open_isolated_sandbox(process: Process) -> None:
    from wetware.host.isolated_subprocesses import sandbox_server_of  # most runs start no subprocess

    sandbox_server_of(process)


def _imported_capabilities(plan: SpawnPlan, functions: OwnFunctions) -> Collection[str]:
    """Return the names of the capabilities that a component's imports call. Raises `LocalError`."""
    if plan.trace and (functions.imports or functions.exports):
        raise LocalError(
            "the calls of a component's own functions cannot be traced; use a leash with `record`"
        )
    return functions.required_capabilities(plan.capabilities or ())


def _is_short_lived(fiber: Fiber | IsolatedGuest) -> bool:
    if not isinstance(fiber, Fiber):
        return fiber.cpu_ns < SHORT_LIVED_CPU_NS
    return fiber.state not in ("waiting", "parked") and fiber.cpu_ns < SHORT_LIVED_CPU_NS


def _fail_without_node(process: Process) -> Server:
    raise LocalError(
        f"cannot create a capability for process {process.pid}: its executor is not part of a node"
    )


def _is_paused_with(parent: Entry, child: Process) -> bool:
    """Return whether a process is a subprocess of a sandbox, or runs a site's application."""
    return child.root is not None or _process_of_entry(parent).site is not None


def _fail_without_remote_links(entry: Entry, peer: Hashable, _reason: ExitReason) -> None:
    raise RuntimeError(f"process {entry.pid} is linked with {peer}, but remote links are not set up")


def _process_of_entry(entry: Entry) -> Process:
    process = entry.what
    assert isinstance(process, Process)
    return process


def _process_of(what: object) -> Process:
    assert isinstance(what, Process)
    return what


def _distinct(capabilities: Iterable[object]) -> Iterable[object]:
    """Omit repetitions. A message has few capabilities, but can list them under very many names."""
    from wetware.capnp.client import Client, hook_of

    yield from {
        id(hook_of(each) if isinstance(each, Client) else each): each for each in capabilities
    }.values()
