"""The entry of one process in the table.

Rules that hold here:

1. The entry identifies a process, and its pid does not: when the pid is reused, the old entry still means the
   old process (transcript pid-wrap).
2. An entry stays valid after its process has left the table. It keeps the pid, the reason and the figures,
   and no reference to other entries. So a late wait, monitor or link is answered at once
   (late-answers, test_an_ended_process_keeps_no_other_alive).
3. Only the table writes an entry, except for `what` and the figures, which the executor writes.
4. Sets that most processes never need are None until then, to save memory.
5. Every set keeps its order of insertion, so that the same stimuli give the same instructions.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.errors import InternalError
from wetware.process.states import ALIVE, NEXT, PAUSED, STARTING, Lifecycle

if TYPE_CHECKING:
    from collections.abc import Hashable

    from wetware.process.budget import Budgets
    from wetware.process.owner import Owner
    from wetware.process.reasons import ExitReason

__all__ = ["FIRST_PID", "INIT_PID", "MAX_PID", "Entry", "takes_effect"]

INIT_PID: Final = 1
"""The root of the tree. It is no program: it cannot be killed, and no listing shows it."""

FIRST_PID: Final = 2
"""The pid of the first process."""

MAX_PID: Final = 0xFFFF_FFFF
"""Pids are UInt32 on the wire; after the last one they start again at `FIRST_PID`."""

_SHOWN_LINKS: Final = 8


class Entry:
    """One process. It stays valid after the end of the process.

    Attributes:
        pid: the number of the process in this table.
        ppid: the pid of the parent at the spawn, 1 for children of INIT. It does not change when the parent
            ends.
        reason: the exit reason; None until the fiber has stopped for good.
        created: the time of the spawn as the caller gave it, in seconds since the epoch.
        suspended: whether the scheduler leaves the process out; False in a paused process whose own handler
            paused it.
        may_spawn: False as soon as the process or any of its ancestors is ending.
        max_children: the most children at one time; None (INIT): as many as the table holds.
        owner: the account for which the process runs; None for the node itself.
        budgets: the budgets in which the process counts until it is released.

    Written by the executor:
        what: the executor's object for the process.
        cpu_seconds: CPU time used.
        memory_bytes: bytes of memories and tables held, the highest seen.
        output_bytes: bytes written to stdout and stderr.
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
        "pending_pause",
        "pid",
        "ppid",
        "reason",
        "state",
        "suspended",
        "told_pause",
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
        self.max_children = max_children
        self.may_spawn = True
        self.owner: Owner | None = None
        self.budgets: Budgets = ()
        # notified of the end
        self.links: dict[Entry, None] | None = None
        self.foreign: dict[Hashable, None] | None = None
        self.waits: dict[Hashable, None] | None = None
        self.monitors: dict[Hashable, None] | None = None
        # why the process was told to end; `reason` is set when the fiber has stopped
        self.cause: ExitReason | None = None
        # whether the guest has a handler of its own, and whether that was called; whether the fiber is
        # suspended; and the pause that was requested before the start (None: no pause; else whether by force)
        self.handler = False
        self.told_pause = False
        self.suspended = False
        self.pending_pause: bool | None = None
        # written by the executor
        self.cpu_seconds = 0.0
        self.memory_bytes = 0
        self.output_bytes = 0

    if TYPE_CHECKING:  # a plain slot, which `enter` alone may write: the type checker sees to that

        @property
        def state(self) -> Lifecycle:
            """Its lifecycle; `running`, `runnable` and `waiting` are the scheduler's and all `alive` here."""

    def enter(self, state: Lifecycle) -> None:
        """Change the state. Raises `InternalError` for a transition that is not in `TRANSITIONS`."""
        if state not in NEXT[self.state]:
            raise InternalError(f"invalid transition to state {state}, please report this: {self.describe()}")
        self.state = state  # type: ignore[misc]  # see above

    @property
    def live(self) -> bool:
        """Whether the process is neither ending nor ended. Only then do its requests take effect."""
        return self.state in _LIVE

    def is_within(self, root: Entry) -> bool:
        """Whether the process is `root` or below it in the tree. Takes time proportional to its depth."""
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
            more = f" and {len(pids) - _SHOWN_LINKS} more" if len(pids) > _SHOWN_LINKS else ""
            parts.append(f"linked to {', '.join(pids[:_SHOWN_LINKS])}{more}")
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


def takes_effect(by: Entry | None) -> bool:
    """Whether a request by this process takes effect. None stands for the node itself."""
    return by is None or by.live


_LIVE: Final = frozenset({STARTING, ALIVE, PAUSED})
