"""Sockets, TLS and discovery: the I/O around `cluster/core`.

`endpoint.py` has a node's sockets. `listener.py` accepts connections, `dialer.py` opens them, and `peers.py`
shares one per node. `membership.py` runs the gossip, and `discovery.py` finds nodes through
`runtime_directory.py` and `multicast.py`. `liveness.py` tells an exited node from an unreachable one.

`relaying.py` uses relays and acts as one, with `relay_links.py` for datagrams and `relay_streams.py` for
connections (`docs/reference/relays.md`).
"""
