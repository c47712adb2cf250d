"""Finds the damaged pieces of a stored blob, and replaces them with good ones from other nodes.

Invariants:

1. Nothing is removed: a damaged copy may have the only good version of another piece.
2. Only verified pieces are written. They are written in place, which also repairs the directories and the
   other blobs that share the file.

Tests: `tests/kv/test_blob_repair.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import time
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError, WetwareError
from wetware.services.blobs.core.blob_cid import digest_of
from wetware.services.blobs.core.manifest import PIECE_BYTES
from wetware.services.blobs.incoming import checked_pieces
from wetware.services.blobs.store import NoBlobError
from wetware.services.blobs.transfer import REQUEST_TIMEOUT_SECONDS

if TYPE_CHECKING:
    from collections.abc import Collection
    from pathlib import Path

    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.services.blobs.core.manifest import Entry, Manifest
    from wetware.services.blobs.fetch import BlobFetcher
    from wetware.services.blobs.store import BlobStore

__all__ = ["DirectoryChecks", "RemoteCopies", "repair"]

_MAX_CHECKED_BLOBS: Final = 1024
_PAUSE_SECONDS_PER_FILE: Final = 0.001
"""Spaces out the checks of a large directory, which every start of a job would otherwise pay for."""

_log: Final = logging.getLogger("wetware.blobs")


class RemoteCopies:
    """The copies of one blob in the bucket and on the other nodes."""

    def __init__(self, fetcher: BlobFetcher, cid: BlobCid, manifest: Manifest) -> None:
        self._peers, self._cid, self._manifest = fetcher.peers, cid, manifest
        self._bucket = fetcher.bucket
        self._order = [] if self._peers is None else list(self._peers.peer_ids())

    async def read(self, first: int, count: int) -> bytes:
        """Return verified pieces. Raises `BrokenError` if no node has them."""
        outage = None
        try:
            if self._bucket is not None:
                return await self._bucket.read(self._cid, first, count)
        except (NoBlobError, BrokenError) as error:
            outage = error if isinstance(error, BrokenError) else None
        for _ in range(len(self._order)):
            assert self._peers is not None, "it has listed a node"
            with contextlib.suppress(WetwareError, TimeoutError):
                async with asyncio.timeout(REQUEST_TIMEOUT_SECONDS):
                    source = await self._peers.blobs(self._order[0])
                    content = bytes(
                        (await source.pieces(cid=self._cid.binary, first=first, count=count)).content
                    )
                await asyncio.to_thread(all, checked_pieces(self._manifest, first, count, content))
                return content
            self._order.append(self._order.pop(0))  # or a silent node would delay every piece
        raise outage or BrokenError(
            f"the blob {self._cid} is damaged, and no reachable node has a good copy: start the other nodes, "
            "or restore a backup"
        )


async def repair(fetcher: BlobFetcher, cid: BlobCid, intact: Collection[str] = ()) -> None:
    """Repair this node's copy of a blob, except the contents that are known to be `intact`.

    Raises `BrokenError` if it stays damaged.
    """
    store = fetcher.store
    if (manifest := await asyncio.to_thread(store.manifest, cid)) is None:
        return
    copies = RemoteCopies(fetcher, cid, manifest)
    damaged = await asyncio.to_thread(
        lambda: [
            (number, piece)
            for key, number in manifest.contents().items()
            if key not in intact
            for piece in _damaged_pieces(store.content_path(key), manifest.entries[number])
        ]
    )
    for number, piece in damaged:
        content = await copies.read(manifest.pieces_of(number).start + piece, 1)
        path, size = store.content_path(manifest.key(number)), manifest.entries[number].size
        try:
            await asyncio.to_thread(_overwrite, path, size, piece * PIECE_BYTES, content)
        except OSError as error:
            raise BrokenError(
                f"cannot repair the blob {cid}: {error.strerror}; check the node's disk"
            ) from None
    if damaged:
        _log.warning("repaired %d damaged chunks of the blob %s: check this node's disk", len(damaged), cid)


def _damaged_pieces(path: Path, entry: Entry) -> list[int]:
    pieces = range(-(-entry.size // PIECE_BYTES))
    try:
        with path.open("rb") as file:
            # One byte more at the end finds a file that has grown.
            return [
                number
                for number in pieces
                if digest_of(file.read(PIECE_BYTES + (number == pieces[-1]))) != entry.content.digest(number)
            ]
    except OSError:
        return list(pieces)


def _overwrite(path: Path, size: int, offset: int, content: bytes) -> None:
    with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC, 0o600), "wb") as file:
        file.seek(offset)
        file.write(content)
        file.truncate(size)
        os.fsync(file)


class DirectoryChecks:
    """Verifies the directories that stored values refer to: at their first use, and if a file has changed."""

    def __init__(self) -> None:
        self._checked: dict[BlobCid, tuple[int, float]] = {}  # the files' version, and when to look again

    async def check(self, fetcher: BlobFetcher, cid: BlobCid) -> None:
        """Repair a blob if necessary. Raises like `repair`."""
        verified, due = self._checked.get(cid, (None, 0.0))
        listing = partial(
            _file_versions, fetcher.store, cid, bool(fetcher.bucket and fetcher.bucket.lists(cid))
        )
        if time.monotonic() >= due and (files := await asyncio.to_thread(listing)):
            if hash(files) != verified:
                await repair(fetcher, cid)
            self._checked[cid] = hash(files), time.monotonic() + _PAUSE_SECONDS_PER_FILE * len(files)
            if len(self._checked) > _MAX_CHECKED_BLOBS:
                del self._checked[next(iter(self._checked))]


def _file_versions(store: BlobStore, cid: BlobCid, is_in_bucket: bool) -> tuple[int, ...]:
    def modified(key: str) -> int:
        try:
            return store.content_path(key).stat().st_mtime_ns
        except OSError:
            return 0

    is_replicated = is_in_bucket or any(hold.kind == "named" for hold in store.holds.read(cid.hex))
    manifest = store.manifest(cid) if is_replicated else None
    return () if manifest is None or not manifest.directory else tuple(map(modified, manifest.contents()))
