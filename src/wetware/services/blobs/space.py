"""The room in a store of blobs: the count of used bytes, and the removal of blobs where room is needed.

Rules that hold here:

1. A transfer reserves its room at the beginning, so that two transfers cannot both count on the same room.
2. The order of removal: abandoned transfers; contents that no manifest names; then blobs, the least recently
   used first (test_what_was_used_longest_ago_goes_first).
3. A blob that is pinned, or that a program uses, is never removed. Where the others do not make enough room,
   the request is refused, and none is removed (test_nothing_pinned_is_lost).
4. The last `SPARE` bytes of the disk are never filled, whatever the limit says.
5. A file counts as one block at least, as on the disk.
6. No call takes longer for each other blob or file that the store has (test_beside_many_others). So the bytes
   are counted once, and the count is kept with the times at which the folders were changed: where an earlier
   version has changed one, the bytes are counted anew. A manifest never changes, and is read once.

Callers hold the lock of the store. The named tests are in `tests/services/test_blob_store.py`.
"""

from __future__ import annotations

import contextlib
import os
import shutil
from collections import Counter
from typing import TYPE_CHECKING, Final

from wetware.base.locks import lock
from wetware.base.units import format_size
from wetware.errors import LimitError, LocalError
from wetware.services.blobs.core.blob_cid import BlobCid

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator
    from pathlib import Path

    from wetware.services.blobs.core.manifest import Manifest
    from wetware.services.blobs.store import BlobStore

__all__ = ["ROOM", "Space", "charged_sizes", "room_for"]

ROOM: Final = "room"
"""The file whose size is the room that a transfer has reserved; it is sparse, and takes none itself."""
SPARE: Final = 256 << 20
BLOCK: Final = 4096

_COUNT: Final = "used"
"""The file with the bytes of contents and manifests, and when these folders were changed last."""
_COUNTED: Final = ("contents", "manifests")
_MOST_KNOWN: Final = 1 << 18
"""The most contents whose manifests are remembered: some 60 MB of memory."""


