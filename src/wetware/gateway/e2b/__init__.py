"""The subset of E2B's API that docs/reference/gateway.md states, translated to kept sandboxes.

`lifecycle.py` has the routes that create, describe, pause, fork and kill sandboxes. Those for snippets are in
`code.py`, the others in `commands.py` and `files.py`, and what they share in `common.py`. `connect.py`
implements the Connect protocol, `events.py` turns a snippet's output into events, and `terminals.py` stands
in for terminals.
"""
