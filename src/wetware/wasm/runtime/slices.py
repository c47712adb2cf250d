"""The outcomes of one time slice of a fiber."""

from __future__ import annotations

from typing import Final

__all__ = ["BLOCKED", "ENDED", "SLICE_EXPIRED"]

ENDED: Final = 0
"""The process has ended."""
SLICE_EXPIRED: Final = 1
"""The slice is over, and the process can continue."""
BLOCKED: Final = 2
"""The process is waiting for an event, which will wake it."""
