"""Preloads modules once for all processes of a program, which then start from a memory image that has them.

Invariants:

1. The modules are imported by a process without directories, network, input or capabilities. So no data can
   leak between processes, whatever the modules do.
2. That process's memory is written to a file, which later processes map. A node's latest `MAX_IMAGES`
   programs have such a file, and as many stay on disk for the same user's later nodes. Fewer have one
   if the files exceed `MAX_KEPT_BYTES`, or if those on a tmpfs exceed a quarter of the node's memory limit.
3. A process imports the modules itself if its memory limit is smaller than the image, or if they would have
   read something else in it (`import_inputs.py`).
4. A module that cannot be imported is an error for the caller that named it.
5. The modules are imported for the first spawn that is not isolated, never when the program is loaded. That
   spawner's limits apply, and an account has one importing process at a time. Isolated processes have
   their own images (`isolation/start_images.py`).
6. A failure under one spawner's limits does not affect a spawner with other limits.
"""

from __future__ import annotations

import asyncio
import contextlib
import fcntl
import logging
import re
from collections import deque
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol
from weakref import WeakValueDictionary

from wetware.base.system.atomic_files import write_atomically
from wetware.base.system.private_directory import UnsafeDirectoryError, cache_root, private_directory
from wetware.base.system.private_paths import scratch_folder
from wetware.errors import LimitError, LocalError
from wetware.process.reasons import Exited, ExitReason, Limit
from wetware.wasm.python.bundle import BundleError
from wetware.wasm.python.import_inputs import ImportInputs
from wetware.wasm.python.linked_interpreter import prune
from wetware.wasm.python.module_code import code_cache_key
from wetware.wasm.python.preloader import IMPORTS_FILE, UNUSABLE_MEMORY, PreloaderProgram
from wetware.wasm.python.program import PRELOADED_PROCESS_NAME as PROCESS_NAME
from wetware.wasm.runtime.image_memory import MemoryImage, idle_memory_of

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterable

    from wetware.wasm.binary.cid import Cid
    from wetware.wasm.compiling.spawner import Spawner
    from wetware.wasm.isolation.code import WorkerCode
    from wetware.wasm.limits import Limits
    from wetware.wasm.python.program import PythonProgram
    from wetware.wasm.runtime.caller import Guest
    from wetware.wasm.runtime.program import Program

__all__ = [
    "IMPORTS_FILE",
    "PROCESS_NAME",
    "IsolatedRunner",
    "PreloadedPrograms",
    "encode_imports_file",
    "read_imports_file",
]

MAX_IMPORTS: Final = 200
MAX_IMAGES: Final = 16
"""The maximum number of images. Each takes 50 to 200 MB."""
MAX_KEPT_BYTES: Final = 2 << 30
"""The maximum total size of the images in use, and of their programs' files."""

_F_GET_SEALS: Final = 1034
_INPUTS_SUFFIX: Final = ".inputs"
"""The suffix of the file beside an image that has its `ImportInputs.names`."""
_MAX_IMPORTS_FILE_BYTES: Final = 64 << 10
_MAX_REMEMBERED_FAILURES: Final = 256
_MODULE_NAME_PATTERN: Final = re.compile(r"[^\W\d]\w*(\.[^\W\d]\w*)*")
_log = logging.getLogger(__name__)


class IsolatedRunner(Protocol):
    """A function that runs a program with limits and without any grants."""

    async def __call__(
        self, program: Program, name: str, spawner: Spawner | None, isolated: WorkerCode | None = None
    ) -> tuple[ExitReason, str]:
        """Run the program, in a worker if `isolated` is given, and return its exit reason and stderr."""


def encode_imports_file(names: Iterable[str]) -> bytes:
    """Encode the `IMPORTS_FILE` file. Raises `LocalError` for an invalid module name."""
    if isinstance(names, str):
        raise LocalError(f'imports must be a list, such as ["{names}"]')
    found = sorted({str(name) for name in names})
    for name in found:
        if not _MODULE_NAME_PATTERN.fullmatch(name):
            raise LocalError(
                f'{name[:80]!r} is not a module name: write it as in an import, such as "email.mime"'
            )
    if len(found) > MAX_IMPORTS:
        raise LocalError(f"too many modules to preload: {len(found)}; the limit is {MAX_IMPORTS}")
    return "\n".join(found).encode()


def read_imports_file(content: bytes) -> bytes:
    """Validate and return the `IMPORTS_FILE` file of an untrusted bundle. Raises `BundleError`."""
    if len(content) > _MAX_IMPORTS_FILE_BYTES:
        raise BundleError(
            f"the archive's {IMPORTS_FILE} file exceeds {_MAX_IMPORTS_FILE_BYTES} bytes; shorten it"
        )
    try:
        return encode_imports_file(content.decode().split())
    except (LocalError, UnicodeDecodeError) as error:
        raise BundleError(f"the archive's {IMPORTS_FILE} file is invalid: {error}") from None


