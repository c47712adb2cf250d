"""Process isolation (every mode but "shared"): each guest runs in its own OS process, called a worker.

`fork_server.py` forks a worker for the pool in `workers.py`. The worker drops its privileges
(`confinement.py`), and runs the same fiber as a node would (`worker.py`). `guest.py` represents it inside the
node, and controls it with signals. The system calls that a worker may
make are listed in `wasm/system/system_calls.py`, and the files in `wasm/system/file_rules.py`.
`fork_server_start.py` starts the fork server.

A worker maps the native code (`code.py`), the program's files (`sealed_files.py`), and any image with
preloaded modules (`start_images.py`), which the node has copied from a confined worker (`image_transfer.py`).
An often used interpreter with native modules has its own fork server (`dedicated_workers.py`). An interpreter
with the modules that pip has installed arrives before the confinement, or later as bytes (`late_code.py`).

After a run with a label, a worker resets its memory, and waits in `idle_workers.py` for a run
with the same key.

The node serves a worker over sockets (`messages.py`): its streams (`stream_server.py`), its network
(`network_server.py`), and its subprocesses (`sandbox_server.py`), which run in the root's worker
(`worker_sandbox.py`). `channel_socket.py` carries its RPC connection, and `file_mirror.py` keeps a copy of
its files. A worker reads its guest's stack in a thread with its own socket (`stack_requests.py`), and the
node samples it before a limit on time (`guest_stack.py`).
"""
