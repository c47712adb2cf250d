"""Counts as text."""

from __future__ import annotations

__all__ = ["pluralize"]


def pluralize(number: int, one: str, many: str) -> str:
    """Format a number with a singular or plural noun: `1 node`, `3 nodes`."""
    return f"{number} {one if number == 1 else many}"
