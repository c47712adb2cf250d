"""Reads the status of the key-value store from a client."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, TypedDict

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.kv import Store

__all__ = ["MemberStatus", "Status", "read_status"]


class MemberStatus(TypedDict):
    """A node or a missing member of the store. `member` is its Raft id in hexadecimal, or empty."""

    peer: str
    name: str
    role: str
    reachable: bool
    lag: int
    revision: int
    keys: int
    bytes: int
    member: str


@dataclass(frozen=True, slots=True)
class Status:
    """The store's id, one row per node or missing member, and any problems."""

    store: str
    nodes: Sequence[MemberStatus]
    problems: Sequence[str]


async def read_status(store: Store) -> Status:
    """Request the status of a store."""
    answer = await store.capability.status()
    nodes = [
        MemberStatus(
            peer=node.peer,
            name=node.name,
            role=node.role,
            reachable=node.reachable,
            lag=node.lag,
            revision=node.revision,
            keys=node.keys,
            bytes=node.bytes,
            member=f"{node.member:x}" if node.member else "",
        )
        for node in answer.nodes
    ]
    local = [f"{node.name or node.peer}: {problem}" for node in answer.nodes for problem in node.problems]
    return Status(answer.store, nodes, [*answer.problems, *local])
