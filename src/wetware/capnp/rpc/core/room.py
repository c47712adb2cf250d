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

__all__ = ["Room", "Shortage", "ShortageState"]

CALLS_STALL_SECONDS: Final = 3
"""How long calls wait on a full connection, before and after the probes."""
BYTES_STALL_SECONDS: Final = 12
"""The same once more, before large calls fail. Few of them can fill a connection, and each may be slow."""


class ShortageState(enum.Enum):
    """Whether the calls in progress are expected to free a resource."""

    MOVING = enum.auto()
    CHECKING = enum.auto()
    """Nothing has moved for a while. Probes are looking for a receiver that has yet to read its calls."""
    BEGUN = enum.auto()
    """All calls in progress have begun. That may have been just now, so they get time to end."""
    STALLED = enum.auto()
    """They have not ended, and may be waiting for a queued one. No call waits any longer."""


class Shortage:
    """The queues that wait for one resource of the connection. They take turns.

    Args:
        stall_seconds: the time without movement until `CHECKING`, and again from `BEGUN` to `STALLED`; None
            if the resource does not depend on the end of any call.

    Attributes:
        unconfirmed: while checking, the queues that have not been probed.
    """

    __slots__ = ("_seconds", "_stall_seconds", "queues", "state", "unconfirmed")

    def __init__(self, *, stall_seconds: int | None) -> None:
        self._seconds = 0
        self._stall_seconds = stall_seconds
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
        if is_short:
            return self.state is not ShortageState.STALLED
        self.note_movement()
        return False

    def note_movement(self) -> None:
        """Record that there is room, or will be."""
        self._seconds = 0
        self.state = ShortageState.MOVING
        self.unconfirmed.clear()

    def tick(self) -> bool:
        """Let one second pass. Return True if the check for a deadlock begins."""
        is_timed = self.state in (ShortageState.MOVING, ShortageState.BEGUN)
        if not self.queues or self._stall_seconds is None or not is_timed:
            return False
        self._seconds += 1
        if self._seconds < self._stall_seconds:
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
        peer_bytes: the peer's `call_bytes_in`, by default the same as this end's.
        stall_factor: the multiple of `max_bytes` that may be in progress once the calls have stalled.
        shortages: what queues can wait for, in the order in which a call needs it.
        used_bytes: the total size of the counted calls in progress.
    """

    __slots__ = (
        *("_connection", "_for_bytes", "_for_calls", "_for_last_bytes", "_for_patient", "_for_transport"),
        *("max_bytes", "max_calls", "peer_bytes", "shortages", "stall_factor", "used_bytes"),
    )

    def __init__(self, connection: Connection) -> None:
        limits = connection.limits
        self._connection = connection
        self._for_transport = Shortage(stall_seconds=None)
        self._for_calls = Shortage(stall_seconds=CALLS_STALL_SECONDS)
        self._for_patient = Shortage(stall_seconds=None)
        self._for_bytes = Shortage(stall_seconds=CALLS_STALL_SECONDS)
        self._for_last_bytes = Shortage(stall_seconds=BYTES_STALL_SECONDS)
        self.shortages = (
            self._for_transport,
            self._for_calls,
            self._for_patient,
            self._for_bytes,
            self._for_last_bytes,
        )
        self.max_bytes = limits.call_bytes_out
        self.max_calls = min(limits.calls_out, limits.questions)
        self.peer_bytes = limits.call_bytes_in
        self.stall_factor = 1.5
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
        if interface_id and interface_id == connection.limits.patient_interface:
            # An idle queue may pass the others: they may all be waiting for its call.
            is_in_turn = queue.running > 0 or free_calls <= self.max_calls // 64
            if is_in_turn and self._for_patient.holds_up(queue, is_short=free_calls <= self.max_calls // 32):
                return self._for_patient
        elif self._for_calls.holds_up(queue, is_short=free_calls <= 0):
            return self._for_calls
        if not size or self._fits_reserve(queue, size):
            return None
        if self._for_bytes.holds_up(queue, is_short=self._exceeds(size, self.max_bytes)):
            return self._for_bytes
        is_short = self._exceeds(size, self._max_stalled_bytes)
        return self._for_last_bytes if self._for_last_bytes.holds_up(queue, is_short=is_short) else None

    @property
    def _max_stalled_bytes(self) -> int:
        """What a stalled connection may have in progress. A guest runs out of memory before it refuses."""
        return min(int(self.max_bytes * self.stall_factor), self.peer_bytes * 63 // 64)

    def _exceeds(self, size: int, limit: int) -> bool:
        # A call that is larger than the limit must not need a connection without any other call.
        return self.used_bytes + size > limit and self.used_bytes > self.max_bytes // 8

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

    def expect_room(self, size: int) -> None:
        """Note that a call of this size was cancelled. Its room is free once the peer has confirmed that."""
        self._for_calls.note_movement()
        if size:
            self._for_bytes.note_movement()
            self._for_last_bytes.note_movement()

    def refusal(self, size: int) -> OverloadedError | None:
        """Return the error for a call that need not wait any longer, but still does not fit."""
        limit = self._max_stalled_bytes
        if not (size and self._for_last_bytes.state is ShortageState.STALLED and self._exceeds(size, limit)):
            return None
        return OverloadedError(
            f"this call was not sent, because calls with {self.used_bytes} bytes of arguments have begun "
            f"(maximum {limit}), and none has ended for {2 * (CALLS_STALL_SECONDS + BYTES_STALL_SECONDS)} s: "
            "make fewer large calls at once, or give a sandboxed caller or callee more memory",
            limit="call_bytes_out",
            used=self.used_bytes + size,
            allowed=limit,
        )
