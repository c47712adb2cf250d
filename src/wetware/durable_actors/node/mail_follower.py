"""Follows the messages in the store: all that are due soon, and a bounded number of later alarms.

`core/calendar.py` says when to read the others. One task applies both the pages and the changes, so a page
never brings back a message whose deletion was applied.

Tests: `tests/durable_actors/test_calendar.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import math
from typing import TYPE_CHECKING, Final

from wetware.durable_actors.core import calendar
from wetware.durable_actors.core.calendar import CALENDAR_RECORD, Calendar
from wetware.durable_actors.core.inbox import Letter
from wetware.durable_actors.core.records import MAIL_PREFIX, Message, split
from wetware.errors import LocalError, WetwareError
from wetware.work.pacing import Pacer

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.kv.core.transaction import Item
    from wetware.kv.internal_records import InternalRecords

__all__ = ["MailFollower"]

MAX_HELD_MESSAGES: Final = 5000
"""Beyond it, a node holds no further alarm that is more than `HOLD_SECONDS` away."""
HOLD_SECONDS: Final = 600.0
SAVE_SECONDS: Final = 60.0
_CHECKS_PER_HOLD: Final = 10
"""An alarm is due by the wall clock, which a timer does not follow through a suspension."""

_log: Final = logging.getLogger("wetware.actors")


class MailFollower:
    """One load of the messages, and the changes after it.

    Args:
        store: the node's internal records.
        clock: returns the time in seconds since the epoch; None while that cannot be trusted.
        on_change: gets a record's key, and its letter, or None if this node does not hold one.
        on_progress: called after each batch of changes.

    Attributes:
        is_current: whether the held messages are those of one moment, so that their order is known.
    """

    def __init__(
        self,
        store: InternalRecords,
        clock: Callable[[], float | None],
        on_change: Callable[[str, Letter | None], None],
        on_progress: Callable[[], None],
    ) -> None:
        self.is_current = False
        self._store = store
        self._clock = clock
        self._on_change = on_change
        self._on_progress = on_progress
        self._calendar = Calendar()
        self._held: dict[str, float] = {}  # by record: when it is due
        self._since = 0
        self._newest = 0  # the highest version that a page has shown
        self._saved = -1  # the revision of the last calendar that it has stored
        self._next_save = -math.inf
        self._pacer = Pacer()

    async def run(self) -> None:
        """Follow until cancelled. Raises the errors of the store."""
        await self._load()
        loaded = self._newest
        while True:
            # A page lacks a message that was rewritten during the load, but may have its successor.
            self.is_current = self._since >= loaded
            self._on_progress()
            changes = asyncio.create_task(self._store.changes(MAIL_PREFIX, self._since))
            try:
                while not changes.done():
                    await self._save_calendar()
                    await asyncio.wait([changes], timeout=0 if self._must_read() else self._pause())
                    if self._must_read():
                        await self._read_range()
                        self._on_progress()
            finally:
                if not changes.cancel() and not changes.cancelled():
                    changes.exception()  # or asyncio logs it if the read has failed too
            events, self._since = changes.result()
            for record, value, version in events:
                self._apply(record, value, version)

    def _must_read(self) -> bool:
        return self._calendar.next_due <= (self._clock() or 0.0) + HOLD_SECONDS / 2

    def _pause(self) -> float | None:
        return None if self._calendar.next_due == math.inf else HOLD_SECONDS / _CHECKS_PER_HOLD

    async def _load(self) -> None:
        stored = await self._store.get_all([CALENDAR_RECORD])
        self._since = self._newest = await self._store.revision()
        covered = self._calendar.load(stored[0]) if stored else None
        after, more = "", covered is not None
        while more:
            items, more, _ = await self._store.page(MAIL_PREFIX, after, since=covered or 0)
            await self._apply_page([item for item in items if item.version > (covered or 0)])
            after = items[-1].key if items else after
        while not self._calendar.next_due:  # the order of alarms does not matter, so they can follow
            await self._read_range()

    async def _read_range(self) -> None:
        start, end = self._calendar.next_range()
        items, more, _ = await self._store.page(MAIL_PREFIX, start, calendar.MESSAGES_PER_RANGE)
        is_cut = more and (end is None or items[-1].key < end)
        items = [item for item in items if end is None or item.key <= end]
        self._calendar.on_read(start, items[-1].key if is_cut else None, is_empty=not items)
        await self._apply_page(items)

    async def _apply_page(self, items: list[Item]) -> None:
        for item in items:
            await self._pacer.before(item.value, item.version)
            self._newest = max(self._newest, item.version)
            if item.version <= self._since and item.key not in self._held:  # the watch brings the later ones
                self._apply(item.key, item.value, item.version)

    def _apply(self, record: str, value: bytes | None, version: int) -> None:
        self._held.pop(record, None)
        message = None if value is None else _readable_message(record, value)
        is_alarm = message is not None and message.is_delayed and not (message.attempts or message.has_failed)
        due = message.due if message is not None and is_alarm else 0.0
        now = self._clock() or 0.0
        if len(self._held) >= MAX_HELD_MESSAGES and due > now + HOLD_SECONDS:
            self._calendar.add(record, due, soon=now + HOLD_SECONDS / 2)
            message = None
        elif value is not None:  # also an unreadable one, so that the calendar leads newer nodes to it
            self._held[record] = due
        self._on_change(record, None if message is None else Letter(record, version, message))

    async def _save_calendar(self) -> None:
        """Store the calendar, if a node needs one. That spares the next start the alarms that can wait."""
        now = asyncio.get_running_loop().time()
        is_needed = self._calendar.next_due < math.inf and self._saved != self._since
        if is_needed and self.is_current and now >= self._next_save:
            self._saved, self._next_save = self._since, now + SAVE_SECONDS
            with contextlib.suppress(WetwareError):  # the former one stays valid
                await self._store.commit(
                    put={CALENDAR_RECORD: self._calendar.content(self._held, self._since)}
                )


def _readable_message(record: str, content: bytes) -> Message | None:
    try:
        return split(Message, content)[0]
    except LocalError as error:
        _log.warning("this node cannot deliver the message %s: %s", record, error)
        return None
