"""Counts the uses of a grant against its limit. All holders of the grant share the count."""

from __future__ import annotations

from collections.abc import Mapping

from wetware.errors import LimitError, LocalError

__all__ = ["Allowance"]


class Allowance:
    """The remaining uses of a grant.

    Args:
        most: the maximum total number of uses, or a maximum for each kind. None for no limit.
        what: a plural noun for the uses, for messages.

    Raises:
        LocalError: a maximum is not an integer of 0 or more.
    """

    __slots__ = ("_left", "_most", "_what")

    def __init__(self, most: int | Mapping[str, int] | None, what: str) -> None:
        self._most: dict[str | None, int] = {}
        if isinstance(most, Mapping):
            self._most.update(most)
        elif most is not None:
            self._most[None] = most
        for number in self._most.values():
            if type(number) is not int or number < 0:
                raise LocalError(
                    f"the maximum number of {what} must be an integer of 0 or more, not {number!r}"
                )
        self._left = dict(self._most)
        self._what = what

    def names(self, *kinds: str) -> bool:
        """Return whether any of these kinds has its own limit."""
        return any(kind in self._left for kind in kinds)

    def take(self, *kinds: str) -> None:
        """Count one use, which may be of several kinds. Raises `LimitError` if none is left."""
        names: list[str | None] = [kind for kind in kinds if kind in self._left]
        for name in names or (names := [None]):
            if self._left.get(name) == 0:
                most, what = self._most[name], f"{self._what} of {name}" if name else self._what
                raise LimitError(
                    f"all {most} {what} that were granted are used up" if most else f"no {what} were granted",
                    limit="granted",
                    used=most,
                    allowed=most,
                )
        for name in names:
            if name in self._left:
                self._left[name] -= 1
