"""The compiler: from a checked module to native code.

The code comes from the cache if it is there, from a thread for tiny modules, from a child process for others.

Rules that hold here:

1. The key of cached code is all that it was made from: the program's own bytes, their preparation, the
   engine's configuration and this machine. Cached code is mapped; nothing of the program is prepared or
   compiled again.
2. Compiling never blocks the event loop, and never takes this process's time or memory without bound: it
   can neither be stopped nor limited here, and the module decides how long it takes. 4 KB of nested loops
   over many variables take 3 s, 8 KB take minutes (`test_compile_bombs.py`). So only a module with at most
   `HERE_CODE` bytes of code, which took 0.1 s in the worst case found, is compiled in a thread; any other in
   a child process with limits and a deadline.
3. Without a usable cache directory everything works, and is compiled each time.
4. A cancelled call returns once its thread has let go of the engine, which may be closed next.
"""

from __future__ import annotations

import asyncio
import logging
from contextvars import ContextVar
from pathlib import Path
from typing import IO, TYPE_CHECKING, Final, TypeVar

from wetware.base.private_directory import UnsafeDirectoryError
from wetware.base.uninterrupted import uninterrupted
from wetware.wasm import capi
from wetware.wasm.engine import Component, Engine, InvalidModuleError, Module, configuration
from wetware.wasm.loading.compiled_cache import CompiledCache, entry_key
from wetware.wasm.loading.gathering import GATHERING
from wetware.wasm.loading.preparation import PREPARATION, UNROLLING, prepare

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.loading.cid import Cid
    from wetware.wasm.loading.compiling import Allowance, CompileProcesses
    from wetware.wasm.loading.module import ModuleInfo

__all__ = ["Compiler", "open_cache"]

HERE_CODE: Final = 2 * 1024
"""Bytes of code up to which a core module is compiled in this process."""
HERE_BYTES: Final = 64 * 1024
"""Bytes that such a module may have besides: data above all, which costs next to nothing."""
HOP_BYTES: Final = 4 * 1024 * 1024
"""The size of programs from which on cached code is checked in a thread; before, a hop takes longer."""

INTERPRETER: Final = 3600.0
"""Seconds that compiling the interpreter of Python may take: it needs ten, on a busy machine hundreds."""

from_elsewhere: ContextVar[bool] = ContextVar("from_elsewhere", default=False)
"""Whether the program that is compiled now was sent by a guest or a peer, and is allowed less."""

_Code = TypeVar("_Code", Module, Component, IO[bytes])
_T = TypeVar("_T")

_log = logging.getLogger(__name__)


def open_cache(directory: Path | None) -> CompiledCache | None:
    """The cache in a directory (by default the user's), or None where it cannot be used; the log says why."""
    try:
        return CompiledCache(directory)
    except UnsafeDirectoryError as error:
        _log.warning("compiled programs are not kept: %s", error)
        return None


