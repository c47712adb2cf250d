"""Plain WASI 0.1 modules as programs.

`program.py` runs such a module, and `linkage.py` resolves its imports to the functions in `wasm/wasi/`.
`granted_files.py` gives it the file store and the file handlers of subprocesses. A module that runs as a
sandbox's subprocess is in `wasm/posix/command_program.py` instead.
"""
