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
from wetware.errors import LimitError, LocalError
from wetware.kv.core.transaction import MAX_TRANSACTION_KEYS, Space, Transaction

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
_MAX_LIST_LENGTH: Final = 1 << 14
"""Longer lists are refused unread, since each key gets a copy of the prefix before `Transaction.check`."""


def read_transaction(message: Any, prefix: str) -> tuple[Transaction, list[bytes]]:
    """Decode a `store.capnp:Transaction`. Return the transaction and the CIDs of its blobs.

    Args:
        message: the struct.
        prefix: the prefix to add to all keys.

    Raises:
        LocalError: a key appears twice.
        LimitError: a list is far too long.
        DecodeError: the message is damaged.
    """
    m: Any = message._m  # noqa: SLF001 - slots of the wire layer, here and below
    depth: int = message._d - 1  # noqa: SLF001
    segment: Segment = message._s  # noqa: SLF001
    data: int = message._o  # noqa: SLF001
    first: int = message._p  # noqa: SLF001
    last: int = message._e  # noqa: SLF001
    expected: dict[str, int] = {}
    if (found := _locate_list_field(m, segment, first + _EXPECTED_VERSIONS_OFFSET, last, depth)) is not None:
        s, o, count, step, size, pointers, _ = found
        for _ in range(count):
            key = prefix + _text(m, s, o + size, o + size + pointers, depth)
            if key in expected:
                raise _duplicate_key_error()
            expected[key] = _U64.unpack_from(s, o)[0] if size >= 8 else 0
            o += step
    puts: dict[str, bytes] = {}
    if (found := _locate_list_field(m, segment, first + _PUTS_OFFSET, last, depth)) is not None:
        s, o, count, step, size, pointers, _ = found
        for _ in range(count):
            at, end = o + size, o + size + pointers
            key = prefix + _text(m, s, at, end, depth)
            if key in puts:
                raise _duplicate_key_error()
            puts[key] = _data(m, s, at + 8, end, depth)
            o += step
    deletes: list[str] = []
    if (found := _locate_list_field(m, segment, first + _DELETES_OFFSET, last, depth)) is not None:
        s, o, count, step, size, pointers, _ = found
        for _ in range(count):
            deletes.append(prefix + _text(m, s, o + size, o + size + pointers, depth))
            o += step
    blobs: list[bytes] = []
    if (found := _locate_list_field(m, segment, first + _BLOBS_OFFSET, last, depth)) is not None:
        s, o, count, step, size, pointers, _ = found
        for _ in range(count):
            blobs.append(_data(m, s, o + size, o + size + pointers, depth))
            o += step
    lease: int = _U64.unpack_from(segment, data)[0] if data + 8 <= first else 0
    # twice as fast as calling the class
    return tuple.__new__(Transaction, (expected, puts, tuple(deletes), lease, Space.NEW_DATA)), blobs


def _locate_list_field(m: Any, s: Segment, p: int, end: int, depth: int) -> ListLocation | None:
    found = list_at(m, s, p, depth + 1) if p < end else None
    if found is not None and found[2] > _MAX_LIST_LENGTH:
        raise LimitError(
            f"the transaction lists {found[2]} keys or blobs, but the maximum is {MAX_TRANSACTION_KEYS} keys "
            f"and {_MAX_LIST_LENGTH} blobs: split it",
            limit="keys of a transaction",
        )
    return found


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
