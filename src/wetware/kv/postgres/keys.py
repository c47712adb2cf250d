"""Converts between the store's keys and items, and the arrays of `schema.sql`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.kv.core.transaction import Item

if TYPE_CHECKING:
    import asyncpg

__all__ = ["MAX_NUMBER", "decode_key", "encode_key", "items_of", "key_range"]

MAX_NUMBER: Final = (1 << 63) - 1
"""The largest `bigint`. Callers can send larger versions and leases, which no store ever has."""


def encode_key(key: str) -> bytes:
    """Return a key as bytes, which sort like the keys."""
    return key.encode(errors="surrogatepass")


def decode_key(key: bytes) -> str:
    """Reverse `encode_key`."""
    return key.decode(errors="surrogatepass")


def key_range(prefix: str, after: str = "") -> tuple[bytes, bytes]:
    """Return the first possible key with a prefix after the key `after`, and the end of the prefix."""
    start = encode_key(prefix)
    return max(start, encode_key(after) + b"\0"), start + b"\xff"


def items_of(row: asyncpg.Record) -> list[Item]:
    """Return the items in a result of the functions `get` and `page`."""
    if row["keys"] is None:
        return []
    keys = map(decode_key, row["keys"])
    return list(map(Item, keys, row["vals"], row["versions"], row["creations"], row["leases"], strict=True))
