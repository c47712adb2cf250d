"""The blobs of a node on disk.

    ROOT/format              the version of this layout
    ROOT/manifests/DIGEST    the manifest of each complete blob
    ROOT/contents/KEY        the deduplicated files that blobs consist of (`Content.key`)
    ROOT/pins/DIGEST         the accounts that have pinned a blob (`holds.py`)
    ROOT/cached/DIGEST       the accounts that sent or fetched a blob without pinning it
    ROOT/incoming/DIGEST/    a blob that is being received (`incoming.py`)
    ROOT/trees/DIGEST/       a directory as programs see it: links to contents (`trees.py`)
    ROOT/used                the number of used bytes, valid while no folder has changed (`space.py`)

Invariants:

1. The folder is the source of truth. Everything in memory is derived from it, and refreshed after a change.
   A manifest is written last, when all its contents are on disk, so every listed blob is complete even after
   a crash.
2. Any number of processes may share a store. Code that moves or removes files holds the lock of ROOT; code
   that only reads copes with files that were removed.
3. The store never holds more than `max_bytes`. To free space, it evicts the least recently used blobs,
   except those that are pinned, used by a program or being received (`space.py`).
4. Only this user may read or write the folder: contents are not verified again when they are read.

Tested in `tests/services/test_blob_store.py`.
"""

from __future__ import annotations

import contextlib
import os
from collections import OrderedDict
from dataclasses import dataclass
from itertools import groupby
from typing import TYPE_CHECKING, Final

from wetware.base.system.locks import directory_lock
from wetware.base.system.private_directory import private_directory
from wetware.base.system.secret_files import write_private
from wetware.base.units import format_size
from wetware.errors import LimitError, LocalError, WetwareError
from wetware.services.blobs.core.access import LEGACY_HOLD, NODE_PRINCIPAL, BlobReadAccess, Hold, Principal
from wetware.services.blobs.core.blob_cid import DIGEST_SIZE, BlobCid
from wetware.services.blobs.core.manifest import MAX_BATCH_BYTES, Manifest
from wetware.services.blobs.full_disk import full_disk_as_limit
from wetware.services.blobs.holds import STORE_REFERENCE_LABEL, HoldRecordStore
from wetware.services.blobs.space import DISK_BLOCK_BYTES, SpaceManager, charged_sizes
from wetware.services.blobs.usage import UsageCounter

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from pathlib import Path

    from wetware.services.blobs.incoming import IncomingBlob

__all__ = ["DEFAULT_MAX_BYTES", "STORE_REFERENCE_LABEL", "BlobInfo", "BlobStore", "NoBlobError"]

FORMAT: Final = b"wetware blobs 1\n"
DEFAULT_MAX_BYTES: Final = 20 << 30
_SUBFOLDERS: Final = ("manifests", "contents", "pins", "cached", "incoming", "trees")
_MANIFEST_CACHE_SIZE: Final = 16
"""The number of parsed manifests that are cached in memory."""
_BACKUP_HOLD: Final = Hold("", "cached", private=True, name="backup")
"""Hides a removed blob that a backup may need. It counts for no account, and can be evicted."""
_MAX_NAME_LENGTH: Final = 255
_MIN_BLOBS_ALLOWED_PER_ACCOUNT: Final = 1024
"""The lower bound on the number of blobs that an account may keep.

An account with a larger storage limit may keep one blob per disk block of that limit.
"""


class NoBlobError(LocalError):
    """The store does not have the blob, or a part of it."""


@dataclass(frozen=True, slots=True)
class BlobInfo:
    """The description of a blob in the store.

    Attributes:
        cid: the blob's CID.
        size: the total size of its files in bytes.
        files: the number of its files.
        directory: whether the blob is a directory.
        pinned: whether the blob is protected from eviction.
        name: the name that the blob was pinned with; empty if it has none.
        used: the Unix time of the last use.
    """

    cid: BlobCid
    size: int
    files: int
    directory: bool
    pinned: bool
    name: str
    used: float


