@0xd3c5f0a4b1e27a91;
# The interfaces between the supervisor and its workers.

interface Worker {
  # Provided by each worker.

  count @0 (below :UInt32) -> (primes :UInt32);
  # Count the primes less than `below`.
}

interface Journal {
  # Provided by the supervisor, to its workers only.

  note @0 (text :Text) -> ();
}
