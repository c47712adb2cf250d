"""One running guest: its engine, program, fiber, memories and host calls.

`engine.py` configures wasmtime, and `program.py` is the base class of compiled programs. A `Fiber`
(`fiber.py`) is one run of a program, which is polled in time slices (`slices.py`). The timer thread in
`preemption.py` ends slices, wakes sleeping fibers, and enforces deadlines. A host call suspends the fiber
until it is handled (`hostcall.py`, and `typed_hostcall.py` for components).

`memories.py`, `image_memory.py` and `stacks.py` allocate a fiber's memory. `fiber_streams.py` has its
streams, and `wasi_setup.py` its arguments, environment and granted directories (`Dir`).

The threads of a Python guest are not operating-system threads. Each is a separate wasmtime store, and all of
them share the guest's memory. `threads.py` polls one at a time within the guest's time slices, and
`wasm/python/patches/pthreads.py` is the part that runs inside the guest.
"""
