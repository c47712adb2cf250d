"""PYTHONHASHSEED cannot be honoured: the interpreter's memory image has already hashed its strings."""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = ["SEED_VARIABLE", "SEED_WARNING", "asks_for_hash_seed", "log_seed_warning"]

SEED_VARIABLE: Final = "PYTHONHASHSEED"
SEED_WARNING: Final = (
    f"{SEED_VARIABLE} is ignored, because Python guests have one fixed seed: remove it, or set it to 0."
)


def asks_for_hash_seed(env: Mapping[str, object]) -> bool:
    """Return whether these variables ask for a seed. 0 asks only for repeatable hashes, which they are."""
    return bool(str(env.get(SEED_VARIABLE, "")).strip("0"))


@cache
def log_seed_warning() -> None:
    """Log the warning, once in a program's life."""
    import logging  # slow to import

    logging.getLogger(__name__).warning(SEED_WARNING)
