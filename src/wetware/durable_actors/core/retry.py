"""Compares an attempt of a job or a turn with the changes that its earlier attempts have committed. No I/O.

A call's id depends on its arguments, so its receipt alone stops only an identical call. Invariants:

1. A call that has changed nothing so far is withheld while a committed call of the same method and key has
   not been repeated, unless this attempt has read that key. It is probably that call, with the time or a
   random value among its arguments. After a read, only a committed call with the same arguments counts.
2. An earlier call that has changed nothing is answered as before if a change has followed it, so that the
   program reaches that change again. Otherwise it runs again, so that a refusal is not stale.
3. An earlier error runs again, unless a change with the same arguments has followed it, as in a retry loop.
4. An attempt that has changed a key, and then again while it handled its fatal exception, has no successor:
   that would get the first change's receipt, although the second may have undone it. A call that has
   changed other keys counts as a change of every key.
5. Whatever the program sends or reports, it can only stop its own retries, and the memory here is bounded by
   `MAX_REMEMBERED_CALLS`, and by the stored changes.

Tests: `tests/durable_actors/test_retries.py`, `test_retry_histories.py` and `test_durable_simulation.py`.
"""

from __future__ import annotations

from collections import Counter
from itertools import chain
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.guest_protocol.attempts import WITHHELD, call_checksum
from wetware.durable_actors.core.call_text import describe_arguments
from wetware.durable_actors.core.records import Change
from wetware.durable_actors.core.turn import Effect, Reply

if TYPE_CHECKING:
    from collections.abc import Container, Iterable, Iterator, Mapping

    from wetware.durable_actors.core.turn import Origin, Request, Response

__all__ = ["Retry"]

MAX_REMEMBERED_CALLS: Final = 4096
"""Of each kind, since no account is charged for them. Forgetting one never lets a change be made twice."""


class _Target(NamedTuple):
    """A method of a key."""

    name: str
    key: str
    method: str

    @classmethod
    def of(cls, call: Request | Change) -> _Target:
        return cls(call.name, call.key, call.method)

    def __str__(self) -> str:
        return f"{self.name}[{self.key!r:.60}].{self.method}"


