"""The wasmtime library of a release, which `wasmtime.toml` pins. As a script, it looks for a newer patch."""

from __future__ import annotations

import os
import platform
import re
import shutil
import subprocess
import tarfile
import tempfile
import tomllib
import zipfile
from pathlib import Path
from urllib.request import urlopen

from builder.recipe import NATIVE
from builder.system import BuildError, exit_on_failure, say, sha256_of

from wetware.errors import LocalError
from wetware.wasm.system.engine_library import (
    LIBRARY_VARIABLE,
    MIN_PATCHED_VERSION,
    EngineLibrary,
    current_library,
    inspect_library,
)

PINS = NATIVE / "wasmtime.toml"
MACHINES = ("x86_64", "aarch64")
UPSTREAM = "https://github.com/bytecodealliance/wasmtime"
TIMEOUT_SECONDS = 120


def place_pinned_library(project: Path, *, is_for_tag: bool = False) -> None:
    """Put this architecture's pinned library, and no other, into a copy of the project."""
    if os.environ.get(LIBRARY_VARIABLE):  # the release's machine code would be for a library that it lacks
        raise BuildError(f"a release takes its library from {PINS}: unset {LIBRARY_VARIABLE}")
    with tempfile.TemporaryDirectory() as scratch:
        library = _pinned_library(platform.machine(), Path(scratch))
        _check_patched(library, platform.machine(), "the pinned engine", is_for_tag=is_for_tag)
        folder = project / "src" / "wetware" / "wasm" / "packaged_engine"
        if folder.exists():
            shutil.rmtree(folder)
        if library is not None:
            folder.mkdir(parents=True)
            shutil.copy(library.path, folder / f"{library.identity}.so")
            say(f"the engine is wasmtime {library.version}, with the SHA-256 {library.sha256}")


def check_pins() -> None:
    """Raise `BuildError` unless each architecture has a pinned library with all known patches."""
    for machine in MACHINES:
        with tempfile.TemporaryDirectory() as scratch:
            library = _pinned_library(machine, Path(scratch))
            _check_patched(library, machine, "the pinned engine", is_for_tag=True)


def check_wheel(path: Path) -> None:
    """Raise `BuildError` unless a wheel of wetware has a patched library. A rehearsal may have built it."""
    with zipfile.ZipFile(path) as wheel, tempfile.TemporaryDirectory() as scratch:
        names = [name for name in wheel.namelist() if re.search(r"/packaged_engine/.+\.so$", name)]
        library = inspect_library(Path(wheel.extract(names[0], scratch))) if names else None
    machine = next((each for each in MACHINES if each in path.name), platform.machine())
    _check_patched(library, machine, f"the engine of {path.name}", is_for_tag=True)


def _pinned_library(machine: str, scratch: Path) -> EngineLibrary | None:
    pins = tomllib.loads(PINS.read_text(encoding="utf-8"))
    for name, pin in pins.items():
        if name not in MACHINES or set(pin) != {"url", "sha256"}:
            raise BuildError(f"{PINS}: invalid entry {name}: give url and sha256 for one of {MACHINES}")
    if (pin := pins.get(machine)) is None:
        return None
    return inspect_library(_download_library(pin["url"], pin["sha256"], scratch))


def _check_patched(library: EngineLibrary | None, machine: str, subject: str, *, is_for_tag: bool) -> None:
    """Refuse an engine that lacks a known patch, or only warn of it in a rehearsal.

    Without a library of its own, a wheel would use that of any version of the Python package.
    """
    if library is not None and library.is_patched:
        return
    found = "missing" if library is None else f"wasmtime {library.version}"
    release = f"v{MIN_PATCHED_VERSION}"
    problem = (
        f"{subject} for {machine} is {found}, but a release needs wasmtime {MIN_PATCHED_VERSION} or a later "
        f'patch: in {PINS}, add the table [{machine}] with url = "{UPSTREAM}/releases/download/{release}/'
        f"wasmtime-{release}-{machine}-linux-c-api.tar.xz\" and that archive's sha256, and build again"
    )
    if is_for_tag:
        raise BuildError(problem)
    say(f"warning: {problem}")


def _download_library(url: str, sha256: str, folder: Path) -> Path:
    """Download a library, or upstream's archive with one, and return the library's file."""
    path = folder / url.rpartition("/")[2]
    with urlopen(url, timeout=TIMEOUT_SECONDS) as response:  # noqa: S310 - a `file:` URL is fine too
        path.write_bytes(response.read())
    if (found := sha256_of(path)) != sha256:
        raise BuildError(f"{url} has the SHA-256 {found}, not {sha256}: check the file and {PINS}")
    if not tarfile.is_tarfile(path):
        return path
    with tarfile.open(path) as archive:
        for entry in archive:
            if Path(entry.name).parts[1:] == ("lib", "libwasmtime.so") and (
                file := archive.extractfile(entry)
            ):
                (library := folder / "libwasmtime.so").write_bytes(file.read())
                return library
    raise BuildError(f"{url} has no lib/libwasmtime.so: pin the archive whose name ends in c-api.tar.xz")


def check_for_patch(repository: str = UPSTREAM) -> None:
    """Raise `BuildError` if upstream has a newer release in the series of the library in use."""
    used = inspect_library(Path(current_library().path)).version
    command = "git", "ls-remote", "--tags", repository, f"v{used.partition('.')[0]}.*"
    tags = subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=TIMEOUT_SECONDS, check=False)
    if not (versions := re.findall(r"(?m)/v(\d+\.\d+\.\d+)$", tags.stdout)):
        raise BuildError(f"cannot list the releases of {repository}: try again")
    newest = max(used, *versions, key=lambda version: [*map(int, version.split("."))])
    if newest != used:
        raise BuildError(f"wasmtime {newest} is released, but wetware uses {used}: pin it in {PINS}")
    say(f"wasmtime {used} is the newest release of its series")


if __name__ == "__main__":
    with exit_on_failure(LocalError, subprocess.TimeoutExpired):
        check_for_patch()
