"""Heartbeats: the signed, periodic messages that show that a node is alive.

The wire format is `cluster.capnp:Heartbeat`, packed, in a signed envelope.

Invariants:

1. A heartbeat's version is (boot epoch, sequence number). The epoch increases with each start of a node, and
   the sequence number with each heartbeat. The higher version is the newer
   (test_versions_order_by_epoch_then_sequence).
2. The content must be bounded and printable, because every node stores host names and `meta` entries and
   shows them on terminals (test_invalid_or_oversized_fields_are_rejected).
3. A time to live of 0 means the Go middleware's default of 10 s. Other values are clamped to between
   `MIN_TTL_MS` and `MAX_TTL_MS`, and the lag to `MAX_LAG_LEVEL`, so that no node stays in a table forever.
4. Each heartbeat is built from scratch, so its size does not grow over time
   (test_heartbeat_size_does_not_grow_with_the_sequence_number).

The named tests are in `tests/cluster/test_heartbeat.py`.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from enum import IntEnum
from itertools import islice
from typing import TYPE_CHECKING, Final

from wetware.capnp.wire.framing import frame
from wetware.capnp.wire.packing import pack, unpack
from wetware.capnp.wire.segments import Limits
from wetware.cluster.core.local_health import MAX_LAG_LEVEL
from wetware.cluster.keys.envelope import (
    MAX_PAYLOAD_BYTES,
    EnvelopeError,
    EnvelopePurpose,
    OpenedEnvelope,
    parse_envelope,
    seal,
    verify_envelope,
)
from wetware.cluster.keys.identity import PeerId
from wetware.errors import LimitError, LocalError, RemoteError, WetwareError
from wetware.schema.cluster_capnp import Heartbeat as Wire

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.cluster.keys.identity import NodeKey

__all__ = [
    "DEFAULT_TTL_MS",
    "MAX_META_ENTRIES",
    "MAX_RELAYS",
    "MAX_TTL_MS",
    "MIN_TTL_MS",
    "Heartbeat",
    "HeartbeatError",
    "Reach",
    "UnverifiedHeartbeat",
    "check_metadata",
    "read_heartbeat",
    "sign_heartbeat",
]

DEFAULT_TTL_MS: Final = 10_000
"""The default time to live in milliseconds, as in the Go middleware."""
MIN_TTL_MS: Final = 100
MAX_TTL_MS: Final = 600_000
MAX_META_ENTRIES: Final = 64
"""The maximum number of `meta` entries."""
MAX_TEXT_LENGTH: Final = 256
"""The maximum length of a host name or a `meta` entry."""
MAX_RELAYS: Final = 2

HEARTBEAT_PURPOSE: Final = EnvelopePurpose("ww.heartbeat", b"\xde\xeb")
_DECODE_LIMITS: Final = Limits(
    traversal_words=2048, nesting=4, segments=1, message_bytes=2 * MAX_PAYLOAD_BYTES
)
_MAX_UINT64: Final = (1 << 64) - 1


class HeartbeatError(RemoteError):
    """A heartbeat is malformed or has an invalid signature."""


class Reach(IntEnum):
    """Whether other nodes can dial a node."""

    UNKNOWN = 0  # the node is too old to report it, and neither uses relays nor is one
    CHECKING = 1
    DIRECT = 2
    RELAYED = 3


_REACH_BY_NUMBER: Final = {reach.value: reach for reach in Reach}


@dataclass(frozen=True, slots=True)
class Heartbeat:
    """A heartbeat of a node.

    Attributes:
        peer: the node.
        epoch: the boot epoch, which increases each time a node starts with this key.
        seq: the sequence number, which grows with each heartbeat of an epoch.
        ttl: milliseconds after which the node counts as gone.
        server: a random id that the node chooses each time it starts.
        host: the name of its host.
        meta: metadata, as `key=value` entries.
        lag: the node's overload level. Other nodes multiply their timeouts for this node by `1 + lag`.
        signed: the envelope with the signature.
        reach: whether other nodes can dial the node.
        relays: the members through which it can be reached otherwise.
    """

    peer: PeerId
    epoch: int
    seq: int
    ttl: int = DEFAULT_TTL_MS
    server: int = 0
    host: str = ""
    meta: tuple[str, ...] = ()
    lag: int = 0
    signed: bytes = field(default=b"", repr=False, compare=False)
    reach: Reach = Reach.UNKNOWN
    relays: tuple[PeerId, ...] = ()

    @property
    def version(self) -> tuple[int, int]:
        """The pair (boot epoch, sequence number), which orders the heartbeats of one node."""
        return self.epoch, self.seq

    def value(self, key: str) -> str:
        """Return the value of a `meta` key, or "" if it is missing."""
        for entry in self.meta:
            found, _, value = entry.partition("=")
            if found == key:
                return value
        return ""


@dataclass(frozen=True, slots=True)
class UnverifiedHeartbeat:
    """A heartbeat whose signature has not been verified yet.

    Attributes:
        unverified_content: the unverified content. Use it only to decide whether verification is worthwhile.
    """

    unverified_content: Heartbeat
    _opened: OpenedEnvelope
    _signature: bytes

    def verify(self) -> Heartbeat:
        """Check the signature.

        Raises:
            HeartbeatError: the signature is wrong.
        """
        try:
            verify_envelope(self._opened, self._signature, HEARTBEAT_PURPOSE)
        except EnvelopeError as error:
            raise HeartbeatError(str(error)) from None
        return self.unverified_content


def sign_heartbeat(
    key: NodeKey,
    *,
    epoch: int,
    seq: int,
    ttl: int = DEFAULT_TTL_MS,
    server: int = 0,
    host: str = "",
    meta: Iterable[str] = (),
    lag: int = 0,
    reach: Reach = Reach.UNKNOWN,
    relays: tuple[PeerId, ...] = (),
) -> Heartbeat:
    """Make a heartbeat and sign it.

    Raises:
        LocalError: a value is out of its range, or `meta` has an entry without `=`.
        LimitError: the heartbeat is too large.
    """
    beat = Heartbeat(key.peer, epoch, seq, ttl, server, host, tuple(meta), lag, reach=reach, relays=relays)
    try:
        payload = _encode(beat)
    except LimitError:
        # Metadata may fill a heartbeat. Callers then try the usual relays, and the node stays a member.
        beat = replace(beat, relays=())
        payload = _encode(beat)
    return replace(beat, signed=seal(key, HEARTBEAT_PURPOSE, payload))


def check_metadata(peer: PeerId, host: str, meta: Iterable[str]) -> None:
    """Check that this metadata is valid in every heartbeat. Raises the same errors as `sign_heartbeat`."""
    # Heartbeats are packed, so those with the largest numbers leave the least space for metadata.
    _encode(
        Heartbeat(peer, _MAX_UINT64, _MAX_UINT64, MAX_TTL_MS, _MAX_UINT64, host, tuple(meta), MAX_LAG_LEVEL)
    )


def _encode(beat: Heartbeat) -> bytes:
    problem = _validation_error(beat)
    if problem:
        raise LocalError(f"cannot send an invalid heartbeat: {problem}")
    wire = Wire.new(
        ttl=beat.ttl,
        server=beat.server,
        host=beat.host,
        meta=beat.meta,
        epoch=beat.epoch,
        seq=beat.seq,
        lag=beat.lag,
        reach=beat.reach.value,
    )
    if beat.relays:
        wire.relays = [relay.binary for relay in beat.relays]
    payload = pack(frame(wire))
    if len(payload) > MAX_PAYLOAD_BYTES:
        raise LimitError(
            f"heartbeat is too large: {len(payload)} bytes (maximum {MAX_PAYLOAD_BYTES}); use less metadata",
            limit="heartbeat",
            used=len(payload),
            allowed=MAX_PAYLOAD_BYTES,
        )
    return payload


def read_heartbeat(signed: bytes) -> UnverifiedHeartbeat:
    """Read a heartbeat from its envelope.

    Raises:
        HeartbeatError: the bytes are not a valid heartbeat.
    """
    signed = bytes(signed)
    try:
        opened, signature = parse_envelope(signed, HEARTBEAT_PURPOSE)
        wire = Wire.read(unpack(opened.payload, limits=_DECODE_LIMITS), _DECODE_LIMITS)
        if len(wire.meta) > MAX_META_ENTRIES:
            raise HeartbeatError(f"heartbeat has too many metadata entries (maximum {MAX_META_ENTRIES})")
        reach = _REACH_BY_NUMBER.get(wire.reach, Reach.UNKNOWN)
        relays = islice(wire.relays, MAX_RELAYS) if reach is Reach.RELAYED else ()
        beat = Heartbeat(
            opened.peer,
            wire.epoch,
            wire.seq,
            min(max(wire.ttl or DEFAULT_TTL_MS, MIN_TTL_MS), MAX_TTL_MS),
            wire.server,
            wire.host,
            tuple(wire.meta),
            min(wire.lag, MAX_LAG_LEVEL),
            signed,
            reach,
            tuple(PeerId(bytes(relay)) for relay in relays),
        )
    except HeartbeatError:
        raise
    except WetwareError as error:
        raise HeartbeatError(f"invalid heartbeat: {error}") from None
    problem = _validation_error(beat)
    if problem:
        raise HeartbeatError(f"invalid heartbeat: {problem}")
    return UnverifiedHeartbeat(beat, opened, signature)


def _validation_error(beat: Heartbeat) -> str:
    """Return why a heartbeat is invalid, or "" if it is valid."""
    if not (
        0 <= beat.epoch <= _MAX_UINT64 and 0 <= beat.seq <= _MAX_UINT64 and 0 <= beat.server <= _MAX_UINT64
    ):
        return "epoch, sequence number and server must be unsigned 64-bit integers"
    if not MIN_TTL_MS <= beat.ttl <= MAX_TTL_MS:
        return f"the time to live is {beat.ttl} ms, but must be between {MIN_TTL_MS} and {MAX_TTL_MS}"
    if not 0 <= beat.lag <= MAX_LAG_LEVEL:
        return f"the lag is {beat.lag}, but must be between 0 and {MAX_LAG_LEVEL}"
    if len(beat.meta) > MAX_META_ENTRIES:
        return f"too many metadata entries: {len(beat.meta)} (maximum {MAX_META_ENTRIES})"
    for text in (beat.host, *beat.meta):
        if len(text) > MAX_TEXT_LENGTH or not text.isprintable():
            return (
                f"a text field is longer than {MAX_TEXT_LENGTH} characters or contains unprintable characters"
            )
    for entry in beat.meta:
        if entry.find("=") < 1:
            return f"metadata entry {entry[:40]!r} is not of the form key=value"
    return ""
