"""Stubs for standard modules that this interpreter lacks. They can be imported, but fail when used.

Invariants:

1. A module has a stub only if popular packages import it unconditionally. All others (`curses`,
   `syslog`, C accelerators) raise `ImportError`, which lets packages choose a fallback.
2. If a module has a C layer and a Python layer, only the C layer is stubbed: the real `ssl` runs on `_ssl`.
3. A failure says what is missing and what to do. It uses the exception type that the real module raises,
   because callers already handle that. `guest/runner/hints.py` adds nothing to it.
4. Features that need no operating system work: `ctypes.c_int32(x).value`, or the history in `readline`.
   So do the locks of `fcntl` and `_multiprocessing`, which the host provides, and `pwd`, `grp` and
   `resource`.

The interpreter imports each file in this folder as a top-level module (`guest/runner/app.py`).
"""
