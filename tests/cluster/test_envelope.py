"""Signed envelopes."""

import pytest

from wetware.cluster.keys.envelope import (
    MAX_PAYLOAD_BYTES,
    EnvelopeError,
    EnvelopePurpose,
    OpenedEnvelope,
    open_envelope,
    seal,
)
from wetware.cluster.keys.identity import NodeKey
from wetware.errors import LimitError

USE = EnvelopePurpose("ww.test", b"\xde\xea")
KEY = NodeKey(bytes(range(32)))


def test_opening_a_sealed_envelope_returns_its_signer_and_its_payload():
    for payload in (b"", b"x", b"x" * 127, b"x" * 128, b"x" * MAX_PAYLOAD_BYTES):
        assert open_envelope(seal(KEY, USE, payload), USE) == OpenedEnvelope(KEY.peer, payload)


def test_encoding_matches_libp2p():
    """Fields: 1 key, 2 type, 3 payload, and 5 signature over the three length-prefixed parts."""
    sealed = seal(KEY, USE, b"hello")
    head = b"\x0a\x24" + KEY.peer.encoded_key + b"\x12\x02\xde\xea" + b"\x1a\x05hello" + b"\x2a\x40"
    assert sealed[:-64] == head
    KEY.peer.verify_raw(sealed[-64:], b"\x07ww.test" + b"\x02\xde\xea" + b"\x05hello")


def test_envelope_for_another_domain_or_type_is_rejected():
    sealed = seal(KEY, USE, b"hello")
    with pytest.raises(EnvelopeError, match="did not sign"):
        open_envelope(sealed, EnvelopePurpose("ww.other", b"\xde\xea"))
    with pytest.raises(EnvelopeError, match="unexpected payload type"):
        open_envelope(sealed, EnvelopePurpose("ww.test", b"\xde\xeb"))


def test_any_flipped_bit_is_detected():
    sealed = seal(KEY, USE, b"hello")
    for at in range(len(sealed)):
        for bit in range(8):
            changed = bytearray(sealed)
            changed[at] ^= 1 << bit
            with pytest.raises(EnvelopeError):
                open_envelope(bytes(changed), USE)


def test_noncanonical_encodings_are_rejected():
    sealed = seal(KEY, USE, b"hello")
    long_length = sealed.replace(b"\x1a\x05hello", b"\x1a\x85\x00hello")
    unknown = sealed[:-66] + b"\x22\x00" + sealed[-66:]
    swapped = sealed[38:42] + sealed[:38] + sealed[42:]
    for wrong in (long_length, unknown, swapped, sealed + b"\x00", sealed + sealed, sealed[:-1], b""):
        with pytest.raises(EnvelopeError):
            open_envelope(wrong, USE)


def test_oversized_payload_is_rejected():
    with pytest.raises(LimitError) as caught:
        seal(KEY, USE, b"x" * (MAX_PAYLOAD_BYTES + 1))
    assert (caught.value.limit, caught.value.allowed) == ("payload", MAX_PAYLOAD_BYTES)
    with pytest.raises(EnvelopeError, match="field is too large"):
        open_envelope(
            b"\x0a\x24" + KEY.peer.encoded_key + b"\x12\x02\xde\xea\x1a\xff\x7f" + bytes(20000), USE
        )
