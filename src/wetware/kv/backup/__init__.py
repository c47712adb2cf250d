"""Backup and restore of the key-value store, on either engine.

`file` is the format, `client` moves data between a file and a node, and `server` is the node's side,
which serves each transfer with `snapshot` or `restore`.
"""
