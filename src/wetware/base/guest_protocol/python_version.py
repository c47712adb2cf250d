"""The Python of guests, which can be older than the host's."""

from typing import Final

__all__ = ["NEWER_BUILTINS", "PYTHON_VERSION"]

PYTHON_VERSION: Final = "3.14"
NEWER_BUILTINS: Final = ("frozendict", "sentinel", "ImportCycleError", "__lazy_import__")
"""The builtins that later versions have added."""
