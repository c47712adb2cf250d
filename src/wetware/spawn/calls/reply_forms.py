"""Converts a result to the form that its call has asked for: plain, typed, or plain with its decimals."""

from __future__ import annotations

from functools import cached_property, partial
from typing import TYPE_CHECKING, Annotated, Final, NamedTuple, TypeAlias, get_args, get_origin

from wetware.base.steps import finish
from wetware.base.typed_values.envelope import KEY, Packed
from wetware.base.typed_values.packing import SCALAR_TYPES, pack, with_packed_images, with_raw_arrays
from wetware.base.values import plain_data
from wetware.base.values.declared_fields import alternatives_of, class_of, declared_for, selects_fields
from wetware.base.values.message_pack import pack_if_plain
from wetware.base.values.plain_steps import encode_or_copy
from wetware.base.values.plain_values import marking_decimals, pack_image, to_sendable
from wetware.capnp.rpc.core.frames import MAX_ARGUMENT_BYTES

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.base.steps import Steps
    from wetware.base.values.declared_fields import Declared
    from wetware.spawn.calls.undeclared_data import Outline

__all__ = ["IS_PACKED", "Encoded", "ReplyForm", "ResultHint", "packed_if_plain"]

IS_PACKED: Final = "is_packed"
"""Among the fields of a reply, says that its `result` is MessagePack."""
Encoded: TypeAlias = "bytes | tuple[Steps[bytes], int]"
"""A result of `encode_or_copy`."""

_NO_SCALARS: Final = (type(None), dict, list, tuple, set, frozenset)


class ResultHint:
    """The type hint of the values that one function sends: its results, items or a callback's arguments.

    Its methods select the declared fields, and raise `LocalError` for a value of another shape.

    Attributes:
        name: The function's name, for the log.
        hint: The hint, which may be inherited. `object` stands for none.
        module: The module in which the hint's quoted names are looked up.
        author: The module of the function, whose errors are written for its callers (`error_messages.py`).
        is_none: Whether the hint is None.
    """

    def __init__(self, name: str, hint: object, module: str, author: str | None = None) -> None:
        self.name = name
        self.hint = hint
        self.module = module
        self.author = module if author is None else author
        bare = get_args(hint)[0] if get_origin(hint) is Annotated else hint
        self.is_none = bare is None or bare is type(None)

    @cached_property
    def _declared(self) -> Declared | None:
        return declared_for(None, "", {"": self.hint}, self.module)

    @property
    def selects_fields(self) -> bool:
        """Whether it may hide a part of a value."""
        return self._declared is not None

    @cached_property
    def _outline(self) -> Outline:
        from wetware.spawn.calls.undeclared_data import outline_of  # most results are scalars

        return outline_of((self.hint, self.module))

    @cached_property
    def _refused_scalars(self) -> tuple[type, ...]:
        """The scalars that the hint cannot describe. A date, say, may be returned as text."""
        kinds = [class_of(each) for each, _ in alternatives_of(self.hint, self.module)]
        others = {kind for kind in kinds if not (issubclass(kind, _NO_SCALARS) or selects_fields(kind))}
        if not others:
            return str, bytes, int, float
        return (str, bytes) if others <= {bool, int, float} else ()

    def check_scalar(self, value: object) -> None:
        """Refuse a scalar where the hint describes none, and text where it describes a number."""
        if isinstance(value, self._refused_scalars):
            from wetware.spawn.calls.undeclared_data import undeclared  # as above

            raise undeclared(f"a value of type {type(value).__name__}")

    def encode(self, value: object) -> Encoded:
        """Like `encode_or_copy`."""
        check = None if self.hint is object else self._outline.checking
        return encode_or_copy(value, self._declared, check=check)

    def convert(self, value: object, converter: Callable[[object, Declared | None], object]) -> object:
        """Return the plain or packed data that `converter` makes of the selected fields."""
        converted = converter(value, self._declared)
        if type(value) in SCALAR_TYPES:
            self.check_scalar(value)
        elif self.hint is not object:
            finish(self._outline.checking(converted.plain if isinstance(converted, Packed) else converted))
        return converted


def packed_if_plain(result: object, hint: ResultHint | None) -> bytes | None:
    """Return the MessagePack of a result that needs no conversion in any form. Raises like `ResultHint`."""
    if hint is None or hint.hint is object or result is None:
        return None if type(result) is dict and KEY in result else pack_if_plain(result)
    if hint.is_none or (type(result) not in SCALAR_TYPES and hint.selects_fields):
        return None
    content = packed_if_plain(result, None)
    if content is not None:
        hint.convert(result, lambda value, _declared: value)  # for its checks
    return content


class ReplyForm(NamedTuple):
    """What a caller gets.

    Attributes:
        is_typed: Whether all values keep their types.
        keeps_decimals: Whether the call has offered its types to an actor (`offered_types.py`).
        is_for_creator: Whether the caller is this actor's creator, which gets the details of errors.
        accepts_parts: Whether a result without handles may have raw arrays.
        packs_images: Whether images travel as pixels, and not as PNG files.
        is_packed: Whether the call was a frame, so that its result may be MessagePack.
    """

    is_typed: bool
    keeps_decimals: bool
    is_for_creator: bool
    accepts_parts: bool = False
    packs_images: bool = False
    is_packed: bool = False

    def encode(
        self, result: object, hint: ResultHint | None, packed: bytes | None = None
    ) -> tuple[Encoded, dict[str, object]]:
        """Return an encoded result, and the reply's other fields. Raises `LocalError`, also for a handle.

        `packed` is what `packed_if_plain` has returned already.
        """
        if self.is_packed and (content := packed or packed_if_plain(result, hint)) and self._fits(content):
            return content, {IS_PACKED: True}
        if not (self.is_typed or self.keeps_decimals or self.packs_images or self.is_packed):
            # A shortcut, which converts only if it must.
            return encode_or_copy(result) if hint is None else hint.encode(result), {}
        convert = partial(self.convert, result, hint)
        return self.serialize(*self.seal(with_raw_arrays(convert) if self.accepts_parts else convert()))

    def serialize(self, plain: object, fields: dict[str, object]) -> tuple[Encoded, dict[str, object]]:
        """Like `encode`, for the result of `seal`."""
        if self.is_packed and (content := pack_if_plain(plain)) is not None and self._fits(content):
            return content, fields | {IS_PACKED: True}
        return encode_or_copy(plain, is_converted=True), fields

    def _fits(self, content: bytes) -> bool:
        """Return False if the caller limits results, and this one may fit only as JSON: 0.5 is shorter so."""
        return self.accepts_parts or len(content) <= MAX_ARGUMENT_BYTES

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
