"""Reports why a command is slow. On a terminal, it also shows the elapsed time."""

from __future__ import annotations

import sys
import threading
import time
from types import TracebackType
from typing import TYPE_CHECKING, Self

from wetware.cli.render import note, show_transient_line, supports_rich_output

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["WaitIndicator"]

TICK_SECONDS: float = 1.0
"""How often to update the elapsed time."""
POLL_INTERVAL_SECONDS: float = 0.2
"""How often to check whether there is a message to print."""
LONG_WAIT_SECONDS: float = 5.0
"""If a wait takes longer than this, its duration is printed when it ends."""


class WaitIndicator:
    """Shows a status message while a slow operation is in progress.

    Use it as a context manager. Leaving the block ends the wait.
    """

    def __init__(self) -> None:
        self._ended = threading.Event()
        self._thread: threading.Thread | None = None
        self._started = time.monotonic()
        self._reported = False

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.end(done=kind is None)

    def begin(
        self,
        what: str | Callable[[], str],
        *,
        after: float = 0.0,
        progress: Callable[[], float | None] = lambda: None,
    ) -> None:
        """Print a message after a delay. On a terminal, also show the elapsed time below it.

        Args:
            what: the message, or a function that returns the message. The function returns "" while there is
                nothing to report.
            after: the delay in seconds.
            progress: returns the approximate fraction done, to show with the time, or None if unknown.
        """
        if self._thread is None:
            self._thread = threading.Thread(
                target=self._show_message_after_delay, args=(what, after, progress), name="ww-waiting"
            )
            self._thread.start()

    def end(self, *, done: bool = True) -> None:
        """End the wait, and print its duration if it was long and `done` is true."""
        if self._thread is None:
            return
        self._ended.set()
        self._thread.join()
        self._thread = None
        self._ended.clear()
        seconds = time.monotonic() - self._started
        if done and self._reported and seconds > LONG_WAIT_SECONDS:
            note(f"done in {seconds:.0f} s")

    def _show_message_after_delay(
        self, what: str | Callable[[], str], after: float, progress: Callable[[], float | None]
    ) -> None:
        if self._ended.wait(after):
            return
        while not (message := what if isinstance(what, str) else what()):
            if self._ended.wait(POLL_INTERVAL_SECONDS):
                return
        note(message)
        self._reported = True
        if not supports_rich_output(sys.stderr):
            return
        while not self._ended.wait(TICK_SECONDS):
            part = progress()
            share = "" if part is None else f", about {100 * part:.0f} %"
            show_transient_line(f"{time.monotonic() - self._started:.0f} s{share}")
        show_transient_line("")
