"""Reads the status of the key-value store from a client."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.kv import Store

__all__ = ["Status", "read_status"]

_MEMBER_FIELDS = ("peer", "name", "role", "reachable", "lag", "revision", "keys", "bytes")


@dataclass(frozen=True, slots=True)
class Status:
    """The store's id, one row per node or missing member, and any problems."""

    store: str
    nodes: Sequence[dict[str, Any]]
    problems: Sequence[str]


async def read_status(store: Store) -> Status:
    """Request the status of a store."""
    answer = await store.capability.status()
    nodes = [
        {name: getattr(node, name) for name in _MEMBER_FIELDS}
        | {"member": f"{node.member:x}" if node.member else ""}
        for node in answer.nodes
    ]
    local = [f"{node.name or node.peer}: {problem}" for node in answer.nodes for problem in node.problems]
    return Status(answer.store, nodes, [*answer.problems, *local])