def room_for(size: int) -> int:
    """The bytes that a file of this size takes on the disk: whole blocks."""
    return -(-size // BLOCK) * BLOCK


def charged_sizes(name: str, manifest: Manifest) -> dict[str, int]:
    """Return the sizes that a blob adds to a quota, by content key; a large manifest counts as content."""
    sizes = {key: manifest.entries[number].size for key, number in manifest.contents().items()}
    if (size := len(manifest.encode())) > BLOCK:
        sizes[name] = size
    return sizes


class Space:
    """The room of one store.

    Args:
        store: the store.
        max_bytes: the most bytes that the store may hold.
    """

    def __init__(self, store: BlobStore, max_bytes: int) -> None:
        self._store = store
        self._root = store.root
        self.max_bytes = max_bytes
        self._named: dict[str, dict[str, int]] = {}  # manifest -> the contents that it names, and their sizes
        self._large: dict[str, int] = {}  # the sizes of those manifests that exceed a block
        self._references: Counter[str] = Counter()  # content -> the number of these manifests that name it
        self._sessions: set[str] = set()  # those of these manifests that are of saved sessions

    # --- how much there is ---
    def used(self) -> int:
        """The bytes that are used, or reserved by transfers."""
        return self._count() + self._promised()

    def _count(self) -> int:
        """The bytes of contents and manifests."""
        with contextlib.suppress(OSError, ValueError):
            size, *changed = map(int, (self._root / _COUNT).read_bytes().split())
            if changed == self._changed():
                return size
        total = 0
        for part in _COUNTED:
            with os.scandir(self._root / part) as found:
                for entry in found:
                    with contextlib.suppress(FileNotFoundError):
                        total += room_for(entry.stat().st_size)
        self._keep(total)
        return total

    def _changed(self) -> list[int]:
        return [(self._root / part).stat().st_mtime_ns for part in _COUNTED]

    def _keep(self, total: int) -> None:
        with contextlib.suppress(OSError):  # without the file, as on a full disk, the next call counts anew
            (self._root / _COUNT).write_text(" ".join(map(str, (total, *self._changed()))))

    @contextlib.contextmanager
    def changing(self) -> Iterator[list[int]]:
        """Keep the count right while the block adds and removes files; the block appends the bytes of each.

        Removed bytes are negative.
        """
        before, changes = self._count(), list[int]()
        yield changes
        self._keep(before + sum(changes))

    def _promised(self) -> int:
        promised = 0
        for _, folder in self._store.manifests_under_way():
            with contextlib.suppress(OSError):
                promised += (folder / ROOM).stat().st_size
        return promised

    def _free(self) -> int:
        """The bytes that can still be reserved on the disk."""
        return shutil.disk_usage(self._root).free - SPARE - self._promised()

    def _missing(self, needed: int) -> int:
        return max(self.used() + needed - self.max_bytes, needed - self._free())

    # --- what may go ---
    def make(self, needed: int) -> None:
        """Make room for `needed` bytes, by removing other blobs if necessary.

        Raises:
            LimitError: the blobs that may be removed are too small.
        """
        missing = self._missing(needed)
        if missing <= 0:
            return
        for _, folder in self._store.manifests_under_way():
            self.drop_unused(folder)
        missing = self._missing(needed)
        if missing <= 0:
            return
        arriving = self._survey()
        gone = self._unnamed(arriving)
        freed = sum(gone.values())
        chosen: list[BlobCid] = []
        dropped: Counter[str] = Counter()
        for cid in self._by_use():
            if freed >= missing:
                break
            if self._store.pin_name(cid) is not None or self._in_use(cid):
                continue
            chosen.append(cid)
            for key, size in self._named[cid.hex].items():
                dropped[key] += 1
                if dropped[key] == self._references[key] and key not in arriving:
                    gone[key] = room_for(size)
                    freed += gone[key]
        if freed < missing:
            allowed = self.max_bytes
            where = "the disk is nearly full" if self._free() < needed <= allowed else "the store is full"
            raise LimitError(
                f"{where}: {format_size(needed)} are needed, and {format_size(missing - freed)} would "
                f"have to be taken from blobs that are pinned or in use; remove some, or raise the limit of "
                f"{format_size(allowed)}",
                limit="blob-space",
                used=needed,
                allowed=allowed,
            )
        with self.changing() as changes:
            changes += [-self._unname(cid) for cid in chosen]
            changes += [-_unlink(self._store.content_path(key)) for key in gone]

    def remove(self, cid: BlobCid) -> None:
        """Remove one blob, pinned or not. Raises `LocalError` where a program uses it."""
        if self._in_use(cid):
            raise LocalError(f"a program uses the blob {cid}: it can be removed when that has ended")
        arriving = self._survey()
        with self.changing() as changes:
            changes.append(-self._unname(cid))
            for key in self._named.get(cid.hex, ()):
                if self._references[key] == 1 and key not in arriving:
                    changes.append(-_unlink(self._store.content_path(key)))

    def _unname(self, cid: BlobCid) -> int:
        """Remove a blob's manifest and its directory; returns the bytes of the manifest."""
        shutil.rmtree(self._root / "trees" / cid.hex, ignore_errors=True)
        size = _unlink(self._root / "manifests" / cid.hex)
        self._store.holds.write(cid.hex, ())  # last: a blob without holds is not private
        return size

    def _survey(self) -> set[str]:
        """Read the manifests that are new; returns the contents that transfers under way need."""
        if len(self._references) > _MOST_KNOWN:
            self._named.clear()
            self._large.clear()
            self._references.clear()
            self._sessions.clear()
        there = set(os.listdir(self._root / "manifests"))  # noqa: PTH208 - there may be many
        self._sessions &= there
        for name in self._named.keys() - there:
            self._large.pop(name, None)
            for key in self._named.pop(name):
                self._references[key] -= 1
                if not self._references[key]:
                    del self._references[key]
        for name in there - self._named.keys():
            path = self._root / "manifests" / name
            try:
                manifest = self._store.read_manifest(BlobCid.from_hex(name), path)
            except LocalError:  # a draft, or no file of ours
                continue
            if manifest is None:
                with self.changing() as changes:  # a damaged manifest: its blob cannot be read any more
                    changes.append(-_unlink(path))
                continue
            self.learn(name, manifest)
        arriving = set[str]()
        for cid, folder in self._store.manifests_under_way():
            coming = self._store.read_manifest(cid, folder / "manifest")
            arriving.update(() if coming is None else coming.contents())
        return arriving

    def learn(self, name: str, manifest: Manifest) -> None:
        """Remember the contents that the manifest with this file name lists."""
        if name not in self._named:
            self._named[name] = {key: manifest.entries[n].size for key, n in manifest.contents().items()}
            self._references.update(self._named[name].keys())
            if (size := len(manifest.encode())) > BLOCK:
                self._large[name] = size
            if manifest.session:
                self._sessions.add(name)

    def sessions(self) -> frozenset[str]:
        """The names of the manifests that are of saved sessions."""
        self._survey()
        return frozenset(self._sessions)

    def names(self) -> Collection[str]:
        """Return the names of all manifests, as of the last call of `sessions`."""
        return self._named.keys()

    def sizes(self, names: Iterable[str]) -> dict[str, int]:
        """Return the `charged_sizes` of several blobs together."""
        self._survey()
        sizes: dict[str, int] = {}
        for name in names:
            sizes.update(self._named.get(name, {}))
            if name in self._large:
                sizes[name] = self._large[name]
        return sizes

    def only_in(self, names: Iterable[str]) -> set[str]:
        """Return the contents that no other blobs than these have."""
        named = Counter(key for name in names for key in self._named.get(name, ()))
        return {key for key, count in named.items() if count == self._references[key]}

    def with_larger_files(self, size: int, excluded: Collection[str]) -> list[BlobCid]:
        """Return the blobs that have a file of more than `size` bytes, except the excluded ones."""
        self._survey()
        return [
            BlobCid.from_hex(name)
            for name, sizes in self._named.items()
            if max(sizes.values(), default=0) > size and name not in excluded
        ]

    def _by_use(self) -> list[BlobCid]:
        """The blobs, the least recently used first."""
        with os.scandir(self._root / "manifests") as found:
            used = sorted((entry.stat().st_mtime, entry.name) for entry in found if entry.name in self._named)
        return [BlobCid.from_hex(name) for _, name in used]

    def _unnamed(self, arriving: set[str]) -> dict[str, int]:
        """The contents that neither a manifest nor a transfer names, with the room that each takes."""
        with os.scandir(self._root / "contents") as found:
            return {
                entry.name: room_for(entry.stat().st_size)
                for entry in found
                if entry.name not in self._references and entry.name not in arriving
            }

    def _in_use(self, cid: BlobCid) -> bool:
        return _locked_by_others(self._root / "trees" / cid.hex)

    def drop_unused(self, folder: Path) -> None:
        """Remove the folder of a transfer, unless a process holds its lock."""
        if not _locked_by_others(folder):
            shutil.rmtree(folder, ignore_errors=True)


def _unlink(path: Path) -> int:
    """Remove a file, if it exists; returns the room that it took."""
    try:
        size = path.stat().st_size
        path.unlink()
    except FileNotFoundError:
        return 0
    return room_for(size)


def _locked_by_others(folder: Path) -> bool:
    try:
        descriptor = os.open(folder, os.O_RDONLY | os.O_CLOEXEC)
    except FileNotFoundError:
        return False
    try:
        return not lock(descriptor)
    finally:
        os.close(descriptor)
