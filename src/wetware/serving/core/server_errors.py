"""Detects that too many responses of a site are server errors. No I/O."""

from __future__ import annotations

import math
from collections import deque
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["ServerErrors"]

STREAK: Final = 20
"""This many consecutive errors of a service start a problem, and as many other responses end it."""
MIN_STREAK: Final = 3
WINDOW_RESPONSES: Final = 100
HIGH_SHARE: Final = 0.25
MIN_ERRORS: Final = 10
"""The smallest number of errors that can be a high share."""


class ServerErrors:
    """Watches the statuses of a site's responses.

    Args:
        replicas: returns the number of sites that share the requests, and so also a streak of errors.
        on_change: called when `problem` has changed.

    Attributes:
        problem: describes the errors; empty while there are few.
        ignored_client: the address of a health check in progress, whose response would dilute the share.
    """

    def __init__(self, replicas: Callable[[], int], on_change: Callable[[], None]) -> None:
        self._replicas = replicas
        self._on_change = on_change
        self._window = deque[bool](maxlen=WINDOW_RESPONSES)
        self._streak = 0  # of responses like the last one
        self.problem = ""
        self.ignored_client: tuple[str, int] | None = None

    def add(self, status: int) -> None:
        """Count a response."""
        failed, window = status >= 500, self._window
        self._streak = self._streak + 1 if window and window[-1] == failed else 1
        window.append(failed)
        if failed and not self.problem:
            errors = sum(window)
            is_streak = self._streak >= max(math.ceil(STREAK / max(self._replicas(), 1)), MIN_STREAK)
            if is_streak or errors >= max(MIN_ERRORS, HIGH_SHARE * len(window)):
                self.problem = f"many of its responses are 5xx errors, such as {status}"
                self._on_change()
        elif self.problem and not failed and self._streak >= STREAK:
            self.problem = ""
            window.clear()
            self._on_change()
