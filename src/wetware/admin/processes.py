"""The tree order and the CPU usage of listed processes. This module does no I/O."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from wetware.spawn.lineage import Lineage

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from wetware.admin.nodes import NodeRow
    from wetware.spawn.process_info import ProcessInfo

__all__ = [
    "Usage",
    "compute_cpu_usage",
    "in_tree_order",
    "parent_addresses",
    "supervision_json",
    "with_waiting_children",
]


@dataclass(frozen=True, slots=True)
class Usage:
    """A process and its CPU usage between two samples, where 1.0 is one full core."""

    row: NodeRow
    info: ProcessInfo
    share: float


def compute_cpu_usage(
    rows: Iterable[NodeRow],
    before: Mapping[str, Sequence[ProcessInfo]],
    after: Mapping[str, Sequence[ProcessInfo]],
    seconds: float,
) -> list[Usage]:
    """Compute each process's CPU usage between two samples, busiest first.

    A process that started after the first sample is counted from its start. Its creation time distinguishes
    it from an earlier process with the same pid. If the first sample lacks a node, its processes get 0.
    """
    usages = []
    for row in rows:
        known = {(info.pid, info.created): info.cpu for info in before.get(row.peer, ())}
        for info in after.get(row.peer, ()):
            used = info.cpu - known.get((info.pid, info.created), 0.0)
            usages.append(Usage(row, info, max(used, 0.0) / seconds if row.peer in before else 0.0))
    return sorted(usages, key=lambda usage: (-usage.share, usage.row.peer, usage.info.pid))


def _by_address(found: Mapping[str, Sequence[ProcessInfo]]) -> dict[str, tuple[str, ProcessInfo]]:
    return {f"{info.pid}@{peer}": (peer, info) for peer, infos in found.items() for info in infos}


def parent_addresses(found: Mapping[str, Sequence[ProcessInfo]]) -> dict[str, str]:
    """Return the parent's `PID@PEER` by that of each process whose parent is listed, on any node."""
    by_address = _by_address(found)
    parents = {}
    for address, (peer, info) in by_address.items():
        parent, lineage = f"{info.ppid}@{peer}", info.lineage
        far = by_address.get(lineage.parent) if lineage else None
        if lineage and far and round(far[1].created * 1000) == lineage.parent_time:
            parent = lineage.parent
        if parent in by_address and parent != address:
            parents[address] = parent
    return parents


def in_tree_order(found: Mapping[str, Sequence[ProcessInfo]]) -> list[tuple[str, str, ProcessInfo]]:
    """Return the processes of all nodes in tree order, each after its branch lines and its node's peer id.

    A process whose parent is not in the list is shown as a root. This happens if the account is not allowed
    to see the parent.
    """
    by_address = _by_address(found)
    parents = parent_addresses(found)
    children: dict[str, list[str]] = {}
    for address, parent in parents.items():
        children.setdefault(parent, []).append(address)
    roots = [address for address in by_address if address not in parents]
    out: list[tuple[str, str, ProcessInfo]] = []
    waiting = [("", "", address) for address in reversed(roots)]
    while waiting:
        lead, below, address = waiting.pop()
        out.append((lead, *by_address[address]))
        mine = children.pop(address, [])
        last = len(mine) - 1
        waiting += [
            (below + ("└─" if number == last else "├─"), below + ("  " if number == last else "│ "), child)
            for number, child in reversed(list(enumerate(mine)))
        ]
    # A faulty node could report a cycle of parents, which has no root. Show those processes too.
    out += [("", *by_address[address]) for left in children.values() for address in left]
    return out


def with_waiting_children(found: Mapping[str, Sequence[ProcessInfo]]) -> dict[str, list[ProcessInfo]]:
    """Add a row for each supervised child that has no process, because it waits for its restart.

    Such a row has a negative pid, and the child's last exit as its name.
    """
    running = {
        (info.lineage.parent or f"{info.ppid}@{peer}", info.lineage.child)
        for peer, infos in found.items()
        for info in infos
        if info.lineage and info.state != "exited"
    }
    rows = {peer: list(infos) for peer, infos in found.items()}
    for peer, infos in found.items():
        for info, child in ((parent, each) for parent in infos for each in parent.waiting):
            if (f"{info.pid}@{peer}", child.name) not in running:
                row = replace(
                    info, pid=-len(rows[peer]), ppid=info.pid, name=child.last_exit, args=(), memory=0
                )
                rows[peer].append(replace(row, lineage=Lineage(child.name, child.restarts)))
    return rows


def supervision_json(info: ProcessInfo) -> dict[str, object]:
    """Return a process's name and restart count under its supervisor; None for both if it has none."""
    if info.lineage is None or not info.lineage.child:
        return {"child": None, "restarts": None}
    return {"child": info.lineage.child, "restarts": info.lineage.restarts}
