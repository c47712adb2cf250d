"""The loader, which turns a file or bytes into a program that can be spawned.

Invariants:

1. A program that cannot run is rejected before any compilation, with all its problems at once.
2. All but tiny programs are unpacked, parsed, linked, rewritten and compiled in a child process with its own
   limits. An account's concurrent requests for a program share one load, which is cancelled when no caller is
   waiting any more.
3. Programs in use stay loaded, as do the `MAX_IDLE_PROGRAMS` most recently used others.
4. A file is identified by its timestamps and size only if it had been unchanged for
   `MTIME_GRANULARITY_SECONDS` when it was read. Before that, it could change again without changing either.
5. Loading runs none of the program's code. That starts with `prepare_spawn`, which knows the isolation.
"""

from __future__ import annotations

import asyncio
import os
import stat
import sys
import time
from collections import OrderedDict
from collections.abc import Callable, Hashable, Mapping
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final, TypeVar, cast
from weakref import WeakValueDictionary

from wetware.base.system.host_paths import open_host_path
from wetware.base.text import NotTextError, to_utf8
from wetware.base.uninterrupted import shield, uninterrupted
from wetware.errors import LimitError, LocalError, NotRunnableError
from wetware.wasm.binary.cid import Cid
from wetware.wasm.binary.module import (
    DEFAULT_MAX_MODULE_BYTES,
    ModuleKind,
    ModuleTooLargeError,
    kind_of,
)
from wetware.wasm.compiling.compiler import Compiler
from wetware.wasm.compiling.inspection import (
    CoreModuleSummary,
    assemble_text,
    inspect_core_module,
    is_cheap_to_inspect,
)
from wetware.wasm.compiling.shared_loads import SharedLoads
from wetware.wasm.compiling.turns import on_behalf_of
from wetware.wasm.core_module.linkage import Linkage
from wetware.wasm.core_module.program import CoreModuleProgram
from wetware.wasm.memory.memory_budget import memory_budget
from wetware.wasm.memory.memory_maps import memory_map_count
from wetware.wasm.memory.node_memory import NodeMemory
from wetware.wasm.python.bundle import MAIN_FILE_NAME, BundleError, bundle, is_bundle
from wetware.wasm.runtime.bytecode import BytecodeCache
from wetware.wasm.runtime.engine import Engine, InvalidModuleError, Module
from wetware.wasm.runtime.program import Program

if TYPE_CHECKING:
    from wetware.wasm.compiling.spawner import Spawner
    from wetware.wasm.component.linkage import ComponentLinkage
    from wetware.wasm.isolation.code import WorkerCode, WorkerCodeCache
    from wetware.wasm.isolation.start_images import StartImages
    from wetware.wasm.posix.command_loader import CommandLoader
    from wetware.wasm.python.interpreters import Interpreters
    from wetware.wasm.python.module_code import ModuleBytecodeCache, ModuleCompiler
    from wetware.wasm.python.preloading import IsolatedRunner, PreloadedPrograms
    from wetware.wasm.python.program import PythonProgram
    from wetware.wasm.python.program_files import ProgramFiles
    from wetware.wasm.python.runner import Runner

__all__ = ["Loader", "NotFoundError", "NotRunnableError", "program_bytes"]

MAX_IDLE_PROGRAMS: Final = 256
MAX_IDLE_PROGRAM_BYTES: Final = 256 * 1024 * 1024
"""The maximum number and total size of unused programs that stay compiled and cached."""
_ORDINARY_CODE_GROWTH: Final = 4
SMALL_PROGRAM_BYTES: Final = 4096
"""The size up to which a loaded program is looked up by its content, without hashing."""
MAX_INLINE_TEXT_BYTES: Final = 64 << 10
"""The size up to which a program in the text format is converted in this process."""
_MAX_INLINE_ENCODED_BYTES: Final = 1 << 20
PROGRESS_NOTICE_DELAY_SECONDS: Final = 0.5
"""How long compilation may take before the user is told that it is in progress."""

