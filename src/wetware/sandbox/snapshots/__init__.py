"""Saved sessions: snapshots of an interpreter, their storage and their replicas.

Between snippets, the interpreter's stack is empty, so its changed memory pages describe it completely
(`wasm/python/resumed.py`). `session_store.py` stores them as a blob. The files go into packs, which later
saves share (`file_packs.py`). `saved.py` is the public interface, `session_index.py` finds a session by name,
and `session_copies.py` replicates it. `session_files.py` reads, exports and imports a saved session's files.

`current_files.py` has a session's current files, as an immutable value that the node builds from the tree's
changes. That value outlives the interpreter, and the next one starts from it. `paid_links.py` links new
native modules into a snapshot.
"""
