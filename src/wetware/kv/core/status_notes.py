"""The texts in a member's `problems` that clients recognize in `Store.status`. They must not be reworded."""

from typing import Final

__all__ = ["REFUSED_PREFIX"]

REFUSED_PREFIX: Final = "it rejects node"
