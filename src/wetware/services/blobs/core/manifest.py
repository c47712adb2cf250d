"""The manifest of a blob: its files, and the hashes of their *pieces* (fixed-size chunks).

    manifest = Manifest([Entry("a/b.txt", 5, digest)], directory=True)
    manifest = Manifest.parse(received)

Invariants:

1. The paths of a parsed manifest are safe to write to disk. They are relative and stay inside the blob's
   directory, and none occurs twice, or as both a file and a directory.
2. The same files always give the same manifest: entries are sorted, and every piece except a file's last one
   has `PIECE_BYTES` bytes.
3. Sizes and counts are checked before memory is allocated for them.
4. Identical files share one `Content`.

Tested in `tests/services/test_blob_manifest.py`.
"""

from __future__ import annotations

from bisect import bisect_right
from dataclasses import dataclass
from itertools import accumulate
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from wetware.capnp.errors import DecodeError
from wetware.capnp.wire.canonical import canonical
from wetware.capnp.wire.message_reader import MessageReader
from wetware.errors import LimitError, LocalError
from wetware.schema.blobs_capnp import Manifest as Written
from wetware.services.blobs.core.blob_cid import DIGEST_SIZE, BlobCid, digest_of

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

__all__ = [
    "MAX_BATCH_BYTES",
    "MAX_BLOB_BYTES",
    "MAX_FILES",
    "MAX_MANIFEST_BYTES",
    "MAX_PATH_LENGTH",
    "PIECE_BYTES",
    "Content",
    "Entry",
    "InvalidManifestError",
    "Manifest",
    "Piece",
]

PIECE_BYTES: Final = 256 << 10
"""The size of a piece in bytes.

It fits in a CPU cache; larger pieces cost twice as much to hash and write.
"""
MAX_BATCH_BYTES: Final = 1 << 20
"""The maximum total size of the pieces in one message."""
MAX_FILES: Final = 100_000
MAX_PIECES: Final = 1 << 19
"""The maximum number of pieces in a blob: 128 GiB of data, with a 16 MiB manifest."""
MAX_BLOB_BYTES: Final = MAX_PIECES * PIECE_BYTES
MAX_MANIFEST_BYTES: Final = 48 << 20
"""The maximum size of a manifest, which is sent as one message."""
MAX_PATH_LENGTH: Final = 4000
MAX_NAME_LENGTH: Final = 255
MAX_DEPTH: Final = 100


class InvalidManifestError(LocalError):
    """The manifest is malformed or inconsistent."""


class Entry(NamedTuple):
    """A file, or an empty directory.

    Attributes:
        path: the slash-separated path in the blob; empty if the blob is a single file.
        size: the size in bytes.
        pieces: the concatenated BLAKE3 hashes of all pieces.
        executable: whether the file's owner may execute it.
        directory: whether the entry is an empty directory.
    """

    path: str
    size: int = 0
    pieces: bytes = b""
    executable: bool = False
    directory: bool = False

    @property
    def content(self) -> Content:
        """The size and piece hashes of the file. Files with the same bytes have equal `Content` objects."""
        return Content(self.size, self.pieces)


@dataclass(frozen=True, slots=True)
class Content:
    """The content of a file: its size, and the BLAKE3 hash of each piece."""

    size: int
    pieces: bytes

    @property
    def key(self) -> str:
        """The name of the file in which a blob store keeps this content."""
        return digest_of(self.size.to_bytes(8, "little") + self.pieces).hex()

    def digest(self, number: int) -> bytes:
        """Return the BLAKE3 hash of a piece."""
        return self.pieces[number * DIGEST_SIZE : (number + 1) * DIGEST_SIZE]


class Piece(NamedTuple):
    """The location of a piece in a blob.

    Attributes:
        entry: the index of the piece's file.
        number: the index of the piece within the file.
        offset: the piece's offset in the file.
        size: the size in bytes.
    """

    entry: int
    number: int
    offset: int
    size: int


_SESSION_FILES: Final = frozenset(("session.json", "interpreter.image"))
"""Files that every saved session has (`wasm/python/session_format.py`)."""


