"""Turns a file or bytes into a program that can be spawned. It is the only floor that knows every kind.

`Loader.load` (`loader.py`) has the program validated by `wasm/compiling/inspection.py` before a pid is
allocated, and gets its native code from the disk cache or the compiler. `Loader.prepare_spawn` then preloads
imports, or compiles the program for workers.

`added_modules.py` links the native modules that pip has installed behind the memory of a session's snapshot,
so that the session keeps its variables.
"""
