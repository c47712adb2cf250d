@0xb7d7ad26a3c0f8d1;
# The interface that a replica provides to its operator, the holder of its process.

using Raft = import "/wetware/schema/raft.capnp".Raft;

interface Replica {
  operate @0 () -> (raft :Raft);
  # Return the Raft member with full access: to read, write and change the membership.

  peer @1 (member :UInt64) -> (raft :Raft);
  # Return the capability to give to another member. It accepts Raft messages from that member only.

  meet @2 (member :UInt64, raft :Raft) -> ();
  # Set the capability through which another member is reached.
}
