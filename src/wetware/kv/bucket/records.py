"""The keys and values of the catalog, which lists the bucket's objects in the key-value store. No I/O.

    bucket/home                         the `Home`
    bucket/blob/DIGEST/ACCESS/ACCOUNT   a `BlobRecord`; ACCESS is "private" or "shared"
    bucket/part/ID                      a `PartRecord`: the object's name, its size, and its account
    bucket/epoch/ACCOUNT                empty; only its version matters
    bucket/trash/NAME                   the names of objects that are to be deleted
    bucket/retained/NAME                a `Retained`: like the trash, but after a delay
    bucket/backup/ID                    empty, and attached to a lease: a backup is in progress
    bucket/collector                    empty; the node that wrote it last deletes objects

Names are checked when they are read, so a damaged record cannot lead outside the prefix.
"""

from __future__ import annotations

import re
from collections import Counter
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.errors import LocalError
from wetware.kv.bucket.parts import PART_ID_BYTES
from wetware.kv.server import RESERVED_PREFIX
from wetware.services.blobs.core.access import Hold
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.services.blobs.space import DISK_BLOCK_BYTES

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

__all__ = [
    "BACKUP_PREFIX",
    "BLOB_PREFIX",
    "CATALOG_PREFIX",
    "COLLECTOR_KEY",
    "EPOCH_PREFIX",
    "HOME_KEY",
    "PART_PREFIX",
    "RETAINED_PREFIX",
    "TRASH_PREFIX",
    "BlobRecord",
    "Home",
    "Listing",
    "PartRecord",
    "Retained",
    "blob_key",
    "charged",
]

CATALOG_PREFIX: Final = f"{RESERVED_PREFIX}bucket/"
HOME_KEY: Final = f"{CATALOG_PREFIX}home"
COLLECTOR_KEY: Final = f"{CATALOG_PREFIX}collector"
BLOB_PREFIX: Final = f"{CATALOG_PREFIX}blob/"
PART_PREFIX: Final = f"{CATALOG_PREFIX}part/"
EPOCH_PREFIX: Final = f"{CATALOG_PREFIX}epoch/"
TRASH_PREFIX: Final = f"{CATALOG_PREFIX}trash/"
RETAINED_PREFIX: Final = f"{CATALOG_PREFIX}retained/"
BACKUP_PREFIX: Final = f"{CATALOG_PREFIX}backup/"

_NAME: Final = rb"[0-9a-f]{32}"
_PLAIN, _SESSION = b"b", b"s"


def _fields(pattern: bytes, key: str, value: bytes) -> list[str]:
    if (found := re.fullmatch(pattern, value, re.DOTALL)) is None:
        raise _damaged(key)
    return [field.decode(errors="replace") for field in found.groups()]


def _damaged(key: str) -> LocalError:
    return LocalError(f"the record {key[1:200]} is damaged, or from a later version: upgrade this node")


def charged(size: int) -> int:
    """Return the bytes that a part adds to a quota. The minimum bounds the number of records."""
    return max(size, DISK_BLOCK_BYTES)


def blob_key(cid: BlobCid, hold: Hold) -> str:
    """Return the key of a `BlobRecord`."""
    return f"{BLOB_PREFIX}{cid.hex}/{'private' if hold.private else 'shared'}/{hold.owner}"


class Home(NamedTuple):
    """The store's folder below the prefix, the number of its sweeps, and the URL at which it was created."""

    folder: str
    sweeps: int
    url: str

    @classmethod
    def decode(cls, value: bytes) -> Home:
        """Parse the record. Raises `LocalError`."""
        folder, sweeps, url = _fields(rb"([0-9a-f]{16}) (\d{1,18}) (\S{1,2000})", HOME_KEY, value)
        return cls(folder, int(sweeps), url)

    def encode(self) -> bytes:
        return f"{self.folder} {self.sweeps} {self.url}".encode()


class PartRecord(NamedTuple):
    """The object that holds a part. It may not be uploaded yet."""

    name: str
    size: int
    owner: str

    @classmethod
    def decode(cls, key: str, value: bytes) -> PartRecord:
        """Parse the record. Raises `LocalError`."""
        name, size, owner = _fields(rb"(%s) (\d{1,9}) (.*)" % _NAME, key, value)
        return cls(name, int(size), owner)

    def encode(self) -> bytes:
        return f"{self.name} {self.size} {self.owner}".encode()


class BlobRecord(NamedTuple):
    """A blob whose parts are all in the bucket. It stands for the `Hold` that a replica would have."""

    cid: BlobCid
    hold: Hold
    is_session: bool
    parts: Sequence[str]

    @classmethod
    def decode(cls, key: str, value: bytes) -> BlobRecord:
        """Parse the record. Raises `LocalError`."""
        digest, access, owner = _fields(rb".*?/blob/([0-9a-f]{64})/(private|shared)/(.*)", key, key.encode())
        if value[:1] not in (_PLAIN, _SESSION) or len(value) % PART_ID_BYTES != 1 or len(value) == 1:
            raise _damaged(key)
        parts = [value[at : at + PART_ID_BYTES].hex() for at in range(1, len(value), PART_ID_BYTES)]
        hold = Hold(owner, "named", private=access == "private")
        return cls(BlobCid.from_hex(digest), hold, value[:1] == _SESSION, parts)

    @property
    def key(self) -> str:
        return blob_key(self.cid, self.hold)

    def encode(self) -> bytes:
        return (_SESSION if self.is_session else _PLAIN) + bytes.fromhex("".join(self.parts))


