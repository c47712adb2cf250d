"""Pools and supervisors: run work on a node that has capacity, and restart it if it fails.

The state machines in `core/` run in the client or in a guest. `core/placement.py` chooses nodes.
`core/dispatch.py` decides which run of a pool starts next and how lost runs are retried, for `pool.py` and
`mapping.py`. `core/supervision.py` decides on restarts, for `supervisor.py`. `failover.py` spawns a process
on any node, and `site.py` keeps a web application running. A guest's node spawns and holds its children on
other nodes (`host/remote_children.py`).

For the health of a supervision tree, `core/child_history.py` judges each child, and the guest reports that
(`tree_reports.py`, `spawn/tree_status.py`). Its node combines the reports of a subtree, polls the children on
other nodes, and judges the replica (`work/node/replica_health.py`).
"""
