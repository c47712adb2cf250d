"""Native code compiled for workers, in files that stay open across spawns."""

from __future__ import annotations

import asyncio
import copy
import logging
import os
import pickle
from collections import OrderedDict
from dataclasses import replace
from typing import IO, TYPE_CHECKING, Any, Final, cast

from wetware.base.uninterrupted import uninterrupted
from wetware.errors import LocalError, WetwareError
from wetware.wasm.engine import Engine, Module
from wetware.wasm.isolation.recipes import (
    ComponentRecipe,
    CoreModuleRecipe,
    InterpreterRecipe,
    PythonRecipe,
    ResumedProgramRecipe,
)
from wetware.wasm.loading.shared_loads import SharedLoads
from wetware.wasm.loading.turns import from_elsewhere
from wetware.wasm.memory_image import MemoryImage
from wetware.wasm.program import CoreModuleProgram

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from wetware.wasm.engine import Component
    from wetware.wasm.isolation.recipes import Recipe
    from wetware.wasm.loading.bytecode import BytecodeCache
    from wetware.wasm.loading.cid import Cid
    from wetware.wasm.loading.compiler import Compiler
    from wetware.wasm.posix.command_loader import CommandLoader
    from wetware.wasm.posix.command_program import CommandRecipe
    from wetware.wasm.program import Program
    from wetware.wasm.python.module_code import ModuleBytecodeCache
    from wetware.wasm.python.resumed import ProcessSnapshot
    from wetware.wasm.python.runner import Runner

__all__ = ["WorkerCode", "WorkerCodeCache"]

_log = logging.getLogger(__name__)

