"""Converts a result to the form that its call has asked for: plain, typed, or plain with its decimals."""

from __future__ import annotations

from contextlib import suppress
from functools import cached_property, partial
from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias, TypeVar

from wetware.base.in_guest import IS_GUEST
from wetware.base.steps import finish
from wetware.base.typed_values.envelope import Packed
from wetware.base.typed_values.packing import SCALAR_TYPES, pack, with_packed_images, with_raw_arrays
from wetware.base.values import plain_data
from wetware.base.values.declared_fields import alternatives_of, class_of, declared_for, is_record
from wetware.base.values.plain_steps import encode_or_copy
from wetware.base.values.plain_values import marking_decimals, pack_image, to_sendable
from wetware.base.values.raw_parts import find_parts, split_result
from wetware.spawn.calls.handles import split_handles

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.base.steps import Steps
    from wetware.base.values.declared_fields import Declared
    from wetware.spawn.calls.undeclared_data import Outline

__all__ = ["Encoded", "ReplyForm", "ResultHint"]

Encoded: TypeAlias = "bytes | tuple[Steps[bytes], int]"
"""A result of `encode_or_copy`."""

_T = TypeVar("_T")
_NO_SCALARS: Final = (type(None), dict, list, tuple, set, frozenset)


class ResultHint:
    """The type hint of the values that one function sends: its results, items or a callback's arguments.

    Attributes:
        name: The function's name, for its warning (`undeclared_data.py`).
        hint: The hint, which may be inherited. `object` stands for none.
        module: The module in which the hint's quoted names are looked up.
        required: What the function's own return annotation declares. A value that does not fit that is
            refused. One that fits only that, and not `hint`, is sent with a warning.
    """

    def __init__(self, name: str, hint: object, module: str, required: Declared | None = None) -> None:
        self.name = name
        self.hint = hint
        self.module = module
        self.required = required

    @cached_property
    def _declared(self) -> Declared | None:
        return declared_for(None, "", {"": self.hint}, self.module) or self.required

    @cached_property
    def _outline(self) -> Outline:
        from wetware.spawn.calls.undeclared_data import outline_of  # most results are scalars

        return outline_of((self.hint, self.module))

    @cached_property
    def _describes_scalars(self) -> bool:
        """False if the hint has only None, containers and records. A date, say, may be returned as text."""
        with suppress(Exception):  # a hint can be any object
            kinds = [class_of(each) for each, _ in alternatives_of(self.hint, self.module)]
            return not all(issubclass(kind, _NO_SCALARS) or is_record(kind) for kind in kinds)
        return True

    def check_scalar(self, value: object) -> None:
        """Warn if a scalar is sent where the hint describes none."""
        if value is not None and not IS_GUEST and not self._describes_scalars:
            self._warn(f"a value of type {type(value).__name__} that its annotation does not declare")

    def encode(self, value: object) -> Encoded:
        """Like `encode_or_copy`, with the selection of fields and the warning."""
        check = None if IS_GUEST or self.hint is object else partial(self._checking, _class_of_rows(value))
        return self._selecting(partial(encode_or_copy, value, check=check))

    def convert(self, value: object, converter: Callable[[object, Declared | None], object]) -> object:
        """Return the plain or packed data that `converter` makes of the selected fields, with the warning."""

        def attempt(declared: Declared | None) -> object:
            converted = converter(value, declared)
            plain = converted.plain if isinstance(converted, Packed) else converted
            if declared is not self.required and plain is converted:
                plain_data.encode(split_handles([plain])[0])  # only that shows whether the value has fitted
            if type(value) in SCALAR_TYPES:
                self.check_scalar(value)
            elif not IS_GUEST and self.hint is not object:
                finish(self._checking(_class_of_rows(value), plain))
            return converted

        return self._selecting(attempt)

    def _checking(self, source: type, plain: object) -> Steps[None]:
        try:
            yield from self._outline.checking(plain, self.name, source)
        except Exception:  # noqa: BLE001 - a hint can be any object, and the check must not fail a call
            self._warn("data under an annotation that cannot be read")

    def _selecting(self, attempt: Callable[[Declared | None], _T]) -> _T:
        """Convert by the hint, or else by the required part of it."""
        declared = self.required
        with suppress(Exception):
            declared = self._declared
            if declared is not self.required:
                return attempt(declared)
        converted = attempt(self.required)
        if declared is not self.required:
            self._warn("all fields of a value that does not fit its annotation")
        return converted

    def _warn(self, what: str) -> None:
        if not IS_GUEST:
            from wetware.spawn.calls.undeclared_data import warn_once  # as above

            warn_once(self.name, what)


def _class_of_rows(value: object) -> type:
    """Return the class of a value, or of a list's first item."""
    return type(value[0] if type(value) is list and value else value)


class ReplyForm(NamedTuple):
    """What a caller gets.

    Attributes:
        is_typed: Whether all values keep their types.
        keeps_decimals: Whether the call has offered its types to an actor (`offered_types.py`).
        is_for_creator: Whether the caller is this actor's creator, which gets the details of errors.
        accepts_parts: Whether a result without handles may have raw parts and arrays.
        packs_images: Whether images travel as pixels, and not as PNG files.
    """

    is_typed: bool
    keeps_decimals: bool
    is_for_creator: bool
    accepts_parts: bool = False
    packs_images: bool = False

    def encode(self, result: object, hint: ResultHint | None) -> tuple[Encoded, dict[str, object]]:
        """Return an encoded result, and the reply's other fields. Raises `LocalError`, also for a handle."""
        if not (
            self.is_typed
            or self.keeps_decimals
            or self.packs_images
            or (self.accepts_parts and find_parts(result))
        ):
            # A shortcut, which converts only if it must.
            return encode_or_copy(result) if hint is None else hint.encode(result), {}
        if self.accepts_parts:
            converted, fields = self.seal(with_raw_arrays(partial(self.convert, result, hint)))
            # Only after the hint has selected the fields, or a hidden one could leave as a part.
            converted, parts = split_result(converted)
            if parts:
                fields["parts"] = parts
        else:
            converted, fields = self.seal(self.convert(result, hint))
        return encode_or_copy(converted, is_converted=True), fields

    def convert(self, value: object, hint: ResultHint | None) -> object:
        """Convert a value, of which a type hint may select the fields. Handles stay as they are."""
        return self._converted(value, None) if hint is None else hint.convert(value, self._converted)

    def _converted(self, value: object, declared: Declared | None) -> object:
        if self.is_typed:
            packing = partial(pack, value, declared)
            return with_packed_images(packing) if self.packs_images else packing()
        if self.packs_images:
            return to_sendable(value, pack_image, declared)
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
