"""Bounds the memory and the time that a sender can make a receiver spend on one value."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.base.in_guest import IS_GUEST
from wetware.errors import TypedValueError

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.base.steps import Steps

__all__ = ["MAX_BUILT_BYTES", "Budget"]

MAX_BUILT_BYTES: Final = 256 << 20
_COMPARISONS_PER_BYTE: Final = 4


class Budget:
    """Counts the estimated bytes of what is built. A guest has its own limits instead.

    Args:
        memory_limit: the sender's, if it is known. `MAX_BUILT_BYTES` applies in any case.

    Attributes:
        used: the bytes of memory so far.
    """

    __slots__ = ("_cost", "_memory_limit", "used")

    def __init__(self, memory_limit: int | None = None) -> None:
        self.used = 0
        self._cost = 0
        self._memory_limit = memory_limit

    def spend(self, size: int) -> None:
        """Count bytes before they are allocated. Raises `TypedValueError` beyond a limit."""
        self.used += size
        self.weigh(size)
        if self._memory_limit is not None and self.used > self._memory_limit:
            raise TypedValueError(
                f"the value is too costly to build (maximum {self._memory_limit >> 20} MiB, the memory limit "
                "of its sender): send it in parts, or raise that limit"
            )

    def weigh(self, size: int) -> None:
        """Count time, or memory that only a later use needs, as bytes towards `MAX_BUILT_BYTES` alone."""
        self._cost += size
        if self._cost > MAX_BUILT_BYTES and not IS_GUEST:
            raise TypedValueError(
                f"the value is too costly to build (maximum {MAX_BUILT_BYTES >> 20} MiB, less for many "
                "categories or equal hashes): send it in parts"
            )

    def compare(self, first: int, second: int) -> None:
        """Count the time to compare each of so many values or characters with each of so many others."""
        self.weigh(first * second // _COMPARISONS_PER_BYTE)

    def checking_hashes(self, keys: Iterable[object]) -> Steps[None]:
        """Count the time that equal hashes will take in a set or a dictionary.

        Their number says too little: one comparison of nested sets, or of a decimal with an integer, can be
        quadratic in their lengths.
        """
        first: dict[int, object] = {}
        texts: dict[int, str] = {}
        lengths: dict[int, int] = {}
        for key in () if IS_GUEST else keys:
            yield 1
            code = hash(key)
            if first.setdefault(code, key) is not key:
                text = repr(key)
                original = texts[code] = texts.get(code) or repr(first[code])
                if text == original and key == first[code]:  # a repetition makes no later lookup slower
                    continue
                before = lengths.get(code) or len(original)
                length = len(text)
                self.compare(before + length, before + length if code not in lengths else 2 * length)
                lengths[code] = before + length
