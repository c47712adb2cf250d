"""Clustering: node identity, TLS, discovery, heartbeats, and the routing table with its queries.

`core/` makes the decisions, `net/` does the I/O, and `keys/` has identities and key files. `Cluster`, in
`cluster_node.py`, connects them to a node. A node joins and stays in a cluster as follows:

1. Discovery. It contacts the addresses from the runtime directory, `--peer` and multicast
   (`net/discovery.py`).
2. Membership. `core/gossip.py` spreads heartbeats in encrypted datagrams (`core/datagrams.py`), and
   `net/membership.py` runs it. A silent node is probed through other nodes before `core/failure_detector.py`
   declares it dead. `core/settings.py` has the settings.
3. Connection. `net/peers.py` opens one connection per peer, on demand: a handshake with the cluster key
   (`core/handshake.py`), TLS 1.3 (`net/tls.py`), then Cap'n Proto.
4. Relaying. Members dial back (`net/reach_monitor.py`, `core/reachability.py`). A node that they cannot reach
   keeps links to two relays, which forward datagrams and join TCP streams (`net/relaying.py`).
   `core/paths.py` decides which datagrams need a relay.
5. Login. An account signs a challenge (`core/login.py`), and `core/policy.py` determines its session.
6. Version. The lowest version among the members decides which features are accepted, and members from before
   the previous release are refused (`core/versions.py`).
7. Failure. A lost connection triggers links and monitors immediately, and starts a probe. The connections of
   a dead node are closed (`net/peers.py`).
"""
