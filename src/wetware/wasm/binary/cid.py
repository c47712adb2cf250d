"""The content identifier of a program: a CIDv1 over BLAKE3-512, compatible with Wetware's Go implementation.

Invariants:

1. Each content has exactly one CID. The binary form is `01 e40f 1e 40` followed by the digest: CID version 1,
   codec 2020 (0x7e4), multihash 0x1e (BLAKE3), and 64 bytes of digest. Nothing else is accepted.
2. The text form is base58btc with the multibase prefix `z`. Base32 with the prefix `b` is also accepted, and
   produced on request.
3. Parsing takes bounded time, because the length is checked first.

Sources: the CID, multibase and multihash specifications (github.com/multiformats); the constants are those of
the Go implementation of Wetware.
"""

from __future__ import annotations

import base64
import binascii

from blake3 import blake3

from wetware.base.base58 import b58decode, b58encode
from wetware.errors import LocalError

__all__ = ["DIGEST_SIZE", "MULTIHASH_BLAKE3", "PROGRAM_CODEC", "Cid", "CidMismatchError", "InvalidCidError"]

PROGRAM_CODEC = 2020
MULTIHASH_BLAKE3 = 0x1E
DIGEST_SIZE = 64

_BINARY_CID_PREFIX = bytes((0x01, 0xE4, 0x0F, MULTIHASH_BLAKE3, DIGEST_SIZE))
_BINARY_SIZE = len(_BINARY_CID_PREFIX) + DIGEST_SIZE
_MAX_TEXT_LENGTH = 128  # base32 of 69 bytes takes 112 characters, base58 95


class InvalidCidError(LocalError):
    """The text or bytes are not a valid program CID."""


class CidMismatchError(LocalError):
    """The bytes do not match their CID: they were corrupted or substituted in transit."""


class Cid:
    """A content identifier. It is immutable, hashable, and compares by value.

    Attributes:
        binary: The 69-byte wire form.
    """

    __slots__ = ("_text", "binary")

    binary: bytes

    def __init__(self, binary: bytes) -> None:
        """Validate and wrap the binary form. Raises `InvalidCidError`."""
        binary = bytes(binary)
        if len(binary) != _BINARY_SIZE or not binary.startswith(_BINARY_CID_PREFIX):
            raise InvalidCidError(_describe_invalid_cid(binary))
        self.binary = binary
        self._text = ""

    @classmethod
    def of(cls, content: bytes | memoryview) -> Cid:
        """Compute the CID of some bytes. This takes about half a second per GB."""
        return cls(_BINARY_CID_PREFIX + blake3(content).digest(length=DIGEST_SIZE))

    @classmethod
    def parse(cls, text: str) -> Cid:
        """Parse the text form, base58btc (`z…`) or base32 (`b…`). Raises `InvalidCidError`."""
        if len(text) > _MAX_TEXT_LENGTH:
            raise InvalidCidError(
                f"a CID of {len(text)} characters is too long; a program's CID has about 95"
            )
        match text[:1]:
            case "z":
                return cls(_from_base58(text[1:]))
            case "b":
                return cls(_from_base32(text[1:]))
            case _:
                raise InvalidCidError(
                    f"{text[:12]!r} does not begin like a CID; give one in base58btc (z…) or base32 (b…)"
                )

    @property
    def digest(self) -> bytes:
        """The 64-byte BLAKE3 digest."""
        return self.binary[len(_BINARY_CID_PREFIX) :]

    @property
    def base32(self) -> str:
        """The base32 text form, for case-insensitive contexts."""
        return "b" + base64.b32encode(self.binary).decode().rstrip("=").lower()

    def verify(self, content: bytes | memoryview) -> None:
        """Raise `CidMismatchError` unless `content` has this CID."""
        actual = Cid.of(content)
        if actual != self:
            raise CidMismatchError(f"the bytes have CID {actual}, but {self} was expected; fetch them again")

    def __str__(self) -> str:
        if not self._text:
            self._text = "z" + b58encode(self.binary)
        return self._text

    def __repr__(self) -> str:
        return f"Cid({self!s})"

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Cid) and self.binary == other.binary

    def __hash__(self) -> int:
        return hash(self.binary)


def _from_base58(digits: str) -> bytes:
    try:
        binary = b58decode(digits)
    except LocalError as error:
        raise InvalidCidError(f"{error}; copy the CID again") from None
    if binary.startswith(b"\0"):
        raise InvalidCidError("invalid CID: it begins with a zero byte; copy it again")
    return binary


def _from_base32(digits: str) -> bytes:
    if digits != digits.lower():
        raise InvalidCidError("invalid CID: base32 text (b…) must be lowercase")
    try:
        binary = base64.b32decode(digits.upper() + "=" * (-len(digits) % 8))
    except binascii.Error, ValueError:
        raise InvalidCidError("invalid CID: the text is not valid base32; copy the CID again") from None
    if digits != base64.b32encode(binary).decode().rstrip("=").lower():
        raise InvalidCidError("invalid CID: the last base32 digit has non-zero padding bits")
    return binary


def _describe_invalid_cid(binary: bytes) -> str:
    """Describe the first problem that makes the bytes an invalid binary CID."""
    if binary[:2] == b"\x12\x20":
        return "this is a CID of version 0; programs have version 1"
    if binary[:1] != b"\x01":
        return "these bytes are not a CID of version 1"
    if binary[1:3] != _BINARY_CID_PREFIX[1:3]:
        return f"the CID does not identify a program: its codec is not {PROGRAM_CODEC}"
    if binary[3:5] != _BINARY_CID_PREFIX[3:5]:
        return "the CID uses another hash function; programs use 64-byte BLAKE3 digests (multihash 0x1e)"
    return f"the CID's digest has {len(binary) - len(_BINARY_CID_PREFIX)} bytes instead of {DIGEST_SIZE}"
