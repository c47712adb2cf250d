"""Sorts the lists of `accounts.capnp:Monitor` by a column that the caller names. No I/O."""

from __future__ import annotations

import heapq
from typing import TYPE_CHECKING, TypeVar

from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

__all__ = ["first_in_order", "has_words"]

T = TypeVar("T")


def has_words(text: str, search: str) -> bool:
    """Return whether a text contains every word of a search, in any order and any case."""
    return all(map(text.casefold().__contains__, search.casefold().split()))


def first_in_order(
    items: Sequence[T], count: int, sort: str, columns: Mapping[str, Callable[[T], str | float]]
) -> Sequence[T]:
    """Return the first `count` items in the order of `sort`. Equal ones keep their order.

    Args:
        items: in their default order.
        count: the number of items up to the end of the requested page.
        sort: a key of `columns`, after "-" for descending order; empty for the default order.
        columns: returns an item's value in each column.

    Raises:
        LocalError: there is no such column.
    """
    if not sort:
        return items[:count]
    if (value := columns.get(sort.removeprefix("-"))) is None:
        raise LocalError(f"cannot sort by {sort[:40]!r}: use one of {', '.join(columns) or 'no columns'}")
    return (heapq.nlargest if sort.startswith("-") else heapq.nsmallest)(count, items, key=value)
