"""Sealed (encrypted and authenticated) datagrams between nodes, with replay protection.

A datagram contains the sender's public key (32), its session (8), a counter (8), the receiver's session (8; 0
if unknown), and a gossip message. A datagram without a message is a greeting.

    A                                        B
    greeting, to any session            -->
                                        <--  greeting, to A's session        A knows B's session now
    message, to B's session             -->                                  B knows A's session now

Invariants:

1. A message is accepted only if it carries the receiver's current session, a random number chosen at each
   start. Datagrams recorded before a restart, or sent to another node, are ignored
   (test_datagram_for_an_earlier_incarnation_is_not_delivered).
2. Within a sender's session, each counter is accepted once, and only inside a sliding window, so replays are
   dropped (test_replayed_datagram_is_dropped_but_reordering_is_allowed). This needs no synchronized clocks.
3. A greeting to any session, or a message to an old session, is answered with a greeting and changes nothing:
   the sender must retry with the session that it received
   (test_hello_datagram_creates_no_state_and_its_reply_establishes_a_session).
   Replies are no larger than the greetings
   that they answer and are rate-limited by `TokenBucket`s, which prevents amplification attacks.
4. `Datagrams.receive` never raises, whatever the input (test_corrupted_datagrams_are_dropped).
5. All state that peers can cause to grow is bounded.
6. No I/O, no clock, no randomness: time and random bytes are passed in.

The named tests are in `tests/cluster/test_datagrams.py`. Source of the window: RFC 4303, appendix A2.
"""

from __future__ import annotations

from collections import OrderedDict
from dataclasses import dataclass
from struct import Struct
from typing import TYPE_CHECKING, Final

from wetware.cluster.keys.cluster_key import SEAL_OVERHEAD_BYTES, SealError
from wetware.cluster.keys.identity import PeerId

if TYPE_CHECKING:
    from wetware.cluster.keys.cluster_key import KeyRing

__all__ = [
    "HEADER_BYTES",
    "MAX_DATAGRAM_BYTES",
    "SESSION_ID_BYTES",
    "Datagrams",
    "ReceivedDatagram",
    "TokenBucket",
]

_HEADER_FORMAT: Final = Struct(">32sQQQ")
HEADER_BYTES: Final = SEAL_OVERHEAD_BYTES + _HEADER_FORMAT.size
"""The per-datagram overhead in bytes."""
SESSION_ID_BYTES: Final = 8
MAX_DATAGRAM_BYTES: Final = 65_000
_REPLAY_WINDOW_SIZE: Final = 1024
"""The size of the replay window, which allows for reordered datagrams."""
_MAX_REPLAY_WINDOWS: Final = 16_384


class TokenBucket:
    """A token bucket that allows `rate` actions per second, in bursts of up to `burst`."""

    __slots__ = ("_last_refill", "_tokens", "burst", "rate")

    def __init__(self, rate: float, burst: float) -> None:
        self.rate = rate
        self.burst = burst
        self._tokens = burst
        self._last_refill: float | None = None

    def try_acquire(self, now: float) -> bool:
        """Take a token. Return False if none is available."""
        if self._last_refill is not None:
            self._tokens = min(self.burst, self._tokens + max(now - self._last_refill, 0.0) * self.rate)
        self._last_refill = now
        if self._tokens < 1:
            return False
        self._tokens -= 1
        return True


class ReplayWindow:
    """The replay window of one session: the counters that have been received."""

    __slots__ = ("_highest", "_received_bits")

    def __init__(self) -> None:
        self._highest = -1
        self._received_bits = 0  # bit i: counter highest - i

    def accept(self, counter: int) -> bool:
        """Mark a counter as received. Return False if it is a duplicate or older than the window."""
        ahead = counter - self._highest
        if ahead > 0:
            self._received_bits = (self._received_bits << min(ahead, _REPLAY_WINDOW_SIZE) | 1) & (
                1 << _REPLAY_WINDOW_SIZE
            ) - 1
            self._highest = counter
            return True
        if -ahead >= _REPLAY_WINDOW_SIZE or self._received_bits >> -ahead & 1:
            return False
        self._received_bits |= 1 << -ahead
        return True


