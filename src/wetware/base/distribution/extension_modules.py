"""Detects whether the modules of `build_hooks/compiled_modules.py` are compiled, or run as Python."""

from __future__ import annotations

from importlib.machinery import EXTENSION_SUFFIXES
from pathlib import Path

__all__ = ["is_compiled"]


def is_compiled() -> bool:
    """Return whether this installation has the compiled modules, without loading them."""
    package = Path(__file__).parents[2]
    return any((package / f"_compiled__mypyc{suffix}").exists() for suffix in EXTENSION_SUFFIXES)
