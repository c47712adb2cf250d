"""The runner: the interpreter component for Python programs, built from source once and cached on disk.

Invariants:

1. The runner depends only on its source files and the builder's release series. Their hash names its files in
   the user's private cache, so a source change triggers a rebuild. The hash leaves out the modules that
   the build copies from `packaging` and `msgpack`: an upgrade must not invalidate the interpreter of a wheel.
2. The builder, componentize-py, runs in a child process in its own directory. Building and compiling
   the component happen once, and take about half a minute on two cores.
3. The runner's native code is found by the CIDs in its manifest (`interpreter_files.py`), either in the
   installed package (`packaged.py`) or in the cache of compiled programs.
4. If several processes need the runner, one builds it and the others wait.

Most processes only load the runner, so the modules that build it are imported late.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import re
import signal
from functools import cache, partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from blake3 import blake3

from wetware.base.distribution.installing import install_command
from wetware.base.system.atomic_files import write_atomically
from wetware.base.system.locks import lock
from wetware.base.system.private_directory import UnsafeDirectoryError, cache_root, private_directory
from wetware.base.system.private_paths import scratch_folder
from wetware.base.system.scratch import scratch_file
from wetware.base.uninterrupted import uninterrupted
from wetware.errors import BrokenError, LimitError, LocalError
from wetware.wasm.binary.cid import Cid
from wetware.wasm.compiling.rewrites.preparation import REWRITE_VERSION
from wetware.wasm.compiling.turns import current_turn
from wetware.wasm.component.linkage import check_import_types
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.python import data_package
from wetware.wasm.python.interpreter_manifest import read_interpreter_files
from wetware.wasm.python.loaded_interpreter import Runner
from wetware.wasm.python.shipped_wheels import LIBRARY_PACK_NAME, PACKAGED_INTERPRETER_DIRECTORY, pack_library
from wetware.wasm.runtime.engine import CODE_SUFFIX, Engine, InvalidModuleError
from wetware.wasm.system.installation import check_installation_unchanged

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping

    from wetware.wasm.compiling.compiler import Compiler
    from wetware.wasm.component.linkage import ComponentLinkage
    from wetware.wasm.linking.units import CompilationUnits
    from wetware.wasm.python.loaded_interpreter import InterpreterParts
    from wetware.wasm.runtime.engine import Component, Module
    from wetware.wasm.system.helper_process import Helper

__all__ = [
    "MESSAGE_PACK_LIBRARY",
    "MESSAGE_PACK_MODULE",
    "OPTIMIZED_LIBRARY",
    "PACKAGED_INTERPRETER_DIRECTORY",
    "WORKER_CODE_SUFFIX",
    "MissingBuilderError",
    "Runner",
    "build",
    "cache_path",
    "cached_compilation_units",
    "cid_of",
    "component_path",
    "how_to_install_builder",
    "is_interpreter_building",
    "is_interpreter_cached",
    "is_standard",
    "load_cached",
    "load_if_ready",
    "load_or_build",
    "load_or_compile",
    "load_or_create",
    "packaged_code_path",
    "packaged_worker_code",
    "read_compilation_units",
    "sources",
]

_LIBRARY_NAME_PATTERN: Final = rb"(?s)\x04name\0.{2,4}?(/[\w.+-][\w./+-]*)\Z"
"""Matches the section that ends a linked native module (`linking/shared_library.py`)."""
_log = logging.getLogger(__name__)

MAX_BUILD_CPU_SECONDS: Final = 3600
"""The builder's CPU time, enough for an emulated CPU. A wall-clock limit would fail on busy machines."""
MAX_BUILD_DISK_BYTES: Final = 1 << 30
"""The maximum size of the builder's directory, to which code from linked libraries can write."""
MAX_BUILD_MEMORY_BYTES: Final = 4 << 30
"""The builder's memory limit. The interpreter without libraries needs 0.6 GB."""
WORKER_CODE_SUFFIX: Final = f".worker{CODE_SUFFIX}"
OPTIMIZED_LIBRARY: Final = Path(__file__).with_name("optimized.library")
"""The library for `patches/optimized_functions.py`."""
MESSAGE_PACK_LIBRARY: Final = Path(__file__).with_name("message_pack.library")
"""The C module of `msgpack` (`native/message_pack.py`)."""
MESSAGE_PACK_MODULE: Final = "wetware.base.values.own_msgpack._own_cmsgpack"
"""Its name in a guest, for `base/values/message_pack_library.py`."""

