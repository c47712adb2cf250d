@0xf9d8a0180405d9ed;
# Cluster-wide publish/subscribe messaging.
#
# Wire-compatible with pubsub.capnp of the Go middleware Wetware: the file id, names, ordinals and semantics
# are the same. Additions come last in each interface.

interface Topic {
  # Allows its holder to publish and subscribe. Each publisher's messages are delivered in order, at most
  # once. If a subscriber is too slow, messages are dropped and it is notified of their number.

  publish @0 (msg :Data) -> stream;
  # Publish a message of at most 1 MiB. A rejected message does not affect others.

  subscribe @1 (consumer :Consumer, buf :UInt16 = 32) -> ();
  # Deliver new messages until this call is cancelled or the consumer fails. Up to `buf` messages are
  # buffered.

  name @2 () -> (name :Text);

  follow @3 (reader :Reader, buffer :UInt32 = 1024) -> ();
  # Like `subscribe`, but delivers batches.

  publishAll @4 (messages :List(Data)) -> stream;
  # Publish all messages, or none if one is too large.

  publishRow @5 (sizes :List(UInt32), contents :Data) -> stream;
  # Like `publishAll`, with the messages concatenated in `contents` and their lengths in `sizes`.

  interface Consumer {
    consume @0 (msg :Data) -> stream;

    lost @1 (count :UInt64) -> ();
    # Reports that `count` messages were dropped before the next one. Implementing this is optional.
  }

  interface Reader {
    take @0 (messages :List(Message), lost :UInt64) -> ();
    # Deliver the messages since the previous call; `lost` messages were dropped before them. Calls do not
    # overlap. The first call has no messages, and signals that the other nodes know about this reader.

    takeRow @1 (node :Data, sizes :List(UInt32), contents :Data, lost :UInt64) -> ();
    # Like `take`, for messages from one node, concatenated in `contents` with their lengths in `sizes`.
    # Implementing this is optional.
  }

  struct Message {
    content @0 :Data;
    node @1 :Data;
    # The authenticated peer id of the publishing node.
  }
}

interface Router {
  join @0 (name :Text) -> (topic :Topic);
  # Return the topic with this name (1 to 255 bytes). Membership lasts as long as the capability is held.
}
