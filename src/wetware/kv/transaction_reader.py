"""Decodes a transaction from its message in one pass.

The generated classes create an object for each list, element and field. For a write of one key, that costs
twice as much as consensus. The offsets here are those of `Transaction` in `store.capnp`, whose fields never
move (`tests/kv/test_transaction_reader.py` compares both decoders).
"""

from __future__ import annotations

from struct import Struct
from typing import TYPE_CHECKING, Any, Final

from wetware.capnp.wire.list_at import list_at
from wetware.capnp.wire.pointers import blob_at, text_of
from wetware.errors import LocalError
from wetware.kv.core.transaction import Transaction

if TYPE_CHECKING:
    from wetware.capnp.wire.list_at import ListLocation
    from wetware.capnp.wire.segments import Segment

__all__ = ["read_transaction"]

_U64: Final = Struct("<Q")
_EXPECTED_VERSIONS_OFFSET: Final = 0
_PUTS_OFFSET: Final = 8
_DELETES_OFFSET: Final = 16
_BLOBS_OFFSET: Final = 24
"""Byte offsets in the pointer section."""


def read_transaction(message: Any, prefix: str) -> tuple[Transaction, list[bytes]]:
    """Decode a `store.capnp:Transaction`. Return the transaction and the CIDs of its blobs.

    Args:
        message: the struct.
        prefix: the prefix to add to all keys.

    Raises:
        LocalError: a key appears twice.
        DecodeError: the message is damaged.
    """
    m: Any = message._m  # noqa: SLF001 - slots of the wire layer, here and below
    depth: int = message._d - 1  # noqa: SLF001
    data: int = message._o  # noqa: SLF001
    expected: dict[str, int] = {}
    found = _locate_list_field(message, _EXPECTED_VERSIONS_OFFSET)
    if found is not None:
        s, o, count, step, size, pointers, _ = found
        for _ in range(count):
            key = prefix + _text(m, s, o + size, o + size + pointers, depth)
            if key in expected:
                raise _duplicate_key_error()
            expected[key] = _U64.unpack_from(s, o)[0] if size >= 8 else 0
            o += step
    puts: dict[str, bytes] = {}
    found = _locate_list_field(message, _PUTS_OFFSET)
    if found is not None:
        s, o, count, step, size, pointers, _ = found
        for _ in range(count):
            at, end = o + size, o + size + pointers
            key = prefix + _text(m, s, at, end, depth)
            if key in puts:
                raise _duplicate_key_error()
            puts[key] = _data(m, s, at + 8, end, depth)
            o += step
    deletes: list[str] = []
    found = _locate_list_field(message, _DELETES_OFFSET)
    if found is not None:
        s, o, count, step, size, pointers, _ = found
        for _ in range(count):
            deletes.append(prefix + _text(m, s, o + size, o + size + pointers, depth))
            o += step
    blobs: list[bytes] = []
    found = _locate_list_field(message, _BLOBS_OFFSET)
    if found is not None:
        s, o, count, step, size, pointers, _ = found
        for _ in range(count):
            blobs.append(_data(m, s, o + size, o + size + pointers, depth))
            o += step
    has_lease = data + 8 <= message._p  # noqa: SLF001
    lease: int = _U64.unpack_from(message._s, data)[0] if has_lease else 0  # noqa: SLF001
    # twice as fast as calling the class
    return tuple.__new__(Transaction, (expected, puts, tuple(deletes), lease)), blobs


def _locate_list_field(message: Any, offset: int) -> ListLocation | None:
    p: int = message._p + offset  # noqa: SLF001
    return list_at(message._m, message._s, p, message._d) if p < message._e else None  # noqa: SLF001


def _text(m: Any, s: Segment, p: int, end: int, depth: int) -> str:
    if p >= end:
        return ""
    s, o, e = blob_at(m, s, p, depth)
    return text_of(s, o, e) if e >= 0 else ""


def _data(m: Any, s: Segment, p: int, end: int, depth: int) -> bytes:
    if p >= end:
        return b""
    s, o, e = blob_at(m, s, p, depth)
    return bytes(s[o:e]) if e >= 0 else b""


def _duplicate_key_error() -> LocalError:
    return LocalError("duplicate key: a transaction can name each key only once")
