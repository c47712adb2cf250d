"""The runner: the component that Python programs run in, built from source once, and kept on disk.

Rules that hold here:

1. The runner depends on its source files and the builder's series alone; their hash names the runner's files
   in this user's private cache. After a change of the source, the runner is built anew.
2. The builder, the package componentize-py, runs in a child process, in a directory of its own. Building
   takes 10 s, and compiling the component takes as long. Both happen once.
3. The runner's native code is found by the CIDs in the note among its files (`interpreter_files.py`): in an
   installed package (`packaged.py`), or in the cache of compiled programs.
4. If several processes need the runner, one builds it and the others wait.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import sys
import tempfile
from functools import partial
from importlib import metadata
from pathlib import Path
from typing import TYPE_CHECKING, Final

from blake3 import blake3

from wetware.base.installing import install_command
from wetware.base.locks import lock
from wetware.base.private_directory import UnsafeDirectoryError, cache_root, private_directory
from wetware.base.uninterrupted import uninterrupted
from wetware.errors import BrokenError, LimitError, LocalError
from wetware.wasm import capi
from wetware.wasm.installation import check_installation
from wetware.wasm.linking.units import units_of
from wetware.wasm.loading.cid import Cid
from wetware.wasm.loading.module import read_module
from wetware.wasm.loading.preparation import PREPARATION
from wetware.wasm.python import data_package
from wetware.wasm.python.interpreter_files import read_parts, write_parts

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Mapping

    from wetware.wasm.component.linkage import ComponentLinkage
    from wetware.wasm.engine import Component, Module
    from wetware.wasm.linking.units import Units
    from wetware.wasm.loading.compiler import Compiler
    from wetware.wasm.python.interpreter_files import Parts

__all__ = [
    "PACKAGED",
    "MissingBuilderError",
    "Runner",
    "build",
    "cid_of",
    "compiled",
    "files",
    "how_to_install_builder",
    "is_building",
    "is_kept",
    "kept",
    "kept_path",
    "kept_sources",
    "make",
    "obtain",
    "ready",
    "sources",
]

_log = logging.getLogger(__name__)

BUILD_SECONDS: Final = 300.0
SPACE: Final = 1 << 30
"""The most bytes in the builder's directory, into which code of linked libraries can write."""
MEMORY: Final = 4 << 30
"""The most bytes of memory for the builder; the interpreter without libraries takes 0.6 GB."""
PACKAGED: Final = Path(__file__).parent / "packaged_interpreter"
"""The folder of an installed package with the files of `packaged.write`."""

_BUILD: Final = f"""
try:
    import resource
    resource.setrlimit(resource.RLIMIT_DATA, ({MEMORY}, {MEMORY}))
except (ImportError, OSError, ValueError):  # not on this system
    pass
from componentize_py import script
script()
"""
_LOOK_AGAIN: Final = 0.2
_LOOK_AT_SIZE: Final = 2.0
_PACKAGE: Final = Path(__file__).parent.parent.parent
_RUNNER: Final = _PACKAGE / "guest" / "runner"
_ROOMS: Final = (
    *("guest", "capnp", "raft", "schema", "base", "spawn"),
    *("services/capstore", "services/channels", "serving/wire"),
    *("services/blobs/__init__.py", "services/blobs/client.py"),
    *("kv/__init__.py", "kv/client.py"),
    *("kv/core/__init__.py", "kv/core/transaction.py"),
    *("services/blobs/core/__init__.py", "services/blobs/core/blob_cid.py"),
)
_BUILDER: Final = "componentize-py"
_SERIES: Final = "0.25"
_MAX_MESSAGE: Final = 2_000
_FORM: Final = "units-1 immortal-2 network-1"
"""The version of the files, a part of the runner's name: after a change, older files are not used."""
_building: Final[list[Cid]] = []
"""The runners that are being made in this process."""


class MissingBuilderError(LocalError):
    """The interpreter for Python programs has to be built, and its builder is not installed."""


class Runner:
    """The compiled runner, with its imports resolved.

    Attributes:
        cid: the CID of the runner's sources.
        address: the address of the compiled component.
        linkage: the maker of the linker, and of the resources of each process.
        linker: the linker that resolves the component's imports.
        modules: the core modules that the component imports, by the names of the imports.
        parts: the parts besides the native code.
    """

    __slots__ = ("address", "cid", "component", "linkage", "linker", "modules", "parts")

    def __init__(
        self,
        cid: Cid,
        linkage: ComponentLinkage,
        component: Component,
        modules: Mapping[str, Module],
        parts: Parts,
    ) -> None:
        self.cid = cid
        self.parts = parts
        self.address = component.address
        self.component = component
        self.modules = modules
        self.linkage = linkage  # keeps the callbacks alive, whose addresses the linker has
        self.linker = linkage.linker(component.address, native=True, modules=modules)

    def __del__(self, delete: Callable[[int], int] = capi.component_linker_delete) -> None:
        if getattr(self, "linker", 0):
            delete(self.linker)
            self.component.close()
            for module in self.modules.values():
                module.close()


