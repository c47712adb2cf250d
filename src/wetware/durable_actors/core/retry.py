"""Compares an attempt of a job or a turn with the changes that its earlier attempts have committed. No I/O.

A call's id depends on its arguments, so its receipt alone stops only an identical call. Invariants:

1. A call that an earlier attempt has not made is withheld while a committed call of the same method and key
   has not been repeated, unless this attempt has read that key. It is probably that call, with the time or a
   random value among its arguments.
2. An earlier call that has changed nothing is answered as before if a change has followed it, so that the
   program reaches that change again. Otherwise it runs again, so that a refusal is not stale.
3. An attempt that has changed a key, and then again while it handled its fatal exception, has no successor:
   that would get the first change's receipt, although the second may have undone it.
4. Whatever the program sends or reports, it can only stop its own retries, and the memory here is bounded by
   `MAX_COUNTED_CALLS`, and by the stored changes.

Tests: `tests/durable_actors/test_retries.py` and `test_durable_simulation.py`.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, NamedTuple

from wetware.base.guest_protocol.attempts import WITHHELD, call_checksum
from wetware.durable_actors.core.call_text import describe_arguments
from wetware.durable_actors.core.turn import Effect, Reply
from wetware.work.core.call_keys import MAX_COUNTED_CALLS

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.durable_actors.core.records import Change
    from wetware.durable_actors.core.turn import Request, Response

__all__ = ["Retry"]


class _Target(NamedTuple):
    """A method of a key."""

    name: str
    key: str
    method: str

    @classmethod
    def of(cls, request: Request) -> _Target:
        return cls(request.name, request.key, request.method)

    def __str__(self) -> str:
        return f"{self.name}[{self.key!r:.60}].{self.method}"


class Retry:
    """What one attempt knows. The first attempt is one without earlier changes.

    Attributes:
        last_change: the revision of the latest earlier change; 1 if there is none.
        dead_end: why no further attempt may follow a failure of this one; empty if one may.
    """

    def __init__(self) -> None:
        self.last_change = 1
        self.dead_end = ""
        self._unrepeated: dict[_Target, dict[str, bytes]] = {}  # the arguments of earlier changes, by id
        self._changes: dict[str, tuple[_Target, int | None]] = {}  # in order, with this attempt's checksums
        self._read_keys: set[tuple[str, str]] = set()
        self._withheld: dict[tuple[_Target, int], list[str]] = {}  # the ids, by target and checksum
        self._withheld_count = 0
        self._resent: set[str] = set()

    def add_earlier(self, name: str, call_id: str, change: Change, revision: int) -> None:
        """Add a change that an earlier attempt has committed in the class `name`."""
        target = _Target(name, change.key, change.method)
        self._unrepeated.setdefault(target, {})[call_id] = change.arguments
        self._changes[call_id] = target, None
        self.last_change = max(self.last_change, revision)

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
        if len(self._read_keys) < MAX_COUNTED_CALLS:
            self._read_keys.add((name, key))

    def on_call(self, request: Request) -> bool:
        """Note a call. Return True if it may run only if an earlier attempt has made it (invariant 1)."""
        target = _Target.of(request)
        # Until its response says otherwise, it counts as a change: the program may not wait for that.
        if self._changes.pop(request.id, None) or len(self._changes) < MAX_COUNTED_CALLS:
            self._changes[request.id] = target, call_checksum(request.method, request.arguments)
        # A read during its wait has not decided its arguments.
        is_informed = (request.name, request.key) in self._read_keys and request.id not in self._resent
        self._resent.discard(request.id)
        unrepeated = self._unrepeated.get(target)
        if not unrepeated or unrepeated.pop(request.id, None) is not None:
            return False
        return not is_informed

    def on_response(self, request: Request, response: Response) -> Reply:
        """Note the response to a call, and return the reply for the program."""
        if response.effect is not Effect.CHANGED:
            self._changes.pop(request.id, None)
        if response.effect is Effect.NONE and not response.reply.raised:
            self.on_read(request.name, request.key)
        elif response.effect is Effect.DEAD_END:
            self.dead_end = self.dead_end or f"{_Target.of(request)} cannot be repeated"
        elif response.effect is Effect.WITHHELD:
            return self._withhold(request)
        return response.reply

    def _withhold(self, request: Request) -> Reply:
        target = _Target.of(request)
        checksum = call_checksum(request.method, request.arguments)
        if self._withheld_count < MAX_COUNTED_CALLS:
            self._withheld_count += 1
            self._withheld.setdefault((target, checksum), []).append(request.id)
        # It may be empty by now, and the call then runs when it is sent again.
        committed = next(iter(self._unrepeated.get(target, {}).values()), b"")
        return Reply(
            raised=WITHHELD,
            message=f"this retry calls {target}({describe_arguments(request.arguments):.300}), but has not "
            f"repeated {target}({describe_arguments(committed):.300}), which an earlier attempt has "
            "committed: pass the same arguments in each attempt, or first read the key",
        )

    def on_given_up(self) -> None:
        """Note that the program has failed after it gave up a withheld call."""
        if self._withheld:
            target, _ = next(iter(self._withheld))
            self.dead_end = self.dead_end or f"it has called {target} with other arguments than before"

    def on_fatal_handler(self, checksums: Iterable[int]) -> str | None:
        """Note the calls of a handler. Return the class in which they may have undone a change, if any."""
        unmatched = Counter[int | None](checksums)
        changed_again: dict[tuple[str, str], _Target] = {}
        for target, checksum in reversed(self._changes.values()):
            if unmatched[checksum] > 0:
                unmatched[checksum] -= 1
                changed_again[target.name, target.key] = target
            elif (undoing := changed_again.get((target.name, target.key))) is not None:
                self.dead_end = f"{undoing} may have undone {target.method} while the error was handled"
                return target.name
        return None
