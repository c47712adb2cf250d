"""Converts a result to the form that its call has asked for: plain, typed, or plain with its decimals."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple, TypeAlias

from wetware.base.typed_values.envelope import Packed
from wetware.base.typed_values.packing import pack
from wetware.base.values import plain_data
from wetware.base.values.plain_steps import encode_or_copy
from wetware.base.values.plain_values import marking_decimals, to_sendable

if TYPE_CHECKING:
    from wetware.base.steps import Steps
    from wetware.base.values.declared_fields import Declared

__all__ = ["Encoded", "ReplyForm"]

Encoded: TypeAlias = "bytes | tuple[Steps[bytes], int]"
"""A result of `encode_or_copy`."""


class ReplyForm(NamedTuple):
    """What a caller gets.

    Attributes:
        is_typed: Whether all values keep their types.
        keeps_decimals: Whether the call has offered its types to an actor (`offered_types.py`).
        is_for_creator: Whether the caller is this actor's creator, which gets the details of errors.
    """

    is_typed: bool
    keeps_decimals: bool
    is_for_creator: bool

    def encode(self, result: object, declared: Declared | None) -> tuple[Encoded, dict[str, object]]:
        """Return an encoded result, and the reply's other fields. Raises `LocalError`, also for a handle."""
        if not (self.is_typed or self.keeps_decimals):  # a shortcut, which converts only if it must
            return encode_or_copy(result, declared), {}
        converted, fields = self.seal(self.convert(result, declared))
        return encode_or_copy(converted, is_converted=True), fields

    def convert(self, value: object, declared: Declared | None) -> object:
        """Convert a value, of which a type hint may select the fields. Handles stay as they are."""
        if self.is_typed:
            return pack(value, declared)
        if self.keeps_decimals:
            return to_sendable(value, marking_decimals, declared)
        return to_sendable(value, declared=declared)

    def seal(self, converted: object) -> tuple[object, dict[str, object]]:
        """Return the plain data for a result of `convert`, and the reply's field for its shape, if any."""
        if isinstance(converted, Packed):
            return converted.sealed(), {}
        if not self.keeps_decimals:
            return converted, {}
        from wetware.spawn.calls.offered_types import decimal_shape  # a host never needs it

        return converted, {"shape": plain_data.encode(decimal_shape(converted))}
