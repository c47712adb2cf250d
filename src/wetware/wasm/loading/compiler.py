"""Compiles validated modules to native code: from the cache, in a thread if tiny, or in a child process.

Invariants:

1. The cache key covers all inputs: the program's bytes, their preparation, the engine's configuration and
   this machine. Cached code is mapped without preparing or compiling anything again.
2. Compilation never blocks the event loop or uses unbounded resources in this process, where it could not be
   stopped or limited. The module controls how long it takes: 4 KB of nested loops over many variables take 3
   s, and 8 KB take minutes (`test_compile_bombs.py`). So only modules with at most `MAX_INLINE_CODE_BYTES` of
   code, 0.1 s in the worst known case, are compiled in a thread. Others go to a child process with limits and
   a deadline.
3. Without a usable cache directory everything still works, but is compiled every time.
4. A cancelled call returns only once its thread has stopped using the engine, which may be closed next.
"""

from __future__ import annotations

import asyncio
import logging
from contextvars import ContextVar
from pathlib import Path
from typing import IO, TYPE_CHECKING, Final, TypeVar

from wetware.base.private_directory import UnsafeDirectoryError
from wetware.base.uninterrupted import uninterrupted
from wetware.wasm.engine import WASMTIME_VERSION, Component, Engine, InvalidModuleError, Module, configuration
from wetware.wasm.loading.compiled_cache import CompiledCache, entry_key
from wetware.wasm.loading.output_buffering import OUTPUT_BUFFERING_VERSION
from wetware.wasm.loading.preparation import REWRITE_VERSION, UNROLLING_VERSION, prepare

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.loading.cid import Cid
    from wetware.wasm.loading.compiling import CompileLimits, CompilerProcessPool
    from wetware.wasm.loading.module import ModuleInfo

__all__ = ["Compiler", "open_cache"]

MAX_INLINE_CODE_BYTES: Final = 2 * 1024
"""The maximum code size of a core module that is compiled in this process."""
MAX_INLINE_MODULE_BYTES: Final = 64 * 1024
"""The maximum size of such a module's other sections, which cost almost nothing to compile."""
VERIFY_IN_THREAD_MIN_BYTES: Final = 4 * 1024 * 1024
"""Cached code is verified in a thread for programs of at least this size."""

INTERPRETER_TIMEOUT_SECONDS: Final = 3600.0
"""The timeout for compiling the Python interpreter, which takes 10 s, or minutes on a busy machine."""

from_elsewhere: ContextVar[bool] = ContextVar("from_elsewhere", default=False)
"""Whether the program being compiled came from a guest or a peer, and so gets lower limits."""

_Code = TypeVar("_Code", Module, Component, IO[bytes])
_T = TypeVar("_T")

_log = logging.getLogger(__name__)


def open_cache(directory: Path | None) -> CompiledCache | None:
    """Open a cache directory, by default the user's. If it is unusable, log why and return None."""
    try:
        return CompiledCache(directory)
    except UnsafeDirectoryError as error:
        _log.warning("compiled programs will not be cached: %s", error)
        return None


