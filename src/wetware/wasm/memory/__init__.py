"""Who pays for the memory of guests, and the images from which their memories start.

`memory_budget.py` divides a process's limit between its memories, tables and instances. A process also pays
for the host's objects that it keeps alive (`host_memory.py`), and a subprocess pays in advance
(`allowances.py`). `node_memory.py` limits the total of a node, and `memory_maps.py` counts memory maps.

`memory_image.py` is the initial content of a memory, and `dirty_pages.py` finds the pages that have changed.
The allocators are `wasm/runtime/memories.py`, `wasm/runtime/image_memory.py` and `wasm/runtime/stacks.py`.
"""
