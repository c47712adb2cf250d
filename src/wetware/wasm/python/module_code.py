"""The bytecode cache for a program's modules, which the guest interpreter compiles once.

A process requests the code of each module that it imports (`ww:guest/host.code`). On a cache miss, a separate
process compiles the module while the first waits, and the code is stored for all later processes. So a first
run compiles no more than it would by itself, and leaves no background work.

Invariants:

1. The compiler process has one program's sources and no capabilities, and does not run the sources. Code from
   the program's own processes is never cached: a compromised one could inject code into more privileged ones.
2. A cache entry is keyed by the CIDs of one program and one interpreter, and is used for no other.
3. No error here ends a process. Without code, the process compiles the module under its own limits, and so
   reports the source's errors and warnings. Such a module is recorded as empty code.
4. The work per program is bounded: in CPU time while a node keeps the program loaded, and in bytes
   permanently. The time is charged to the first process that receives the code.
5. The extras (`data_package.py`) ship the code of their modules. It is found by the hash of the source, so it
   serves every program that has the same file.
6. A compiler process has at most the limits of the program's latest spawner, and is isolated once any process
   of the program is.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import mmap
from functools import lru_cache, partial
from typing import TYPE_CHECKING, Final, Protocol

from blake3 import blake3

from wetware.errors import LimitError, WetwareError
from wetware.wasm.compiling.compiled_cache import entry_key
from wetware.wasm.python import data_package
from wetware.wasm.streams.waker import Waker

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from pathlib import Path

    from wetware.wasm.binary.cid import Cid
    from wetware.wasm.compiling.compiled_cache import CompiledCache
    from wetware.wasm.compiling.spawner import Spawner
    from wetware.wasm.isolation.code import WorkerCode

__all__ = [
    "COMPILER_MAIN_SOURCE",
    "MAX_COMPILE_CPU_SECONDS",
    "ModuleBytecodeCache",
    "ModuleCompiler",
    "code_cache_key",
    "encode_packaged_bytecode",
]

COMPILER_MAIN_SOURCE: Final = b"from wetware.guest.runner.module_compiler import main\nmain()\n"
"""The main module of a compiler process."""
MAX_COMPILE_CPU_SECONDS: Final = 60.0
"""The CPU limit for compiling one program's modules. The largest known package needs a sixth."""
MAX_CODE_BYTES: Final = 128 * 1024 * 1024
"""The maximum total size of one program's code."""
COMPILER_IDLE_TIMEOUT_SECONDS: Final = 1.0
"""How long a compiler process waits for another module before it exits and its code is written to disk."""

_CACHE_FORMAT: Final = "python code 1"
_INDEX_LENGTH_BYTES: Final = 8  # the first bytes of an entry: the length of its index


class CodeRequester(Waker, Protocol):
    """A process that requests the compiled bytecode of a Python module.

    Attributes:
        cpu_ns: The CPU time charged to the process, in nanoseconds.
    """

    cpu_ns: int


class ModuleCompiler(Protocol):
    """A process that compiles modules."""

    @property
    def cpu_seconds(self) -> float:
        """The CPU time that the process has used, in seconds."""

    async def compile(self, source: bytes) -> bytes:
        """Compile a module. Return b"" if its source has errors or warnings.

        Raises `WetwareError` if the compiler process has ended.
        """

    async def close(self) -> None:
        """End the process."""


def code_cache_key(program: Cid, interpreter: Cid) -> str:
    """Return the key of a program's entry in the cache of compiled programs."""
    return entry_key(program.digest, engine=str(interpreter), configuration=_CACHE_FORMAT, target="")


