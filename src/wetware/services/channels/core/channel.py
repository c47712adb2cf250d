"""The state machine of a Go-style channel, which matches senders with receivers. It does no I/O.

Invariants:

1. An operation (a send, a receive, or a select of several) completes once, with one of its cases. Its other
   cases then have no effect on any channel.
2. Values are received once each, in the order in which they were sent. A send completes when its value is in
   the buffer or, if that is full, when a receiver has it (`test_channel_core.py`).
3. A receiver may take a value *provisionally*. Until it accepts or returns the value, the value keeps its
   position, and a sender that waits for it is `reserved`.
4. After a close, nothing can be sent, but buffered values can still be received. Receivers see the close once
   no provisional value can come back.
5. A channel without senders ends like a closed one, but with the outcome `abandoned`. A channel without
   receivers fails its senders.

Tested in `tests/services/test_channel_core.py`.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections import OrderedDict
from itertools import count
from typing import TYPE_CHECKING, Any, Final, Generic, Literal, NamedTuple, TypeVar

from wetware.errors import LimitError, LocalError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.base.quota import Quota

__all__ = [
    "BLOCKED_CALLS_QUOTA",
    "BYTES_QUOTA",
    "Case",
    "Channel",
    "Item",
    "Operation",
    "Outcome",
    "cancel_operation",
    "start_operation",
]

V = TypeVar("V")
EndReason = Literal["closed", "abandoned"]
OutcomeKind = Literal["sent", "received", "closed", "abandoned"]

BYTES_QUOTA: Final = "bytes in channels"
BLOCKED_CALLS_QUOTA: Final = "waiting channel operations"
"""The name of the quota for blocked operations."""


class Case(Generic[V]):
    """An alternative (case) of a channel operation such as `select`: either a send or a receive.

    Attributes:
        channel: the channel of the case.
        value: the value to send; None for a receive.
        size: the size of the value in bytes.
        operation: the operation, once it has started.
        item: the channel's entry for the value.
    """

    __slots__ = ("channel", "item", "operation", "size", "value")

    def __init__(self, channel: Channel[V], value: V | None = None, size: int = 0) -> None:
        self.channel = channel
        self.value = value
        self.size = size
        self.operation: Operation
        self.item: Item[V] | None = None


class Operation:
    """A send, a receive or a select.

    Attributes:
        cases: the cases, exactly one of which will take effect.
        provisional: whether a value is received provisionally, to be accepted or returned later.
        reserved: whether a receiver has provisionally taken a value of this operation.
        done: whether the operation has completed.
        answer: the future, or other object, that the caller waits on.
    """

    __slots__ = ("answer", "cases", "done", "provisional", "reserved")

    def __init__(self, cases: Sequence[Case[Any]], provisional: bool = False, answer: Any = None) -> None:
        self.cases = cases
        self.provisional = provisional
        self.answer = answer
        self.reserved = False
        self.done = False

    @property
    def is_waiting(self) -> bool:
        """Whether the operation is still pending.

        A send is not considered pending while a receiver has provisionally taken its value.
        """
        return not self.done and not self.reserved


class Item(Generic[V]):
    """A value in a channel.

    Attributes:
        channel: the channel.
        value: the value itself.
        size: the size of the value in bytes.
        number: the value's sequence number within the channel.
        sender: the send case that offers the value. It becomes None once the value is in the buffer, because
            the send is then complete.
        taken: whether a receiver has provisionally taken the value.
    """

    __slots__ = ("channel", "number", "sender", "size", "taken", "value")

    def __init__(self, channel: Channel[V], value: V, size: int, number: int, sender: Case[V] | None) -> None:
        self.channel = channel
        self.value = value
        self.size = size
        self.number = number
        self.sender = sender
        self.taken = False


class Outcome(NamedTuple):
    """The completion of an operation.

    Attributes:
        operation: the operation.
        case: the case that took effect.
        how: `sent`, `received` (the value is in `item`), `closed`, or `abandoned` if no handle to the other
            end is left.
    """

    operation: Operation
    case: Case[Any]
    how: OutcomeKind
    item: Item[Any] | None = None


class Channel(Generic[V]):
    """The state of one channel: its buffer, and its pending sends and receives.

    Args:
        capacity: the number of values that the buffer holds.
        quota: the quota for waiting values and operations.
    """

    def __init__(self, capacity: int, quota: Quota) -> None:
        self._end: EndReason | None = None
        self._no_receivers = False
        self._capacity = capacity
        self._quota = quota
        self._numbers = count()
        self._items: OrderedDict[int, Item[V]] = OrderedDict()
        self._untaken: list[int] = []
        """The sorted numbers of the items that are not taken, so that no receive scans the taken ones."""
        self._blocked: OrderedDict[int, Item[V]] = OrderedDict()
        """The items that do not fit in the buffer."""
        self._receivers: OrderedDict[Case[V], None] = OrderedDict()

    def __len__(self) -> int:
        """Return the number of buffered values."""
        return len(self._items) - len(self._blocked)

    # --- closing ---
    def close(self) -> list[Outcome]:
        """Close the channel for senders.

        Raises:
            LocalError: the channel is already closed.
        """
        if self._end == "closed":
            raise LocalError("the channel is already closed")
        self._end = self._end or "closed"
        return _complete_ready_operations(self)

    def on_senders_gone(self) -> list[Outcome]:
        """End the channel, because all handles that could send to it or close it are gone."""
        self._end = self._end or "abandoned"
        return _complete_ready_operations(self)

    def on_receivers_gone(self) -> list[Outcome]:
        """End the channel, because all handles that could receive from it are gone."""
        self._end = self._end or "abandoned"
        self._no_receivers = True
        for number in self._untaken[::-1]:  # from the end, where removal moves nothing
            if (item := self._items[number]).sender is None:
                self._remove_item(item)
        return _complete_ready_operations(self)

    # --- operations ---
    def add_pending_case(self, case: Case[V]) -> None:
        """Add a pending send or receive to the channel's wait queue.

        Raises `LimitError` if the quota is full.
        """
        self._quota.acquire(BLOCKED_CALLS_QUOTA)
        if case.value is None:
            self._receivers[case] = None
            return
        try:
            self._quota.acquire(BYTES_QUOTA, case.size)
        except LimitError:
            self._quota.add(BLOCKED_CALLS_QUOTA, -1)
            raise
        item = case.item = Item(self, case.value, case.size, next(self._numbers), case)
        self._items[item.number] = self._blocked[item.number] = item
        self._untaken.append(item.number)

    def remove_pending_case(self, case: Case[V]) -> None:
        """Remove a pending send or receive from the channel's wait queue.

        A value that a receiver has provisionally taken stays in the channel until the receiver accepts or
        returns it.
        """
        if case in self._receivers:
            del self._receivers[case]
            self._quota.add(BLOCKED_CALLS_QUOTA, -1)
        item, case.item = case.item, None
        if item is not None and item.sender is case and not item.taken:
            self._remove_item(item)

    def _remove_item(self, item: Item[V]) -> None:
        if self._items.pop(item.number, None) is not None:
            if not item.taken:
                del self._untaken[bisect_left(self._untaken, item.number)]
            self._quota.add(BYTES_QUOTA, -item.size)
            if self._blocked.pop(item.number, None) is not None:
                self._quota.add(BLOCKED_CALLS_QUOTA, -1)

    def perform_ready_cases(self, done: _StepOutcomes) -> None:
        """Perform every pending send and receive that can proceed now."""
        if self._end is not None:
            for item in list(self._blocked.values()):
                if _is_available(item) and item.sender is not None:
                    done.add(item.sender, self._end)
        self._fill_buffer(done)
        while (pair := self._next_receiver_and_item()) is not None:
            case, item = pair
            item.taken = True
            del self._untaken[bisect_left(self._untaken, item.number)]
            if item.sender is not None:
                item.sender.operation.reserved = True
            done.add(case, "received", item)
            if not case.operation.provisional:
                self.commit_receive(item, done)
            self._fill_buffer(done)
        if self._end is not None and not self._items:
            for case in list(self._receivers):
                if case.operation.is_waiting:
                    done.add(case, self._end)

    def _fill_buffer(self, done: _StepOutcomes) -> None:
        """Move the values of blocked senders into the buffer, while it has space."""
        while self._blocked and len(self) < self._capacity and self._end is None:
            for item in self._blocked.values():
                if _is_available(item):
                    break
            else:
                return
            if item.sender is None:
                return
            case, item.sender = item.sender, None
            del self._blocked[item.number]
            self._quota.add(BLOCKED_CALLS_QUOTA, -1)
            done.add(case, "sent")

    def _next_receiver_and_item(self) -> tuple[Case[V], Item[V]] | None:
        """Return the first waiting receiver and the first value that it can receive, or None.

        A select never receives a value that it sends itself.
        """
        if not self._receivers or (first := self._first_available_item()) is None:
            return None
        for case in self._receivers:
            operation = case.operation
            if operation.is_waiting:
                own = first.sender is not None and first.sender.operation is operation
                if (item := self._first_available_item(besides=operation) if own else first) is not None:
                    return case, item
        return None

    def _first_available_item(self, besides: Operation | None = None) -> Item[V] | None:
        """Return the first receivable value. `besides` is an operation whose own values are skipped."""
        for number in self._untaken:
            item = self._items[number]
            sender = item.sender
            if _is_available(item) and (sender is None or sender.operation is not besides):
                return item
        return None

    # --- provisional receives ---
    def commit_receive(self, item: Item[V], done: _StepOutcomes) -> None:
        """Remove a received value permanently, and complete the operation that sent it."""
        self._remove_item(item)
        if item.sender is not None and not item.sender.operation.done:
            done.add(item.sender, "sent")

    def confirm_receipt(self, item: Item[V]) -> list[Outcome]:
        """Confirm the receipt of a provisionally taken value, and remove the value from the channel."""
        if not item.taken or item.number not in self._items:
            return []
        done = _StepOutcomes()
        self.commit_receive(item, done)
        done.channels.append(self)
        return done.run_to_completion()

    def requeue(self, item: Item[V]) -> list[Outcome]:
        """Put a provisionally taken value back at its original position in the channel."""
        if not item.taken or item.number not in self._items:
            return []
        item.taken = False
        insort(self._untaken, item.number)
        operation = None if item.sender is None else item.sender.operation
        # no receiver is left, or the send was withdrawn
        if self._no_receivers if operation is None else operation.done:
            self._remove_item(item)
        if operation is None or operation.done:
            return _complete_ready_operations(self)
        operation.reserved = False
        return _complete_ready_operations(*[case.channel for case in operation.cases])


class _StepOutcomes:
    """Collects the effects of one change to a channel.

    These are the operations that have completed, and the channels on which further operations may now
    proceed.
    """

    __slots__ = ("channels", "outcomes")

    def __init__(self, *channels: Channel[Any]) -> None:
        self.outcomes: list[Outcome] = []
        self.channels: list[Channel[Any]] = list(channels)

    def add(self, case: Case[Any], how: OutcomeKind, item: Item[Any] | None = None) -> None:
        """Record that `case` was performed, which completes its send, receive or select operation."""
        operation = case.operation
        operation.done, operation.reserved = True, False
        for each in operation.cases:
            each.channel.remove_pending_case(each)
            if each.channel is not case.channel:
                self.channels.append(each.channel)
        self.outcomes.append(Outcome(operation, case, how, item))

    def run_to_completion(self) -> list[Outcome]:
        """Perform pending sends and receives until none can proceed, and return all outcomes."""
        while self.channels:
            self.channels.pop(0).perform_ready_cases(self)
        return self.outcomes


def _is_available(item: Item[Any]) -> bool:
    return not item.taken and (item.sender is None or item.sender.operation.is_waiting)


def _complete_ready_operations(*channels: Channel[Any]) -> list[Outcome]:
    return _StepOutcomes(*channels).run_to_completion()


def start_operation(operation: Operation) -> list[Outcome]:
    """Start a send, receive or select. If several of its cases can proceed, the first one is performed.

    Raises:
        LimitError: too many values or operations are waiting. The operation was not started.
    """
    outcomes: list[Outcome] = []
    for case in operation.cases:
        case.operation = operation
    for case in operation.cases:
        try:
            case.channel.add_pending_case(case)
        except LimitError:
            cancel_operation(operation)
            raise
        outcomes += _complete_ready_operations(case.channel)
        if operation.done:
            break
    return outcomes


def cancel_operation(operation: Operation) -> list[Outcome]:
    """Cancel a pending send, receive or select.

    If a receiver has provisionally taken the value being sent, the receiver may still accept that value.
    """
    if operation.done:
        return []
    operation.done, operation.reserved = True, False
    for case in operation.cases:
        case.channel.remove_pending_case(case)
    return _complete_ready_operations(*[case.channel for case in operation.cases])
