@0xe3a9c5d17b42f860;
# An account's secrets, which its jobs, services and functions request by name.

interface Secrets {
  # No method returns a secret's value.

  set @0 (name :Text, value :Text) -> ();
  # Store a secret, replacing any with the same name.

  list @1 () -> (names :List(Text), revisions :List(UInt64));
  # For each name, the key-value store's revision at which the secret got its value.

  remove @2 (name :Text) -> ();
  # Delete a secret. Unknown names are ignored.
}
