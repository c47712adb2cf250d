@0xc7b06ea1f2b0a3d9;
# Pending requests for a person's input or approval.

interface Questions {
  # The requests addressed to one account. The holder can answer on its behalf, so programs never receive
  # this.

  list @0 (after :UInt64) -> (questions :List(Question), version :UInt64, silent :List(Text));
  # List the pending requests, oldest first. If `after` is the `version` of the previous response, wait up to
  # 30 seconds for a change. `silent` lists the sources that could not be queried, with the reasons.

  answer @1 (id :Text, content :Data) -> (known :Bool);
  # Answer a request with plain data (see `host_object.capnp`). `known` is false if the request is no longer
  # pending or is addressed to another account.
}

interface Asking {
  # Reports to a node whether a call from one of its processes is awaiting approval. That time does not count
  # towards limits.

  changed @0 (asked :Bool) -> (asked :Bool);
  # Wait until the state differs from `asked`, and return the new state.
}

struct Question {
  id @0 :Text;
  to @1 :Text;
  # The recipient: an account's name or peer id, or empty for the user who runs the program.
  by @2 :Text;
  # A description of the requester.
  what @3 :Text;
  # The text of the request, or the name of the method to be called with `arguments`.
  arguments @4 :Data;
  # Plain data: a list of positional arguments and a mapping of keyword arguments.
  since @5 :Float64;
  # The creation time, in seconds since the epoch.
  approval @6 :Bool;
  # True if the answer is a decision: a boolean, or a mapping of `approved` and `reason`.
}
