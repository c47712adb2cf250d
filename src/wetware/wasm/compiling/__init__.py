"""Inspects and compiles programs in confined processes, and caches the code.

Costly input is parsed and compiled in the compiler process, where accounts take turns (`turns.py`).
`inspection.py` reduces a program to what the loader needs, and `runnable.py` decides whether it can run here.
`compiler.py` takes its native code from the disk cache (`compiled_cache.py`), or compiles it after the
changes in `rewrites/`. Concurrent requests share one load (`shared_loads.py`).

`processes.py` starts the compiler process, with limits and a deadline, and `compile_child.py` is its main
loop. The process is confined (`compiler_confinement.py`). It gets its calls through `child_calls.py`, and its
answers are only data (`child_results.py`).
"""