class Compiler:
    """Compiles programs for one engine; closed before the engine is.

    Args:
        engine: the engine.
        cache: the cache for compiled programs; None to keep none.
        seconds: the longest that compiling a program from elsewhere may take; by default as `FOREIGN` says.
        memory_bytes: the most memory that compiling such a program may take; likewise.
        own_seconds: the longest that compiling any other program may take; by default as `OWN` says.
        unhurried: whether no program waits for what is compiled.
    """

    def __init__(
        self,
        engine: Engine,
        cache: CompiledCache | None,
        *,
        seconds: float | None = None,
        memory_bytes: int | None = None,
        own_seconds: float | None = None,
        unhurried: bool = False,
    ) -> None:
        self._unhurried = unhurried
        self._own_seconds = own_seconds
        self._engine = engine
        self.cache = cache
        self._foreign = seconds, memory_bytes
        self._processes: CompileProcesses | None = None

    def of(self, engine: Engine, *, unhurried: bool = False) -> Compiler:
        """A compiler for interpreters of Python, which no deadline that is meant for programs stops."""
        seconds, memory_bytes = self._foreign
        longest = max(INTERPRETER, seconds or 0.0, self._own_seconds or 0.0)
        return Compiler(
            engine,
            self.cache,
            seconds=seconds,
            memory_bytes=memory_bytes,
            own_seconds=longest,
            unhurried=unhurried,
        )

    async def compile(self, cid: Cid, source: bytes, info: ModuleInfo) -> Module:
        """Native code of a module that was read already.

        Raises:
            InvalidModuleError: the engine refuses it.
            CompileLimitError: compiling it takes more than a child process may.
        """

        def here() -> Module:
            return self._engine.compile(prepare(source, info))

        code = info.section(10)
        size = 0 if code is None else code.end - code.start
        tiny = size <= HERE_CODE and len(source) - size <= HERE_BYTES
        return await self._native(
            cid, source, self._engine.load, here if tiny else None, core=True, code_bytes=size
        )

    async def kept_component(self, cid: Cid) -> Component | None:
        """A component's native code, if it is in the cache."""
        if self.cache is None:
            return None
        return await _in_thread(self.cache.load, self._key(cid), self._engine.load_component)

    async def kept_module(self, cid: Cid) -> Module | None:
        """A core module's native code, if it is in the cache."""
        if self.cache is None:
            return None
        return await _in_thread(self.cache.load, self._key(cid, core=True), self._engine.load)

    async def load_module(self, path: Path) -> Module | None:
        """As `load_component`, for a core module."""
        try:
            return await _in_thread(self._engine.load, path)
        except (InvalidModuleError, OSError):
            return None

    async def load_component(self, path: Path) -> Component | None:
        """A component's native code from a file that is trusted; None where the engine does not take it."""
        try:
            return await _in_thread(self._engine.load_component, path)
        except (InvalidModuleError, OSError):
            return None

    async def compile_component(self, cid: Cid, source: bytes) -> Component:
        """As `compile`, for a component."""
        return await self._native(cid, source, self._engine.load_component, None)

    async def compile_for_workers(self, cid: Cid, source: bytes) -> IO[bytes]:
        """Native code for the engine of workers, as an open file: for a core module that `compile` takes."""
        return await self._native(cid, source, _opened, None, core=True, worker=True)

    async def kept_for_workers(self, cid: Cid, *, core: bool = False) -> IO[bytes] | None:
        """Native code for the engine of workers, if it is in the cache, as an open file.

        `core` says whether it is of a core module, not of a component.
        """
        if self.cache is None:
            return None
        return await _in_thread(self.cache.load, self._key(cid, core=core, worker=True), _opened)

    async def keep_for_workers(self, cid: Cid, source: bytes, *, core: bool = False) -> None:
        """Compile for workers and keep the code, while the processors have nothing else to do."""
        (await self._native(cid, source, _opened, None, core=core, worker=True, unhurried=True)).close()

    async def kept_native(self, cid: Cid, code: Component | Module, engine: Engine) -> IO[bytes]:
        """The native code of a component or core module that an engine of the node runs, as an open file."""
        if self.cache is not None:
            key = self._key(cid, core=isinstance(code, Module), engine=engine)
            kept: IO[bytes] | None = await _in_thread(self.cache.load, key, _opened)
            if kept is not None:
                return kept
        from wetware.base.scratch import scratch_file

        file = scratch_file()
        file.write(code.serialize())
        file.flush()
        return file

    async def close(self) -> None:
        """End the child processes; every compilation has ended or was cancelled before."""
        if self._processes is not None:
            await self._processes.close()
            self._processes = None

    @property
    def progress(self) -> float | None:
        """The part of the current compilation that is done, about; None where that is unknown."""
        return None if self._processes is None else self._processes.progress

    def _key(
        self, cid: Cid, *, core: bool = False, worker: bool = False, engine: Engine | None = None
    ) -> str:
        configured = configuration(worker=worker, command=(engine or self._engine).command)
        if core:
            configured += f" {GATHERING}" if worker else f" {GATHERING} {UNROLLING}"
        return entry_key(
            cid.digest,
            engine=f"wasmtime {capi.VERSION}",
            configuration=f"{configured} {PREPARATION}",
            target=self._engine.target,
        )

    async def _native(
        self,
        cid: Cid,
        source: bytes,
        load: Callable[[Path], _Code],
        here: Callable[[], _Code] | None,
        *,
        core: bool = False,
        worker: bool = False,
        code_bytes: int = 0,
        unhurried: bool = False,
    ) -> _Code:
        key = self._key(cid, core=core, worker=worker)
        if self.cache is not None:
            if len(source) < HOP_BYTES:
                kept = self.cache.load(key, load)
            else:
                kept = await _in_thread(self.cache.load, key, load)
            if kept is not None:
                return kept
        if here is not None:
            return await _in_thread(self._compile_here, key, here)
        from wetware.wasm.loading.compiling import UNHURRIED

        allowance = UNHURRIED if unhurried or self._unhurried else None
        return await self._compile_in_child(
            key, source, load, allowance, worker=worker, code_bytes=code_bytes
        )

    def _compile_here(self, key: str, here: Callable[[], _Code]) -> _Code:
        code = here()
        if self.cache is not None and not isinstance(code, IO):
            self.cache.store(key, code.serialize())
        return code

    async def _compile_in_child(
        self,
        key: str,
        source: bytes,
        load: Callable[[Path], _Code],
        allowance: Allowance | None,
        *,
        worker: bool,
        code_bytes: int,
    ) -> _Code:
        from wetware.base.scratch import scratch_path
        from wetware.wasm.loading import compiling
        from wetware.wasm.loading.compiling import CompileProcesses, foreign, own

        if self._processes is None:
            self._processes = CompileProcesses()
        # not in the cache's own directory: a full or read-only disk costs the next start, not this one
        with scratch_path() as scratch:
            if allowance is None:
                allowance = foreign(*self._foreign) if from_elsewhere.get() else own(self._own_seconds)
            if worker:
                native, interpreted = compiling.WORKER, compiling.INTERPRETING_WORKER
            else:
                native = compiling.FOR_COMMAND if self._engine.command else compiling.COMPILER
                interpreted = compiling.INTERPRETER
            compiler = interpreted if self._engine.interpreted else native
            await self._processes.compile(
                source, scratch, allowance, compiler=compiler, code_bytes=code_bytes
            )
            kept = None if self.cache is None else await _in_thread(self.cache.store, key, scratch)
            return await _in_thread(load, kept or scratch)


async def _in_thread(function: Callable[..., _T], *arguments: object) -> _T:
    """As `asyncio.to_thread`; but a cancelled call waits for its thread, which uses the engine."""
    return await uninterrupted(asyncio.to_thread(function, *arguments), _close)


def _opened(path: Path) -> IO[bytes]:
    return path.open("rb")


def _close(code: object) -> None:
    if isinstance(code, Module | Component):
        code.close()
