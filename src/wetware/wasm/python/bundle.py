"""Bundles: Python programs as zip archives of their files.

Invariants:

1. Archives are reproducible: names are sorted, times and modes are omitted, and nothing is compressed. So the
   archive's CID identifies the program.
2. Archives are untrusted: the number, sizes and names of their files are checked before anything is unpacked.
3. The entry point is `__main__.py`. A single-file program gets that name.
4. Reading a folder never follows a link out of it that a guest could have made.
"""

from __future__ import annotations

import codecs
import io
import os
import stat
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.base.system.host_paths import (
    check_links,
    open_host_path,
    open_without_links,
    resolve_host_path,
    trace_links,
)
from wetware.base.system.private_paths import find_private
from wetware.base.text import to_utf8
from wetware.base.zip_archive import zip_archive
from wetware.errors import LimitError, LocalError, WetwareError
from wetware.wasm.python.path_conflicts import check_paths_form_tree

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from zipfile import ZipInfo

__all__ = [
    "MAIN_FILE_NAME",
    "MAX_BUNDLE_BYTES",
    "MAX_FILES",
    "SHELL_SOURCE_PREFIX",
    "SNIPPET_RUNNER_SOURCE",
    "BundleError",
    "bundle",
    "check_name",
    "create_archive",
    "is_bundle",
    "read_program_files",
    "unbundle",
]

SHELL_SOURCE_PREFIX: Final = "from wetware.guest.processes.spawning import run_shell; run_shell("
"""The start of a main file that only runs a shell command."""
MAIN_FILE_NAME: Final = "__main__.py"
SNIPPET_RUNNER_SOURCE: Final = b"from wetware.guest.snippets import main\nmain()\n"
"""The main module of the program that reads and runs snippets."""
MAX_FILES: Final = 20_000
MAX_BUNDLE_BYTES: Final = 250 * 1024 * 1024
"""The maximum size of a program's files. With their headers, they fit the 256 MiB that a node loads."""
MAX_INFLATED_BYTES: Final = 64 * 1024 * 1024
"""The maximum unpacked size of a compressed archive, because nodes account for a program by archive size."""
MAX_NAME_LENGTH: Final = 1_000

_EXCLUDED_DIRS: Final = frozenset({"__pycache__", "node_modules", "venv"})
_EXCLUDED_TOP_LEVEL_DIRS: Final = frozenset({"build", "dist", "tests"})
_EXCLUDED_SUFFIXES: Final = (
    ".pyc",
    ".pyz",
    ".whl",
)  # build products, and packages, which must be included unpacked
_COMMON_MAIN_NAMES: Final = ("app.py", "main.py", "run.py", "cli.py")


class BundleError(LocalError):
    """The folder or archive is not a valid Python program."""


def is_bundle(source: bytes) -> bool:
    """Return whether the bytes look like a zip archive."""
    return source[:4] == b"PK\x03\x04"


def bundle(path: str) -> bytes:
    """Archive a program on disk. Raises the errors of `read_program_files` and `create_archive`."""
    return create_archive(read_program_files(path))


def read_program_files(path: str | os.PathLike[str]) -> dict[str, bytes]:
    """Read the files of a program on disk, keyed by their names in the archive.

    Hidden files, caches, virtual environments and archives are skipped, as are the top-level folders `build`,
    `dist` and `tests`.

    Raises:
        BundleError: The folder has no `__main__.py`, or a file cannot be read or is an unsafe link.
        LimitError: There are more than `MAX_FILES` files or `MAX_BUNDLE_BYTES` bytes.
    """
    root = Path(path)
    try:
        if root.is_dir() and not (root / MAIN_FILE_NAME).is_file():
            raise BundleError(_missing_main_message(root))
        opener: Callable[[str, int], int] = open_host_path
        found = {MAIN_FILE_NAME: root}
        if root.is_dir():
            root = resolve_host_path(root)
            found, opener = _files_in_folder(root), partial(_open_in_folder, root)
        files: dict[str, bytes] = {}
        total = 0
        for name, each in found.items():
            with open(each, "rb", opener=opener) as file:
                _check_size_limits(len(found), total + os.fstat(file.fileno()).st_size)
                files[name] = _normalized_content(name, file.read() or b"")
            total += len(files[name])
            _check_size_limits(len(found), total)
    except LocalError as error:
        raise BundleError(str(error)) from None
    except OSError as error:
        raise BundleError(f"{error.filename or path} cannot be read: {error.strerror}") from None
    return files


def _open_in_folder(root: Path, path: str, flags: int) -> int:
    """Open a file of the folder whose real path is `root`. Raises `LocalError` for an unsafe link."""
    real, links = trace_links(path)
    check_links(real, links)
    # That check needs a mark, which a copy of a granted folder lacks. But no guest can make an absolute link.
    for link in map(Path, links):
        if (
            link.is_relative_to(root)
            and not Path(real).is_relative_to(root)
            and not link.readlink().is_absolute()
        ):
            raise BundleError(
                f"{str(link)!r} is a relative link that leads out of the program's folder, and a sandboxed "
                f"program could have made it; if it is yours, copy the file, or link to {real!r}"
            )
    return open_without_links(real, flags | os.O_NONBLOCK)  # the file may have become a link or a pipe


