"""Gives the standard library, whose code is in the interpreter's snapshot, a place on `sys.path`."""

from __future__ import annotations

import sys
from importlib.abc import PathEntryFinder
from typing import TYPE_CHECKING, Final, Protocol

if TYPE_CHECKING:
    from collections.abc import Iterator
    from importlib.machinery import ModuleSpec
    from types import ModuleType

__all__ = ["LIBRARY", "PREFIX", "VERSION_FOLDER", "Snapshot", "folder_of", "install"]

PREFIX: Final = "/usr/local"
"""A link into /tmp, whose files are saved with the session, but not returned as results."""
VERSION_FOLDER: Final = f"lib/python{sys.version_info.major}.{sys.version_info.minor}"
LIBRARY: Final = f"{PREFIX}/{VERSION_FOLDER}"


class Snapshot(Protocol):
    """The importer of the snapshot's modules."""

    modules: dict[str, tuple[bool, bytes]]

    def find_spec(self, fullname: str, /) -> ModuleSpec | None:
        """Return the spec of a module, if the snapshot has it."""


def folder_of(package: str) -> str:
    """Return the entry in the `__path__` of a package of the snapshot."""
    return f"{LIBRARY}/{package.replace('.', '/')}"


class _LibraryFinder(PathEntryFinder):
    def __init__(self, snapshot: Snapshot, package: str) -> None:
        self._snapshot, self._package = snapshot, package

    def find_spec(self, fullname: str, _target: ModuleType | None = None) -> ModuleSpec | None:
        return self._snapshot.find_spec(fullname) if fullname.rpartition(".")[0] == self._package else None

    def iter_modules(self, prefix: str = "") -> Iterator[tuple[str, bool]]:
        """Yield the name of each module, and whether it is a package, for `pkgutil`."""
        for fullname, (is_package, _) in sorted(self._snapshot.modules.items()):
            package, _, name = fullname.rpartition(".")
            if package == self._package:
                yield prefix + name, is_package


def install(snapshot: Snapshot) -> None:
    """Set the interpreter's prefixes, and make `LIBRARY` and its packages' folders searchable."""

    def finder_for(path: str) -> _LibraryFinder:
        package = path.removeprefix(LIBRARY)[1:].replace("/", ".")
        if path == LIBRARY or (package in snapshot.modules and path == folder_of(package)):
            return _LibraryFinder(snapshot, package)
        raise ImportError("not a folder of the standard library", path=path)

    sys.prefix = sys.exec_prefix = sys.base_prefix = sys.base_exec_prefix = PREFIX
    vars(sys.modules["site"])["PREFIXES"] = [PREFIX]
    sys.path_hooks.insert(0, finder_for)
    sys.path_importer_cache.clear()
    for name, module in sys.modules.items():  # these have the folders of the build
        if name in snapshot.modules and hasattr(module, "__path__"):
            module.__path__[:] = [folder_of(name)]
