@0xd3a1f5c27be94c61;
# Durable actors: objects whose state the key-value store keeps by class and key.
#
# Programs do not get these interfaces. They hold a key or a class as a `HostObject`.

struct Reply {
  # The outcome of a method. The fields are those of `HostObject.call`.

  result @0 :Data;
  raised @1 :Text;
  message @2 :Text;
  traceback @3 :Text;
}

struct Request {
  # One attempt at a call. `wetware/durable_actors/core/turn.py` describes the fields.

  name @0 :Text;
  key @1 :Text;
  method @2 :Text;
  arguments @3 :Data;
  id @4 :Text;
  stamp @5 :UInt64;
  attempt @6 :UInt64;
  isRepeated @7 :Bool;
  hasKey @8 :Bool;
  isDetailed @9 :Bool;
}

struct Origin {
  # The job, function, message or turn that has made a call. Only nodes can state it.

  claim @0 :Text;
  claimVersion @1 :UInt64;
  run @2 :Text;
  epoch @3 :UInt64;
  depth @4 :UInt8;
  holders @5 :List(Text);
  timeout @6 :Float64;
  links @7 :List(Link);
  staleAfter @8 :UInt64;
  mustBeKnown @9 :Bool;
  keepsError @10 :Bool;

  struct Link {
    record @0 :Text;
    change @1 :Data;
    run @2 :Text;
    epoch @3 :UInt64;
  }
}

struct Response {
  status @0 :UInt8;
  # A `Status` of `turn.py`.
  reply @1 :Reply;
  reason @2 :Text;
  time @3 :UInt64;
  receipts @4 :Text;
  # Separated by spaces.
  effect @5 :UInt8;
  # An `Effect` of `turn.py`.
}

interface Actors {
  # The durable actors of one account. A class's code is a service, so it is deployed through `jobs`.

  call @0 (request :Request) -> (response :Response);

  events @1 (name :Text, key :Text, after :Int64, wait :Bool) -> (first :UInt64, values :List(Data));
  # Return consecutive events after a number, or from the oldest if `after` is negative. `first` is the number
  # of the first one, or of the next one if there is none. With `wait`, the list is rarely empty.

  create @2 (name :Text) -> ();
  # Prepare the store for a class's keys. Idempotent.

  purge @3 (name :Text) -> ();
  # Delete a class's keys, events and incoming messages. Idempotent.

  names @4 () -> (names :List(Text));
  # List the classes that were created and not purged.

  keys @5 (name :Text, after :Text, prefix :Text, limit :UInt32) -> (keys :List(Key), next :Text);
  # Return one page. `next` is the `after` of the following page, or empty at the end. A `limit` of 0 is the largest.

  messages @6 (name :Text, after :Text) -> (messages :List(Message), next :Text);
  # Return one page of the pending and failed messages to a class.

  settle @7 (name :Text, id :Text, retry :Bool, run :Text) -> (found :Bool);
  # Retry a message whose method has failed, or else delete it. If `run` is given, it must be the message's.

  report @8 (account :Text, name :Text, key :Text) -> (json :Text);
  # This node's numbers for each class (`wetware/durable_actors/node/reports.py`), or details of the one with
  # this name. An operator who has logged in directly sees all accounts, or the given one. Others see their own.
  # With a key, the details are that key's messages.

  release @9 (receipts :Text) -> ();
  # Delete the `Response.receipts` of calls that the caller will not repeat. Idempotent.

  restart @10 (name :Text, id :Text) -> (found :Bool);
  # Retry a message as `settle` does, but give its calls new ids.

  of @11 (account :Text) -> (actors :Actors);
  # Return the actors of the caller's account or, for an operator who has logged in directly, of any account.
  # Nodes without this method ignore the parameters `prefix`, `limit`, `run`, and the `key` of `report`.

  struct Key {
    key @0 :Text;
    stateBytes @1 :UInt64;
    events @2 :UInt64;
  }

  struct Message {
    id @0 :Text;
    key @1 :Text;
    method @2 :Text;
    sender @3 :Text;
    label @4 :Text;
    due @5 :Float64;
    attempts @6 :UInt32;
    error @7 :Text;
    hasFailed @8 :Bool;
    isFailing @9 :Bool;
    arguments @10 :Text;
    # For a person to read.
    run @11 :Text;
    # Distinguishes it from other messages that its id has had, or will have.
    isAlarm @12 :Bool;
  }
}

interface ActorHost {
  # What a node offers to other nodes, for one account.

  call @0 (request :Request, origin :Origin) -> (response :Response);
  # Run a call if this node owns its key. It is not forwarded again.
}

interface Rows {
  # The stored rows of one run of a method, as they were at its start. Keys are encoded, and values never empty.

  get @0 (key :Text) -> (value :Data);

  scan @1 (prefix :Text, after :Text, limit :UInt32, reverse :Bool)
    -> (keys :List(Text), values :List(Data), next :Text);
  # Return one page, in any order. `next` is the `after` of the following page, or empty at the end.
}

interface Turns {
  # What a process of a class offers to its node. It has no state between two calls.

  run @0 (key :Text, state :Data, lastEvent :UInt64, method :Text, arguments :Data, idempotencyKey :Text,
          hasKey :Bool, isReadOnly :Bool, isDetailed :Bool, isMessage :Bool, storesNames :Bool,
          hasRows :Bool, rows :Rows)
    -> (reply :Reply, state :Data, isDeleted :Bool, keptEvents :Int64 = -1, events :List(Data),
        messages :List(Outgoing), cancelled :List(Text), isAsLoaded :Bool, isSpent :Bool,
        rowKeys :List(Text), rowValues :List(Data));
  # Call a method on the object with this state. An empty state is a new key's, or in the results, an unchanged
  # one. `keptEvents` is negative unless the log is to be trimmed. With `isAsLoaded`, the method has left the
  # state alone, which only has new attributes from the constructor, or was migrated. Without `storesNames`, the
  # new state must be readable for nodes of 0.5.0. With `isSpent`, the process must not get another turn.
  # `rows` is null without `hasRows`. An empty one of the `rowValues` deletes its row.

  struct Outgoing {
    grant @0 :Text;
    # The name of the capability that reaches the receiver.
    key @1 :Text;
    # Empty if that capability is a single key.
    method @2 :Text;
    arguments @3 :Data;
    delay @4 :Float64;
    label @5 :Text;
  }
}
