"""The encoding of items in backups and in `backup.capnp`. No I/O."""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError
from wetware.kv.core.transaction import MAX_TRANSACTION_BYTES, Item, key_size

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

__all__ = ["decode_chunk", "encode_chunks"]

CHUNK_BYTES: Final = 1 << 20
_ITEM_HEADER: Final = struct.Struct("<HIQQ")  # bytes of the key and of the value, version, created


def encode_chunks(items: Iterable[Item]) -> Iterator[bytes]:
    """Encode items as chunks of about `CHUNK_BYTES`."""
    chunk = bytearray()
    for item in items:
        key = item.key.encode()
        chunk += _ITEM_HEADER.pack(len(key), len(item.value), item.version, item.created) + key + item.value
        if len(chunk) >= CHUNK_BYTES:
            yield bytes(chunk)
            chunk.clear()
    if chunk:
        yield bytes(chunk)


def decode_chunk(chunk: bytes) -> list[Item]:
    """Decode a chunk. Raises `LocalError` if it is invalid."""
    items, at = [], 0
    try:
        while at < len(chunk):
            key_bytes, value_bytes, version, created = _ITEM_HEADER.unpack_from(chunk, at)
            middle = at + _ITEM_HEADER.size + key_bytes
            key, at = chunk[middle - key_bytes : middle].decode(), middle + value_bytes
            key_size(key)
            if at > len(chunk) or value_bytes > MAX_TRANSACTION_BYTES or not 0 < created <= version:
                raise LocalError(f"the backup has an invalid item for the key {key!r}")
            items.append(Item(key, chunk[middle:at], version, created))
    except struct.error, UnicodeDecodeError:
        raise LocalError("the backup has an invalid chunk of items") from None
    return items
