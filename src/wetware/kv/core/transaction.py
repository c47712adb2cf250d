"""The store's data types: items, events, transactions and their outcomes. Guests use them too."""

from __future__ import annotations

from collections.abc import Mapping
from enum import IntEnum
from typing import Final, NamedTuple

from wetware.errors import LimitError, LocalError, RemoteError

__all__ = [
    "MAX_KEY_BYTES",
    "MAX_PAGE_ITEMS",
    "MAX_TRANSACTION_BYTES",
    "MAX_TRANSACTION_KEYS",
    "NO_QUORUM",
    "VERSIONS_SKIPPED_ON_RESTORE",
]
__all__ += ["Committed", "CompactedError", "Event", "Item", "Lease", "Space", "Transaction", "key_size"]

MAX_KEY_BYTES: Final = 1024
"""The maximum length of a key, in bytes."""
MAX_TRANSACTION_KEYS: Final = 128
"""The maximum number of keys that one transaction compares, writes and deletes; etcd's default."""
MAX_TRANSACTION_BYTES: Final = 1 << 20
"""The maximum bytes of keys and values in a transaction. etcd accepts 1.5 MiB, including its overhead."""
MAX_PAGE_ITEMS: Final = 1000
"""The maximum number of items or events in one response. `MAX_TRANSACTION_BYTES` limits their bytes."""
VERSIONS_SKIPPED_ON_RESTORE: Final = 1_000_000_000
"""Versions that a restore or a recovery skips: the old store may have issued them as fencing tokens."""
NO_QUORUM: Final = "no-quorum"
"""The `error_code` of a request that a node has not begun, because it cannot reach the store."""


class CompactedError(RemoteError):
    """A watch needs events that are no longer retained. Read the items again, then restart the watch."""


class Item(NamedTuple):
    """A key with its value.

    Attributes:
        key: text of 1 to 1,024 bytes.
        value: bytes.
        version: the revision of the key's last write.
        created: the revision at which the key was created.
        lease: the lease that the key is attached to, or 0 for none. The key is deleted when the lease ends.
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
    """The duration of a lease, and the node through which it was granted.

    Attributes:
        seconds: how long the lease lasts while the `home` node is unreachable.
        home: the peer id of the node that serves the lease's holder; empty outside a cluster.
    """

    seconds: float
    home: str = ""


class Space(IntEnum):
    """The purpose of a write, which decides how far it may fill the store. Each reaches beyond the previous.

    Only nodes choose it: the RPC interface has no such field. The values are stored in the log.
    """

    NEW_DATA = 0
    SIGNAL = 1
    """An answer to accepted work, or its cancellation."""
    START = 2
    """The claim of accepted work."""
    FINISH = 3
    """The outcome of running work, and the records that a node needs to report on work or to delete it."""


class Transaction(NamedTuple):
    """Writes that are applied atomically, if some keys have the expected versions.

    Attributes:
        expected: the required version of each key; 0 means that the key must not exist.
        puts: the keys to write, with their new values.
        deletes: the keys to delete.
        lease: the lease to attach the written keys to; 0 for none.
        space: how far the writes may fill the store.
    """

    expected: Mapping[str, int] = {}
    puts: Mapping[str, bytes] = {}
    deletes: tuple[str, ...] = ()
    lease: int = 0
    space: int = Space.NEW_DATA

    def check(self) -> None:
        """Check the limits that apply to all engines.

        Raises:
            LocalError: a key is empty or too long, or is written twice.
            LimitError: the transaction has too many keys or bytes.
        """
        expected, puts, deletes, _, _ = self
        keys = [*expected, *puts, *deletes]
        if len(keys) > MAX_TRANSACTION_KEYS:
            raise LimitError(
                f"the transaction has {len(keys)} keys, "
                f"but the maximum is {MAX_TRANSACTION_KEYS} keys: split it",
                limit="keys of a transaction",
                used=len(keys),
                allowed=MAX_TRANSACTION_KEYS,
            )
        size = 0
        for key in keys:
            size += key_size(key)
        for value in puts.values():
            size += len(value)
        if size > MAX_TRANSACTION_BYTES:
            raise LimitError(
                f"the transaction has {size} bytes, but the maximum is {MAX_TRANSACTION_BYTES}: "
                "store large values as blobs",
                limit="bytes of a transaction",
                used=size,
                allowed=MAX_TRANSACTION_BYTES,
            )
        if deletes and len({*puts, *deletes}) < len(puts) + len(deletes):
            raise LocalError("a transaction can write or delete each key only once")


class Committed(NamedTuple):
    """The outcome of a transaction. The object is truthy if the transaction was applied.

    Attributes:
        done: whether all versions matched, and the writes were applied.
        revision: the version of the written keys; the store's revision if nothing was written.
        found: if a version differed, the current items of all expected keys that exist.
    """

    done: bool
    revision: int
    found: tuple[Item, ...] = ()

    def __bool__(self) -> bool:
        return self.done


def key_size(key: str) -> int:
    """Return the length of a key in bytes. Raises `LocalError` if it is empty or too long."""
    size = len(key) if key.isascii() else len(key.encode(errors="surrogatepass"))
    if not 0 < size <= MAX_KEY_BYTES:
        raise LocalError(f"invalid key of {size} bytes: keys must have 1 to {MAX_KEY_BYTES} bytes")
    return size
