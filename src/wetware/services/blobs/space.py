"""Space accounting and eviction for a blob store.

Invariants:

1. A transfer reserves its space at the start, so that two transfers cannot count on the same free space.
2. Eviction removes abandoned transfers first, then contents that no manifest refers to, then the least
   recently used blobs. It has to list all blobs, so it removes a batch of them.
3. A blob that is pinned or in use by a program is never evicted. If the others do not free enough space, the
   request is refused and no blob is evicted.
4. The last `DISK_RESERVE_BYTES` of the disk are never filled, whatever the limit.
5. File sizes are rounded up to whole blocks, as on the disk.
6. The cost of a call does not grow with the number of other blobs. The used bytes are counted once, and
   stored with the folders' modification times; they are recounted if an earlier version has changed a folder.
   Manifests are immutable, so each is read once.
7. After each change, the manifests' folder gets a random modification time in the past as its *version*, and
   is listed again only if that differs. The real time would not do: another process could add a manifest
   within the same clock tick, and its contents would then be removed as unused.

Callers must hold the store's lock. Tested in `tests/services/test_blob_store.py`.
"""

from __future__ import annotations

import contextlib
import os
import secrets
import shutil
from collections import Counter
from itertools import chain, islice
from typing import TYPE_CHECKING, Final

from wetware.base.system.locks import lock
from wetware.base.units import format_size
from wetware.errors import LimitError, LocalError
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.services.blobs.core.manifest import PIECE_BYTES

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Mapping
    from pathlib import Path

    from wetware.services.blobs.core.manifest import Manifest
    from wetware.services.blobs.store import BlobStore

__all__ = ["RESERVATION_FILE", "SpaceManager", "charged_sizes", "size_on_disk"]

RESERVATION_FILE: Final = "room"
"""The name of a sparse file whose size is the space that a transfer has reserved."""
DISK_RESERVE_BYTES: Final = 256 << 20
DISK_BLOCK_BYTES: Final = 4096

_USED_BYTES_FILE: Final = "used"
"""The file that caches the used bytes, with the modification times of the counted folders."""
_DISK_USAGE_FOLDERS: Final = ("contents", "manifests")
_MAX_INDEXED_CONTENTS: Final = 1 << 18
"""The maximum number of contents in the in-memory index, which then takes about 60 MB."""
_MAX_SYNTHETIC_MTIME_NS: Final = 1_000_000_000 * 1_000_000_000
"""A time in 2001. Earlier modification times of the manifests' folder are versions (invariant 7)."""
_MAX_REUSED_SESSIONS: Final = 8
_BATCHES_PER_CACHE: Final = 32
_MAX_BATCH_BLOBS: Final = 1024


