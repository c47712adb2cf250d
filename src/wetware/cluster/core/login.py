"""Challenge-response login: a client proves that it holds an account's key.

The proof is valid for only one TLS connection.

    node     Login(channel, nonce)          -- challenge -->
    account                                     AccountSigner(key, channel).sign(challenge)
    node     login.finish(signed)           <-- envelope --

The challenge names both peers, and the SHA-256 of the public key that each end of the channel has proved in
the TLS handshake: the standard library has no channel binding for TLS 1.3, and this pair of keys identifies
the channel equally well.

Invariants:

1. An account signs only a challenge that names the channel as the account itself sees it. So a node that
   relays another node's challenge gets no signature (test_a_relayed_challenge_is_not_signed).
2. A node accepts only a signature over exactly the challenge that it sent, on the same channel, by the peer
   at its other end
   (test_login_is_rejected_if_it_is_signed_with_the_wrong_key_or_for_another_nonce_or_connection).
3. A challenge can be answered once, correctly or not, and expires after a few seconds
   (test_challenge_is_single_use, test_challenge_expires); its nonce is exactly 16 bytes long
   (test_wrong_nonce_size_is_rejected).
4. A signer signs once, as in the Go middleware.
5. No clock and no randomness: both are passed in. Each attempt is a separate object, so there is no shared
   state that attempts could exhaust.

The named tests are in `tests/cluster/test_login.py`.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from wetware.capnp.wire.framing import frame
from wetware.capnp.wire.segments import Limits
from wetware.cluster.keys.envelope import (
    MAX_PAYLOAD_BYTES,
    EnvelopeError,
    EnvelopePurpose,
    open_envelope,
    seal,
)
from wetware.errors import ClosedError, LocalError, RemoteError, WetwareError
from wetware.schema.cluster_capnp import Challenge

if TYPE_CHECKING:
    from wetware.cluster.keys.identity import NodeKey, PeerId

__all__ = ["LOGIN_TIMEOUT_SECONDS", "NONCE_BYTES", "AccountSigner", "Channel", "Login", "LoginError"]

NONCE_BYTES: Final = 16
LOGIN_TIMEOUT_SECONDS: Final = 5.0
"""The time in seconds that an account has to answer a challenge."""

_KEY_HASH_BYTES: Final = 32
# The Go middleware's signature domain, with a payload type that is unique to channel-bound challenges.
LOGIN_PURPOSE: Final = EnvelopePurpose("ww.auth", b"\xde\xea\x01")
_DECODE_LIMITS: Final = Limits(traversal_words=1024, nesting=4, segments=1, message_bytes=MAX_PAYLOAD_BYTES)


class LoginError(RemoteError):
    """The other side's challenge or response is not valid for this login."""


@dataclass(frozen=True, slots=True)
class Channel:
    """Identifies a TLS connection by the peer ids and public keys of its two ends.

    Attributes:
        local: the peer at this end.
        remote: the peer at the other end, checked in the handshake.
        local_key: the SHA-256 hash of the public key (SubjectPublicKeyInfo) with which this end authenticated
            in the handshake.
        remote_key: the corresponding hash for the other end.
    """

    local: PeerId
    remote: PeerId
    local_key: bytes
    remote_key: bytes

    def __post_init__(self) -> None:
        if len(self.local_key) != _KEY_HASH_BYTES or len(self.remote_key) != _KEY_HASH_BYTES:
            raise LocalError(f"`local_key` and `remote_key` must be SHA-256 hashes ({_KEY_HASH_BYTES} bytes)")


