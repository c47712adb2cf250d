"""A linearizability checker: could a single machine have produced this history of operations?

The search is Wing and Gong's ("Testing and Verifying Concurrent Objects", 1993), with Lowe's memoization
("Testing for linearizability", 2017). Histories are first partitioned by key, which is valid because
linearizability is local (Herlihy and Wing, 1990), and makes long histories cheap.

Rules:

1. An operation takes effect once, between its call and its return.
2. An operation without a return may have taken effect at any time after its call, or never.
3. If one operation returned before another was called, they keep that order. At equal times they overlap.
4. A read-only operation is placed as early as it fits, and no other position is tried: any valid order stays
   valid when the operation is moved there.
5. A search state is skipped if one already failed with the same completed operations and model state, and a
   subset of its operations without a return.
6. An operation without a return is placed only if it affects the next one.

Tests: `tests/raft/test_linearizability.py`, which compares with a search of all permutations.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Protocol

from wetware.errors import LimitError, LocalError

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterable, Sequence

__all__ = ["Model", "Operation", "Register", "Violation", "check", "check_register"]


@dataclass(frozen=True, slots=True)
class Operation:
    """A client's operation, with the times of its call and its return.

    Attributes:
        client: the caller.
        key: the key. Operations on different keys are independent.
        input: the request.
        output: the response; meaningless if `returned` is None.
        called: the time of the call, in any unit.
        returned: the time of the response; None if there was none.
    """

    client: Hashable
    key: Hashable
    input: Any
    output: Any
    called: float
    returned: float | None

    def __str__(self) -> str:
        answer = "no answer" if self.returned is None else f"{self.output!r} at {self.returned}"
        return f"client {self.client} at {self.called}: {self.input!r} on {self.key!r} -> {answer}"


class Model(Protocol):
    """The sequential specification that a history is checked against. States are hashable and immutable.

    A model may have a method `reads(operation)`, which returns whether an operation with this output leaves
    every state unchanged. This method makes long histories faster to check (rule 4 in the module docstring).
    """

    def initial(self) -> Hashable:
        """Return the state of a key before its first operation."""

    def step(self, state: Hashable, operation: Operation) -> tuple[bool, Hashable]:
        """Return whether the operation's output is possible in this state, and the state after it.

        If `operation.returned` is None, any output is possible.
        """


class Register:
    """A model with one value per key, initially None.

    The inputs are tuples, with these outputs:

    =====================  ============================================
    ``("get",)``           the value
    ``("put", value)``     anything
    ``("cas", old, new)``  True if it held `old` and now holds `new`
    =====================  ============================================
    """

    def initial(self) -> Hashable:
        """Return None, the value of an unwritten key."""
        return None

    def step(self, state: Hashable, operation: Operation) -> tuple[bool, Hashable]:
        """As `Model.step`."""
        match operation.input:
            case ("get",):
                return operation.returned is None or operation.output == state, state
            case ("put", value):
                return True, value
            case ("cas", old, new):
                done = state == old
                return operation.returned is None or operation.output == done, new if done else state
        raise LocalError(f"unknown register operation {operation.input!r}: use get, put or cas")

    def reads(self, operation: Operation) -> bool:
        """Return whether the operation is a `get`, or a `cas` that is known to have failed."""
        kind = operation.input[:1]
        return kind == ("get",) or (
            kind == ("cas",) and operation.returned is not None and operation.output is False
        )


@dataclass(frozen=True, slots=True)
class Violation:
    """A history that is not linearizable.

    Attributes:
        key: the affected key.
        explained: the longest valid ordering of operations that was found.
        unexplained: the operation that had to come next in that ordering, but could not be linearized.
    """

    key: Hashable
    explained: tuple[Operation, ...]
    unexplained: Operation

    def __str__(self) -> str:
        tail = "\n".join(f"  {operation}" for operation in self.explained[-12:])
        return (
            f"no order explains the operations on {self.key!r}; the longest found ends with\n{tail}\n"
            f"and cannot go on with\n  {self.unexplained}"
        )


def check(history: Iterable[Operation], model: Model, *, limit: int = 2_000_000) -> Violation | None:
    """Return the first violation found, or None if the history is linearizable.

    Args:
        history: the operations, in any order.
        model: the expected behaviour of each key.
        limit: the maximum number of search states per key.

    Raises:
        LimitError: the search did not finish within the limit.
        LocalError: an operation returns before it is called.
    """
    keys: dict[Hashable, list[Operation]] = {}
    for operation in history:
        if operation.returned is not None and operation.returned < operation.called:
            raise LocalError(f"an operation returns before it is called: {operation}")
        keys.setdefault(operation.key, []).append(operation)
    for key, operations in keys.items():
        violation = _check_key(key, operations, model, limit)
        if violation is not None:
            return violation
    return None


def check_register(history: Iterable[Operation], *, limit: int = 2_000_000) -> Violation | None:
    """Run `check` with a `Register` for each key."""
    return check(history, Register(), limit=limit)


def _timeline(operations: Sequence[Operation]) -> list[int]:
    """Return calls and returns in time order. Operation n's call is 2n, and its return 2n + 1."""
    events = [(operation.called, 0, 2 * number) for number, operation in enumerate(operations)]
    events += [
        (operation.returned, 1, 2 * number + 1)
        for number, operation in enumerate(operations)
        if operation.returned is not None
    ]
    return [event for _, _, event in sorted(events)]


