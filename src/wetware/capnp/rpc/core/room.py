"""Counts what a connection's outgoing calls take, and decides whether a further one fits.

The invariants are described in `flow_control.py`, which holds the calls that do not.
"""

from __future__ import annotations

import enum
from collections import OrderedDict
from typing import TYPE_CHECKING, Final

from wetware.capnp.rpc.exceptions import OverloadedError

if TYPE_CHECKING:
    from wetware.capnp.rpc.core.call_queue import CallQueue
    from wetware.capnp.rpc.core.connection import Connection

__all__ = ["STALL_SECONDS", "Room", "Shortage", "ShortageState"]

STALL_SECONDS: Final = 60
"""How long calls wait on a full connection on which no call ends. The probes are sent halfway."""


class ShortageState(enum.Enum):
    """Whether the calls in progress are expected to free a resource."""

    MOVING = enum.auto()
    CHECKING = enum.auto()
    """Nothing has moved for a while. Probes are looking for a receiver that has yet to read its calls."""
    BEGUN = enum.auto()
    """All calls in progress have begun. That may have been just now, so they get time to end."""
    STALLED = enum.auto()
    """They have not ended, and may be waiting for a queued one. Calls that do not fit fail."""


class Shortage:
    """The queues that wait for one resource of the connection. They take turns.

    Args:
        limit: the name of the resource in `Limits`; empty if its calls wait for any time.

    Attributes:
        unconfirmed: while checking, the queues that have not been probed.
    """

    __slots__ = ("_seconds", "limit", "queues", "state", "unconfirmed")

    def __init__(self, limit: str = "") -> None:
        self._seconds = 0
        self.limit = limit
        self.queues: OrderedDict[CallQueue, None] = OrderedDict()
        self.state = ShortageState.MOVING
        self.unconfirmed: list[CallQueue] = []

    @property
    def first(self) -> CallQueue | None:
        """The queue whose turn it is."""
        return next(iter(self.queues)) if self.queues else None

    def holds_up(self, queue: CallQueue, *, is_short: bool) -> bool:
        """Return whether a queue's next call must wait. `is_short` is whether the call exceeds the limit."""
        if self.queues and self.first is not queue:
            return True  # or a large call could wait forever, while smaller ones take the room
        if not is_short:
            self.note_movement()
        return is_short

    def note_movement(self) -> None:
        """Record that there is room, or will be."""
        self._seconds = 0
        self.state = ShortageState.MOVING
        self.unconfirmed.clear()

    def tick(self) -> bool:
        """Let one second pass. Return True if the check for a deadlock begins."""
        is_timed = self.state in (ShortageState.MOVING, ShortageState.BEGUN)
        if not (self.queues and self.limit and is_timed):
            return False
        self._seconds += 1
        if self._seconds < STALL_SECONDS // 2:
            return False
        self._seconds = 0
        is_first_phase = self.state is ShortageState.MOVING
        self.state = ShortageState.CHECKING if is_first_phase else ShortageState.STALLED
        return is_first_phase


class Room:
    """The room for the outgoing calls of one connection.

    Attributes:
        max_bytes: the total size of the calls in progress beyond which further ones wait.
        max_calls: the same for their number.
        shortages: what queues can wait for, in the order in which a call needs it.
        used_bytes: the total size of the counted calls in progress.
    """

    __slots__ = (
        *("_connection", "_for_bytes", "_for_calls", "_for_patient", "_for_transport"),
        *("max_bytes", "max_calls", "shortages", "used_bytes"),
    )

    def __init__(self, connection: Connection) -> None:
        limits = connection.limits
        self._connection = connection
        self._for_transport = Shortage()
        self._for_calls = Shortage("calls_out")
        self._for_patient = Shortage()
        self._for_bytes = Shortage("call_bytes_out")
        self.shortages = (self._for_transport, self._for_calls, self._for_patient, self._for_bytes)
        self.max_bytes = limits.call_bytes_out
        self.max_calls = min(limits.calls_out, limits.questions)
        self.used_bytes = 0

    def find_shortage(self, queue: CallQueue, interface_id: int, size: int) -> Shortage | None:
        """Return what the next call of a queue must wait for, if the connection has no room for it."""
        connection = self._connection
        unsent = connection.wire.queued_bytes
        # With nothing unsent, waiting would free no memory.
        is_full = unsent > connection.limits.send_bytes or (unsent > 0 and not connection.can_buffer(size))
        if self._for_transport.holds_up(queue, is_short=is_full):
            return self._for_transport
        free_calls = self.max_calls - len(connection.questions.entries)
        if queue.is_patient or (interface_id and interface_id == connection.limits.patient_interface):
            # An idle queue may pass the others: they may all be waiting for its call.
            is_in_turn = queue.running > 0 or free_calls <= self.max_calls // 64
            if is_in_turn and self._for_patient.holds_up(queue, is_short=free_calls <= self.max_calls // 32):
                return self._for_patient
        elif self._for_calls.holds_up(queue, is_short=free_calls <= 0):
            return self._for_calls
        if not size or self._fits_reserve(queue, size):
            return None
        # A call that is larger than the limit must not need a connection without any other call.
        is_short = self.used_bytes + size > self.max_bytes and self.used_bytes > self.max_bytes // 8
        return self._for_bytes if self._for_bytes.holds_up(queue, is_short=is_short) else None

    def _fits_reserve(self, queue: CallQueue, size: int) -> bool:
        """Return whether a modest call may pass the large ones of receivers that fill the connection."""
        return (
            self._connection.limits.shares_room
            and not queue.unread_bytes
            and size <= self.max_bytes // 64
            and self.used_bytes + size <= self.max_bytes + self.max_bytes // 16
        )

    def is_window_full(self, queue: CallQueue, size: int) -> bool:
        """Return whether a queue's unread calls have their share, which shrinks as the connection fills."""
        if not (queue.unread and self._connection.limits.shares_room):
            return False
        # The reserve lets other queues send one call at a time, even after many receivers have stalled.
        free_calls = self.max_calls - self.max_calls // 8 - len(self._connection.questions.entries)
        if len(queue.unread) >= free_calls:
            return True
        has_large_calls = size > 0 and queue.unread_bytes > 0
        return has_large_calls and 7 * (queue.unread_bytes + size) > self.max_bytes - self.used_bytes

    def expect_room(self, *, frees_bytes: bool) -> None:
        """Note that a call has ended, or will once the peer has confirmed its cancellation."""
        self._for_calls.note_movement()
        if frees_bytes:
            self._for_bytes.note_movement()

    def refusal(self, queue: CallQueue, size: int) -> OverloadedError | None:
        """Return the error for a queue's next call, which does not fit, unless it should keep waiting."""
        shortage = queue.shortage
        if shortage is None or shortage.state is not ShortageState.STALLED or shortage.first is not queue:
            return None
        if queue.seconds < STALL_SECONDS:  # it came later, or its calls end without freeing this resource
            return None
        if shortage is self._for_calls:
            used, needed, allowed = len(self._connection.questions.entries), 1, self.max_calls
            running, advice = f"{used} calls", "make fewer calls at once"
        else:
            used, needed, allowed = self.used_bytes, size, self.max_bytes
            running = f"calls with {used} bytes of arguments"
            advice = "make fewer large calls at once, or give a sandboxed caller or callee more memory"
        return OverloadedError(
            f"this call was not sent, because {running} have begun (maximum {allowed}), and none has ended "
            f"for {STALL_SECONDS} s: {advice}",
            limit=shortage.limit,
            used=used + needed,
            allowed=allowed,
        )
