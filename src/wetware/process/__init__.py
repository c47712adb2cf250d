"""Process semantics without I/O: table, tree, states, links, monitors, exit reasons.

`ProcessTable.handle` takes an input event, called a stimulus (`stimuli.py`), and returns instructions
(`instructions.py`); the invariants are at the top of `table.py`.
"""
