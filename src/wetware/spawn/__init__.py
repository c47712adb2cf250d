"""What nodes, clients and guests share to start and use a process: options, handles, status and actors.

`options.py` is the table of all options, with the columns of `option_rows.py` and the checks of
`option_checks.py`. `spec.py` is generated from it, as are other packages' `TypedDict`s. `wire.py` and
`wire_limits.py` convert options to a request and back. `process.py` is a handle to a process over RPC,
`process_info.py` converts its status and exit reason, and `usage.py` adds up what it has used. `lineage.py`
and `tree_status.py` describe supervision trees. `waiting.py` and `approval_waits.py` keep waits for approval
out of time limits.

`actors.py` starts an actor, and has the proxy through which it is called. `actor_help.py` shows its class
to completion and `help`, and `actor_stopper.py` stops it. `sent_source/` selects the source that its process
gets. `calls/` has both ends of each call to a Python function or object, be it an actor or a function
that a host has granted.
"""
