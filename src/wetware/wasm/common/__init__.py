"""Constants and plain types that every floor uses.

`abi.py` is the table of WASI 0.1, and `value_types.py` has the types of components' values. `traps.py` turns
traps into exit reasons. `buffers.py` and `bytes_as_text.py` help host calls to pass bytes. `event_loop.py`
finds the running loop for modules that workers import too.
"""
