"""A value's plain data and its shape, in memory and in a message or a record.

An envelope is `{KEY: shape, "value": plain}`. Only a whole value has one, and only if it needs one.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, TypeAlias, cast

from wetware.base.typed_values.stand_ins import StandIn

__all__ = ["KEY", "MAX_DEPTH", "Header", "Packed", "Typed", "is_envelope", "opened"]

Typed: TypeAlias = bool | Sequence[type] | None
"""The option, whose list names the classes of records and enums. Only wetware sets False, for plain data."""
Header: TypeAlias = tuple[str | int | None, ...]
"""The name of a type, and the details that many of its values share, such as a time zone."""

KEY: Final = "$wetware.typed"
MAX_DEPTH: Final = 200
"""Of a shape. Hashing nested tuples has no limit on recursion, and could overflow the stack."""


class Packed(StandIn):
    """Plain data with its shape. It can be sent on without building the value."""

    __slots__ = ("plain", "shape")

    def __init__(self, plain: object, shape: object = None) -> None:
        self.plain = plain
        self.shape = shape

    def __plain__(self) -> object:
        return self.plain

    def sealed(self) -> object:
        """Return the form for a message or a record. Data that resembles an envelope gets one too."""
        if self.shape is None and not is_envelope(self.plain):
            return self.plain
        return {KEY: self.shape, "value": self.plain}


def is_envelope(sent: object) -> bool:
    """Return whether plain data has the form of an envelope."""
    return type(sent) is dict and KEY in sent


def opened(sent: object) -> Packed:
    """Reverse `Packed.sealed`."""
    if not is_envelope(sent):
        return Packed(sent)
    envelope = cast("dict[str, object]", sent)
    return Packed(envelope.get("value"), envelope[KEY])
