"""The wire format of gossip messages: `cluster.capnp:Gossip`, packed.

Invariants:

1. For any input, reading returns an `IncomingGossip` or raises `GossipError`. Size limits are checked before
   parsing (`tests/cluster/test_cluster_fuzz.py`).
2. A signature is verified only if the signed content would change something, and verified heartbeats are
   cached (`VerifiedHeartbeatCache`). Entries that fail verification are dropped and counted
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
from wetware.cluster.core.anti_entropy import BUCKET_COUNT
from wetware.cluster.core.heartbeat import HeartbeatError, Reach, read_heartbeat, sign_heartbeat
from wetware.cluster.core.messages import BucketMembers, Digest, MembershipUpdates, Obituary, Probe
from wetware.cluster.keys.envelope import (
    EnvelopeError,
    EnvelopePurpose,
    parse_envelope,
    seal,
    verify_envelope,
)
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

__all__ = [
    "MAX_MESSAGE_BYTES",
    "GossipError",
    "IncomingGossip",
    "KeyGossipSigner",
    "VerifiedHeartbeatCache",
    "read_gossip",
    "write_gossip",
]

MAX_MESSAGE_BYTES: Final = 128 << 10
"""The maximum size of a message in bytes."""
MAX_ITEMS_PER_MESSAGE: Final = 4096

OBITUARY_PURPOSE: Final = EnvelopePurpose("ww.obituary", b"\xde\xec")
_GOSSIP_MESSAGE_LIMITS: Final = Limits(
    traversal_words=4 * MAX_MESSAGE_BYTES // 8, nesting=6, segments=1, message_bytes=MAX_MESSAGE_BYTES
)
_OBITUARY_LIMITS: Final = Limits(traversal_words=256, nesting=4, segments=1, message_bytes=1024)


_MIN_CACHED_HEARTBEATS: Final = 32
_MAX_CACHED_HEARTBEATS: Final = 4096


class VerifiedHeartbeatCache:
    """A cache of recently verified heartbeats, keyed by their signed bytes.

    The same heartbeat arrives from several nodes, and parsing it takes as long as verifying it. Each entry
    takes about a kilobyte.
    """

    __slots__ = ("_beats", "max_entries")

    def __init__(self, max_entries: int = _MAX_CACHED_HEARTBEATS) -> None:
        self.max_entries = max_entries
        self._beats: dict[bytes, Heartbeat] = {}

    def resize_for(self, nodes: int) -> None:
        """Resize the cache so that it holds a few heartbeats per node in a cluster of `nodes` nodes."""
        self.max_entries = min(_MAX_CACHED_HEARTBEATS, _MIN_CACHED_HEARTBEATS + 8 * nodes)

    def get(self, signed: bytes) -> Heartbeat | None:
        """Return the cached heartbeat with these signed bytes, or None if it was not verified recently."""
        return self._beats.get(signed)

    def put(self, beat: Heartbeat) -> None:
        """Cache a heartbeat whose signature has been verified."""
        self._beats[beat.signed] = beat
        while len(self._beats) > self.max_entries:
            del self._beats[next(iter(self._beats))]


class GossipError(RemoteError):
    """The data is not a valid gossip message."""


@dataclass(frozen=True, slots=True)
class IncomingGossip:
    """A parsed gossip message in which the signatures of all new entries have been verified.

    Attributes:
        sender: the sender's peer id as the message claims it.
        message: the message.
        forged: the number of parts that were left out because their signatures were wrong.
    """

    sender: PeerId
    message: Message
    forged: int = 0


class KeyGossipSigner:
    """Signs a node's heartbeats and death notices (obituaries) with its private key."""

    __slots__ = ("_key", "host", "meta", "reach", "relays", "server")

    def __init__(self, key: NodeKey, *, server: int, host: str, meta: Iterable[str] = ()) -> None:
        self._key = key
        self.server = server
        self.host = host
        self.meta = tuple(meta)
        self.reach = Reach.UNKNOWN
        self.relays: tuple[PeerId, ...] = ()

    def sign_heartbeat(self, epoch: int, seq: int, ttl: int, lag: int = 0) -> Heartbeat:
        """Create and sign a heartbeat for this node."""
        return sign_heartbeat(
            self._key,
            epoch=epoch,
            seq=seq,
            ttl=ttl,
            server=self.server,
            host=self.host,
            meta=self.meta,
            lag=lag,
            reach=self.reach,
            relays=self.relays,
        )

    def obituary(self, peer: PeerId, epoch: int, seq: int) -> Obituary:
        """Create and sign a death notice (obituary) for `peer`."""
        payload = bytes(frame(WireObituary.new(peer=peer.binary, epoch=epoch, seq=seq)))
        return Obituary(peer, epoch, seq, self._key.peer, seal(self._key, OBITUARY_PURPOSE, payload))


