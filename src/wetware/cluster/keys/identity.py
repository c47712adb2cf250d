"""The identity of a node: its Ed25519 key, and the peer id derived from it.

Invariants:

1. A peer id is the public key: the identity multihash of libp2p's protobuf encoding of it. A signature can
   therefore be verified with only the id (test_peer_ids_match_known_vectors).
2. Signatures are domain-separated: one made for one purpose is never valid for another
   (test_signature_is_valid_only_for_its_own_key_domain_string_and_message_parts).
3. `repr`, `str`, `pickle` and `copy` never reveal a private key
   (test_secret_key_is_hidden_from_repr_pickle_and_copy).
4. This module does no file I/O; see `key_file.py`.

The named tests are in `tests/cluster/test_identity.py`. Sources: libp2p's peer-ids specification; RFC 8032
(Ed25519).
"""

from __future__ import annotations

from functools import cached_property
from typing import TYPE_CHECKING, Final, NoReturn

from wetware.base.base58 import b58decode, b58encode
from wetware.errors import LocalError, RemoteError

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

__all__ = ["NodeKey", "PeerId", "SignatureError", "length_prefixed"]

KEY_BYTES: Final = 32
SIGNATURE_BYTES: Final = 64
# protobuf: key type (1) = Ed25519 (1), data (2) = 32 bytes
_PROTOBUF_KEY_PREFIX: Final = b"\x08\x01\x12\x20"
# multihash: identity (0), 36 bytes
_MULTIHASH_PREFIX: Final = b"\x00\x24" + _PROTOBUF_KEY_PREFIX
PEER_ID_BYTES: Final = len(_MULTIHASH_PREFIX) + KEY_BYTES
_MAX_PEER_ID_LENGTH: Final = 64


class SignatureError(RemoteError):
    """The signature was made with another key, for another domain, or over different content."""


def varint(number: int) -> bytes:
    """Encode a number as unsigned LEB128, the format that protobuf uses for lengths."""
    out = bytearray()
    while number > 0x7F:
        out.append(number & 0x7F | 0x80)
        number >>= 7
    out.append(number)
    return bytes(out)


def length_prefixed(*parts: bytes) -> bytes:
    """Concatenate the parts with length prefixes, so that the encoding is unambiguous."""
    return b"".join([varint(len(part)) + part for part in parts])


