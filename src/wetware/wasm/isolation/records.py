"""The messages between a node and its fork server."""

from __future__ import annotations

import struct
from typing import Final

__all__ = ["FORK", "FORK_FOR_COMPONENTS", "NO_SECCOMP", "PRELOAD", "STILL_RUNNING", "WORKER_STATUS_RECORD"]

FORK: Final = 0
"""A request for one worker. Each request is one byte."""
FORK_FOR_COMPONENTS: Final = 1
"""Like `FORK`, but this worker and all later ones start with the component engine ready."""
PRELOAD: Final = 2
"""A request to preload an interpreter. A file with its pickled recipe is attached, then its own files."""

NO_SECCOMP: Final = 3
"""The exit status of a fork server whose workers could not apply a filter of system calls."""

WORKER_STATUS_RECORD: Final = struct.Struct("<IIi")
"""A worker's id, its pid, and its exit status as from `os.waitstatus_to_exitcode`, or `STILL_RUNNING`."""
STILL_RUNNING: Final = -(1 << 31)
