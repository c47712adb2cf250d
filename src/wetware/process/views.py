"""Snapshots of the table: rows for a listing, and the same rows as a tree.

Invariants:

1. INIT is not listed.
2. The scheduler is queried while the rows are built, so that all rows show the same moment.
3. Nothing recurses, and the size of a row does not depend on its depth.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from wetware.process.entry import INIT_PID
from wetware.process.states import ALIVE

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from wetware.process.entry import Entry
    from wetware.process.reasons import ExitReason
    from wetware.process.states import Activity, DisplayState

__all__ = ["Row", "TreeRow", "listing", "subtree", "tree_rows"]


class Row(NamedTuple):
    """The row of a process in a process listing.

    Attributes:
        pid: the number of the process.
        ppid: the pid of the parent when the process was spawned.
        state: the state of the process. For a process in the `alive` state, this is the scheduler's state.
        reason: why the process is ending; None if it is not.
        created: the time of the spawn, in seconds since the epoch.
        suspended: whether the scheduler has suspended the process. A `paused` process may instead have been
            paused by its own handler.
        children: the number of children.
        links: the number of links, local and remote.
        cpu_seconds: CPU time used.
        memory_bytes: bytes of memories and tables held.
        output_bytes: bytes written to stdout and stderr.
        what: the executor's object for the process.
    """

    pid: int
    ppid: int
    state: DisplayState
    reason: ExitReason | None
    created: float
    suspended: bool
    children: int
    links: int
    cpu_seconds: float
    memory_bytes: int
    output_bytes: int
    what: object


class TreeRow(NamedTuple):
    """The row of a process in a process tree, with its depth. Rows are listed in printing order.

    Attributes:
        depth: the number of ancestors in this tree.
        last: whether the process is the last of its siblings; used to draw the tree's branches.
        row: the process.
    """

    depth: int
    last: bool
    row: Row


def process_row(entry: Entry, activity: Callable[[Entry], Activity] | None) -> Row:
    """Return the row of one process. Without `activity`, an alive process is shown as runnable."""
    state: DisplayState = "runnable"
    if entry.state != ALIVE:
        state = entry.state
    elif activity is not None:
        state = activity(entry)
    return Row(
        entry.pid,
        entry.ppid,
        state,
        entry.reason or entry.cause,
        entry.created,
        entry.suspended,
        len(entry.children or ()),
        len(entry.links or ()) + len(entry.foreign or ()),
        entry.cpu_seconds,
        entry.memory_bytes,
        entry.output_bytes,
        entry.what,
    )


def listing(entries: Iterable[Entry], activity: Callable[[Entry], Activity] | None) -> list[Row]:
    """Return the rows of these processes, ordered by pid."""
    return [process_row(entry, activity) for entry in sorted(entries, key=_pid)]


def subtree(root: Entry) -> Iterator[tuple[Entry, int, bool]]:
    """Walk a process and its descendants: parents first, siblings in spawn order.

    Yields:
        The process, its depth below the root, and whether it is the last of its siblings. If the root is
        INIT, it is skipped and its children have depth 0.
    """
    stack = [(root, -1 if root.pid == INIT_PID else 0, True)]
    while stack:
        entry, depth, last = stack.pop()
        if depth >= 0:
            yield entry, depth, last
        below = [(child, depth + 1, False) for child in (entry.children or {}).values()]
        if below:
            child, depth, _ = below[-1]
            below[-1] = (child, depth, True)
            stack += reversed(below)


def tree_rows(root: Entry, activity: Callable[[Entry], Activity] | None) -> list[TreeRow]:
    """Return the rows of a process and its descendants as a tree."""
    return [TreeRow(depth, last, process_row(entry, activity)) for entry, depth, last in subtree(root)]


def _pid(entry: Entry) -> int:
    return entry.pid