_MESSAGE_PACK_PATH: Final = MESSAGE_PACK_MODULE.replace(".", "/")
_NATIVE_SUFFIX: Final = ".cpython-314-wasm32-wasi.so"
"""The builder links the files that have this suffix."""
_LOCK_POLL_SECONDS: Final = 0.2
_SIZE_POLL_SECONDS: Final = 2.0
_PACKAGE_DIRECTORY: Final = Path(__file__).parent.parent.parent
_RUNNER_DIRECTORY: Final = _PACKAGE_DIRECTORY / "guest" / "runner"
_GUEST_SOURCE_PATHS: Final = (
    *("guest", "capnp", "raft", "schema", "base", "spawn"),
    *("services/capstore", "services/channels"),
    *("services/blobs/__init__.py", "services/blobs/client.py"),
    *("pool/__init__.py", "pool/supervisor.py", "pool/failover.py", "pool/tree_reports.py"),
    *("pool/core/__init__.py", "pool/core/supervision.py", "pool/core/placement.py"),
    "pool/core/child_history.py",
    *("process/__init__.py", "process/reasons.py", "process/call_stacks.py"),
    *("cluster/__init__.py", "cluster/core/__init__.py", "cluster/core/load.py"),
    *("kv/__init__.py", "kv/client.py", "kv/granted_stores.py", "kv/tenure.py"),
    *("kv/core/__init__.py", "kv/core/transaction.py"),
    *("services/blobs/core/__init__.py", "services/blobs/core/blob_cid.py"),
)
_BUILDER_PACKAGE: Final = "componentize-py"
_BUILDER_VERSION_SERIES: Final = "0.25"
_MAX_MESSAGE_LENGTH: Final = 2_000
_LAYOUT_VERSION: Final = (
    "units-2 immortal-2 network-1 stack-3 threads-2 files-7 sqlite-1 slots-1 hashes-1 optimized-1 inputs-1"
)
"""The version of the file layout. It is part of the runner's name, so older files are ignored."""
_building: Final[list[Cid]] = []
"""The runners that this process is building."""
_standard: Final[set[Cid]] = set()
"""The runners that this process has looked for by its own sources."""


class MissingBuilderError(LocalError):
    """The Python interpreter must be built, but its builder is not installed."""


def _checked_runner(
    cid: Cid,
    linkage: ComponentLinkage,
    component: Component,
    modules: Mapping[str, Module],
    parts: InterpreterParts,
) -> Runner:
    """Link an interpreter, which may come from a saved session. Raises `LocalError` for a wrong import."""
    interfaces, problems = check_import_types(linkage.engine, component, len(modules))
    if problems:
        raise problems.pop(0)  # left in the list, it would form a cycle that keeps the refused code
    return Runner(cid, linkage, component, modules, parts, interfaces)


def is_interpreter_cached() -> bool:
    """Return whether the guest interpreter is already built on this machine, or came with the package."""
    name = f"{cid_of(sources())}.wasm"
    return (PACKAGED_INTERPRETER_DIRECTORY / name).is_file() or (cache_root() / "runners" / name).is_file()


def how_to_install_builder() -> str:
    """Return the command that installs componentize-py, or "" if a supported version is installed."""
    from importlib import metadata

    try:
        installed = metadata.version(_BUILDER_PACKAGE)
    except metadata.PackageNotFoundError:
        installed = ""
    return (
        ""
        if installed.startswith(f"{_BUILDER_VERSION_SERIES}.")
        else install_command(f"{_BUILDER_PACKAGE}=={_BUILDER_VERSION_SERIES}.*")
    )


def is_interpreter_building() -> bool:
    """Return whether the guest interpreter is being built rather than loaded."""
    return bool(_building)


def is_standard(runner: Runner) -> bool:
    """Return whether a runner is wetware's own. Its CID is a hash, which that of a user's cannot match."""
    return runner.cid in _standard


