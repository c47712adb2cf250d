"""A progress line for transfers, which is updated in place on the terminal."""

from __future__ import annotations

import sys
import time
from typing import TYPE_CHECKING, Final, Self

from wetware.base.units import format_size
from wetware.cli.render import show_transient_line

if TYPE_CHECKING:
    from types import TracebackType

__all__ = ["Progress"]

UPDATE_INTERVAL_SECONDS: Final = 0.2
"""The minimum time between updates."""
INITIAL_DELAY_SECONDS: Final = 0.5
"""Nothing is shown for this long, since most transfers finish sooner."""


class Progress:
    """A progress line for one transfer.

    The line is shown only if stderr is a terminal, and is erased when the `with` block exits.

    Args:
        what: a description of the transfer, such as `sending data`.
        unit: what is counted, such as `keys`; by default bytes.
    """

    def __init__(self, what: str, unit: str = "") -> None:
        self._unit = unit
        self._description = what
        self._started = self._last_update = time.monotonic()
        self._initial_count: int | None = None
        self._shown = False

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        if self._shown:
            show_transient_line("")

    def __call__(self, done: int, total: int) -> None:
        """Show that `done` of `total` units have been transferred."""
        now = time.monotonic()
        if self._initial_count is None:
            self._initial_count = done  # resumed bytes count toward the percentage, but not the speed
        if (
            now - self._started < INITIAL_DELAY_SECONDS
            or now - self._last_update < UPDATE_INTERVAL_SECONDS
            or not sys.stderr.isatty()
        ):
            return
        self._last_update, self._shown = now, True
        if self._unit:
            show_transient_line(f"{self._description}: {done} of {total} {self._unit}")
            return
        part = done * 100 // total if total else 100
        speed = format_size((done - self._initial_count) / (now - self._started))
        show_transient_line(f"{self._description}: {part} % of {format_size(total)}, {speed}/s")
