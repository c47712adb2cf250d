"""What nodes, clients and guests share to start and use a process: options, handles, status and actors.

`spec.py` declares the options of every `spawn` and of `actor`, and `arguments.py` checks them. `wire.py` and
`wire_limits.py` convert them to a request and back. `process.py` is a handle to a process over RPC,
`process_info.py` converts its status and exit reason, and `usage.py` adds up what it has used. `lineage.py`
and `tree_status.py` describe supervision trees. `waiting.py` and `approval_waits.py` keep waits for approval
out of time limits.

`actors.py` starts an actor, and has the proxy through which it is called. `actor_help.py` shows its class
to completion and `help`. `sent_source/` selects the source
that its process gets. `calls/` has both ends of each call to a Python function or object, be it an actor or a
function that a host has granted.
"""