async def load_or_build(compiler: Compiler, linkage: ComponentLinkage) -> Runner:
    """Return the guest interpreter from the installed package or the cache, or else build it.

    Raises:
        MissingBuilderError: The interpreter must be built, but componentize-py is not installed.
        BrokenError: The build failed.
    """
    files = await asyncio.to_thread(sources)
    cid = await asyncio.to_thread(cid_of, files)
    _standard.add(cid)
    packaged = PACKAGED_INTERPRETER_DIRECTORY / f"{cid}.wasm"
    if (runner := await load_cached(compiler, linkage, cid, packaged)) is not None:
        return runner
    path = packaged if packaged.is_file() else cache_path("runners", cid)
    return await load_or_create(compiler, linkage, cid, path, partial(_write_runner_files, files))


async def load_if_ready(compiler: Compiler, linkage: ComponentLinkage) -> Runner | None:
    """Return the guest interpreter if it can be loaded without building or compiling, or else None."""
    cid = await asyncio.to_thread(lambda: cid_of(sources()))
    _standard.add(cid)
    for path in (PACKAGED_INTERPRETER_DIRECTORY / f"{cid}.wasm", cache_path("runners", cid)):
        if path is not None and (runner := await load_cached(compiler, linkage, cid, path)) is not None:
            return runner
    return None


async def component_path(compiler: Compiler, linkage: ComponentLinkage) -> Path:
    """Return the path of the guest interpreter's component. Raises the errors of `load_or_build`.

    The interpreter's other files are in the same directory.
    """
    cid = await asyncio.to_thread(lambda: cid_of(sources()))
    packaged = PACKAGED_INTERPRETER_DIRECTORY / f"{cid}.wasm"
    if read_interpreter_files(packaged) is not None:
        return packaged
    path = cache_path("runners", cid)
    if path is None:
        raise BrokenError(
            "native modules need a cache on disk, but the cache directory cannot be used: see `ww doctor`"
        )
    if read_interpreter_files(path) is None:
        await load_or_build(compiler, linkage)
    return path


def cache_path(folder: str, cid: Cid) -> Path | None:
    """Return the path of a guest interpreter's component in the cache, or None if there is no cache."""
    try:
        return private_directory(cache_root() / folder) / f"{cid}.wasm"
    except UnsafeDirectoryError as error:
        _log.warning("cannot cache the Python interpreter: %s", error)
        return None


async def load_or_create(
    compiler: Compiler,
    linkage: ComponentLinkage,
    cid: Cid,
    path: Path | None,
    write: Callable[[Path], Awaitable[CompilationUnits]],
) -> Runner:
    """Load a guest interpreter from the cache, or create it.

    Args:
        compiler: The node's compiler.
        linkage: The node's linkage for interpreters.
        cid: The CID that identifies the interpreter.
        path: The path of its component; None if there is no cache.
        write: Writes its files, and returns the units to compile.

    Errors from `write` and from compilation propagate.
    """
    if path is not None and (runner := await load_cached(compiler, linkage, cid, path)) is not None:
        return runner
    current_turn()  # a load that is not in its turn must not wait for the lock
    _building.append(cid)
    try:
        async with _build_lock(path):
            if path is not None and (runner := await load_cached(compiler, linkage, cid, path)) is not None:
                return runner  # another process built it meanwhile
            with scratch_folder() as scratch:
                try:
                    units = await write(path or Path(scratch, "runner.wasm"))
                except OSError as error:
                    _log.warning("cannot cache the Python interpreter: %s", error.strerror)
                    path = None
                    units = await write(Path(scratch, "runner.wasm"))
                parts = read_interpreter_files(path or Path(scratch, "runner.wasm"))
            if parts is None:
                raise BrokenError("the interpreter was removed while it was being built; try again")
            return await load_or_compile(compiler, linkage, cid, parts, units)
    finally:
        _building.remove(cid)


