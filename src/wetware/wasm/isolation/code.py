"""Native code compiled for workers, in files that stay open across spawns."""

from __future__ import annotations

import asyncio
import contextlib
import copy
import logging
import os
import pickle
from collections import Counter, OrderedDict
from dataclasses import replace
from functools import partial
from typing import IO, TYPE_CHECKING, Final, NamedTuple, cast
from weakref import WeakSet, WeakValueDictionary, finalize

from wetware.base.uninterrupted import shield, uninterrupted
from wetware.errors import LocalError, WetwareError
from wetware.wasm.compiling.shared_loads import SharedLoads
from wetware.wasm.compiling.turns import from_elsewhere
from wetware.wasm.core_module.program import CoreModuleProgram
from wetware.wasm.isolation.recipes import (
    ComponentRecipe,
    CoreModuleRecipe,
    InstalledModulesRecipe,
    InterpreterRecipe,
    PreloaderRecipe,
    PythonRecipe,
    ResumedProgramRecipe,
)
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.runtime.engine import Engine, Module

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Sequence

    from wetware.wasm.binary.cid import Cid
    from wetware.wasm.compiling.compiler import Compiler
    from wetware.wasm.isolation.image_transfer import StartImage
    from wetware.wasm.isolation.recipes import Recipe
    from wetware.wasm.limits import Limits
    from wetware.wasm.memory.memory_image import MemoryImage
    from wetware.wasm.memory.node_memory import NodeMemory
    from wetware.wasm.posix.command_loader import CommandLoader
    from wetware.wasm.posix.command_program import CommandRecipe
    from wetware.wasm.python.import_inputs import ImportInputs
    from wetware.wasm.python.module_code import ModuleBytecodeCache
    from wetware.wasm.python.program import PythonProgram
    from wetware.wasm.python.resumed import ProcessSnapshot
    from wetware.wasm.python.runner import Runner
    from wetware.wasm.runtime.bytecode import BytecodeCache
    from wetware.wasm.runtime.engine import Component
    from wetware.wasm.runtime.program import Program
    from wetware.wasm.runtime.wasi_setup import WasiSetup

__all__ = ["WorkerCode", "WorkerCodeCache", "charge_until_freed", "code_for_preloader"]

_log = logging.getLogger(__name__)

MAX_OPEN_PROGRAMS: Final = 64
"""The maximum number of programs whose code files stay open."""
MAX_KEPT_SOURCE_BYTES: Final = 256 << 20
"""The maximum total size of those programs' Python files, which stay in memory as sealed files."""
_MAX_INTERFACES_BYTES: Final = 64 << 10
_FREE_SOURCE_BYTES: Final = 1 << 20
MAX_BACKGROUND_COMPILATIONS: Final = 4
"""The maximum number of interpreters that wait to be compiled. Each holds tens of megabytes meanwhile."""
MIN_SHARED_PAGE_BYTES: Final = 8 << 20
"""The size from which a snapshot's file of pages goes to workers as it is. Smaller ones can hold pages of
other sessions (`shared_pages.py`), so their visible pages are copied."""
MAX_SHARED_PAGE_FILES: Final = 4


class _FileOf(NamedTuple):
    """A descriptor that its owner keeps open."""

    owner: WorkerCode
    descriptor: int


