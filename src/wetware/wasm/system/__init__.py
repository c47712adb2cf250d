"""Helper processes, their confinement, and the choice of wasmtime's library.

`helper_process.py` starts a helper, such as the compiler or the fork server, which imports only from the
installation (`helper_main.py`). `installation.py` detects that the installation has been replaced.

`system_calls.py` is the seccomp filter, `file_rules.py` has the Landlock rules, and `linux_capabilities.py`
drops capabilities. `engine_library.py` chooses wasmtime's C library.
"""
