"""The host functions of the core modules that run in a sandbox: WASI 0.1, and the module `ww_posix`.

Plain modules share the handlers that take a `FileCaller` (`wasm/core_module/granted_files.py`).
"""
