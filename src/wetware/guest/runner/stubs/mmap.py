"""A stub for `mmap`, which WebAssembly memory does not support. The constants are Linux's."""

from __future__ import annotations

from io import UnsupportedOperation  # an OSError
from typing import Any

ACCESS_DEFAULT, ACCESS_READ, ACCESS_WRITE, ACCESS_COPY = range(4)
MAP_SHARED, MAP_PRIVATE, MAP_ANON, MAP_ANONYMOUS = 1, 2, 32, 32
PROT_READ, PROT_WRITE, PROT_EXEC = 1, 2, 4
PAGESIZE = ALLOCATIONGRANULARITY = 65_536
error = OSError


class mmap:  # noqa: N801 - its name in Python
    """A memory map stub that fails on creation."""

    def __init__(self, *_arguments: Any, **_options: Any) -> None:
        raise UnsupportedOperation("a guest cannot map files into its memory: read the file instead")
