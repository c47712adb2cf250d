"""Deletes what a class no longer needs: old receipts, trimmed events, the rows of deleted keys, and locks.

Any number of nodes may sweep at once, with any clocks. Invariants:

1. `ClassRecord.swept` passes a stamp before its receipts are deleted, so that no attempt runs without them.
2. A held receipt is deleted only once its work can never repeat the call.
3. The time of a sweep depends on what it finds, and not on the number of keys.

Tests: `tests/durable_actors/test_rare_histories.py`.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from wetware.durable_actors.core.records import MAIL_PREFIX, ClassRecord, Head, Message, Receipt, split
from wetware.durable_actors.core.turn import MAX_TURN_SECONDS, RECEIPT_SECONDS, Writes
from wetware.kv.core.transaction import Space
from wetware.work.core.records import ignoring_damage
from wetware.work.node.repeatable_calls import can_repeat_calls

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.durable_actors.core.records import ClassKeys
    from wetware.durable_actors.node.account_records import AccountRecords

__all__ = ["sweep_held_receipts", "sweep_locks", "sweep_receipts", "sweep_trimmed"]

MAX_ROWS_PER_SWEEP: Final = 100_000
"""Of one key, so that a huge one does not keep the other classes waiting."""


async def sweep_receipts(records: AccountRecords, keys: ClassKeys, now: float) -> None:
    """Delete the receipts whose time has passed."""
    end = f"{keys.receipts}{max(int(now) - RECEIPT_SECONDS, 0):020}"
    async for items in records.pages(keys.receipts, values=False):
        expired = [key for key in items if key < end]
        found = (await records.get([keys.record]))[0].get(keys.record) if expired else None
        # A new version of the class's record would stop a purge halfway.
        if found is None or (record := ClassRecord.read(found.value)).is_purging:
            return
        # Not the time itself: a clock that is a year ahead would then refuse every stamp for that year.
        stamp = int(expired[-1].removeprefix(keys.receipts).partition("-")[0])
        if record.swept < stamp:
            put = {keys.record: replace(record, swept=stamp).content()}
            if await records.commit(Writes({keys.record: found.version}, put), Space.FINISH) is not None:
                return
        await records.delete(expired, {})


async def sweep_held_receipts(records: AccountRecords, keys: ClassKeys) -> None:
    """Delete the receipts of the jobs, functions and messages that have ended."""
    async for items in records.pages(keys.held):
        by_caller: dict[tuple[str, str], list[str]] = {}
        for key, item in items.items():
            with ignoring_damage():
                receipt, _ = split(Receipt, item.value)
                by_caller.setdefault((receipt.claim, receipt.run), []).append(key)
        unneeded = []
        for (claim, run), receipts in by_caller.items():
            if not await _can_repeat(records, claim, run):
                unneeded += receipts
        await records.delete(unneeded, {})


async def _can_repeat(records: AccountRecords, claim: str, run: str) -> bool:
    if not claim.startswith(MAIL_PREFIX):
        return await can_repeat_calls(claim, run, records.get)
    found = (await records.get([claim]))[0].get(claim)
    return found is not None and split(Message, found.value)[0].run == run


async def sweep_trimmed(records: AccountRecords, keys: ClassKeys) -> None:
    """Delete what the keys have left that have trimmed their logs, or were deleted."""
    async for marks in records.pages(keys.trimmed):
        for mark, marked in marks.items():
            key = mark.removeprefix(keys.trimmed)
            found, _ = await records.get([keys.record, keys.head(key)])
            if len(found) < 2:  # the class is being purged
                return
            head, state = split(Head, found[keys.head(key)].value)
            version = found[keys.head(key)].version
            first = keys.event(key, head.first)
            # After a purge, the same numbers belong to new events.
            same_class = {keys.record: found[keys.record].version}
            async for events in records.pages(keys.events(key), values=False):
                if not await records.delete([each for each in events if each < first], same_class):
                    return
                if max(events) >= first:
                    break
            # A later life is born from the deletion's version on. An earlier `born` returns only after the
            # head has gone, which it does with the mark. Unlike the head, the mark is quiet in a busy key.
            same_mark = {mark: marked.version}
            alive = keys.rows(key, head.born if state else version)
            if head.has_rows and not await _delete_rows(records, keys.rows(key), alive, same_mark):
                continue
            if state or head.last:
                await records.delete([mark], same_mark)
            else:
                await records.delete([mark, keys.head(key)], {**same_mark, keys.head(key): version})


async def _delete_rows(records: AccountRecords, prefix: str, end: str, expect: Mapping[str, int]) -> bool:
    """Delete the rows before `end`. Return False if some are left for the next sweep."""
    count = 0
    async for rows in records.pages(prefix, values=False):
        count += len(rows)
        if count > MAX_ROWS_PER_SWEEP or not await records.delete(
            [each for each in rows if each < end], expect
        ):
            return False
        if max(rows) >= end:
            break
    return True


async def sweep_locks(
    records: AccountRecords, keys: ClassKeys, known: dict[tuple[str, int], float], now: float
) -> None:
    """Delete the locks that have outlasted any turn.

    A write whose response was lost can be applied after its node has tried to delete that lock. It would
    block its key for as long as that node runs.

    Args:
        records: the account's records.
        keys: the class.
        known: when each lock was first seen, by its record and version. It is updated for the next sweep.
        now: a monotonic time.
    """
    locks, _ = await records.page(keys.lock(""))
    current = {(key, item.version): known.get((key, item.version), now) for key, item in locks.items()}
    known.clear()
    known.update(current)
    for (key, version), since in current.items():
        if now > since + MAX_TURN_SECONDS:
            await records.delete([key], {key: version})
