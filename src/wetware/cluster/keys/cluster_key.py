"""The cluster key: the secret shared by a cluster's nodes, and authenticated encryption ("sealing") with it.

A sealed message is: version (1), key id (4), nonce (24), ChaCha20-Poly1305 ciphertext and tag (16).

Invariants:

1. Without the key, a sealed message reveals only its length and key id. Modified, truncated or foreign
   messages cannot be opened
   (test_encrypted_bytes_can_be_decrypted_only_unmodified_and_with_the_same_cluster_key).
2. A message sealed for one purpose cannot be opened for another
   (test_data_sealed_for_one_purpose_cannot_be_opened_for_another).
3. Each message is encrypted with its own key, derived from the cluster key and a random 192-bit nonce, so
   there is no counter that a restart could reset (test_different_nonces_give_different_ciphertexts).
4. A key ring seals with its first key and opens with any of them. To rotate keys, add the new key on every
   node, then move it to the front, then remove the old one
   (test_key_rings_interoperate_at_each_rotation_step).
5. Only `show` reveals the secret (test_key_is_hidden_from_repr_pickle_and_copy).
6. There is no clock or randomness: the nonce is passed in.

The named tests are in `tests/cluster/test_cluster_key.py`. Sources: RFC 8439 (ChaCha20-Poly1305); RFC 5869
(HKDF, whose expand step derives the keys).
"""

from __future__ import annotations

import base64
import hmac
from hashlib import sha256
from typing import TYPE_CHECKING, Final, NoReturn

from wetware.errors import LocalError, RemoteError

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = ["KEY_BYTES", "NONCE_BYTES", "SEAL_OVERHEAD_BYTES", "ClusterKey", "KeyRing", "SealError"]

KEY_BYTES: Final = 32
NONCE_BYTES: Final = 24
_SEAL_FORMAT_VERSION: Final = b"\x01"
_KEY_ID_BYTES: Final = 4
_TAG_BYTES: Final = 16
_KEY_TEXT_PREFIX: Final = "ww1-"
_CHECKSUM_BYTES: Final = 3
SEAL_OVERHEAD_BYTES: Final = len(_SEAL_FORMAT_VERSION) + _KEY_ID_BYTES + NONCE_BYTES + _TAG_BYTES
"""The number of bytes that encryption adds to a message."""


class SealError(RemoteError):
    """The data was not sealed with a key of this cluster, or was modified."""


class ClusterKey:
    """A secret key that the nodes of a cluster share.

    Attributes:
        id: four bytes that identify the key without revealing the secret.
    """

    __slots__ = ("_secret", "id")

    def __init__(self, secret: bytes) -> None:
        """Create a key from 32 random bytes."""
        if len(secret) != KEY_BYTES:
            raise LocalError(f"a cluster key must be {KEY_BYTES} bytes long, not {len(secret)}")
        self._secret = secret
        self.id = self.derive("id")[:_KEY_ID_BYTES]

    @classmethod
    def parse(cls, text: str) -> ClusterKey:
        """Parse the text that `show` returns.

        Raises:
            LocalError: the text is not a valid cluster key. The message does not include the text.
        """
        text = text.strip()
        try:
            raw = base64.b32decode(text[len(_KEY_TEXT_PREFIX) :].replace("-", "").upper())
        except ValueError:
            raw = b""
        secret, check = raw[:KEY_BYTES], raw[KEY_BYTES:]
        if (
            not text.startswith(_KEY_TEXT_PREFIX)
            or len(raw) != KEY_BYTES + _CHECKSUM_BYTES
            or check != _checksum(secret)
        ):
            raise LocalError(
                "invalid cluster key: it must start with ww1-; check that it is not truncated or mistyped"
            )
        return cls(secret)

    def show(self) -> str:
        """Return the key as text. Anyone who has it can join the cluster."""
        text = base64.b32encode(self._secret + _checksum(self._secret)).decode().lower()
        return _KEY_TEXT_PREFIX + "-".join(text[at : at + 8] for at in range(0, len(text), 8))

    def derive(self, purpose: str, context: bytes = b"") -> bytes:
        """Derive a 32-byte key. Keys for different purposes or contexts are independent."""
        label = b"ww cluster key\0" + purpose.encode() + b"\0" + context + b"\x01"
        return hmac.digest(self._secret, label, sha256)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, ClusterKey) and hmac.compare_digest(self._secret, other._secret)

    def __hash__(self) -> int:
        return hash(self.id)

    def __repr__(self) -> str:
        return f"<ClusterKey {self.id.hex()}, its secret hidden>"

    def __reduce__(self) -> NoReturn:
        raise LocalError("a cluster key cannot be copied or pickled: use show() to export it")


class KeyRing:
    """The cluster keys that a node accepts. The first key is used for encryption."""

    __slots__ = ("keys",)

    def __init__(self, keys: Sequence[ClusterKey]) -> None:
        if not keys:
            raise LocalError("a key ring needs at least one cluster key")
        if len({key.id for key in keys}) != len(keys):
            raise LocalError("the key ring contains the same cluster key twice")
        self.keys = tuple(keys)

    def seal(self, purpose: str, content: bytes, nonce: bytes) -> bytes:
        """Encrypt bytes with a key derived for `purpose`. `nonce` must be 24 fresh random bytes."""
        from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305

        if len(nonce) != NONCE_BYTES:
            raise LocalError(f"a nonce must be {NONCE_BYTES} bytes long, not {len(nonce)}")
        key = self.keys[0]
        cipher = ChaCha20Poly1305(key.derive(purpose, nonce))
        head = _SEAL_FORMAT_VERSION + key.id
        return head + nonce + cipher.encrypt(bytes(12), content, head)

    def with_only_the_key_that_sealed(self, sealed: bytes) -> KeyRing:
        """Return a key ring with only the key that encrypted `sealed`.

        Replies use this ring, because the sender may have no other key.

        Raises:
            SealError: the key is not in this ring.
        """
        for key in self.keys:
            if key.id == sealed[len(_SEAL_FORMAT_VERSION) : len(_SEAL_FORMAT_VERSION) + _KEY_ID_BYTES]:
                return KeyRing([key])
        raise SealError("the data was sealed with another cluster's key, or was modified in transit")

    def open(self, purpose: str, sealed: bytes) -> bytes:
        """Decrypt bytes that were sealed for a purpose.

        Raises:
            SealError: the bytes were sealed for another purpose, with another key, or were changed.
        """
        from cryptography.exceptions import InvalidTag
        from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305

        start = len(_SEAL_FORMAT_VERSION) + _KEY_ID_BYTES
        if len(sealed) < SEAL_OVERHEAD_BYTES or sealed[:1] != _SEAL_FORMAT_VERSION:
            raise SealError("these bytes were not sealed with a cluster key")
        head, nonce, content = (
            sealed[:start],
            sealed[start : start + NONCE_BYTES],
            sealed[start + NONCE_BYTES :],
        )
        for key in self.keys:
            if key.id == head[1:]:
                try:
                    return ChaCha20Poly1305(key.derive(purpose, nonce)).decrypt(bytes(12), content, head)
                except InvalidTag:
                    break
        raise SealError("the data was sealed with another cluster's key, or was modified in transit")


def _checksum(secret: bytes) -> bytes:
    return sha256(b"ww cluster key check\0" + secret).digest()[:_CHECKSUM_BYTES]
