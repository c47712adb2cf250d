"""The subset of E2B's API that docs/reference/gateway.md states, translated to kept sandboxes.

The routes are in `lifecycle.py`, `code.py`, `commands.py` and `files.py`. `connect.py` implements the Connect
protocol, `events.py` turns a snippet's output into events, and `terminals.py` stands in for terminals.
"""
