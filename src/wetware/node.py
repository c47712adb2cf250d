"""A node: an engine, an executor and the caches, for as long as an `async with` block."""

from __future__ import annotations

import asyncio
import math
import os
from collections.abc import Callable, Sequence
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING, Final, Self, Unpack

from wetware.base.records import record
from wetware.base.renamed import renamed_keywords
from wetware.errors import ClosedError, LocalError
from wetware.host.executor import Executor
from wetware.host.module_compiler import ModuleCompilers
from wetware.host.process import Process
from wetware.host.process_streams import Cleaner
from wetware.host.spawn_plan import NodeSpawnSpec, SpawnPlan, plan_of
from wetware.spawn.arguments import check_arguments
from wetware.spawn.process_info import ProcessInfo
from wetware.spawn.spec import is_isolated
from wetware.wasm.engine import Engine
from wetware.wasm.limits import Limits
from wetware.wasm.linkage import Linkage
from wetware.wasm.loading.bytecode import BytecodeCache
from wetware.wasm.loading.compiler import Compiler, open_cache
from wetware.wasm.loading.loader import Loader, NotFoundError, NotRunnableError, UnreadableError
from wetware.wasm.memories import has_addresses
from wetware.wasm.program import Program
from wetware.wasm.quick_write import QuickWrite
from wetware.wasm.streams.shared_output import SharedOutput
from wetware.wasm.wasi.setup import Directory as Dir
from wetware.work_methods import WorkMethods

if TYPE_CHECKING:
    from wetware.features import Features
    from wetware.host.executor_capability import ProcessFacade
    from wetware.host.extension import Extension
    from wetware.host.guest_sessions import Guests
    from wetware.kv.client import Store as KeyValueStore
    from wetware.pool.pool import Pool
    from wetware.sandbox.interpreter import Interpreter
    from wetware.sandbox.result import Result
    from wetware.sandbox.run import RunSpec
    from wetware.sandbox.snapshots.saved import Start
    from wetware.sandbox.snapshots.session_store import SessionStore
    from wetware.services.blobs.client import Blobs
    from wetware.services.capstore.store import Store
    from wetware.wasm.isolation.code import WorkerCode
    from wetware.work.access import NodeAccess
    from wetware.work.secrets import Secrets

__all__ = [
    "Dir",
    "Limits",
    "Node",
    "NodeInfo",
    "NotFoundError",
    "NotRunnableError",
    "Process",
    "ProcessInfo",
    "Program",
    "UnreadableError",
]

Source = str | os.PathLike[str] | bytes

BURST: Final = 32
"""Processes spawned in a row before the event loop gets a turn, in which it learns which have ended."""


@record(frozen=True, slots=True)
class NodeInfo:
    """A snapshot of a node's load, and its limits.

    Attributes:
        processes: the number of live processes.
        max_processes: the most processes that may live at once.
        memory: the bytes that all processes are counted with: the size of their memories, and the most that
            their tables may grow to.
        max_memory: the most bytes that `memory` may reach.
    """

    processes: int
    max_processes: int
    memory: int
    max_memory: int


