"""Decodes the arguments of a call in steps, and checks them against the function's type hints."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final, Protocol

from wetware.base.in_guest import IS_GUEST
from wetware.base.typed_values.calls import take_shape, unpacking_arguments
from wetware.base.typed_values.unpacking import Unpacker
from wetware.base.values import plain_data
from wetware.base.values.message_pack import unpack, unpacking
from wetware.base.values.plain_steps import SMALL_BYTES, decoding
from wetware.base.values.raw_parts import restoring_call
from wetware.capnp.client import Client
from wetware.capnp.rpc.core.frames import MAX_ARGUMENT_BYTES
from wetware.spawn.calls.decoded_arguments import measuring
from wetware.spawn.calls.handles import NEEDS_HINT, Conventions, Unclaimed, receiving_handles, take_places
from wetware.spawn.calls.typed import converting_arguments, with_built_size

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.base.steps import Steps
    from wetware.base.typed_values.envelope import Packed
    from wetware.capnp.wire.message import Segment
    from wetware.capnp.wire.message_reader import Sender
    from wetware.spawn.calls.error_messages import Author
    from wetware.spawn.calls.typed import Arguments

__all__ = [
    "SMALL_PACKED_BYTES",
    "CallAdapter",
    "decoding_for",
    "reading_arguments",
    "reading_typed_arguments",
    "unpacker_for",
]

SMALL_PACKED_BYTES: Final = SMALL_BYTES // 3
"""MessagePack of this size builds at most as much as JSON of `SMALL_BYTES`."""
_ARRIVAL_BYTES: Final = 512


class CallAdapter(Protocol):
    """Makes a call that of an agent's tool. It carries no handles, and its images are packed."""

    def reading(self, sent: object, encoded: bytes | memoryview) -> Steps[object]:
        """Return the arguments in a call, which `sent` has decoded. Raises `TypeError` or `ValueError`."""

    def shown_error(self, error: Exception, author: Author, *, has_run: bool) -> Exception | None:
        """Return what the caller gets if the function or its result fails, or None for the usual rules."""


def decoding_for(sender: Sender | None, content: Segment, limit: int, *, is_packed: bool) -> Steps[object]:
    """Decode a call or a reply, which as JSON may have `limit` bytes. Raises `ValueError`."""
    # Steps protect a host's other work. A guest blocks only itself, and has its memory limit.
    if IS_GUEST:
        return unpack(content) if is_packed else plain_data.decode(bytes(content))
    if is_packed:
        return (yield from unpacking(content, limit, None if sender is None else sender.charge))
    return (yield from decoding(memoryview(content)))


def reading_arguments(
    function: Callable[..., Any],
    arguments: bytes | memoryview,
    handles: Sequence[Client],
    conventions: Callable[..., Conventions],
    shapes: bytes | memoryview = b"",
    sender: Sender | None = None,
    parts: bytes | memoryview = b"",
    adapter: CallAdapter | None = None,
    *,
    is_packed: bool = False,
) -> Steps[tuple[Arguments, int, bool]]:
    """Return a call's checked arguments, their memory beyond their message, and whether it is typed.

    Only an actor passes the `shapes` that the call offers.
    """
    sent = yield from decoding_for(sender, arguments, MAX_ARGUMENT_BYTES, is_packed=is_packed)
    if parts:
        yield from restoring_call(sent, parts)
    is_measured = not IS_GUEST and (
        len(arguments) > (SMALL_PACKED_BYTES if is_packed else SMALL_BYTES) or parts
    )
    size = (yield from measuring(sent)) if is_measured else 0
    if adapter is not None:
        sent, handles = (yield from adapter.reading(sent, arguments)), ()
    packed = take_shape(sent)
    unclaimed: list[Unclaimed] = []
    if (places := take_places(sent)) is not None:
        inherited = conventions(is_typed=packed is not None)
        yield from receiving_handles(sent, places, handles, inherited, None if IS_GUEST else unclaimed)
    if shapes and packed is None:
        from wetware.spawn.calls.offered_types import attach_shapes  # a host never needs it

        attach_shapes(sent, shapes)
    converted, built = (
        yield from reading_typed_arguments(function, packed, sender)
        if packed
        else with_built_size(converting_arguments(function, sent))
    )
    if not all(each.is_claimed for each in unclaimed):
        raise TypeError(f"the host's function does not take a handle there: its parameter {NEEDS_HINT}")
    built += len(unclaimed) * _ARRIVAL_BYTES
    return converted, max(0, size + built - len(arguments)), packed is not None


def reading_typed_arguments(
    function: Callable[..., object], packed: Packed, sender: Sender | None = None
) -> Steps[tuple[Arguments, int]]:
    """Return the checked arguments of a typed call, and the memory of the values that were built."""
    sent, unpacked = yield from unpacking_arguments(packed, unpacker_for(function, sender))
    converted, built = yield from with_built_size(converting_arguments(function, sent))
    return converted, unpacked + built


def unpacker_for(
    function: Callable[..., object] | None, sender: Sender | None, *, plain_numbers: bool = False
) -> Unpacker:
    """Return an unpacker for a call, within its sender's limit and its function's hints, if known."""
    return Unpacker(
        plain_numbers=plain_numbers,
        memory_limit=None if sender is None else sender.memory_limit,
        check_libraries=None if function is None or IS_GUEST else partial(_checking_libraries, function),
    )


def _checking_libraries(function: Callable[..., object], packed: Packed) -> Steps[bool]:
    from wetware.spawn.calls.library_hints import checking_libraries  # most programs never need it

    return checking_libraries(function, packed)
