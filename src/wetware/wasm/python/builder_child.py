"""The helper process that builds the Python interpreter. `runner.py` starts it."""

from __future__ import annotations

import contextlib
import resource
import sys
from importlib import import_module

__all__ = ["main"]


def main() -> None:
    """Run componentize-py. The first two arguments are its limits: bytes of memory, and CPU seconds."""
    memory, cpu = int(sys.argv.pop(1)), int(sys.argv.pop(1))
    for kind, limits in (resource.RLIMIT_DATA, (memory, memory)), (resource.RLIMIT_CPU, (cpu, cpu + 5)):
        with contextlib.suppress(OSError, ValueError):  # the user's own limit is lower
            resource.setrlimit(kind, limits)
    import_module("componentize_py").script()
