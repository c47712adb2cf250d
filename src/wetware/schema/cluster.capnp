@0xfcf6ac08e448a6ac;
# Cluster membership.
#
# Wire-compatible with cluster.capnp of the Go middleware Wetware: the file id, names, ordinals and semantics
# are the same.

interface Signer {
  sign @0 (challenge :Data) -> (signed :Data, sendsDialKey :Bool, release :Text);
  # Set `sendsDialKey`. Otherwise a node of 0.5.0 counts every `dialPeer` on this connection as yours, even one
  # that you forward for a program. `release` is the client's version of wetware, such as "0.6"; empty before that.
}

struct Heartbeat {
  # The record that each node publishes periodically.

  ttl @0 :UInt32;
  # Milliseconds until the heartbeat expires.
  server @1 :UInt64;
  # A random number, chosen each time the node starts.
  host @2 :Text;
  meta @3 :List(Text);
  # "key=value", split at the first "=".

  epoch @4 :UInt64;
  # The boot epoch, which increases each time the node with this key starts.
  seq @5 :UInt64;
  # The sequence number within an epoch.
  lag @6 :UInt8;
  # How overloaded the node reports itself to be. Peers multiply their timeouts for it by 1 + lag.
  reach @7 :UInt8;
  # Whether other nodes can dial this one. 0: not reported, 1: not known yet, 2: yes, 3: no.
  relays @8 :List(Data);
  # The peer ids of up to two members through which the node can be reached.
}

interface View {
  # One node's routing table. Each call sees a consistent state.
  #
  # From revision 5 on, it lists only the node itself and the members to which its policy grants `peering`.

  lookup @0 (selector :Selector, constraints :List(Constraint)) -> (result :MaybeRecord);
  iter @1 (handler :Handler, selector :Selector, constraints :List(Constraint)) -> (restrictsNodes :Bool);
  # The result is the current value of `Session.local.restrictsNodes`.
  reverse @2 () -> (view :View);
  # Return a view in descending order.
  snapshot @3 () -> (view :View);
  # Return an immutable view of the table's current state.
  unaccepted @4 () -> (view :View);
  # Return a view of the members that the policy does not accept as nodes. Never send work to them.

  interface Handler {
    recv @0 (record :Record) -> stream;
  }

  struct Selector {
    union {
      all @0 :Void;
      match @1 :Index;
      from @2 :Index;
    }
  }

  struct Constraint {
    union {
      limit @0 :UInt64;
      to @1 :Index;
    }
  }

  struct Index {
    prefix @0 :Bool;
    union {
      peer @1 :Text;
      server @2 :Data;
      host @3 :Text;
      meta @4 :Text;
    }
  }

  struct Record {
    peer @0 :Text;
    server @1 :UInt64;
    seq @2 :UInt64;
    heartbeat @3 :Heartbeat;
  }

  struct MaybeRecord {
    union {
      nothing @0 :Void;
      just @1 :Record;
    }
  }
}

struct Challenge {
  # The data that an account signs to log in. It is bound to the secure channel and to both endpoints.

  nonce @0 :Data;
  # 16 random bytes, used for this login only.
  server @1 :Data;
  # The peer id of the node that issues the challenge.
  client @2 :Data;
  # The peer id at the other end of the channel.
  serverKey @3 :Data;
  # The SHA-256 hash of the public key (as SubjectPublicKeyInfo) that authenticated the node's end of the
  # channel.
  clientKey @4 :Data;
  # The corresponding hash for the client's end.
}

struct Obituary {
  # An observer's statement that it has not heard from a node since this heartbeat.

  peer @0 :Data;
  epoch @1 :UInt64;
  seq @2 :UInt64;
}

struct Gossip {
  # A membership message between nodes.

  sender @0 :Data;
  # The peer id of the sending node.

  union {
    news @1 :News;
    probe @2 :Probe;
    digest @3 :Digest;
    known @4 :Known;
  }

  struct News {
    beats @0 :List(Beat);
    obituaries @1 :List(Data);
    # Signed envelopes, each containing an `Obituary`.
    spread @2 :Bool;
    # Whether the receiver should forward the items that are new to it.
  }

  struct Beat {
    signed @0 :Data;
    # The signed envelope of a `Heartbeat`.
    age @1 :UInt32;
    # The sender's estimate of the heartbeat's age, in milliseconds.
  }

  struct Probe {
    # Requests a heartbeat of `peer` that is newer than `epoch` and `seq`, on behalf of `origin`.

    peer @0 :Data;
    epoch @1 :UInt64;
    seq @2 :UInt64;
    origin @3 :Data;
  }

  struct Digest {
    buckets @0 :List(UInt64);
    # For each bucket of the key space, a hash of its members (peer and epoch).
  }

  struct Known {
    # The members of the buckets in which two digests differ.

    buckets @0 :List(UInt16);
    members @1 :List(Member);
    reply @2 :Bool;
    # True if this is a reply to another `Known`, and so needs no reply itself.
  }

  struct Member {
    peer @0 :Data;
    epoch @1 :UInt64;
  }
}
