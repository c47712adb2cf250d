"""The progress of a transfer, in a line on the terminal that is replaced again and again."""

from __future__ import annotations

import sys
import time
from typing import TYPE_CHECKING, Final, Self

from wetware.base.units import format_size
from wetware.cli.render import transient

if TYPE_CHECKING:
    from types import TracebackType

__all__ = ["Progress"]

EVERY: Final = 0.2
"""Seconds between two lines."""
QUIET: Final = 0.5
"""Seconds in which most is done, without a word."""


class Progress:
    """The progress line of one transfer, where stderr is a terminal. It disappears at the end of the block.

    Args:
        what: the transfer in words, such as `sending data`.
        unit: what is counted, such as `keys`; by default bytes.
    """

    def __init__(self, what: str, unit: str = "") -> None:
        self._unit = unit
        self._what = what
        self._began = self._last = time.monotonic()
        self._first: int | None = None
        self._shown = False

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        if self._shown:
            transient("")

    def __call__(self, done: int, total: int) -> None:
        """Show the number of bytes that have been transferred, and of all."""
        now = time.monotonic()
        if self._first is None:
            self._first = done  # bytes that were there before count for the share, and not for the speed
        if now - self._began < QUIET or now - self._last < EVERY or not sys.stderr.isatty():
            return
        self._last, self._shown = now, True
        if self._unit:
            transient(f"{self._what}: {done} of {total} {self._unit}")
            return
        part = done * 100 // total if total else 100
        speed = format_size((done - self._first) / (now - self._began))
        transient(f"{self._what}: {part} % of {format_size(total)}, {speed}/s")
