"""The engine: it loads WebAssembly programs, runs them as fibers, and serves their host calls.

Its folders are floors, whose order `ARCHITECTURE.md` shows and `pyproject.toml` enforces. `loading/` turns
bytes into a program of one of three kinds: `core_module/`, `component/` or `python/`. For that it uses
`binary/`, `compiling/` and `linking/`. `runtime/` runs the program as a fiber, on a thread of `scheduling/`
or in a worker of `isolation/`. `wasi/`, `wasi2/` and `posix/` serve its host calls, from `files/` and
`streams/`. `memory/` charges it, within `limits.py`.

A node has one event loop, one runner thread per CPU, and a timer thread for preemption that sleeps when
nothing runs. The event loop owns the process table, and a runner thread owns the wasmtime store that it is
polling. Native code releases the GIL, so guests run in parallel and the loop stays responsive.

Each host function is declared in a table: `common/abi.py` for core modules, `posix/calls/table.py` for the
further calls of subprocesses, and `wasi2/signatures.py` for components. The link-time check, the decoding of
arguments and the fuzzer's guests are derived from these tables. To add a host function, add its signature and
limits to the table, and write a handler. A handler gets regions that check every read and write, because only
`unsafe/` handles addresses. `AUDITING.md` lists the invariants of memory safety.
"""
