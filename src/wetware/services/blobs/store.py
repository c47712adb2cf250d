"""The blobs of a node on disk.

    ROOT/format              the version of this layout
    ROOT/manifests/DIGEST    the manifest of each complete blob
    ROOT/contents/KEY        the files that blobs consist of, each once (`Content.key`)
    ROOT/pins/DIGEST         the pin of a blob, with its name and owner
    ROOT/incoming/DIGEST/    a blob on its way here (`incoming.py`)
    ROOT/trees/DIGEST/       a directory as programs see it: links to contents (`trees.py`)
    ROOT/used                the number of used bytes, valid while no folder has changed (`space.py`)

Rules that hold here:

1. The folder is the only truth; everything in memory is derived from it, and anew after a change. A manifest
   is written last, when all its contents are on the disk: so each listed blob is complete, whenever a process
   was killed (test_killed_at_any_moment).
2. Any number of processes may share a store. Code that moves or removes files holds the lock of ROOT; code
   that only reads copes with files that were removed.
3. The store never holds more than `max_bytes`. To make room, it removes the least recently used blobs, but
   none that are pinned, used by a program or on their way here (`space.py`).
4. Only this user may read or write the folder: contents that others could change would not be trusted.

The named tests are in `tests/services/test_blob_store.py`.
"""

from __future__ import annotations

import contextlib
import json
import os
from collections import OrderedDict
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.base.locks import one_at_a_time
from wetware.base.private_directory import private_directory
from wetware.base.secret_files import write_private
from wetware.base.units import format_size
from wetware.errors import LimitError, LocalError, WetwareError
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.services.blobs.core.manifest import AT_ONCE, Manifest
from wetware.services.blobs.space import Space

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.services.blobs.incoming import Incoming

__all__ = ["DEFAULT_MAX_BYTES", "NAMED", "BlobStore", "NoBlobError", "Stored"]

FORMAT: Final = b"wetware blobs 1\n"
DEFAULT_MAX_BYTES: Final = 20 << 30
_PARTS: Final = ("manifests", "contents", "pins", "incoming", "trees")
_PARSED: Final = 16
"""The number of parsed manifests that are kept in memory."""
_LONGEST_NAME: Final = 255


NAMED: Final = "named by the store"
"""The name of the pins of blobs that a cluster's store names (`kv/named_blobs.py`)."""


class NoBlobError(LocalError):
    """The store does not have the blob, or a part of it."""


@dataclass(frozen=True, slots=True)
class Stored:
    """A blob of the store.

    Attributes:
        cid: the blob's CID.
        size: the bytes of all its files.
        files: the number of its files.
        directory: whether the blob is a directory.
        pinned: whether the blob is kept until it is unpinned.
        name: the name with which the blob was pinned; empty without one.
        used: the time of the last use, in seconds since 1970.
    """

    cid: BlobCid
    size: int
    files: int
    directory: bool
    pinned: bool
    name: str
    used: float


