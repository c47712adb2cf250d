"""Reads a blob from the bucket. Its objects are not trusted: every piece is verified."""

from __future__ import annotations

import asyncio
import logging
from bisect import bisect_right
from typing import TYPE_CHECKING, Final

from wetware.base.uninterrupted import uninterrupted
from wetware.kv.bucket.parts import divide
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.services.blobs.core.manifest import MAX_BATCH_BYTES, MAX_MANIFEST_BYTES, PIECE_BYTES, Manifest
from wetware.services.blobs.incoming import WrongPieceError, checked_pieces
from wetware.services.blobs.store import NoBlobError

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from wetware.kv.bucket.catalog import Catalog
    from wetware.kv.bucket.parts import Part
    from wetware.kv.bucket.records import BlobRecord, PartRecord
    from wetware.services.blobs.transfer import Destination

__all__ = ["StoredBlob"]

_MAX_DAMAGED_OBJECTS: Final = 1000

_log: Final = logging.getLogger("wetware.store")


class StoredBlob:
    """A blob in the bucket. Its methods raise `NoBlobError` if an object is missing or damaged."""

    manifest: Manifest
    _parts: Sequence[Part]
    _runs: Sequence[tuple[int, int, int]]  # each run's first piece, its part, and its offset there

    def __init__(
        self, catalog: Catalog, folder: str, record: BlobRecord, objects: Mapping[str, PartRecord]
    ) -> None:
        self._catalog, self._folder, self._record, self._objects = catalog, folder, record, objects

    @classmethod
    async def open(cls, catalog: Catalog, record: BlobRecord) -> StoredBlob:
        """Read the blob's records and its manifest."""
        objects = await catalog.part_records(record.parts)
        if objects.keys() != set(record.parts):
            raise NoBlobError(f"the blob {record.cid} has just been deleted from the bucket")
        blob, first = cls(catalog, await catalog.folder(), record, objects), record.parts[0]
        content = await blob._read_object(first, 0, min(objects[first].size, MAX_MANIFEST_BYTES))
        if not await asyncio.to_thread(blob._parse_manifest, bytes(content)):
            raise blob._damage(first, "damaged")
        return blob

    def _parse_manifest(self, content: bytes) -> bool:
        if BlobCid.of(content) != self._record.cid:
            return False
        self.manifest = Manifest.parse(content)
        self._parts, runs = divide(self.manifest, self._record.hold.owner), []
        for number, part in enumerate(self._parts):
            offset = 0
            for run in part.runs:
                runs.append((run.first, number, offset))
                offset += run.size
        self._runs = sorted(runs)
        self._first_entries = self.manifest.contents()
        return [part.id for part in self._parts] == list(self._record.parts)

    def _damage(self, part: str, state: str) -> NoBlobError:
        name, damaged = self._objects[part].name, self._catalog.damaged
        if name not in damaged and len(damaged) < _MAX_DAMAGED_OBJECTS:
            damaged.add(name)
            _log.warning("the object %s/%s/%s is %s", self._catalog.bucket.url, self._folder, name, state)
        return NoBlobError(f"an object of the blob {self._record.cid} is {state}: restore a backup")

    async def _read_object(self, part: str, offset: int, size: int) -> memoryview:
        content = await self._catalog.bucket.read(f"{self._folder}/{self._objects[part].name}", offset, size)
        if content is None or len(content) != size:
            raise self._damage(part, "missing" if content is None else "truncated")
        return content

    async def download(self, destination: Destination, on_progress: Callable[[int, int], None]) -> None:
        """Write the pieces that a destination lacks, with one request for each part that has some."""
        present, size = destination.present_pieces, self.manifest.size
        needed = [
            part
            for part in self._parts
            if any(0 in present[run.first : run.first + run.pieces] for run in part.runs)
        ]
        done = size - sum(part.size for part in needed)

        def write(part: Part, content: memoryview) -> None:
            for run in part.runs:
                destination.write(run.first, run.pieces, content[: run.size])
                content = content[run.size :]

        async def download_part(part: Part) -> None:
            nonlocal done
            content = await self._read_object(part.id, 0, part.size)
            try:
                await uninterrupted(asyncio.to_thread(write, part, content))  # the caller closes the files
            except WrongPieceError:
                raise self._damage(part.id, "damaged") from None
            on_progress(done := done + part.size, size)

        owner = self._record.hold.owner
        async with self._catalog.renewing(owner, [self._record.key]):
            await self._catalog.bucket.transfer_all(owner, needed, download_part)

    async def read(self, first: int, count: int) -> bytes:
        """Return verified consecutive pieces, up to `MAX_BATCH_BYTES`."""
        manifest, total = self.manifest, 0
        ranges: list[tuple[int, int, int, int, int]] = []  # part, offset, size, first piece, pieces
        if not 0 < count <= manifest.count - first:
            raise NoBlobError(f"the blob {self._record.cid} has no chunks {first} to {first + count - 1}")
        for number, piece in enumerate(manifest.consecutive_pieces(first, count), first):
            if (total := total + piece.size) > MAX_BATCH_BYTES:
                raise NoBlobError("the requested chunks do not fit in one message: request fewer")
            stored = manifest.pieces_of(self._first_entries[manifest.key(piece.entry)]).start + piece.number
            start, part, offset = self._runs[bisect_right(self._runs, stored, key=lambda run: run[0]) - 1]
            offset += (stored - start) * PIECE_BYTES
            if ranges and (last := ranges[-1])[0] == part and last[1] + last[2] == offset:
                ranges[-1] = part, last[1], last[2] + piece.size, last[3], last[4] + 1
            else:
                ranges.append((part, offset, piece.size, number, 1))
        contents = []
        for part, offset, size, number, pieces in ranges:
            contents.append(content := await self._read_object(self._parts[part].id, offset, size))
            try:
                await asyncio.to_thread(all, checked_pieces(manifest, number, pieces, content))
            except WrongPieceError:
                raise self._damage(self._parts[part].id, "damaged") from None
        return b"".join(contents)
