"""The mapping from etcd's revisions to the store's versions.

In a store that was never restored they are equal. A restore must preserve versions, but a client cannot
choose etcd's revisions. So a restored store has two kinds of records below `INTERNAL_PREFIX`:

    numbering       `restoring …` during a restore; afterwards `floor N`: later versions are above N
    restored/REV    the original `version` and `created` of each key that was restored at revision REV

Values are stored unchanged. No I/O.
"""

from __future__ import annotations

import struct
from hashlib import blake2b
from typing import TYPE_CHECKING, Final, NamedTuple, Self

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.kv.core.transaction import Item

__all__ = [
    "INTERNAL_PREFIX",
    "LEASE_COUNTER_KEY",
    "NUMBERING_KEY",
    "VersionNumbering",
    "original_versions",
    "pack_version_index",
    "version_index_key",
]

INTERNAL_PREFIX: Final = "\0etcd/"
"""The prefix of the engine's own keys. Nodes of all versions hide keys that start with a zero byte."""
NUMBERING_KEY: Final = f"{INTERNAL_PREFIX}numbering"
LEASE_COUNTER_KEY: Final = f"{INTERNAL_PREFIX}lease"
_INDEX_ROW_FORMAT: Final = struct.Struct("<8sQQ")  # digest of the key, version, created


class VersionNumbering(NamedTuple):
    """The mapping from etcd revisions to store versions. Restoring a backup saves it in a marker key.

    Attributes:
        revision: the revision at which the marker was written; 0 if the store was never restored.
        offset: the store version minus the etcd revision, for all revisions after the marker.
        restoring: whether a restore has started and not finished.
    """

    revision: int = 0
    offset: int = 0
    restoring: bool = False

    @classmethod
    def parse(cls, value: bytes, revision: int) -> Self:
        """Parse the value of the marker key in etcd."""
        kind, _, floor = value.partition(b" ")
        if kind == b"floor" and floor.isdigit():
            return cls(revision, max(int(floor) - revision, 0))
        return cls(revision, restoring=True)

    @property
    def version_at_restore(self) -> int:
        """The store version at which the backup was restored.

        Restored keys have lower versions, and later writes have higher versions.
        """
        return self.revision + self.offset


def version_index_key(revision: int) -> str:
    """Return the key that stores the original versions of the keys restored at an etcd revision."""
    return f"{INTERNAL_PREFIX}restored/{revision}"


def pack_version_index(items: Iterable[Item]) -> bytes:
    """Encode the original versions of one batch of restored items."""
    return b"".join(_INDEX_ROW_FORMAT.pack(_digest(item.key), item.version, item.created) for item in items)


def original_versions(index: bytes, key: str) -> tuple[int, int] | None:
    """Look up a restored key in `index`, and return its `version` and `created` from the backup, or None."""
    at = index.find(_digest(key))
    return None if at < 0 else _INDEX_ROW_FORMAT.unpack_from(index, at)[1:]


def _digest(key: str) -> bytes:
    return blake2b(key.encode(), digest_size=8).digest()