class Node(WorkMethods):
    """Runs WebAssembly programs as processes inside this program.

    Use it as an asynchronous context manager; leaving it kills what still runs and releases everything.

    Args:
        runners: the number of threads that run guests; by default one a processor.
        max_processes: the most processes that may live at once; by default as many as the operating system's
            limit on memory maps allows.
        max_memory: the most bytes that the memories and tables of all processes may take together; by default
            three quarters of the memory of this machine, or of the container that this program runs in.
        cache: whether compiled programs are kept on disk; if not, each node compiles them anew.
        interpreted: whether programs are interpreted, as on a machine that the compiler does not know.
        cache_dir: the directory of compiled programs; by default in the user's cache directory (`WW_CACHE`).
        compile_seconds: the longest that compiling a program may take that a guest, a client or another node
            has sent; by default 60. The interpreter of Python programs is the node's own, and not stopped.
        load_seconds: the longest that compiling a program may take that this program loads itself; by default
            an hour, and 10 minutes of processor time.
        compile_memory: the most bytes of memory that compiling a program may take; by default 2 GiB.
        clean: makes a filter for each stream that a process inherits, given the stream; None passes the
            output through. Output to a terminal should be filtered.
        data: the directory of the node's lasting data: its copy of the store, and its blobs.
        store: the address of an etcd that keeps the store, `etcd://HOST:2379`; by default the nodes with
            `data` keep it.
        blob_dir: the directory of blobs; by default in the user's data directory (`WW_DATA`), which all nodes
            of the user share.
        blob_space: the most bytes that blobs may take there; by default 20 GiB.
        command: whether this node has its operating-system process to itself, as those of `ww run` and
            `ww start` have. Programs compile in half the time and compute quicker. But a memory takes 4 GiB
            of addresses, and if the embedding program installs a handler for SIGSEGV, SIGFPE, SIGILL or
            SIGBUS afterwards, a guest may end it. Without effect where the system limits addresses.
        standby: the number of Python interpreters that wait ready for `run`, from its first call on, for as
            long as the node runs. By default, two wait while there are runs.
        features: whether the built-in features are attached: the key-value store, durable work, serving,
            leashes of policies, saved sessions and account administration. Without them the node has only
            processes, capabilities and the cluster.
        extensions: functions that each make a further extension from `Node.guests`; see `Extension`.

    Example::

        async with Node() as node:
            process = await node.spawn("hello.wasm", args=["world"])
            print(await process.wait())
    """

    def __init__(
        self,
        *,
        runners: int | None = None,
        max_processes: int | None = None,
        max_memory: int | None = None,
        cache: bool = True,
        interpreted: bool = False,
        cache_dir: Path | None = None,
        clean: Callable[[SharedOutput], Cleaner | None] | None = None,
        standby: int = 0,
        compile_seconds: float | None = None,
        compile_memory: int | None = None,
        load_seconds: float | None = None,
        command: bool = False,
        blob_dir: Path | None = None,
        data: Path | None = None,
        store: str = "",
        blob_space: int | None = None,
        features: bool = True,
        extensions: Sequence[Callable[[Guests], Extension]] = (),
    ) -> None:
        if standby < 0:
            raise LocalError(f"the interpreters on standby are a number, not {standby}")
        if runners is not None and runners < 1:
            raise LocalError(f"a node needs at least one runner, not {runners}")
        self._runners = runners
        if max_memory is not None and max_memory < 0:
            raise LocalError(f"a node's limit on memory is a number of bytes, not {max_memory}")
        for seconds in (compile_seconds, load_seconds):
            if seconds is not None and not 0 < seconds < math.inf:
                raise LocalError(f"compiling takes a number of seconds above 0, not {seconds}")
        if compile_memory is not None and compile_memory < 1:
            raise LocalError(f"compiling takes a number of bytes above 0, not {compile_memory}")
        self._max_processes = max_processes
        self._max_memory = max_memory
        self._cache = cache
        self._interpreted = interpreted
        self._command = command and not interpreted and has_addresses()
        self._cache_dir = cache_dir
        self._clean = clean
        self._blob_dir = blob_dir if blob_dir is not None or data is None else data / "blobs"
        self._data = data
        self._etcd = store
        self._blob_space = blob_space
        self._compile_seconds = compile_seconds
        self._compile_memory = compile_memory
        self._load_seconds = load_seconds
        self._parts: tuple[Engine, Linkage, Executor, Loader] | None = None
        self._guests: Guests | None = None
        self._with_features = features
        self._features: Features | None = None
        self._extensions = tuple(extensions)
        self._burst = 0
        self._standby = standby
        self.bytecode = BytecodeCache()

    async def __aenter__(self) -> Self:
        if self._parts is not None:
            raise LocalError("this node is running already; make another one")
        engine = Engine(interpreted=self._interpreted, command=self._command)
        linkage = Linkage(engine, instead={"fd_write": QuickWrite(inline=False, moves=not self._command)})
        executor = Executor(
            engine,
            runners=self._runners,
            max_processes=self._max_processes,
            max_memory=self._max_memory,
            clean=self._clean,
            standby=self._standby,
        )
        executor.capability_of = self._capability_of
        compiler = Compiler(
            engine,
            open_cache(self._cache_dir) if self._cache else None,
            seconds=self._compile_seconds,
            memory_bytes=self._compile_memory,
            own_seconds=self._load_seconds,
        )
        loader = Loader(engine, linkage, self.bytecode, compiler)
        self._module_compilers = ModuleCompilers(engine, self._max_memory)
        loader.start_module_compiler = self._module_compilers.start
        loader.run_alone = self._module_compilers.run
        self._parts = engine, linkage, executor, loader
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if self._parts is None:
            return
        engine, linkage, executor, loader = self._parts
        for extension in reversed(self._guests.extensions if self._guests else ()):
            await extension.stop()
        await executor.close()
        if self._guests is not None:
            await self._guests.close()
            self._guests = None
        await loader.close()
        await self._module_compilers.close()
        linkage.close()
        engine.close()
        self._parts = self._features = None

    async def drain(self) -> None:
        """End all processes, and start no more; callers that wait for a process get its exit reason.

        Programs that serve have some seconds to answer the requests that are under way.
        """
        for extension in reversed(self._guests.extensions if self._guests else ()):
            await extension.drain()
        await self._running[2].close()

    @property
    def _running(self) -> tuple[Engine, Linkage, Executor, Loader]:
        if self._parts is None:
            raise ClosedError("this node is not running; use it inside `async with Node() as node:`")
        return self._parts

    @property
    def compile_progress(self) -> float | None:
        """The estimated progress of a program's compilation, from 0 to 1; None where it is unknown."""
        return None if self._parts is None else self._parts[3].progress

    async def load(self, source: Source, *, on_slow: Callable[[], object] | None = None) -> Program:
        """Read, check and compile a program, or take it from the cache, to be spawned any number of times.

        Args:
            source: a path, or the bytes of a module in binary or text form.
            on_slow: called once if compiling takes longer than half a second.

        Raises:
            NotFoundError: the file does not exist.
            NotRunnableError: the file is no program, or the program imports functions that wetware lacks.
            LimitError: the program is larger than this node accepts.
        """
        return await self._running[3].load(source, on_slow=on_slow)

    async def spawn(
        self,
        program: Program | Source,
        **spec: Unpack[NodeSpawnSpec],
    ) -> Process:
        """Start a process, with no other rights than the arguments grant.

        Args:
            program: a program that `load` returned, or a source that it takes.
            **spec: the process's arguments, grants and limits, and its relations: see `NodeSpawnSpec`.

        Raises:
            LimitError: there are too many processes, or children of the parent; or the process's memory does
                not fit its limit, or the rest of the node's ("node-memory").
            LocalError: as `load`; an invalid argument; capabilities that the program cannot use.
            ClosedError: the node is not running; `parent` or `link` is ending or has ended.
        """
        _, _, runs, loader = self._running
        check_arguments(spec, NodeSpawnSpec)
        parent = spec.get("parent")
        if isinstance(parent, Process):
            runs.check_own(parent)
        elif parent is not None:  # the parent may end, and its pid be used again, before the spawn
            spec["parent"] = runs.find(parent) or parent
        if not isinstance(program, Program):
            if spec.get("name") is None and not isinstance(program, bytes):
                spec["name"] = Path(program).name or None
            program = await loader.load(program)
        plan = plan_of(program, spec, loader.compiler.cache, self._connect)
        if spec.get("isolation", "shared") != "shared":
            plan["isolated"] = await self._isolated(program, spec["isolation"])
        # the turns are before the spawn: a task that is cancelled after it would lose its process
        self._burst += 1
        if self._burst >= BURST:
            self._burst = 0
            await asyncio.sleep(0)
        if (serve := spec.get("serve")) is not None:
            from wetware.serving.settings import Serve
            from wetware.serving.sites import reserve

            sites = self.features.serving.sites  # first: if it fails, no address must stay reserved
            address = await reserve(serve if isinstance(serve, Serve) else Serve(serve), loader)
            return sites.open(address, plan)
        return await runs.start_soon(plan)

    async def _isolated(self, program: Program, isolation: str) -> WorkerCode | None:
        """The program's code for workers, if `isolation` asks for a worker; else None."""
        if not is_isolated(isolation):
            return None
        if not self._running[0].includes(program.engine):
            return None  # the program is another node's: the spawn refuses it
        _ = self._running[2].workers  # the workers start while the program is compiled
        return await self._running[3].worker_codes.of(program)

    async def run(self, source: str | Path | Program | bytes, **spec: Unpack[RunSpec]) -> Result:
        """Run Python source, or a program, to its end; returns its value, its output and its exit reason.

        Nothing is left running when this returns, raises or is cancelled.

        Args:
            source: Python source as text; or a program as a `Path`, a `Program` or bytes.
            **spec: the arguments, grants and limits of the run: see `RunSpec`. Time and output are always
                limited.

        Raises:
            LocalError: an invalid argument; the source is no program.
            LimitError: as `spawn`.
        """
        from wetware.sandbox.run import run

        return await run(self, source, **spec)

    @renamed_keywords(each="per_node_concurrency")
    def pool(self, *, per_node_concurrency: int | None = None) -> Pool:
        """This node as a pool, with the calls of `ClusterClient.pool`: runs wait until there is room.

        Args:
            per_node_concurrency: the maximum number of concurrent runs on one node; by default two per CPU.
        """
        from wetware.pool.pool import OneNode, Pool

        return Pool(OneNode(self), per_node_concurrency=per_node_concurrency)

    async def prepare(self, *, packages: Sequence[str | Path] = (), imports: Sequence[str] = ()) -> None:
        """Prepare runs with these packages, or with these modules imported, so that they start without delay.

        The work is done once a machine, and otherwise by the first such run: fetch the packages, compile or
        import their modules, and link native ones into an interpreter, which takes minutes.

        Args:
            packages: as for `run`.
            imports: as for `run`.

        Raises:
            LocalError: a package or module does not exist, or cannot be used; the message says why.
            BrokenError: the package index is out of reach, or an interpreter could not be made.
            LimitError: the preparation exceeds a limit.
        """
        from wetware.sandbox.packages import compile_modules, program_with

        await self.load(await program_with(packages, imports))
        if packages and not imports:
            await compile_modules(self, packages)
        await self._running[3].interpreters.quickest()

    def interpreter(
        self,
        *,
        idle: float | str = 600.0,
        start: Start | None = None,
        keep: str | None = None,
        expires: float | str | None = None,
        **spec: Unpack[RunSpec],
    ) -> Interpreter:
        """A Python interpreter that keeps its state between snippets, for an `async with` block.

        Args:
            idle: the time without a snippet after which the interpreter ends: seconds, or text such as "10m".
            start: a saved session to go on from, or its CID (`Interpreter.save`).
            keep: a name under which the session is saved when it idles, and goes on, on later nodes, too.
            expires: the time without use after which a session is removed that is kept so; by default, never.
            **spec: the arguments, grants and limits of the interpreter: see `RunSpec`.
        """
        from wetware.sandbox.kept_interpreter import interpreter

        return interpreter(self, idle, spec, start, keep, expires)

    def _connect(self, process: Process, plan: SpawnPlan, trace: Callable[[str], None] | None) -> None:
        """Give a process its session, once it has begun to talk on its channel."""
        if process.entry.live:  # a process that has written and ended would read no answer
            self.guests.attach(process, self.guests.session(process, plan), trace)

    def _capability_of(self, process: Process) -> ProcessFacade:
        return self.guests.capability(process)

    @property
    def guests(self) -> Guests:
        """The capability side of the executor; made at the first use."""
        if self._guests is None:
            import socket

            from wetware.host.blob_peers import node_blobs
            from wetware.host.guest_sessions import Guests

            _, _, runs, loader = self._running
            blobs = node_blobs(self._blob_dir, self._blob_space)
            parts = runs, loader, self.bytecode, socket.gethostname(), blobs
            guests: Guests
            if self._with_features:
                from wetware.features import Features, GuestsWithFeatures

                guests = full = GuestsWithFeatures(*parts)
                self._features = full.features = Features(guests, self._data, self._etcd)
                guests.extensions += self._features.ordered
            else:
                guests = Guests(*parts)
            guests.extensions += [make(guests) for make in self._extensions]
            self._guests = guests
        return self._guests

    @property
    def features(self) -> Features:
        """The built-in extensions. Raises `LocalError` if the node runs without them."""
        _ = self.guests  # which attaches them
        if self._features is None:
            raise LocalError("this node was created with features=False: remove that argument to use this")
        return self._features

    @property
    def cap_store(self) -> Store:
        """The capability store of this node, with the capabilities of all accounts."""
        from wetware.services.capstore.store import Store

        return Store(self.guests.cap_store.client())

    @property
    def store(self) -> KeyValueStore:
        """The keys and values that this node's cluster keeps; outside a cluster, those of `data`."""
        from wetware.kv.client import Store

        return Store(self.features.kv.store.service.handle(), scope=("", False))

    def _work_access(self) -> NodeAccess:
        from wetware.work.access import NodeAccess

        return NodeAccess(self.features.kv.store.service, self.blobs)

    @property
    def secrets(self) -> Secrets:
        """The secrets that this node's cluster keeps for the node's own work. Raises as `jobs`."""
        from wetware.work.secrets import Secrets

        return Secrets.at(self.features.work.secrets.of(self._work_access().account))

    @property
    def blobs(self) -> Blobs:
        """The files and directories that this node keeps by the hash of their content."""
        from wetware.services.blobs.client import Blobs

        return Blobs(self.guests.blobs.handle())

    @property
    def sessions(self) -> SessionStore:
        """The saved sessions that this node keeps."""
        return self.features.sandbox.sessions

    def ps(self) -> list[ProcessInfo]:
        """All live processes, by pid."""
        return self._running[2].ps()

    def info(self) -> NodeInfo:
        """The number and memory of this node's processes, and their limits."""
        runs = self._running[2]
        return NodeInfo(
            processes=len(runs.table),
            max_processes=runs.table.max_processes,
            memory=runs.memory.committed,
            max_memory=runs.memory.allowed,
        )

    def tree(self) -> list[tuple[int, bool, ProcessInfo]]:
        """All live processes in the order in which a tree is printed.

        For each: its depth, whether it is the last of its siblings, and the process.
        """
        return self._running[2].tree()

    def find(self, pid: int) -> Process | None:
        """The live process with this pid; None where there is none."""
        return self._running[2].find(pid)
