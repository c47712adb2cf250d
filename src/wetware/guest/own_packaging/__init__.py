"""The library `packaging`, for the built-in pip.

The interpreter's build replaces this folder with the library's modules (`wasm/python/runner.py`). Under this
name, they neither hide a program's own `packaging`, nor make it look installed. This file serves the host,
for tests and type checks.
"""

from packaging import requirements

__all__ = ["requirements"]
