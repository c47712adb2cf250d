"""Reads and writes WebAssembly binaries, without an engine.

Every parser reads untrusted bytes through `cursor.py`. `module.py` and `component.py` read what a program
declares, with `types.py`, `instance_types.py` and `index_spaces.py` for the details. `instantiations.py` adds
up the memory of a component's instances. `instructions.py` and `function_bodies.py` scan code, and
`merging.py` merges modules. `cid.py` has a program's content identifier, and `file_types.py` recognises files
that are not WebAssembly.
"""