class Manifest:
    """The files of a blob, sorted by path.

    Args:
        entries: the files and empty directories, in any order.
        directory: whether the blob is a directory. If not, it has one entry, with an empty path.

    Attributes:
        entries: the files and empty directories, sorted by path.
        directory: whether the blob is a directory.
        size: the total size of all files in bytes.
        count: the total number of pieces.
        session: whether the blob is a saved session. A saved session, and any content that no other blob
            shares, is private to its account.

    Raises:
        InvalidManifestError: the entries are invalid; the message says why.
        LimitError: there are too many entries, or they are too large.
    """

    def __init__(self, entries: Iterable[Entry], *, directory: bool) -> None:
        self.entries = sorted(entries, key=_path_components)
        self.directory = directory
        if not directory and (len(self.entries) != 1 or self.entries[0].path or self.entries[0].directory):
            raise InvalidManifestError(
                "invalid manifest: a single-file blob must have exactly one entry, with an empty path"
            )
        if len(self.entries) > MAX_FILES:
            raise LimitError(f"a blob can have at most {MAX_FILES} files", limit="files", allowed=MAX_FILES)
        if directory:
            _check_paths(self.entries)
        for entry in self.entries:
            if len(entry.pieces) != -(-entry.size // PIECE_BYTES) * DIGEST_SIZE or (
                entry.directory and entry.size
            ):
                raise InvalidManifestError(f"the chunk count of {entry.path[:60]!r} does not match its size")
        self._starts = [0, *accumulate(len(entry.pieces) // DIGEST_SIZE for entry in self.entries)]
        self.count = self._starts[-1]
        if self.count > MAX_PIECES:
            raise LimitError(
                f"a blob can be at most {MAX_BLOB_BYTES >> 30} GiB", limit="blob", allowed=MAX_BLOB_BYTES
            )
        self.size = sum(entry.size for entry in self.entries)
        self.session = {entry.path for entry in self.entries} >= _SESSION_FILES
        self._keys: dict[int, str] = {}
        self._encoded = b""

    @classmethod
    def parse(cls, content: bytes | memoryview) -> Manifest:
        """Parse the canonical encoding.

        Raises:
            InvalidManifestError: the bytes are not a valid manifest.
            LimitError: the manifest or its blob is too large.
        """
        if len(content) > MAX_MANIFEST_BYTES:
            raise LimitError(
                "the manifest of a blob is too large", limit="manifest", allowed=MAX_MANIFEST_BYTES
            )
        if len(content) % 8 or not content:
            raise InvalidManifestError("invalid blob manifest: wrong length")
        try:
            root = MessageReader([bytes(content)]).root(Written)
            if root.piece_size != PIECE_BYTES:
                raise InvalidManifestError(
                    f"the blob has chunks of {root.piece_size} bytes, "
                    f"but this version supports only {PIECE_BYTES}"
                )
            if len(root.entries) > MAX_FILES:
                raise LimitError(
                    f"a blob can have at most {MAX_FILES} files", limit="files", allowed=MAX_FILES
                )
            entries = [
                Entry(entry.path, entry.size, bytes(entry.pieces), entry.executable, entry.directory)
                for entry in root.entries
            ]
            manifest = cls(entries, directory=root.directory)
        except DecodeError as error:
            raise InvalidManifestError(f"invalid blob manifest: {error}") from None
        manifest._encoded = bytes(content)  # the CID is the hash of exactly these bytes
        return manifest

    def encode(self) -> bytes:
        """Return the canonical encoding, whose hash is the blob's CID."""
        if not self._encoded:
            entries: Any = [entry._asdict() for entry in self.entries]
            written = Written.new(piece_size=PIECE_BYTES, directory=self.directory, entries=entries)
            self._encoded = canonical(written)
        return self._encoded

    @property
    def cid(self) -> BlobCid:
        """The CID of the blob."""
        return BlobCid.of(self.encode())

    @property
    def files(self) -> int:
        """The number of files, not counting empty directories."""
        return sum(not entry.directory for entry in self.entries)

    def key(self, entry: int) -> str:
        """Return the key of a file's content in a blob store."""
        key = self._keys.get(entry)
        if key is None:
            key = self._keys[entry] = self.entries[entry].content.key
        return key

    def piece(self, number: int) -> Piece:
        """Return the location of a piece."""
        found = bisect_right(self._starts, number) - 1
        inside = number - self._starts[found]
        offset = inside * PIECE_BYTES
        return Piece(found, inside, offset, min(PIECE_BYTES, self.entries[found].size - offset))

    def pieces_of(self, entry: int) -> range:
        """Return the indexes of a file's pieces."""
        return range(self._starts[entry], self._starts[entry + 1])

    def consecutive_pieces(self, first: int, count: int) -> Iterator[Piece]:
        """Yield the locations of `count` consecutive pieces."""
        entry = self.piece(first).entry if count else 0
        for number in range(first, first + count):
            while number >= self._starts[entry + 1]:
                entry += 1
            inside = number - self._starts[entry]
            offset = inside * PIECE_BYTES
            yield Piece(entry, inside, offset, min(PIECE_BYTES, self.entries[entry].size - offset))

    def sizes(self) -> Iterator[int]:
        """Yield the size of each piece."""
        for entry in self.entries:
            whole, rest = divmod(entry.size, PIECE_BYTES)
            yield from (PIECE_BYTES for _ in range(whole))
            if rest:
                yield rest

    def contents(self) -> dict[str, int]:
        """Return a mapping from each content key to the index of the first file with that content.

        Empty files are omitted.
        """
        found: dict[str, int] = {}
        for number, entry in enumerate(self.entries):
            if entry.size:
                found.setdefault(self.key(number), number)
        return found


def _path_components(entry: Entry) -> tuple[str, ...]:
    return tuple(entry.path.split("/"))


def _check_paths(entries: list[Entry]) -> None:
    before: tuple[str, ...] = ()
    for entry in entries:
        names = _path_components(entry)
        for name in names:
            if name in ("", ".", "..") or "\0" in name:
                raise InvalidManifestError(f"{entry.path[:60]!r} is not a path inside the blob")
        try:
            longest = max(len(name.encode()) for name in names)
        except UnicodeEncodeError:
            raise InvalidManifestError(
                f"the name {entry.path[:60]!a} is not valid Unicode, so programs could not open it: rename it"
            ) from None
        if longest > MAX_NAME_LENGTH or len(entry.path) > MAX_PATH_LENGTH or len(names) > MAX_DEPTH:
            raise LimitError(f"the path {entry.path[:60]!r}… is too long or too deeply nested", limit="path")
        if before and names[: len(before)] == before:  # sorted, so a path's descendants directly follow it
            raise InvalidManifestError(f"{entry.path[:60]!r} conflicts with another entry of the same name")
        before = names
