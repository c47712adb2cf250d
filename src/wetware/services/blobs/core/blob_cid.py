"""The CIDs of blobs: CIDv1 with the BLAKE3 hash of the manifest.

Invariants:

1. Each blob has exactly one CID: `01`, the private-use codec `0x300b10`, `1e 20`, and a 32-byte digest. No
   other form is accepted.
2. The text form is base58btc with the multibase prefix `z`, as for programs.
3. A program's CID hashes the program itself and has a different codec, so the two kinds cannot be confused.

Sources: the CID, multibase, multicodec and multihash specifications (github.com/multiformats).
"""

from __future__ import annotations

from typing import Final

from wetware.base.base58 import b58decode, b58encode
from wetware.errors import LocalError

__all__ = ["DIGEST_SIZE", "BlobCid", "digest_of"]

DIGEST_SIZE: Final = 32
_BINARY_CID_PREFIX: Final = bytes((0x01, 0x90, 0x96, 0xC0, 0x01, 0x1E, DIGEST_SIZE))
_MAX_TEXT_LENGTH: Final = 64


def digest_of(content: bytes | bytearray | memoryview) -> bytes:
    """Return the BLAKE3 hash of a piece or a manifest. Releases the GIL for large inputs."""
    from blake3 import blake3  # guests use CIDs, but do not have this module

    return blake3(content).digest(length=DIGEST_SIZE)


class BlobCid:
    """The CID of a blob. It is immutable and hashable, and equal blobs have equal CIDs.

    Attributes:
        binary: the 39-byte wire form.
    """

    __slots__ = ("binary",)

    binary: bytes

    def __init__(self, binary: bytes) -> None:
        """Wrap the binary form. Raises `LocalError` if it is not a blob CID."""
        binary = bytes(binary)
        if len(binary) != len(_BINARY_CID_PREFIX) + DIGEST_SIZE or not binary.startswith(_BINARY_CID_PREFIX):
            raise LocalError("invalid blob CID: copy it exactly as `ww blob put` printed it")
        self.binary = binary

    @classmethod
    def of(cls, manifest: bytes) -> BlobCid:
        """Return the CID of the blob with this encoded manifest."""
        return cls(_BINARY_CID_PREFIX + digest_of(manifest))

    @classmethod
    def parse(cls, text: str) -> BlobCid:
        """Parse the text form. Raises `LocalError` if it is not a blob CID."""
        if not text.startswith("z") or len(text) > _MAX_TEXT_LENGTH:
            raise LocalError(f"invalid blob CID {text[:12]!r}…: blob CIDs start with {str(_EXAMPLE_CID)[:6]}")
        return cls(b58decode(text[1:]))

    @classmethod
    def from_hex(cls, digest: str) -> BlobCid:
        """Return the CID with this hexadecimal digest. Raises `LocalError` if it is invalid."""
        try:
            return cls(_BINARY_CID_PREFIX + bytes.fromhex(digest))
        except ValueError:
            raise LocalError(f"invalid blob digest {digest[:12]!r}") from None

    @property
    def digest(self) -> bytes:
        """The 32-byte BLAKE3 digest."""
        return self.binary[len(_BINARY_CID_PREFIX) :]

    @property
    def hex(self) -> str:
        """The digest in hexadecimal, for use in file names."""
        return self.digest.hex()

    def __str__(self) -> str:
        return "z" + b58encode(self.binary)

    def __repr__(self) -> str:
        return f"BlobCid({self!s})"

    def __eq__(self, other: object) -> bool:
        return isinstance(other, BlobCid) and self.binary == other.binary

    def __hash__(self) -> int:
        return hash(self.binary)


_EXAMPLE_CID: Final = BlobCid(_BINARY_CID_PREFIX + bytes(DIGEST_SIZE))
