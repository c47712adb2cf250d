"""The client API: connects to a cluster, runs processes on its nodes, and fails over between them.

`ClusterClient` itself is in `cluster_client.py`, and `opening.py` opens and closes it. It finds a node with
`node_search.py`, among those that `node_trust.py` allows. `frozen_nodes.py` detects a node that no longer
responds, and `own_pauses.py` that this program itself has stood still. `remote.py` and `remote_process.py`
give a remote node and its processes the methods of `Node` and `Process`. `actors.py` starts actors there, and
`remote_sessions.py` and `remote_name.py` reach saved and named sessions.

After a failover, the handles in `failover_handles.py`, `failover_sandboxes.py` and `reconnecting.py` keep
working. `failover.py` lets a pool place processes.

`routing.py` chooses the node for a template's run or sandbox. It asks the nodes for offers, and repeats only
a request that a node has refused before it began. `host/run_gate.py` is the node's side.

`worker.py` serves an object under a cluster-wide name. Each such worker has its own entry in the capability
store, among which a lookup chooses (`services/capstore/server.py`). `provider.py` registers a capability on
every node. `blob_distributor.py` and `sent_directories.py` send blobs and directories to nodes.
"""