class WorkerCode:
    """A program's native code, compiled for isolated worker processes.

    Args:
        file: The file with the code.
        recipe: A function that takes a memory limit, and returns the information that a worker needs to
            rebuild the program.
        image: The program's initial memory image; None for zeroed memory.
        modules: The code files of the core modules that the program imports.
        borrowed: Further descriptors, which many programs share, and which this object does not close.

    Attributes:
        files: The descriptors of the code, image and modules, open for this object's lifetime.
        attachments: The files that follow them: a Python program's sealed files, then those of its memory.
        key: Equal for two objects only if a worker would build the same program from them.
        start: The image with preloaded modules from which the process starts, if `for_run` has chosen one.
        source_bytes: The size of a Python program's files.
        interpreter: The recipe for `files` if they are a Python interpreter, else None.
        standard_interpreter: The same if that is the node's standard interpreter, else None.
        loads_late: Whether its worker may load further code while it runs (`host/installed_code.py`).
    """

    __slots__ = (
        *("_borrowed", "_offered", "_owner", "attachments", "files", "key", "recipe", "source_bytes"),
        *("__weakref__", "interpreter", "loads_late", "standard_interpreter", "start"),
    )

    def __init__(
        self,
        file: IO[bytes],
        recipe: Callable[[int], Recipe],
        image: MemoryImage | None = None,
        modules: Sequence[IO[bytes]] = (),
        borrowed: Sequence[int] = (),
    ) -> None:
        self._borrowed = borrowed
        self._owner: WorkerCode | None = None
        with file:
            self.files = [os.dup(file.fileno())]
        if image is not None:
            self.files.append(os.dup(image.fileno()))
        for module in modules:
            with module:
                self.files.append(os.dup(module.fileno()))
        self.files += borrowed
        self.recipe = recipe
        self.attachments: tuple[OwnedFile | _FileOf, ...] = ()
        self.key: Hashable = object()
        self.start: StartImage | None = None
        self._offered: StartImage | None = None
        self.source_bytes, self.loads_late = 0, False
        self.interpreter: InterpreterRecipe | None = None
        self.standard_interpreter: InterpreterRecipe | None = None

    @property
    def descriptors(self) -> list[int]:
        """The descriptors that go to a worker with the recipe."""
        return [*self.files, *(each.descriptor for each in self.attachments)]

    def with_recipe(self, recipe: Callable[[int], Recipe], *more: OwnedFile | _FileOf) -> WorkerCode:
        """Return a copy for another program that has the same native code and is described by `recipe`.

        The copy shares this object's file descriptors, because there can be hundreds of them. It has
        the attachments `more` in addition.
        """
        other = copy.copy(self)
        other._owner, other.recipe = self, recipe  # noqa: SLF001 - the same class
        other.attachments, other.key = (*self.attachments, *more), object()
        return other

    def offering(self, image: StartImage | None) -> WorkerCode:
        """Return a copy whose processes start from an image with preloaded modules, if it suits them."""
        other = self.with_recipe(self.recipe)
        other.key, other._offered = self.key, image  # noqa: SLF001 - the same class
        return other

    def loading_late(self) -> WorkerCode:
        """Return a copy with `loads_late`. No idle worker has its key."""
        other = self.with_recipe(self.recipe)
        if self._offered is not None:  # `for_run` continues with the owner
            assert self._owner is not None
            other._owner = self._owner.loading_late()  # noqa: SLF001 - the same class
        other.loads_late = True
        return other

    def with_interpreter_for_commands(self, other: WorkerCode) -> WorkerCode:
        """Return a copy of a resumed program's code, whose commands use the interpreter of `other`."""
        assert other.interpreter is not None
        recipe = InstalledModulesRecipe(self.recipe(0), other.interpreter)
        files = other.files[: 2 + len(other.interpreter.modules)]
        return self.with_recipe(lambda _memory: recipe, *(_FileOf(other, each) for each in files))

    def for_run(self, program: Program, limits: Limits, wasi: WasiSetup | None) -> WorkerCode:
        """Return the code for one process. It has the offered image if that suits the process."""
        if (image := self._offered) is None:
            return self
        from wetware.wasm.python.program import PRELOADED_PROCESS_NAME

        assert self._owner is not None
        if (
            wasi is None
            or cast("PythonProgram", program).name_for(wasi.arguments) != PRELOADED_PROCESS_NAME
            or not program.budget(limits.memory).fits_preloaded_image(image.size)
            or not image.inputs.match_setup(wasi)
        ):
            return self._owner
        other = _with_start_image(self._owner, image, image.inputs)
        other.key, other.start = (self.key, image), image
        return other

    def __del__(self, close: Callable[[int], None] = os.close) -> None:
        for descriptor in self.files if self._owner is None else ():
            if descriptor not in self._borrowed:
                close(descriptor)


