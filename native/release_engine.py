"""Builds the wasmtime library that `engine/Cargo.lock` pins: `python3 make.py engine`.

With the argument `--check`, it only looks for a newer patch.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
import zipfile
from pathlib import Path

from builder.recipe import NATIVE
from builder.system import BuildError, exit_on_failure, say

from wetware.errors import LocalError
from wetware.wasm.system.engine_library import (
    BUILD_COMMAND,
    LIBRARY_VARIABLE,
    EngineLibrary,
    inspect_library,
)

ROOT = NATIVE.parent
CRATE = NATIVE / "engine"
FOLDER = Path("src", "wetware", "wasm", "packaged_engine")
UPSTREAM = "https://github.com/bytecodealliance/wasmtime"
TIMEOUT_SECONDS = 120


def pinned_version() -> str:
    """Return the version of wasmtime that a build has."""
    packages = tomllib.loads((CRATE / "Cargo.lock").read_text(encoding="utf-8"))["package"]
    return next(str(each["version"]) for each in packages if each["name"] == "wasmtime")


def build_library() -> EngineLibrary:
    """Build the library, and make the checkout use it."""
    if missing := [name for name in ("cargo", "cmake", "cc") if shutil.which(name) is None]:
        raise BuildError(f"building the engine needs Rust, CMake and a C compiler: install {missing[0]}")
    target = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "build" / "engine").absolute()
    say(f"building wasmtime {pinned_version()} (once; about ten minutes)")
    command = "cargo", "build", "--release", "--locked", "--target-dir", target
    if code := subprocess.call(command, cwd=CRATE):
        raise BuildError(f"cargo failed with exit code {code}: see its output above")
    return _place(inspect_library(target / "release" / "libwasmtime.so"), ROOT)


def _place(library: EngineLibrary, project: Path) -> EngineLibrary:
    """Make a library the only one of a project. A running node may have the same file, which then stays."""
    path = project / FOLDER / f"{library.identity}.so"
    if not path.exists():
        path.parent.mkdir(parents=True, exist_ok=True)
        Path(shutil.copy(library.path, path.with_name("incomplete"))).rename(path)
    for other in {*path.parent.iterdir()} - {path}:
        other.unlink()
    say(f"the engine is wasmtime {library.version}, with the SHA-256 {library.sha256}")
    return library._replace(path=str(path))


def place_pinned_library(project: Path) -> None:
    """Give a project the checkout's library, with which the extras were compiled. Build it if necessary."""
    if os.environ.get(LIBRARY_VARIABLE):  # the release's machine code would be for a library that it lacks
        raise BuildError(f"a release builds its own engine: unset {LIBRARY_VARIABLE}")
    built = next((ROOT / FOLDER).glob(f"{pinned_version()}-*.so"), None)
    _place(build_library() if built is None else inspect_library(built), project)


def check_wheel(path: Path) -> None:
    """Raise `BuildError` unless a wheel of wetware has the pinned library."""
    with zipfile.ZipFile(path) as wheel, tempfile.TemporaryDirectory() as scratch:
        names = [name for name in wheel.namelist() if re.search(r"/packaged_engine/.+\.so$", name)]
        found = inspect_library(Path(wheel.extract(names[0], scratch))).version if names else "missing"
    if found != pinned_version():
        raise BuildError(
            f"the engine of {path.name} is {found}, but a release needs wasmtime {pinned_version()}: "
            f"run `{BUILD_COMMAND}`, and build the extras and the wheel again"
        )


def check_for_patch(repository: str = UPSTREAM) -> None:
    """Raise `BuildError` if upstream has a newer release in the pinned series."""
    used = pinned_version()
    command = "git", "ls-remote", "--tags", repository, f"v{used.partition('.')[0]}.*"
    tags = subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=TIMEOUT_SECONDS, check=False)
    if not (versions := re.findall(r"(?m)/v(\d+\.\d+\.\d+)$", tags.stdout)):
        raise BuildError(f"cannot list the releases of {repository}: try again")
    newest = max(used, *versions, key=lambda version: [*map(int, version.split("."))])
    if newest != used:
        raise BuildError(f"wasmtime {newest} is released, but wetware uses {used}: pin it in {CRATE}")
    say(f"wasmtime {used} is the newest release of its series")


if __name__ == "__main__":
    with exit_on_failure(LocalError, subprocess.TimeoutExpired):
        if sys.argv[1:] == ["--check"]:
            check_for_patch()
        else:
            build_library()
