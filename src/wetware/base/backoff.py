"""Exponential backoff between retries."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    import random

__all__ = ["ExponentialBackoff", "exponential_delay"]

_JITTER_FRACTION: Final = 0.2
"""The random fraction by which a delay varies, so that many callers do not retry in lockstep."""


def exponential_delay(attempt: int, first: float, most: float) -> float:
    """Return the delay before an attempt. It starts at `first` seconds and doubles, up to `most` seconds."""
    return float(min(most, first * 2 ** min(attempt, 60)))


class ExponentialBackoff:
    """The retry schedule of one operation. The caller passes in the current time.

    Args:
        first: the initial delay in seconds.
        most: the maximum delay in seconds.
        random: the source of jitter; None for no jitter.

    Attributes:
        next: the time of the next attempt.
    """

    __slots__ = ("_attempt", "_random", "first", "most", "next")

    def __init__(self, first: float, most: float, random: random.Random | None = None) -> None:
        self.first = first
        self.most = most
        self._random = random
        self._attempt = 0
        self.next = float("-inf")

    def wait(self) -> float:
        """Return the current delay in seconds, and increase the delay for the next attempt."""
        seconds = exponential_delay(self._attempt, self.first, self.most)
        self._attempt += 1
        if self._random is not None:
            seconds *= self._random.uniform(1 - _JITTER_FRACTION, 1 + _JITTER_FRACTION)
        return seconds

    def is_due(self, now: float) -> bool:
        """Whether it is time for the next attempt."""
        return now >= self.next

    def start_attempt_if_due(self, now: float) -> bool:
        """Return whether the next attempt is due. If it is, also schedule the attempt after it."""
        if now < self.next:
            return False
        self.next = now + self.wait()
        return True

    def reset(self) -> None:
        """Reset the delay after a successful attempt."""
        self._attempt = 0