MTIME_GRANULARITY_SECONDS: Final = 2.0
"""The coarsest resolution of file system timestamps."""

Source = str | os.PathLike[str] | bytes
_T = TypeVar("_T")


class NotFoundError(LocalError):
    """There is no such file."""


class UnreadableError(NotRunnableError):
    """The file exists, but cannot be read."""

    def __init__(self, path: str, error: OSError) -> None:
        super().__init__([LocalError(f"{path} cannot be read: {error.strerror}")])


class Loader:
    """Loads and caches the programs of one engine. Programs are found by CID, by file or by content."""

    def __init__(self, engine: Engine, linkage: Linkage, bytecode: BytecodeCache, compiler: Compiler) -> None:
        self._engine = engine
        self._linkage = linkage
        self._bytecode = bytecode
        self.compiler = compiler
        self._programs: OrderedDict[Cid, Program] = OrderedDict()
        self._by_file: OrderedDict[tuple[str, int, int, int, int, int], Cid] = OrderedDict()
        self._by_content: OrderedDict[Source, Cid] = OrderedDict()  # of short programs
        self._files: WeakValueDictionary[Cid, ProgramFiles] = WeakValueDictionary()
        self.resident: Cid | None = None
        """A program of the node's own that stays loaded, beyond `MAX_IDLE_PROGRAM_BYTES`."""
        self._loaded_bytes = self._resident_size = 0
        self._charged_bytes: dict[Cid, int] = {}
        self._loads: SharedLoads[Program] = SharedLoads()
        self._component_linkage: ComponentLinkage | None = None
        self._worker_codes: WorkerCodeCache | None = None
        self._interpreters: Interpreters | None = None
        self._commands: CommandLoader | None = None
        self._module_code: set[ModuleBytecodeCache] = set()
        self.start_module_compiler: (
            Callable[[Program, float, WorkerCode | None, Spawner | None], ModuleCompiler] | None
        ) = None
        """Starts a module compiler process, given a CPU limit in seconds, any worker code, and the spawner.

        Raises `LimitError`.
        """
        self.run_alone: IsolatedRunner | None = None
        """Runs the process that preloads modules. If None, each process imports its own modules."""
        self.memory = NodeMemory(sys.maxsize)
        """The node's memory, which bounds preloaded images, and is charged for the files of workers."""
        self._start_images: StartImages | None = None
        self._preloading: PreloadedPrograms | None = None

    @property
    def progress(self) -> float | None:
        """Return the approximate completed fraction of the current compilation, or None if unknown."""
        python = None if self._interpreters is None else self._interpreters.progress
        return self.compiler.progress if python is None else python

    async def load(self, source: Source, *, on_slow: Callable[[], object] | None = None) -> Program:
        """Load a program from a path or bytes: a module in binary or text form, or a Python archive.

        A path may also be a Python file, or a folder with a `__main__.py`.

        Raises:
            NotFoundError: The file does not exist.
            UnreadableError: The file cannot be read.
            NotRunnableError: It is not a program, or it imports something that is not provided.
            LimitError: It is too large for this node, or compiling it exceeds the limits.
        """
        key, settled = None, False
        short = isinstance(source, bytes) and len(source) <= SMALL_PROGRAM_BYTES
        if short:
            known = self._by_content.get(source)
            if known is not None and (program := self._programs.get(known)) is not None:
                self._programs.move_to_end(known)
                return program
        elif not isinstance(source, bytes):
            path = os.fspath(source)
            found = _stat(path)
            if not stat.S_ISDIR(found.st_mode):  # a folder's timestamps do not reflect nested changes
                key = _file_cache_key(path, found)
                known = self._by_file.get(key)
                if known is not None and (program := self._programs.get(known)) is not None:
                    self._programs.move_to_end(known)
                    return program
                settled = max(found.st_mtime, found.st_ctime) + MTIME_GRANULARITY_SECONDS < time.time()
        given, source = source, await program_bytes(source, self.compiler)
        cid = await _cid_of(source, self.compiler)
        program = await self._load_by_cid(cid, source, on_slow)
        if short:
            self._by_content[given] = cid
            if len(self._by_content) > MAX_IDLE_PROGRAMS:
                self._by_content.popitem(last=False)
        if key is not None and settled:
            self._by_file[key] = cid
            if len(self._by_file) > 4 * MAX_IDLE_PROGRAMS:
                self._by_file.popitem(last=False)
        return program

    def has(self, cid: Cid) -> bool:
        """Return whether `load_cached` would find the program right now."""
        return cid in self._programs or self._bytecode.has(cid)

    def get_if_loaded(self, cid: Cid) -> Program | None:
        """Return the program with this CID if it is ready to be spawned, otherwise None."""
        return self._programs.get(cid)

    def loaded_bytes_of(self, program: Program) -> int:
        """Return the memory that a program keeps."""
        return self._charged_bytes.get(program.cid, program.size)

    async def load_cached(self, cid: Cid, *, on_slow: Callable[[], object] | None = None) -> Program:
        """Load a program from the bytecode cache. Raises `NotCachedError`, and the errors of `load`."""
        program = self._programs.get(cid)
        if program is not None:
            return program
        self._bytecode.pin(cid)
        try:
            source = self._bytecode.get(cid)
            assert source is not None
            if kind_of(source) is ModuleKind.TEXT:  # the binary form has its own CID
                return await self.load(source, on_slow=on_slow)
            return await self._load_by_cid(cid, source, on_slow)
        finally:
            self._bytecode.unpin(cid)

    async def _load_by_cid(self, cid: Cid, source: bytes, on_slow: Callable[[], object] | None) -> Program:
        program = self._programs.get(cid)
        if program is not None:
            self._programs.move_to_end(cid)
            return program
        make = partial(self._make_program, cid, source)
        with self._loads.join(cid, lambda: self.compiler.turns.run(make, len(source))) as task:
            try:
                if on_slow is not None:
                    await asyncio.wait([task], timeout=PROGRESS_NOTICE_DELAY_SECONDS)
                    if not task.done():
                        on_slow()
                return await shield(task)
            finally:
                del task  # its error refers to this frame

    async def _make_program(self, cid: Cid, source: bytes) -> Program:
        if cid in self._programs:  # another account's turn came first
            return self._programs[cid]
        program: Program
        try:
            if is_bundle(source):
                program, size = await self._load_python_program(cid, source)
            elif kind_of(source) is ModuleKind.COMPONENT:
                program, size = await self._load_component(cid, source)
            else:
                program, size = await self._load_core_module(cid, source)
        except InvalidModuleError as error:
            raise NotRunnableError([error]) from None
        if self._programs.setdefault(cid, program) is not program:
            return self._programs[cid]
        try:
            self._bytecode.put(source, expected=cid, pin=True)
        except LimitError:  # the cache is full of running programs, so this one cannot be shared by CID
            program.mark_cached(pinned=False)
        else:
            program.mark_cached(pinned=True)
        self._charged_bytes[cid] = size
        self._loaded_bytes += size
        self._evict_idle_programs()
        return program

    async def _load_core_module(self, cid: Cid, source: bytes) -> tuple[Program, int]:
        info = await self._inspect(inspect_core_module, cid, source, inline=is_cheap_to_inspect(source))
        module = await self.compiler.compile(cid, source, info)
        return self._create_core_program(cid, len(source), info, module), _kept_bytes(
            source, module.native_bytes
        )

    async def _inspect(
        self,
        inspect: Callable[[bytes], _T | list[LocalError]],
        cid: Cid,
        source: bytes,
        *,
        inline: bool = False,
    ) -> _T:
        """Call `inspect_core_module` or `inspect_component`, and raise its problems as `NotRunnableError`."""
        call = partial(inspect, source)
        try:
            found = await (asyncio.to_thread(call) if inline else self.compiler.call(call, cache_as=cid))
        except LocalError as error:
            raise NotRunnableError([error]) from None
        if isinstance(found, list):
            raise NotRunnableError([*found])
        return found

    async def _load_component(self, cid: Cid, source: bytes) -> tuple[Program, int]:
        from wetware.wasm.component.inspection import inspect_component
        from wetware.wasm.component.linkage import check_import_types
        from wetware.wasm.component.program import ComponentProgram

        info, ready = await self._inspect(inspect_component, cid, source)
        component = await self.compiler.compile_component(cid, ready)
        # If a cancellation did not wait for the thread, the node could close the engine that it is using.
        imported, problems = await uninterrupted(
            asyncio.to_thread(check_import_types, self._engine, component, is_program=True)
        )
        if problems:
            raise NotRunnableError([*problems])
        linkage = self._linkage_of_components()
        parts = self._engine, linkage, self._bytecode, component, cid, len(source), info, imported
        program = await uninterrupted(asyncio.to_thread(ComponentProgram, *parts))
        types = 0 if program.functions is None else program.functions.size
        return program, _kept_bytes(source, component.native_bytes) + types

    def _linkage_of_components(self) -> ComponentLinkage:
        from wetware.wasm.component.linkage import ComponentLinkage

        if self._component_linkage is None:
            self._component_linkage = ComponentLinkage(self._engine)
        return self._component_linkage

    def source_of(self, program: Program) -> bytes:
        """Return the bytes of a running program. Raises `LocalError` if they are no longer cached."""
        source = self._bytecode.get(program.cid)
        if source is None:
            raise LocalError("the source of this program is no longer cached; start a new session")
        return source

    def owns_program(self, program: Program) -> bool:
        """Return whether a program was loaded by this node."""
        return self._engine.is_self_or_companion(program.engine)

    async def load_for_runner(self, runner: Runner, source: bytes) -> PythonProgram:
        """Load a Python program to run on `runner`, an interpreter that came with a snapshot.

        Raises `NotRunnableError`.
        """
        cid = await _cid_of(source, self.compiler)
        known = self.reuse_for_runner(runner, cid, len(source))
        return known or (await self._load_python_program(cid, source, runner))[0]

    def reuse_for_runner(self, runner: Runner, cid: Cid, size: int) -> PythonProgram | None:
        """Like `load_for_runner`, but return None unless the program's files are in memory."""
        # Otherwise each sandbox that wakes up would unpack and keep its own copy of the packages.
        files = self._files.get(cid)
        return None if files is None else self._create_python_program(cid, size, files, runner)

    async def link_installed(
        self, program: PythonProgram, modules: Mapping[str, bytes], memory: int
    ) -> PythonProgram:
        """Return a program with the same files, whose interpreter also has the native modules of a sandbox.

        They replace the program's own of the same names, as an installed package replaces a granted one.
        `memory` is the sandbox's limit, within which the result can start.

        Raises `LocalError` or `LimitError`.
        """
        from wetware.wasm.python.linked_interpreter import check_static_data, find_native_modules
        from wetware.wasm.python.resumed import ResumedProgram
        from wetware.wasm.python.unpacking import unpack

        async def link() -> Runner:
            await check_static_data(self.compiler, modules, memory)
            own: dict[str, bytes] = {}
            if any(name.endswith(b".so") for name, _ in program.files.encoded):
                saved = program.state.source if isinstance(program, ResumedProgram) else None
                source = self.source_of(program) if saved is None else await asyncio.to_thread(saved.read)
                own = await unpack(self.compiler, program.cid, source)
            return await self.interpreters.get_with_native_modules({**find_native_modules(own), **modules})

        # A session's turn is limited by CPU time, so that a busy node does not refuse a package.
        runner = await self.compiler.turns.run(link, sum(map(len, modules.values())), is_session=True)
        linked = self.with_runner(program, runner)
        linked.budget(memory)  # it raises if their tables do not fit
        return linked

    def with_runner(self, program: PythonProgram, runner: Runner) -> PythonProgram:
        """Return a program with the same files, on an interpreter with a sandbox's native modules."""
        # It gets its own cache of bytecode, because the modules' code runs in the process that fills that.
        return self._create_python_program(program.cid, program.size, program.files, runner)

    async def _load_python_program(
        self, cid: Cid, source: bytes, runner: Runner | None = None
    ) -> tuple[PythonProgram, int]:
        """Return a Python program, and the bytes that it counts for while it stays loaded."""
        from wetware.wasm.python.import_inputs import native_variables
        from wetware.wasm.python.linked_interpreter import find_native_modules, linked_bytes
        from wetware.wasm.python.preloading import IMPORTS_FILE, read_imports_file
        from wetware.wasm.python.program_files import ProgramFiles
        from wetware.wasm.python.unpacking import unpack, unpacked_bytes

        try:
            files = await unpack(self.compiler, cid, source)
            imports = read_imports_file(files.pop(IMPORTS_FILE, b""))
        except BundleError as error:
            raise NotRunnableError([error]) from None
        libraries, size = find_native_modules(files), max(len(source), unpacked_bytes(files))
        files.update(dict.fromkeys(libraries, b""))  # a process only needs to see that they exist
        if runner is None:
            try:
                runner = await self.interpreters.get_with_native_modules(libraries)
            except LocalError as error:
                raise NotRunnableError([error]) from None
        else:
            imports = b""
        encode = partial(ProgramFiles.of, files)
        encoded = await asyncio.to_thread(encode) if size > _MAX_INLINE_ENCODED_BYTES else encode()
        program = self._create_python_program(cid, len(source), self._files.setdefault(cid, encoded), runner)
        program.imports = program.pending_imports = imports
        if imports and libraries:
            scan = partial(native_variables, list(libraries.values()))
            program.native_variables = await self.compiler.call(scan, cache_as=cid)
        if libraries:
            size += linked_bytes(runner, sum(map(len, libraries.values())))
        return program, size

    def _create_python_program(
        self, cid: Cid, size: int, files: ProgramFiles, runner: Runner
    ) -> PythonProgram:
        from wetware.wasm.python.module_code import COMPILER_MAIN_SOURCE, ModuleBytecodeCache, code_cache_key
        from wetware.wasm.python.program import PythonProgram

        python = partial(PythonProgram, self._bytecode, runner)
        start, module_code = self.start_module_compiler, None
        if start is not None:
            compiling = python(
                Cid.of(COMPILER_MAIN_SOURCE),
                len(COMPILER_MAIN_SOURCE),
                {MAIN_FILE_NAME: COMPILER_MAIN_SOURCE},
            )
            cache, key = self.compiler.cache, code_cache_key(cid, runner.cid)
            module_code = partial(
                ModuleBytecodeCache, cache, key, partial(start, compiling), self._module_code
            )
        return python(cid, size, files, module_code)

    async def prepare_spawn(
        self,
        program: Program,
        spawner: Spawner | None,
        *,
        isolated: bool,
        env: Mapping[str, str] | None = None,
    ) -> WorkerCode | None:
        """Do the work that precedes a spawn. Return the program's code for workers if it is `isolated`.

        `spawner` is None for the node's own user. `env` has the process's environment variables.

        Raises:
            NotRunnableError: A module cannot be preloaded.
            LocalError, LimitError: See `WorkerCodeCache.get_or_compile`.
        """
        modules: ModuleBytecodeCache | None = getattr(program, "modules", None)
        if modules is not None:
            modules.spawner = spawner
        if isolated:
            compiling = self.worker_code_cache.get_or_compile(program)
            code = await (compiling if spawner is None else on_behalf_of(spawner.account, compiling))
            if getattr(program, "imports", b"") and self.run_alone is not None:
                home = str((env or {}).get("HOME", ""))  # so many modules read it that each has its own image
                return code.offering(
                    await self.start_images.get(cast("PythonProgram", program), code, spawner, home)
                )
            return code
        if getattr(program, "pending_imports", b"") and self.run_alone is not None:
            from wetware.wasm.python.preloading import PreloadedPrograms

            if self._preloading is None:
                self._preloading = PreloadedPrograms(self.run_alone, self.memory.allowed)
            try:
                await self._preloading.preload(cast("PythonProgram", program), spawner)
            except LocalError as error:
                raise NotRunnableError([error]) from None
        return None

    @property
    def start_images(self) -> StartImages:
        """The images with preloaded modules from which isolated processes start."""
        if self._start_images is None:
            from wetware.wasm.isolation.start_images import StartImages

            assert self.run_alone is not None
            self._start_images = StartImages(self.run_alone, self.memory, self.compiler.cache)
        return self._start_images

    def share(self, cid: Cid, size: int) -> None:
        """Let all accounts use one image of a trusted program. The largest such program stays loaded."""
        if size >= self._resident_size:
            self.resident, self._resident_size = cid, size
        self.start_images.share(cid)

    def forget_images(self, account: Hashable) -> None:
        """Drop the images with preloaded modules that were made for an account."""
        if self._start_images is not None:
            self._start_images.forget(account)

    @property
    def interpreters(self) -> Interpreters:
        """The interpreters of Python programs."""
        if self._interpreters is None:
            from wetware.wasm.python.interpreters import Interpreters

            self._interpreters = Interpreters(
                self._engine, self.compiler, self._evict_programs_of_interpreter
            )
        return self._interpreters

    @property
    def commands(self) -> CommandLoader:
        """The loader of the core modules that run as subprocesses in sandboxes."""
        if self._commands is None:
            from wetware.wasm.posix.command_loader import CommandLoader

            self._commands = CommandLoader(self._engine, self.compiler)
        return self._commands

    def loaded_command(self, path: Path) -> Program | None:
        """Return a program of the shell package if it is loaded. Unlike `commands`, this is thread-safe."""
        return None if self._commands is None else self._commands.loaded(path)

    def _evict_programs_of_interpreter(self, runner: Runner) -> None:
        """Evict the programs that use a replaced interpreter, so that they are reloaded from their bytes."""
        for cid, program in list(self._programs.items()):
            if getattr(program, "runner", None) is runner:
                self._evict(cid)

    def _create_core_program(self, cid: Cid, size: int, info: CoreModuleSummary, module: Module) -> Program:
        budget = partial(memory_budget, info.memories, info.tables, instances=info.instance_bytes)
        program = CoreModuleProgram(
            self._engine, self._linkage, self._bytecode, module, cid, size, info.properties, budget
        )
        program.maps = memory_map_count(len(info.memories))
        return program

    @property
    def worker_code_cache(self) -> WorkerCodeCache:
        """The cache of programs that were compiled for isolated worker processes."""
        if self._worker_codes is None:
            from wetware.wasm.isolation.code import WorkerCodeCache

            self._worker_codes = WorkerCodeCache(
                self.compiler, self._bytecode, lambda: self.commands, self.memory
            )
        return self._worker_codes

    def _evict_idle_programs(self) -> None:
        allowed = MAX_IDLE_PROGRAM_BYTES + (self._charged_bytes.get(self.resident, 0) if self.resident else 0)
        for cid in list(self._programs)[:-1]:
            if len(self._programs) <= MAX_IDLE_PROGRAMS and self._loaded_bytes <= allowed:
                break
            if cid != self.resident:
                self._evict(cid)

    def _evict(self, cid: Cid) -> None:
        self._loaded_bytes -= self._charged_bytes.pop(cid)
        self._programs.pop(cid).mark_evicted()  # its native code is freed with the last reference

    async def close(self) -> None:
        """Drop every program, and cancel the loads in progress."""
        await self._loads.close()
        for code in list(self._module_code):
            await code.close()
        if self._start_images is not None:
            self._start_images.close()
        if self._worker_codes is not None:
            await self._worker_codes.close()
        if self._commands is not None:
            await self._commands.close()
        await self.compiler.close()
        if self._interpreters is not None:
            await self._interpreters.close()
        for program in self._programs.values():
            program.mark_evicted()
        self._programs.clear()


