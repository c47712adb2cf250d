"""The bytes of a Python value in a channel. A sender cannot know who will receive them, or in which language.

The usual form is the value's plain data as JSON. If the value has a shape (`base/typed_values/`), that
follows as white space, which every JSON parser skips. The *marked* form is not JSON. It is for the channels
that need `typed` in 0.5.0, whose receivers refuse any other.
"""

from __future__ import annotations

from itertools import product
from typing import Final

from wetware.base.typed_values.envelope import Packed, opened
from wetware.base.values import plain_data

__all__ = ["decode_value", "encode_value"]

_MARK: Final = b"T"
_BLANKS: Final = b" \t\n\r"
"""The digits of a shape, which has four for each of its bytes."""
_BLANKS_OF_BYTE: Final = tuple(map(bytes, product(_BLANKS, repeat=4)))
_DIGITS: Final = bytes.maketrans(_BLANKS, b"0123")
_SHAPE_START: Final = _BLANKS_OF_BYTE[ord("[")]
"""Tells a shape from the line break with which another program may end its JSON."""


def encode_value(packed: Packed, *, is_marked: bool) -> bytes:
    """Encode a value. Raises `LocalError`."""
    if is_marked:
        return _MARK + plain_data.encode(packed.sealed())
    shape = b"" if packed.shape is None else plain_data.encode(packed.shape)
    return plain_data.encode(packed.plain) + b"".join(map(_BLANKS_OF_BYTE.__getitem__, shape))


def decode_value(content: bytes) -> Packed:
    """Decode a value in either form. Raises `ValueError`."""
    if content.startswith(_MARK):
        return opened(plain_data.decode(content.removeprefix(_MARK)))
    data = content.rstrip(_BLANKS)
    blanks = content[len(data) :]
    if not blanks.startswith(_SHAPE_START):
        return Packed(plain_data.decode(data))
    shape = int(blanks.translate(_DIGITS), 4).to_bytes((len(blanks) + 3) // 4)
    return Packed(plain_data.decode(data), plain_data.decode(shape))