class Login:
    """The node's side of one challenge-response login.

    Attributes:
        challenge: the bytes that the account is asked to sign.
        channel: the channel of the login, as the node sees it.
    """

    __slots__ = ("_deadline", "_used", "challenge", "channel")

    def __init__(
        self, channel: Channel, nonce: bytes, now: float, timeout: float = LOGIN_TIMEOUT_SECONDS
    ) -> None:
        """Start a login.

        Args:
            channel: the channel to the account.
            nonce: 16 random bytes, fresh for this login.
            now: monotonic time in seconds.
            timeout: seconds that the account has for its answer.
        """
        if len(nonce) != NONCE_BYTES:
            raise LocalError(f"a nonce must be {NONCE_BYTES} bytes long, not {len(nonce)}")
        self.channel = channel
        self.challenge = bytes(
            frame(
                Challenge.new(
                    nonce=nonce,
                    server=channel.local.binary,
                    client=channel.remote.binary,
                    server_key=channel.local_key,
                    client_key=channel.remote_key,
                )
            )
        )
        self._deadline = now + timeout
        self._used = False

    def finish(self, signed: bytes, now: float) -> PeerId:
        """Verify the account's response. Can be called only once.

        Returns:
            The account.

        Raises:
            LoginError: the response is late, or is not a signature of this challenge by the peer at the other
                end.
            ClosedError: the challenge has already been answered.
        """
        if self._used:
            raise ClosedError("this login challenge has already been answered: start a new login")
        self._used = True
        if not len(signed):
            raise LoginError(
                "the client did not sign the login challenge: it has no key, or could not verify that the "
                "challenge belongs to its connection to this node"
            )
        if now >= self._deadline:
            raise LoginError("the login challenge has expired: log in again")
        try:
            opened = open_envelope(signed, LOGIN_PURPOSE)
        except EnvelopeError as error:
            raise LoginError(f"the login response is not a signed challenge: {error}") from None
        if opened.payload != self.challenge:
            raise LoginError("the signed payload does not match the login challenge")
        if opened.peer != self.channel.remote:
            raise LoginError(
                f"the challenge was signed by {opened.peer}, but the peer on this channel is "
                f"{self.channel.remote}"
            )
        return opened.peer


class AccountSigner:
    """Signs a single login challenge with an account's key, if the challenge belongs to this connection.

    Attributes:
        channel: the channel that the account logs in on, as the account sees it.
    """

    __slots__ = ("_key", "channel")

    def __init__(self, key: NodeKey, channel: Channel) -> None:
        if key.peer != channel.local:
            raise LocalError("cannot log in: the connection was not established with this account's key")
        self._key: NodeKey | None = key
        self.channel = channel

    def sign(self, challenge: bytes) -> bytes:
        """Sign a node's challenge.

        Raises:
            LoginError: the challenge is malformed or is for another channel; nothing was signed.
            ClosedError: this signer has signed already.
        """
        key = self._key
        if key is None:
            raise ClosedError("this signer has already been used: create a new one for each login")
        _check_challenge(bytes(challenge), self.channel)
        self._key = None
        return seal(key, LOGIN_PURPOSE, bytes(challenge))

    def __repr__(self) -> str:
        return f"<AccountSigner of {self.channel.local} to {self.channel.remote}>"


def _check_challenge(challenge: bytes, channel: Channel) -> None:
    """Raise `LoginError` unless the bytes are a challenge for this channel."""
    if len(challenge) > MAX_PAYLOAD_BYTES:
        raise LoginError(
            f"login challenge is too large: {len(challenge)} bytes (maximum {MAX_PAYLOAD_BYTES})"
        )
    try:
        read = Challenge.read(challenge, _DECODE_LIMITS)
        nonce, server, client = bytes(read.nonce), bytes(read.server), bytes(read.client)
        keys = bytes(read.server_key), bytes(read.client_key)
    except WetwareError:
        raise LoginError("the node sent a malformed login challenge") from None
    if len(nonce) != NONCE_BYTES:
        raise LoginError(f"the challenge's nonce has {len(nonce)} bytes, not {NONCE_BYTES}")
    if server != channel.remote.binary:
        raise LoginError(
            "the login challenge was not issued by the node on this channel: it may have been relayed"
        )
    if client != channel.local.binary:
        raise LoginError("the challenge is meant for another account")
    if keys != (channel.remote_key, channel.local_key):
        raise LoginError("the login challenge belongs to another channel: possible man-in-the-middle attack")