async def load_cached(compiler: Compiler, linkage: ComponentLinkage, cid: Cid, path: Path) -> Runner | None:
    """Return the guest interpreter if all its files and native code are cached, or else None."""
    parts = read_interpreter_files(path)
    component = None if parts is None else await _cached_component(compiler, parts.code)
    if parts is None or component is None:
        return None
    modules: dict[str, Module] = {}
    for name, code in parts.modules.items():
        module = await _cached_module(compiler, code)
        if module is None:
            return None
        modules[name] = module
    return _checked_runner(cid, linkage, component, modules, parts)


def packaged_code_path(code: Cid) -> Path | None:
    """Return the installed package's file with this native code, or None."""
    places = [
        PACKAGED_INTERPRETER_DIRECTORY,
        *data_package.installed_folders(data_package.NATIVE_CODE_FOLDER),
    ]
    return next((path for place in places if (path := place / f"{code}{CODE_SUFFIX}").is_file()), None)


def packaged_worker_code(code: Cid, *, core: bool, interpreted: bool) -> Path | None:
    """Return the installed package's file with this code for workers, or None if they cannot run one."""
    path = PACKAGED_INTERPRETER_DIRECTORY / f"{code}{WORKER_CODE_SUFFIX}"
    # A worker's engine would install signal handlers in the node's process. So the node's code stands in
    # for the test (invariant 4 of `packaged.py`).
    usable = (
        not interpreted and path.is_file() and _is_loadable(path.with_name(f"{code}{CODE_SUFFIX}"), core=core)
    )
    return path if usable else None


@cache
def _is_loadable(path: Path, *, core: bool) -> bool:
    with contextlib.closing(Engine(threads=False)) as engine:
        try:
            (engine.load if core else engine.load_component)(path).close()
        except InvalidModuleError, OSError:
            return False
    return True


async def _cached_component(compiler: Compiler, code: Cid) -> Component | None:
    packaged = packaged_code_path(code)
    found = None if packaged is None else await compiler.load_component(packaged)
    return found or await compiler.cached_component(code)


async def _cached_module(compiler: Compiler, code: Cid) -> Module | None:
    packaged = packaged_code_path(code)
    found = None if packaged is None else await compiler.load_module(packaged)
    return found or await compiler.cached_module(code)


async def load_or_compile(
    compiler: Compiler, linkage: ComponentLinkage, cid: Cid, parts: InterpreterParts, units: CompilationUnits
) -> Runner:
    """Return the guest interpreter, compiling any native code that is not cached."""
    component = await _cached_component(compiler, parts.code)
    component = component or await compiler.compile_component(parts.code, units.component)
    modules: dict[str, Module] = {}
    for name, source in units.modules.items():
        code = parts.modules[name]
        module = await _cached_module(compiler, code)
        if module is None:
            try:
                module = await compiler.compile(code, source)
            except (LocalError, LimitError) as error:
                if library := re.search(_LIBRARY_NAME_PATTERN, source[-400:]):
                    error.args = (f"the native module {library[1].decode()}: {error}",)
                raise
        modules[name] = module
    return _checked_runner(cid, linkage, component, modules, parts)


def read_compilation_units(file: OwnedFile) -> CompilationUnits:
    """Split the interpreter in a file. Raises `OSError` or `LocalError`."""
    from wetware.wasm.linking.units import split_into_compilation_units

    return split_into_compilation_units(file.read())


async def _write_runner_files(files: Mapping[str, bytes], path: Path) -> CompilationUnits:
    """Build the guest interpreter from these sources and write its files, unless the files exist."""
    from wetware.wasm.python.interpreter_files import write_interpreter_files

    if read_interpreter_files(path) is not None:
        with contextlib.suppress(OSError, ValueError, LookupError, LocalError):  # a corrupt file
            return await asyncio.to_thread(read_compilation_units, OwnedFile(path))
    component, library = await _build(files)
    await asyncio.to_thread(write_atomically, path.with_name(LIBRARY_PACK_NAME), library)
    return await asyncio.to_thread(write_interpreter_files, path, component)


@contextlib.asynccontextmanager
async def _build_lock(kept: Path | None) -> AsyncIterator[None]:
    """Hold the build lock, so that processes do not build the same interpreter at the same time."""
    with contextlib.ExitStack() as cleanup:
        if kept is not None:
            with contextlib.suppress(OSError):  # without a lock (a full disk, say), only time is lost
                file = cleanup.enter_context(kept.with_suffix(".lock").open("wb"))
                while not lock(file):  # noqa: ASYNC110 - another process has the lock
                    await asyncio.sleep(_LOCK_POLL_SECONDS)
        yield


