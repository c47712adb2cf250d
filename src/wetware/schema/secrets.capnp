@0xe3a9c5d17b42f860;
# The secrets of an account, which its jobs, services and functions are given by name.

interface Secrets {
  # No method returns a value.

  set @0 (name :Text, value :Text) -> ();
  # Keep a secret, in place of one of the same name.

  list @1 () -> (names :List(Text));

  remove @2 (name :Text) -> ();
  # A name that has no secret is ignored.
}