def _normalized_content(name: str, content: bytes) -> bytes:
    """Return a file's content for the archive, converting Python source saved as UTF-16 to UTF-8."""
    if name.endswith(".py") and content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return to_utf8(content)
    return content


def _missing_main_message(root: Path) -> str:
    said = f"the folder {root} has no {MAIN_FILE_NAME}: "
    usual = next((name for name in _COMMON_MAIN_NAMES if (root / name).is_file()), None)
    if usual is not None:
        return f"{said}rename its {usual} to {MAIN_FILE_NAME}, or give that file: {root / usual}"
    return f"{said}put the program's entry point into a file of that name"


def create_archive(files: Mapping[str, bytes]) -> bytes:
    """Create a reproducible archive from files by name.

    Raises:
        LimitError: There are more than `MAX_FILES` files or `MAX_BUNDLE_BYTES` bytes.
    """
    _check_size_limits(len(files), sum(map(len, files.values())))
    return zip_archive(files)


def _files_in_folder(root: Path) -> dict[str, Path]:
    found: dict[str, Path] = {}
    for directory, below, names in os.walk(root):
        left_out = _EXCLUDED_DIRS | _EXCLUDED_TOP_LEVEL_DIRS if Path(directory) == root else _EXCLUDED_DIRS
        below[:] = [name for name in below if name not in left_out and not name.startswith(".")]
        for name in names:
            path = Path(directory, name)
            if name.startswith(".") or name.endswith(_EXCLUDED_SUFFIXES):
                continue
            if not stat.S_ISREG(path.stat().st_mode):
                continue
            found[path.relative_to(root).as_posix()] = path
            _check_size_limits(len(found), 0)
    if private := find_private(root, found):
        raise BundleError(
            f"the program would include {private}, which holds a node's own keys or data; move that out of "
            "the program's folder"
        )
    return found


def _check_size_limits(files: int, size: int, max_bytes: int = MAX_BUNDLE_BYTES) -> None:
    for what, used, allowed in (("files", files, MAX_FILES), ("bytes", size, max_bytes)):
        if used > allowed:
            raise LimitError(
                f"the program has more than {allowed} {what}; leave out what it does not need, or give "
                "it data through a granted directory",
                limit=f"bundle-{what}",
                used=used,
                allowed=allowed,
            )


def unbundle(source: bytes) -> dict[str, bytes]:
    """Extract the files of an archive.

    Raises:
        BundleError: The archive is corrupt or encrypted, has a path that escapes it or conflicts with
            another, or has no `__main__.py`.
        LimitError: See `bundle`.
    """
    import zipfile

    from wetware.wasm.python.zip_entries import read_entry

    max_bytes = min(max(len(source), MAX_INFLATED_BYTES), MAX_BUNDLE_BYTES)
    try:
        with zipfile.ZipFile(io.BytesIO(source)) as archive:
            entries = [entry for entry in archive.infolist() if not entry.is_dir()]
            _check_size_limits(len(entries), sum(entry.file_size for entry in entries), max_bytes)
            _check_entries(entries, len(source))
            files = {entry.filename: read_entry(archive, entry) for entry in entries}
    except WetwareError:
        raise
    except Exception as error:  # noqa: BLE001 - each way of compressing has errors of its own
        raise BundleError(f"the archive cannot be read: {error}; make it again") from None
    _check_size_limits(len(files), sum(map(len, files.values())), max_bytes)
    if MAIN_FILE_NAME not in files:
        raise BundleError(f"the archive has no {MAIN_FILE_NAME}, so it has no entry point")
    return files


def _check_entries(entries: Sequence[ZipInfo], archive_bytes: int) -> None:
    """Raise `BundleError` unless the files form a tree, and unpacking them takes bounded time and memory."""
    for entry in entries:
        check_name(entry.filename)
    if (packed := sum(entry.compress_size for entry in entries)) > archive_bytes:
        raise BundleError(
            f"the archive has {archive_bytes} bytes, but its files claim to take {packed}; make it again"
        )
    try:
        # If a name occurs twice, its last entry counts, as in `zipfile`.
        check_paths_form_tree({entry.filename: False for entry in entries}.items(), MAX_FILES)
    except ValueError as error:
        raise BundleError(f"the archive's files cannot be unpacked: {error}; rename or remove some") from None


def check_name(name: str) -> None:
    """Raise `BundleError` if a file name would lead outside its archive."""
    parts = name.split("/", MAX_NAME_LENGTH)
    if len(name) > MAX_NAME_LENGTH or not all(parts) or "\0" in name or {".", ".."} & set(parts):
        raise BundleError(
            f"the archive has a file {name[:80]!r}, whose name is not a safe relative path; rebuild it"
        )
