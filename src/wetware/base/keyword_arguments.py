"""Keyword arguments that are declared by a `TypedDict`."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = ["check_names"]


def check_names(given: Mapping[str, object], declared: type, function: str = "spawn") -> None:
    """Raise `TypeError`, as Python does, for an argument that is not declared."""
    if unknown := given.keys() - declared.__annotations__.keys():
        raise TypeError(
            f"{function}() got an unexpected keyword argument {min(unknown)!r}; it takes "
            + ", ".join(declared.__annotations__)
        )
