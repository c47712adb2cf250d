"""A process's entry in the process table.

Invariants:

1. A process is identified by its entry, not its pid: if the pid is reused, the old entry still refers to the
   old process (transcript pid-wrap).
2. An entry stays valid after its process has left the table. It retains the pid, exit reason and usage
   statistics, but no references to other entries. A late wait, monitor or link is therefore answered
   immediately (late-answers, test_ended_process_holds_no_references_to_other_processes).
3. Only the table modifies an entry, except for `what` and the usage statistics, which the executor sets.
4. Collections that most processes never need are None until first used, to save memory.
5. All collections preserve insertion order, so the same stimuli always produce the same instructions.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.errors import InternalError
from wetware.process.states import ALIVE, NEXT_STATES, PAUSED, STARTING, Lifecycle

if TYPE_CHECKING:
    from collections.abc import Hashable

    from wetware.process.budget import Budgets
    from wetware.process.owner import Owner
    from wetware.process.reasons import ExitReason

__all__ = ["FIRST_PID", "INIT_PID", "MAX_PID", "Entry", "is_live_requester"]

INIT_PID: Final = 1
"""The root of the process tree. It runs no program, cannot be killed, and is not listed."""

FIRST_PID: Final = 2
"""The pid of the first process."""

MAX_PID: Final = 0xFFFF_FFFF
"""Pids are UInt32 on the wire; after this one they wrap around to `FIRST_PID`."""

_MAX_SHOWN_LINKS: Final = 8


class Entry:
    """A process's record in the process table. It stays valid after the process has exited.

    Attributes:
        pid: the number of the process in this table.
        ppid: the pid of the parent when the process was spawned; 1 for children of INIT, the root process.
            The value does not change when the parent ends.
        reason: the exit reason; None until the fiber has stopped permanently.
        created: the spawn time that the caller supplied, in seconds since the epoch.
        suspended: whether the scheduler has suspended the fiber; False if the process was paused by its own
            handler.
        may_spawn: False as soon as the process or any of its ancestors is ending.
        max_children: the maximum number of live children; None (for INIT) means no limit.
        owner: the account for which the process runs; None for the node itself.
        budgets: the budgets that the process counts against until it is released.

    Written by the executor:
        what: the executor's object for the process.
        cpu_seconds: CPU time used.
        memory_bytes: peak size of its WebAssembly memories and tables.
        output_bytes: bytes written to stdout and stderr.
        remote_children: the number of its children on other nodes, while the process is live.
    """

    __slots__ = (
        "budgets",
        "cause",
        "children",
        "cpu_seconds",
        "created",
        "foreign",
        "handler",
        "links",
        "max_children",
        "may_spawn",
        "memory_bytes",
        "monitors",
        "output_bytes",
        "owner",
        "parent",
        "pause_delivered",
        "pending_pause",
        "pid",
        "ppid",
        "reason",
        "remote_children",
        "state",
        "suspended",
        "waits",
        "what",
    )

    def __init__(
        self, pid: int, parent: Entry | None, created: float, what: object, max_children: int | None
    ) -> None:
        self.pid = pid
        self.ppid = 0 if parent is None else parent.pid
        self.state = STARTING  # type: ignore[misc]  # see above
        self.reason: ExitReason | None = None
        self.created = created
        self.what = what
        # the tree
        self.parent = parent
        self.children: dict[int, Entry] | None = None
        self.remote_children = 0
        self.max_children = max_children
        self.may_spawn = True
        self.owner: Owner | None = None
        self.budgets: Budgets = ()
        # notified when the process exits
        self.links: dict[Entry, None] | None = None
        self.foreign: dict[Hashable, None] | None = None
        self.waits: dict[Hashable, None] | None = None
        self.monitors: dict[Hashable, None] | None = None
        # why the process is ending; `reason` is only set once the fiber has stopped
        self.cause: ExitReason | None = None
        # Pause state: whether the guest has a pause handler, whether that was called, whether the fiber is
        # suspended, and a pause requested before the start (None if there is none; otherwise whether it is
        # forced).
        self.handler = False
        self.pause_delivered = False
        self.suspended = False
        self.pending_pause: bool | None = None
        # written by the executor
        self.cpu_seconds = 0.0
        self.memory_bytes = 0
        self.output_bytes = 0

    if TYPE_CHECKING:  # a plain slot, declared read-only so that only `transition_to` writes it

        @property
        def state(self) -> Lifecycle:
            """The lifecycle state of the process.

            The scheduler's states `running`, `runnable` and `waiting` are all reported as `alive`.
            """

    def transition_to(self, state: Lifecycle) -> None:
        """Change the state. Raises `InternalError` for a transition that is not in `TRANSITIONS`."""
        if state not in NEXT_STATES[self.state]:
            raise InternalError(f"invalid transition to state {state}, please report this: {self.describe()}")
        self.state = state  # type: ignore[misc]  # see above

    @property
    def live(self) -> bool:
        """Whether the process is neither ending nor exited. Only a live process's requests take effect."""
        return self.state in _LIVE_STATES

    @property
    def child_count(self) -> int:
        """The number of children that count against `max_children`."""
        return len(self.children or ()) + self.remote_children

    def is_in_subtree_of(self, root: Entry) -> bool:
        """Return whether the process is `root` or one of its descendants. Takes O(depth) time."""
        entry: Entry | None = self
        while entry is not None and entry is not root:
            entry = entry.parent
        return entry is root

    def describe(self) -> str:
        """Return the state, links and watchers of the process in one line, for the text of an error."""
        parts = [f"process {self.pid} (child of {self.ppid}) is {self.state}"]
        if self.cause is not None:
            parts.append(f"was told to end: {self.cause}")
        if self.reason is not None:
            parts.append(f"stopped: {self.reason}")
        if self.links:
            pids = [str(other.pid) for other in self.links]
            more = f" and {len(pids) - _MAX_SHOWN_LINKS} more" if len(pids) > _MAX_SHOWN_LINKS else ""
            parts.append(f"linked to {', '.join(pids[:_MAX_SHOWN_LINKS])}{more}")
        for name, held in (
            ("links elsewhere", self.foreign),
            ("children", self.children),
            ("waits", self.waits),
            ("monitors", self.monitors),
        ):
            if held:
                parts.append(f"{len(held)} {name}")
        return "; ".join(parts)

    def __repr__(self) -> str:
        return f"<process {self.pid} {self.state}>"


def is_live_requester(by: Entry | None) -> bool:
    """Return whether a request made by the process `by` takes effect. None means the node itself."""
    return by is None or by.live


_LIVE_STATES: Final = frozenset({STARTING, ALIVE, PAUSED})
