"""Divides a blob into *parts*, each of which is one object in the bucket. No I/O.

Invariants:

1. The division depends only on the manifest. It is part of the stored format: readers compute it again.
2. The first part is the manifest. The others are pieces, concatenated; identical files occur once.
3. A part's id is a hash of its content and its account. So successive saves share their unchanged files,
   but an account cannot learn from the duration of a write what another one has stored.
4. Small files are bundled. Their content decides where a bundle ends, so an edit changes few bundles.

Tests: `tests/kv/test_bucket_parts.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.services.blobs.core.blob_cid import DIGEST_SIZE, digest_of
from wetware.services.blobs.core.manifest import PIECE_BYTES

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from wetware.services.blobs.core.manifest import Manifest

__all__ = ["PART_ID_BYTES", "Part", "Run", "divide"]

PART_ID_BYTES: Final = 16
_PIECES_PER_PART: Final = 32
_MIN_BUNDLE_BYTES: Final = 1 << 20
_MEAN_BUNDLE_BYTES: Final = 4 << 20
_FEW_FILES: Final = 256
_MIN_UNBUNDLED_BYTES: Final = 16 << 10
"""In a blob of few files, such as a saved session, the size from which a file has parts of its own."""


class Run(NamedTuple):
    """Consecutive pieces of one file: the index of the first in the blob, their number, and their bytes."""

    first: int
    pieces: int
    size: int


class Part(NamedTuple):
    """A part's id in hexadecimal, its bytes, and its pieces, of which the manifest has none."""

    id: str
    size: int
    runs: Sequence[Run] = ()


def divide(manifest: Manifest, account: str) -> list[Part]:
    """Return the parts of an account's blob."""

    def part_id(content: bytes) -> str:
        return digest_of(account.encode() + b"\0" + content)[:PART_ID_BYTES].hex()

    def digests(run: Run) -> bytes:
        piece = manifest.piece(run.first)
        start = piece.number * DIGEST_SIZE
        return manifest.entries[piece.entry].pieces[start : start + run.pieces * DIGEST_SIZE]

    parts = [Part(part_id(b"m" + manifest.cid.digest), len(manifest.encode()))]
    for runs in _group(manifest):
        # The sizes are part of the id, because a manifest can state a wrong size for a piece's hash.
        listed = b"".join(run.size.to_bytes(8) + digests(run) for run in runs)
        parts.append(Part(part_id(b"p" + listed), sum(run.size for run in runs), runs))
    return parts


def _group(manifest: Manifest) -> Iterator[list[Run]]:
    alone = _MIN_UNBUNDLED_BYTES if len(manifest.entries) <= _FEW_FILES else _MEAN_BUNDLE_BYTES
    bundle, bundled = list[Run](), 0
    for key, entry in manifest.contents().items():
        pieces, size = manifest.pieces_of(entry), manifest.entries[entry].size
        if size >= alone:
            for at in range(0, len(pieces), _PIECES_PER_PART):
                count = min(_PIECES_PER_PART, len(pieces) - at)
                yield [Run(pieces.start + at, count, min(count * PIECE_BYTES, size - at * PIECE_BYTES))]
            continue
        bundle.append(Run(pieces.start, len(pieces), size))
        bundled += size
        ends_here = bundled >= _MIN_BUNDLE_BYTES and int(key[:8], 16) % _MEAN_BUNDLE_BYTES < size
        if ends_here or bundled >= _PIECES_PER_PART * PIECE_BYTES:
            yield bundle
            bundle, bundled = [], 0
    if bundle:
        yield bundle