class Retry:
    """What one attempt knows. The first attempt is one without earlier changes.

    Attributes:
        dead_end: why no further attempt may follow a failure of this one; empty if one may.
    """

    def __init__(self) -> None:
        self.dead_end = ""
        self._last_change = 1  # the revision of the latest earlier change
        self._earlier: set[str] = set()
        self._earlier_keys: set[tuple[str, str]] = set()
        self._unrepeated: dict[_Target, dict[str, Change]] = {}  # by id
        self._unrepeated_calls = Counter[tuple[_Target, int]]()  # by checksum
        self._unrepeated_after_errors = Counter[tuple[_Target, int]]()
        self._changes: dict[str, tuple[_Target, int]] = {}  # this attempt's latest, in order, with checksums
        self._has_forgotten_changes = False
        self._read_keys: set[int] = set()  # hashes
        self._failed_calls: set[int] = set()  # likewise
        self._withheld: dict[tuple[_Target, int], list[str]] = {}  # the ids, by target and checksum
        self._withheld_count = 0
        self._resent: set[str] = set()
        self._dead_end_calls: dict[int, _Target] = {}  # by checksum; each has a stored change

    @property
    def has_changed(self) -> bool:
        """Whether this attempt or an earlier one may have changed a key."""
        return bool(self._changes or self._earlier or self._has_forgotten_changes)

    def add_earlier(self, call_id: str, change: Change, revision: int) -> None:
        """Add a change that an earlier attempt has committed."""
        if call_id in self._earlier:  # the list is read again after an outage
            return
        self._earlier.add(call_id)
        self._earlier_keys.add((change.name, change.key))
        self._unrepeated.setdefault(_Target.of(change), {})[call_id] = change
        self._count_unrepeated(change, 1)
        self._last_change = max(self._last_change, revision)

    def _count_unrepeated(self, change: Change, step: int) -> None:
        self._unrepeated_calls[_Target.of(change), change.checksum] += step
        self._unrepeated_after_errors[_Target.of(change), change.checksum] += step * change.follows_error

    def take_withheld_id(self, request: Request) -> str | None:
        """Return the id of a withheld call that the program sends again, which must not count as another."""
        if not self._withheld:
            return None
        call = _Target.of(request), call_checksum(request.method, request.arguments)
        if (ids := self._withheld.get(call)) is None:
            return None
        self._withheld_count -= 1
        call_id = ids.pop() if len(ids) > 1 else self._withheld.pop(call)[0]
        self._resent.add(call_id)
        return call_id

    def on_read(self, name: str, key: str) -> None:
        """Note that the program has seen the current state or the events of a key."""
        if len(self._read_keys) < MAX_REMEMBERED_CALLS or (name, key) in self._earlier_keys:
            self._read_keys.add(hash((name, key)))

    def on_call(self, request: Request) -> tuple[Origin, Change]:
        """Note a call. Return its origin with the conditions for running it, and the form that lists it."""
        target = _Target.of(request)
        checksum = call_checksum(request.method, request.arguments)
        # Until its response says otherwise, it counts as a change: the program may not wait for that.
        self._changes.pop(request.id, None)
        self._changes[request.id] = target, checksum
        if len(self._changes) > MAX_REMEMBERED_CALLS:
            del self._changes[next(iter(self._changes))]
            self._has_forgotten_changes = True
        # A read during its wait has not decided its arguments.
        is_informed = hash((request.name, request.key)) in self._read_keys and request.id not in self._resent
        self._resent.discard(request.id)
        unrepeated = self._unrepeated.get(target, {})
        if (listed := unrepeated.pop(request.id, None)) is not None:
            self._count_unrepeated(listed, -1)
        has_rival = bool(self._unrepeated_calls[target, checksum] if is_informed else unrepeated)
        keeps_error = self._unrepeated_after_errors[target, checksum] > 0
        origin = request.origin._replace(
            stale_after=self._last_change,
            must_be_known=keeps_error or (has_rival and listed is None),
            keeps_error=keeps_error,
        )
        follows_error = hash((target, checksum)) in self._failed_calls
        return origin, Change(*target, request.arguments, checksum, follows_error)

    def on_response(self, request: Request, response: Response) -> Reply:
        """Note the response to a call, and return the reply for the program."""
        if response.effect not in (Effect.CHANGED, Effect.DEAD_END):
            self.on_no_change(request)
        if response.effect is Effect.WITHHELD:
            return self._withhold(request)
        if response.effect is Effect.DEAD_END:
            self._dead_end_calls[call_checksum(request.method, request.arguments)] = _Target.of(request)
        if response.reply.raised:
            self.on_error(request)
        elif response.effect is Effect.NONE:
            self.on_read(request.name, request.key)
        return response.reply

    def on_no_change(self, request: Request) -> None:
        """Note that a call has changed nothing in this attempt, and never will."""
        if request.id not in self._earlier:
            self._changes.pop(request.id, None)

    def on_error(self, request: Request) -> None:
        """Note that the program has seen a call fail, or has stopped waiting for it."""
        if len(self._failed_calls) < MAX_REMEMBERED_CALLS:
            checksum = call_checksum(request.method, request.arguments)
            self._failed_calls.add(hash((_Target.of(request), checksum)))

    def _withhold(self, request: Request) -> Reply:
        target = _Target.of(request)
        checksum = call_checksum(request.method, request.arguments)
        if self._withheld_count < MAX_REMEMBERED_CALLS:
            self._withheld_count += 1
            self._withheld.setdefault((target, checksum), []).append(request.id)
        # It may be empty by now, and the call then runs when it is sent again.
        committed = next((each.arguments for each in self._unrepeated.get(target, {}).values()), b"")
        new, old = (
            f"{target}({describe_arguments(each, has_key=request.has_key):.300})"
            for each in (request.arguments, committed)
        )
        return Reply(
            raised=WITHHELD,
            message=f"this retry calls {new}, but has not repeated {old}, which an earlier attempt has "
            "committed: pass the same arguments in each attempt",
        )

    def on_failure(self, failed_calls: Iterable[int], *, has_given_up: bool) -> None:
        """Note that the program has failed; see `ATTEMPT_GRANT`."""
        if (target := next(filter(None, map(self._dead_end_calls.get, failed_calls)), None)) is not None:
            self.dead_end = f"{target} cannot be repeated"
        elif has_given_up and self._withheld:
            target, _ = next(iter(self._withheld))
            self.dead_end = f"it has called {target} with other arguments than before"

    def has_change_among(self, checksums: Container[int]) -> bool:
        """Return whether one of these calls may have changed a key."""
        return any(checksum in checksums for _, checksum in self._changes.values())

    def undone_by(self, checksums: Iterable[int], listed: Mapping[str, Change]) -> Iterator[tuple[str, str]]:
        """Yield the listed changes that the calls of a fatal handler may have undone: the id, and why."""
        unmatched = Counter[int | None](checksums)
        older = ((each, (_Target.of(listed[each]), None)) for each in listed if each not in self._changes)
        changed_again: dict[tuple[str, str] | None, _Target] = {}  # None stands for any key
        for call_id, (target, checksum) in chain(reversed(self._changes.items()), older):
            is_indirect = call_id in listed and listed[call_id].is_indirect
            key = None if is_indirect else (target.name, target.key)
            if unmatched[checksum] > 0:
                unmatched[checksum] -= 1
                changed_again[key] = target
            elif call_id in listed:
                rival = next(iter(changed_again), None) if is_indirect else key
                if (undoing := changed_again.get(rival) or changed_again.get(None)) is not None:
                    yield call_id, f"{undoing} may have undone {target.method} while the error was handled"