MAX_OPEN_PROGRAMS: Final = 64
"""The maximum number of programs whose code files stay open."""
MAX_KEPT_SOURCE_BYTES: Final = 256 << 20
"""The maximum total size of those programs' Python files, which stay in memory with the code."""
MAX_BACKGROUND_COMPILATIONS: Final = 4
"""The maximum number of interpreters that wait to be compiled. Each holds tens of megabytes meanwhile."""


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
        source_bytes: The size of the Python files that `recipe` holds.
        standard_interpreter: The recipe for `files` if they are the node's standard interpreter, else None.
    """

    __slots__ = ("_borrowed", "_owner", "files", "recipe", "source_bytes", "standard_interpreter")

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
        self.source_bytes = 0
        self.standard_interpreter: InterpreterRecipe | None = None

    def with_recipe(self, recipe: Callable[[int], Recipe]) -> WorkerCode:
        """Return a copy for another program that has the same native code and is described by `recipe`.

        The copy shares this object's file descriptors, because there can be hundreds of them.
        """
        other = copy.copy(self)
        other._owner, other.recipe = self, recipe  # noqa: SLF001 - the same class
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
    """

    def __init__(
        self, compiler: Compiler, bytecode: BytecodeCache, commands: Callable[[], CommandLoader]
    ) -> None:
        self._commands = commands
        self._shell: asyncio.Task[dict[bytes, IO[bytes]]] | None = None
        self._interpreted: tuple[Engine, CommandLoader] | None = None
        self._compiler = compiler
        self._bytecode = bytecode
        self._code_by_cid: OrderedDict[tuple[Cid, Cid | None], WorkerCode] = OrderedDict()
        self._compilations: SharedLoads[WorkerCode] = SharedLoads()
        self._background_compilations: dict[Cid, asyncio.Task[None]] = {}
        self._standard_cid: Cid | None = None

    async def get_or_compile(self, program: Program) -> WorkerCode:
        """Return a program's code for workers, compiling it if necessary.

        Raises:
            LocalError: Workers cannot run this kind of program, or its source is no longer cached.
            LimitError: Compilation exceeded its limits.
        """
        state: ProcessSnapshot | None = getattr(program, "state", None)  # set on a `ResumedProgram`
        if state is not None:
            return _code_for_snapshot(await self.get_or_compile(state.program), state)
        key = _cache_key(program)
        made = self._code_by_cid.get(key)
        if made is not None:
            self._code_by_cid.move_to_end(key)
        else:
            with self._compilations.join(key, lambda: self._compile_and_cache(program)) as task:
                try:
                    made = await asyncio.shield(task)
                finally:
                    del task  # its error refers to this frame
        # Also for cached code: a reloaded program is a new object, whose compiler would run in the node.
        modules: ModuleBytecodeCache | None = getattr(program, "modules", None)
        if modules is not None and (modules.isolated is None or modules.isolated.files is not made.files):
            modules.isolated = _code_for_module_compiler(made)
        return made

    async def compile_to_bytecode(self, source: bytes) -> tuple[CommandRecipe, bytes]:
        """Compile a sandbox's WASI program for a confined worker. See `CommandLoader.load`."""
        from wetware.wasm.posix.command_loader import CommandLoader

        if self._interpreted is None:
            engine = Engine(interpreted=True)
            self._interpreted = engine, CommandLoader(engine, self._compiler)
        program = await self._interpreted[1].load(source)
        return program.recipe, await asyncio.to_thread(program.module.serialize)

    async def _shell_programs(self) -> dict[bytes, IO[bytes]]:
        """Return the recipes and code of the shell package, which a confined worker could not load."""
        from wetware.wasm.python.command_files import shell_commands

        found = {}
        for path in sorted(set(shell_commands().values())):
            try:
                recipe, file = await self._commands().for_worker(path)
            except (WetwareError, OSError) as error:  # Python programs still run
                _log.warning("isolated processes cannot run %s: %s", path.name, error)
            else:
                found[pickle.dumps((path.name, recipe))] = file
        return found

    async def _compile_and_cache(self, program: Program) -> WorkerCode:
        made = await (
            self._core_module_worker_code(program)
            if isinstance(program, CoreModuleProgram)
            else uninterrupted(self._component_worker_code(program))  # it only opens files, which would leak
        )
        self._code_by_cid[_cache_key(program)] = made
        kept = self._code_by_cid.values()
        while len(kept) > MAX_OPEN_PROGRAMS or (
            len(kept) > 1 and sum(code.source_bytes for code in kept) > MAX_KEPT_SOURCE_BYTES
        ):
            self._code_by_cid.popitem(last=False)
        return made

    async def _core_module_worker_code(self, program: CoreModuleProgram) -> WorkerCode:
        source = self._bytecode.get(program.cid)
        if source is None:
            raise LocalError("the source of this program is no longer cached; load it again")
        file = await self._compiler.compile_for_workers(program.cid, source)
        needs, budget = program.needs, program.budget
        return WorkerCode(file, lambda memory: CoreModuleRecipe(needs, budget(memory)))

    async def _component_worker_code(self, program: Program) -> WorkerCode:
        from wetware.wasm.component.program import ComponentProgram
        from wetware.wasm.python.program import PythonProgram
        from wetware.wasm.python.runner import cid_of, sources

        command = program.engine.command
        if isinstance(program, PythonProgram):
            if self._standard_cid is None:
                self._standard_cid = await asyncio.to_thread(lambda: cid_of(sources()))
            runner = program.runner
            codes: dict[Cid, Component | Module] = {runner.parts.code: runner.component}
            codes |= {runner.parts.modules[name]: module for name, module in runner.modules.items()}
            files = await self._open_cached_worker_code(codes)
            worker = bool(files)
            if not files:
                files = [
                    await self._compiler.cached_native_code(cid, code, program.engine)
                    for cid, code in codes.items()
                ]
                self._compile_in_background(runner)
            self._shell = self._shell or asyncio.create_task(self._shell_programs())
            shell = await self._shell
            file, *modules = files
            image = runner.parts.image
            parts = runner.cid.binary, runner.parts.memories, runner.parts.tables, runner.parts.landmarks
            interpreter = InterpreterRecipe(
                *parts, worker, tuple(runner.modules), command, runner.parts.instance_bytes, tuple(shell)
            )
            python = PythonRecipe(interpreter, program.encoded)
            made = WorkerCode(
                file, lambda _memory: python, image, modules, [each.fileno() for each in shell.values()]
            )
            made.source_bytes = sum(len(name) + len(content) for name, content in program.encoded)
            if runner.cid == self._standard_cid:  # a hash, which an interpreter from a user cannot match
                made.standard_interpreter = interpreter
            return made
        if isinstance(program, ComponentProgram):
            file = await self._compiler.cached_native_code(program.cid, program.component, program.engine)
            recipe = ComponentRecipe(program.info, command)
            return WorkerCode(file, lambda _memory: recipe)
        raise LocalError("this kind of program does not support process isolation")

    async def _open_cached_worker_code(self, codes: Mapping[Cid, Component | Module]) -> list[IO[bytes]]:
        """Open the cached worker code of each module. Return an empty list if any module is not cached."""
        files: list[IO[bytes]] = []
        for cid, code in codes.items():
            file = await self._compiler.open_cached_worker_code(cid, core=isinstance(code, Module))
            if file is None:
                for other in files:
                    other.close()
                return []
            files.append(file)
        return files

    def _compile_in_background(self, runner: Runner) -> None:
        """Compile an interpreter for workers in the background, for use by later processes."""
        from wetware.wasm.python.runner import cached_compilation_units

        cid = runner.parts.code
        if self._compiler.cache is None or cid in self._background_compilations:
            return
        pending = sum(not task.done() for task in self._background_compilations.values())
        if pending >= MAX_BACKGROUND_COMPILATIONS and runner.cid != self._standard_cid:
            return  # each one that finishes empties the cache, so a later spawn tries again

        async def compile_() -> None:
            if runner.cid == self._standard_cid:
                from_elsewhere.set(False)  # this task compiles our own code, whichever account spawned first
            try:
                async with cached_compilation_units(runner.cid, self._compiler) as units:
                    if units is not None:
                        await self._compiler.cache_worker_code(cid, units.component)
                        for name, module in units.modules.items():
                            await self._compiler.cache_worker_code(
                                runner.parts.modules[name], module, core=True
                            )
                self._code_by_cid.clear()
            except (WetwareError, OSError) as error:
                _log.warning("isolated Python programs run on the node's code, which is slower: %s", error)

        self._background_compilations[cid] = asyncio.ensure_future(compile_())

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


