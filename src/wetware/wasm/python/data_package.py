"""Locates the optional package `wetware-data`: numpy, pandas, pydantic and regex, precompiled for guests.

`python3 make.py data` builds it. With it, these packages need no compilation on first use. It also provides
pandas, for which the index has no suitable wheel.
"""

from __future__ import annotations

from importlib.util import find_spec
from pathlib import Path
from typing import Final

__all__ = ["CODE", "CONSTRAINTS", "NAME", "PACKAGES", "WHEELS", "folder"]

NAME: Final = "wetware_data"
"""The module by which the package is located."""
WHEELS: Final = "wheels"
CODE: Final = "code"
"""The folder of native code. Each file is named by the CID of its WebAssembly source."""
CONSTRAINTS: Final = "versions.txt"
"""The versions of the wheels, in pip's syntax."""


PACKAGES: Final = frozenset({"numpy", "pandas", "pydantic-core", "regex"})


def folder() -> Path | None:
    """Return the folder of the installed package, or None if it is not installed."""
    found = find_spec(NAME)
    return None if found is None or found.origin is None else Path(found.origin).parent
