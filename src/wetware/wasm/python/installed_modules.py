"""Finds the native modules that pip has installed among a sandbox's files.

The files are the only record of an installation, so its modules survive whatever the files survive.

Invariants:

1. A module is a `.so` file in the `RECORD` of a package whose `WHEEL` has a tag for WebAssembly. It is named
   by its path in `site-packages`, as a granted module is, so that both have the same cached machine code.
2. The guest writes these files, so the work of a search is bounded, and so is its result.
"""

from __future__ import annotations

import re
import stat
from itertools import islice
from typing import TYPE_CHECKING, Final, Protocol

from wetware.errors import LimitError, LocalError
from wetware.wasm.files.saved_files import TMP

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.wasm.files.saved_files import SavedFiles

__all__ = [
    "MAX_MODULES",
    "MAX_MODULE_BYTES",
    "SITE_PACKAGES",
    "PackageFolder",
    "check_sizes",
    "linking_failure",
    "list_modules",
    "saved_modules",
    "saved_package_names",
]

SITE_PACKAGES: Final = "lib/python3.14/site-packages"
"""The folder of packages, below a prefix."""
MAX_MODULES: Final = 500
MAX_MODULE_BYTES: Final = 128 << 20
"""The maximum number and total size of the installed modules of one interpreter."""
_MAX_LISTED_NAMES: Final = 4000
_MAX_TAG_BYTES: Final = 2 << 10
_MAX_RECORD_BYTES: Final = 4 << 20
"""The maximum total size of the `RECORD` files that are read in one folder. That of scipy has 100 KB."""
_MAX_SAVED_FOLDERS: Final = 8
_MODULE_RECORD: Final = re.compile(rb"^((?:[\w+-][\w.+-]{0,99}/){0,12}\w[\w.+-]{0,199}\.so),", re.MULTILINE)


class PackageFolder(Protocol):
    """A folder in which packages may be installed."""

    def names(self) -> Iterable[str]:
        """Yield the names of its entries."""

    def read(self, path: str, max_bytes: int) -> bytes:
        """Return the start of a regular file below it, or nothing if there is no such file."""


def list_modules(folder: PackageFolder) -> tuple[list[str], bool]:
    """Return the names of a folder's modules, and False if pip may still be writing a package's metadata."""
    found: list[str] = []
    is_complete, allowed = True, _MAX_RECORD_BYTES
    for name in sorted(islice(folder.names(), _MAX_LISTED_NAMES)):
        if not name.endswith(".dist-info"):
            continue
        metadata = folder.read(f"{name}/WHEEL", _MAX_TAG_BYTES)
        if b"wasm32" in metadata:
            metadata = folder.read(f"{name}/RECORD", allowed)
            allowed -= len(metadata)
            matches = islice(_MODULE_RECORD.finditer(metadata), MAX_MODULES + 1 - len(found))
            found += (each[1].decode() for each in matches)
        is_complete = is_complete and bool(metadata)
    return found, is_complete


def check_sizes(sizes: list[int], module_size: int | None) -> None:
    """Raise `LimitError` unless modules of these sizes may be linked under the limit `module_size`."""
    if module_size is not None and (largest := max(sizes, default=0)) > module_size:
        raise LimitError(
            f"a native module has {largest} bytes, and the limit `module_size` allows {module_size}: "
            "uninstall its package, or raise that limit in the session or the policy",
            limit="module_size",
        )
    if len(sizes) > MAX_MODULES or sum(sizes) > MAX_MODULE_BYTES:
        raise LimitError(
            f"the installed packages have more than {MAX_MODULES} native modules, or more than "
            f"{MAX_MODULE_BYTES >> 20} MiB of them: uninstall some",
            limit="native modules",
        )


def linking_failure(error: Exception) -> str:
    """Return what an import says after the modules could not be linked."""
    cause = str(error)[:1000] or repr(error)
    advice = ", so uninstall the one at fault" * isinstance(error, LocalError)
    return f"the installed packages cannot be linked{advice}: {cause}"


class _SavedFolder:
    def __init__(self, files: SavedFiles, inode: int) -> None:
        self._files, self._inode = files, inode

    def names(self) -> Iterable[str]:
        return self._files.names_in(self._inode)

    def below(self, path: str) -> _SavedFolder:
        inode = self._inode
        for name in path.split("/"):
            inode = self._files.names_in(inode).get(name, -1)
        return _SavedFolder(self._files, inode)

    def size(self, path: str) -> int:
        node = self._files.nodes.get(self.below(path)._inode)  # noqa: SLF001 - the same class
        return node.size if node is not None and stat.S_ISREG(node.mode) else 0

    def read(self, path: str, max_bytes: int) -> bytes:
        if not self.size(path):
            return b""
        chunks = self._files.nodes[self.below(path)._inode].chunks  # noqa: SLF001 - the same class
        return b"".join(chunks[: max_bytes // len(chunks[0]) + 1])[:max_bytes]


def saved_package_names(files: SavedFiles) -> set[str]:
    """Return the top-level files and folders that pip has installed for snippets."""
    return set(islice(_local_packages(files).names(), _MAX_LISTED_NAMES))


def _local_packages(files: SavedFiles) -> _SavedFolder:
    return _SavedFolder(files, TMP).below(f".local/{SITE_PACKAGES}")  # the target of `/usr/local`


def saved_modules(files: SavedFiles, module_size: int | None, *, environments: bool) -> dict[str, bytes]:
    """Return the modules among saved files, by name. Call it in a thread. Raises `LimitError`.

    With `environments`, those of virtual environments are included, unless their names are taken.
    """
    folders = [_local_packages(files)]
    if environments:
        prefixes = (inode for inode, node in files.nodes.items() if "pyvenv.cfg" in node.names)
        folders += (_SavedFolder(files, each).below(SITE_PACKAGES) for each in prefixes)
    found = {
        name: folder
        for folder in reversed(folders[:_MAX_SAVED_FOLDERS])
        for name in list_modules(folder)[0]
        if folder.size(name)
    }
    check_sizes([folder.size(name) for name, folder in found.items()], module_size)
    return {name: folder.read(name, MAX_MODULE_BYTES) for name, folder in found.items()}
