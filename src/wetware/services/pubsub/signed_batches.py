"""Encodes, signs and validates batches of published messages.

Invariants:

1. A batch is signed once, however many nodes it goes to. The signature is domain-separated, so it is valid
   for nothing else.
2. A received batch's size is checked before it is parsed, and none of it is used until all of it is
   validated. An invalid batch raises a `RemoteError`.

Tested in `tests/services/test_signed_batches.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.capnp.wire.segments import Limits
from wetware.errors import RemoteError, WetwareError
from wetware.schema.relay_capnp import Relay_Batch
from wetware.services.pubsub.core.topics import (
    BATCH_BYTES,
    MAX_BATCH_MESSAGES,
    MAX_MESSAGE_BYTES,
    Batch,
    check_name,
)
from wetware.services.pubsub.packed_messages import unpack_messages

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.cluster.keys.identity import PeerId

__all__ = ["MAX_ENCODED_BATCH_BYTES", "BatchError", "checked_batch", "decode_batch"]

SIGNATURE_DOMAIN: Final = "ww.pubsub.batch"
MAX_ENCODED_BATCH_BYTES: Final = max(BATCH_BYTES, MAX_MESSAGE_BYTES) + MAX_BATCH_MESSAGES * 4 + 1024
"""The maximum size of an encoded batch: its messages, their sizes, and the topic's name."""
_BATCH_DECODING_LIMITS: Final = Limits(
    traversal_words=MAX_ENCODED_BATCH_BYTES // 8 + 16,
    nesting=4,
    segments=1,
    message_bytes=MAX_ENCODED_BATCH_BYTES + 16,
)


class BatchError(RemoteError):
    """The received bytes are not a valid batch."""


def decode_batch(peer: PeerId, payload: bytes, signature: bytes) -> Batch:
    """Parse a batch, and verify that `peer` signed it.

    Raises:
        BatchError: the bytes are not a valid batch.
        SignatureError: the signature is not that node's.
    """
    if len(payload) > MAX_ENCODED_BATCH_BYTES:
        raise BatchError(
            f"a batch of {len(payload)} bytes is too large (maximum {MAX_ENCODED_BATCH_BYTES} bytes)"
        )
    peer.verify(signature, SIGNATURE_DOMAIN, payload)
    try:
        read = Relay_Batch.read(payload, _BATCH_DECODING_LIMITS)
        return checked_batch(read.topic, read.stream, read.first, read.sizes, bytes(read.contents))
    except BatchError:
        raise
    except WetwareError as error:
        raise BatchError(f"invalid batch: {error}") from None


def checked_batch(name: str, stream: int, first: int, sizes: Iterable[int], contents: bytes) -> Batch:
    """Build a batch from its fields. Raises `BatchError` if they are invalid."""
    if len(contents) > MAX_ENCODED_BATCH_BYTES:
        raise BatchError(
            f"a batch of {len(contents)} bytes is too large (maximum {MAX_ENCODED_BATCH_BYTES} bytes)"
        )
    try:
        messages = unpack_messages(sizes, contents, MAX_BATCH_MESSAGES)
        check_name(name)
    except WetwareError as error:
        raise BatchError(f"invalid batch: {error}") from None
    if first + len(messages) >= 1 << 64:
        raise BatchError("invalid batch: its sequence numbers overflow")
    return Batch(name, stream, first, messages)
