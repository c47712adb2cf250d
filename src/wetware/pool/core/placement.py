"""Placement: pure functions that choose nodes for programs from the nodes' published metadata.

    nodes = [Candidate.of_record(record) for record in await client.nodes()]
    fit = matching(nodes, ["gpu=yes", "host=lab-*"])
    for node in spread(fit, 10): ...

Invariants:

1. The choice is deterministic: ties are broken by peer id (test_placement_is_deterministic).
2. A published load is a few seconds old, so a caller that places many programs must count its own placements.
   `spread` does so, and `placed` passes in earlier ones
   (test_spreading_processes_takes_earlier_placements_into_account).
3. Data that would have to be sent to a node counts as load, up to `MISSING_DATA_PENALTY` if the node has none
   of it (test_placement_prefers_nodes_that_have_the_data).
4. A node that publishes no load is assumed to have the average load (test_unknown_load_counts_as_average).
5. If no node matches, the error names the condition that eliminated the last candidate
   (test_placement_raises_an_error_if_no_node_matches).
6. A node that declines work matches only if a condition names it
   (test_node_that_declines_work_matches_only_if_it_is_named).

The named tests are in `tests/client/test_placement.py`.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from wetware.cluster.core.load import LOAD_KEY, MAX_LOAD, NO_WORK_META_ENTRY, PROCESSORS_KEY, coarse_load
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from wetware.schema.cluster_capnp import View_Record

__all__ = [
    "LOAD_KEY",
    "NO_WORK_HINT",
    "PROCESSORS_KEY",
    "Candidate",
    "Condition",
    "NoNodeError",
    "coarse_load",
    "here",
    "is_eligible",
    "least_loaded",
    "matching",
    "named",
    "spread",
]


MISSING_DATA_PENALTY: Final = 1.0
"""The load penalty for a node that has none of the required data."""
NO_WORK_HINT: Final = (
    "every matching node declines work: start one without --no-work, or name one in `where`, as peer=ID"
)
_NAMING_KEYS: Final = ("peer", "host", "server", "name")


class NoNodeError(LocalError):
    """No node of the cluster meets the conditions."""


@dataclass(frozen=True, slots=True)
class Candidate:
    """A node on which a program can be placed.

    Attributes:
        peer: the node's peer id.
        host: the name of its host.
        server: a random id that the node chooses at each start.
        meta: the node's published properties, each as `key=value`.
    """

    peer: str
    host: str = ""
    server: int = 0
    meta: tuple[str, ...] = ()

    @classmethod
    def of_record(cls, record: View_Record) -> Candidate:
        """Create a candidate from a record of the cluster view."""
        beat = record.heartbeat
        return cls(record.peer, beat.host, record.server, tuple(beat.meta))

    def values(self, key: str) -> list[str]:
        """Return the node's values for `peer`, `host`, `server` or a metadata key."""
        own = {"peer": self.peer, "host": self.host, "server": f"{self.server:016x}"}
        if key in own:
            return [own[key]]
        return [value for name, _, value in (entry.partition("=") for entry in self.meta) if name == key]

    @property
    def load(self) -> float | None:
        """The node's published load; None if it is missing or invalid."""
        for value in self.values(LOAD_KEY):
            try:
                load = float(value)
            except ValueError:
                continue
            if 0 <= load <= MAX_LOAD:
                return load
        return None

    @property
    def processors(self) -> int | None:
        """The node's published CPU count; None if it is missing or invalid."""
        text = next(iter(self.values(PROCESSORS_KEY)), "")
        return int(text) if text.isascii() and text.isdecimal() and 0 < len(text) < 5 and int(text) else None


@dataclass(frozen=True, slots=True)
class Condition:
    """A condition that a node must meet.

    Attributes:
        key: `peer`, `host`, `server`, or a metadata key.
        value: the required value or prefix.
        prefix: whether `value` is a prefix.
    """

    key: str
    value: str
    prefix: bool = False

    @classmethod
    def parse(cls, text: str) -> Condition:
        """Parse `KEY=VALUE`, or `KEY=VALUE*` for a prefix match. Raises `LocalError` if it is invalid."""
        key, equals, value = text.partition("=")
        if not key or not equals:
            raise LocalError(f"invalid condition {text!r}: use KEY=VALUE, such as host=anna or gpu=yes")
        return cls(key, value.removesuffix("*"), value.endswith("*"))

    def holds(self, node: Candidate) -> bool:
        """Return whether the node meets this condition."""
        return any(
            value.startswith(self.value) if self.prefix else value == self.value
            for value in node.values(self.key)
        )

    def __str__(self) -> str:
        return f"{self.key}={self.value}{'*' if self.prefix else ''}"


