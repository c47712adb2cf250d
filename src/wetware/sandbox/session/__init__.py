"""The three parts of a session: its running interpreter, its owner, and the place of its saved state.

A *running interpreter* (`running_interpreter.py`) is one process, which `launcher.py` starts. An *owner*
(`owner.py`) holds at most one. It alone saves, wakes, restarts and moves the session, as the state machine in
`sandbox/core/lifecycle.py` decides. A *place* (`place.py`) keeps the saved state: in memory, under a name
(`local_name.py`, `client/remote_name.py`), or in a cluster's ledger (`kept/node/ledger_place.py`).
`Interpreter`, `Sandbox`, agents' sessions and kept sandboxes are fronts on the owner. Durable functions use
the running interpreter alone.

`requests.py` decides whose turn it is, and `file_state.py` names the states in which the session's files can
be. If state is lost, the user gets a numbered value (`sandbox/core/losses.py`), whose text is also stored for
release 0.2.0.

After pip has installed native modules, the guest pauses its snippet. `module_links.py` has the node link them
into a snapshot, and the owner replaces the process with one from that snapshot. `step_parts.py` finishes the
snippet there, and joins the results of its parts.
"""