@contextlib.asynccontextmanager
async def cached_compilation_units(
    cid: Cid, compiler: Compiler | None = None
) -> AsyncIterator[CompilationUnits | None]:
    """Yield a cached interpreter's compilation units, or None if it is not cached.

    The build lock is held until the `with` block ends. Pass a `compiler` if the interpreter may contain a
    user's native modules, so that they are parsed in its child process.
    """
    folders = PACKAGED_INTERPRETER_DIRECTORY, cache_root() / "runners", cache_root() / "linked"
    found = next((path for folder in folders if (path := folder / f"{cid}.wasm").is_file()), None)
    if found is None:
        yield None
        return
    linked = found.parent == folders[-1]
    # Named like the other files of a linked interpreter, the lock is pruned with them.
    async with _build_lock(found.with_suffix(".workers.lock") if linked else folders[1] / f"{cid}-workers"):
        read = partial(read_compilation_units, OwnedFile(found))
        if compiler is None or not linked:
            yield await asyncio.to_thread(read)
        else:
            yield await compiler.turns.run(lambda: compiler.call(read))


# --- the source ---
def sources() -> dict[str, bytes]:
    """Return the guest interpreter's source files, keyed by their paths in the builder's directory."""
    check_installation_unchanged()
    app = f"{_RUNNER_DIRECTORY}/app.py"
    found = {"app.py": app, "guest.wit": f"{_RUNNER_DIRECTORY}/guest.wit"}
    found[f"_optimized{_NATIVE_SUFFIX}"] = str(OPTIMIZED_LIBRARY)
    found[_MESSAGE_PACK_PATH + _NATIVE_SUFFIX] = str(MESSAGE_PACK_LIBRARY)
    for room in ("__init__.py", "_moved.py", "errors.py", *_GUEST_SOURCE_PATHS):
        for path in _python_files(f"{_PACKAGE_DIRECTORY}/{room}"):
            if path != app:
                found["wetware" + path.removeprefix(str(_PACKAGE_DIRECTORY))] = path
    files = {}
    for name in sorted(found):
        with open(found[name], "rb", buffering=0) as file:  # noqa: PTH123 - a `Path` costs more than the read
            files[f"source/{name}"] = file.read()
    return files


def _python_files(place: str) -> Iterator[str]:
    """Yield the path of a Python file, or those of all below a folder."""
    if place.endswith(".py"):
        yield place
    for folder, folders, names in os.walk(place):
        folders[:] = [name for name in folders if name != "__pycache__"]
        yield from (f"{folder}/{name}" for name in names if name.endswith(".py"))


def cid_of(files: Mapping[str, bytes]) -> Cid:
    """Return the CID of the interpreter that the installed builder would produce from these files."""
    hasher = blake3()
    for part in (
        f"{_BUILDER_PACKAGE} {_BUILDER_VERSION_SERIES} {REWRITE_VERSION} {_LAYOUT_VERSION}".encode(),
        *(p for n, c in files.items() for p in (n.encode(), c)),
    ):
        hasher.update(len(part).to_bytes(8, "little") + part)
    return Cid.of(hasher.digest())


# --- building ---
async def build() -> tuple[Cid, bytes, bytes]:
    """Build the current sources, and return their CID, the component, and the pack of its library's sources.

    Raises:
        MissingBuilderError: componentize-py is not installed.
        BrokenError: The build failed.
    """
    files = await asyncio.to_thread(sources)
    return cid_of(files), *await _build(files)


