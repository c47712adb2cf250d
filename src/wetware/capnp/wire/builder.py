"""Message builders and their root structs."""

# ruff: noqa: SLF001 - slots of the wire layer

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.base.native import mypyc_attr
from wetware.capnp.errors import refusal
from wetware.capnp.wire.anypointer import AnyPointerBuilder
from wetware.capnp.wire.arena import Arena
from wetware.capnp.wire.pointers import allocate_and_point, clear, put_bytes, put_cap, write_pointer
from wetware.capnp.wire.segments import WORD_BYTES, pack_pointer
from wetware.capnp.wire.struct_builder import B, StructBuilder, get_struct, new_struct

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.capnp.wire.reader import StructReader

__all__ = [
    "MessageBuilder",
    "StructBuilder",
    "allocate_and_point",
    "clear",
    "get_struct",
    "new_message",
    "new_struct",
    "put_bytes",
    "put_cap",
    "refusal",
    "write_pointer",
]


@mypyc_attr(allow_interpreted_subclasses=True, serializable=True)
class MessageBuilder(Arena):
    """A message that is being written. See `Arena` for the arguments and attributes."""

    __slots__ = ()

    def init_root(self, kind: type[B]) -> B:
        """Create and return a new root struct of type `kind`."""
        return new_struct(kind, self, self.segment, WORD_BYTES)

    def root(self, kind: type[B]) -> B:
        """Return the root struct, creating it if the root pointer is null."""
        return get_struct(kind, self, self.segment, WORD_BYTES)

    def set_root(self, value: StructReader) -> None:
        """Set the root of the message to a deep copy of `value`."""
        self.get_root().set_struct(value)

    def get_root(self) -> AnyPointerBuilder:
        """Return the root pointer."""
        return AnyPointerBuilder(self, self.segment, WORD_BYTES)


def new_message(kind: type[B], fields: Mapping[str, object] | None = None) -> B:
    """Create a message with a root struct of type `kind`, set these fields, and return the struct."""
    image, pointers, end = _ROOT_TEMPLATES.get(kind) or root_template(kind)
    m = MessageBuilder(image)
    made = kind(m, m.segment, 16, pointers, end, 64)
    if fields:
        made._fill(**fields)  # type: ignore[attr-defined]  # generated classes have it
    return made


_ROOT_TEMPLATES: dict[type[StructBuilder], tuple[bytes, int, int]] = {}


def root_template(kind: type[StructBuilder]) -> tuple[bytes, int, int]:
    """Return the bytes of a new message whose root is a zeroed struct of type `kind`.

    Also return the start and end offsets of that struct's pointer section.
    """
    dw, pw = kind._size
    start = bytearray(16 + ((dw + pw) << 3))
    pack_pointer(start, 8, 0 if dw or pw else -4, dw | pw << 16)
    image = _ROOT_TEMPLATES[kind] = bytes(start), 16 + (dw << 3), len(start)
    return image
