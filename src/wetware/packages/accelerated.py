"""Decides whether a wheel works without its native code, and removes that code.

Invariants:

1. A wheel is usable if its package is known to have a fallback, or if each of its native files is a module
   that has its Python source beside it, or that the wheel imports only in a `try` that tolerates its absence.
   A program or a library that modules link to makes it unusable.
2. No package code is run, and repacking is deterministic.
3. This runs in pip's process, whose memory, disk space and time are bounded for untrusted callers.
"""

from __future__ import annotations

import ast
import fnmatch
import hashlib
import re
import zipfile
from typing import TYPE_CHECKING, Final

from wetware.wasm.python.wheels import is_machine_code_file, normalize_package_name, write_wheel
from wetware.wasm.python.zip_entries import read_entry

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from pathlib import Path

__all__ = ["PACKAGES_WITH_PURE_FALLBACK", "native_files", "without_native_code", "works_without_native_code"]

PACKAGES_WITH_PURE_FALLBACK: Final = frozenset(
    {"frozenlist", "markupsafe", "msgpack", "multidict", "propcache", "pyyaml", "tornado", "wrapt", "yarl"}
    | {"aiohttp", "coverage", "ijson", "lazy-object-proxy", "pymongo", "rapidfuzz", "simplejson"}
    | {"google-crc32c", "zope-interface"}
)
"""Packages whose native code only makes them faster."""

_PROGRAM_MAGIC: Final = b"\x7fELF"
_IMPORT_ERRORS: Final = frozenset({"ImportError", "ModuleNotFoundError", "Exception", "BaseException"})
_TESTS: Final = re.compile(r"(^|/)(tests?|benchmarks?)/")


def native_files(wheel: Path) -> list[str]:
    """Return the libraries and programs in a wheel."""

    def is_program(name: str) -> bool:
        with archive.open(name) as file:
            return file.read(len(_PROGRAM_MAGIC)) == _PROGRAM_MAGIC

    with zipfile.ZipFile(wheel) as archive:
        return [name for name in archive.namelist() if is_machine_code_file(name) or is_program(name)]


def works_without_native_code(wheel: Path) -> bool:
    """Return whether a wheel is usable (invariant 1)."""
    if normalize_package_name(wheel.name.partition("-")[0]) in PACKAGES_WITH_PURE_FALLBACK:
        return True
    with zipfile.ZipFile(wheel) as archive:
        names = set(archive.namelist())
        for name in native_files(wheel):
            folder, slash, file = name.rpartition("/")
            module = file.partition(".")[0]
            # mypyc puts the code of all compiled modules into one more library.
            has_source = f"{folder}{slash}{module}.py" in names or module.endswith("__mypyc")
            if not file.endswith(".so") or not (has_source or _is_optional(module, archive)):
                return False
    return True


def _is_optional(module: str, archive: zipfile.ZipFile) -> bool:
    guards: list[bool] = []
    for entry in archive.infolist():
        is_source = entry.filename.endswith(".py") and not _TESTS.search(entry.filename)
        if is_source and module.encode() in (source := read_entry(archive, entry)):
            try:
                guards += _imports_of(module, ast.parse(source), is_guarded=False)
            except SyntaxError, ValueError, RecursionError, MemoryError:
                return False
            if not all(guards):
                return False
    return bool(guards)


def _imports_of(module: str, node: ast.AST, *, is_guarded: bool) -> Iterator[bool]:
    """Yield for each import of a module whether the code goes on if it fails."""
    if isinstance(node, ast.Import | ast.ImportFrom):
        named = [getattr(node, "module", None) or "", *(each.name for each in node.names)]
        if module in ".".join(named).split("."):
            yield is_guarded
    body = node.body if isinstance(node, ast.Try) and any(map(_tolerates_absence, node.handlers)) else []
    for child in ast.iter_child_nodes(node):
        if not isinstance(child, ast.expr):
            yield from _imports_of(module, child, is_guarded=is_guarded or child in body)


def _tolerates_absence(handler: ast.ExceptHandler) -> bool:
    caught = handler.type is None or _IMPORT_ERRORS & set(re.findall(r"\w+", ast.unparse(handler.type)))
    gives_up = any(
        isinstance(each, ast.Raise) or (isinstance(each, ast.Attribute) and each.attr == "exit")
        for each in ast.walk(handler)
    )
    return bool(caught) and not gives_up


def without_native_code(
    wheel: Path, into: Path, omit: Iterable[str] = (), compression: int = zipfile.ZIP_STORED
) -> None:
    """Repack a wheel into a directory, as a pure-Python wheel without its native code.

    Files that match a pattern in `omit` are left out too.
    """
    name, version, *_ = wheel.name.split("-")
    with zipfile.ZipFile(wheel) as old:
        dropped = set(native_files(wheel)).union(*(fnmatch.filter(old.namelist(), each) for each in omit))
        kept = (each for each in old.infolist() if not each.is_dir() and each.filename not in dropped)
        files = {each.filename: read_entry(old, each) for each in kept}
    for inner in [each for each in files if each.endswith(".dist-info/WHEEL")]:  # for `pip check`
        files[inner] = re.sub(rb"(?m)^Tag:.*", b"Tag: py3-none-any", files[inner])
    origin = hashlib.sha256(wheel.read_bytes()).hexdigest()
    (into / f"{name}-{version}-py3-none-any.whl").write_bytes(write_wheel(files, origin, compression))
