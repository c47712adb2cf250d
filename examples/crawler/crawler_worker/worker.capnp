@0xd1c5a3f07be94e26;
# The interfaces that a crawler worker provides to the holder of its process and to other workers.

using Raft = import "/wetware/schema/raft.capnp".Raft;

interface Worker {
  peer @0 (number :UInt32) -> (peer :Peer);
  # Return the capability to give to the worker with this number.

  meet @1 (number :UInt32, peer :Peer) -> ();
  # Set the capability through which another worker is reached.

  progress @2 () -> (known :UInt32, left :UInt32, workers :List(Progress));
  # Return the numbers of known and pending pages, and how many each worker has fetched.

  struct Progress {
    number @0 :UInt32;
    place @1 :Text;
    fetched @2 :UInt32;
    lost @3 :Bool;
  }
}

interface Peer {
  raft @0 () -> (raft :Raft);
  # Return this worker's Raft member. It accepts messages from one specific worker only.

  finished @1 () -> ();
  # Returns when this worker knows that the crawl is complete. A pending call detects the worker's death
  # immediately.

  keep @2 (begun :UInt32, report :Data) -> ();
  # Store the caller's results, to be reported if it dies. It has started `begun` reports, and all but the
  # last are committed.
}
