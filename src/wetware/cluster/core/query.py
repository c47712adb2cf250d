"""Queries on a snapshot of the routing table: selectors, constraints and ordering.

Invariants:

1. Results are ordered by the selector's index (the peer id for `all`), with ties broken by peer id. Reversing
   gives exactly the opposite order (test_reversed_query_returns_the_nodes_in_the_opposite_order).
2. `match` selects the nodes with a key or key prefix. `from` starts at the first key that is not below the
   value (if reversed: not above it, including keys with that prefix). `to` ends after the last key that
   matches or precedes it. Both ends are inclusive, and include all nodes with equal keys
   (test_range_bounds_are_inclusive).
3. `to` must use the same index as the selector
   (test_range_query_is_rejected_if_its_two_bounds_refer_to_different_indexes).
4. `limit` counts nodes per query and must be positive. All constraints apply together
   (test_query_with_several_limits_uses_the_smallest_one).
5. A node is returned once, even if several of its `meta` entries match
   (test_node_with_several_matches_is_returned_once).
6. A query finds its start by binary search and then scans, so `limit` bounds the work.

The named tests are in `tests/cluster/test_query.py`. `test_cluster_models.py` compares queries with a naive
reference model.
"""

from __future__ import annotations

from bisect import bisect_left
from dataclasses import dataclass
from itertools import islice
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from wetware.cluster.core.routing_table import IndexKind, Record, Snapshot

__all__ = [
    "AllNodes",
    "Constraint",
    "FromKey",
    "Index",
    "Limit",
    "Match",
    "Selector",
    "UpToKey",
    "first",
    "query",
]

_SERVER_ID_BYTES: Final = 8
_INDEX_KINDS: Final = ("id", "server", "host", "meta")


@dataclass(frozen=True, slots=True)
class Index:
    """A key or key prefix in one of the table's indices.

    Attributes:
        kind: `id` (the peer id as text), `server` (the server id as 8 bytes, big-endian), `host`, or `meta`
            (an entry `key=value`).
        value: the key; bytes for `server`, else text.
        prefix: whether to also match longer keys that start with `value`.
    """

    kind: IndexKind
    value: str | bytes
    prefix: bool = False

    def __post_init__(self) -> None:
        if self.kind not in _INDEX_KINDS:
            raise LocalError(
                f"unknown routing table index {self.kind!r}: use one of {', '.join(_INDEX_KINDS)}"
            )
        if isinstance(self.value, bytes) != (self.kind == "server"):
            raise LocalError(
                f"the index {self.kind} does not accept a value of type {type(self.value).__name__}"
            )
        if self.kind == "server":
            size = len(self.value)
            if size > _SERVER_ID_BYTES or (size < _SERVER_ID_BYTES and not self.prefix):
                raise LocalError(
                    f"invalid server id of {size} bytes: use {_SERVER_ID_BYTES} bytes, or fewer for a prefix"
                )

    def matches(self, key: str | bytes) -> bool:
        """Return whether a key of this kind matches."""
        return key.startswith(self.value) if self.prefix else key == self.value  # type: ignore[arg-type]  # both are text, or both bytes


@dataclass(frozen=True, slots=True)
class AllNodes:
    """Selects every node, ordered by peer id."""


@dataclass(frozen=True, slots=True)
class Match:
    """Selects the nodes that match a key or prefix."""

    index: Index


@dataclass(frozen=True, slots=True)
class FromKey:
    """Selects the nodes starting at a key."""

    index: Index


@dataclass(frozen=True, slots=True)
class Limit:
    """A limit on the number of nodes."""

    count: int


@dataclass(frozen=True, slots=True)
class UpToKey:
    """A query constraint that ends the selected range at a key, inclusive."""

    index: Index


Selector = AllNodes | Match | FromKey
Constraint = Limit | UpToKey


def query(
    snapshot: Snapshot,
    selector: Selector,
    constraints: Sequence[Constraint] = (),
    *,
    reverse: bool = False,
    visible: Callable[[Record], bool] | None = None,
) -> Iterator[Record]:
    """Return an iterator over the records that a query selects, in order, and only among the `visible` ones.

    Raises:
        LocalError: a limit is not positive, or an `UpToKey` constraint uses a different index than the
            selector. This is raised by the call itself, not during iteration.
    """
    kind = "id" if isinstance(selector, AllNodes) else selector.index.kind
    limit = None
    ends = []
    for constraint in constraints:
        if isinstance(constraint, Limit):
            if constraint.count <= 0:
                raise LocalError(f"expected limit > 0 (got {constraint.count})")
            limit = constraint.count if limit is None else min(limit, constraint.count)
        elif constraint.index.kind != kind:
            raise LocalError(
                f"the start and end of a range must use the same index, but the query uses {kind} "
                f"and its end uses {constraint.index.kind}"
            )
        else:
            ends.append(constraint.index)
    found = filter(visible, _iter_matching_records(snapshot, kind, selector, ends, reverse=reverse))
    return found if limit is None else islice(found, min(limit, len(snapshot.records)))


def first(
    snapshot: Snapshot,
    selector: Selector,
    constraints: Sequence[Constraint] = (),
    *,
    reverse: bool = False,
    visible: Callable[[Record], bool] | None = None,
) -> Record | None:
    """Return the first record that a query selects, or None."""
    return next(query(snapshot, selector, constraints, reverse=reverse, visible=visible), None)


def _iter_matching_records(
    snapshot: Snapshot,
    kind: IndexKind,
    selector: Selector,
    ends: list[Index],
    *,
    reverse: bool,
) -> Iterator[Record]:
    entries = snapshot.entries(kind)
    if isinstance(selector, AllNodes):
        start = len(entries) if reverse else 0
    elif reverse:
        start = _position_after(entries, selector.index)
    else:
        start = bisect_left(entries, selector.index.value, key=_key)
    walk = range(start - 1, -1, -1) if reverse else range(start, len(entries))
    given = set()
    for at in walk:
        key, peer = entries[at]
        if isinstance(selector, Match) and not selector.index.matches(key):
            return
        if any(_is_past_end(key, end, reverse=reverse) for end in ends):
            return
        if peer in given:
            continue
        given.add(peer)
        yield snapshot.records[peer]


def _is_past_end(key: str | bytes, end: Index, *, reverse: bool) -> bool:
    """Return whether this key is beyond the end of the range."""
    if reverse:
        return key < end.value  # type: ignore[operator]  # both are text, or both bytes
    return key > end.value and not end.matches(key)  # type: ignore[operator]  # as above


def _position_after(entries: Sequence[tuple[str | bytes, object]], index: Index) -> int:
    """Return the position after the last matching key."""
    low, high = bisect_left(entries, index.value, key=_key), len(entries)
    while low < high:  # from `low` on, the matching keys come first
        middle = (low + high) // 2
        if index.matches(entries[middle][0]):
            low = middle + 1
        else:
            high = middle
    return low


def _key(entry: tuple[str | bytes, object]) -> str | bytes:
    return entry[0]
