"""Decides which thread runs which fiber, and for how long.

`scheduler.py` has the runner threads, which take ready fibers in the order of `run_queue.py`. Handing a fiber
to another thread has a cost, which `thread_hop.py` measures, so `loop_thread.py` runs fibers with short
slices on the event loop's own thread. `gil_yield.py` lets runners acquire the GIL beside a busy loop, and
`signal_mask.py` defers Python's signal handlers. The timer that ends a slice is in
`wasm/runtime/preemption.py`.
"""