class WorkerCodeCache:
    """Compiles programs for workers, and caches the results.

    Args:
        compiler: The node's compiler.
        bytecode: The cache that holds the sources of the node's programs.
        commands: Returns the loader of the shell package's programs.
        memory: The node's memory, which is charged for sealed files that processes keep beyond the cache.
    """

    def __init__(
        self,
        compiler: Compiler,
        bytecode: BytecodeCache,
        commands: Callable[[], CommandLoader],
        memory: NodeMemory,
    ) -> None:
        self._memory = memory
        self._sealed: WeakValueDictionary[Cid, OwnedFile] = WeakValueDictionary()
        self._charged: WeakSet[OwnedFile] = WeakSet()
        self._commands = commands
        self._shell: asyncio.Task[dict[bytes, IO[bytes]]] | None = None
        self._interpreted: tuple[Engine, CommandLoader] | None = None
        self._compiler = compiler
        self._bytecode = bytecode
        self._code_by_cid: OrderedDict[tuple[Cid, Cid | None], WorkerCode] = OrderedDict()
        self._compilations: SharedLoads[WorkerCode] = SharedLoads()
        self._background_compilations: dict[Cid, asyncio.Task[None]] = {}
        self._compiler_files: OwnedFile | None = None

    async def get_or_compile(self, program: Program) -> WorkerCode:
        """Return a program's code for workers, compiling it if necessary.

        Raises:
            LocalError: Workers cannot run this kind of program, or its source is no longer cached.
            LimitError: Compilation exceeded its limits.
        """
        state: ProcessSnapshot | None = getattr(program, "state", None)  # set on a `ResumedProgram`
        if state is not None:
            return await asyncio.to_thread(
                _code_for_snapshot, await self.get_or_compile(state.program), state
            )
        key = _cache_key(program)
        made = self._code_by_cid.get(key)
        if made is not None:
            self._code_by_cid.move_to_end(key)
        else:
            with self._compilations.join(key, lambda: self._compile_and_cache(program)) as task:
                try:
                    made = await shield(task)
                finally:
                    del task  # its error refers to this frame
        # Also for cached code: a reloaded program is a new object, whose compiler would run in the node.
        modules: ModuleBytecodeCache | None = getattr(program, "modules", None)
        if modules is not None and (modules.isolated is None or modules.isolated.files is not made.files):
            modules.isolated = self._code_for_module_compiler(made)
        return made

    def _code_for_module_compiler(self, code: WorkerCode) -> WorkerCode:
        """Return the code of the process that compiles a Python program's modules."""
        from wetware.wasm.isolation.sealed_files import seal_files
        from wetware.wasm.python.bundle import MAIN_FILE_NAME
        from wetware.wasm.python.module_code import COMPILER_MAIN_SOURCE

        if self._compiler_files is None:
            self._compiler_files = seal_files([(MAIN_FILE_NAME.encode(), COMPILER_MAIN_SOURCE)])
        # A loaded program keeps the result, so that must not keep the program's sealed files.
        interpreter = code._owner  # noqa: SLF001 - of this module
        assert interpreter is not None
        return interpreter.with_recipe(code.recipe, self._compiler_files)

    async def compile_to_bytecode(self, source: bytes) -> tuple[CommandRecipe, bytes]:
        """Compile a sandbox's WASI program for a confined worker. See `CommandLoader.load`."""
        from wetware.wasm.posix.command_loader import CommandLoader

        if self._interpreted is None:
            engine = Engine(interpreted=True)
            self._interpreted = engine, CommandLoader(engine, self._compiler)
        program = await self._interpreted[1].load(source)
        return program.recipe, await asyncio.to_thread(program.module.serialize)

    async def _compile_and_cache(self, program: Program) -> WorkerCode:
        made = await (
            self._core_module_worker_code(program)
            if isinstance(program, CoreModuleProgram)
            else uninterrupted(self._component_worker_code(program))  # it only opens files, which would leak
        )
        self._code_by_cid[_cache_key(program)] = made
        kept = self._code_by_cid.items()
        while len(kept) > MAX_OPEN_PROGRAMS or (
            # All interpreters of a program share its sealed files.
            len(kept) > 1
            and sum({cid: code.source_bytes for (cid, _), code in kept}.values()) > MAX_KEPT_SOURCE_BYTES
        ):
            self._evict_oldest()
        return made

    def _evict_oldest(self) -> None:
        key = next(iter(self._code_by_cid))
        size = self._code_by_cid.pop(key).source_bytes
        if size <= _FREE_SOURCE_BYTES or any(cid == key[0] for cid, _ in self._code_by_cid):
            return
        # If the sealed files still exist, processes keep them beyond this cache's bound.
        if (sealed := self._sealed.get(key[0])) is not None and sealed not in self._charged:
            self._charged.add(sealed)
            charge_until_freed(self._memory, sealed, size)

    async def _core_module_worker_code(self, program: CoreModuleProgram) -> WorkerCode:
        source = self._bytecode.get(program.cid)
        if source is None:
            raise LocalError("the source of this program is no longer cached; load it again")
        file = await self._compiler.compile_for_workers(program.cid, source)
        needs, budget = program.needs, program.budget
        return WorkerCode(file, lambda memory: CoreModuleRecipe(needs, budget(memory)))

    async def _component_worker_code(self, program: Program) -> WorkerCode:
        from wetware.wasm.component.program import ComponentProgram
        from wetware.wasm.isolation.sealed_files import seal_files
        from wetware.wasm.isolation.shell_code import shell_programs
        from wetware.wasm.python.program import PythonProgram
        from wetware.wasm.python.runner import is_standard

        command = program.engine.command
        if isinstance(program, PythonProgram):
            if (sealed := self._sealed.get(program.cid)) is None:
                sealed = self._sealed[program.cid] = await asyncio.to_thread(
                    seal_files, program.files.encoded
                )
            runner = program.runner
            codes: list[tuple[Cid, Component | Module]] = [(runner.parts.code, runner.component)]
            codes += [(runner.parts.modules[name], module) for name, module in runner.modules.items()]
            files = await self._open_cached_worker_code(codes, program.engine)
            worker = bool(files)
            if not files:
                files = [
                    await self._compiler.cached_native_code(cid, code, program.engine) for cid, code in codes
                ]
                self._compile_in_background(runner)
            self._shell = self._shell or asyncio.create_task(shell_programs(self._compiler, self._commands))
            shell = await self._shell
            file, *modules = files
            image = runner.parts.image
            parts = runner.cid.binary, runner.parts.memories, runner.parts.tables, runner.parts.landmarks
            interpreter = InterpreterRecipe(
                *parts, worker, tuple(runner.modules), command, runner.parts.instance_bytes, tuple(shell)
            )
            # A saved session's interpreter can have huge names, which would be copied for each process.
            if len(interfaces := pickle.dumps(runner.interfaces)) <= _MAX_INTERFACES_BYTES:
                interpreter = replace(interpreter, interfaces=interfaces)
            python = PythonRecipe(interpreter)
            made = WorkerCode(
                file, lambda _memory: python, image, modules, [each.fileno() for each in shell.values()]
            ).with_recipe(lambda _memory: python, sealed)
            made.interpreter = interpreter
            made.source_bytes = sum(len(name) + len(content) for name, content in program.files.encoded)
            if is_standard(runner):
                made.standard_interpreter = interpreter
            return made
        if isinstance(program, ComponentProgram):
            file = await self._compiler.cached_native_code(program.cid, program.component, program.engine)
            recipe = ComponentRecipe(program.info, command)
            return WorkerCode(file, lambda _memory: recipe)
        raise LocalError("this kind of program does not support process isolation")

    async def _open_cached_worker_code(
        self, codes: Sequence[tuple[Cid, Component | Module]], engine: Engine
    ) -> list[IO[bytes]]:
        """Open the installed or cached worker code of each module. Return an empty list if any is missing."""
        from wetware.wasm.python.runner import packaged_worker_code

        files: list[IO[bytes]] = []
        for cid, code in codes:
            core = isinstance(code, Module)
            path = packaged_worker_code(cid, core=core, interpreted=engine.interpreted)
            file = path.open("rb") if path else await self._compiler.open_cached_worker_code(cid, core=core)
            if file is None:
                for other in files:
                    other.close()
                return []
            files.append(file)
        return files

    def _compile_in_background(self, runner: Runner) -> None:
        """Compile an interpreter for workers in the background, for use by later processes."""
        from wetware.wasm.python.interpreters import RECOMPILE_DELAY_SECONDS
        from wetware.wasm.python.runner import is_standard

        cid = runner.parts.code
        if self._compiler.cache is None or cid in self._background_compilations:
            return
        pending = sum(not task.done() for task in self._background_compilations.values())
        if pending >= MAX_BACKGROUND_COMPILATIONS and not is_standard(runner):
            return  # each one that finishes empties the cache, so a later spawn tries again

        async def compile_() -> None:
            if is_standard(runner):
                from_elsewhere.set(False)  # this task compiles our own code, whichever account spawned first
            await asyncio.sleep(RECOMPILE_DELAY_SECONDS)  # a short program would drop the work at its exit
            if not await self._compile_interpreter(runner, background=True):
                del self._background_compilations[cid]  # each session that links a module has another one

        self._background_compilations[cid] = asyncio.ensure_future(compile_())

    async def finish_compilation(self, program: Program) -> None:
        """Compile a Python program's interpreter now, at the normal priority, unless its code is cached."""
        recipe, runner = (await self.get_or_compile(program)).interpreter, getattr(program, "runner", None)
        if recipe is None or recipe.worker or runner is None or self._compiler.cache is None:
            return
        if task := self._background_compilations.pop(runner.parts.code, None):
            task.cancel()
        self._code_by_cid.clear()  # if the caller gives up, the next spawn schedules the compilation again
        await self._compile_interpreter(runner, background=False)

    async def _compile_interpreter(self, runner: Runner, *, background: bool) -> bool:
        """Cache an interpreter's code for workers. Return False if the interpreter is not on disk."""
        from wetware.wasm.python.runner import cached_compilation_units, packaged_worker_code

        compile_ = partial(self._compiler.cache_worker_code, background=background)
        try:
            async with cached_compilation_units(runner.cid, self._compiler) as units:
                if units is None:
                    return False
                await compile_(runner.parts.code, units.component)
                for name, module in units.modules.items():
                    cid, interpreted = runner.parts.modules[name], runner.linkage.engine.interpreted
                    # An interpreter with native modules shares the standard one's largest module.
                    if not packaged_worker_code(cid, core=True, interpreted=interpreted):
                        await compile_(cid, module, core=True)
            self._code_by_cid.clear()
        except (WetwareError, OSError) as error:
            _log.warning("isolated Python programs run on the node's code, which is slower: %s", error)
        return True

    async def close(self) -> None:
        """Cancel every compilation."""
        await self._compilations.close()  # first, because these start the others
        making = list(self._background_compilations.values())
        for future in making:
            future.cancel()
        await asyncio.gather(*making, return_exceptions=True)
        for file in (await self._shell).values() if self._shell and not self._shell.cancelled() else ():
            file.close()
        if self._interpreted is not None:
            await self._interpreted[1].close()
            self._interpreted[0].close()
        self._code_by_cid.clear()


