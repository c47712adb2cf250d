"""Batches on the wire are signed for one purpose, and decoded completely or not at all."""

import pytest
from batch_signing import encode_batch

from wetware.capnp.wire.framing import frame
from wetware.cluster.keys.identity import NodeKey, SignatureError
from wetware.errors import RemoteError
from wetware.schema.relay_capnp import Relay_Batch
from wetware.services.pubsub.core.topics import MAX_BATCH_MESSAGES, MAX_MESSAGE_BYTES, Batch
from wetware.services.pubsub.signed_batches import (
    MAX_ENCODED_BATCH_BYTES,
    SIGNATURE_DOMAIN,
    BatchError,
    decode_batch,
)

KEY, OTHER = NodeKey(b"a" * 32), NodeKey(b"b" * 32)
BATCH = Batch("news", 7, 3, (b"one", b"", b"three"))


def signed(domain=SIGNATURE_DOMAIN, **fields):
    payload = bytes(frame(Relay_Batch.new(**{"topic": "news", "stream": 7, "first": 3, **fields})))
    return payload, KEY.sign(domain, payload)


def test_batch_round_trips():
    assert decode_batch(KEY.peer, *encode_batch(KEY, BATCH)) == BATCH
    empty = Batch("news", 7, 3, ())
    assert decode_batch(KEY.peer, *encode_batch(KEY, empty)) == empty


def test_largest_allowed_batches_fit_the_limit_on_encoded_size():
    for messages in ((bytes(MAX_MESSAGE_BYTES),), (b"x" * 512,) * MAX_BATCH_MESSAGES):
        payload, signature = encode_batch(KEY, Batch("n" * 255, 1, 1, messages))
        assert len(payload) <= MAX_ENCODED_BATCH_BYTES
        assert decode_batch(KEY.peer, payload, signature).messages == messages


def test_wrong_signer_or_domain_is_rejected():
    payload, signature = encode_batch(KEY, BATCH)
    for peer, said in ((OTHER.peer, payload), (KEY.peer, payload[:-1] + bytes([payload[-1] ^ 1]))):
        with pytest.raises(SignatureError):
            decode_batch(peer, said, signature)
    with pytest.raises(SignatureError):
        decode_batch(KEY.peer, *signed("ww.another.use", sizes=[1], contents=b"a"))


@pytest.mark.parametrize(
    "fields",
    [
        {"sizes": [1], "contents": b""},
        {"sizes": [], "contents": b"a"},
        {"sizes": [0] * (MAX_BATCH_MESSAGES + 1), "contents": b""},
        {"sizes": [2**32 - 1] * 3, "contents": b"abc"},
        {"topic": "", "sizes": [1], "contents": b"a"},
        {"topic": "a\nb", "sizes": [1], "contents": b"a"},
        {"first": 2**64 - 1, "sizes": [1], "contents": b"a"},
    ],
)
def test_invalid_batch_is_rejected_even_if_it_is_correctly_signed(fields):
    with pytest.raises(BatchError):
        decode_batch(KEY.peer, *signed(**fields))


def test_malformed_payload_is_rejected_even_if_it_is_correctly_signed():
    for payload in (b"", bytes(8), b"\xff" * 64, bytes(MAX_ENCODED_BATCH_BYTES + 8)):
        with pytest.raises(RemoteError):
            decode_batch(KEY.peer, payload, KEY.sign(SIGNATURE_DOMAIN, payload))
