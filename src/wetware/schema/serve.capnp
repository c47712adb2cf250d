@0xe1d5a3c07b9f4e62;
# Addresses on a node at which programs serve HTTP requests.

using Tcp = import "tcp.capnp";

struct Serving {
  # The configuration of a web application.

  address @0 :Text;
  # `HOST:PORT`. Port 0 selects a free port.

  app @1 :Text = "app";
  # The ASGI application: `NAME` in the program's main module, or `MODULE:NAME`.

  processes @2 :UInt32 = 1;
  # The number of worker processes.

  fresh @3 :Bool;
  # Whether each request is handled by a new process.

  certificate @4 :Data;
  # Enables HTTPS. The certificate and the key are in PEM format.

  key @5 :Data;

  body @6 :UInt64 = 67108864;
  # The maximum size of a request body, in bytes.

  connections @7 :UInt32 = 1000;
  # The maximum number of concurrent connections.

  answer @8 :Float64 = 60;
  # The timeout for the start of a response, in seconds.

  idle @9 :Float64 = 30;
  # The timeout for a client that neither sends nor reads, in seconds.
}

interface Addresses {
  # Gives access to only the granted addresses of a node.

  reserve @0 (how :Serving) -> (site :Site);
  # Reserve an address. A process that is spawned with the site as its `serve` capability becomes the leader
  # of the site's workers. An unused address is freed when the site is released.
}

interface Site {
  # One address, for one program.

  url @0 () -> (url :Text);

  ready @1 () -> ();
  # Returns once the application has started.

  drain @2 (seconds :Float64 = 10) -> ();
  # Stop accepting requests, wait up to `seconds` for those in progress, and end the program.

  connect @3 () -> (connection :Tcp.Connection);
  # Open a connection to the site, for callers that cannot reach its address.
}