class Compiler:
    """Compiles programs for one engine. Must be closed before the engine.

    Args:
        engine: The engine.
        cache: The cache for compiled programs; None for no cache.
        seconds: The timeout for programs from guests and peers; the default comes from
            `UNTRUSTED_PROGRAM_LIMITS`.
        memory_bytes: The memory limit for compiling such programs; the default comes from
            `UNTRUSTED_PROGRAM_LIMITS`.
        own_seconds: The timeout for all other programs; the default comes from `TRUSTED_PROGRAM_LIMITS`.
        background: Whether this is background work that no program waits for.
    """

    def __init__(
        self,
        engine: Engine,
        cache: CompiledCache | None,
        *,
        seconds: float | None = None,
        memory_bytes: int | None = None,
        own_seconds: float | None = None,
        background: bool = False,
    ) -> None:
        self._background = background
        self._own_seconds = own_seconds
        self._engine = engine
        self.cache = cache
        self._untrusted_limits = seconds, memory_bytes
        self._processes: CompilerProcessPool | None = None

    def create_interpreter_compiler(self, engine: Engine, *, background: bool = False) -> Compiler:
        """Return a compiler for Python interpreters.

        That compiler ignores the timeout for ordinary programs.
        """
        seconds, memory_bytes = self._untrusted_limits
        longest = max(INTERPRETER_TIMEOUT_SECONDS, seconds or 0.0, self._own_seconds or 0.0)
        return Compiler(
            engine,
            self.cache,
            seconds=seconds,
            memory_bytes=memory_bytes,
            own_seconds=longest,
            background=background,
        )

    async def compile(self, cid: Cid, source: bytes, info: ModuleInfo) -> Module:
        """Return the native code of a module that has already been parsed.

        Raises:
            InvalidModuleError: The engine rejects it.
            CompileLimitError: Compilation exceeded the child process's limits.
        """

        def compile_in_process() -> Module:
            return self._engine.compile(prepare(source, info))

        code = info.section(10)
        size = 0 if code is None else code.end - code.start
        tiny = size <= MAX_INLINE_CODE_BYTES and len(source) - size <= MAX_INLINE_MODULE_BYTES
        return await self._load_or_compile(
            cid, source, self._engine.load, compile_in_process if tiny else None, core=True, code_bytes=size
        )

    async def cached_component(self, cid: Cid) -> Component | None:
        """Return a component's native code if it is cached."""
        if self.cache is None:
            return None
        return await _to_thread_uninterrupted(
            self.cache.load, self._cache_key(cid), self._engine.load_component
        )

    async def cached_module(self, cid: Cid) -> Module | None:
        """Return a core module's native code if it is cached."""
        if self.cache is None:
            return None
        return await _to_thread_uninterrupted(
            self.cache.load, self._cache_key(cid, core=True), self._engine.load
        )

    async def load_module(self, path: Path) -> Module | None:
        """Like `load_component`, for a core module."""
        try:
            return await _to_thread_uninterrupted(self._engine.load, path)
        except (InvalidModuleError, OSError):
            return None

    async def load_component(self, path: Path) -> Component | None:
        """Load a component's native code from a trusted file. Return None if the engine rejects it."""
        try:
            return await _to_thread_uninterrupted(self._engine.load_component, path)
        except (InvalidModuleError, OSError):
            return None

    async def compile_component(self, cid: Cid, source: bytes) -> Component:
        """Like `compile`, for a component."""
        return await self._load_or_compile(cid, source, self._engine.load_component, None)

    async def compile_for_workers(self, cid: Cid, source: bytes) -> IO[bytes]:
        """Compile a valid core module for the worker engine, and return the open file of native code."""
        return await self._load_or_compile(cid, source, _open_binary, None, core=True, worker=True)

    async def open_cached_worker_code(self, cid: Cid, *, core: bool = False) -> IO[bytes] | None:
        """Open the cached native code for the worker engine, or return None.

        `core` is True for a core module, and False for a component.
        """
        if self.cache is None:
            return None
        return await _to_thread_uninterrupted(
            self.cache.load, self._cache_key(cid, core=core, worker=True), _open_binary
        )

    async def cache_worker_code(self, cid: Cid, source: bytes, *, core: bool = False) -> None:
        """Compile for workers at idle priority, and cache the code."""
        (
            await self._load_or_compile(
                cid, source, _open_binary, None, core=core, worker=True, background=True
            )
        ).close()

    async def cached_native_code(self, cid: Cid, code: Component | Module, engine: Engine) -> IO[bytes]:
        """Return an open file with the native code of `code`, taken from the cache or else serialized now."""
        if self.cache is not None:
            key = self._cache_key(cid, core=isinstance(code, Module), engine=engine)
            kept: IO[bytes] | None = await _to_thread_uninterrupted(self.cache.load, key, _open_binary)
            if kept is not None:
                return kept
        from wetware.base.scratch import scratch_file

        file = scratch_file()
        file.write(code.serialize())
        file.flush()
        return file

    async def close(self) -> None:
        """Stop the child processes. Every compilation must already have finished or been cancelled."""
        if self._processes is not None:
            await self._processes.close()
            self._processes = None

    @property
    def progress(self) -> float | None:
        """Return the approximate completed fraction of the current compilation, or None if unknown."""
        return None if self._processes is None else self._processes.progress

    def _cache_key(
        self, cid: Cid, *, core: bool = False, worker: bool = False, engine: Engine | None = None
    ) -> str:
        configured = configuration(worker=worker, command=(engine or self._engine).command)
        if core:
            configured += (
                f" {OUTPUT_BUFFERING_VERSION}"
                if worker
                else f" {OUTPUT_BUFFERING_VERSION} {UNROLLING_VERSION}"
            )
        return entry_key(
            cid.digest,
            engine=f"wasmtime {WASMTIME_VERSION}",
            configuration=f"{configured} {REWRITE_VERSION}",
            target=self._engine.target,
        )

    async def _load_or_compile(
        self,
        cid: Cid,
        source: bytes,
        load: Callable[[Path], _Code],
        here: Callable[[], _Code] | None,
        *,
        core: bool = False,
        worker: bool = False,
        code_bytes: int = 0,
        background: bool = False,
    ) -> _Code:
        key = self._cache_key(cid, core=core, worker=worker)
        if self.cache is not None:
            if len(source) < VERIFY_IN_THREAD_MIN_BYTES:
                kept = self.cache.load(key, load)
            else:
                kept = await _to_thread_uninterrupted(self.cache.load, key, load)
            if kept is not None:
                return kept
        if here is not None:
            return await _to_thread_uninterrupted(self._compile_in_process, key, here)
        from wetware.wasm.loading.compiling import BACKGROUND_LIMITS

        allowance = BACKGROUND_LIMITS if background or self._background else None
        return await self._compile_in_child(
            key, source, load, allowance, worker=worker, code_bytes=code_bytes
        )

    def _compile_in_process(self, key: str, here: Callable[[], _Code]) -> _Code:
        code = here()
        if self.cache is not None and not isinstance(code, IO):
            self.cache.store(key, code.serialize())
        return code

    async def _compile_in_child(
        self,
        key: str,
        source: bytes,
        load: Callable[[Path], _Code],
        allowance: CompileLimits | None,
        *,
        worker: bool,
        code_bytes: int,
    ) -> _Code:
        from wetware.base.scratch import scratch_path
        from wetware.wasm.loading import compiling
        from wetware.wasm.loading.compiling import CompilerProcessPool, trusted_limits, untrusted_limits

        if self._processes is None:
            self._processes = CompilerProcessPool()
        # Not in the cache directory, so that a full or read-only cache only slows the next start.
        with scratch_path() as scratch:
            if allowance is None:
                allowance = (
                    untrusted_limits(*self._untrusted_limits)
                    if from_elsewhere.get()
                    else trusted_limits(self._own_seconds)
                )
            if worker:
                native, interpreted = (
                    compiling.WORKER_COMPILE_FUNCTION,
                    compiling.PULLEY_WORKER_COMPILE_FUNCTION,
                )
            else:
                native = (
                    compiling.CLI_COMPILE_FUNCTION
                    if self._engine.command
                    else compiling.DEFAULT_COMPILE_FUNCTION
                )
                interpreted = compiling.PULLEY_COMPILE_FUNCTION
            compiler = interpreted if self._engine.interpreted else native
            await self._processes.compile(
                source, scratch, allowance, compiler=compiler, code_bytes=code_bytes
            )
            kept = (
                None if self.cache is None else await _to_thread_uninterrupted(self.cache.store, key, scratch)
            )
            return await _to_thread_uninterrupted(load, kept or scratch)


async def _to_thread_uninterrupted(function: Callable[..., _T], *arguments: object) -> _T:
    """Like `asyncio.to_thread`, but wait for the thread even if the call is cancelled.

    The thread uses the engine, so it must finish before the engine can be closed.
    """
    return await uninterrupted(asyncio.to_thread(function, *arguments), _close_native_code)


def _open_binary(path: Path) -> IO[bytes]:
    return path.open("rb")


def _close_native_code(code: object) -> None:
    if isinstance(code, Module | Component):
        code.close()
