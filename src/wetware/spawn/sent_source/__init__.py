"""Selects the source code that an actor's class needs, so that it can run in another process.

`class_source.py` starts at the class, and collects the statements that it refers to. `module_source.py` finds
the names that each statement binds and reads. `stale_constants.py` detects constants whose current value
would change the meaning of a definition, and `newer_python.py` what the Python of guests cannot run.
"""
