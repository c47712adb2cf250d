"""Delivers messages and alarms to the keys that this node owns.

It gets the messages of all classes from `mail_follower.py`, and keeps them in `core/inbox.py`. A delivery
is a turn whose claim is the message's record, so a message that was cancelled, replaced or delivered
elsewhere cannot commit. Only a failure of the method counts as an attempt: a full store or a lost node merely
delays it.

Tests: `tests/durable_actors/test_durable_messages.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import math
from collections import Counter
from typing import TYPE_CHECKING, Final

from wetware.durable_actors.core.inbox import Inbox, Letter
from wetware.durable_actors.core.records import digest_of
from wetware.durable_actors.core.turn import MAX_RETRY_SECONDS, Origin, Request
from wetware.durable_actors.node.mail_follower import MailFollower
from wetware.errors import BrokenError, ClosedError, WetwareError
from wetware.kv.core.transaction import CompactedError
from wetware.work.core.call_keys import WorkClaim

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from wetware.durable_actors.core.records import ClassKeys
    from wetware.durable_actors.node.class_host import ClassHost
    from wetware.kv.internal_records import InternalRecords

__all__ = ["Postman"]

MAX_DELIVERIES_PER_CLASS: Final = 32
"""Half of a class's slots, so that a backlog does not keep callers waiting."""
RETRY_SECONDS: Final = 1.0
REFUSED_RETRY_SECONDS: Final = 10.0
"""After a refusal, such as by a full store. Each try runs the method."""
_MAX_SLEEP_SECONDS: Final = 60.0
"""An alarm is due by the wall clock, which a timer does not follow through a suspension."""

_log: Final = logging.getLogger("wetware.actors")


class Postman:
    """The messages of all accounts.

    Args:
        store: the node's internal records.
        hosts: the classes that this node knows, by their account and name.
        clock: returns the time in seconds since the epoch; None while that cannot be trusted.
        release: has an account's receipts deleted.

    Attributes:
        inboxes: by account and class.
    """

    def __init__(
        self,
        store: InternalRecords,
        hosts: Mapping[tuple[str, str], ClassHost],
        clock: Callable[[], float | None],
        release: Callable[[str, Sequence[str]], None],
    ) -> None:
        self.inboxes: dict[tuple[str, str], Inbox] = {}
        self._store = store
        self._hosts = hosts
        self._clock = clock
        self._release = release
        self._receivers: dict[str, tuple[str, str]] = {}  # by record
        self._latest_time = 0.0
        self._follower: MailFollower | None = None
        self._wakeup = asyncio.Event()
        self._deliveries: set[asyncio.Task[None]] = set()
        self._delivering = Counter[tuple[str, str]]()
        self._warnings: dict[tuple[str, str], float] = {}  # by class: the time of the latest

    def on_owners_changed(self, keys: ClassKeys) -> None:
        """Look again for the messages of a class that are this node's."""
        if (inbox := self.inboxes.get(keys)) is not None:
            inbox.on_owners_changed(self._now() or 0.0)
            self._wakeup.set()

    async def run(self) -> None:
        """Deliver until cancelled."""
        try:
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(self._follow())
                tasks.create_task(self._dispatch())
        finally:
            for delivery in self._deliveries:
                delivery.cancel()
            await asyncio.gather(*self._deliveries, return_exceptions=True)

    def _now(self) -> float | None:
        if (now := self._clock()) is not None:
            if now < self._latest_time:
                for inbox in self.inboxes.values():
                    inbox.on_clock_set_back(now)
                self._wakeup.set()
            self._latest_time = now
        return now

    # --- following the store
    async def _follow(self) -> None:
        while True:
            self.inboxes = {}
            self._receivers = {}
            self._follower = MailFollower(self._store, self._clock, self._apply, self._wakeup.set)
            try:
                await self._follower.run()
            except BrokenError, ClosedError, CompactedError:
                await asyncio.sleep(RETRY_SECONDS)

    def _apply(self, record: str, letter: Letter | None) -> None:
        now = self._now() or 0.0
        former = self._receivers.pop(record, None)
        if letter is not None:
            receiver = self._receivers[record] = record.split("/")[1], letter.message.name
            self.inboxes.setdefault(receiver, Inbox()).put(letter, now)
        if former is not None and former != self._receivers.get(record):
            self.inboxes[former].remove(record, now)
            if not self.inboxes[former] and not self._delivering[former]:
                del self.inboxes[former]

    # --- delivering
    async def _dispatch(self) -> None:
        while True:
            self._wakeup.clear()
            now = self._now()
            # Nothing reports that the clock can be trusted again.
            delay = RETRY_SECONDS if now is None and self.inboxes else _MAX_SLEEP_SECONDS
            if now is not None and self._follower is not None and self._follower.is_current:
                delay = min(self._start_deliveries(now) - now, delay)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(delay):
                    await self._wakeup.wait()

    def _start_deliveries(self, now: float) -> float:
        """Return the time at which the next message is due."""
        next_due = math.inf
        for receiver in self.inboxes.keys() & self._hosts.keys():
            host = self._hosts[receiver]
            inbox = self.inboxes[receiver]
            while host.replicas and self._delivering[receiver] < MAX_DELIVERIES_PER_CLASS:
                letter = inbox.take(now, lambda key: host.replica_for(key) is not None)  # noqa: B023 - not kept
                if letter is None:
                    next_due = min(next_due, inbox.next_due)
                    break
                self._delivering[receiver] += 1
                task = asyncio.create_task(
                    self._deliver(host, inbox, letter), name=f"message to {receiver[1]}"
                )
                self._deliveries.add(task)
                task.add_done_callback(self._deliveries.discard)
        return next_due

    async def _deliver(self, host: ClassHost, inbox: Inbox, letter: Letter) -> None:
        delay = RETRY_SECONDS  # only if the record stays as it is
        try:
            items, revision = await host.records.get([letter.record])
            if (item := items.get(letter.record)) is not None and item.version == letter.version:
                response = await host.call(_request_for(letter, item.value, revision))
                reply = response.reply
                if response.receipts and not reply.raised:  # its commit has ended the claim of its calls
                    self._release(host.keys.account, response.receipts)
                if reply.raised and not reply.traceback:  # its process may not have lived to log it
                    self._warn(host.keys, f"{letter.message.method} has failed: {reply.message!r:.500}")
        except BrokenError, ClosedError:
            pass
        except WetwareError as error:
            delay = REFUSED_RETRY_SECONDS
            self._warn(host.keys, str(error))
        finally:
            self._delivering -= Counter([host.keys])
            inbox.finish(letter, (self._now() or 0.0) + delay)
            if not inbox and not self._delivering[host.keys] and self.inboxes.get(host.keys) is inbox:
                del self.inboxes[host.keys]
            self._wakeup.set()

    def _warn(self, keys: ClassKeys, cause: str) -> None:
        """Log one warning for each class and `MAX_RETRY_SECONDS`, however many messages its account sends."""
        now = asyncio.get_running_loop().time()
        if now >= self._warnings.get(keys, -math.inf) + MAX_RETRY_SECONDS:
            self._warnings[keys] = now
            _log.warning("messages to %s of the account %s have to wait: %s", keys.name, keys.account, cause)


def _request_for(letter: Letter, content: bytes, revision: int) -> Request:
    message = letter.message
    return Request(
        name=message.name,
        key=message.key,
        method=message.method,
        arguments=content.partition(b"\n")[2],
        id=digest_of(letter.record, message.run),
        is_detailed=True,  # only the account reads the error
        origin=Origin(WorkClaim(letter.record, letter.version, message.run), revision),
        message=message,
    )
