"""A process's place in a supervision tree. It appears in listings, and grants nothing."""

from __future__ import annotations

import contextlib
from contextvars import ContextVar
from typing import TYPE_CHECKING, Final

from wetware.base.records import record

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.schema.process_capnp import Lineage as WireLineage
    from wetware.schema.process_capnp import Lineage_Fields

__all__ = ["Lineage", "current_lineage", "printable", "starting_child"]

MAX_NAME_LENGTH: Final = 100
MAX_RESTARTS: Final = (1 << 32) - 1


@record(frozen=True, slots=True)
class Lineage:
    """How a process is supervised, as reported by its spawner.

    Attributes:
        child: The name of its `Child`; empty if no supervisor has started it.
        restarts: How many instances of that child its supervisor has started before.
        parent: `PID@PEER` if its parent is on another node; otherwise empty.
        parent_time: That parent's spawn time in milliseconds, which distinguishes processes with one pid.
    """

    child: str = ""
    restarts: int = 0
    parent: str = ""
    parent_time: int = 0

    @classmethod
    def read(cls, wire: WireLineage) -> Lineage:
        """Decode a peer's message."""
        return cls(printable(wire.child), wire.restarts, printable(wire.parent), wire.parent_time)

    def fields(self) -> Lineage_Fields:
        """Return the fields of a `process.capnp:Lineage`."""
        return {
            "child": self.child,
            "restarts": self.restarts,
            "parent": self.parent,
            "parent_time": self.parent_time,
        }


def printable(text: str, length: int = MAX_NAME_LENGTH) -> str:
    """Truncate untrusted text, and replace its unprintable characters."""
    text = text[:length]
    return text if text.isprintable() else "".join(each if each.isprintable() else " " for each in text)


_starting: Final[ContextVar[list[Lineage]]] = ContextVar("starting_child")


@contextlib.contextmanager
def starting_child(name: str, restarts: int) -> Iterator[None]:
    """Label the processes that are spawned in this block, by whichever `spawn` a start function calls."""
    label = [Lineage(printable(str(name)), max(0, min(restarts, MAX_RESTARTS)))]
    token = _starting.set(label)
    try:
        yield
    finally:
        label.clear()  # tasks that were created in the block keep a copy of the context
        _starting.reset(token)


def current_lineage() -> Lineage | None:
    """Return the label for a process that is spawned now, if any."""
    label = _starting.get(None)
    return label[0] if label else None
