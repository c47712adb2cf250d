"""A node holds few of many alarms, and misses none."""

import asyncio
import random
import zlib

import pytest
from simulated_store import SimulatedStore
from virtual_time import run as run_in_virtual_time

from wetware.durable_actors.core.calendar import CALENDAR_RECORD
from wetware.durable_actors.core.records import MAIL_PREFIX, Message, digest_of, joined
from wetware.durable_actors.node import mail_follower
from wetware.durable_actors.node.mail_follower import HOLD_SECONDS, MailFollower
from wetware.kv.core.transaction import VERSIONS_SKIPPED_ON_RESTORE
from wetware.kv.internal_records import InternalRecords
from wetware.kv.server import StoreService

DAY = 86_400


class Mail(SimulatedStore):
    """A store with messages, and at most one follower."""

    def __init__(self, seed=0):
        super().__init__(random.Random(seed), 0.0)
        self.records = InternalRecords(StoreService(lambda: self))
        self.due, self.held, self.read = {}, {}, 0
        self.follower = self.following = None

    async def page(self, prefix, after, limit, since=0, *, values=True):
        await self._wait()
        keys = [key for key in self.keyspace.keys(prefix, after, 10**6) if self.keyspace.version(key) > since]
        self.read += len(keys[:limit])
        return [self.keyspace.get(key) for key in keys[:limit]], len(keys) > limit, self.keyspace.revision

    async def send(self, delays):
        now = asyncio.get_running_loop().time()
        due = {f"{MAIL_PREFIX}ada/{digest_of(name)}": now + delay for name, delay in delays.items()}
        put = {record: joined(Message(is_delayed=time > now, due=time)) for record, time in due.items()}
        await self.records.commit(put=put)
        self.due |= due

    async def delete(self, record):
        await self.records.commit(delete=[record])
        del self.due[record]

    async def fill(self, count, delay):
        for first in range(0, count, 100):
            await self.send(dict.fromkeys(range(first, first + 100), delay))

    def _on_change(self, record, letter):
        self.held.pop(record, None)
        self.held |= {} if letter is None else {record: letter.message.due}

    async def stop(self):
        if self.following is not None:
            assert self.following.cancel()
            await asyncio.wait([self.following])
        self.following = None

    async def restart(self):
        await self.stop()
        self.held, self.read = {}, 0
        clock = asyncio.get_running_loop().time
        self.follower = MailFollower(self.records, clock, self._on_change, lambda: None)
        self.following = asyncio.create_task(self.follower.run())
        await asyncio.sleep(20)
        assert self.follower.is_current


@pytest.fixture(autouse=True)
def few_are_held(monkeypatch):
    monkeypatch.setattr(mail_follower, "MAX_HELD_MESSAGES", 3)


@pytest.mark.parametrize("seed", range(8))
def test_each_message_is_held_when_it_is_due(seed, monkeypatch):
    monkeypatch.setattr("wetware.durable_actors.core.calendar.MESSAGES_PER_RANGE", 2)
    monkeypatch.setattr("wetware.durable_actors.core.calendar._MAX_STORED_RANGES", 5)
    chance = random.Random(seed)

    async def history():
        mail = Mail(seed)
        for _ in range(300):
            if chance.random() < 0.1:
                await mail.stop()  # what follows is written as by 0.5.0
            await mail.send({chance.randrange(80): chance.choice([0, 500, 3000, 9000]) for _ in range(2)})
            await mail.delete(chance.choice(list(mail.due)))
            if mail.following is None:
                await mail.restart()
            await asyncio.sleep(chance.choice([10, 100, HOLD_SECONDS]))
            soon = asyncio.get_running_loop().time() + 10
            assert mail.held.items() <= mail.due.items()
            for record in [record for record, due in mail.due.items() if due < soon]:
                assert record in mail.held
                await mail.delete(record)
        await mail.stop()

    run_in_virtual_time(history())


def test_start_reads_only_the_alarms_near_those_that_are_due():
    async def history():
        mail = Mail()
        await mail.restart()
        await mail.fill(3000, DAY)
        await asyncio.sleep(200)
        await mail.send({"soon": 1000})
        await asyncio.sleep(10)
        assert len(mail.held) == 3

        await mail.restart()
        assert mail.read <= 1
        await asyncio.sleep(1000)
        assert f"{MAIL_PREFIX}ada/{digest_of('soon')}" in mail.held
        assert mail.read < 500
        await mail.stop()

    run_in_virtual_time(history())


def test_alarm_that_is_often_replaced_does_not_make_a_node_read_a_backlog():
    async def history():
        mail = Mail()
        await mail.fill(2000, 0)
        await mail.restart()
        mail.read = 0
        for _ in range(600):
            await mail.send({"late": DAY})
        assert mail.read < 500
        await mail.stop()

    run_in_virtual_time(history())


def test_few_alarms_need_no_calendar(monkeypatch):
    monkeypatch.setattr(mail_follower, "MAX_HELD_MESSAGES", 300)

    async def history():
        mail = Mail()
        await mail.fill(300, DAY)
        await mail.restart()
        assert len(mail.held) == 300
        assert not await mail.records.get_all([CALENDAR_RECORD])
        await mail.stop()

    run_in_virtual_time(history())


@pytest.mark.parametrize(
    "text",
    [
        b"",
        b"[1, [], []]",
        b'[1, ["x"], [9e9]]',
        b'[1, [""], [NaN]]',
        b'[99, [""], [9e9]]',
        b'[1, [""], [9e9]]',
    ],
)
def test_calendar_that_is_damaged_or_from_before_a_restore_is_ignored(text):
    async def history():
        mail = Mail()
        await mail.send({"now": 0})
        mail.keyspace.revision += VERSIONS_SKIPPED_ON_RESTORE * (text == b'[1, [""], [9e9]]')
        await mail.records.commit(put={CALENDAR_RECORD: zlib.compress(text)})
        await mail.restart()
        assert len(mail.held) == 1
        await mail.stop()

    run_in_virtual_time(history())