def is_kept() -> bool:
    """Whether the runner was built on this machine before, or came with the package."""
    name = f"{cid_of(sources())}.wasm"
    return (PACKAGED / name).is_file() or (cache_root() / "runners" / name).is_file()


def how_to_install_builder() -> str:
    """The command that installs the runner's builder; empty if the builder is installed."""
    try:
        installed = metadata.version(_BUILDER)
    except metadata.PackageNotFoundError:
        installed = ""
    return "" if installed.startswith(f"{_SERIES}.") else install_command(f"{_BUILDER}=={_SERIES}.*")


def is_building() -> bool:
    """Whether the runner is being made now, which takes a minute, and not merely loaded."""
    return bool(_building)


async def obtain(compiler: Compiler, linkage: ComponentLinkage) -> Runner:
    """The runner, from the package, from the cache or built anew.

    Raises:
        MissingBuilderError: the runner has to be built, and componentize-py is not installed.
        BrokenError: building the runner failed.
    """
    files = await asyncio.to_thread(sources)
    cid = await asyncio.to_thread(cid_of, files)
    packaged = PACKAGED / f"{cid}.wasm"
    if (runner := await kept(compiler, linkage, cid, packaged)) is not None:
        return runner
    path = packaged if packaged.is_file() else kept_path("runners", cid)
    return await make(compiler, linkage, cid, path, partial(_built, files))


async def ready(compiler: Compiler, linkage: ComponentLinkage) -> Runner | None:
    """The runner, if nothing has to be built or compiled for it; else None."""
    cid = await asyncio.to_thread(lambda: cid_of(sources()))
    for path in (PACKAGED / f"{cid}.wasm", kept_path("runners", cid)):
        if path is not None and (runner := await kept(compiler, linkage, cid, path)) is not None:
            return runner
    return None


async def files(compiler: Compiler, linkage: ComponentLinkage) -> Path:
    """The path of the runner's component, with its other files beside it. Raises what `obtain` raises."""
    cid = await asyncio.to_thread(lambda: cid_of(sources()))
    packaged = PACKAGED / f"{cid}.wasm"
    if read_parts(packaged) is not None:
        return packaged
    path = kept_path("runners", cid)
    if path is None:
        raise BrokenError("native modules need a cache on disk, which cannot be used: see `ww doctor`")
    if read_parts(path) is None:
        await obtain(compiler, linkage)
    return path


def kept_path(folder: str, cid: Cid) -> Path | None:
    """The path of a runner's component in this user's cache; None if nothing can be kept."""
    try:
        return private_directory(cache_root() / folder) / f"{cid}.wasm"
    except UnsafeDirectoryError as error:
        _log.warning("the interpreter for Python programs is not kept: %s", error)
        return None


async def make(
    compiler: Compiler,
    linkage: ComponentLinkage,
    cid: Cid,
    path: Path | None,
    write: Callable[[Path], Awaitable[Units]],
) -> Runner:
    """The runner of these files, as it is kept or made anew.

    Args:
        compiler: the node's compiler.
        linkage: the node's linkage of interpreters.
        cid: the runner's name.
        path: the path of its component; None if nothing can be kept.
        write: the function that writes its files, and returns what is to be compiled.

    Raises what `write` and compiling raise.
    """
    if path is not None and (runner := await kept(compiler, linkage, cid, path)) is not None:
        return runner
    _building.append(cid)
    try:
        async with _alone(path):
            if path is not None and (runner := await kept(compiler, linkage, cid, path)) is not None:
                return runner  # another process has made it
            with tempfile.TemporaryDirectory(prefix="ww-runner-") as scratch:
                try:
                    units = await write(path or Path(scratch, "runner.wasm"))
                except OSError as error:
                    _log.warning("the interpreter for Python programs is not kept: %s", error.strerror)
                    path = None
                    units = await write(Path(scratch, "runner.wasm"))
                parts = read_parts(path or Path(scratch, "runner.wasm"))
            if parts is None:
                raise BrokenError("the interpreter was removed while it was made; try again")
            return await compiled(compiler, linkage, cid, parts, units)
    finally:
        _building.remove(cid)


