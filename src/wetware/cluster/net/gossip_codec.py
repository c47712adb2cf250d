"""The wire format of gossip messages: `cluster.capnp:Gossip`, packed.

Invariants:

1. For any input, reading returns an `Incoming` or raises `GossipError`. Size limits are checked before
   parsing (`tests/cluster/test_cluster_fuzz.py`).
2. A signature is verified only if the signed content would change something, and verified heartbeats are
   cached (`Checked`). Entries that fail verification are dropped and counted
   (test_forged_entries_are_dropped_and_counted).
3. The layer below authenticates the sender. If it knows the sender (a channel), that is compared with the
   sender in the message. If it cannot (a sealed datagram), the message is trusted.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from wetware.capnp.wire.framing import frame
from wetware.capnp.wire.packing import pack, unpack
from wetware.capnp.wire.segments import Limits
from wetware.cluster.core.anti_entropy import BUCKETS
from wetware.cluster.core.heartbeat import HeartbeatError, read_heartbeat, sign_heartbeat
from wetware.cluster.core.messages import Digest, Known, News, Obituary, Probe
from wetware.cluster.keys.envelope import EnvelopeError, Use, parse_envelope, seal, verify_envelope
from wetware.cluster.keys.identity import PeerId
from wetware.errors import RemoteError, WetwareError
from wetware.schema.cluster_capnp import Gossip as Wire
from wetware.schema.cluster_capnp import Obituary as WireObituary

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.cluster.core.gossip import Gossip
    from wetware.cluster.core.heartbeat import Heartbeat
    from wetware.cluster.core.messages import Message
    from wetware.cluster.keys.identity import NodeKey

__all__ = ["MAX_MESSAGE", "Checked", "GossipError", "Incoming", "KeyVoice", "read_gossip", "write_gossip"]

MAX_MESSAGE: Final = 128 << 10
"""The maximum size of a message in bytes."""
MAX_ITEMS: Final = 4096

OBITUARY: Final = Use("ww.obituary", b"\xde\xec")
_LIMITS: Final = Limits(
    traversal_words=4 * MAX_MESSAGE // 8, nesting=6, segments=1, message_bytes=MAX_MESSAGE
)
_SMALL: Final = Limits(traversal_words=256, nesting=4, segments=1, message_bytes=1024)


_FEW_CHECKED: Final = 32
_MAX_CACHED_HEARTBEATS: Final = 4096


class Checked:
    """A cache of recently verified heartbeats, keyed by their signed bytes.

    The same heartbeat arrives from several nodes, and parsing it takes as long as verifying it. Each entry
    takes about a kilobyte.
    """

    __slots__ = ("_beats", "most")

    def __init__(self, most: int = _MAX_CACHED_HEARTBEATS) -> None:
        self.most = most
        self._beats: dict[bytes, Heartbeat] = {}

    def expect(self, nodes: int) -> None:
        """Size the cache for the last few heartbeats of each of `nodes` nodes."""
        self.most = min(_MAX_CACHED_HEARTBEATS, _FEW_CHECKED + 8 * nodes)

    def get(self, signed: bytes) -> Heartbeat | None:
        """The heartbeat with these signed bytes, if it was checked recently."""
        return self._beats.get(signed)

    def put(self, beat: Heartbeat) -> None:
        """Keep a heartbeat whose signature was checked."""
        self._beats[beat.signed] = beat
        while len(self._beats) > self.most:
            del self._beats[next(iter(self._beats))]


class GossipError(RemoteError):
    """The data is not a valid gossip message."""


@dataclass(frozen=True, slots=True)
class Incoming:
    """A parsed message whose relevant signatures have been verified.

    Attributes:
        sender: the sender's peer id as the message claims it.
        message: the message.
        forged: the number of parts that were left out because their signatures were wrong.
    """

    sender: PeerId
    message: Message
    forged: int = 0


class KeyVoice:
    """Signs the heartbeats and obituaries of a node with its key."""

    __slots__ = ("_key", "host", "meta", "server")

    def __init__(self, key: NodeKey, *, server: int, host: str, meta: Iterable[str] = ()) -> None:
        self._key = key
        self.server = server
        self.host = host
        self.meta = tuple(meta)

    def beat(self, epoch: int, seq: int, ttl: int, lag: int = 0) -> Heartbeat:
        """A heartbeat of this node."""
        return sign_heartbeat(
            self._key,
            epoch=epoch,
            seq=seq,
            ttl=ttl,
            server=self.server,
            host=self.host,
            meta=self.meta,
            lag=lag,
        )

    def obituary(self, peer: PeerId, epoch: int, seq: int) -> Obituary:
        """An obituary that this node signs."""
        payload = bytes(frame(WireObituary.new(peer=peer.binary, epoch=epoch, seq=seq)))
        return Obituary(peer, epoch, seq, self._key.peer, seal(self._key, OBITUARY, payload))


def write_gossip(sender: PeerId, message: Message) -> bytes:
    """The bytes of a message."""
    match message:
        case News():
            wire = Wire.new(
                sender=sender.binary,
                news={
                    "beats": [
                        {"signed": beat.signed, "age": min(round(age * 1000), 0xFFFFFFFF)}
                        for beat, age in message.beats
                    ],
                    "obituaries": [obituary.signed for obituary in message.obituaries],
                    "spread": message.spread,
                },
            )
        case Probe():
            wire = Wire.new(
                sender=sender.binary,
                probe={
                    "peer": message.peer.binary,
                    "epoch": message.version[0],
                    "seq": message.version[1],
                    "origin": message.origin.binary,
                },
            )
        case Digest():
            wire = Wire.new(sender=sender.binary, digest={"buckets": message.buckets})
        case Known():
            wire = Wire.new(
                sender=sender.binary,
                known={
                    "buckets": message.buckets,
                    "members": [{"peer": peer.binary, "epoch": epoch} for peer, epoch in message.members],
                    "reply": message.reply,
                },
            )
    return pack(frame(wire))


def read_gossip(data: bytes, core: Gossip, checked: Checked | None = None) -> Incoming:
    """Read a message, and verify those parts that are news to `core`.

    Args:
        data: the bytes.
        core: the membership core, which knows what is news.
        checked: heartbeats that were checked before; new ones are added.

    Raises:
        GossipError: the bytes are not a valid message.
    """
    if len(data) > MAX_MESSAGE:
        raise GossipError(f"gossip message is too long: {len(data)} bytes (maximum {MAX_MESSAGE})")
    try:
        wire = Wire.read(unpack(bytes(data), limits=_LIMITS), _LIMITS)
        sender = PeerId(bytes(wire.sender))
        if wire.which == "news":
            return _news(sender, wire.news, core, checked)
        message: Message
        if wire.which == "probe":
            probe = wire.probe
            message = Probe(PeerId(bytes(probe.peer)), (probe.epoch, probe.seq), PeerId(bytes(probe.origin)))
        elif wire.which == "digest":
            if len(wire.digest.buckets) != BUCKETS:
                raise GossipError(f"a digest must have {BUCKETS} buckets")
            message = Digest(tuple(wire.digest.buckets))
        elif wire.which == "known":
            known = wire.known
            if len(known.buckets) > BUCKETS or len(known.members) > MAX_ITEMS:
                raise GossipError("the member list is too long")
            members = tuple((PeerId(bytes(member.peer)), member.epoch) for member in known.members)
            message = Known(tuple(known.buckets), members, known.reply)
        else:
            raise GossipError("unknown gossip message type")
    except GossipError:
        raise
    except WetwareError as error:
        raise GossipError(f"invalid gossip message: {error}") from None
    return Incoming(sender, message)


def _news(sender: PeerId, news: Wire.News, core: Gossip, checked: Checked | None) -> Incoming:
    if len(news.beats) > MAX_ITEMS or len(news.obituaries) > MAX_ITEMS:
        raise GossipError("gossip message has too many entries")
    beats, deaths, forged = [], [], 0
    for item in news.beats:
        signed = bytes(item.signed)
        known = None if checked is None else checked.get(signed)
        try:
            if known is None:
                unverified = read_heartbeat(signed)
                if not core.is_news(unverified.claimed, spread=news.spread):
                    continue
                known = unverified.verify()
                if checked is not None:
                    checked.put(known)
            elif not core.is_news(known, spread=news.spread):
                continue
            beats.append((known, item.age / 1000))
        except HeartbeatError:
            forged += 1
    for obituary in news.obituaries:
        try:
            deaths.append(read_obituary(bytes(obituary), core))
        except (EnvelopeError, HeartbeatError):
            forged += 1
    found = tuple(death for death in deaths if death is not None)
    return Incoming(sender, News(tuple(beats), found, news.spread), forged)


def read_obituary(signed: bytes, core: Gossip | None = None) -> Obituary | None:
    """Parse and verify an obituary. Return None if `core` already knows it.

    Raises:
        EnvelopeError: the bytes are not an obituary, or the signature is wrong.
    """
    opened, signature = parse_envelope(signed, OBITUARY)
    try:
        wire = WireObituary.read(opened.payload, _SMALL)
        obituary = Obituary(PeerId(bytes(wire.peer)), wire.epoch, wire.seq, opened.peer, signed)
    except WetwareError as error:
        raise EnvelopeError(f"the envelope does not contain a valid leave announcement: {error}") from None
    if core is not None and not core.is_sad_news(obituary):
        return None
    verify_envelope(opened, signature, OBITUARY)
    return obituary
