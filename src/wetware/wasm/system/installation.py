"""Detects that the installation from which this process was started has been replaced.

`pip install -U` replaces the files under a running node. Modules that are already imported keep working, but
anything loaded afterwards would be missing or from another version. So loading is refused, with an error that
is both logged and raised.
"""

from __future__ import annotations

import logging
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Final

import wetware
from wetware.errors import BrokenError

if TYPE_CHECKING:
    from collections.abc import Sequence
    from types import ModuleType

__all__ = ["InstallationReplacedError", "check_installation_unchanged", "guard_imports"]

_PACKAGE_INIT_PATH: Final = Path(wetware.__file__)


class InstallationReplacedError(BrokenError):
    """The wetware installation was replaced or removed while this process was running."""


def _installation_identity() -> tuple[int, int] | None:
    try:
        found = _PACKAGE_INIT_PATH.stat()
    except OSError:
        return None
    return found.st_ino, found.st_mtime_ns


_IDENTITY_AT_START: Final = _installation_identity()
_logged: Final[list[bool]] = []


def check_installation_unchanged() -> None:
    """Raise `InstallationReplacedError` if the installed files have changed since startup."""
    if _installation_identity() == _IDENTITY_AT_START:
        return
    message = (
        f"wetware was upgraded or removed in {_PACKAGE_INIT_PATH.parent} while it ran; start this node again"
    )
    if not _logged:
        _logged.append(True)
        logging.getLogger("wetware").error("%s", message)
    raise InstallationReplacedError(message)


class _ImportGuard:
    """An import hook that prevents modules from different versions from being mixed."""

    def find_spec(
        self, fullname: str, _path: Sequence[str] | None, _target: ModuleType | None = None
    ) -> None:
        if fullname.startswith("wetware."):
            check_installation_unchanged()


def guard_imports() -> None:
    """Check the installation on every later wetware import. Use this only in dedicated node processes."""
    sys.meta_path.insert(0, _ImportGuard())
