"""The format of the messages in which the fork server reports new and exited workers to its node."""

from __future__ import annotations

import struct
from typing import Final

__all__ = ["STILL_RUNNING", "WORKER_STATUS_RECORD"]

WORKER_STATUS_RECORD: Final = struct.Struct("<IIi")
"""A worker's id, its pid, and its exit status as from `os.waitstatus_to_exitcode`, or `STILL_RUNNING`."""
STILL_RUNNING: Final = -(1 << 31)
