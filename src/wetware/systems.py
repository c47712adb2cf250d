"""The error for operating systems on which a part of wetware cannot run.

Modules that need Linux or POSIX raise it while they are imported, before they fail on a missing name.
"""

from __future__ import annotations

import sys
from typing import Final

from wetware.errors import LocalError

__all__ = ["UnsupportedSystemError", "unsupported_system_error"]

_SYSTEM_NAMES: Final = {"darwin": "macOS", "win32": "Windows"}


class UnsupportedSystemError(LocalError, ImportError):
    """This part of wetware does not run on this operating system.

    It is also an `ImportError`, so that programs that treat wetware as optional keep working.
    """


def unsupported_system_error() -> UnsupportedSystemError:
    """Return the error that says what works on this system, and how to use the rest."""
    system: str = sys.platform
    libraries = "the libraries wetware.capnp and wetware.raft"
    if system == "win32":
        needs_linux, usable = "sandboxes, nodes and clients", libraries
        linux = "WSL 2 or a Linux container"
    else:
        needs_linux, usable = (
            "sandboxes, nodes, pools and jobs",
            f"the client wetware.connect and {libraries}",
        )
        linux = "a Linux container or virtual machine"
    return UnsupportedSystemError(
        f"wetware's {needs_linux} need Linux, but this system is {_SYSTEM_NAMES.get(system, system)}: "
        f"run wetware in {linux}; only {usable} can be used here"
    )
