"""The files of a sandbox: an in-memory tree (`file_tree.py`), and granted directories (`file_store.py`)."""