def _kept_bytes(source: bytes, native_bytes: int) -> int:
    """Return the bytes that a module or component counts for while it stays loaded."""
    # Native code includes images of memories and tables, which a tiny program can make huge.
    return max(len(source), native_bytes - _ORDINARY_CODE_GROWTH * len(source))


async def _cid_of(source: bytes, compiler: Compiler) -> Cid:
    return (
        await compiler.turns.to_thread(partial(Cid.of, source)) if len(source) > 1 << 20 else Cid.of(source)
    )


async def program_bytes(source: Source, compiler: Compiler | None = None) -> bytes:
    """Return the bytes that a program's CID is computed from, for a binary, Python or text source.

    A node passes its `compiler`, which converts long texts. A client converts its own programs itself.

    Raises:
        NotFoundError: The file does not exist.
        NotRunnableError: The text is not a module, the folder is not a program, or the path is not a regular
            file.
        LimitError: It is larger than a node accepts.
    """
    if not isinstance(source, bytes):
        path = os.fspath(source)
        python = stat.S_ISDIR(_stat(path).st_mode) or path.endswith(".py")
        source = await asyncio.to_thread(_bundle_python_program if python else _read_program_file, path)
    source = to_utf8(source)
    if kind_of(source) is ModuleKind.TEXT:
        try:
            call = partial(assemble_text, source)
            if compiler is None:
                return await asyncio.to_thread(call)
            if len(source) <= MAX_INLINE_TEXT_BYTES:
                return await compiler.turns.to_thread(call)
            cid = await _cid_of(source, compiler)
            return await compiler.turns.run(lambda: compiler.call(call, cache_as=cid), len(source))
        except (InvalidModuleError, NotTextError) as error:
            raise NotRunnableError([error]) from None
    return source