async def kept(compiler: Compiler, linkage: ComponentLinkage, cid: Cid, path: Path) -> Runner | None:
    """The runner, if its parts and all of its native code are kept; else None."""
    parts = read_parts(path)
    component = None if parts is None else await _kept_component(compiler, parts.code)
    if parts is None or component is None:
        return None
    modules: dict[str, Module] = {}
    for name, code in parts.modules.items():
        module = await _kept_module(compiler, code)
        if module is None:
            component.close()
            for other in modules.values():
                other.close()
            return None
        modules[name] = module
    return Runner(cid, linkage, component, modules, parts)


def _packaged(code: Cid) -> Path | None:
    """The file with this code in an installed package; None if there is none."""
    data = data_package.folder()
    places = [PACKAGED, *([] if data is None else [data / data_package.CODE])]
    return next((path for place in places if (path := place / f"{code}.cwasm").is_file()), None)


async def _kept_component(compiler: Compiler, code: Cid) -> Component | None:
    packaged = _packaged(code)
    found = None if packaged is None else await compiler.load_component(packaged)
    return found or await compiler.kept_component(code)


async def _kept_module(compiler: Compiler, code: Cid) -> Module | None:
    packaged = _packaged(code)
    found = None if packaged is None else await compiler.load_module(packaged)
    return found or await compiler.kept_module(code)


async def compiled(
    compiler: Compiler, linkage: ComponentLinkage, cid: Cid, parts: Parts, units: Units
) -> Runner:
    """The runner with native code that is kept, and compiled where it is not."""
    component = await compiler.compile_component(parts.code, units.component)
    modules: dict[str, Module] = {}
    for name, source in units.modules.items():
        code = parts.modules[name]
        info = await asyncio.to_thread(read_module, source)
        modules[name] = await _kept_module(compiler, code) or await compiler.compile(code, source, info)
    return Runner(cid, linkage, component, modules, parts)


async def _built(files: Mapping[str, bytes], path: Path) -> Units:
    """Write the files of the runner that is built from these sources, unless they are there."""
    if read_parts(path) is not None:
        with contextlib.suppress(OSError, ValueError, LookupError, LocalError):  # a damaged file
            return await asyncio.to_thread(lambda: units_of(path.read_bytes()))
    return await asyncio.to_thread(write_parts, path, await _build(files))


@contextlib.asynccontextmanager
async def _alone(kept: Path | None) -> AsyncIterator[None]:
    """Wait while another process builds the same runner: two builds at once take twice as long."""
    with contextlib.ExitStack() as cleanup:
        if kept is not None:
            with contextlib.suppress(OSError):  # without a lock, as on a full disk, only time is lost
                file = cleanup.enter_context(kept.with_suffix(".lock").open("wb"))
                while not lock(file):  # noqa: ASYNC110 - another process has the lock
                    await asyncio.sleep(_LOOK_AGAIN)
        yield


@contextlib.asynccontextmanager
async def kept_sources(cid: Cid) -> AsyncIterator[Units | None]:
    """The units of a runner, as kept on this machine, for one process at a time; None without it."""
    folders = PACKAGED, cache_root() / "runners", cache_root() / "linked"
    async with _alone(cache_root() / "runners" / f"{cid}-workers"):
        found = next((path for folder in folders if (path := folder / f"{cid}.wasm").is_file()), None)
        yield None if found is None else await asyncio.to_thread(lambda: units_of(found.read_bytes()))


# --- the source ---
def sources() -> dict[str, bytes]:
    """The source files of the runner, by their paths in the builder's directory."""
    check_installation()
    found = {"app.py": _RUNNER / "app.py", "guest.wit": _RUNNER / "guest.wit"}
    for path in (_PACKAGE / "__init__.py", _PACKAGE / "_moved.py", _PACKAGE / "errors.py"):
        found[f"wetware/{path.name}"] = path
    for room in _ROOMS:
        place = _PACKAGE / room
        for path in place.rglob("*.py") if place.is_dir() else (place,):
            if path != _RUNNER / "app.py" and "__pycache__" not in path.parts:
                found[f"wetware/{path.relative_to(_PACKAGE).as_posix()}"] = path
    return {f"source/{name}": found[name].read_bytes() for name in sorted(found)}


