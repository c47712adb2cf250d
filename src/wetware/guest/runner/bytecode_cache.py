"""Keeps the compiled code of source files for a sandbox's later `python` commands.

The cache is a folder of limited size in the sandbox's memory, which is not saved (`wasm/python/program.py`).
An entry is valid for a hash of the source: a file's time and size can survive a quick edit.
"""

from __future__ import annotations

import _imp
import contextlib
import errno
import marshal
import os
import posix  # unlike `os`, tests do not replace its functions
import sys
from importlib.machinery import SourceFileLoader
from importlib.util import MAGIC_NUMBER, cache_from_source, source_hash
from io import FileIO
from types import CodeType
from typing import TYPE_CHECKING, Final, Protocol

from wetware.guest.runner.package_patches import MODULE_PATCHES

if TYPE_CHECKING:
    from pathlib import Path
    from types import ModuleType

__all__ = ["install"]

_FOLDER: Final = "/usr/cache"
_REWRITER: Final = "_pytest.assertion.rewrite"
_HEADERS: Final = (MAGIC_NUMBER + b"\1\0\0\0", MAGIC_NUMBER + b"\3\0\0\0")
"""The starts of the `.pyc` files that have the hash of their source (PEP 552)."""
_get_code: Final = SourceFileLoader.get_code
_source_to_code: Final = SourceFileLoader.source_to_code


class _Config(Protocol):
    def getini(self, name: str) -> object: ...


def install() -> None:
    """Make imports and pytest use the cache instead of `__pycache__`."""
    file = _get_code.__code__.co_filename  # tracebacks skip frames of this file name
    _get_cached_code.__code__ = _get_cached_code.__code__.replace(co_filename=file)
    SourceFileLoader.get_code = _get_cached_code  # type: ignore[method-assign, assignment]  # the same arguments
    MODULE_PATCHES[_REWRITER] = _cache_rewritten_modules
    if _REWRITER in sys.modules:
        _cache_rewritten_modules(sys.modules[_REWRITER])


def _get_cached_code(loader: SourceFileLoader, fullname: str) -> CodeType | None:
    # An import hook that transforms the code must not share entries with plain imports.
    if getattr(loader.source_to_code, "__func__", None) is not _source_to_code:
        return _get_code(loader, fullname)
    source = loader.get_data(path := loader.get_filename(fullname))
    entry, digest = _entry(f"{sys.flags.optimize} {path}"), source_hash(source)
    if code := _load(entry, digest):
        return code
    if code := _load(
        cache_from_source(path), *(each + digest for each in _HEADERS)
    ):  # the built-in pip has these
        _imp._fix_co_filename(code, path)  # type: ignore[attr-defined]  # noqa: SLF001 - as `importlib` does
        return code
    return _store(entry, digest, loader.source_to_code(source, path))


def _cache_rewritten_modules(module: ModuleType) -> None:
    """Make pytest keep the modules whose assertions it has rewritten in the cache."""
    names = vars(module)
    rewrite = names["_rewrite_test"]

    def rewrite_test(path: Path, config: _Config) -> tuple[None, CodeType]:
        variant = names["PYTEST_TAG"], sys.flags.optimize, config.getini("enable_assertion_pass_hook")
        entry, digest = _entry(f"{variant} {path}"), source_hash(path.read_bytes())
        if code := _load(entry, digest):
            return None, code
        code = rewrite(path, config)[1]
        # pytest has read the file again.
        return None, _store(entry, digest, code) if source_hash(path.read_bytes()) == digest else code

    names.update(_read_pyc=lambda *_: None, _write_pyc=lambda *_: False, _rewrite_test=rewrite_test)


def _entry(key: str) -> str:
    return f"{_FOLDER}/{source_hash(os.fsencode(key)).hex()}.pyc"


def _load(path: str, *headers: bytes) -> CodeType | None:
    """Return the code in a file that starts with one of the headers, which have the same length."""
    with contextlib.suppress(OSError, EOFError, ValueError, TypeError):
        content = SourceFileLoader("", path).get_data(path)  # it refuses a job's data (`data_files.py`)
        if content.startswith(headers):
            code = marshal.loads(memoryview(content)[len(headers[0]) :])  # noqa: S302 - the sandbox's own
            return code if isinstance(code, CodeType) else None
    return None


def _store(path: str, digest: bytes, code: CodeType) -> CodeType:
    with contextlib.suppress(OSError, ValueError, MemoryError):
        _write(path, digest + marshal.dumps(code))
    return code


def _write(path: str, content: bytes) -> None:
    """Write an entry in one step. If the cache is full, remove the older half of the entries."""
    draft = f"{path}.{os.getpid()}"
    for is_last in (False, True):
        try:
            with FileIO(draft, "x") as file:
                rest = memoryview(content)
                while rest:
                    rest = rest[file.write(rest) :]
            posix.replace(draft, path)
        except OSError as error:
            posix.unlink(draft)
            if is_last or error.errno != errno.ENOSPC:
                raise
            names = posix.listdir(_FOLDER)  # in the order of their creation
            for name in names[: (len(names) + 1) // 2]:
                posix.unlink(f"{_FOLDER}/{name}")
        else:
            return
