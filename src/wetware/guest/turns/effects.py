"""The effects that the running turn has requested. They take place only if its node commits it."""

from __future__ import annotations

import itertools
from contextvars import ContextVar
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.turns import MAX_EFFECTS
from wetware.errors import LocalError

if TYPE_CHECKING:
    from wetware.guest.turns.state import StateFormat
    from wetware.schema.actors_capnp import Rows, Turns_Outgoing_Fields

__all__ = ["TURN", "Effects", "RefusedEffectError", "running_turn"]


class RefusedEffectError(LocalError, ValueError):
    """A turn cannot be committed. As a `ValueError`, it reaches any caller with its message."""


class Effects:
    """What one turn does beside changing its state.

    Attributes:
        actor: The object; None while its constructor runs.
        last_event: The number of the key's latest event before this turn.
        messages: The messages to send, by their name, or by their position if they have none.
        cancelled: The names of earlier messages to remove.
        kept_events: How many events the log keeps; -1 for all.
        rows: The changed rows, by their encoded keys. A deleted one is empty.
        stored_rows: Reads the others; None if there are none.
        unstarted_reads: How many calls of `rows.get` have not been awaited.
    """

    def __init__(
        self, key: str, method: str, last_event: int, state_format: StateFormat, *, is_read_only: bool
    ) -> None:
        self.format = state_format
        self.key = key
        self.method = method
        self.last_event = last_event
        self.is_read_only = is_read_only
        self.actor: object = None
        self.messages: dict[str | int, Turns_Outgoing_Fields] = {}
        self.positions = itertools.count()
        self.cancelled: set[str] = set()
        self.events: list[bytes] = []
        self.kept_events = -1
        self.rows: dict[str, bytes] = {}
        self.stored_rows: Rows | None = None
        self.unstarted_reads = 0
        self.is_deleted = False
        self.has_ended = False

    def check_allows(self, function: str) -> None:
        """Raise `RefusedEffectError` unless this turn may have an effect."""
        if self.actor is None:
            raise RefusedEffectError(
                f"the constructor cannot call `keyed.{function}`, as it runs before each call: use a method"
            )
        if self.is_read_only:
            raise RefusedEffectError(
                f"{self.method} is read-only, so it cannot call `keyed.{function}`: remove `keyed.read_only`"
            )

    def check_has_room(self) -> None:
        """Raise `RefusedEffectError` if one more message, cancellation, event or row would be too many."""
        if len(self.messages) + len(self.cancelled) + len(self.events) + len(self.rows) >= MAX_EFFECTS:
            raise RefusedEffectError(
                f"a call can send, cancel, emit and change rows at most {MAX_EFFECTS} times: put several "
                "items into one event or row, or send a message to this key that continues the work"
            )


TURN: Final[ContextVar[Effects | None]] = ContextVar("turn", default=None)
"""The turn that has started the running code. A callback or a thread can outlive it, and see later turns."""


def running_turn(function: str) -> Effects:
    """Return the turn that has started this code. Raises `LocalError` without one, or after its end."""
    turn = TURN.get()
    if turn is None:
        raise LocalError(
            f"`keyed.{function}` works only in a method of a durable actor: register the class with "
            "`actors.register`, and call it through `actors[CLASS][KEY]`. A method's thread must come from "
            "`asyncio.to_thread`"
        )
    if turn.has_ended:
        raise LocalError(
            f"`keyed.{function}` was called after the end of {turn.method}: use `keyed.send` for later work"
        )
    return turn