def here(nodes: Iterable[Candidate], peer: str) -> Candidate:
    """Return the one node whose peer id equals or ends with `peer`, or raise `NoNodeError`."""
    found = [node for node in nodes if node.peer == peer or (peer and node.peer.endswith(peer))]
    return _only(found, peer)


def named(nodes: Sequence[Candidate], name: str) -> Candidate:
    """Return the one node with this `name` metadata, host name or peer id, or raise `NoNodeError`."""
    found = [node for node in nodes if name in (node.peer, node.host, *node.values("name"))]
    return _only(found, name)


def _only(found: Sequence[Candidate], name: str) -> Candidate:
    if len(found) != 1:
        what = "no node is" if not found else f"{len(found)} nodes are"
        raise NoNodeError(f"{what} called {name!r}; `ww ls` lists them")
    return found[0]


def is_eligible(node: Candidate, conditions: Sequence[Condition]) -> bool:
    """Return whether a node meets all conditions, and either takes any work or is named by one of them."""
    return all(each.holds(node) for each in conditions) and (
        NO_WORK_META_ENTRY not in node.meta
        or any(each.key in _NAMING_KEYS and not each.prefix for each in conditions)
    )


def matching(nodes: Iterable[Candidate], conditions: Iterable[Condition | str]) -> list[Candidate]:
    """Return the nodes that `is_eligible` accepts, sorted by peer id. Raises `NoNodeError` if none is."""
    left = sorted(nodes, key=lambda node: node.peer)
    if not left:
        raise NoNodeError("there are no nodes")
    parsed = [Condition.parse(each) if isinstance(each, str) else each for each in conditions]
    for condition in parsed:
        fit = [node for node in left if condition.holds(node)]
        if not fit:
            raise NoNodeError(
                f"no node matches: none of the {len(left)} remaining candidates has {condition}"
            )
        left = fit
    if not (left := [node for node in left if is_eligible(node, parsed)]):
        raise NoNodeError(NO_WORK_HINT)
    return left


def least_loaded(
    nodes: Sequence[Candidate],
    placed: Mapping[str, float] | None = None,
    missing: Mapping[str, float] | None = None,
) -> Candidate:
    """Return the node with the lowest load.

    Args:
        nodes: the nodes to choose from.
        placed: the extra load on each node, keyed by peer id. It comes from recently placed programs, which
            the node's published load may not include yet.
        missing: the fraction of the required data that each node lacks, from 0 to 1, by peer id.

    Raises:
        NoNodeError: there are no nodes.
    """
    if not nodes:
        raise NoNodeError("there are no nodes")
    known = [load for node in nodes if (load := node.load) is not None]
    average = sum(known) / len(known) if known else 0.0
    counts, parts = placed or {}, missing or {}

    def weight(node: Candidate) -> tuple[float, str]:
        load = node.load
        far = parts.get(node.peer, 0.0) * MISSING_DATA_PENALTY
        return (average if load is None else load) + counts.get(node.peer, 0) + far, node.peer

    return min(nodes, key=weight)


def spread(
    nodes: Sequence[Candidate],
    count: int,
    placed: Mapping[str, int] | None = None,
    missing: Mapping[str, float] | None = None,
) -> list[Candidate]:
    """Choose a node for each of `count` programs, spreading them as evenly as possible.

    The remainder goes to the least loaded nodes.

    Args:
        nodes: the nodes to choose from.
        count: the number of programs to place.
        placed: the number of programs already placed on each node, by peer id.
        missing: as for `least_loaded`.

    Raises:
        NoNodeError: there are no nodes.
        LocalError: `count` is negative.
    """
    if count < 0:
        raise LocalError(f"invalid count {count}: must be 0 or more")
    if not nodes:
        raise NoNodeError("there are no nodes")
    counts = {node.peer: (placed or {}).get(node.peer, 0) for node in nodes}
    chosen = []
    for _ in range(count):
        fewest = min(counts.values())
        node = least_loaded([node for node in nodes if counts[node.peer] == fewest], missing=missing)
        counts[node.peer] += 1
        chosen.append(node)
    return chosen
