"""Reads the status of the key-value store from a client."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, NotRequired, TypedDict

from wetware.kv.core.status_notes import REFUSED_PREFIX

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.kv import Store

__all__ = ["MemberStatus", "Status", "read_status"]


class MemberStatus(TypedDict):
    """A node or a missing member of the store. `member` is its Raft id in hexadecimal, or empty.

    `refused` is set if the node rejects the one that asked.
    `vote` is `yes` or `no` if the operator has decided that, and else `undialable` if that applies.
    """

    peer: str
    name: str
    role: str
    reachable: bool
    lag: int
    revision: int
    keys: int
    bytes: int
    member: str
    refused: NotRequired[bool]
    vote: NotRequired[str]


@dataclass(frozen=True, slots=True)
class Status:
    """The store's id, one row per node or missing member, and any problems."""

    store: str
    nodes: Sequence[MemberStatus]
    problems: Sequence[str]

    @property
    def lacks_quorum(self) -> bool:
        """Whether the voters are known, and at most half of them respond. A refusal is a response."""
        voters = [row for row in self.nodes if row["role"] in ("leader", "voter")]
        responding = sum(row["reachable"] or "refused" in row for row in voters)
        return bool(voters) and responding <= len(voters) // 2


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
    knows_roles = any(row["role"] in ("leader", "voter") for row in nodes)
    local = []
    for row, node in zip(nodes, answer.nodes, strict=True):
        if node.vote:
            row["vote"] = node.vote
        for problem in node.problems:
            if problem.startswith(REFUSED_PREFIX):
                row["refused"] = True
            local.append(f"{node.name or node.peer}: {problem}")
        # Nodes report "spare" for every role that they could not learn.
        if row["role"] == "spare" and not knows_roles and (row["member"] or "refused" in row):
            row["role"] = "unknown"
    return Status(answer.store, nodes, [*answer.problems, *local])
