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
from pathlib import Path
from urllib.request import urlopen

from builder.recipe import NATIVE
from builder.system import BuildError, exit_on_failure, say, sha256_of

from wetware.errors import LocalError
from wetware.wasm.system.engine_library import LIBRARY_VARIABLE, current_library, inspect_library

PINS = NATIVE / "wasmtime.toml"
MACHINES = ("x86_64", "aarch64")
UPSTREAM = "https://github.com/bytecodealliance/wasmtime"
TIMEOUT_SECONDS = 120


def place_pinned_library(project: Path) -> None:
    """Put this architecture's pinned library, and no other, into a copy of the project."""
    if os.environ.get(LIBRARY_VARIABLE):  # the release's machine code would be for a library that it lacks
        raise BuildError(f"a release takes its library from {PINS}: unset {LIBRARY_VARIABLE}")
    pins = tomllib.loads(PINS.read_text(encoding="utf-8"))
    for machine, pin in pins.items():
        if machine not in MACHINES or set(pin) != {"url", "sha256"}:
            raise BuildError(f"{PINS}: invalid entry {machine}: give url and sha256 for one of {MACHINES}")
    folder = project / "src" / "wetware" / "wasm" / "packaged_engine"
    if folder.exists():
        shutil.rmtree(folder)
    if pin := pins.get(platform.machine()):
        with tempfile.TemporaryDirectory() as scratch:
            library = inspect_library(_download_library(pin["url"], pin["sha256"], Path(scratch)))
            folder.mkdir(parents=True)
            shutil.copy(library.path, folder / f"{library.identity}.so")
        say(f"the engine is wasmtime {library.version}, with the SHA-256 {library.sha256}")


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
