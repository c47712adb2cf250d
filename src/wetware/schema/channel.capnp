@0x872a451f9aa74ebf;
# Channels deliver values in order from senders to receivers. Each value goes to one receiver.
#
# Wire-compatible with channel.capnp of the Go middleware Wetware: the file id, names, ordinals and semantics
# are the same. Additions come last in each interface.

interface Closer {
  close @0 ();
  # Reject further sends. Buffered values can still be received. Fails if the channel is already closed.
}

interface Sender(T) {
  send @0 (value :T) -> ();
  # Returns when the value is buffered or, on an unbuffered channel, when a receiver has it. Fails if the
  # channel is closed, or with `disconnected` if no receivers remain.
}

interface Recver(T) {
  recv @0 () -> (value :T);
  # Receive the next value, at most once: it counts as delivered when the response is sent, so a connection
  # failure can lose it. Fails if the channel is closed and empty, or with `disconnected` if no senders
  # remain.

  take @1 () -> (value :T, open :Bool, delivery :Delivery);
  # Receive the next value, subject to acknowledgement. The value is requeued at its original position if
  # `delivery` is released or disconnected before `accept`. `open` is false if the channel is closed and
  # empty.
}

interface SendCloser(T) extends(Sender(T), Closer) {
  newSender @0 () -> (sender :Sender(T));
  newCloser @1 () -> (closer :Closer);
}

interface Chan(T) extends(SendCloser(T), Recver(T)) {
  newSendCloser @0 () -> (sendCloser :SendCloser(T));
  newRecver @1 () -> (recver :Recver(T));
}

interface Delivery {
  accept @0 () -> ();
  # Acknowledge the value, which removes it from the channel permanently.

  reject @1 () -> ();
  # Requeue the value immediately. Releasing this capability has the same effect.
}

interface Selectable {
  # Implemented by every handle that sends or receives. No interface extends this one, because Go's generated
  # code does not allow a method to be inherited twice.

  select @0 (cases :List(Case), poll :Bool)
      -> (index :UInt32, value :AnyPointer, open :Bool, delivery :Delivery, none :Bool);
  # Wait until a case is ready, and perform exactly one. If several are ready, any may be chosen. Fails with
  # `unimplemented` unless all channels are on the same host as this one. A receive case returns the same
  # results as `take`. With `poll`, the call does not wait, and sets `none` if no case is ready.

  struct Case {
    channel :union {
      # A handle that permits the operation.
      receive @0 :Capability;
      send @1 :Capability;
    }
    value @2 :AnyPointer;
    # The value to send.
  }
}

interface Channels {
  # Creates channels.

  make @0 (capacity :UInt32) -> (channel :Chan);
  # Create a channel that buffers `capacity` values. With 0, a sender waits for a receiver. The channel exists
  # until its last handle is released.
}

interface Receivable {
  # Implemented by every handle that receives. As with `Selectable`, no interface extends it.

  receiving @0 () -> (receiving :Receiving);
  # Start receiving many values. Equivalent to repeated `Recver.take` calls, but needs fewer messages.
}

interface Receiving {
  # One receiver's access to a channel. Values that it has neither accepted nor rejected are requeued when
  # this capability is released or disconnected.

  next @0 (number :UInt64, accepted :List(UInt64)) -> (value :AnyPointer, open :Bool);
  # Acknowledge the values in `accepted`, and receive the next one under a `number` that the caller chooses.
  # `open` is false if the channel is closed and empty. A caller that cancels this call must then reject the
  # number.

  settle @1 (accepted :List(UInt64), rejected :List(UInt64)) -> ();
  # Accept and reject values without receiving another. Unknown or already settled numbers are ignored.
}
