"""Limits how many times a granted capability may be used. All its holders share one counter."""

from __future__ import annotations

from collections.abc import Mapping
from threading import Lock
from typing import Final

from wetware.errors import LimitError, LocalError

__all__ = ["UsageLimiter"]

_CONSUMING: Final = Lock()
"""The holders of a grant can be on several event loops."""


class UsageLimiter:
    """Limits how many times a granted capability may be used.

    Args:
        most: the maximum total number of uses, or a maximum for each kind. None for no limit.
        what: a plural noun for the uses, for messages.

    Raises:
        LocalError: a maximum is not an integer of 0 or more.
    """

    __slots__ = ("_limits", "_noun", "_remaining")

    def __init__(self, most: int | Mapping[str, int] | None, what: str) -> None:
        self._limits: dict[str | None, int] = {}
        if isinstance(most, Mapping):
            self._limits.update(most)
        elif most is not None:
            self._limits[None] = most
        for number in self._limits.values():
            if type(number) is not int or number < 0:
                raise LocalError(
                    f"the maximum number of {what} must be an integer of 0 or more, not {number!r}"
                )
        self._remaining = dict(self._limits)
        self._noun = what

    def has_limit_for(self, *kinds: str) -> bool:
        """Return whether any of `kinds`, such as method names, has a separate limit besides the total one."""
        return any(kind in self._remaining for kind in kinds)

    def describe(self) -> list[str]:
        """Return a phrase for each limit, with what is left of it."""
        return [
            f"{self._remaining[kind]} of {most} {self._noun}{f' of {kind}' if kind else ''} left"
            for kind, most in self._limits.items()
        ]

    def consume(self, *kinds: str, count: int = 1) -> None:
        """Count uses against each separate limit named in `kinds`, or else against the total limit.

        Raises `LimitError` if fewer than `count` are left.
        """
        if self._remaining:
            with _CONSUMING:
                self._consume(kinds, count)

    def _consume(self, kinds: tuple[str, ...], count: int) -> None:
        names: list[str | None] = [kind for kind in kinds if kind in self._remaining]
        for name in names or (names := [None]):
            if (left := self._remaining.get(name, count)) < count:
                most, what = self._limits[name], f"{self._noun} of {name}" if name else self._noun
                spent = (
                    f"all {most} {what} that were granted are used up" if most else f"no {what} were granted"
                )
                raise LimitError(
                    f"the batch needs {count} {what}, with only {left} left" if left else spent,
                    limit="granted",
                    used=most - left,
                    allowed=most,
                )
        for name in names:
            if name in self._remaining:
                self._remaining[name] -= count
