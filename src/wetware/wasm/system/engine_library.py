"""Chooses wasmtime's C library: the operator's, else the one built for wetware, else the Python package's.

Invariants:

1. A library of another series is refused before it is loaded: `unsafe/capi.py` has the layouts of only these.
2. A process chooses once, and its helpers adopt that choice. If the file changes, nothing more loads it.
3. The name of all stored machine code depends on the library that has compiled it. wasmtime itself accepts
   code from its whole series, so a patch of its compiler would otherwise have no effect.
4. Only the operator's file is read and hashed at the start. Installed ones are identified by their names.

Tests: `tests/wasm/test_engine_library.py`.
"""

from __future__ import annotations

import contextlib
import os
import re
import struct
import sys
from importlib.util import find_spec
from pathlib import Path
from typing import Final, NamedTuple

from wetware.errors import BrokenError, LocalError
from wetware.systems import unsupported_system_error


class Series(NamedTuple):
    """A major version of wasmtime.

    Attributes:
        min_patched: The lowest version with all security fixes that were known at this release of wetware.
        end_of_support: The last day on which it gets fixes. wasmtime supports a series for two months.
    """

    min_patched: str
    end_of_support: str


SUPPORTED_SERIES: Final = {
    51: Series("51.0.2", "2027-01-20"),  # that of the Python package
    52: Series("52.0.1", "2027-02-20"),  # that of `native/engine`
}
BUILD_COMMAND: Final = "python3 make.py engine"
LIBRARY_VARIABLE: Final = "WW_WASMTIME_LIBRARY"
PACKAGED_ENGINE_DIRECTORY: Final = Path(__file__).parents[1] / "packaged_engine"
"""The folder into which that command and a release put a library, named `VERSION-SHA256.so`."""

_VERSION_PATTERN: Final = rb"\nversion: (\d+\.\d+\.\d+)\n\nThis is a bug in Wasmtime"
"""The C API has no function for the version, but this message of the library contains it."""
_ELF_HEADER: Final = struct.Struct("<4s36xQ10xHH")
"""The magic number, and the offset, entry size and length of the section table, which ends the file."""


class EngineLibrary(NamedTuple):
    """A file with wasmtime's C library.

    Attributes:
        sha256: The file's hash; "" if the version of the Python package identifies it.
        stamp: The file's inode, size and modification time when it was chosen.
    """

    path: str
    version: str
    sha256: str
    stamp: str

    @property
    def identity(self) -> str:
        """The name that distinguishes this library's machine code from that of others."""
        return f"{self.version}-{self.sha256}" if self.sha256 else self.version

    @property
    def series(self) -> Series:
        """What is known about its major version."""
        return SUPPORTED_SERIES[_numbers(self.version)[0]]

    @property
    def is_patched(self) -> bool:
        """Whether it has all known security fixes."""
        return _numbers(self.version) >= _numbers(self.series.min_patched)

    @property
    def code_suffix(self) -> str:
        """The suffix of installed machine code. A series' first package keeps that of earlier extras."""
        return ".cwasm" if self.identity.endswith(".0.0") else f".{self.identity[:24]}.cwasm"

    @property
    def is_replacement(self) -> bool:
        """Whether this is another library than the one for which a release has machine code."""
        return self.code_suffix != ".cwasm" and Path(self.path).parent != PACKAGED_ENGINE_DIRECTORY

    def check_unchanged(self) -> None:
        """Raise `BrokenError` if the file is no longer the one that was chosen."""
        if _stamp(Path(self.path)) != self.stamp:
            raise BrokenError(
                f"wasmtime's library {self.path} was replaced or removed; start this node again"
            )


CHOSEN: Final[list[EngineLibrary]] = []
"""This process's library, once it has needed one. `helper_main.py` puts the node's here."""


def current_library() -> EngineLibrary:
    """Return this process's library. Raises `LocalError` if it is unusable."""
    if not CHOSEN:
        if sys.platform != "linux":
            raise unsupported_system_error()
        CHOSEN.append(_operators_library() or _packaged_library() or _python_packages_library())
    return CHOSEN[0]


