"""The subprocesses of a sandbox, and the files that they share.

A sandbox (`sandbox.py`) keeps the pids and signals of its processes (`core/`), and their shared limits
(`tree_usage.py`). A launcher (`launcher.py`) runs each process as a fiber, in the node
(`host/subprocesses.py`) or in the root's worker (`wasm/isolation/worker_sandbox.py`). `commands.py` finds the
program for a command's name.

Bash and the tools make their host calls through `calls/`, and Python processes through `python/`.
`process_files.py` and `descriptor_table.py` give files the behaviour of Linux.

Each `python` command looks for libraries in its `site-packages`, and the node links an interpreter with them
(`child_interpreters.py`, `wasm/python/installed_modules.py`).

The host reaches into a sandbox with the messages of `sandbox_access.py`, and `file_requests.py` performs
those for files. `port_bridge.py` joins two of the host's streams to a port of the sandbox's loopback.
"""
