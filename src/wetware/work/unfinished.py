"""Reads the records of work without those that finished work leaves behind.

Each kind of record has its own range of keys in each queue, so a reader can seek past a range. It needs no
index, and reads at most a page of each range that it skips. Invariants:

1. A kind in `OF_ONE_FUNCTION` is read only for unfinished functions, because a failed one keeps such records.
2. `changes_of_work` supplies those records when a finished function continues.

Tests: `tests/work/test_finished_work.py`.
"""

from __future__ import annotations

from bisect import bisect_left
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.kv.core.transaction import MAX_PAGE_ITEMS, Event
from wetware.work.core.functions import (
    ANSWER_PREFIX,
    ANSWERER_PREFIX,
    CANCEL_PREFIX,
    CHILD_PREFIX,
    EARLY_ANSWER_PREFIX,
    FUNCTION_PREFIX,
    RESULT_PREFIX,
    STATE_PREFIX,
)
from wetware.work.core.records import LEASE_HOLDER_PREFIX, WORK_PREFIX, RecordKey

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Collection, Sequence

    from wetware.kv.core.transaction import Item
    from wetware.kv.internal_records import InternalRecords

__all__ = ["changes_of_work", "just_before", "records_of_kinds", "unfinished_work"]

OF_ONE_FUNCTION: Final = (
    *(ANSWER_PREFIX, ANSWERER_PREFIX, EARLY_ANSWER_PREFIX),
    *(CANCEL_PREFIX, CHILD_PREFIX, STATE_PREFIX),
)
SHORT_PAGE_ITEMS: Final = 32
"""The size of the first page. It doubles, until half of a page lies in the range that is skipped."""
_LAST_CHARACTER: Final = "\U0010ffff"


async def _seeking(
    store: InternalRecords, prefix: str, seek: Callable[[str], str | None], *, values: bool = True
) -> AsyncIterator[Item]:
    """Yield items in key order. `seek` gets each page's last key, and returns a later one, or None to end."""
    after: str | None = ""
    limit = SHORT_PAGE_ITEMS
    while after is not None:
        items, more, _ = await store.page(prefix, after, limit, values=values)
        for item in items:
            yield item
        if not more:
            return
        after = seek(items[-1].key)
        is_wasted = items[-1].key != after == seek(items[len(items) // 2].key)
        limit = SHORT_PAGE_ITEMS if is_wasted else min(2 * limit, MAX_PAGE_ITEMS)


async def records_of_kinds(
    store: InternalRecords, kinds: Collection[str], prefix: str = WORK_PREFIX
) -> AsyncIterator[tuple[RecordKey, Item | None]]:
    """Yield the records of these kinds. For any other kind that a queue has, yield one key, with None."""

    def seek(key: str) -> str:
        place = RecordKey.parse(key)
        if place is None or place.kind in kinds or not place.kind.endswith("/"):
            return key
        return f"{place.queue}{place.kind[:-1]}0"  # "0" follows "/"

    skipped = "", ""
    async for item in _seeking(store, prefix, seek, values=bool(kinds)):
        if (place := RecordKey.parse(item.key)) is None:
            continue
        if place.kind in kinds:
            yield place, item
        elif skipped != (place.queue, place.kind):
            skipped = place.queue, place.kind
            yield place, None


async def _records_of_functions(
    store: InternalRecords, queue: str, kind: str, names: Collection[str]
) -> AsyncIterator[Item]:
    """Yield the records of one kind that belong to these functions."""
    prefix = queue + kind
    starts = sorted(prefix + name + ("" if kind == STATE_PREFIX else "/") for name in names)

    def is_wanted(key: str) -> bool:
        return key.removeprefix(prefix).partition("/")[0] in names

    def seek(key: str) -> str | None:
        if is_wanted(key):
            return key
        start = next(iter(starts[(at := bisect_left(starts, key)) : at + 1]), None)
        return None if start is None else max(key, just_before(start))

    async for item in _seeking(store, starts[0] if len(starts) == 1 else prefix, seek):
        if is_wanted(item.key):
            yield item


def just_before(key: str) -> str:
    """Return a key that sorts before `key`, with hardly any key between the two."""
    code = ord(key[-1]) - 1
    return f"{key[:-1]}{chr(code)}{_LAST_CHARACTER}" if code > 0 and chr(code).isprintable() else key[:-1]


async def unfinished_work(
    store: InternalRecords, kinds: Collection[str], on_skipped: Callable[[RecordKey], object]
) -> AsyncIterator[Item]:
    """Yield the records of the nodes' leases, and then those of `kinds`. This is not a snapshot.

    The leases come first, because a task whose holder is unknown would count as free. `on_skipped` gets one
    key of each kind and queue that is not read whole.
    """
    async for lease in _seeking(store, LEASE_HOLDER_PREFIX, lambda key: key):
        yield lease
    functions: dict[str, set[str]] = {}
    postponed: list[RecordKey] = []
    async for place, item in records_of_kinds(store, {*kinds} - {*OF_ONE_FUNCTION}):
        if item is None:
            on_skipped(place)
            if place.kind in kinds:
                postponed.append(place)
            continue
        if place.kind == FUNCTION_PREFIX:
            functions.setdefault(place.queue, set()).add(place.key)
        yield item
    for queue, kind, _ in postponed:
        if queue in functions:
            async for item in _records_of_functions(store, queue, kind, functions[queue]):
                yield item


async def changes_of_work(
    store: InternalRecords, kinds: Collection[str], since: int
) -> tuple[Sequence[Event], int]:
    """Like `Store.changes`, for leases and work. A retried function comes with its kept records."""
    events, since = await store.changes((LEASE_HOLDER_PREFIX, WORK_PREFIX), since)
    continued = {
        (place.sibling(FUNCTION_PREFIX), version): place
        for key, value, version in events
        if value is None and f"/{RESULT_PREFIX}" in key and (place := RecordKey.parse(key)) is not None
        if place.kind == RESULT_PREFIX
    }
    if not continued:
        return events, since
    completed: list[Event] = []
    for event in events:
        completed.append(event)
        if event.value is not None and (place := continued.get((event.key, event.version))):
            kept = partial(_records_of_functions, store, place.queue, names={place.key})
            completed += [
                Event(item.key, item.value, event.version)
                for kind in OF_ONE_FUNCTION
                if kind in kinds
                async for item in kept(kind)
                if item.version < event.version  # the watch delivers the later ones
            ]
    return completed, since
