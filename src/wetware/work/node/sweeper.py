"""Deletes expired results, without keeping anything in memory for each result.

    sweep/work/ACCOUNT/NAME/KIND/     a hint: the key that a node's pass over these records has reached

For each range of keys, a node knows only when the next record is due. It then makes a *pass*: it reads the
range page by page, deletes what is due, and learns the next time. Invariants:

1. A node relies only on its own complete pass, and on the watch. A hint merely lets the first pass start in
   the middle, so that nodes that restart often still reach the end. A complete pass follows.
2. Reading is paced, except in ranges with enough to delete. So an idle node stays idle, and expiry keeps up
   with any rate of results. The reasons for reading take turns, and so do the accounts with the same reason.
3. A deletion is conditional on the record that was read, so nodes can sweep at the same time.

Tests: `tests/work/test_finished_work.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import logging
import math
from dataclasses import dataclass
from enum import Enum, auto
from typing import TYPE_CHECKING, Final

from wetware.base.versions import TooNewError
from wetware.errors import BrokenError, ClosedError, WetwareError
from wetware.kv.core.transaction import MAX_KEY_BYTES, MAX_PAGE_ITEMS, MAX_TRANSACTION_KEYS, Space
from wetware.kv.server import RESERVED_PREFIX
from wetware.work.answers import delete_messages
from wetware.work.core.functions import (
    CHILD_PREFIX,
    FUNCTION_PREFIX,
    HISTORY_PREFIX,
    KEPT_KINDS,
    ORIGIN_PREFIX,
    REPLY_PREFIX,
    RESULT_PREFIX,
    RESULT_RETENTION_SECONDS,
    FunctionOutcome,
)
from wetware.work.core.job_logs import LOGS_PREFIX
from wetware.work.core.records import (
    ATTEMPT_HISTORY_PREFIX,
    DONE_PREFIX,
    EXPIRY_PREFIX,
    RecordKey,
    Task,
    check_not_too_new,
)
from wetware.work.unfinished import just_before

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from wetware.kv.core.transaction import Item
    from wetware.kv.internal_records import InternalRecords

__all__ = ["Sweeper"]

HINT_PREFIX: Final = "sweep/"
PAGE_ITEMS: Final = 200
SECONDS_PER_RECORD: Final = 0.02
"""The pause for each record that was read. A request counts as ten records, and so do 10 kB."""
READS_PER_DELETION: Final = 100
"""The reads that a deletion pays for. So a busy queue's results are late by about 1% of its `keep`."""
PAGES_PER_HINT: Final = 30
MAX_SLEEP_SECONDS: Final = 30.0
"""The clock of due times can jump, unlike that of sleeps."""
RETRY_DELAY_SECONDS: Final = 1.0
FAILED_PASS_DELAY_SECONDS: Final = 60.0
LEFTOVER_DELAY_SECONDS: Final = 3600.0

_EXPIRING_KINDS: Final = (EXPIRY_PREFIX, RESULT_PREFIX)
_LEFTOVER_KINDS: Final = (HISTORY_PREFIX, ORIGIN_PREFIX, REPLY_PREFIX, CHILD_PREFIX)
"""Earlier releases delete a function or its result without these records."""
_KINDS_OF_A_RESULT: Final = (EXPIRY_PREFIX, DONE_PREFIX, ATTEMPT_HISTORY_PREFIX, LOGS_PREFIX)
_RESULTS_PER_COMMIT: Final = MAX_TRANSACTION_KEYS // (len(_KINDS_OF_A_RESULT) + 1)
_CONCURRENT_FUNCTIONS: Final = 16

_log: Final = logging.getLogger("wetware.jobs")


class _Reason(Enum):
    """Why a range is read."""

    PRODUCTIVE = auto()  # its last page paid for itself, so it waits for no pause
    DUE = auto()  # a record is known to have expired
    UNREAD = auto()


@dataclass(slots=True)
class _Range:
    """The records of one kind in one queue.

    Attributes:
        due: when the next pass starts.
        is_unread: whether it needs a pass even before that.
        was_due: whether the current pass began after that time.
        is_productive: whether the deletions of its last page paid for the reads.
        after: the last key of the current pass; empty between passes.
        pages: the number of pages that this pass has read.
        turn: when it was last read, as a sequence number.
        obstacle: why this pass has left an expired result alone, if it has.
        reported: the obstacle of the previous pass.
    """

    due: float = math.inf
    is_unread: bool = False
    was_due: bool = False
    is_productive: bool = False
    after: str = ""
    pages: int = 0
    turn: int = 0
    obstacle: str = ""
    reported: str = ""

    def reason(self, now: float) -> _Reason | None:
        """Return why the next page should be read now, or None."""
        is_due = self.due <= now or (self.was_due and bool(self.after))
        if not (is_due or self.after or self.is_unread):
            return None
        return _Reason.PRODUCTIVE if self.is_productive else _Reason.DUE if is_due else _Reason.UNREAD