class PeerId:
    """A node's id: its public key in libp2p's format. Ids are compared and hashed by their bytes.

    The text form (`12D3KooW…`) sorts in the same order as the bytes.

    Attributes:
        binary: the multihash, 38 bytes.
    """

    __slots__ = ("__dict__", "_hash", "binary")

    def __init__(self, binary: bytes) -> None:
        """Parse the binary form.

        Raises:
            LocalError: the bytes are not the peer id of an Ed25519 key.
        """
        if len(binary) != PEER_ID_BYTES or not binary.startswith(_MULTIHASH_PREFIX):
            raise LocalError("invalid peer id: expected the 38-byte identity multihash of an Ed25519 key")
        self.binary = bytes(binary)
        self._hash = hash(self.binary)

    @classmethod
    def from_public_key(cls, raw: bytes) -> PeerId:
        """Return the peer id of a raw 32-byte public key."""
        if len(raw) != KEY_BYTES:
            raise LocalError(f"an Ed25519 public key must be {KEY_BYTES} bytes long, not {len(raw)}")
        return cls(_MULTIHASH_PREFIX + raw)

    @classmethod
    def from_encoded_key(cls, encoded: bytes) -> PeerId:
        """Return the peer id of a public key in libp2p's protobuf encoding."""
        return cls(b"\x00\x24" + encoded)

    @classmethod
    def parse(cls, text: str) -> PeerId:
        """Read the text form, `12D3KooW…`.

        Raises:
            LocalError: the text is not a valid peer id.
        """
        try:
            peer = cls(b58decode(text, longest=_MAX_PEER_ID_LENGTH))
        except LocalError as error:
            raise LocalError(
                f"invalid peer id {text[:_MAX_PEER_ID_LENGTH]!r} (expected 12D3KooW…): {error}"
            ) from None
        return peer

    @classmethod
    def from_bytes_or_text(cls, given: bytes) -> PeerId:
        """Read the binary form, or the text form as bytes.

        Raises:
            LocalError: the bytes are neither.
        """
        return cls(given) if len(given) == PEER_ID_BYTES else cls.parse(given.decode(errors="replace"))

    @property
    def public_key(self) -> bytes:
        """The raw public key, 32 bytes."""
        return self.binary[len(_MULTIHASH_PREFIX) :]

    @property
    def encoded_key(self) -> bytes:
        """The public key in libp2p's protobuf encoding, 36 bytes."""
        return self.binary[2:]

    @cached_property
    def text(self) -> str:
        """The text form."""
        return b58encode(self.binary)

    @cached_property
    def _verifier(self) -> Ed25519PublicKey:
        from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

        return Ed25519PublicKey.from_public_bytes(self.public_key)

    def verify(self, signature: bytes, domain: str, *parts: bytes) -> None:
        """Check that this peer signed `parts` for `domain`.

        Raises:
            SignatureError: the signature was not made by this peer, or was made for other `parts` or another
                `domain`.
        """
        self.verify_raw(signature, length_prefixed(domain.encode(), *parts))

    def verify_raw(self, signature: bytes, content: bytes) -> None:
        """Verify a signature over raw bytes, without adding a domain. Used for envelopes and certificates."""
        from cryptography.exceptions import InvalidSignature

        try:
            if len(signature) != SIGNATURE_BYTES:
                raise SignatureError(
                    f"a signature must be {SIGNATURE_BYTES} bytes long, not {len(signature)}"
                )
            self._verifier.verify(signature, content)
        except InvalidSignature, ValueError:
            raise SignatureError(f"invalid signature: {self} did not sign this data") from None

    def __eq__(self, other: object) -> bool:
        return isinstance(other, PeerId) and self.binary == other.binary

    def __lt__(self, other: PeerId) -> bool:
        return self.binary < other.binary

    def __hash__(self) -> int:
        return self._hash

    def __str__(self) -> str:
        return self.text

    def __repr__(self) -> str:
        return f"PeerId({self.text!r})"

    def __reduce__(self) -> tuple[type[PeerId], tuple[bytes]]:
        return PeerId, (self.binary,)


class NodeKey:
    """A node's private key. It signs messages, and exposes only its peer id.

    Attributes:
        peer: the peer id of the key.
    """

    __slots__ = ("_key", "peer")

    def __init__(self, seed: bytes) -> None:
        """Create the key from a secret 32-byte seed (the private key of RFC 8032)."""
        from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

        if len(seed) != KEY_BYTES:
            raise LocalError(f"an Ed25519 seed must be {KEY_BYTES} bytes long, not {len(seed)}")
        self._key = Ed25519PrivateKey.from_private_bytes(seed)
        self.peer = PeerId.from_public_key(self._key.public_key().public_bytes_raw())

    def sign(self, domain: str, *parts: bytes) -> bytes:
        """Return the 64-byte signature of `parts` for `domain`."""
        return self.sign_raw(length_prefixed(domain.encode(), *parts))

    def sign_raw(self, content: bytes) -> bytes:
        """Sign exactly these bytes, without a domain.

        The content must identify its own purpose, or the signature could be reused for another.
        """
        return self._key.sign(content)

    def private_key(self) -> Ed25519PrivateKey:
        """Return the key as a `cryptography` object, for use in certificates and key files."""
        return self._key

    def __repr__(self) -> str:
        return f"<NodeKey of {self.peer}, its secret hidden>"

    def __reduce__(self) -> NoReturn:
        raise LocalError("a node's private key cannot be copied or pickled")
