"""The invariants of `durable_actors/core/inbox.py`."""

import math
import random
from dataclasses import replace

import pytest

from wetware.durable_actors.core.inbox import Inbox, Letter
from wetware.durable_actors.core.records import Message


def letter(version, key="a", **fields):
    return Letter(f"record{version}", version, Message(key=key, is_delayed="due" in fields, **fields))


def take_all(inbox, now, is_mine=lambda _key: True):
    return list(iter(lambda: inbox.take(now, is_mine), None))


def inbox_with(*letters, now=0.0):
    inbox = Inbox()
    for each in letters:
        inbox.put(each, now)
    return inbox


def is_deliverable(one, stored, now):
    message = one.message
    earlier = [
        each
        for each in stored
        if (each.message.sender, each.message.key) == (message.sender, message.key)
        and not (each.message.is_delayed or each.message.has_failed)
        and each.place < one.place
    ]
    return message.due <= now and not message.has_failed and (message.is_delayed or not earlier)


@pytest.mark.seeds(range(300), quick=10)
def test_exactly_the_due_and_oldest_messages_of_idle_keys_are_offered(seed):
    chance = random.Random(seed)
    inbox = Inbox()
    stored = []
    delivering = []
    offered = 0
    for now in range(1, 300):
        action = chance.random()
        if action < 0.35:
            alarm = {"due": now + chance.uniform(0, 20)} if chance.random() < 0.3 else {}
            stored.append(letter(now, chance.choice("abc"), sender=chance.choice("xy"), **alarm))
            inbox.put(stored[-1], now)
        elif action < 0.6 and stored:
            old = stored.pop(chance.randrange(len(stored)))
            if chance.random() > 0.4:
                inbox.remove(old.record, now)
            else:  # its method has failed
                changes = {"due": now + 3.0, "has_failed": chance.random() < 0.3}
                message = replace(old.message, first_version=old.message.sent_at(old.version), **changes)
                stored.append(Letter(old.record, now, message))
                inbox.put(stored[-1], now)
        elif delivering:
            inbox.finish(delivering.pop(chance.randrange(len(delivering))), now)
        for taken in take_all(inbox, now):
            assert taken in stored
            assert is_deliverable(taken, stored, now)
            delivering.append(taken)
            offered += 1
        busy = [each.message.key for each in delivering]
        assert len(busy) == len(set(busy))
        assert {each.message.key for each in stored if is_deliverable(each, stored, now)} <= set(busy)
        assert len(inbox) == len(stored)
        assert inbox.failed == {each.record for each in stored if each.message.has_failed}
    assert offered > 20


def test_messages_are_ordered_by_their_commits_and_not_by_what_their_turns_have_read():
    first = letter(11, revision=10)
    second = letter(13, revision=9)  # its key was created and deleted while its turn ran
    assert take_all(inbox_with(second, first), 0.0) == [first]


def test_key_with_a_backlog_takes_turns_with_other_keys():
    inbox = inbox_with(letter(1, sender="x"), letter(2, sender="y"), letter(3, "b"))
    first = inbox.take(0.0, bool)
    inbox.remove(first.record, 0.0)
    inbox.finish(first, 1.0)
    assert [each.version for each in (first, *take_all(inbox, 0.0))] == [1, 3, 2]


def test_message_of_another_node_is_offered_once_its_key_has_moved_here():
    inbox = inbox_with(letter(1))
    assert take_all(inbox, 0.0, lambda _key: False) == take_all(inbox, 0.0) == []
    inbox.on_owners_changed(0.0)
    assert take_all(inbox, 0.0) == [letter(1)]


@pytest.mark.parametrize("change", ["during the attempt", "after the failure", "never"])
def test_failed_message_waits_for_its_delay_unless_the_replicas_have_changed(change):
    inbox = inbox_with(first := letter(1), letter(2))
    assert take_all(inbox, 0.0) == [first]
    if change == "during the attempt":
        inbox.on_owners_changed(1.0)
    inbox.finish(first, 3.0)
    failed = Letter(first.record, 3, replace(first.message, first_version=1, attempts=9, due=60.0))
    inbox.put(failed, 2.0)
    if change == "after the failure":
        inbox.on_owners_changed(2.0)
    assert (len(inbox), inbox.failed) == (2, {first.record})
    assert take_all(inbox, 2.0) == ([] if change == "never" else [failed])
    assert take_all(inbox, 60.0) == ([failed] if change == "never" else [])


def test_message_that_has_failed_before_a_restart_is_offered_at_once():
    failed = letter(1, attempts=9, due=60.0)
    assert take_all(inbox_with(failed), 0.0) == [failed]


def test_waiting_alarms_are_not_looked_at():
    inbox = inbox_with(*(letter(number, str(number), due=100.0 + number) for number in range(1000)))
    asked = []
    assert (take_all(inbox, 99.9, asked.append), asked, inbox.next_due) == ([], [], 100.0)
    assert [each.version for each in take_all(inbox, 101.0)] == [0, 1]


def test_clock_that_is_set_back_neither_delays_a_message_nor_releases_an_alarm():
    inbox = inbox_with(letter(1, due=500.0), now=9000.0)
    assert take_all(inbox, 9000.0, lambda _key: False) == []
    inbox.put(letter(2, "b"), 9000.0)
    inbox.on_clock_set_back(100.0)
    inbox.on_owners_changed(100.0)
    assert take_all(inbox, 100.0) == [letter(2, "b")]
    assert take_all(inbox, 500.0) == [letter(1, due=500.0)]
    assert inbox.next_due == math.inf


def test_message_that_is_refused_again_and_again_keeps_its_age():
    inbox = inbox_with(refused := letter(1))
    for now in range(0, 1000, 10):
        assert take_all(inbox, now) == [refused]
        inbox.finish(refused, now + 10)
    assert inbox.oldest_due(995) == 985
    inbox.remove(refused.record, 995)
    assert inbox.oldest_due(995) == 0
