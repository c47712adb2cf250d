"""Subprocesses for Python guests: the functions of `os` behind `subprocess`, and the `python` command.

`spawning.py`, `waiting.py`, `signals.py` and `descriptors.py` implement the functions, with the host calls of
`wasm/posix/python/`.

`python_command.py` is the command, and `command_line.py` parses its arguments. `import_order.py` makes it
import what Linux would: the snapshot's standard library (`guest/runner/library_path.py`), the program's files
and the installed packages (`guest/runner/site_packages.py`) become entries of `sys.path`. Bytecode goes to a
mount that saves leave out (`guest/runner/bytecode_cache.py`).
"""
