@0xd5f1c3a08e6b4927;
# The store of a cluster: keys and values with versions, transactions, watches and leases.
#
# A key is text of 1 to 1,024 bytes. Each change of the store has a revision, which counts up; an item's version is the
# revision of its last write.

using Raft = import "raft.capnp";

interface Store {
  get @0 (keys :List(Text)) -> (items :List(Item), revision :UInt64);
  # The items of those keys that exist, as of some moment during the call.

  list @1 (prefix :Text, after :Text, limit :UInt32) -> (items :List(Item), more :Bool, revision :UInt64);
  # The items whose keys begin with `prefix` and stand behind `after`, by key: at most `limit`, or 1000. Where `more` is
  # true, there are further ones; changes since the first of several answers are told by `watch`.

  commit @2 (transaction :Transaction) -> (done :Bool, revision :UInt64, found :List(Item));
  # Do all writes of a transaction, or none where a version is not as expected: `found` then has the items of the
  # expected keys that exist. `revision` is the version of what was written.

  watch @3 (prefix :Text, since :UInt64) -> (events :List(Event), revision :UInt64, compacted :Bool);
  # The changes after revision `since` of keys that begin with `prefix`, oldest first, as soon as there is one; the next
  # question is since the `revision` of the answer. `compacted`: some of them are not kept any more; read the items anew.

  lease @4 (seconds :Float64) -> (lease :Lease, number :UInt64);
  # A lease, whose end deletes the keys that were last written with it. It ends when nobody holds it any more, or where
  # its holder cannot be reached, after `seconds`. Numbers of leases grow.

  narrow @5 (prefix :Text, readOnly :Bool) -> (store :Store);
  # The keys that begin with `prefix`, by the rest of their names. Nothing else can be reached.

  recover @6 () -> (store :Text);
  # Where most nodes of the store are lost for good: have the node that answers begin a new store with what its copy has.
  # What was written last may be missing. Nodes of the old store that come back give way to the new one. For holders who
  # may do everything with the store.

  status @7 () -> (store :Text, nodes :List(Replica), problems :List(Text));
  # The members of the embedded store, and problems that need an operator. Needs no quorum. For handles of the whole store.

  removeMember @8 (member :UInt64) -> ();
  # Remove a member from the Raft group, unless that would cost the quorum. For handles that may write the whole store.
}

interface Lease {
  end @0 ();
  # End it now.
}

struct Item {
  key     @0 :Text;
  value   @1 :Data;
  version @2 :UInt64;
  created @3 :UInt64;
  # The revision at which the key began to exist.
  lease   @4 :UInt64;
  # The lease whose end deletes the key; zero: none.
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
  # The lease that the written keys end with; zero: none.
  blobs    @4 :List(Data);
  # The CIDs of blobs that the written values name. Several nodes keep them before the answer, and as long as one of the
  # values is there.

  struct Expected {
    key     @0 :Text;
    version @1 :UInt64;
    # Zero: the key does not exist.
  }

  struct Put {
    key   @0 :Text;
    value @1 :Data;
  }
}

interface Member {
  # What a node of a cluster gives to the other nodes for the store that they keep together.

  copy @0 () -> (store :Text, member :UInt64, empty :Bool, replaced :List(Text));
  # What this node has: the identity of the store, its number in the group that keeps it, whether nothing was ever
  # written, and which stores this one has replaced.

  store @1 () -> (store :Store);
  # The store as this node serves it. Founds one where the cluster has none.

  raft @2 (store :Text, member :UInt64) -> (raft :Raft.Raft);
  # The member here, for the member with that number; 0: for one that only writes and reads. Fails where this node has
  # another store, or none.

  join @3 (store :Text) -> (member :UInt64);
  # Take part in a store, with an empty log: the number of the new member. What this node had of the same store is put
  # aside; fails where it has another one with content.

  alive @4 (start :UInt64) -> ();
  # Answers when the node stops, and at once where this is not its start with that number.

  named @5 (number :UInt64) -> (capability :Capability);
  # What is kept here under a name that the whole cluster knows, by the number in the name's record in the store. Fails
  # where it is not kept any more, and as `disconnected` where its provider is gone.

  keep @6 (cid :Data, owner :Text, session :Bool, until :Int64, shared :Bool, limited :Bool) -> ();
  # Fetch a blob, and keep it for as long as the store names it. `owner`: the account that holds it.
  # `shared`: other accounts can read it. `limited`: refuse it if the owner would exceed its limit on this node.
  # `session`: keep it as a saved session, until that moment (seconds from the epoch; 0: for ever) or `forget`.

  forget @7 (cid :Data, owner :Text) -> ();
  # Remove a session that was kept so, or release the owner's hold on a blob that the store no longer names. No effect where there is none.

  backups @8 () -> (backups :Capability);
  # `backup.capnp:Backups`, for a node that has no replica of its own.

  compare @9 (store :Text, member :UInt64, peer :Text, history :Data) -> (history :Data, accepted :Bool);
  # Exchange histories (`kv/core/history.py`). The caller sends Raft messages only if it is accepted.

  report @10 () -> (revision :UInt64, keys :UInt64, bytes :UInt64, problems :List(Text));
  # The state of this node's replica.

  remove @11 (member :UInt64) -> ();
  # Have this node's replica remove a member from its group.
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
}
