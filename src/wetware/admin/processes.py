"""The tree order and the CPU usage of listed processes. This module does no I/O."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from wetware.admin.nodes import NodeRow
    from wetware.spawn.process_info import ProcessInfo

__all__ = ["Usage", "compute_cpu_usage", "in_tree_order"]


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
    it from an earlier process with the same pid.
    """
    usages = []
    for row in rows:
        known = {(info.pid, info.created): info.cpu for info in before.get(row.peer, ())}
        for info in after.get(row.peer, ()):
            used = info.cpu - known.get((info.pid, info.created), 0.0)
            usages.append(Usage(row, info, max(used, 0.0) / seconds))
    return sorted(usages, key=lambda usage: (-usage.share, usage.row.peer, usage.info.pid))


def in_tree_order(infos: Iterable[ProcessInfo]) -> list[tuple[str, ProcessInfo]]:
    """Return one node's processes in tree order, each with the branch lines to draw before its pid.

    A process whose parent is not in the list is shown as a root. This happens if the account is not allowed
    to see the parent.
    """
    by_pid = {info.pid: info for info in infos}
    children: dict[int, list[ProcessInfo]] = {}
    roots = []
    for info in by_pid.values():
        if info.ppid in by_pid and info.ppid != info.pid:
            children.setdefault(info.ppid, []).append(info)
        else:
            roots.append(info)
    out: list[tuple[str, ProcessInfo]] = []
    waiting = [("", "", info) for info in reversed(roots)]
    while waiting:
        lead, below, info = waiting.pop()
        out.append((lead, info))
        mine = children.pop(info.pid, [])
        last = len(mine) - 1
        waiting += [
            (below + ("└─" if number == last else "├─"), below + ("  " if number == last else "│ "), child)
            for number, child in reversed(list(enumerate(mine)))
        ]
    # A faulty node could report a cycle of parents, which has no root. Show those processes too.
    out += [("", info) for left in children.values() for info in left]
    return out