def _check_key(key: Hashable, operations: Sequence[Operation], model: Model, limit: int) -> Violation | None:
    reads: Callable[[Operation], bool] = getattr(model, "reads", lambda _: False)
    operations = [one for one in operations if one.returned is not None or not reads(one)]
    reading = [reads(operation) for operation in operations]
    timeline = _timeline(operations)
    # a doubly linked list over the events, so that taking an operation out and putting it back costs nothing
    end = 2 * len(operations)
    after, before = [end] * (end + 1), [end] * (end + 1)
    for left, right in zip([end, *timeline], [*timeline, end], strict=True):
        after[left], before[right] = right, left

    step: Callable[[Hashable, Operation], tuple[bool, Hashable]] = model.step
    state = model.initial()
    taken = unanswered = 0  # bitmaps of the placed operations, with and without a return
    answered = sum(operation.returned is not None for operation in operations)
    order: list[tuple[int, Hashable]] = []  # operation, state before it
    longest: tuple[int, ...] = ()
    stuck = -1
    visited: dict[tuple[int, Hashable], list[int]] = {}  # values: the `unanswered` bitmaps seen
    places = 0
    event = after[end]
    while answered:
        chosen, next_state = -1, state
        if event == after[end]:  # a new search state: try read-only operations first
            while event % 2 == 0 and event != end and chosen < 0:
                if reading[event >> 1] and step(state, operations[event >> 1])[0]:
                    chosen = event >> 1
                event = after[event]
            if chosen < 0:
                event = after[end]
        while chosen < 0 and event % 2 == 0 and event != end:
            operation = operations[event >> 1]
            possible, next_state = step(state, operation)
            possible = possible and not reading[event >> 1]
            if operation.returned is None:
                possible = possible and next_state != state
            if possible and order and operations[order[-1][0]].returned is None:  # rule 6
                possible = step(order[-1][1], operation) != (True, next_state)
            if possible:
                chosen = event >> 1
            event = after[event]
        if chosen >= 0:
            returns = operations[chosen].returned is not None
            place = (taken | returns << chosen, next_state)
            used = unanswered | (not returns) << chosen
            seen = visited.setdefault(place, [])
            if any(not earlier & ~used for earlier in seen):  # rule 5
                if not reading[chosen]:
                    continue
            else:
                if places >= limit:
                    raise LimitError(
                        f"no result within {limit} search states for key {key!r}: raise `limit`, or "
                        f"record fewer operations that overlap",
                        limit="limit",
                        used=places,
                        allowed=limit,
                    )
                places += 1
                seen.append(used)
                order.append((chosen, state))
                (taken, state), unanswered = place, used
                _unlink_event(after, before, 2 * chosen)
                if returns:
                    _unlink_event(after, before, 2 * chosen + 1)
                    answered -= 1
                event = after[end]
                continue
        # Reached the return of an unplaced operation, so backtrack.
        if stuck < 0 or len(order) > len(longest):
            longest, stuck = tuple(number for number, _ in order), _first_returning_operation(after, end)
        number = -1
        while number < 0 or reading[number]:
            if not order:
                return Violation(key, tuple(operations[number] for number in longest), operations[stuck])
            number, state = order.pop()
            if operations[number].returned is not None:
                taken &= ~(1 << number)
                _relink_event(after, before, 2 * number + 1)
                answered += 1
            else:
                unanswered &= ~(1 << number)
            _relink_event(after, before, 2 * number)
        event = after[2 * number]
    return None


def _first_returning_operation(after: list[int], end: int) -> int:
    """Return the operation that returns first, among the operations that are not linearized yet."""
    event = after[end]
    while event % 2 == 0:
        event = after[event]
    return event >> 1


def _unlink_event(after: list[int], before: list[int], event: int) -> None:
    after[before[event]], before[after[event]] = after[event], before[event]


def _relink_event(after: list[int], before: list[int], event: int) -> None:
    after[before[event]] = before[after[event]] = event