def inspect_library(path: Path) -> EngineLibrary:
    """Identify a library by its content, without loading it. Raises `LocalError` if it is unusable."""
    import hashlib  # the default start does not need it

    stamp = _stamp(path)
    try:
        if not path.is_file():
            raise unusable_library_error(path, "there is no such file")
        content = path.read_bytes()
    except OSError as error:
        raise unusable_library_error(path, error.strerror) from None
    magic, sections, entry_size, count = _ELF_HEADER.unpack_from(content.ljust(_ELF_HEADER.size))
    if magic != b"\x7fELF":
        raise unusable_library_error(path, "it is not a shared library")
    if len(content) < sections + entry_size * count:  # loading it would end this process with SIGBUS
        raise unusable_library_error(path, "it is truncated")
    found = re.search(_VERSION_PATTERN, content)
    version = found[1].decode() if found else "unknown"
    if not _is_supported(version):
        raise unusable_library_error(path, f"its wasmtime version is {version}")
    return EngineLibrary(str(path), version, hashlib.sha256(content).hexdigest(), stamp)


def newer_installed_library(used: EngineLibrary) -> EngineLibrary | None:
    """Return the newest installed library, if it is newer than `used`."""
    libraries = [used]
    for find in _packaged_library, _python_packages_library:
        with contextlib.suppress(LocalError):
            if (found := find()) and found.path != used.path:
                libraries.append(inspect_library(Path(found.path)))
    newest = max(libraries, key=lambda each: _numbers(each.version))
    return None if newest is used else newest


def unusable_library_error(path: str | Path, problem: object) -> LocalError:
    """Return the error for a file that cannot be the engine."""
    return LocalError(
        f"cannot use {path} as the engine: {problem}; unpack the C API of wasmtime "
        f"{max(SUPPORTED_SERIES)}.x for {os.uname().machine}, and set {LIBRARY_VARIABLE} to the "
        "absolute path of its lib/libwasmtime.so"
    )


def _operators_library() -> EngineLibrary | None:
    if not (path := os.environ.get(LIBRARY_VARIABLE)):
        return None
    if not Path(path).is_absolute():  # the current directory may be a project that a sandbox can write to
        raise unusable_library_error(path, "the path is relative")
    return inspect_library(Path(os.path.realpath(path)))  # so that a link can be switched while nodes run


def _packaged_library() -> EngineLibrary | None:
    for path in PACKAGED_ENGINE_DIRECTORY.iterdir() if PACKAGED_ENGINE_DIRECTORY.is_dir() else ():
        version, _, sha256 = path.stem.partition("-")
        if _is_supported(version):
            return EngineLibrary(str(path), version, sha256, _stamp(path))
    return None


def _python_packages_library() -> EngineLibrary:
    spec = find_spec("wasmtime")
    if spec is None or spec.origin is None:
        raise LocalError("the wasmtime package is not installed; install wetware with its dependencies")
    package = Path(spec.origin).parent
    path = package / f"linux-{os.uname().machine}" / "_libwasmtime.so"
    if not path.exists():
        raise LocalError(f"wasmtime ships no library for linux on {os.uname().machine}")
    # Read the version from the wheel's metadata directory: importlib.metadata would dominate the import time.
    for entry in os.listdir(package.parent):  # noqa: PTH208 - a list of names is quicker than a list of paths
        if match := re.fullmatch(r"wasmtime-([0-9]+(?:\.[0-9]+)*)\.dist-info", entry):
            if not _is_supported(match[1]):
                raise LocalError(
                    f"wasmtime {match[1]} is installed, but wetware needs "
                    f"{' or '.join(f'{major}.x' for major in SUPPORTED_SERIES)}; reinstall wetware"
                )
            return EngineLibrary(str(path), match[1], "", _stamp(path))
    raise LocalError("the installed wasmtime package has no version metadata; reinstall it from its wheel")


def _numbers(version: str) -> list[int]:
    return [*map(int, version.split("."))]


def _is_supported(version: str) -> bool:
    return version.startswith(tuple(f"{major}." for major in SUPPORTED_SERIES))


def _stamp(path: Path) -> str:
    try:
        found = path.stat()
    except OSError:
        return ""
    return f"{found.st_ino} {found.st_size} {found.st_mtime_ns}"
