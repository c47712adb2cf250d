"""The arguments of a call with typed values. Such a call also asks for a typed result, in an envelope.

The shape is a keyword argument whose name is None. So an interpreter of format 12 refuses the call before any
effect, a leash of any version sees the plain arguments, and whatever forwards a call forwards its shape.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, cast

from wetware.base.typed_values.envelope import Packed
from wetware.base.typed_values.packing import SCALAR_TYPES, pack
from wetware.base.values import plain_data
from wetware.base.values.message_pack import unpack
from wetware.errors import TypedValueError

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.base.steps import Steps
    from wetware.base.typed_values.unpacking import Unpacker

__all__ = ["COMPONENT_REFUSAL", "RUNS_PLAIN", "decode_call", "encode_typed_call", "explained", "take_shape"]
__all__ += ["IS_PLAIN_PROGRAM", "typed_call_data", "unpacking_arguments"]

RUNS_PLAIN: Final = [False]
"""In a guest, whether its code expects plain data, because a version before 0.6 has stored or sent it."""
IS_PLAIN_PROGRAM: Final = [False]
"""Whether that code is a stored program file, or its child, and not a snippet."""
COMPONENT_REFUSAL: Final = "with `typed`, a component takes only plain data: use lists and dicts"
"""A component's reply to a call with a shape. Callers recognize it, so it must never change."""
_REFUSALS: Final = frozenset(
    {"keywords must be strings", *(f"the argument {key} is unknown, or is given twice" for key in (None, 0))}
)
"""What older functions and components say about the keyword of the shape, and about that of handles."""
_END_WITHOUT_SHAPE: Final = b",%b]" % plain_data.encode({None: None})
"""What follows the positional arguments of a typed call that has only scalars."""


def encode_typed_call(positional: Sequence[object], named: Mapping[str, object]) -> bytes:
    """Encode the arguments of a call. Raises `LocalError`."""
    if not named and SCALAR_TYPES.issuperset(map(type, positional)):  # a shortcut
        return b"[%b%b" % (plain_data.encode(positional), _END_WITHOUT_SHAPE)
    return plain_data.encode(typed_call_data(positional, named))


def typed_call_data(positional: Sequence[object], named: Mapping[str, object]) -> object:
    """Return the arguments of a call with their shape, before they are encoded. Raises `LocalError`."""
    packed = pack([list(positional), named])
    cast("list[dict[object, object]]", packed.plain)[1][None] = packed.shape
    return packed.plain


def take_shape(sent: object) -> Packed | None:
    """Remove the shape from a call's decoded arguments, and return both. Return None if it is not typed."""
    match sent:
        case [_, dict(named)] if None in named:
            return Packed(sent, named.pop(None))
    return None


def decode_call(arguments: bytes, *, is_packed: bool = False) -> tuple[list[object], Packed | None]:
    """Decode a call's arguments in one step, and return them with the result of `take_shape`."""
    if is_packed:
        sent = cast("list[object]", unpack(arguments))
        return sent, take_shape(sent)
    if arguments.endswith(_END_WITHOUT_SHAPE):  # a shortcut: that mapping takes longer than all the rest
        sent = plain_data.decode(arguments.removesuffix(_END_WITHOUT_SHAPE) + b",{}]")
        return sent, Packed(sent)
    sent = plain_data.decode(arguments)
    return sent, take_shape(sent)


def unpacking_arguments(
    packed: Packed, unpacker: Unpacker
) -> Steps[tuple[tuple[list[object], dict[str, object]], int]]:
    """Return a call's arguments, and the estimated bytes that were built. Raises `TypedValueError`."""
    match (yield from unpacker.unpacking(packed)):
        case list([list(positional), dict(named)]):
            return (positional, named), unpacker.budget.used
    raise TypedValueError("the arguments of a call must be a list and a dictionary")


def explained(message: str) -> str:
    """Return the error message of a typed call, with the cause if its receiver is too old."""
    if message in _REFUSALS:
        return "the receiver of this call takes only plain data: it is a component, or an old saved session"
    return message
