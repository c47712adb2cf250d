"""The data of a store: items, events, transactions and their outcomes. Guests use it, too."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple

from wetware.errors import LimitError, LocalError, RemoteError

__all__ = ["MAX_KEY", "MAX_KEYS", "MAX_TRANSACTION", "PAGE", "VERSION_GAP"]
__all__ += ["Committed", "CompactedError", "Event", "Item", "Lease", "Transaction", "key_size"]

MAX_KEY: Final = 1024
"""The most bytes of a key."""
MAX_KEYS: Final = 128
"""The most keys that one transaction compares, writes and deletes; etcd's default."""
MAX_TRANSACTION: Final = 1 << 20
"""The most bytes of all keys and values of a transaction; etcd takes 1.5 MiB with its own overhead."""
PAGE: Final = 1000
"""The most items, or events, of one answer; `MAX_TRANSACTION` bounds their bytes."""
VERSION_GAP: Final = 1_000_000_000
"""Versions that a restore or a recovery skips: the old store may have issued them as fencing tokens."""


class CompactedError(RemoteError):
    """The error of a watch whose first events are not kept any more: read the items anew."""


class Item(NamedTuple):
    """A key with its value.

    Attributes:
        key: text of 1 to 1,024 bytes.
        value: bytes.
        version: the revision of the key's last write.
        created: the revision at which the key began to exist.
        lease: the lease whose end deletes the key; 0 for none.
    """

    key: str
    value: bytes
    version: int
    created: int
    lease: int = 0


class Event(NamedTuple):
    """A change of a key: the new value, or None for a deletion, and the revision of the change."""

    key: str
    value: bytes | None
    version: int


class Lease(NamedTuple):
    """The terms of a lease.

    Attributes:
        seconds: the time for which the lease lasts while its home cannot be reached.
        home: the peer id of the node that serves the lease's holder; empty outside a cluster.
    """

    seconds: float
    home: str = ""


class Transaction(NamedTuple):
    """Writes that happen together, if the versions of some keys are as expected.

    Attributes:
        expected: the version that each of these keys has to have; 0: the key does not exist.
        puts: the keys to write, with their new values.
        deletes: the keys to delete.
        lease: the lease that the written keys end with; 0 for none.
    """

    expected: Mapping[str, int] = {}
    puts: Mapping[str, bytes] = {}
    deletes: tuple[str, ...] = ()
    lease: int = 0

    def check(self) -> None:
        """Refuse a transaction that no engine accepts.

        Raises:
            LocalError: a key is empty or too long, or is written twice.
            LimitError: the transaction has too many keys or bytes.
        """
        keys = [*self.expected, *self.puts, *self.deletes]
        if len(keys) > MAX_KEYS:
            raise LimitError(
                f"a transaction names at most {MAX_KEYS} keys, and this one {len(keys)}: make several",
                limit="keys of a transaction",
                used=len(keys),
                allowed=MAX_KEYS,
            )
        size = sum(map(key_size, keys)) + sum(map(len, self.puts.values()))
        if size > MAX_TRANSACTION:
            raise LimitError(
                f"a transaction has at most {MAX_TRANSACTION} bytes, and this one {size}: "
                "keep large values as blobs",
                limit="bytes of a transaction",
                used=size,
                allowed=MAX_TRANSACTION,
            )
        if self.deletes and len({*self.puts, *self.deletes}) < len(self.puts) + len(self.deletes):
            raise LocalError("a transaction writes each key once")


class Committed(NamedTuple):
    """The outcome of a transaction.

    Attributes:
        done: whether the versions were as expected, and the writes happened.
        revision: the version of the written keys; the store's revision where none was written.
        found: where the versions differed, the items of all expected keys that exist.
    """

    done: bool
    revision: int
    found: tuple[Item, ...] = ()

    def __bool__(self) -> bool:
        return self.done


def key_size(key: str) -> int:
    """The number of bytes of a key. Raises `LocalError` for an invalid key."""
    size = len(key.encode(errors="surrogatepass"))
    if not 0 < size <= MAX_KEY:
        raise LocalError(f"a key has 1 to {MAX_KEY} bytes, and not {size}")
    return size