def _stat(path: str) -> os.stat_result:
    try:
        return os.stat(path)  # noqa: PTH116 - on the path of every spawn by name
    except FileNotFoundError, NotADirectoryError:
        raise NotFoundError(f"there is no file {path}") from None
    except OSError as error:
        raise UnreadableError(path, error) from None


def _file_cache_key(path: str, found: os.stat_result) -> tuple[str, int, int, int, int, int]:
    """Return a cache key for a file, based on its metadata.

    The key changes when the content changes, except possibly for a file that was modified moments ago.
    """
    return path, found.st_mtime_ns, found.st_ctime_ns, found.st_size, found.st_dev, found.st_ino


def _bundle_python_program(path: str) -> bytes:
    try:
        return bundle(path)
    except BundleError as error:
        raise NotRunnableError([error]) from None


def _read_program_file(path: str) -> bytes:
    try:
        if not Path(path).is_file():
            raise LocalError(f"{path} is not a regular file")
        size = Path(path).stat().st_size
        if size > DEFAULT_MAX_MODULE_BYTES:
            raise ModuleTooLargeError(
                f"{path} has {size} bytes; this node accepts at most {DEFAULT_MAX_MODULE_BYTES}",
                limit="module-bytes",
                used=size,
                allowed=DEFAULT_MAX_MODULE_BYTES,
            )
        with open(path, "rb", opener=open_host_path) as file:
            return file.read()
    except LocalError as error:
        raise NotRunnableError([error]) from None
    except FileNotFoundError, NotADirectoryError:  # removed since `_stat`
        raise NotFoundError(f"there is no file {path}") from None
    except OSError as error:
        raise UnreadableError(path, error) from None
