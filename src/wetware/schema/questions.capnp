@0xc7b06ea1f2b0a3d9;
# Open questions to people, as an account sees and answers them.

interface Questions {
  # The questions that ask one account. Whoever holds this can answer in its name: it is handed to no program.

  list @0 (after :UInt64) -> (questions :List(Question), version :UInt64, silent :List(Text));
  # The open ones, oldest first. With the `version` of the last answer, this one comes once something has changed, or after
  # half a minute. `silent`: what could not be asked for its questions, and why.

  answer @1 (id :Text, content :Data) -> (known :Bool);
  # Answer one: plain data, as of `host_object.capnp`. `known` is false where it is not open any more, or asks somebody else.
}

interface Asking {
  # Tells a node whether somebody is asked about a call of a process that it runs: that time counts towards no limit.

  changed @0 (asked :Bool) -> (asked :Bool);
  # Answers once it is not as `asked` any more.
}

struct Question {
  id @0 :Text;
  to @1 :Text;
  # Who is asked: the name of an account, or its peer id; empty for the user whose program asks.
  by @2 :Text;
  # Who asks, in words.
  what @3 :Text;
  # A text; or the name of a method that is to be called with the arguments.
  arguments @4 :Data;
  # Plain data: a list of the positional ones, and a mapping of those with names.
  since @5 :Float64;
  # Seconds since 1970.
  approval @6 :Bool;
  # True if the answer is a decision: a boolean, or a mapping of `approved` and `reason`.
}
