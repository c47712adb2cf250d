"""Signed envelopes: a payload, its type and its signer's key, in libp2p's format (RFC 0002).

Protobuf, each field once and in this order:

    1 public_key    the signer's, protobuf-encoded (36 bytes for Ed25519)
    2 payload_type  what the payload is, a few bytes
    3 payload
    5 signature     of: domain, payload_type and payload, each prefixed by its varint length

Invariants:

1. The domain is signed but not sent. The caller supplies the expected one, so an envelope made for another
   use fails verification (test_envelope_for_another_domain_or_type_is_rejected).
2. Parsing is strict: an envelope has exactly one encoding, with no unknown fields or trailing data. Equal
   content from one signer therefore has equal bytes, apart from the signature
   (test_noncanonical_encodings_are_rejected).
3. Sizes are checked before any signature is. For any input, opening returns an `OpenedEnvelope` or raises an
   `EnvelopeError` (`tests/cluster/test_cluster_fuzz.py`).

The other tests are in `tests/cluster/test_envelope.py`.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from wetware.cluster.keys.identity import PeerId, SignatureError, length_prefixed, varint
from wetware.errors import LimitError, LocalError, RemoteError

if TYPE_CHECKING:
    from wetware.cluster.keys.identity import NodeKey

__all__ = [
    "MAX_PAYLOAD_BYTES",
    "EnvelopeError",
    "EnvelopePurpose",
    "OpenedEnvelope",
    "open_envelope",
    "parse_envelope",
    "seal",
]

MAX_PAYLOAD_BYTES: Final = 2048
"""The maximum payload size, which is the Go middleware's largest datagram."""

_KEY, _TYPE, _PAYLOAD, _SIGNATURE = b"\x0a", b"\x12", b"\x1a", b"\x2a"
_FIELD_SIZE_LIMITS: Final = ((_KEY, 36), (_TYPE, 16), (_PAYLOAD, MAX_PAYLOAD_BYTES), (_SIGNATURE, 64))


class EnvelopeError(RemoteError):
    """A signed envelope is malformed, was signed for a different purpose, or has an invalid signature."""


@dataclass(frozen=True, slots=True)
class EnvelopePurpose:
    """The purpose of an envelope: its signature domain and payload type.

    Attributes:
        domain: the text that separates signatures made for different purposes.
        payload_type: the bytes that name the kind of payload.
    """

    domain: str
    payload_type: bytes


@dataclass(frozen=True, slots=True)
class OpenedEnvelope:
    """The content of an envelope with a valid signature.

    Attributes:
        peer: the signer.
        payload: the signed bytes.
    """

    peer: PeerId
    payload: bytes


def seal(key: NodeKey, purpose: EnvelopePurpose, payload: bytes) -> bytes:
    """Sign a payload.

    Raises:
        LimitError: the payload is longer than `MAX_PAYLOAD_BYTES`.
    """
    if len(payload) > MAX_PAYLOAD_BYTES:
        raise LimitError(
            f"envelope payload is too large: {len(payload)} bytes (maximum {MAX_PAYLOAD_BYTES})",
            limit="payload",
            used=len(payload),
            allowed=MAX_PAYLOAD_BYTES,
        )
    signature = key.sign_raw(_bytes_to_sign(purpose, payload))
    return b"".join(
        [
            tag + varint(len(value)) + value
            for tag, value in (
                (_KEY, key.peer.encoded_key),
                (_TYPE, purpose.payload_type),
                (_PAYLOAD, payload),
                (_SIGNATURE, signature),
            )
        ]
    )


def parse_envelope(data: bytes, purpose: EnvelopePurpose) -> tuple[OpenedEnvelope, bytes]:
    """Parse an envelope without verifying it, and return its content and signature.

    Use the result only to decide whether verification is worthwhile.

    Raises:
        EnvelopeError: the bytes are not an envelope for this purpose.
    """
    data = bytes(data)
    at = 0
    values = []
    for tag, longest in _FIELD_SIZE_LIMITS:
        if data[at : at + 1] != tag:
            raise EnvelopeError("invalid signed envelope: a field is missing, unknown or out of order")
        length, at = _parse_length(data, at + 1)
        if length > longest:
            raise EnvelopeError(f"envelope field is too large: {length} bytes (maximum {longest})")
        if at + length > len(data):
            raise EnvelopeError("the envelope is truncated")
        values.append(data[at : at + length])
        at += length
    if at != len(data):
        raise EnvelopeError("unexpected data after the envelope")
    encoded, payload_type, payload, signature = values
    if payload_type != purpose.payload_type:
        raise EnvelopeError("the envelope has an unexpected payload type")
    try:
        peer = PeerId.from_encoded_key(encoded)
    except LocalError:
        raise EnvelopeError("the envelope's key is not an Ed25519 key") from None
    return OpenedEnvelope(peer, payload), signature


def verify_envelope(opened: OpenedEnvelope, signature: bytes, purpose: EnvelopePurpose) -> None:
    """Check the signature of a parsed envelope.

    Raises:
        EnvelopeError: the signature is wrong.
    """
    try:
        opened.peer.verify_raw(signature, _bytes_to_sign(purpose, opened.payload))
    except SignatureError as error:
        raise EnvelopeError(str(error)) from None


def open_envelope(data: bytes, purpose: EnvelopePurpose) -> OpenedEnvelope:
    """Parse an envelope for the expected purpose, and verify its signature.

    Raises:
        EnvelopeError: the bytes are not an envelope for this purpose, or the signature is invalid.
    """
    opened, signature = parse_envelope(data, purpose)
    verify_envelope(opened, signature, purpose)
    return opened


def _bytes_to_sign(purpose: EnvelopePurpose, payload: bytes) -> bytes:
    return length_prefixed(purpose.domain.encode(), purpose.payload_type, payload)


def _parse_length(data: bytes, at: int) -> tuple[int, int]:
    """Parse a minimally encoded varint of one or two bytes. Return it and the next position."""
    first = data[at] if at < len(data) else 0x80
    if first < 0x80:
        return first, at + 1
    second = data[at + 1] if at + 1 < len(data) else 0
    if not 0 < second < 0x80:
        raise EnvelopeError("invalid envelope: a length field is too large, or is not minimally encoded")
    return first & 0x7F | second << 7, at + 2