def charge_until_freed(memory: NodeMemory, holder: object, count: int) -> None:
    """Charge the node for memory that is in use for as long as `holder` exists."""
    loop = asyncio.get_running_loop()

    def release() -> None:
        with contextlib.suppress(RuntimeError):  # the node has ended
            loop.call_soon_threadsafe(memory.release, count)  # a finalizer must not take its lock

    memory.force((), count)
    finalize(holder, release).atexit = False


def _cache_key(program: Program) -> tuple[Cid, Cid | None]:
    """Return the CIDs of a program and of its interpreter, if it has one.

    A saved session brings its own interpreter for a program that other accounts run too. With the program's
    CID alone as the key, their isolated processes would run on that interpreter.
    """
    runner: Runner | None = getattr(program, "runner", None)
    return program.cid, None if runner is None else runner.cid


def _python_recipe(code: WorkerCode) -> PythonRecipe:
    return cast("PythonRecipe", code.recipe(0))  # it does not depend on the memory limit


def _with_start_image(code: WorkerCode, image: OwnedFile, inputs: ImportInputs) -> WorkerCode:
    recipe = replace(_python_recipe(code), start=inputs)
    return code.with_recipe(lambda _memory: recipe, image)


def code_for_preloader(code: WorkerCode, imports: bytes, home: str, file: OwnedFile) -> WorkerCode:
    """Return the code of the process that imports a program's modules, and writes its memory to `file`."""
    recipe = PreloaderRecipe(_python_recipe(code), imports, home)
    return code.with_recipe(lambda _memory: recipe, file)


def _code_for_snapshot(code: WorkerCode, state: ProcessSnapshot) -> WorkerCode:
    """Return a program's code for processes that resume from a snapshot. Call it in a thread."""
    from wetware.wasm.python.import_inputs import UNKNOWN_INPUTS

    image, sizes = state.image, Counter["OwnedFile"]()
    if image.file is not state.program.runner.parts.image.file:  # for its Python subprocesses
        code = _with_start_image(code, image.file, getattr(image.file, "inputs", UNKNOWN_INPUTS))
    for run in image.runs:
        sizes[run.file] += run.size
    large = {file for file, size in sizes.most_common(MAX_SHARED_PAGE_FILES) if size >= MIN_SHARED_PAGE_BYTES}
    runs = image.with_copied_files(sizes.keys() - large).runs
    numbers = {file: number for number, file in enumerate({run.file for run in runs})}
    placed = [(run.begin, run.size, numbers[run.file], run.offset) for run in runs]
    recipe = ResumedProgramRecipe(
        _python_recipe(code), len(numbers), placed, image.size, state.name, state.clock, state.cpu_ns
    )
    return code.with_recipe(lambda _memory: recipe, image.file, *numbers)
