@0xd0a7c1b95e6f2c43;
# The interface that a program exposes to the user who runs it.

using Questions = import "questions.capnp";

interface Program {
  questions @0 () -> (questions :Questions.Questions);
  # Return the approval requests addressed to this user.

  leashes @1 () -> (leashes :Leashes);
}

interface Leashes {
  # The leashes that the program has issued. A leash is a revocable proxy that enforces a call policy.

  list @0 () -> (leashes :List(Leash));
  # List the visible leashes, oldest first.

  revoke @1 (id :Text) -> ();
  # Revoke one leash, or all of them if `id` is empty. Any holder of this capability may do so.
}

struct Leash {
  id @0 :Text;
  by @1 :Text;
  # A description of the program that issued the leash.
  name @2 :Text;
  # The name of the wrapped capability.
  calls @3 :List(Text);
  # Descriptions of the most recent calls, oldest first.
  count @4 :UInt64;
  # The total number of calls.
  revoked @5 :Bool;
}
