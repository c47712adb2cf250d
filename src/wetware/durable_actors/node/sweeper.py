"""Deletes what a class no longer needs: old receipts, trimmed events and forgotten locks.

Any number of nodes may sweep at once, with any clocks. Invariants:

1. `ClassRecord.swept` passes a stamp before its receipts are deleted, so that no attempt runs without them.
2. A held receipt is deleted only once its work can never repeat the call.
3. The time of a sweep depends on what it finds, and not on the number of keys.

Tests: `tests/durable_actors/test_rare_histories.py`.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from wetware.durable_actors.core.records import MAIL_PREFIX, ClassRecord, Head, Message, Receipt, split
from wetware.durable_actors.core.turn import MAX_TURN_SECONDS, RECEIPT_SECONDS, Writes
from wetware.kv.core.transaction import Space
from wetware.work.core.records import ignoring_damage
from wetware.work.node.repeatable_calls import can_repeat_calls

if TYPE_CHECKING:
    from wetware.durable_actors.core.records import ClassKeys
    from wetware.durable_actors.node.account_records import AccountRecords

__all__ = ["sweep_events", "sweep_held_receipts", "sweep_locks", "sweep_receipts"]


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


async def sweep_events(records: AccountRecords, keys: ClassKeys) -> None:
    """Delete the events before the first of each key that has trimmed its log, or was deleted."""
    async for marks in records.pages(keys.trimmed):
        for mark, marked in marks.items():
            key = mark.removeprefix(keys.trimmed)
            found, _ = await records.get([keys.record, keys.head(key)])
            if len(found) < 2:  # the class is being purged
                return
            first = keys.event(key, split(Head, found[keys.head(key)].value)[0].first)
            # After a purge, the same numbers belong to new events.
            same_class = {keys.record: found[keys.record].version}
            async for events in records.pages(keys.events(key), values=False):
                if not await records.delete([each for each in events if each < first], same_class):
                    return
                if max(events) >= first:
                    break
            await records.delete([mark], {mark: marked.version})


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
