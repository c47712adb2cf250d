"""Signs pub/sub batches, which nodes still accept but no longer send."""

from wetware.capnp.wire.framing import frame
from wetware.schema.relay_capnp import Relay_Batch
from wetware.services.pubsub.packed_messages import pack_messages
from wetware.services.pubsub.signed_batches import SIGNATURE_DOMAIN


def encode_batch(key, batch):
    """Return the encoded batch and its signature."""
    sizes, contents = pack_messages(batch.messages)
    message = Relay_Batch.new(
        topic=batch.topic, stream=batch.stream, first=batch.first, sizes=sizes, contents=contents
    )
    payload = bytes(frame(message))
    return payload, key.sign(SIGNATURE_DOMAIN, payload)
