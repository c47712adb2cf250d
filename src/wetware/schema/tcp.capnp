@0xcf76814528eb8389;
# Byte streams and outbound TCP connections.

interface ByteSource {
  # A byte stream that the reader pulls from, which provides backpressure.

  pull @0 (limit :UInt32 = 65536) -> (content :Data);
  # Read 1 to `limit` bytes, or none at the end of the stream. Concurrent calls are answered in order.
}

interface Connection extends(ByteSource) {
  # A TCP connection. It is closed when its last reference is released.

  write @0 (content :Data) -> stream;
  # Write at most 1 MiB.

  end @1 () -> ();
  # Flush and close the writing side, so that the peer reads end-of-file. Reading remains possible.
}

interface Dialer {
  # Connects to the granted hosts and ports only.

  connect @0 (host :Text, port :UInt16) -> (connection :Connection);
  # If `host` is empty and exactly one address was granted, connect to that address.

  narrowed @1 (hosts :List(Text)) -> (dialer :Dialer, revoker :Revoker);
  # Return a revocable dialer that is restricted to these addresses, each given as `HOST:PORT` as in a grant.
}

interface Revoker {
  revoke @0 () -> ();
  # Revoke the associated capability: further calls fail, and connections opened through it are closed.
}
