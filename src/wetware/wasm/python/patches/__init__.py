"""The changes that are made to CPython and its libc when the interpreter is built.

`wasm/python/interpreter_files.py` applies them. `fusing.py` merges the interpreter's modules into one, which
`core_module.py` edits. `image.py` extracts the initial memory, whose objects `immortal.py` marks as immortal.

- `pthreads.py` implements the guest's part of threading, with `deferred_close.py`.
- `libc_calls.py` is the guest's half of `wasm/wasi2/memory_calls.py`, and `numbered_handles.py` makes
  resource handles plain numbers. `optimized_functions.py` replaces slow functions.
- `libc_corrections.py`, `sqlite_corrections.py` and `slot_corrections.py` correct behaviour, and `c_stack.py`
  makes the C stack grow on demand.
- `duplicates.py` adds `dup`, and `password_hashes.py` adds PBKDF2 and scrypt.
- `input_hooks.py` lets a durable function record the wall clock and random bytes.
"""
