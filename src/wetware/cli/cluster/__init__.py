"""The subcommands of `ww cluster`, and the checks that `ww doctor` runs on a cluster.

`commands.py` is the group. `run.py` has `ww cluster run`, on the nodes that `node_selection.py` selects.
`key.py`, `pubsub.py` and `accept_volume.py` have the other subcommands, and `checks.py` the checks.
"""
