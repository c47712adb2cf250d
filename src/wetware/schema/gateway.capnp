@0xd3b1c7a45e92f681;
# What a node offers to an HTTP gateway.

interface Gateway {
  # The capability of the grant `gateway`. Without a token, it gives access to no account.

  open @0 (credential :Text) -> (account :Text, methods :Capability, sandboxes :Capability);
  # Exchange a token, or a sandbox's access token, for a session. `account` is empty if the credential is
  # invalid. `methods` is a `HostObject` (`tokens/session.py`). Revoking the token breaks both capabilities.

  report @1 (url :Text, requests :UInt64, refused :UInt64, failed :UInt64, active :UInt32);
  # Tell the node that this gateway is alive, for the dashboard.

  visit @2 (credential :Text, sandbox :Text) -> (account :Text, methods :Capability, ports :Capability);
  # Like `open`, for only the `Ports` of one sandbox (`sandbox.capnp`). The credential is its traffic token or
  # its access token, or empty if the sandbox is public.
}