def _cache_key(program: Program) -> tuple[Cid, Cid | None]:
    """Return the CIDs of a program and of its interpreter, if it has one.

    A saved session brings its own interpreter for a program that other accounts run too. With the program's
    CID alone as the key, their isolated processes would run on that interpreter.
    """
    runner: Runner | None = getattr(program, "runner", None)
    return program.cid, None if runner is None else runner.cid


def _code_for_module_compiler(code: WorkerCode) -> WorkerCode:
    """Return the code of the process that compiles a Python program's modules."""
    from wetware.wasm.python.bundle import MAIN_FILE_NAME
    from wetware.wasm.python.module_code import COMPILER_MAIN_SOURCE

    sources = [(MAIN_FILE_NAME.encode(), COMPILER_MAIN_SOURCE)]
    return code.with_recipe(
        lambda memory: replace(cast("PythonRecipe", code.recipe(memory)), sources=sources)
    )


def _code_for_snapshot(code: WorkerCode, state: ProcessSnapshot) -> WorkerCode:
    """Return a program's code for processes that resume from a snapshot."""
    image = state.image
    whole = MemoryImage(image.file).with_changed_pages(image.size, image.overlay_ranges())
    runs = [(run.begin, run.size, run.offset) for run in whole.runs]
    pages = whole.runs[0].file  # a snapshot always has dirty pages
    details = runs, image.size, state.name, state.clock, state.cpu_ns

    def recipe(memory: int) -> Recipe:
        python: Any = code.recipe(memory)
        return ResumedProgramRecipe(python, *details)

    with os.fdopen(os.dup(code.files[0]), "rb") as native:
        made = WorkerCode(native, recipe, image)
    made.files += [os.dup(file) for file in (*code.files[2:], pages.descriptor)]
    return made