def _expiry(kind: str, value: bytes) -> float:
    """Return when a record expires. One that this node cannot read is left alone."""
    try:
        if kind == EXPIRY_PREFIX:
            due = Task.read(value).due
        else:
            due = FunctionOutcome.read(value).at + RESULT_RETENTION_SECONDS
    except Exception:  # noqa: BLE001 - one record must not stop the work on all others
        return math.inf
    return math.inf if math.isnan(due) else due


def _storable(keys: Iterable[str]) -> list[str]:
    """Omit the keys that are too long to exist. An account can forge a record whose siblings are."""
    return [key for key in keys if len((RESERVED_PREFIX + key).encode()) <= MAX_KEY_BYTES]


class Sweeper:
    """Deletes the expired results of jobs and functions, and what removed functions have left behind.

    Args:
        store: the records of work.
        now: returns the time, in seconds since the epoch.
        may_delete: returns False while the node stops, or cannot trust its clock.
        report: gets a range, and why results in it cannot be deleted; an empty text withdraws that.
    """

    def __init__(
        self,
        store: InternalRecords,
        now: Callable[[], float],
        may_delete: Callable[[], bool],
        report: Callable[[RecordKey, str], None],
    ) -> None:
        self._store = store
        self._now = now
        self._may_delete = may_delete
        self._report = report
        self._ranges: dict[RecordKey, _Range] = {}
        self._turns: dict[_Reason | tuple[_Reason, str], int] = {}  # by reason, and by reason and account
        self._pauses_until = 0.0  # on the event loop's clock
        self._sequence = itertools.count(1)
        self._changed = asyncio.Event()

    def on_unread(self, place: RecordKey) -> None:
        """Note that a queue has records of this kind, which the node has not read."""
        if place.kind in (*_EXPIRING_KINDS, *_LEFTOVER_KINDS):
            self._sweep_by(place, math.inf).is_unread = True
            self._changed.set()

    def on_change(self, place: RecordKey, value: bytes | None) -> None:
        """Note a changed record. `value` is None if it was deleted."""
        if value is not None and place.kind in _EXPIRING_KINDS:
            self._sweep_by(place, _expiry(place.kind, value))
        elif value is None and place.kind in (FUNCTION_PREFIX, RESULT_PREFIX):
            for kind in _LEFTOVER_KINDS:
                self._sweep_by(place._replace(kind=kind), self._now() + LEFTOVER_DELAY_SECONDS)

    def _sweep_by(self, place: RecordKey, due: float) -> _Range:
        known = self._ranges.setdefault(RecordKey(place.queue, place.kind), _Range())
        if due < known.due:
            known.due = due
            self._changed.set()
        return known

    async def run(self) -> None:
        """Sweep until cancelled."""
        while True:
            with contextlib.suppress(BrokenError, ClosedError):
                await self._read_hints()
                break
            await asyncio.sleep(RETRY_DELAY_SECONDS)
        while True:
            place, delay = await self._next_range(), RETRY_DELAY_SECONDS
            try:
                await self._step(place)
                delay = 0.0
            except BrokenError, ClosedError:
                pass
            except WetwareError as error:
                _log.warning("cannot delete the expired records of %s for now: %s", place, error)
                self._sweep_by(place, self._now() + FAILED_PASS_DELAY_SECONDS).after = ""
            await asyncio.sleep(delay)

    async def _read_hints(self) -> None:
        async for hint in self._store.items(HINT_PREFIX):
            place = RecordKey.parse(hint.key.removeprefix(HINT_PREFIX))
            if place is not None and place.kind in (*_EXPIRING_KINDS, *_LEFTOVER_KINDS):
                known = self._sweep_by(place, math.inf)
                known.is_unread = True
                known.after = f"{place.queue}{place.kind}{hint.value.decode(errors='replace') or ' '}"

    async def _next_range(self) -> RecordKey:
        """Wait until a range needs to be read, and return the one whose turn it is."""
        while True:
            self._changed.clear()
            now, ranges, turns = self._now(), self._ranges, self._turns
            pause = self._pauses_until - asyncio.get_running_loop().time()
            ready = [
                (turns.get(reason, 0), turns.get((reason, place.account), 0), each.turn, place, reason)
                for place, each in ranges.items()
                if (pause <= 0 or each.is_productive) and (reason := each.reason(now))
            ]
            if ready and self._may_delete():
                *_, place, reason = min(ready)
                turns[reason] = turns[reason, place.account] = ranges[place].turn = next(self._sequence)
                return place
            dues = [each.due - now for each in ranges.values() if pause <= 0 or each.is_productive]
            with contextlib.suppress(TimeoutError):
                longest = pause if pause > 0 else MAX_SLEEP_SECONDS
                wait = RETRY_DELAY_SECONDS if ready else min([longest, *dues])
                async with asyncio.timeout(wait if ranges else None):
                    await self._changed.wait()

    async def _step(self, place: RecordKey) -> None:
        """Sweep the next page of a range, and extend the pause by its cost."""
        known, prefix, expires = self._ranges[place], str(place), place.kind in _EXPIRING_KINDS
        if not known.after:  # from here on, `due` collects the time of the next pass
            known.is_unread, known.was_due = False, known.due <= self._now()
            known.after, known.due, known.pages, known.obstacle = prefix, math.inf, 0, ""
        items, more, _ = await self._store.page(prefix, known.after, PAGE_ITEMS, values=expires)
        expired = self._expired(place, items) if expires else await self._leftovers(place, items)
        if place.kind == EXPIRY_PREFIX:
            delete, size = self._delete_jobs, _RESULTS_PER_COMMIT
        else:
            delete, size = self._delete_functions, _CONCURRENT_FUNCTIONS
        deleted = 0
        for batch in itertools.batched(expired.items(), size, strict=False):
            deleted += await delete(dict(batch))
        if more and known.pages % PAGES_PER_HINT == 0:
            await self._write_hint(prefix, items[-1].key)
        elif not more and known.after != prefix:
            await self._write_hint(prefix, None)
        known.after, known.pages = items[-1].key if more else "", known.pages + 1
        if not known.after and known.obstacle != known.reported:
            known.reported = known.obstacle
            self._report(place, known.obstacle)
        if not (known.after or known.is_unread) and known.due == math.inf:
            del self._ranges[place]
        read = 10 + len(items) + sum(len(item.value) for item in items) // 1000
        pause = max(read - deleted * READS_PER_DELETION, 0) * SECONDS_PER_RECORD
        known.is_productive = not pause
        self._pauses_until = max(self._pauses_until, asyncio.get_running_loop().time()) + pause

    async def _write_hint(self, prefix: str, after: str | None) -> None:
        store, key = self._store.with_space(Space.NEW_DATA), HINT_PREFIX + prefix
        with contextlib.suppress(WetwareError):  # in a full store, for example
            await (store.delete(key) if after is None else store.put(key, after.removeprefix(prefix)))

    def _expired(self, place: RecordKey, items: Sequence[Item]) -> dict[RecordKey, int]:
        """Return the versions of the expired records, and note when the others are due."""
        expired, now, prefix = {}, self._now(), str(place)
        first = math.inf
        for item in items:
            if (due := _expiry(place.kind, item.value)) <= now:
                expired[place._replace(key=item.key.removeprefix(prefix))] = item.version
            else:
                first = min(first, due)
        self._sweep_by(place, first)
        return expired

    async def _leftovers(self, place: RecordKey, items: Sequence[Item]) -> dict[RecordKey, int]:
        """Return the result keys of the functions that seem to have nothing but these records."""
        names = {item.key.removeprefix(str(place)).partition("/")[0] for item in items}
        for prefix in (place.sibling(RESULT_PREFIX), place.sibling(FUNCTION_PREFIX)):
            last = ""
            while following := [name for name in names if name > last]:
                after = prefix + max(last, just_before(min(following)))
                found, more, _ = await self._store.page(prefix, after, MAX_PAGE_ITEMS // 4, values=False)
                names -= {item.key.removeprefix(prefix) for item in found}
                if not more:
                    break
                last = found[-1].key.removeprefix(prefix)
        return {RecordKey(place.queue, RESULT_PREFIX, name): 0 for name in names}

    async def _delete_jobs(self, expired: Mapping[RecordKey, int]) -> int:
        """Delete the results of jobs, given their expiry records. Return how many this node has deleted."""
        keys = _storable(place.sibling(DONE_PREFIX) for place in expired)
        results = {item.key: item for item in await self._store.get_all(keys)}
        wanted = []
        for place in expired:
            try:
                check_not_too_new(results.get(place.sibling(DONE_PREFIX)))
                wanted.append(place)
            except TooNewError as error:
                self._sweep_by(place, self._now() + FAILED_PASS_DELAY_SECONDS).obstacle = str(error)
        while wanted:
            outcome = await self._store.commit(
                expect={str(place): expired[place] for place in wanted},
                delete=_storable(place.sibling(kind) for place in wanted for kind in _KINDS_OF_A_RESULT),
            )
            if outcome:
                break
            versions = {item.key: item.version for item in outcome.found}
            wanted = [place for place in wanted if versions.get(str(place)) == expired[place]]
        return len(wanted)

    async def _delete_functions(self, expired: Mapping[RecordKey, int]) -> int:
        deletions = itertools.starmap(self._delete_function, expired.items())
        outcomes = await asyncio.gather(*deletions, return_exceptions=True)
        for outcome in outcomes:
            if isinstance(outcome, BaseException):
                raise outcome
        return outcomes.count(True)

    async def _delete_function(self, place: RecordKey, version: int) -> bool:
        """Delete a function's result with this version, and all that was kept with it."""
        # Without these checks, a new function with this name could be deleted.
        expect = {str(place): version, place.sibling(FUNCTION_PREFIX): 0}
        if len(_storable(expect)) < len(expect):
            return False
        found = {item.key: item.version for item in await self._store.get_all(expect)}
        if dict.fromkeys(expect, 0) | found != expect:
            return False
        await delete_messages(self._store, place.key, queue=place.queue)  # first, or nothing would find them
        delete = _storable([str(place), *map(place.sibling, KEPT_KINDS)])
        return bool(await self._store.commit(expect=expect, delete=delete))
