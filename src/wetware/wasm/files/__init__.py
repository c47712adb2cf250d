"""The files of a sandbox: an in-memory tree (`file_tree.py`), and granted directories (`file_store.py`).

Both have one interface, to which `wasm/wasi2/` and `wasm/posix/` translate a guest's calls. `mounts.py`
resolves every path of a sandbox over all of them, and `granted_inputs.py` directs writes past the files in
memory below a grant. One function confines every path on disk (`confined_paths.py`), and `nested_grants.py`
protects a read-only grant inside a writable one. A worker that Landlock cannot confine uses the store of a
helper process (`remote_store.py`, `store_server.py`).

`open_files.py` has an open file of either kind, with its position, and `host_files.py` owns the host's
descriptors. A Python guest's reads and writes arrive there from the streams of `wasm/wasi2/io.py`.

`tree_storage.py` charges a process for its files in memory, and `limit_reports.py` names the limit in a
subprocess's error. Locks are in `tree_locks.py` and `guest_locks.py`, permissions in `tree_permissions.py`
and `host_modes.py`, and pipes in `pipes.py`.

A tree records its changes (`tree_changes.py`), from which the node builds an immutable value
(`saved_files.py`). It also notes what a snippet writes, for that snippet's result (`changed_files.py`).
"""
