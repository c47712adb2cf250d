@0xbb59054ba43c3861;
# Outbound HTTP requests.
#
# Wire-compatible with http.capnp of the crawler in the Go middleware Wetware: the file id, names, ordinals
# and semantics are the same. Additions come last in each interface and struct.

using Tcp = import "tcp.capnp";

interface Requester @0xca2cf5b44093c972 {
  # Sends requests to the granted hosts only. Any HTTP status is returned as a response. A request that is
  # denied or gets no response raises an exception.

  get @0 (url :Text) -> (response :Response);
  # Follows redirects, and returns the whole body.

  post @1 (url :Text, headers :List(Header), body :Data) -> (response :Response);

  request @2 (request :Request) -> (response :Response);
  # Send a request with any method. Bodies can be of any length.

  narrowed @3 (hosts :List(Text), methods :List(Text)) -> (requester :Requester, revoker :Tcp.Revoker);
  # Return a revocable requester that is restricted to these hosts and methods. An empty list adds no
  # restriction.

  struct Header {
    key @0 :Text;
    value @1 :Text;
    raw @2 :Data;
    # The original bytes of a value that is not valid UTF-8. `value` then contains them decoded as Latin-1.
  }

  struct Response {
    status @0 :UInt32;
    body @1 :Data;
    error @2 :Text;
    # The error message, if the request set `reports`. Otherwise errors are raised as exceptions.

    headers @3 :List(Header);
    url @4 :Text;
    # The final URL, after redirects.
    rest @5 :Tcp.ByteSource;
    # The remainder of the body; null if `body` is complete.
  }

  struct Request {
    method @0 :Text = "GET";
    url @1 :Text;
    headers @2 :List(Header);
    body @3 :Data;
    source @4 :Tcp.ByteSource;
    # A stream to read the body from, instead of `body`.
    redirects @5 :UInt16 = 10;
    # The maximum number of redirects to follow. With 0, a redirect is returned as the response.
    seconds @6 :Float64;
    # The timeout, up to the last byte of the response. 0 selects the grant's timeout, which is also the
    # maximum.
    reports @7 :Bool;
    # Report a denied or failed request as a response with a proxy-style status and `error`, instead of an
    # exception.
  }
}

interface LoopbackGrants @0x8e3c5e0a1f8b7d42 {
  # Wetware's own requesters also implement this interface. A node asks before it accepts a sandbox's
  # connection to a loopback port, because the program may be waiting for its own server there.
  #
  # Its id is that of a node's ping, which the leashes of all versions forward without counting it as a
  # call or requesting approval.

  grantsLoopback @0 (host :Text, port :UInt16) -> (granted :Bool, httpsSecrets :Bool, httpSecrets :Bool);
  # `granted` is false if the port is not granted, or the host is neither `localhost` nor a loopback address.
  # The others are for any host: whether requests with that scheme get secret headers, which a connection
  # through a TCP grant would lack.
}