def cid_of(files: Mapping[str, bytes]) -> Cid:
    """The name of the runner that is built from these files, with the present builder."""
    hasher = blake3()
    for part in (
        f"{_BUILDER} {_SERIES} {PREPARATION} {_FORM}".encode(),
        *(p for n, c in files.items() for p in (n.encode(), c)),
    ):
        hasher.update(len(part).to_bytes(8, "little") + part)
    return Cid.of(hasher.digest())


# --- building ---
async def build() -> tuple[Cid, bytes]:
    """The CID of the present sources, and the component built from them.

    Raises:
        MissingBuilderError: componentize-py is not installed.
        BrokenError: building the runner failed.
    """
    files = await asyncio.to_thread(sources)
    return cid_of(files), await _build(files)


async def _build(files: Mapping[str, bytes]) -> bytes:
    if command := how_to_install_builder():
        raise MissingBuilderError(
            f"a Python program needs its interpreter built once, by the package {_BUILDER} {_SERIES}, "
            f"which is not installed: {command}"
        )
    with tempfile.TemporaryDirectory(prefix="ww-runner-") as scratch:
        await asyncio.to_thread(_lay_out, Path(scratch), files)
        output = Path(scratch, "runner.wasm")
        await _run_builder(Path(scratch), output)
        try:
            return await asyncio.to_thread(output.read_bytes)
        except OSError:
            raise BrokenError(f"{_BUILDER} has built nothing, and gave no reason") from None


def _lay_out(directory: Path, files: Mapping[str, bytes]) -> None:
    for name, content in files.items():
        path = directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)


async def _run_builder(directory: Path, output: Path) -> None:
    source = directory / "source"
    command = [sys.executable, "-P", "-c", _BUILD]
    command += ["--wit-path", str(source / "guest.wit"), "--world", "python", "componentize"]
    command += ["--python-path", str(source)]
    command += ["--output", str(output), "app"]
    environment = {k: v for k, v in os.environ.items() if k not in {"VIRTUAL_ENV", "PYTHONHOME"}}
    environment["TMPDIR"] = str(directory)  # a killed builder leaves its files, which go with this directory
    environment["PYTHONPATH"] = os.pathsep.join(path for path in sys.path if path)
    starting = asyncio.create_subprocess_exec(
        *command,
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.DEVNULL,
        stderr=asyncio.subprocess.PIPE,
        cwd=directory,
        env=environment,
        start_new_session=True,  # Ctrl-C is for this process, which then kills the child
    )
    unwanted: list[asyncio.subprocess.Process] = []
    try:
        # a cancelled start would lose the process, which would run on
        child = await uninterrupted(starting, unwanted.append)
    except OSError as error:
        raise BrokenError(f"{_BUILDER} could not be started: {error.strerror or error}") from None
    finally:
        for process in unwanted:
            await _end(process)
    watching = asyncio.create_task(_watch_size(child, directory))
    try:
        async with asyncio.timeout(BUILD_SECONDS):
            _, said = await child.communicate()
    except TimeoutError:
        raise LimitError(
            f"{_BUILDER} took longer than {BUILD_SECONDS:g} seconds; try again when the machine is less busy",
            limit="build-seconds",
            used=BUILD_SECONDS,
            allowed=BUILD_SECONDS,
        ) from None
    finally:
        watching.cancel()
        await _end(child)
    if watching.done() and not watching.cancelled():
        raise watching.result()
    if child.returncode:
        text = said.decode(errors="replace").strip()[:_MAX_MESSAGE]
        raise BrokenError(f"{_BUILDER} failed with {child.returncode}: {text}")


async def _watch_size(child: asyncio.subprocess.Process, directory: Path) -> LimitError:
    """Kill the builder once it has written too much, and return the error."""
    while (used := await asyncio.to_thread(_size, directory)) <= SPACE:  # noqa: ASYNC110 - as above
        await asyncio.sleep(_LOOK_AT_SIZE)
    child.kill()
    return LimitError(
        f"building the interpreter has written {used} bytes; {SPACE} are allowed",
        limit="build-bytes",
        used=used,
        allowed=SPACE,
    )


def _size(directory: Path) -> int:
    """The bytes of all files below a directory; files that vanish meanwhile are left out."""
    size = 0
    for folder, _, files in os.walk(directory):
        for name in files:
            with contextlib.suppress(OSError):
                size += Path(folder, name).lstat().st_size
    return size


async def _end(child: asyncio.subprocess.Process) -> None:
    with contextlib.suppress(ProcessLookupError):
        child.kill()
    await uninterrupted(child.communicate())  # also waits until the pipe is closed
