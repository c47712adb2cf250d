@0xad64a50e854bd1cc;
# Forwarding of published messages between nodes. Only other nodes of the cluster receive this interface.

interface Relay {
  wants @0 (topics :List(Text), receiver :Receiver, rows :Bool) -> ();
  # Replace the caller's subscriptions to messages that this node publishes. They expire after 30 seconds
  # unless renewed. `rows` means that the receiver implements `deliverRow`.

  interface Receiver {
    deliver @0 (batch :Data, signature :Data) -> ();
    # Deliver a `Batch` with its publisher's signature.

    deliverRow @1 (topic :Text, stream :UInt64, first :UInt64, sizes :List(UInt32), contents :Data) -> ();
    # Deliver the fields of a `Batch`. The authenticated connection identifies the publisher, because each
    # receiver is given to only one node. The response may be delayed and sent with that of a later call.
  }

  struct Batch {
    topic @0 :Text;
    stream @1 :UInt64;
    # A random id, chosen by the publishing node when it joined the topic.
    first @2 :UInt64;
    # The first message's sequence number in the stream. A gap before it means that messages were lost.
    sizes @3 :List(UInt32);
    # The size of each message in bytes. Empty if the batch only reports a loss.
    contents @4 :Data;
    # The concatenated messages.
  }
}