def size_on_disk(size: int) -> int:
    """Return the disk space that a file of this size takes, in whole blocks."""
    return -(-size // DISK_BLOCK_BYTES) * DISK_BLOCK_BYTES


def charged_sizes(name: str, manifest: Manifest) -> dict[str, int]:
    """Return the bytes that a blob adds to a quota, by content key.

    A manifest that is larger than one disk block is included under the key `name`.
    """
    sizes = {key: manifest.entries[number].size for key, number in manifest.contents().items()}
    if (size := len(manifest.encode())) > DISK_BLOCK_BYTES:
        sizes[name] = size
    return sizes


class SpaceManager:
    """Tracks the disk usage of one blob store, and evicts blobs to free space.

    Args:
        store: the store.
        max_bytes: the store's capacity.
    """

    def __init__(self, store: BlobStore, max_bytes: int) -> None:
        self._store = store
        self._root = store.root
        self.max_bytes = max_bytes
        self._content_sizes: dict[str, dict[str, int]] = {}  # manifest -> size of each content that it lists
        self._large_manifests: dict[str, int] = {}  # the sizes of the manifests that exceed a block
        self._references: Counter[str] = Counter()  # content -> number of manifests that list it
        self._sessions: dict[str, None] = {}  # the manifests of saved sessions, as an ordered set
        self._with_large_files: set[str] = set()  # the other manifests that list a file of several pieces
        self._indexed_at: int | None = None  # the version of the manifests' folder that the index describes

    # --- accounting ---
    def used_bytes(self) -> int:
        """Return the number of bytes that are stored or reserved by transfers."""
        return self._stored_bytes() + self._reserved_bytes()

    def capacity(self) -> int:
        """Return `max_bytes`, or less if the disk would be full before that."""
        return max(0, min(self.max_bytes, self.used_bytes() + self._free_disk_bytes()))

    def _stored_bytes(self) -> int:
        """Return the total size of all stored files and manifests.

        The cached total is used if it is current.
        """
        with contextlib.suppress(OSError, ValueError):
            size, *changed = map(int, (self._root / _USED_BYTES_FILE).read_bytes().split())
            if changed == self._folder_mtimes():
                return size
        total = 0
        for part in _DISK_USAGE_FOLDERS:
            with os.scandir(self._root / part) as found:
                for entry in found:
                    with contextlib.suppress(FileNotFoundError):
                        total += size_on_disk(entry.stat().st_size)
        self._save_used_bytes(total)
        return total

    def _folder_mtimes(self) -> list[int]:
        return [(self._root / part).stat().st_mtime_ns for part in _DISK_USAGE_FOLDERS]

    def _manifests_mtime(self) -> int:
        return (self._root / "manifests").stat().st_mtime_ns

    def _save_used_bytes(self, total: int) -> None:
        with contextlib.suppress(OSError):  # if this fails, as on a full disk, the next call recounts
            (self._root / _USED_BYTES_FILE).write_text(" ".join(map(str, (total, *self._folder_mtimes()))))

    @contextlib.contextmanager
    def tracking_disk_usage(self) -> Iterator[list[int]]:
        """Keep the cached disk usage up to date while a `with` block adds and removes files.

        The block appends each file's size to the yielded list, negated for a removal. It must also update the
        index for each manifest that it adds or removes.
        """
        before, changes = self._stored_bytes(), list[int]()
        is_indexed, self._indexed_at = self._manifests_mtime() == self._indexed_at, None
        yield changes
        with contextlib.suppress(OSError):  # the folder is then listed again
            version = secrets.randbelow(_MAX_SYNTHETIC_MTIME_NS)
            os.utime(self._root / "manifests", ns=(version, version))
            self._indexed_at = self._manifests_mtime() if is_indexed else None
        self._save_used_bytes(before + sum(changes))

    def _reserved_bytes(self) -> int:
        promised = 0
        for _, folder in self._store.incoming_manifests():
            with contextlib.suppress(OSError):
                promised += (folder / RESERVATION_FILE).stat().st_size
        return promised

    def _free_disk_bytes(self) -> int:
        """Return the disk space that can still be reserved."""
        return shutil.disk_usage(self._root).free - DISK_RESERVE_BYTES - self._reserved_bytes()

    def _shortfall_bytes(self, needed: int) -> int:
        return max(self.used_bytes() + needed - self.max_bytes, needed - self._free_disk_bytes())

    # --- eviction ---
    def ensure_free_space(self, needed: int) -> None:
        """Ensure that `needed` bytes are free, evicting other blobs if necessary.

        Raises:
            LimitError: there would not be enough space even after evicting every blob that can be evicted.
        """
        missing = self._shortfall_bytes(needed)
        if missing <= 0:
            return
        for _, folder in self._store.incoming_manifests():
            self.remove_unlocked_folder(folder)
        missing = self._shortfall_bytes(needed)
        if missing <= 0:
            return
        self.refresh_index()
        arriving = self._incoming_content_keys()
        gone = self._orphaned_contents(arriving)
        freed = sum(gone.values())
        chosen: list[BlobCid] = []
        dropped: Counter[str] = Counter()
        cached = len(self._content_sizes) - len(self._store.accounts.pinned().blobs)
        batch = min(cached // _BATCHES_PER_CACHE, _MAX_BATCH_BLOBS) if freed < missing else 0
        for cid in self._least_recently_used():
            if freed >= missing and len(chosen) >= batch:
                break
            if self._store.name_of_pinned_blob(cid) is not None or self._is_blob_in_use(cid):
                continue
            chosen.append(cid)
            for key, size in self._content_sizes[cid.hex].items():
                dropped[key] += 1
                if dropped[key] == self._references[key] and key not in arriving:
                    gone[key] = size_on_disk(size)
                    freed += gone[key]
        if freed < missing:
            allowed = self.max_bytes
            where = (
                "the disk is nearly full"
                if self._free_disk_bytes() < needed <= allowed
                else "the store is full"
            )
            raise LimitError(
                f"{where}: there is not enough space for {format_size(needed)}; free another "
                f"{format_size(missing - freed)} by removing blobs that are pinned or in use, or raise the "
                f"node's blob space (`--blob-space`, now {format_size(allowed)})",
                limit="blob-space",
                used=needed,
                allowed=allowed,
            )
        with self.tracking_disk_usage() as changes:
            changes += [-self._remove_manifest(cid) for cid in chosen]
            changes += [-_unlink_and_get_size(self._store.content_path(key)) for key in gone]

    def remove(self, cid: BlobCid) -> None:
        """Remove one blob, even if it is pinned. Raises `LocalError` if a program is using it."""
        if self._is_blob_in_use(cid):
            raise LocalError(
                f"cannot remove the blob {cid}: a program is using it; wait until that program exits"
            )
        self.refresh_index()
        arriving, contents = self._incoming_content_keys(), self._content_sizes.get(cid.hex, ())
        with self.tracking_disk_usage() as changes:
            changes.append(-self._remove_manifest(cid))
            for key in contents:
                if key not in self._references and key not in arriving:
                    changes.append(-_unlink_and_get_size(self._store.content_path(key)))

    def _remove_manifest(self, cid: BlobCid) -> int:
        """Remove a blob's manifest, directory tree and `Hold` records. Return the manifest's size on disk."""
        shutil.rmtree(self._root / "trees" / cid.hex, ignore_errors=True)
        size = _unlink_and_get_size(self._root / "manifests" / cid.hex)
        self._forget_manifest(cid.hex)
        self._store.holds.write(cid.hex, ())  # last: a blob without holds is not private
        return size

    def refresh_index(self) -> None:
        """Update the index of manifests, if another process has changed them."""
        if self._manifests_mtime() == self._indexed_at:
            return
        if len(self._references) > _MAX_INDEXED_CONTENTS:
            for name in list(self._content_sizes):
                self._forget_manifest(name)
        there = set(os.listdir(self._root / "manifests"))  # noqa: PTH208 - there may be many
        for name in self._content_sizes.keys() - there:
            self._forget_manifest(name)
        for name in there - self._content_sizes.keys():
            path = self._root / "manifests" / name
            try:
                manifest = self._store.read_manifest(BlobCid.from_hex(name), path)
            except LocalError:  # a temporary or foreign file
                continue
            if manifest is None:
                with (
                    self.tracking_disk_usage() as changes
                ):  # the manifest is damaged, so its blob is unreadable
                    changes.append(-_unlink_and_get_size(path))
                continue
            self.index_manifest(name, manifest)
        changed = self._manifests_mtime()
        self._indexed_at = changed if changed < _MAX_SYNTHETIC_MTIME_NS else None

    def _incoming_content_keys(self) -> set[str]:
        """Return the content keys of the files that the transfers in progress need."""
        arriving = set[str]()
        for cid, folder in self._store.incoming_manifests():
            coming = self._store.read_manifest(cid, folder / "manifest")
            arriving.update(() if coming is None else coming.contents())
        return arriving

    def _forget_manifest(self, name: str) -> None:
        self._store.accounts.note_change(name)
        self._sessions.pop(name, None)
        self._with_large_files.discard(name)
        self._large_manifests.pop(name, None)
        for key in self._content_sizes.pop(name, ()):
            self._references[key] -= 1
            if not self._references[key]:
                del self._references[key]

    def index_manifest(self, name: str, manifest: Manifest) -> None:
        """Add a manifest's contents to the in-memory index. `name` is the manifest's file name."""
        if name not in self._content_sizes:
            self._content_sizes[name] = {
                key: manifest.entries[n].size for key, n in manifest.contents().items()
            }
            self._references.update(self._content_sizes[name].keys())
            if (size := len(manifest.encode())) > DISK_BLOCK_BYTES:
                self._large_manifests[name] = size
            if manifest.session:
                self._sessions[name] = None
            elif max(self._content_sizes[name].values(), default=0) > PIECE_BYTES:
                self._with_large_files.add(name)
            self._store.accounts.note_change(name)

    def session_manifest_names(self) -> frozenset[str]:
        """Return the file names of the manifests that describe saved sessions."""
        self.refresh_index()
        return frozenset(self._sessions)

    def session_count(self) -> int:
        """Return the number of manifests that describe saved sessions."""
        self.refresh_index()
        return len(self._sessions)

    def manifest_names(self) -> Collection[str]:
        """Return the names of all manifests in the index. Call `refresh_index` first to update it."""
        return self._content_sizes.keys()

    def content_sizes(self, name: str) -> Mapping[str, int]:
        """Return the bytes that a blob adds to a quota, by content key (see `charged_sizes`).

        The result reflects the last call of `refresh_index`.
        """
        sizes = self._content_sizes.get(name, {})
        return sizes | {name: self._large_manifests[name]} if name in self._large_manifests else sizes

    def contents_unique_to(self, names: Iterable[str]) -> set[str]:
        """Return the content keys of the files that only the given blobs use."""
        named = Counter(key for name in names for key in self._content_sizes.get(name, ()))
        return {key for key, count in named.items() if count == self._references[key]}

    def blobs_with_reusable_pieces(self, excluded: Collection[str]) -> list[BlobCid]:
        """Return the blobs from which a transfer may copy pieces: those with a file of more than one piece.

        The blobs in `excluded` are skipped.

        Every saved session has such files, so only the last few sessions are included.
        """
        self.refresh_index()
        names = chain(self._with_large_files, islice(reversed(self._sessions), _MAX_REUSED_SESSIONS))
        return [BlobCid.from_hex(name) for name in names if name not in excluded]

    def _least_recently_used(self) -> list[BlobCid]:
        """Return the blobs, least recently used first."""
        with os.scandir(self._root / "manifests") as found:
            used = sorted(
                (entry.stat().st_mtime, entry.name) for entry in found if entry.name in self._content_sizes
            )
        return [BlobCid.from_hex(name) for _, name in used]

    def _orphaned_contents(self, arriving: set[str]) -> dict[str, int]:
        """Find the stored files that no manifest or transfer refers to, and return the disk space of each."""
        with os.scandir(self._root / "contents") as found:
            return {
                entry.name: size_on_disk(entry.stat().st_size)
                for entry in found
                if entry.name not in self._references and entry.name not in arriving
            }

    def _is_blob_in_use(self, cid: BlobCid) -> bool:
        return _is_locked_by_others(self._root / "trees" / cid.hex)

    def remove_unlocked_folder(self, folder: Path) -> None:
        """Remove the folder of a transfer, unless a process has locked the folder."""
        if not _is_locked_by_others(folder):
            shutil.rmtree(folder, ignore_errors=True)


def _unlink_and_get_size(path: Path) -> int:
    """Remove a file if it exists, and return the space that it took."""
    try:
        size = path.stat().st_size
        path.unlink()
    except FileNotFoundError:
        return 0
    return size_on_disk(size)


def _is_locked_by_others(folder: Path) -> bool:
    try:
        descriptor = os.open(folder, os.O_RDONLY | os.O_CLOEXEC)
    except FileNotFoundError:
        return False
    try:
        return not lock(descriptor)
    finally:
        os.close(descriptor)