class BlobStore:
    """A blob store. Its methods block on disk I/O, and may be called from any thread.

    Args:
        root: the store's folder, which is created if it is missing.
        max_bytes: the store's capacity.

    Attributes:
        root: the folder, with all symbolic links resolved.
        space: counts the used bytes, and evicts blobs.
        accounts: counts the bytes that each account retains.
        incoming: this process's transfers, by CID.

    Raises:
        LocalError: the folder cannot be used, or was written by a later version.
    """

    def __init__(self, root: Path, max_bytes: int = DEFAULT_MAX_BYTES) -> None:
        self.root = private_directory(root, variable="WW_DATA", readable=False)
        self.incoming: dict[BlobCid, IncomingBlob] = {}
        self._manifest_cache: OrderedDict[BlobCid, Manifest] = OrderedDict()
        self._retained: list[frozenset[str]] = []
        self.accounts = UsageCounter(self)
        self.holds = HoldRecordStore(self.root, self.accounts.note_change)
        with self.locked():
            self._check_format()
        self.space = SpaceManager(self, max_bytes)

    def _check_format(self) -> None:
        path = self.root / "format"
        try:
            found = path.read_bytes()
        except FileNotFoundError:
            found = b""
        if found not in (b"", FORMAT):
            raise LocalError(
                f"{self.root} was written by a later version of wetware: upgrade wetware, or use another "
                "directory"
            )
        for part in _SUBFOLDERS:
            (self.root / part).mkdir(mode=0o700, exist_ok=True)
        if not found:
            write_private(path, FORMAT, replace=True)

    @contextlib.contextmanager
    def locked(self) -> Iterator[None]:
        """Hold the store's lock, which is needed to move or remove files. Hold it only briefly.

        Raises:
            LimitError: a write in the block has found the disk full.
        """
        with full_disk_as_limit(), directory_lock(self.root):
            yield

    # --- reading ---
    def manifest(self, cid: BlobCid) -> Manifest | None:
        """Return the manifest of a complete blob, or None if it is absent.

        Updates the blob's last-use time.
        """
        path = self.root / "manifests" / cid.hex
        try:
            os.utime(path)
        except OSError:
            return None
        known = self._manifest_cache.get(cid)
        if known is None:
            known = self.read_manifest(cid, path)
            if known is not None:
                self._manifest_cache[cid] = known
                while len(self._manifest_cache) > _MANIFEST_CACHE_SIZE:
                    with contextlib.suppress(KeyError):  # another thread was faster
                        self._manifest_cache.popitem(last=False)
        return known

    @staticmethod
    def read_manifest(cid: BlobCid, path: Path) -> Manifest | None:
        """Read a manifest file. Return None if it is missing or damaged."""
        try:
            content = path.read_bytes()
            return Manifest.parse(content) if BlobCid.of(content) == cid else None
        except OSError, WetwareError:
            return None

    def content_path(self, key: str) -> Path:
        """Return the path at which the content with this key is stored. The file may not exist."""
        return self.root / "contents" / key

    def read_pieces(self, cid: BlobCid, first: int, count: int) -> bytes:
        """Read consecutive pieces, up to `MAX_BATCH_BYTES`.

        Raises:
            NoBlobError: a piece is not in the store.
        """
        arriving = self.incoming.get(cid)
        manifest = self.manifest(cid)
        if manifest is not None:  # an account that cannot read the blob may be sending it again
            arriving = None
        elif arriving is not None:
            manifest = arriving.manifest
        if manifest is None or not 0 < count <= manifest.count - first:
            raise NoBlobError(f"this node does not have chunk {first} and later chunks of the blob {cid}")
        pieces = list(manifest.consecutive_pieces(first, count))
        total = sum(piece.size for piece in pieces)
        if total > MAX_BATCH_BYTES:
            raise LocalError("the requested chunks do not fit in one message: request fewer")
        if arriving is not None and not all(map(arriving.has_piece, pieces)):
            raise NoBlobError(f"a requested chunk of the blob {cid} has not arrived on this node yet")
        read = []
        for entry, within in groupby(pieces, key=lambda piece: piece.entry):
            key, together = manifest.key(entry), list(within)
            paths = (self.content_path(key), *(() if arriving is None else (arriving.path(key),)))
            size = together[-1].offset + together[-1].size - together[0].offset
            read.append(_read_range(paths, together[0].offset, size))
        content = read[0] if len(read) == 1 else b"".join(read)
        if len(content) != total:
            raise NoBlobError(f"a requested chunk of the blob {cid} is no longer on this node")
        return content

    def read(self, cid: BlobCid, path: str, offset: int, limit: int) -> bytes:
        """Read a range of a file in a blob. Return empty bytes past the end of the file.

        Raises:
            NoBlobError: the blob is not in the store, or has no such file.
        """
        manifest = self.manifest(cid)
        if manifest is None:
            raise NoBlobError(f"the blob {cid} is not on this node")
        number = next((n for n, e in enumerate(manifest.entries) if e.path == path and not e.directory), None)
        if number is None:
            raise NoBlobError(f"the blob {cid} has no file {path[:60]!r}")
        size = min(limit, manifest.entries[number].size - offset)
        if size <= 0:
            return b""
        content = _read_range((self.content_path(manifest.key(number)),), offset, size)
        if len(content) != size:
            raise NoBlobError(f"the blob {cid} is no longer on this node")
        return content

    def missing_bytes(self, manifest: Manifest, viewer: Principal = NODE_PRINCIPAL) -> int:
        """Return how many bytes of a manifest's files are absent from this store or hidden from `viewer`."""
        with self.locked():
            hidden = self.space.contents_unique_to(self.digests_hidden_from(viewer))
        return sum(
            manifest.entries[entry].size
            for key, entry in manifest.contents().items()
            if key in hidden or not self.content_path(key).exists()
        )

    def digests_hidden_from(self, viewer: Principal) -> set[str]:
        """Return the digests of the blobs that are hidden from the viewer. The caller must hold the lock."""
        hidden = set(self.space.session_manifest_names())
        if viewer.account:
            holds = self.holds.all()
            for name in holds if viewer.shared else self.space.manifest_names():
                access = BlobReadAccess.from_holds(holds.get(name, ()), session=False)
                if not viewer.can_read(access._replace(unclaimed=False)):
                    hidden.add(name)
        return hidden

    def saved_session_digests(self) -> frozenset[str]:
        """Return the hexadecimal digests of the blobs that are saved sessions."""
        with self.locked():
            return self.space.session_manifest_names()

    def session_count(self) -> int:
        """Return the number of blobs that are saved sessions."""
        with self.locked():
            return self.space.session_count()

    def cids(self) -> list[BlobCid]:
        """Return the CIDs of the complete blobs, sorted by digest."""
        found = []
        for name in sorted(path.name for path in (self.root / "manifests").iterdir()):
            with contextlib.suppress(LocalError):  # a temporary or foreign file
                found.append(BlobCid.from_hex(name))
        return found

    def blob_info(self, cid: BlobCid, viewer: Principal = NODE_PRINCIPAL) -> BlobInfo | None:
        """Describe a blob, or return None if it is absent. The blob's last-use time is not updated."""
        path = self.root / "manifests" / cid.hex
        manifest = self._manifest_cache.get(cid) or self.read_manifest(cid, path)
        if manifest is None:
            return None
        try:
            used = path.stat().st_mtime
        except OSError:
            return None
        name = self.name_of_pinned_blob(cid, viewer)
        return BlobInfo(
            cid, manifest.size, manifest.files, manifest.directory, name is not None, name or "", used
        )

    # --- ownership ---
    def name_of_pinned_blob(self, cid: BlobCid, viewer: Principal = NODE_PRINCIPAL) -> str | None:
        """Return a pinned blob's name as the viewing account sees it, or None if the blob is not pinned."""
        holds = [hold for hold in self.holds.read(cid.hex) if hold.kind != "cached"]
        seen = [hold for hold in holds if hold.owner == viewer.account]
        seen += [hold for hold in holds if not viewer.account or (viewer.shared and not hold.private)]
        if not seen:
            return None
        return next((hold.name for hold in seen if hold.kind != "named"), STORE_REFERENCE_LABEL)

    def access_rights(self, cid: BlobCid) -> BlobReadAccess | None:
        """Return the access rights of a blob, or None if the store does not have the complete blob."""
        path = self.root / "manifests" / cid.hex
        holds = self.holds.read(cid.hex)  # first: removal drops the holds after the manifest
        manifest = self._manifest_cache.get(cid) if path.exists() else None
        manifest = manifest or self.read_manifest(cid, path)
        return None if manifest is None else BlobReadAccess.from_holds(holds, session=manifest.session)

    def session_owner(self, cid: BlobCid) -> str | None:
        """Return the account that owns a saved session.

        Return "" if the node itself owns the session, and None if the blob is not a saved session.
        """
        access = self.access_rights(cid)
        return max(access.holders, default="") if access is not None and access.session else None

    def pin(self, cid: BlobCid, name: str = "") -> None:
        """Pin a blob for the node itself. Raises `NoBlobError` if the store does not have the blob."""
        self.add_hold_within_limit(cid, Hold("", "pin", name=name))

    def add_hold_within_limit(self, cid: BlobCid, hold: Hold, limit: int | None = None) -> None:
        """Add a `Hold` record, which states that an account uses a blob.

        It replaces the account's earlier record of the same kind for that blob.

        Raises:
            NoBlobError: the blob is not in the store.
            LimitError: the owner would exceed `limit` bytes.
        """
        with self.locked():
            manifest = self.manifest(cid)
            if manifest is None:
                raise NoBlobError(f"the blob {cid} is not on this node: fetch it first")
            if limit is not None:
                self._check_storage_limit(hold.owner, cid, manifest, limit)
            self.add_hold(cid, hold._replace(name=hold.name[:_MAX_NAME_LENGTH]))

    def add_hold(self, cid: BlobCid, hold: Hold) -> None:
        """Add a `Hold` record to a blob without checking limits. The caller must have the store's lock."""
        holds = self.holds.read(cid.hex)
        if hold in holds or (hold.kind == "cached" and any(each.owner == hold.owner for each in holds)):
            if hold.kind == "pin":  # or a purge that this node has missed would take it for the earlier pin
                self.holds.renew(cid.hex)
            return

        def replaced(old: Hold) -> bool:
            if hold.kind == "named":  # a private key and a shared one can name the same blob
                return old == LEGACY_HOLD or (old.owner, old.kind) == (hold.owner, "cached")
            return old.owner == hold.owner and old.kind in (hold.kind, "cached")

        self.holds.write(cid.hex, [*(old for old in holds if not replaced(old)), hold])

    def release(self, cid: BlobCid, chosen: Callable[[Hold], bool], *, remove: bool = False) -> list[Hold]:
        """Delete the blob's `Hold` records for which `chosen` returns true, and return those records.

        If `remove` is false, the affected accounts can still read the blob until it is evicted. If `remove`
        is true, those accounts lose access, and the blob is deleted unless it has other holds.

        Raises:
            LocalError: the blob would be removed, but a program is using it.
        """
        with self.locked():
            holds = self.holds.read(cid.hex)
            gone, rest = [hold for hold in holds if chosen(hold)], [h for h in holds if not chosen(h)]
            stored = self.blob_info(cid)
            if remove and not rest and stored is not None:
                if any(hold.kind == "named" or hold == _BACKUP_HOLD for hold in gone) and any(
                    cid.hex in names for names in self._retained
                ):
                    self.holds.write(cid.hex, [_BACKUP_HOLD])
                    return gone
                self.space.remove(cid)
                self._manifest_cache.pop(cid, None)
            elif gone:
                if not remove:
                    cached = {hold.owner: Hold(hold.owner, "cached", hold.private) for hold in gone}
                    owners = {hold.owner for hold in rest}
                    rest += [h for h in cached.values() if (h.owner or h.private) and h.owner not in owners]
                self.holds.write(cid.hex, rest)
            return gone

    def discard(self, cid: BlobCid, chosen: Callable[[Hold], bool]) -> None:
        """Delete the blob's `Hold` records for which `chosen` returns true, and remove the blob.

        If a program is using the blob, it is left for later eviction instead.
        """
        try:
            self.release(cid, chosen, remove=True)
        except LocalError:
            self.release(cid, chosen)

    def retain(self) -> frozenset[str]:
        """Keep the present blobs even if the values that name them go. Pass the result to `end_retention`."""
        with self.locked():
            self._retained.append(names := frozenset(self.holds.all()))
        return names

    def end_retention(self, names: frozenset[str]) -> None:
        """Remove the blobs that only this retention has kept."""
        with self.locked():
            self._retained.remove(names)
        for cid, holds in self.all_holds():
            if _BACKUP_HOLD in holds:
                self.discard(cid, _BACKUP_HOLD.__eq__)

    def all_holds(self) -> list[tuple[BlobCid, Sequence[Hold]]]:
        """Return the CID and the `Hold` records of each blob that has at least one such record."""
        with self.locked():
            return [
                (BlobCid.from_hex(name), holds)
                for name, holds in self.holds.all().items()
                if len(name) == 2 * DIGEST_SIZE
            ]

    def usage(self) -> dict[str, int]:
        """Return the bytes that each account stores. Content shared by an account's blobs is counted once."""
        with self.locked():
            owners = {hold.owner for holds in self.holds.all().values() for hold in holds}
            return {owner: self.accounts.for_account(owner).size for owner in owners}

    def pinned_bytes(self) -> int:
        """Return the disk space of the blobs that a hold protects from eviction."""
        with self.locked():
            return self.accounts.pinned().size

    def check_limit(self, owner: str, cid: BlobCid, manifest: Manifest, limit: int) -> None:
        """Raise `LimitError` if storing this blob would raise the owner's usage above `limit` bytes."""
        with self.locked():
            self._check_storage_limit(owner, cid, manifest, limit)

    def _check_storage_limit(self, owner: str, cid: BlobCid, manifest: Manifest, limit: int) -> None:
        account = self.accounts.for_account(owner)
        kept, used = account.blobs, account.size
        if cid.hex in kept:  # not an addition, even if the account is over its limit
            return
        added = account.additional_bytes(charged_sizes(cid.hex, manifest))
        if used + added > limit:
            raise LimitError(
                f"an account may keep {format_size(limit)} of blobs on this node; your account uses "
                f"{format_size(used)}, and this blob would add {format_size(added)}: unpin or remove blobs, "
                "saved sessions, jobs or functions first",
                limit="blobs",
                used=used + added,
                allowed=limit,
            )
        if len(kept) >= (count := max(limit // DISK_BLOCK_BYTES, _MIN_BLOBS_ALLOWED_PER_ACCOUNT)):
            raise LimitError(
                f"too many blobs on this node: an account with a quota of {format_size(limit)} may keep at "
                f"most {count} blobs, however small they are; remove some",
                limit="blobs",
                used=len(kept),
                allowed=count,
            )

    def unpin(self, cid: BlobCid) -> bool:
        """Remove every pin or other `Hold` that protects a blob from eviction. Return True if it had any."""
        return bool(self.release(cid, lambda hold: hold.kind != "cached"))

    def remove(self, cid: BlobCid) -> bool:
        """Unpin and remove a blob. Return whether it existed. Raises `LocalError` if a program uses it."""
        with self.locked():
            if not (self.root / "manifests" / cid.hex).exists():
                return False
            self.space.remove(cid)
            self._manifest_cache.pop(cid, None)
            return True

    def incoming_manifests(self) -> Iterator[tuple[BlobCid, Path]]:
        """Yield the CID and folder of each incoming transfer, even one that a killed process left behind."""
        for path in sorted((self.root / "incoming").iterdir()):
            with contextlib.suppress(LocalError):
                yield BlobCid.from_hex(path.name), path


def _read_range(paths: tuple[Path, ...], offset: int, size: int) -> bytes:
    """Read a byte range from the first of `paths` that exists.

    The result is shorter than `size` at the end of the file, and empty if none of the files exists.
    """
    for path in paths:
        try:
            descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        except FileNotFoundError:
            continue
        try:
            return os.pread(descriptor, size, offset)
        finally:
            os.close(descriptor)
    return b""
