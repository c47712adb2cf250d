"""The requests about a class's data that need no turn, so that any node serves them from the store.

Tests: `tests/durable_actors/test_durable_messages.py` and `tests/cli/test_cli_durable_actors.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from wetware.durable_actors.core.call_text import describe_arguments
from wetware.durable_actors.core.records import ClassRecord, Head, Message, account_prefix, joined, split
from wetware.durable_actors.core.turn import Writes
from wetware.durable_actors.node.class_host import not_registered
from wetware.errors import LocalError
from wetware.kv.core.transaction import MAX_PAGE_ITEMS, CompactedError, Space
from wetware.work.core.records import ignoring_damage

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from wetware.durable_actors.core.records import ClassKeys
    from wetware.durable_actors.node.account_records import AccountRecords
    from wetware.kv.core.transaction import Item
    from wetware.schema.actors_capnp import Actors_Key_Fields, Actors_Message_Fields

__all__ = ["ClassData", "class_names", "message_fields"]

EVENT_WAIT_SECONDS: Final = 10.0
"""How long one request waits for an event. That is within a client's default timeout."""
MAX_EVENTS_PER_PAGE: Final = 256


async def class_names(records: AccountRecords) -> list[str]:
    """Return the names of an account's classes that have records."""
    prefix = account_prefix(records.account)
    names: list[str] = []
    after = ""
    while items := (await records.page(prefix, after, 1, values=False))[0]:
        names.append(next(iter(items)).removeprefix(prefix).partition("/")[0])
        after = f"{prefix}{names[-1]}/\U0010ffff"  # skips the other records of this class
    return names


def message_fields(message_id: str, message: Message, arguments: bytes) -> Actors_Message_Fields:
    """Return a message as listings describe it."""
    return {
        "id": message_id,
        "key": message.key,
        "method": message.method,
        "sender": message.sender,
        "label": message.label,
        "due": message.due,
        "attempts": message.attempts,
        "error": message.error,
        "has_failed": message.has_failed,
        "is_failing": message.needs_attention and not message.has_failed,
        "arguments": describe_arguments(arguments),
        "run": message.run,
        "is_alarm": message.is_delayed,
    }


