"""The states of a process, and every transition between them.

Invariants:

1. The table tracks the *lifecycle*: `starting`, `alive`, `paused`, `ending`, `exited`. Whether an alive
   process is runnable, running or waiting changes thousands of times a second, and only the scheduler knows
   it. `ProcessTable.snapshot(activity)` queries the scheduler, and shows that state instead of `alive`.
2. `TRANSITIONS` lists every transition of the lifecycle. `Entry.transition_to` is the only place that changes
   a state, and raises `InternalError` for a transition that is not listed. The simulation checks that each
   listed one occurs, and the diagram in the documentation is generated from the list.
3. `ending` leads only to `exited`, which is final: a process exits once.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal, NamedTuple, get_args

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = [
    "ALIVE",
    "ENDING",
    "EXITED",
    "NEXT_STATES",
    "PAUSED",
    "STARTING",
    "TRANSITIONS",
    "Activity",
    "DisplayState",
    "Lifecycle",
    "Transition",
    "diagram",
]

Lifecycle = Literal["starting", "alive", "paused", "ending", "exited"]
"""The states that the process table tracks."""

Activity = Literal["runnable", "running", "waiting"]
"""The scheduler's states of a live process."""

DisplayState = Literal["starting", "runnable", "running", "waiting", "paused", "ending", "exited"]
"""The states shown in listings: the lifecycle states, with `alive` replaced by the scheduler's state."""

STARTING: Final = "starting"
ALIVE: Final = "alive"
PAUSED: Final = "paused"
ENDING: Final = "ending"
EXITED: Final = "exited"


class Transition(NamedTuple):
    """A change from one state to another.

    Attributes:
        source: the state before; None for a new process.
        target: the state after.
        cause: a description of the events that cause it.
    """

    source: Lifecycle | None
    target: Lifecycle
    cause: str


_EXTERNAL_EXIT_CAUSES: Final = "killed, limit, link, parent's end, shutdown"

TRANSITIONS: Final[tuple[Transition, ...]] = (
    Transition(None, STARTING, "spawn"),
    Transition(STARTING, ALIVE, "started"),
    Transition(STARTING, PAUSED, "started, after pause"),
    Transition(STARTING, ENDING, f"did not start, {_EXTERNAL_EXIT_CAUSES}"),
    Transition(ALIVE, PAUSED, "pause"),
    Transition(PAUSED, ALIVE, "resume"),
    Transition(ALIVE, ENDING, f"exit, trap, {_EXTERNAL_EXIT_CAUSES}"),
    Transition(PAUSED, ENDING, f"exit, trap, {_EXTERNAL_EXIT_CAUSES}"),
    Transition(ENDING, EXITED, "stopped and released"),
)

NEXT_STATES: Final[Mapping[Lifecycle, frozenset[Lifecycle]]] = {
    state: frozenset(way.target for way in TRANSITIONS if way.source == state)
    for state in get_args(Lifecycle)
}
"""The states that may follow each state."""


def diagram() -> str:
    """Return `TRANSITIONS` as a Mermaid diagram. The scheduler's states appear as substates of `alive`."""
    lines = ["stateDiagram-v2"]
    lines += [f"    {way.source or '[*]'} --> {way.target}: {way.cause}" for way in TRANSITIONS]
    lines += [
        "    exited --> [*]",
        "    state alive {",
        "        runnable --> running: scheduled",
        "        running --> runnable: preempted",
        "        running --> waiting: host call",
        "        waiting --> runnable: answered",
        "    }",
    ]
    return "\n".join(lines) + "\n"
