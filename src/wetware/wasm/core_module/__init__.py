"""Plain WASI 0.1 modules as programs.

`program.py` runs such a module, and `linkage.py` resolves its imports to the functions in `wasm/wasi/`. A
module that runs as a sandbox's subprocess is in `wasm/posix/command_program.py` instead.
"""
