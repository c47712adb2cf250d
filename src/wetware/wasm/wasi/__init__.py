"""WASI 0.1 for plain modules: the functions that need no files.

`functions.py` has the streams, exit, and every function that could block, with `poll.py` for sleeping and
`long_arguments.py` for long arguments. The table of signatures is `wasm/common/abi.py`. File calls go to
`wasm/posix/calls/` (`wasm/core_module/granted_files.py`), which also serves all calls of subprocesses.
"""