class ClassData:
    """The stored data of one class. `actors.capnp` describes the requests."""

    def __init__(self, records: AccountRecords, keys: ClassKeys) -> None:
        self._records = records
        self._keys = keys

    async def create(self) -> None:
        """Write the class's record, unless it exists."""
        key = self._keys.record
        while (
            found := await self._records.commit(Writes({key: 0}, {key: ClassRecord().content()}))
        ) is not None:
            if not ClassRecord.read(found[key].value).is_purging:
                return
            await self.purge()  # it was interrupted, and the remaining keys must not come back

    async def purge(self) -> None:
        """Delete everything, also messages to a class that never existed. No turn commits after its start."""
        keys = self._keys
        if (version := await self._start_purge()) is None:
            return
        expect = {keys.record: version}
        is_mine = True
        async for items in self._records.pages(keys.prefix, values=False):
            is_mine = is_mine and await self._records.delete(
                [key for key in items if key != keys.record], expect
            )
        async for items in self._records.pages(keys.mail):
            own = [key for key, item in items.items() if self._own_message(item.value) is not None]
            is_mine = is_mine and await self._records.delete(own, expect)
        await self._records.delete([keys.record], expect)

    async def _start_purge(self) -> int | None:
        """Return the version that the deletions must expect; None if another purge has ended meanwhile."""
        key = self._keys.record
        mark = {key: ClassRecord(is_purging=True).content()}
        # The mark ignores the quota, so it only replaces a record. Without one, no turn can commit anyway.
        while (found := (await self._records.get([key]))[0].get(key)) is not None:
            if await self._records.commit(Writes({key: found.version}, mark), Space.FINISH) is None:
                found = (await self._records.get([key]))[0].get(key)
                # The keys of a class that was then registered again must stay.
                return found.version if found and ClassRecord.read(found.value).is_purging else None
        return 0

    async def events(
        self, key: str, after: int, wait_for_change: Callable[[str, int], Awaitable[object]] | None
    ) -> tuple[int, list[bytes]]:
        """Return the number of the first event after `after`, and the events from there on.

        Args:
            key: the key.
            after: the last known number; negative to start with the oldest event.
            wait_for_change: waits for a change of a record after a revision; None to return at once.
        """
        keys = self._keys
        while True:
            found, revision = await self._records.get([keys.record, keys.head(key)])
            if keys.record not in found:
                raise not_registered(keys.name)
            head = split(Head, found[keys.head(key)].value)[0] if keys.head(key) in found else Head()
            first = head.first if after < 0 else after + 1
            if not head.first <= first <= head.last + 1:
                cause = "its log was trimmed" if first < head.first else f"its last one is {head.last}"
                raise LocalError(
                    f"{keys.name}[{key!r}] has no event {first}, because {cause}, or the key was "
                    f"deleted: omit `after` to start with event {head.first}"
                )
            if first <= head.last:
                items, _ = await self._records.page(
                    keys.events(key), keys.event(key, first - 1), MAX_EVENTS_PER_PAGE
                )
                # A sweep may have deleted some since the head was read. The next read then says so.
                if list(items) == [keys.event(key, first + index) for index in range(len(items) or 1)]:
                    return first, [item.value for item in items.values()]
                if (await self._records.get([keys.head(key)]))[0].get(keys.head(key)) == found[
                    keys.head(key)
                ]:
                    raise LocalError(f"the events of {keys.name}[{key!r}] are being deleted, or are damaged")
            elif wait_for_change is None:
                return first, []
            else:
                with contextlib.suppress(TimeoutError, CompactedError):
                    async with asyncio.timeout(EVENT_WAIT_SECONDS):
                        await wait_for_change(keys.head(key), revision)
                wait_for_change = None

    async def keys(self, after: str, limit: int = 0, prefix: str = "") -> tuple[list[Actors_Key_Fields], str]:
        """Return a page of the stored keys with a prefix, and the `after` of the next one."""
        await self._check_exists()
        items, more = await self._records.page(
            self._keys.heads + prefix,
            after and self._keys.head(after),
            min(limit or MAX_PAGE_ITEMS, MAX_PAGE_ITEMS),
        )
        listed: list[Actors_Key_Fields] = []
        key = ""
        for record, item in items.items():
            key = record.removeprefix(self._keys.heads).removesuffix("\0")
            head, state = split(Head, item.value)
            if state:
                listed.append({"key": key, "state_bytes": len(state), "events": head.last - head.first + 1})
        return listed, key if more else ""

    async def messages(self, after: str) -> tuple[list[Actors_Message_Fields], str]:
        """Return a page of the messages to this class, and the `after` of the next one."""
        mail = self._keys.mail
        items, more = await self._records.page(mail, after and mail + after)
        listed: list[Actors_Message_Fields] = [
            message_fields(record.removeprefix(mail), message, item.value.partition(b"\n")[2])
            for record, item in items.items()
            if (message := self._own_message(item.value)) is not None
        ]
        if not (listed or after or more):  # a class can get messages before it is registered
            await self._check_exists()
        return listed, next(reversed(items)).removeprefix(mail) if more else ""

    async def settle(self, message_id: str, *, retry: bool, is_fresh: bool = False, run: str = "") -> bool:
        """Retry or delete a message whose method has failed, and return whether there was one."""
        record = self._keys.mail + message_id
        found: Mapping[str, Item] | None = (await self._records.get([record]))[0]
        while found is not None:  # a further attempt may fail meanwhile
            item = found.get(record)
            message = None if item is None else self._own_message(item.value)
            if item is None or message is None or not (message.attempts or message.has_failed):
                return False
            if run not in ("", message.run):
                return False
            restarts = message.restarts + is_fresh
            message = replace(
                message, attempts=0, listed_errors=0, due=0.0, has_failed=False, restarts=restarts
            )
            await self._records.require_version(message.needs if is_fresh else None, "a fresh retry")
            renewed = joined(message, split(Message, item.value)[1])
            expect = {record: item.version}
            found = await self._records.commit(
                Writes(expect, {record: renewed}) if retry else Writes(expect, {}, [record])
            )
        return True

    def _own_message(self, content: bytes) -> Message | None:
        with ignoring_damage():
            message, _ = split(Message, content)
            return message if message.name == self._keys.name else None
        return None

    async def _check_exists(self) -> None:
        if not (await self._records.get([self._keys.record]))[0]:
            raise not_registered(self._keys.name)
