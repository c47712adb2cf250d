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

    Attributes:
        used: the bytes so far.
    """

    __slots__ = ("used",)

    def __init__(self) -> None:
        self.used = 0

    def spend(self, size: int) -> None:
        """Count bytes before they are allocated. Raises `TypedValueError` beyond the limit."""
        self.used += size
        if self.used > MAX_BUILT_BYTES and not IS_GUEST:
            raise TypedValueError(
                f"the value is too costly to build (maximum {MAX_BUILT_BYTES >> 20} MiB, less for many "
                "categories or equal hashes): send it in parts"
            )

    def compare(self, first: int, second: int) -> None:
        """Count the time to compare each of so many values or characters with each of so many others."""
        self.spend(first * second // _COMPARISONS_PER_BYTE)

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
