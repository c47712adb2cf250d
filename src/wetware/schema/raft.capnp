@0x8dcfa60b52844164;
# Raft consensus over capabilities. Methods 0 to 6 and `Item` are wire-compatible with the original interface;
# additions follow them.
#
# The holder of a `Raft` can change the group's membership. Use `client` for programs that should only read
# and write.

interface Raft {
  add @0 (node :Raft) -> (nodes :List(Raft), error :Text);
  # Add `node`, which must have started empty, as a learner and then promote it to a voter. Returns all other
  # members once the change is in effect. Idempotent. `error` is always empty, because failures raise
  # exceptions.

  remove @1 (node :Raft) -> (error :Text);
  # Remove `node` from the group. Use `removeId` for an unreachable member.

  send @2 (msg :Data, takesAnswer :Bool) -> (error :Text, answer :Data);
  # Deliver a peer's Raft messages, in this project's encoding. If `takesAnswer` is set, `answer` may carry
  # messages for that peer, in the same encoding.

  put @3 (item :Item) -> (error :Text, result :Data);
  # Propose an item to the replicated state machine. Returns once it is committed and applied on this member.
  # After a `disconnected` exception the outcome is unknown; any other exception means that the item was not
  # committed.

  items @4 () -> (objects :List(Item));
  # List the state machine's items. The read is linearizable.

  members @5 () -> (members :List(Raft), ids :List(UInt64), learners :List(UInt64));
  # List all members, including this one. `ids` is parallel to `members`; `learners` are the non-voting
  # members.

  id @6 () -> (id :UInt64);

  get @7 (key :Data) -> (found :Bool, value :Data);
  # Read a key from the state machine. The read is linearizable.

  openSession @8 () -> (session :UInt64);
  # Register a client session in the log, for use with `putSession`.

  putSession @9 (session :UInt64, sequence :UInt64, acknowledged :UInt64, item :Item) -> (outcome :Outcome, result :Data);
  # Like `put`, but applied only once per session and sequence number, even if it is retried on other members.
  # The client promises not to retry sequence numbers up to `acknowledged`.

  closeSession @10 (session :UInt64) -> ();

  removeId @11 (id :UInt64) -> ();
  # Like `remove`, for a member that may be dead.

  transfer @12 (to :UInt64) -> (leader :UInt64);
  # Transfer leadership to a voter, or to the most up-to-date one if `to` is 0. Returns the resulting leader.

  status @13 () -> (status :Status);

  snapshot @14 (head :Data) -> (sink :SnapshotSink);
  # Start receiving a snapshot from the leader.

  client @15 () -> (client :Raft);
  # Return a view of this member that can write, read and inspect, but cannot change the membership or send
  # Raft messages.

  stopped @16 () -> ();
  # Returns when the member stops. A pending call lets the caller detect that immediately.

  change @17 (id :UInt64, node :Raft, goal :Goal, timeoutMs :UInt32) -> (led :Bool);
  # Forward a membership change to the leader. Returns once it is in effect. If `led` is false, this member is
  # not the leader and nothing was changed.
}

struct Item {
  key   @0 :Data;
  value @1 :Data;
}

enum Outcome {
  done @0;
  # Executed by this or an earlier attempt. `result` is the state machine's result.
  failed @1;
  # Executed by this or an earlier attempt, and rejected by the state machine. `result` is the reason, in
  # UTF-8.
  expired @2;
  # Not executed, because the session is unknown or expired. An earlier attempt may have been executed.
  stale @3;
  # Not executed again, because the sequence number was already acknowledged.
  refused @4;
  # Not executed, because the session has too many unacknowledged results. The request may be retried.
}

enum Goal { voter @0; learner @1; gone @2; }

enum Role { follower @0; candidate @1; leader @2; preCandidate @3; }

struct Status {
  id            @0 :UInt64;
  role          @1 :Role;
  term          @2 :UInt64;
  leader        @3 :UInt64;
  # 0 if no leader is known.
  committed     @4 :UInt64;
  applied       @5 :UInt64;
  lastIndex     @6 :UInt64;
  firstIndex    @7 :UInt64;
  snapshotIndex @8 :UInt64;
  voters        @9 :List(UInt64);
  learners      @10 :List(UInt64);
  sessions      @11 :UInt32;
}

interface SnapshotSink {
  write @0 (data :Data) -> stream;
  # Append the next chunk.
  done @1 () -> ();
  # Finish the transfer. Returns once the snapshot has been verified and accepted.
}