class BlobStore:
    """A store of blobs; its methods wait for the disk, and may be called from any thread.

    Args:
        root: the folder of the store, which is made if it is missing.
        max_bytes: the most bytes that the store may hold.

    Attributes:
        root: the folder, all links resolved.
        space: counts the used bytes, and makes room.
        incoming: the transfers of this process, by the blobs' CIDs.

    Raises:
        LocalError: the folder cannot be used, or a later version has written it.
    """

    def __init__(self, root: Path, max_bytes: int = DEFAULT_MAX_BYTES) -> None:
        self.root = private_directory(root, variable="WW_DATA", readable=False)
        self.incoming: dict[BlobCid, Incoming] = {}
        self._parsed: OrderedDict[BlobCid, Manifest] = OrderedDict()
        self._pins: dict[str, tuple[tuple[int, int], str, int]] = {}  # (inode, time), owner, the blob's size
        with self.locked():
            self._check_format()
        self.space = Space(self, max_bytes)

    def _check_format(self) -> None:
        path = self.root / "format"
        try:
            found = path.read_bytes()
        except FileNotFoundError:
            found = b""
        if found not in (b"", FORMAT):
            raise LocalError(
                f"{self.root} was written by a later version of wetware: use that, or another directory"
            )
        for part in _PARTS:
            (self.root / part).mkdir(mode=0o700, exist_ok=True)
        if not found:
            write_private(path, FORMAT, replace=True)

    def locked(self) -> contextlib.AbstractContextManager[None]:
        """The lock of the store, for moving and removing files; to be held for an instant only."""
        return one_at_a_time(self.root)

    # --- reading ---
    def manifest(self, cid: BlobCid) -> Manifest | None:
        """The manifest of a complete blob; None where the blob is not here. The call counts as a use."""
        path = self.root / "manifests" / cid.hex
        try:
            os.utime(path)
        except OSError:
            return None
        known = self._parsed.get(cid)
        if known is None:
            known = self.read_manifest(cid, path)
            if known is not None:
                self._parsed[cid] = known
                while len(self._parsed) > _PARSED:
                    with contextlib.suppress(KeyError):  # another thread was faster
                        self._parsed.popitem(last=False)
        return known

    @staticmethod
    def read_manifest(cid: BlobCid, path: Path) -> Manifest | None:
        """Read the file of a manifest; None where it is missing or damaged."""
        try:
            content = path.read_bytes()
            return Manifest.parse(content) if BlobCid.of(content) == cid else None
        except (OSError, WetwareError):
            return None

    def content_path(self, key: str) -> Path:
        """The path of a content, whether it is here or not."""
        return self.root / "contents" / key

    def read_pieces(self, cid: BlobCid, first: int, count: int) -> bytes:
        """The bytes of consecutive pieces, at most `AT_ONCE`.

        Raises:
            NoBlobError: a piece is not here.
        """
        arriving = self.incoming.get(cid)
        manifest = self.manifest(cid) if arriving is None else arriving.manifest
        if manifest is None or not 0 < count <= manifest.count - first:
            raise NoBlobError(f"the pieces from {first} on of the blob {cid} are not here")
        pieces = list(manifest.run(first, count))
        total = sum(piece.size for piece in pieces)
        if total > AT_ONCE:
            raise LocalError("more pieces at once than one message takes: ask for fewer")
        if arriving is not None and not all(map(arriving.has, pieces)):
            raise NoBlobError(f"a piece of the blob {cid} is not here yet")
        read = []
        for entry, within in groupby(pieces, key=lambda piece: piece.entry):
            key, together = manifest.key(entry), list(within)
            paths = (self.content_path(key), *(() if arriving is None else (arriving.path(key),)))
            size = together[-1].offset + together[-1].size - together[0].offset
            read.append(_part(paths, together[0].offset, size))
        content = read[0] if len(read) == 1 else b"".join(read)
        if len(content) != total:
            raise NoBlobError(f"a piece of the blob {cid} is not here any more")
        return content

    def read(self, cid: BlobCid, path: str, offset: int, limit: int) -> bytes:
        """A part of a file of a blob; empty behind the file's end.

        Raises:
            NoBlobError: the blob is not here, or has no such file.
        """
        manifest = self.manifest(cid)
        if manifest is None:
            raise NoBlobError(f"the blob {cid} is not here")
        number = next((n for n, e in enumerate(manifest.entries) if e.path == path and not e.directory), None)
        if number is None:
            raise NoBlobError(f"the blob {cid} has no file {path[:60]!r}")
        size = min(limit, manifest.entries[number].size - offset)
        if size <= 0:
            return b""
        content = _part((self.content_path(manifest.key(number)),), offset, size)
        if len(content) != size:
            raise NoBlobError(f"the blob {cid} is not here any more")
        return content

    def missing(self, manifest: Manifest) -> int:
        """The bytes of a manifest's files that the store lacks, or has in saved sessions alone."""
        with self.locked():
            hidden = self.space.of_sessions_alone()
        return sum(
            manifest.entries[entry].size
            for key, entry in manifest.contents().items()
            if key in hidden or not self.content_path(key).exists()
        )

    def sessions(self) -> frozenset[str]:
        """The digests of the saved sessions among the blobs, in hexadecimal digits."""
        with self.locked():
            return self.space.sessions()

    def cids(self) -> list[BlobCid]:
        """The complete blobs, in the order of their digests."""
        found = []
        for name in sorted(path.name for path in (self.root / "manifests").iterdir()):
            with contextlib.suppress(LocalError):  # a draft, or no file of ours
                found.append(BlobCid.from_hex(name))
        return found

    def stored(self, cid: BlobCid) -> Stored | None:
        """The description of a blob; None where the blob is not here. The call does not count as a use."""
        path = self.root / "manifests" / cid.hex
        manifest = self._parsed.get(cid) or self.read_manifest(cid, path)
        if manifest is None:
            return None
        try:
            used = path.stat().st_mtime
        except OSError:
            return None
        name = self.pin_name(cid)
        return Stored(
            cid, manifest.size, manifest.files, manifest.directory, name is not None, name or "", used
        )

    # --- keeping ---
    def pin_name(self, cid: BlobCid) -> str | None:
        """The name with which a blob is pinned; None where it is not."""
        try:
            content = (self.root / "pins" / cid.hex).read_bytes()
        except OSError:
            return None
        with contextlib.suppress(ValueError, AttributeError):
            return str(json.loads(content).get("name", ""))
        return ""  # the blob of a damaged pin stays pinned: it must not be lost

    def private_to(self, cid: BlobCid) -> str | None:
        """The account whose saved session a blob is, which nobody else may read; None for another blob.

        Without a pin that names the account, it is empty: the session is the node's own.
        """
        manifest = self._parsed.get(cid)
        if manifest is None:
            arriving = self.incoming.get(cid)
            found = None if arriving is None else arriving.manifest
            manifest = found or self.read_manifest(cid, self.root / "manifests" / cid.hex)
        if manifest is None or not manifest.session:
            return None
        try:
            return str(json.loads((self.root / "pins" / cid.hex).read_bytes())["owner"])
        except (OSError, ValueError, KeyError, TypeError):
            return ""

    def pin(
        self,
        cid: BlobCid,
        name: str = "",
        *,
        owner: str = "",
        most: int | None = None,
        private: bool = False,
    ) -> None:
        """Keep a blob until it is unpinned.

        Args:
            cid: the blob.
            name: the name of the blob in lists.
            owner: the account for which the blob counts, in place of an earlier one.
            most: the most bytes that the owner may have pinned; None for no limit.
            private: whether the owner may read a saved session; else that one stays whose it is.

        Raises:
            NoBlobError: the blob is not here.
            LimitError: the owner would have more than `most` bytes pinned.
        """
        with self.locked():
            manifest = self.manifest(cid)
            if manifest is None:
                raise NoBlobError(f"the blob {cid} is not here: fetch it first")
            if most is not None:
                self.check_owner(owner, cid, manifest.size, most)
            pin = {"name": name[:_LONGEST_NAME], "owner": owner, "size": manifest.size}
            if manifest.session:
                pin["private"] = True  # for nodes of earlier versions
                if not private:
                    pin["owner"] = self.private_to(cid)
            write_private(self.root / "pins" / cid.hex, json.dumps(pin).encode(), replace=True)

    def check_owner(self, owner: str, cid: BlobCid, size: int, most: int) -> None:
        """Raise `LimitError` where an owner would have more than `most` bytes pinned with this blob."""
        held = 0
        with os.scandir(self.root / "pins") as found:
            for entry in found:
                with contextlib.suppress(OSError, ValueError, AttributeError, TypeError, KeyError):
                    state = entry.stat()
                    written = state.st_ino, state.st_mtime_ns
                    if self._pins.get(entry.name, ())[:1] != (written,):  # a pin is read once
                        pin = json.loads(Path(entry.path).read_bytes())
                        self._pins[entry.name] = written, pin.get("owner"), int(pin["size"])
                    _, its_owner, its_size = self._pins[entry.name]
                    if its_owner == owner and entry.name != cid.hex:
                        held += its_size
        if held + size > most:
            raise LimitError(
                f"an account may have {format_size(most)} of blobs pinned on this node; yours has "
                f"{format_size(held)}, and this blob has {format_size(size)}: unpin or remove others first"
            )

    def unpin(self, cid: BlobCid) -> bool:
        """Let a blob be removed when room is needed; returns whether it was pinned."""
        with self.locked():
            self._pins.pop(cid.hex, None)
            return _unlink(self.root / "pins" / cid.hex)

    def remove(self, cid: BlobCid) -> bool:
        """Unpin and remove a blob; returns whether it was here. Raises `LocalError` if a program uses it."""
        with self.locked():
            if not (self.root / "manifests" / cid.hex).exists():
                return False
            self.space.remove(cid)
            self._parsed.pop(cid, None)
            return True

    def manifests_under_way(self) -> Iterator[tuple[BlobCid, Path]]:
        """The folders of transfers, including those that a killed process has left, with the blobs' CIDs."""
        for path in sorted((self.root / "incoming").iterdir()):
            with contextlib.suppress(LocalError):
                yield BlobCid.from_hex(path.name), path


def _unlink(path: Path) -> bool:
    try:
        path.unlink()
    except FileNotFoundError:
        return False
    return True


def _part(paths: tuple[Path, ...], offset: int, size: int) -> bytes:
    """Bytes of the first of these files that exists; fewer at its end, none where no file exists."""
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
