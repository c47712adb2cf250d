"""The watch over a node's clock, by which work is due.

The store itself reads no calendar. But a node whose clock is a year ahead would remove all results that
expire, wake all functions, and move each schedule to next year.
"""

from __future__ import annotations

import logging
import time
from typing import Final

from wetware.base.units import format_duration

__all__ = ["ClockWatch"]

TOLD: Final = 60.0
"""Seconds of a jump that is logged."""
BELIEVED: Final = 30 * 86400.0
"""The most seconds of a jump that may be a correction, as after a virtual machine has stood still."""

_log: Final = logging.getLogger("wetware.jobs")


def _offset() -> float:
    """The time at which the machine has started, by its clock; sleep does not change it."""
    return time.time() - time.clock_gettime(time.CLOCK_BOOTTIME)


class ClockWatch:
    """Notices jumps of the clock."""

    def __init__(self) -> None:
        self._believed = self._seen = _offset()

    def is_right(self) -> bool:
        """Whether the clock can be believed now; logs a jump since the last call."""
        offset = _offset()
        jump, self._seen = offset - self._seen, offset
        right = abs(offset - self._believed) <= BELIEVED
        if right:
            self._believed = offset
        if abs(jump) >= TOLD:
            _log.warning(
                "the clock of this machine has jumped %s by %s%s",
                "ahead" if jump > 0 else "back",
                format_duration(round(abs(jump))),
                ""
                if right
                else ": this node begins no work until it is set right, or the node is started again",
            )
        return right
