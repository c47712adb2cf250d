"""TCP connections as a capability, and as sockets.

`capability.py` opens connections, and `guest_network.py` implements a process's sockets on top of it.

A guest has no OpenSSL. Its `ssl` module sends its settings to the node (`guest/runner/tls_link.py`), and
`tls_settings.py` checks them. `tls_relay.py` then runs OpenSSL on top of the connection's capability.
"""
