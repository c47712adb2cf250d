"""WASI 0.1 for plain modules: the functions that wetware implements, and the routing of the rest to wasmtime.

`functions.py` has the streams, exit, and every function that could block, with `poll.py` for sleeping and
`long_arguments.py` for long arguments. `descriptor_router.py` sends file calls to wasmtime. The table of
signatures is `wasm/common/abi.py`. A sandbox's subprocesses use `wasm/posix/calls/` instead.
"""
