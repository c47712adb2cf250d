"""Kept sandboxes: interpreters that the cluster saves when they are idle, and wakes on any node.

A kept sandbox is a record in the key-value store, and a saved session. A node claims the record under its
lease, and resumes the session. Other nodes forward their requests to that node. Each save requires the
version of the claim, so a node that has lost a sandbox cannot overwrite it.

`client.py` is the client, and `connection.py` gives it files and commands. `records.py` has the descriptions
that clients and nodes exchange, and `placement.py` the rules for where a sandbox may start. `node/` runs the
sandboxes: their wake-ups, timeouts, quotas, commands and ports.
"""