class _KeptProgram(NamedTuple):
    program: PythonProgram
    total_bytes: int
    memory_bytes: int


def _is_in_memory(image: MemoryImage) -> bool:
    try:
        fcntl.fcntl(image.fileno(), _F_GET_SEALS)  # only files on a tmpfs have seals
    except OSError:
        return False
    return True


class PreloadedPrograms:
    """The programs of one node that start with preloaded modules.

    Args:
        run: Runs the importing process.
        max_memory: The node's memory limit.
    """

    def __init__(self, run: IsolatedRunner, max_memory: int) -> None:
        self._max_memory = max_memory
        self._run = run
        self._programs: deque[_KeptProgram] = deque()
        self._locks: WeakValueDictionary[Hashable, asyncio.Lock] = WeakValueDictionary()
        self._failures: deque[tuple[Cid, Hashable, Limits] | Cid] = deque(maxlen=_MAX_REMEMBERED_FAILURES)

    async def preload(self, program: PythonProgram, spawner: Spawner | None) -> None:
        """Make a program's processes start with its `pending_imports` imported, if that is possible.

        Raises `LocalError` if a module cannot be imported.
        """
        attempt = program.cid if spawner is None else (program.cid, spawner.account, spawner.limits)
        if attempt in self._failures:
            return
        # The account's lock comes first, or one account's queue would hold up a program that others run too.
        async with (
            contextlib.nullcontext() if spawner is None else self._lock(spawner.account),
            self._lock(program.cid),
        ):
            if not program.pending_imports or attempt in self._failures:
                return
            try:
                problem = await self._set_start_image(program, spawner)
            except LimitError as error:
                if error.limit != "memory":
                    _log.info("cannot preload modules now, so the next spawn tries again: %s", error)
                    return
                problem = str(error)
            if problem:
                _log.warning("cannot preload modules, so each run imports them itself: %s", problem)
                self._failures.append(attempt)

    def _lock(self, key: Hashable) -> asyncio.Lock:
        return self._locks.setdefault(key, asyncio.Lock())

    async def _set_start_image(self, program: PythonProgram, spawner: Spawner | None) -> str:
        """Give a program its image, from the cache or newly made. Return an error message, or ""."""
        directory = None
        if spawner is None:
            try:
                directory = private_directory(cache_root() / "preloaded")
            except UnsafeDirectoryError as error:
                _log.warning("cannot cache preloaded imports: %s", error)
        with scratch_folder() as scratch:
            kept = (directory or Path(scratch)) / f"{code_cache_key(program.cid, program.runner.cid)}.image"
            names = kept.with_suffix(_INPUTS_SUFFIX)
            is_cached = kept.exists() and names.exists()
            problem = "" if is_cached else await self._import_and_save_memory(program, spawner, kept)
            if not problem:
                try:
                    inputs = ImportInputs(names.read_bytes(), native=program.native_variables)
                    self._keep(program, MemoryImage(kept), inputs)
                except OSError as error:
                    problem = f"{error.strerror}"
            if problem:
                return problem
            program.pending_imports = b""
            if directory is not None:
                await asyncio.to_thread(prune, directory, kept, ".image", MAX_IMAGES)
        return ""

    def _keep(self, program: PythonProgram, image: MemoryImage, inputs: ImportInputs) -> None:
        """Give a program its image, and drop the oldest others that exceed the limits."""
        program.set_start_image(PROCESS_NAME, image, inputs)
        kept, files = self._programs, sum(len(name) + len(content) for name, content in program.files.encoded)
        kept.append(_KeptProgram(program, image.size + files, image.size if _is_in_memory(image) else 0))
        while len(kept) > 1 and (
            len(kept) > MAX_IMAGES
            or sum(each.total_bytes for each in kept) > MAX_KEPT_BYTES
            or sum(each.memory_bytes for each in kept) > self._max_memory // 4
        ):
            kept.popleft().program.set_start_image(PROCESS_NAME, None)

    async def _import_and_save_memory(
        self, program: PythonProgram, spawner: Spawner | None, path: Path
    ) -> str:
        """Import modules, and write the process's memory to a file. Return an error message, or ""."""

        def save(fiber: Guest) -> bool:
            idle_memory_of(fiber).write_to_path(path)
            write_atomically(path.with_suffix(_INPUTS_SUFFIX), preloader.input_names)
            return True

        preloader = PreloaderProgram(program, program.imports, save)
        reason, said = await self._run(preloader, PROCESS_NAME, spawner)
        if "cannot be imported ahead" in said and not isinstance(reason, Limit):
            raise LocalError(said.strip())
        if reason == Exited(1):
            return UNUSABLE_MEMORY
        return "" if reason == Exited(0) else f"the preloading process {reason}"
