@0xd5f1c3a08e6b4927;
# The cluster's key-value store, with versions, transactions, watches and leases.
#
# A key is 1 to 1,024 bytes of text. Each change increments the store's revision. An item's version is the
# revision of its last write.

using Raft = import "raft.capnp";

interface Store {
  get @0 (keys :List(Text)) -> (items :List(Item), revision :UInt64);
  # Return the items for the keys that exist. The read is linearizable.

  list @1 (prefix :Text, after :Text, limit :UInt32, since :UInt64, keysOnly :Bool)
      -> (items :List(Item), more :Bool, revision :UInt64);
  # List the items whose keys start with `prefix` and sort after `after`, by key: at most `limit`, up to 1000.
  # `more` is true if another page follows. Use `watch` to get the changes made since the first page.
  # Items with a version up to `since` are omitted. With `keysOnly`, values may be empty.

  commit @2 (transaction :Transaction) -> (done :Bool, revision :UInt64, found :List(Item));
  # Apply a transaction atomically. If an expected version does not match, nothing is written, and `found`
  # contains the expected keys that exist. `revision` is the version of the written items.

  watch @3 (prefix :Text, since :UInt64, keysOnly :Bool, only :List(Text))
      -> (events :List(Event), revision :UInt64, compacted :Bool);
  # Wait for changes after revision `since` to keys that start with `prefix`, and return them oldest first.
  # Pass the returned `revision` to the next call. If `compacted` is true, some changes are no longer
  # available: list the items again. With `keysOnly`, values may be empty. A node can name in `only` the
  # continuations of `prefix` that it needs.

  lease @4 (seconds :Float64) -> (lease :Lease, number :UInt64);
  # Create a lease. When it ends, the keys that were last written with it are deleted. It ends when it is
  # released, or after its holder has been unreachable for `seconds`. Lease numbers increase monotonically.

  narrow @5 (prefix :Text, readOnly :Bool) -> (store :Store);
  # Return a view restricted to the keys that start with `prefix`, with that prefix removed.

  recover @6 () -> (store :Text);
  # Recover from a permanent loss of quorum: the responding node creates a new store from its replica. The
  # latest writes may be lost. Returning nodes of the old store switch to the new one. Requires full access to
  # the store.

  status @7 () -> (store :Text, nodes :List(Replica), problems :List(Text));
  # Return the members of the embedded store, and problems that need an operator. Needs no quorum. Requires
  # access to the whole store.

  removeMember @8 (member :UInt64) -> ();
  # Remove a member from the Raft group, unless the group would lose its quorum. Requires write access to the
  # whole store.

  remake @9 (origin :Text, prefix :Text, readOnly :Bool) -> (store :Store);
  # Like `narrow`, if this is a session's store, and `origin` is the `Session.storeOrigin` of one in the same
  # cluster, with the same account, keys and rights. Otherwise `store` is null. `origin` may list further
  # nodes. The store ends if one of its nodes revokes the account.

  measure @10 (prefix :Text) -> (keys :UInt64, size :UInt64);
  # Count the keys that start with `prefix`, and add up their bytes with their values. Only for nodes.
}

interface Lease {
  end @0 ();
  # Revoke the lease immediately.

  check @1 (key :Text, exact :Bool) -> (held :Bool);
  # Return whether the lease lasts, with `key` attached to it if that is given. The key is named as in the
  # store that has granted the lease. Fails if the node cannot reach the store. Unless `exact` is set, the
  # node answers from what it knew about a second ago, so a holder can ask regularly.
}

struct Item {
  key     @0 :Text;
  value   @1 :Data;
  version @2 :UInt64;
  created @3 :UInt64;
  # The revision at which the key was created.
  lease   @4 :UInt64;
  # The lease that the key is attached to, or 0 for none.
}

struct Event {
  key     @0 :Text;
  version @1 :UInt64;
  union {
    put     @2 :Data;
    deleted @3 :Void;
  }
}

