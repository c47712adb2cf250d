"""WASI 0.2 for components: the host functions of every interface except randomness (`interfaces.py`).

`signatures.py` declares each function. The handlers are in a file for each interface: `cli.py`, `clocks.py`,
`io.py`, `filesystem.py`, `sockets.py` and `http/`. `guest.py`, `object_calls.py`, `processes.py`,
`threads.py` and `file_control.py` have wetware's own functions for Python guests.

`path_view.py` resolves a Python guest's paths as those of commands are.

A guest reads and writes files through streams, which `filesystem.py` opens. So a write passes through
`OutputStream` in `io.py`, which buffers it and reports its errors, then `descriptors.py`, and then
`wasm/files/open_files.py`.

An interpreter's frequent calls reach the same handlers through one function, whose requests are in the
guest's memory. `memory_calls.py` has their table.

`sockets.py` looks for a listener in the sandbox's own table of ports before it asks the granted network. Such
connections are queues that the sandbox's root pays for (`loopback.py`). `input_files.py` reads a request's
uploaded files from the guest's input, and adds all of them or none.
"""
