"""Notices the native modules that pip installs during a session, and knows why its snippets still lack them.

It only decides when to ask for a link (`guest/step_parts.py`). The host finds the modules by itself.
"""

from __future__ import annotations

import os
import re
import sys
from enum import Enum, auto
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.guest.runner.site_packages import SITE_PACKAGES

if TYPE_CHECKING:
    from types import ModuleType

__all__ = [
    "UNLINKED",
    "has_import",
    "is_due",
    "is_outdated",
    "look",
    "note_attempt",
    "note_compilation",
    "note_failed_import",
    "note_session",
]

_TOO_NEW: Final = (
    "it was installed while this snippet ran. Import it in the next snippet, which keeps the variables; if "
    "that fails too, run the snippet `%restart`"
)
_BUSY: Final = (
    "it cannot be added to this session yet, because {}. Then import it in a new snippet; or use it in a "
    "`python` command now"
)
_COMPILING: Final = (
    "the newly installed modules are still being compiled. Run the import again: it waits for them, for at "
    "most its timeout"
)
_FAILED: Final = (
    "the newly installed modules cannot be added to this session, because {}. If a package is at fault, "
    "uninstall it. Otherwise try a `python` command; or the snippet `%restart`, which keeps the files but "
    "not the variables"
)


class _Attempt(Enum):
    """When to ask the host for a link."""

    NEXT_SNIPPET = auto()
    NEXT_IMPORT = auto()
    """The last one has met running work, or the compiler. Asking before each snippet would slow them all."""


UNLINKED: Final[list[_Attempt]] = []
"""Has an entry while the host may be able to link further modules."""
_is_session: Final = [False]
_problem: Final = [""]
_folder_time: Final = [0]
_versions: Final[dict[str, str]] = {}
"""The last known package and `RECORD` line of each module, by its path in `site-packages`."""
_releases: Final[dict[str, str]] = {}
"""The last known version of each package, also of those without native modules."""
_outdated: Final[dict[str, ModuleType]] = {}
"""The imported top-level packages whose native modules were replaced afterwards."""


def note_session() -> None:
    """Note that this interpreter is a session's. Others cannot get further modules."""
    _is_session[0] = True


def look() -> bool:
    """Return whether modules wait for a link. Unless `site-packages` has changed, this is one `stat`."""
    try:
        if _is_session[0] and (modified := os.stat(SITE_PACKAGES).st_mtime_ns) != _folder_time[0]:  # noqa: PTH116 - `Path` is slower
            is_complete = all([*map(_read_package, Path(SITE_PACKAGES).glob("*.dist-info"))])
            _folder_time[0] = modified if is_complete else 0
    except OSError:
        pass
    return bool(UNLINKED)


def _read_package(folder: Path) -> bool:
    """Take note of a package's modules. Return False if pip may still be writing its metadata."""
    try:
        is_native = b"wasm32" in (folder / "WHEEL").read_bytes()
        lines = (folder / "RECORD").read_text("utf-8", "replace").splitlines() if is_native else []
    except OSError:
        return False
    package, _, release = folder.name.lower().partition("-")
    is_upgrade = _releases.get(package, release) != release
    _releases[package] = release
    for line in lines:
        path, version = line.partition(",")[0], f"{folder.name} {line}"
        if path.endswith(".so") and _versions.get(path) != version:
            if is_upgrade or path in _versions:
                _note_upgrade(path.partition("/")[0].partition(".")[0])
            _versions[path] = version
            UNLINKED[:] = [_Attempt.NEXT_SNIPPET]
            _problem[0] = _TOO_NEW
    return True


def _note_upgrade(package: str) -> None:
    module = sys.modules.get(package)
    if module is not None and getattr(module, "__file__", None) and _outdated.get(package) is not module:
        _outdated[package] = module
        note = (
            f"note: {package} is already imported, so snippets keep its old version until you run `%restart`"
        )
        print(note, file=sys.stderr)  # noqa: T201 - it is part of the snippet's result


def is_outdated(name: str) -> bool:
    """Return whether a module would be mixed with the imported code of an earlier version of its package."""
    package = name.partition(".")[0]
    return package in _outdated and sys.modules.get(package) is _outdated[package]


def has_import(source: str) -> bool:
    """Return whether a source may have an import statement."""
    return re.search(r"(?m)(?:^|[;:])[ \t]*(?:from[ \t]+[\w.]+[ \t]+)?import\b", source) is not None


def is_due(source: str) -> bool:
    """Return whether to ask for a link before this source runs."""
    return _Attempt.NEXT_SNIPPET in UNLINKED or "import" in source


def note_attempt(problem: str, *, is_busy: bool) -> None:
    """Record that the modules were linked, or why they were not."""
    UNLINKED[:] = [_Attempt.NEXT_IMPORT] if is_busy else []
    _problem[0] = problem and (_BUSY if is_busy else _FAILED).format(problem)


def note_compilation() -> None:
    """Record that the host has stopped waiting for the modules, and still compiles them."""
    UNLINKED[:] = [_Attempt.NEXT_IMPORT]
    _problem[0] = _COMPILING


def note_failed_import(path: str) -> str:
    """Ask for another link, and return why a module is missing; or "" if a link has not added it."""
    look()
    if path not in _versions:
        return ""
    UNLINKED[:] = [_Attempt.NEXT_SNIPPET]
    return _problem[0]
