"""The handshake that precedes TLS. It hides both identities from peers without the cluster key.

    acceptor   -- 24 random bytes -------------------------------------------------->
    connector  <-- sealed: those, 24 of its own, its public key and instance --------
    acceptor   -- sealed: the connector's 24, its public key and instance,
                  the connector's public key ---------------------------------------->

TLS follows, in which each side proves that it holds the key that it sent here. The instance is a random
number that a node chooses at each start (the `server` of its heartbeats), which ties a connection to one run
of the node.

Invariants:

1. A peer without a cluster key receives only the first 24 random bytes
   (test_an_unauthenticated_peer_learns_nothing). An eavesdropper, or a host that is dialled, also sees the id
   of the cluster key, which precedes each sealed message.
2. A hello contains the connector's key and the reply contains both, so a relayed hello cannot admit the relay
   (test_attacker_that_relays_the_hello_cannot_authenticate).
3. The reply is sealed with the same cluster key as the hello, since the connector may have no other
   (test_client_is_admitted_with_any_key_in_the_key_ring_of_the_listener).
4. A hello is bound to one challenge, so it cannot be replayed (test_replayed_hello_is_rejected).
5. No I/O, no randomness: random bytes are passed in.

The named tests are in `tests/cluster/test_handshake.py`.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from wetware.cluster.keys.cluster_key import SEAL_OVERHEAD_BYTES, SealError
from wetware.cluster.keys.identity import KEY_BYTES, PeerId
from wetware.errors import RemoteError

if TYPE_CHECKING:
    from wetware.cluster.keys.cluster_key import KeyRing

__all__ = [
    "CHALLENGE_BYTES",
    "HELLO_BYTES",
    "REPLY_BYTES",
    "HandshakeError",
    "PeerIdentity",
    "open_hello",
    "open_reply",
    "seal_hello",
    "seal_reply",
]

CHALLENGE_BYTES: Final = 24
_INSTANCE_BYTES: Final = 8
_IDENTITY_BYTES: Final = KEY_BYTES + _INSTANCE_BYTES
HELLO_BYTES: Final = SEAL_OVERHEAD_BYTES + 2 * CHALLENGE_BYTES + _IDENTITY_BYTES
REPLY_BYTES: Final = SEAL_OVERHEAD_BYTES + CHALLENGE_BYTES + _IDENTITY_BYTES + KEY_BYTES


@dataclass(frozen=True, slots=True)
class PeerIdentity:
    """The identity that a peer presents in the handshake.

    Attributes:
        peer: its peer id.
        instance: the random id of its current run.
    """

    peer: PeerId
    instance: int

    def to_bytes(self) -> bytes:
        """Serialize this identity for the handshake's hello message or its reply."""
        return self.peer.public_key + self.instance.to_bytes(_INSTANCE_BYTES, "big")

    @classmethod
    def read(cls, content: bytes) -> PeerIdentity:
        """Deserialize an identity from the output of `to_bytes`."""
        return cls(PeerId.from_public_key(content[:KEY_BYTES]), int.from_bytes(content[KEY_BYTES:], "big"))


class HandshakeError(RemoteError):
    """The pre-TLS handshake message is invalid, or was not sealed with a cluster key."""


def seal_hello(
    ring: KeyRing, ns: str, challenge: bytes, own_challenge: bytes, me: PeerIdentity, nonce: bytes
) -> bytes:
    """Build the encrypted hello message that the connecting node sends.

    Args:
        ring: the keys.
        ns: the namespace; nodes in other namespaces cannot decrypt the hello message.
        challenge: the random bytes that the acceptor sent.
        own_challenge: the connecting node's own challenge to the accepting node: 24 random bytes.
        me: the connecting node.
        nonce: 24 random bytes.
    """
    return ring.seal(f"knock/{ns}", challenge + own_challenge + me.to_bytes(), nonce)


def open_hello(ring: KeyRing, ns: str, challenge: bytes, sealed: bytes) -> tuple[PeerIdentity, bytes]:
    """Decrypt a hello message, and return the connecting node's identity and its challenge.

    Raises:
        HandshakeError: the hello is not sealed with a cluster key, or is for another challenge.
    """
    content = _decrypt(ring, f"knock/{ns}", sealed)
    if len(content) != HELLO_BYTES - SEAL_OVERHEAD_BYTES or content[:CHALLENGE_BYTES] != challenge:
        raise HandshakeError("the handshake hello does not match the challenge")
    return PeerIdentity.read(content[2 * CHALLENGE_BYTES :]), content[CHALLENGE_BYTES : 2 * CHALLENGE_BYTES]


def seal_reply(
    ring: KeyRing, ns: str, challenge: bytes, me: PeerIdentity, peer: PeerId, nonce: bytes
) -> bytes:
    """Build the accepting node's encrypted reply to a hello message from `peer`.

    `ring` must contain only the key with which the hello was encrypted.
    """
    return ring.seal(f"answer/{ns}", challenge + me.to_bytes() + peer.public_key, nonce)


def open_reply(ring: KeyRing, ns: str, challenge: bytes, me: PeerId, sealed: bytes) -> PeerIdentity:
    """Decrypt the reply to a hello message, and return the accepting node's identity.

    Raises:
        HandshakeError: the reply is not sealed with a cluster key, or is for another hello.
    """
    content = _decrypt(ring, f"answer/{ns}", sealed)
    theirs, asked = content[CHALLENGE_BYTES:-KEY_BYTES], content[-KEY_BYTES:]
    if content[:CHALLENGE_BYTES] != challenge or len(theirs) != _IDENTITY_BYTES or asked != me.public_key:
        raise HandshakeError("the handshake reply does not match the hello")
    return PeerIdentity.read(theirs)


def _decrypt(ring: KeyRing, purpose: str, sealed: bytes) -> bytes:
    try:
        return ring.open(purpose, sealed)
    except SealError as error:
        raise HandshakeError(str(error)) from None