async def _build(files: Mapping[str, bytes]) -> tuple[bytes, bytes]:
    if command := how_to_install_builder():
        raise MissingBuilderError(
            f"the interpreter for Python programs must be built once by the package "
            f"{_BUILDER_PACKAGE} {_BUILDER_VERSION_SERIES}, but that package is not installed: {command}"
        )
    with scratch_folder() as scratch:
        await asyncio.to_thread(lambda: _write_files(Path(scratch), {**files, **_library_sources()}))
        output = Path(scratch, "runner.wasm")
        await _run_builder(Path(scratch), output)
        try:
            return await asyncio.to_thread(
                lambda: (output.read_bytes(), pack_library(Path(scratch, "source")))
            )
        except OSError:
            raise BrokenError(f"{_BUILDER_PACKAGE} produced no output, and reported no error") from None


def _library_sources() -> dict[str, bytes]:
    """Return the modules of the host's libraries that the interpreter has under private names.

    All of `packaging` replaces `guest/own_packaging/`. Of `msgpack`, its C module imports two.
    """
    from importlib import resources

    modules = (each for each in resources.files("packaging").iterdir() if each.name.endswith(".py"))
    found = {f"source/wetware/guest/own_packaging/{each.name}": each.read_bytes() for each in modules}
    folder = f"source/{_MESSAGE_PACK_PATH.rpartition('/')[0]}"
    for name in "exceptions.py", "ext.py":
        found[f"{folder}/{name}"] = resources.files("msgpack").joinpath(name).read_bytes()
    return {**found, f"{folder}/__init__.py": b""}


def _write_files(directory: Path, files: Mapping[str, bytes]) -> None:
    for name, content in files.items():
        path = directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)


async def _run_builder(directory: Path, output: Path) -> None:
    from wetware.wasm.system.helper_process import ENGINE_VARIABLES, inherited, start_helper

    source = directory / "source"
    with scratch_file() as errors:
        try:
            child = start_helper(
                "wetware.wasm.python.builder_child:main",
                *(str(MAX_BUILD_MEMORY_BYTES), str(MAX_BUILD_CPU_SECONDS)),
                *("--wit-path", str(source / "guest.wit"), "--world", "python", "componentize"),
                *("--python-path", str(source), "--output", str(output), "app"),
                # With this TMPDIR, a killed builder's files are removed too.
                variables={**inherited(ENGINE_VARIABLES), "TMPDIR": str(directory)},
                cwd=directory,
                stderr=errors,
            )
        except OSError as error:
            raise BrokenError(f"{_BUILDER_PACKAGE} could not be started: {error.strerror or error}") from None
        watching = asyncio.create_task(_enforce_build_disk_limit(child, directory))
        try:
            code = await child.wait()
        finally:
            watching.cancel()
            child.kill()
            await uninterrupted(child.wait())
        said = os.pread(errors.fileno(), _MAX_MESSAGE_LENGTH, 0).decode(errors="replace").strip()
    if watching.done() and not watching.cancelled():
        raise watching.result()
    if code == -signal.SIGXCPU:
        raise LimitError(
            f"{_BUILDER_PACKAGE} used more than {MAX_BUILD_CPU_SECONDS} seconds of CPU time, or than "
            "`ulimit -t` allows; install a wheel that was built on another machine",
            limit="build-seconds",
            used=MAX_BUILD_CPU_SECONDS,
            allowed=MAX_BUILD_CPU_SECONDS,
        )
    if code:
        raise BrokenError(f"{_BUILDER_PACKAGE} failed with exit code {code}: {said}")


async def _enforce_build_disk_limit(child: Helper, directory: Path) -> LimitError:
    """Kill the builder process once it exceeds `MAX_BUILD_DISK_BYTES`, and return a `LimitError`."""
    while (used := await asyncio.to_thread(_directory_size, directory)) <= MAX_BUILD_DISK_BYTES:  # noqa: ASYNC110 - as above
        await asyncio.sleep(_SIZE_POLL_SECONDS)
    child.kill()
    return LimitError(
        f"building the interpreter has written {used} bytes; {MAX_BUILD_DISK_BYTES} are allowed",
        limit="build-bytes",
        used=used,
        allowed=MAX_BUILD_DISK_BYTES,
    )


def _directory_size(directory: Path) -> int:
    """Return the total size of the files below a directory, ignoring files that vanish."""
    size = 0
    for folder, _, files in os.walk(directory):
        for name in files:
            with contextlib.suppress(OSError):
                size += Path(folder, name).lstat().st_size
    return size