class ModuleBytecodeCache:
    """The compiled code of one program's modules, by file name.

    Args:
        cache: The disk cache; None to keep the code in memory only.
        key: The key of the program's cache entry.
        start: Starts a compiler process, given its CPU limit in seconds, `isolated` and `spawner`.
            Raises `LimitError`.
        active: A set that contains this object for as long as `close` still has to be called.
        files: The program's files as they are passed to the engine (bytes encoded as UTF-8 text).

    Attributes:
        isolated: The worker code, once any process of the program is isolated. Compilation is then isolated
            too.
        spawner: The latest spawner of the program; None for the node's own user.
    """

    def __init__(
        self,
        cache: CompiledCache | None,
        key: str,
        start: Callable[[float, WorkerCode | None, Spawner | None], ModuleCompiler],
        active: set[ModuleBytecodeCache],
        files: Mapping[str, bytes],
    ) -> None:
        self._cache = cache
        self._key = key
        self._start = start
        self.isolated: WorkerCode | None = None
        self.spawner: Spawner | None = None
        self._compiler_is_shared = False
        self._compiler_is_capped = False  # whether it has a spawner's limits
        self._active = active
        self._files = files
        self._cache_entry: _CacheEntry | None = None
        self._unsaved_code: dict[str, bytes] = {}  # code that is not on disk yet
        self._unsaved_bytes = 0
        self._uncompiled_paths: set[str] = set()  # modules without code, until a process has been told
        self._costs: dict[str, int] = {}  # nanoseconds not yet charged to a process
        self._waiting: dict[str, dict[Waker, None]] = {}
        self._request_event = asyncio.Event()
        self._opened = False
        self._cpu_left = MAX_COMPILE_CPU_SECONDS
        self._compiler: ModuleCompiler | None = None
        self._work: asyncio.Task[None] | None = None

    # --- for the thread that polls a process ---
    def request_code(self, requester: CodeRequester, path: str) -> bytes | None:
        """Return a module's compiled code, or b"" if the process must compile the module itself.

        Return None if the process must wait for the code.
        """
        if path not in self._files:
            return b""
        code = self._find_cached_code(path)
        if code is None:
            code = _packaged_code(self._files[path])
        if code is None:
            if path in self._uncompiled_paths:
                self._uncompiled_paths.discard(path)
                requester.cpu_ns += self._costs.pop(path, 0)
                return b""
            # `_waiting` belongs to the event loop's thread.
            requester.call_on_loop(partial(self._request_compilation, requester, path))
        elif path in self._costs:
            requester.cpu_ns += self._costs.pop(path, 0)
        return code

    def _find_cached_code(self, path: str) -> bytes | None:
        # Check `_unsaved_code` first: another thread moves code from it to `_cache_entry`, so the other order
        # could miss it.
        code = self._unsaved_code.get(path)
        kept = self._cache_entry
        return kept.get(path) if code is None and kept is not None else code

    # --- on the event loop ---
    def _request_compilation(self, waker: Waker, path: str) -> None:
        self._waiting.setdefault(path, {})[waker] = None
        self._request_event.set()
        if self._work is None:
            self._active.add(self)
            self._work = asyncio.create_task(self._serve_compile_requests())

    async def _serve_compile_requests(self) -> None:
        try:
            if self._cache is not None and not self._opened:
                self._cache_entry = await asyncio.to_thread(self._cache.load, self._key, _CacheEntry)
            self._opened = True
            while self._waiting:
                while self._waiting:
                    path = next(iter(self._waiting))
                    if self._find_cached_code(path) is None:
                        await self._compile(path)
                    self._wake_requesters(path)
                if self._compiler is not None and not await self._wait_for_request():
                    await self._stop_compiler_and_save()
        finally:
            self._work = None
            # Also after an error or cancellation, or the process would wait forever.
            for path in list(self._waiting):
                self._wake_requesters(path)
            if self._compiler is None and not self._unsaved_code:
                self._active.discard(self)

    async def _wait_for_request(self) -> bool:
        self._request_event.clear()
        try:
            async with asyncio.timeout(COMPILER_IDLE_TIMEOUT_SECONDS):
                return await self._request_event.wait()
        except TimeoutError:
            return False

    def _wake_requesters(self, path: str) -> None:
        if self._find_cached_code(path) is None:
            self._uncompiled_paths.add(path)
        for waker in self._waiting.pop(path):
            waker.wake()

    async def _compile(self, path: str) -> None:
        if self._compiler is not None and self._compiler_is_shared and self.isolated is not None:
            await self._stop_compiler_and_save()
        if self._cpu_left <= 0:
            return
        if self._compiler is None:
            try:
                self._compiler = self._start(self._cpu_left, self.isolated, self.spawner)
            except LimitError:  # no capacity for another process now
                return
            self._compiler_is_shared = self.isolated is None
            self._compiler_is_capped = self.spawner is not None
        before = self._compiler.cpu_seconds
        try:
            code = await self._compiler.compile(self._files[path].decode().encode("latin-1"))
        except WetwareError:
            code = None
        self._costs[path] = int((self._compiler.cpu_seconds - before) * 1e9)
        if code is not None:
            self._record_unsaved_code(path, code)
        elif self._compiler_is_capped:  # one account's low limits must not deny the code to all others
            await self._stop_compiler_and_save()
        else:  # never retry this module; the next node retries the others
            self._cpu_left = 0
            self._record_unsaved_code(path, b"")

    def _record_unsaved_code(self, path: str, code: bytes) -> None:
        size = self._unsaved_bytes + len(code) + (0 if self._cache_entry is None else self._cache_entry.size)
        if size > MAX_CODE_BYTES:
            self._cpu_left = 0
            return
        self._unsaved_code[path] = code
        self._unsaved_bytes += len(code)

    async def _stop_compiler_and_save(self) -> None:
        """End the compiler process, and write its code to the cache."""
        compiler, self._compiler = self._compiler, None
        if compiler is not None:
            self._cpu_left -= compiler.cpu_seconds
            await compiler.close()
        if self._cache is None or not self._unsaved_code:
            return
        made = dict(self._unsaved_code)
        try:
            path = await asyncio.to_thread(
                self._cache.store, self._key, _encode_cache_entry(self._cache_entry, made)
            )
        except RuntimeError:  # the host program is exiting, and cannot start threads
            self._cache.store(self._key, _encode_cache_entry(self._cache_entry, made))
            return
        if path is not None and (kept := await asyncio.to_thread(self._cache.load, self._key, _CacheEntry)):
            self._cache_entry = kept
            self._unsaved_code = {
                name: code for name, code in self._unsaved_code.items() if kept.get(name) is None
            }
            self._unsaved_bytes = sum(map(len, self._unsaved_code.values()))

    async def close(self) -> None:
        """End the compiler process, wake the waiting processes, and write the code to the cache."""
        if self._work is not None:
            self._work.cancel()
            await asyncio.gather(self._work, return_exceptions=True)
        await self._stop_compiler_and_save()
        self._active.discard(self)


