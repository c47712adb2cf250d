"""Gives the calls of a durable function or a job their idempotency keys. No I/O.

    work/ACCOUNT/functions/early/KEY/ID/keys-T      the `CarriedKeys` with which turn T starts

Keys normally start afresh with each turn. But an interrupted attempt may have passed a timer without being
suspended: the timer expired during a call. If the repeated attempt is suspended there, the calls after that
timer belong to a later turn, and must still get the same keys. Invariants:

1. After an interrupted attempt, later turns continue its sequence of keys until they have waited for longer
   than that attempt can have lasted.
2. No two different calls get the same key, because a sequence keeps its counts.

Tests: `tests/work/test_functions.py`, `tests/work/test_functions_simulation.py`.
"""

from __future__ import annotations

import contextlib
import struct
from collections import Counter
from dataclasses import dataclass
from itertools import pairwise
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.errors import LimitError
from wetware.work.core.functions import idempotency_key_of
from wetware.work.core.records import Record, ignoring_damage

if TYPE_CHECKING:
    from wetware.work.core.functions import PendingWaitsReport
    from wetware.work.core.records import AttemptHistory, RecordKey

__all__ = ["CARRIED_KEYS_META_ENTRY", "CARRIED_KEYS_PREFIX", "CallKeys", "CarriedKeys", "CountedCall"]
__all__ += ["WorkClaim", "interrupted_seconds"]

CARRIED_KEYS_META_ENTRY: Final = "ww.keys=1"
"""The heartbeat entry of a node that can run work."""
CARRIED_KEYS_PREFIX: Final = "keys-"
"""Stored among the early answers, which are deleted with the next saved state."""
MAX_CARRIED_CALLS: Final = 10_000
MAX_COUNTED_CALLS: Final = 100_000
"""Further distinct calls share one count, which bounds the memory. Their keys depend on their order."""
MARGIN_SECONDS: Final = 60.0
"""Covers the differences between clocks, and a lost node that keeps running for a while."""
_COUNT: Final = struct.Struct(">8sI")


@dataclass(frozen=True, slots=True)
class CarriedKeys(Record):
    """A sequence of keys that an earlier turn has started.

    Attributes:
        step: the number of that turn. Stored records have this name for it.
        seconds: how much longer an interrupted attempt may have run.
        counts: the start of each distinct call's first key, and how often that call was made.
    """

    step: int = 0
    seconds: float = 0.0
    counts: bytes = b""


class CountedCall(NamedTuple):
    """A call's idempotency key, and its name in a journal, which also has its place in the sequence."""

    key: str
    name: str


class WorkClaim(NamedTuple):
    """The attempt of a job or a function that makes a call. A durable actor commits only while it lasts.

    Attributes:
        record, version: a record that keeps this version for as long as the attempt holds its claim.
        run: the same for all attempts that can repeat the call (`node/repeatable_calls.py`).
    """

    record: str
    version: int
    run: str


def interrupted_seconds(runs: AttemptHistory) -> float:
    """Return the longest time that an earlier attempt at the current turn can have lasted; 0 if none."""
    longest = 0.0
    for later, attempt in pairwise(reversed(runs.attempts)):
        if not attempt[4]:
            break
        with contextlib.suppress(TypeError, OverflowError):  # the account can write the record
            longest = max(longest, max((attempt[3] or later[2]) - attempt[2], 0.0) + MARGIN_SECONDS)
    return longest


class CallKeys:
    """The keys of one attempt at a turn.

    Args:
        identity: the function's key, with its `answer_address_prefix` as the name.
        turn: the number of the turn.
        stored: the `CarriedKeys` that the previous turn has left, if any.
        interrupted: see `interrupted_seconds`.
    """

    def __init__(self, identity: RecordKey, turn: int, stored: bytes | None, interrupted: float) -> None:
        self._identity, self._turn, self._seconds = identity, turn, interrupted
        self._counts = Counter[bytes]()
        self._carried: dict[bytes, int] = {}
        with ignoring_damage(struct.error):  # the account can write the record
            found = CarriedKeys.read(stored) if stored else None
            if found is not None and 0 <= found.step < turn and 0 < found.seconds < 1e11:
                counts = found.counts[: MAX_CARRIED_CALLS * _COUNT.size]
                self._carried = dict(_COUNT.iter_unpack(counts))
                self._counts.update(self._carried)
                self._turn, self._seconds = found.step, max(found.seconds, interrupted)

    @classmethod
    def of_job(cls, job: RecordKey, instance: str) -> CallKeys:
        """Return a job's keys. For `instance`, see `AttemptHistory`; the account can write any text there."""
        return cls(job._replace(key=f"{job.key}/{instance!a:.100}"), 0, None, 0.0)

    @property
    def turn(self) -> int:
        """The number of the turn that has started this sequence."""
        return self._turn

    def key_for_retries(self, name: str, method: str, arguments: bytes, token: str) -> str:
        """Return the key of all attempts of a `retrying` call, in any turn. The guest chooses `token`."""
        return idempotency_key_of(self._identity, -1, name, method, arguments + token.encode(), 0)

    def next_key(self, name: str, method: str, arguments: bytes) -> str:
        """Count a call, and return its key. `arguments` is a hash."""
        return self.next_call(name, method, arguments).key

    def has_counted(self, name: str) -> bool:
        """Return whether this sequence has passed the call with this `CountedCall.name`."""
        with contextlib.suppress(ValueError):  # the account can write any name
            _, call, repeated = name.split("-")
            return self._counts[bytes.fromhex(call)] > int(repeated)
        return False

    def next_call(self, name: str, method: str, arguments: bytes, earlier: int | None = None) -> CountedCall:
        """Like `next_key`, for a call that passes a journal. A guest may have counted the `earlier` ones."""
        first = idempotency_key_of(self._identity, self._turn, name, method, arguments, 0)
        call = bytes.fromhex(first)[:8]
        is_counted = call in self._counts or len(self._counts) < MAX_COUNTED_CALLS
        if earlier is None and not is_counted:
            call = b""
        repeated = self._counts[call] if earlier is None else self._carried.get(call, 0) + earlier
        if is_counted or earlier is None:
            self._counts[call] = max(self._counts[call], repeated + 1)
        key = first
        if repeated:
            key = idempotency_key_of(self._identity, self._turn, name, method, arguments, repeated)
        return CountedCall(key, f"{key}-{call.hex()}-{repeated}")

    def carried_over(self, report: PendingWaitsReport, now: float) -> bytes | None:
        """Return the record with which the next turn continues these keys, or None if it starts afresh.

        Raises `LimitError` if it should continue them, but there are too many.
        """
        # A checkpoint counts as the shortest suspension, or a loop of them would carry its keys forever.
        wait = max(report.until - now, float(report.is_checkpoint))
        if wait >= self._seconds:
            return None
        if len(self._counts) > MAX_CARRIED_CALLS:
            raise LimitError(
                f"a repeated turn has made over {MAX_CARRIED_CALLS} distinct calls, so the calls after this "
                "suspension get new idempotency keys, even if the interrupted attempt has made them: "
                "pass identifiers of your own"
            )
        counts = b"".join(_COUNT.pack(call, min(count, 0xFFFF_FFFF)) for call, count in self._counts.items())
        # An answer can end the wait early, and the rest of the timer is then waited for again.
        return CarriedKeys(self._turn, self._seconds - (0.0 if report.asks else wait), counts).content()