@dataclass(frozen=True, slots=True)
class ReceivedDatagram:
    """A received and decrypted datagram.

    Attributes:
        sender: the peer id in the datagram; any holder of the cluster key could have forged it.
        message: the message; empty in a greeting (a handshake datagram).
        reply: whether to answer with a greeting, since the sender does not know this node's session.
        is_greeting_reply: whether this datagram is the reply to a greeting that this node sent.
        session: the sender's session, for the reply.
    """

    sender: PeerId
    message: bytes = b""
    reply: bool = False
    is_greeting_reply: bool = False
    session: int = 0


class Datagrams:
    """Encrypts a node's outgoing datagrams and decrypts its incoming datagrams, for one run of the node.

    Args:
        me: this node.
        ring: the keys of the cluster.
        ns: the namespace; nodes in other namespaces cannot decrypt the datagrams.
        session: 8 random bytes, chosen each time the node starts.

    Attributes:
        foreign: the number of datagrams that could not be decrypted.
        replayed: the number of replayed datagrams.
    """

    __slots__ = (
        "_counter",
        "_purpose",
        "_session",
        "_sessions",
        "_windows",
        "foreign",
        "me",
        "replayed",
        "ring",
    )

    def __init__(self, me: PeerId, ring: KeyRing, ns: str, session: bytes) -> None:
        self.me = me
        self.ring = ring
        self.foreign = 0
        self.replayed = 0
        self._purpose = f"gossip/{ns}"
        self._session = int.from_bytes(session, "big") or 1
        self._counter = 0
        self._sessions: OrderedDict[PeerId, int] = OrderedDict()  # the latest of each sender
        self._windows: OrderedDict[tuple[PeerId, int], ReplayWindow] = OrderedDict()

    def has_session(self, peer: PeerId) -> bool:
        """Whether a peer's session id is known, so that a message can be sent without a handshake first."""
        return peer in self._sessions

    def greeting(self, nonce: bytes) -> bytes:
        """Return a handshake datagram for a node whose session id is not known yet.

        `nonce` must be 24 random bytes.
        """
        return self._seal(0, b"", nonce)

    def reply(self, heard: ReceivedDatagram, nonce: bytes) -> bytes:
        """Return the handshake datagram that answers a received datagram whose `reply` flag is set."""
        return self._seal(heard.session, b"", nonce)

    def message(self, to: PeerId, message: bytes, nonce: bytes) -> bytes:
        """Encrypt a message for a peer whose session id is known."""
        return self._seal(self._sessions.get(to, 0), message, nonce)

    def _seal(self, theirs: int, message: bytes, nonce: bytes) -> bytes:
        self._counter += 1
        head = _HEADER_FORMAT.pack(self.me.public_key, self._session, self._counter, theirs)
        return self.ring.seal(self._purpose, head + message, nonce)

    def receive(self, datagram: bytes) -> ReceivedDatagram | None:
        """Decrypt a datagram. Return None if it is from another cluster, is a replay, or needs no action."""
        if not HEADER_BYTES <= len(datagram) <= MAX_DATAGRAM_BYTES:
            self.foreign += 1
            return None
        try:
            content = self.ring.open(self._purpose, datagram)
        except SealError:
            self.foreign += 1
            return None
        key, session, counter, mine = _HEADER_FORMAT.unpack_from(content)
        sender = PeerId.from_public_key(key)
        message = content[_HEADER_FORMAT.size :]
        if sender == self.me or not session:
            return None
        if not self._window(sender, session).accept(counter):
            self.replayed += 1
            return None
        if mine != self._session:
            # a greeting to any session, or a message for an earlier run of this node or for another node
            return ReceivedDatagram(sender, reply=True, session=session) if message or not mine else None
        self._sessions[sender] = session
        self._sessions.move_to_end(sender)
        if len(self._sessions) > _MAX_REPLAY_WINDOWS:
            self._sessions.popitem(last=False)
        return ReceivedDatagram(sender, message, is_greeting_reply=not message)

    def _window(self, sender: PeerId, session: int) -> ReplayWindow:
        window = self._windows.get((sender, session))
        if window is None:
            window = self._windows[sender, session] = ReplayWindow()
            if len(self._windows) > _MAX_REPLAY_WINDOWS:
                self._windows.popitem(last=False)
        else:
            self._windows.move_to_end((sender, session))
        return window
