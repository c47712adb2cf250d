"""Imports a session's own modules again when their files change, because it cannot start a new process.

Invariants:

1. Only source files that were found through `sys.path` are watched, and no installed packages.
2. A module is reloaded in place, so variables and `importlib.reload` still refer to it.
3. The modules that import a changed one are reloaded after it, because they may have copied its names.
4. The files are not examined while the host knows that none has changed.
"""

from __future__ import annotations

import contextlib
import linecache
import os
import re
import sys
from importlib.machinery import FileFinder, ModuleSpec, SourceFileLoader
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.guest import host

if TYPE_CHECKING:
    from types import ModuleType

__all__ = ["WATCHED", "reload_changed", "restart_count", "watch"]

_IMPORT_PATTERN: Final = r"(?m)^[ \t]*(?:from|import)[ \t][^(\n#]*(?:\([^)]*)?"


class _Source(NamedTuple):
    """The state of a module's file."""

    path: str
    stamp: tuple[int, int]
    digest: int
    imported_words: frozenset[str]


WATCHED: Final[dict[str, _Source]] = {}
"""The file of each module as it was imported, by module name."""
_find_spec: Final = FileFinder.find_spec
_seen_changes = 0  # the host's count at the last check


def restart_count() -> None:
    """Note that this is a new process, in which `host.source_changes` starts again."""
    global _seen_changes  # noqa: PLW0603 - it is state of the process
    _seen_changes = 0


def watch() -> None:
    """Record the files of all later imports. The hook is in the finder because pytest has its own loader."""
    FileFinder.find_spec = _find_and_record  # type: ignore[method-assign, assignment]  # the same arguments


def _find_and_record(
    finder: FileFinder, fullname: str, target: ModuleType | None = None
) -> ModuleSpec | None:
    spec = _find_spec(finder, fullname, target)
    is_import = target is not None or fullname not in sys.modules
    if is_import and spec and (path := spec.origin) and path.endswith(".py") and "site-packages" not in path:
        with contextlib.suppress(OSError):  # the import reports it
            WATCHED[fullname] = _read(path)
    return spec


def _stamp(path: str) -> tuple[int, int]:
    state = os.stat(path)  # noqa: PTH116 - it can run for each module before each snippet
    return state.st_mtime_ns, state.st_size


def _read(path: str) -> _Source:
    stamp, text = _stamp(path), Path(path).read_text(encoding="utf-8", errors="replace")
    words = re.findall(r"\w+", " ".join(re.findall(_IMPORT_PATTERN, text)))
    return _Source(path, stamp, hash(text), frozenset(words))


def _take_changed() -> list[str]:
    global _seen_changes  # noqa: PLW0603 - as above
    count = host.source_changes()
    if count and count == _seen_changes:
        return []
    changed = []
    for name, old in list(WATCHED.items()):
        if name not in sys.modules:
            del WATCHED[name]
            continue
        with contextlib.suppress(OSError):  # without a file, there is no newer version
            if _stamp(old.path) != old.stamp:
                WATCHED[name] = new = _read(old.path)
                changed += [name] if new.digest != old.digest else []
    _seen_changes = count
    return changed


def _imports(name: str, other: str) -> bool:
    return other.rpartition(".")[2] in WATCHED[name].imported_words


def reload_changed() -> None:
    """Reload the changed modules and those that import them, and say so on standard error."""
    if not (stale := _take_changed()):
        return
    for name in stale:  # the list grows
        stale += [each for each in WATCHED if each not in stale and _imports(each, name)]
    linecache.checkcache()
    reloaded = []
    while stale:
        ready = (each for each in stale if not any(_imports(each, other) for other in stale if other != each))
        stale.remove(name := next(ready, stale[0]))
        try:
            reloaded += [name] if _reload(name) else []
        except KeyboardInterrupt:
            _note(f"importing changed modules was interrupted; not updated: {', '.join([name, *stale])}")
            raise
    if reloaded:
        _note(
            f"imported {', '.join(reloaded)} again after a file changed; existing objects, and names from an "
            "earlier `from … import`, still have the old code"
        )


def _reload(name: str) -> bool:
    """Reload a module. If that is impossible, unload it and return False."""
    if (module := sys.modules.get(name)) is None:
        return False
    names = getattr(module, "__dict__", {})
    before, is_loaded = dict(names), False
    try:
        if type(loader := names.get("__loader__")) is SourceFileLoader:  # pytest must load its tests itself
            for key in before:  # or a deleted function or test would still exist
                if not key.startswith("__") and f"{name}.{key}" not in sys.modules:
                    del names[key]
            loader.exec_module(module)  # `importlib.reload` would search again, perhaps in another directory
            is_loaded = True
    except (Exception, SystemExit) as error:  # noqa: BLE001 - the snippet may be about to repair the file
        _note(f"importing the changed module {name} raised {error!r}; variables still refer to the old one")
    finally:
        if not is_loaded:
            names.update(before)
            sys.modules.pop(name, None)
            package, _, attribute = name.rpartition(".")
            if getattr(sys.modules.get(package), attribute, None) is module:
                delattr(sys.modules[package], attribute)  # or `from package import module` would find it
    return is_loaded


def _note(text: str) -> None:
    print(f"note: {text}", file=sys.stderr)  # noqa: T201 - it is part of the snippet's result
