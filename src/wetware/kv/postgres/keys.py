"""Converts between the store's keys and items, and the rows of `schema.sql`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple, Self

from wetware.kv.core.transaction import Item

if TYPE_CHECKING:
    from collections.abc import Sequence

    import asyncpg

__all__ = ["MAX_NUMBER", "Found", "decode_key", "encode_key", "key_range"]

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


class Found(NamedTuple):
    """A result of the functions `get` and `page`.

    Attributes:
        items: the items that have fitted into the result.
        is_cut: whether others have not.
        revision: the revision that the result shows.
        resume: the last visited key, if the search has ended early.
    """

    items: list[Item]
    is_cut: bool
    revision: int
    resume: bytes | None

    @classmethod
    def of(cls, rows: Sequence[asyncpg.Record]) -> Self:
        """Parse the rows, which may have further columns."""
        header, *rest = rows
        items = [
            Item(decode_key(row[0]), row[1], row[2], row[3], row[4]) for row in rest if row[1] is not None
        ]
        return cls(items, len(items) < len(rest), header[2], header[1])