struct Transaction {
  expected @0 :List(Expected);
  puts     @1 :List(Put);
  deletes  @2 :List(Text);
  lease    @3 :UInt64;
  # The lease to attach the written keys to, or 0 for none.
  blobs    @4 :List(Data);
  # The CIDs of the blobs that the written values reference. They are replicated before the commit returns,
  # and retained as long as one of the values exists.

  struct Expected {
    key     @0 :Text;
    version @1 :UInt64;
    # 0 means that the key must not exist.
  }

  struct Put {
    key   @0 :Text;
    value @1 :Data;
  }
}

interface Member {
  # The interface through which the nodes of a cluster replicate the key-value store.

  copy @0 () -> (store :Text, member :UInt64, empty :Bool, replaced :List(Text), seedProblem :Text);
  # Describe this node's replica: the store's id, its Raft member id, whether it has never been written to,
  # and the stores that it replaced. `seedProblem` is set while it waits for seeds that may have a store.

  store @1 () -> (store :Store);
  # Return the store as served by this node. Creates one if the cluster has none.

  raft @2 (store :Text, member :UInt64) -> (raft :Raft.Raft);
  # Return the local Raft member, for use by the peer with id `member`, or by a client that only reads and
  # writes if that is 0. Fails if this node has a different store, or none.

  join @3 (store :Text) -> (member :UInt64);
  # Join a store with an empty log, and return the new member id. An existing replica of the same store is set
  # aside. Fails if this node has a different store that is not empty.

  alive @4 (start :UInt64) -> ();
  # Returns when the node stops, or immediately if `start` does not identify its current run.

  named @5 (number :UInt64, forCall :Bool) -> (capability :Capability);
  # Return a local capability that is registered under a cluster-wide name, given the number in the name's
  # record. Fails if it is no longer registered, or with `disconnected` if its provider is gone. With
  # `forCall`, the node proxies the capability, so that it can let the calls finish before it stops.

  keep @6 (cid :Data, owner :Text, session :Bool, until :Int64, shared :Bool, limited :Bool, now :Int64) -> ();
  # Fetch a blob, and retain it as long as the store references it. `owner`: the account that holds it.
  # `shared`: other accounts can read it. `limited`: reject it if the owner would exceed its quota on this
  # node. `now`: the caller's time, or 0 to use this node's.
  # `session`: retain it as a saved session, until `forget` or the time `until` (seconds since the epoch; 0
  # for no expiry).

  forget @7 (cid :Data, owner :Text) -> ();
  # Delete a saved session stored by `keep`, or release the owner's hold on a blob that the store no longer
  # references. Has no effect if neither exists.

  backups @8 () -> (backups :Capability);
  # `backup.capnp:Backups`, for a node that has no replica of its own.

  compare @9 (store :Text, member :UInt64, peer :Text, history :Data) -> (history :Data, accepted :Bool);
  # Exchange histories (`kv/core/history.py`). The caller sends Raft messages only if it is accepted.

  report @10 () -> (revision :UInt64, keys :UInt64, bytes :UInt64, problems :List(Text),
                    passedOver :List(Text));
  # The state of this node's replica. A leader lists the nodes that network faults keep from voting.

  remove @11 (member :UInt64) -> ();
  # Ask this node's replica to remove a member from its Raft group.

  withdraw @12 (cid :Data, owner :Text) -> ();
  # The value for which `keep` stored a saved session will not be written.

  dial @13 (peer :Text) -> (problem :Text);
  # Test whether this node can open a direct connection to another member. `problem` is empty if it can.

  revoked @14 (peer :Text, account :Data, reason :Text) -> ();
  # The node `peer` has revoked an account. End the stores that were remade with that node in their `origin`.
}

struct Replica {
  peer      @0 :Text;
  name      @1 :Text;
  member    @2 :UInt64;
  role      @3 :Text;
  # "leader", "voter", "learner", "spare" or "not admitted".
  reachable @4 :Bool;
  lag       @5 :UInt64;
  # Committed log entries that it has not applied.
  revision  @6 :UInt64;
  keys      @7 :UInt64;
  bytes     @8 :UInt64;
  problems  @9 :List(Text);
  vote      @10 :Text;
  # "yes" or "no" if the operator has decided whether the node may vote; else "undialable", or empty.
}
