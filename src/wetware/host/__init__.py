"""The core of a node: its processes, their sessions, and the services that it offers to other nodes.

Processes. `executor.py` runs them, by connecting the process table to the engine, and `process.py` is a
spawner's handle. `executor_capability.py` and `process_capability.py` serve both over RPC. `spawn_limits.py`
caps a new process's limits. A policy or a parent can require isolation (`ExecutorFacade.must_isolate`,
`required_isolation.py`). `exit_records.py` retains exit reasons, and `process_stack.py` reads stacks.
`process_description.py` collects what `ww describe` shows, with `process_grants.py`; `process_viewer.py`
decides who sees it.

Sessions. `terminal.py` logs a client in, `account_sessions.py` builds its session, and `client_session.py`
owns the processes that it spawns. `paused_clients.py` keeps a silent client connected, but ends its leases
and names, and `client_backlogs.py` bounds its unread replies.
`guest_sessions.py` and `guest_connection.py` give a guest its session and its RPC connection.
Features add capabilities through `extension.py`, and report through `Extension.metrics`.

Calls. A Python guest calls its granted objects over its connection, by name and without a login. Calls to an
interpreter are refused between its steps. `exports.py` serves a component's exports, and `import_calls.py`
its imports.

Load. `run_gate.py` queues the runs of gateways and kept sandboxes by the node's cores and memory, and
`run_clock.py` times them without those waits. `memory_pressure.py` decides what happens when memory is short.
A process pays for its calls and sockets (`buffer_charge.py`), and handles pay for ended processes
(`handle_charge.py`).

Sandboxes. `sandbox_capability.py` serves a sandbox's files and commands, and `sandbox_ports.py` its ports.
`subprocesses.py` runs its subprocesses, and `installed_code.py` prepares it for installed native modules.

Other nodes. Nodes give each other a `Peering` capability (`peering.py`), through which they open sessions for
accounts, fetch programs (`program_fetch.py`), link processes and introduce processes to each other.
`remote_children.py` spawns and holds a guest's children on other nodes. `handoffs.py` has the network and the
access rules for handing a capability off, and `resumption.py` restores capabilities after a reconnection.

For a link between two nodes (`links.py`), each node records its own end, and keeps a call to the other open.
The other node answers when its process ends. The node with the smaller public key serializes all link and
unlink requests for a pair of processes.
"""