class _CacheEntry:
    """A cache file with compiled modules. It holds the length of its index, the index, and then the code."""

    def __init__(self, path: Path) -> None:
        with path.open("rb") as file:
            self._content = mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ)
        self._begin = _INDEX_LENGTH_BYTES + int.from_bytes(self._content[:_INDEX_LENGTH_BYTES], "little")
        self.index: dict[str, tuple[int, int]] = json.loads(self._content[_INDEX_LENGTH_BYTES : self._begin])
        self.size = sum(size for _, size in self.index.values())

    def get(self, name: str) -> bytes | None:
        found = self.index.get(name)
        if found is None:
            return None
        begin = self._begin + found[0]
        return self._content[begin : begin + found[1]]


def _encode_cache_entry(kept: _CacheEntry | None, made: Mapping[str, bytes]) -> bytes:
    """Encode a cache entry with both the existing and the new code."""
    everything = {} if kept is None else {name: kept.get(name) or b"" for name in kept.index}
    everything.update(made)
    index, at = {}, 0
    for name, code in everything.items():
        index[name] = at, len(code)
        at += len(code)
    head = json.dumps(index).encode()
    return b"".join([len(head).to_bytes(_INDEX_LENGTH_BYTES, "little"), head, *everything.values()])


def encode_packaged_bytecode(code: Mapping[bytes, bytes]) -> bytes:
    """Encode a file for the folder `data_package.BYTECODE_FOLDER`.

    `code` maps each source to its bytecode.
    """
    return _encode_cache_entry(
        None, {_source_key(source.decode("latin-1").encode()): code[source] for source in code}
    )


def _source_key(encoded: bytes) -> str:
    return blake3(encoded).hexdigest()


def _packaged_code(encoded: bytes) -> bytes | None:
    """Return a module's precompiled code from an installed wetware extra, or None if no extra has it.

    `encoded` is the source as it is passed to the engine (bytes as text, in UTF-8).
    """
    entries = _packaged_entries()
    key = _source_key(encoded) if entries else ""
    return next((code for entry in entries if (code := entry.get(key)) is not None), None)


@lru_cache(maxsize=1)
def _packaged_entries() -> list[_CacheEntry]:
    entries = []
    for folder in data_package.installed_folders(data_package.BYTECODE_FOLDER):
        for path in folder.glob("*.code"):
            with contextlib.suppress(OSError, ValueError):  # its modules are then compiled as usual
                entries.append(_CacheEntry(path))
    return entries