class Retained(NamedTuple):
    """An account's objects that only snapshots of the store from before a Unix time can need."""

    since: int
    size: int
    names: Sequence[str]
    owner: str

    @classmethod
    def decode(cls, key: str, value: bytes) -> Retained:
        """Parse the record. Raises `LocalError`."""
        since, size, names, owner = _fields(rb"(\d{1,18}) (\d{1,18})((?: %s)+)/(.*)" % _NAME, key, value)
        return cls(int(since), int(size), names.split(), owner)

    def encode(self) -> bytes:
        return f"{self.since} {self.size} {' '.join(self.names)}/{self.owner}".encode()


class Listing:
    """The catalog in memory.

    Attributes:
        blobs: the blob records, by account and key.
        parts: the part records, by account and id.
        sizes: each account's `charged` bytes, including those that wait for deletion.
        damaged: the errors of the records that cannot be parsed, by key.
    """

    def __init__(self) -> None:
        self.blobs: dict[str, dict[str, BlobRecord]] = {}
        self.parts: dict[str, dict[str, PartRecord]] = {}
        self.versions: dict[str, int] = {}
        self.sizes, self.cids = Counter[str](), Counter[BlobCid]()
        self.trash: dict[str, list[str]] = {}
        self.retained: dict[str, Retained] = {}
        self.damaged: dict[str, str] = {}
        self._owners: dict[str, str] = {}

    def apply(self, key: str, value: bytes | None, version: int) -> None:
        """Apply the change of a key. None is a deletion."""
        if version < self.versions.get(key, 0):  # a node applies its own writes before it sees their events
            return
        self._remove(key)
        if value is not None:
            self.versions[key] = version
            try:
                self._add(key, value)
            except LocalError as error:
                self.damaged[key] = str(error)

    def _add(self, key: str, value: bytes) -> None:
        if key.startswith(PART_PREFIX):
            part = PartRecord.decode(key, value)
            self.parts.setdefault(part.owner, {})[key.removeprefix(PART_PREFIX)] = part
            self.sizes[part.owner] += charged(part.size)
            self._owners[key] = part.owner
        elif key.startswith(BLOB_PREFIX):
            blob = BlobRecord.decode(key, value)
            self.blobs.setdefault(blob.hold.owner, {})[key] = blob
            self.cids[blob.cid] += 1
            self._owners[key] = blob.hold.owner
        elif key.startswith(TRASH_PREFIX):
            self.trash[key] = _fields(rb"((?:%s ?)+)" % _NAME, key, value)[0].split()
        elif key.startswith(RETAINED_PREFIX):
            self.retained[key] = Retained.decode(key, value)

    def _remove(self, key: str) -> None:
        for each in (self.versions, self.trash, self.retained, self.damaged):
            each.pop(key, None)
        if (owner := self._owners.pop(key, None)) is None:
            return
        if key.startswith(PART_PREFIX):
            self.sizes[owner] -= charged(self.parts[owner].pop(key.removeprefix(PART_PREFIX)).size)
        else:
            self.cids[cid := self.blobs[owner].pop(key).cid] -= 1
            if not self.cids[cid]:
                del self.cids[cid]

    @property
    def has_backup(self) -> bool:
        """Whether a backup is in progress."""
        return any(key.startswith(BACKUP_PREFIX) for key in self.versions)

    def has_objects(self, owner: str) -> bool:
        """Return whether an account has any objects, including retained ones."""
        return bool(self.parts.get(owner)) or any(each.owner == owner for each in self.retained.values())

    def has(self, cid: BlobCid, hold: Hold) -> bool:
        """Return whether a blob is in the bucket for a hold."""
        blob = self.blobs.get(hold.owner, {}).get(blob_key(cid, hold))
        return blob is not None and all(part in self.parts.get(hold.owner, ()) for part in blob.parts)

    def objects(self, keys: Collection[str]) -> dict[str, int]:
        """Return the sizes of the objects of part records, by name. Other keys are ignored."""
        keys = [key for key in keys if key.startswith(PART_PREFIX)]
        parts = (self.parts[self._owners[key]][key.removeprefix(PART_PREFIX)] for key in keys)
        return {part.name: part.size for part in parts}

    def unreferenced(self, owner: str, references: Mapping[BlobCid, Collection[Hold]]) -> set[str]:
        """Return the keys of an account's blob records that no value refers to."""
        blobs = self.blobs.get(owner, {})
        return {key for key, blob in blobs.items() if blob.hold not in references.get(blob.cid, ())}

    def unused_parts(self, owner: str, without: Collection[str] = ()) -> set[str]:
        """Return the ids of an account's parts that no blob record lists, other than those in `without`."""
        blobs = (blob for key, blob in self.blobs.get(owner, {}).items() if key not in without)
        return self.parts.get(owner, {}).keys() - {part for blob in blobs for part in blob.parts}
