@0xbbe22aa2756d2943;
# The capability store: capabilities registered by name.
#
# Wire-compatible with capstore.capnp of the Go middleware Wetware: the file id, names, ordinals and semantics
# are the same. Additions come last in each interface.

interface CapStore {
  # A node's registry of named capabilities. A name is 1 to 255 bytes of text. Nodes implement
  # `VersionedStore`.

  set @0 (id :Text, cap :Capability) -> (version :UInt64);
  # Store a capability, replacing any entry with the same name.

  get @1 (id :Text) -> (cap :Capability, version :UInt64);
  # Fails if the entry does not exist, or with `disconnected` if it is lost.
}

interface VersionedStore extends(CapStore) {
  # Each change increments the store's revision. An entry's version is the revision at which it was last set.
  # An entry is lost once its provider has ended or is unreachable. A lost entry cannot be read, and is
  # evicted if its account reaches its quota.

  delete @0 (id :Text, version :UInt64) -> (deleted :Bool);
  # Delete an entry if it has this version, or unconditionally if `version` is 0.

  list @1 (prefix :Text, after :Text, limit :UInt32) -> (entries :List(Entry), more :Bool, revision :UInt64);
  # List the entries whose names start with `prefix` and sort after `after`, by name: at most `limit`, up to
  # 1000. Use `watch` to get the changes made since the first page.

  compareAndSet @2 (id :Text, cap :Capability, version :UInt64) -> (done :Bool, version :UInt64);
  # Like `set`, but only if the entry has this version; 0 matches a missing or lost entry. Returns the current
  # version.

  watch @3 (prefix :Text, since :UInt64) -> (changes :List(Entry), revision :UInt64, relist :Bool);
  # Wait for changes after a revision returned by `list` or `watch`. Returns the latest state of each changed
  # entry, oldest first. If `relist` is true, the node no longer has the deletions since that revision.

  namespace @4 (name :Text) -> (store :VersionedStore);
  # Return a view restricted to the names that start with `name` and a slash, with that prefix removed.

  readOnly @5 () -> (store :VersionedStore);
  # Return a view that allows only `get`, `list` and `watch`.

  writeOnly @6 () -> (store :VersionedStore);
  # Return a view that allows only `set`, `compareAndSet` and `delete`.

  struct Entry {
    id @0 :Text;
    version @1 :UInt64;
    state @2 :State;
  }

  enum State {
    live @0;
    lost @1;
    deleted @2;
  }
}