def write_gossip(sender: PeerId, message: Message) -> bytes:
    """Serialize a gossip message."""
    match message:
        case MembershipUpdates():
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
        case BucketMembers():
            wire = Wire.new(
                sender=sender.binary,
                known={
                    "buckets": message.buckets,
                    "members": [{"peer": peer.binary, "epoch": epoch} for peer, epoch in message.members],
                    "reply": message.reply,
                },
            )
    return pack(frame(wire))


def read_gossip(data: bytes, core: Gossip, checked: VerifiedHeartbeatCache | None = None) -> IncomingGossip:
    """Parse a gossip message, and verify the signatures of the entries that `core` does not know yet.

    Args:
        data: the serialized message.
        core: the membership core, which decides whether an entry is new.
        checked: the cache of verified heartbeats; newly verified heartbeats are added to it.

    Raises:
        GossipError: the bytes are not a valid message.
    """
    if len(data) > MAX_MESSAGE_BYTES:
        raise GossipError(f"gossip message is too long: {len(data)} bytes (maximum {MAX_MESSAGE_BYTES})")
    try:
        wire = Wire.read(unpack(bytes(data), limits=_GOSSIP_MESSAGE_LIMITS), _GOSSIP_MESSAGE_LIMITS)
        sender = PeerId(bytes(wire.sender))
        if wire.which == "news":
            return _parse_membership_updates(sender, wire.news, core, checked)
        message: Message
        if wire.which == "probe":
            probe = wire.probe
            message = Probe(PeerId(bytes(probe.peer)), (probe.epoch, probe.seq), PeerId(bytes(probe.origin)))
        elif wire.which == "digest":
            if len(wire.digest.buckets) != BUCKET_COUNT:
                raise GossipError(f"invalid membership digest: it must have {BUCKET_COUNT} buckets")
            message = Digest(tuple(wire.digest.buckets))
        elif wire.which == "known":
            known = wire.known
            if len(known.buckets) > BUCKET_COUNT or len(known.members) > MAX_ITEMS_PER_MESSAGE:
                raise GossipError("the member list in the gossip message is too long")
            members = tuple((PeerId(bytes(member.peer)), member.epoch) for member in known.members)
            message = BucketMembers(tuple(known.buckets), members, known.reply)
        else:
            raise GossipError("unknown gossip message type")
    except GossipError:
        raise
    except WetwareError as error:
        raise GossipError(f"invalid gossip message: {error}") from None
    return IncomingGossip(sender, message)


def _parse_membership_updates(
    sender: PeerId, news: Wire.News, core: Gossip, checked: VerifiedHeartbeatCache | None
) -> IncomingGossip:
    if len(news.beats) > MAX_ITEMS_PER_MESSAGE or len(news.obituaries) > MAX_ITEMS_PER_MESSAGE:
        raise GossipError("gossip message has too many entries")
    beats, deaths, forged = [], [], 0
    for item in news.beats:
        signed = bytes(item.signed)
        known = None if checked is None else checked.get(signed)
        try:
            if known is None:
                unverified = read_heartbeat(signed)
                if not core.is_new_heartbeat(unverified.unverified_content, spread=news.spread):
                    continue
                known = unverified.verify()
                if checked is not None:
                    checked.put(known)
            elif not core.is_new_heartbeat(known, spread=news.spread):
                continue
            beats.append((known, item.age / 1000))
        except HeartbeatError:
            forged += 1
    for obituary in news.obituaries:
        try:
            deaths.append(read_obituary(bytes(obituary), core))
        except EnvelopeError, HeartbeatError:
            forged += 1
    found = tuple(death for death in deaths if death is not None)
    return IncomingGossip(sender, MembershipUpdates(tuple(beats), found, news.spread), forged)


def read_obituary(signed: bytes, core: Gossip | None = None) -> Obituary | None:
    """Parse and verify a node's death notice. Return None if the gossip state `core` already has it.

    Raises:
        EnvelopeError: the bytes are not an obituary, or the signature is wrong.
    """
    opened, signature = parse_envelope(signed, OBITUARY_PURPOSE)
    try:
        wire = WireObituary.read(opened.payload, _OBITUARY_LIMITS)
        obituary = Obituary(PeerId(bytes(wire.peer)), wire.epoch, wire.seq, opened.peer, signed)
    except WetwareError as error:
        raise EnvelopeError(f"the envelope does not contain a valid leave announcement: {error}") from None
    if core is not None and not core.is_new_obituary(obituary):
        return None
    verify_envelope(opened, signature, OBITUARY_PURPOSE)
    return obituary
