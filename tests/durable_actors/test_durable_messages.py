"""Messages, alarms and events on one node."""

import asyncio
import time
from datetime import timedelta
from decimal import Decimal

import pytest
from guests_fixtures import PYTHON_GUESTS
from waiting import until

import wetware
from wetware.durable_actors.core import turn
from wetware.durable_actors.node import postman
from wetware.durable_actors.spent_receipts import SpentReceipts
from wetware.errors import LocalError
from wetware.guest import granted, keyed
from wetware.kv.core import keyspace

pytestmark = PYTHON_GUESTS


def doubled(method):
    def put(self, value):  # without `functools.wraps`, it has the name of another method
        return method(self, 2 * value)

    return put


class RejectedError(Exception):
    pass


class Box:
    def __init__(self):
        self.got = []
        self.refuses = None

    def put(self, value):
        if value == self.refuses:
            raise ValueError(f"not {value}")
        self.got.append(value)

    def reject(self, value):
        if value == self.refuses:
            raise RejectedError(value)
        self.got.append(value)

    @doubled
    def put_twice(self, value):
        self.got.append(value)

    def post_twice(self, value):
        keyed.send(self.put_twice, value)

    def greet(self, name="nobody"):
        self.got.append(name)

    def greet_later(self, name):
        keyed.send(self.greet, name, name="greeting")

    def refuse(self, value):
        self.refuses = value

    @keyed.read_only
    def read(self):
        return self.got

    def post(self, to, values, method="put", *, fail=False):
        for value in values:
            keyed.send(getattr(keyed.actor(to), method), value)
        if fail:
            raise ValueError("after sending")

    def post_to(self, grant, key, method="put"):
        keyed.send(getattr(granted(grant)[key] if key else granted(grant), method), keyed.key())

    def alarm(self, value, delay, name=None):
        keyed.send(self.put, value, delay=delay, name=name)

    def cancel(self, name):
        keyed.cancel(name)

    def stamp_later(self, delay):
        keyed.send(self.stamp, time.time() + delay, delay=delay)

    def stamp(self, due):
        self.got.append(time.time() - due)

    def grow_later(self):
        keyed.send(self.grow)

    def grow(self):
        self.got.append("x" * 5000)

    def fill_and_shout_later(self):
        self.filling = "x" * 700_000
        keyed.send(self.shout, 500_000)
        keyed.send(self.put, "next")

    def shout(self, length):
        keyed.emit("x" * length)

    def tick(self, left):
        self.got.append(left)
        if left:
            keyed.send(self.tick, left - 1, delay=0.001, name="tick")

    def misuse(self, how):
        if how == "call":
            keyed.send(self.put(1))
        elif how == "arguments":
            keyed.send(self.put)
        elif how == "option":
            keyed.send(self.greet, name="ada")
        elif how == "many":
            self.post("b", range(51))
        else:
            keyed.emit(1)
            keyed.delete()

    def say(self, values, keep=None):
        if keep is not None:
            keyed.trim(keep=keep)
        return [keyed.emit(value) for value in values]

    async def history(self):
        return [value async for _, value in await keyed.actor().events(follow=False)]

    def forget(self):
        keyed.delete()


async def listed(iterator):
    return [each async for each in iterator]


async def test_messages_arrive_once_and_in_order_and_only_after_a_commit(node):
    boxes = await node.actors.register(Box)
    with pytest.raises(ValueError, match="after sending"):
        await boxes["a"].post("b", ["lost"], fail=True)
    for first in range(0, 30, 10):
        await boxes["a"].post("b", [Decimal(n) for n in range(first, first + 10)])
    await until(lambda: listed(boxes.messages()), lambda left: not left)
    assert await boxes["b"].read() == [*map(Decimal, range(30))]


@pytest.mark.parametrize(
    ("how", "kind", "text"),
    [
        ("call", RuntimeError, "pass a method of a durable actor"),
        ("arguments", TypeError, "cannot send to put"),
        ("option", TypeError, "`name=` is an option of `keyed.send`"),
        ("many", ValueError, "at most 50 times"),
        ("deleted", ValueError, "its events and its messages to that key would be lost"),
    ],
)
async def test_effect_that_could_not_take_place_fails_its_call(node, how, kind, text):
    boxes = await node.actors.register(Box)
    with pytest.raises(kind, match=text):
        await boxes["a"].misuse(how)
    assert await listed(boxes.messages()) == await listed(boxes.keys()) == []


async def test_message_reaches_a_decorated_method_and_a_parameter_named_like_an_option(node):
    boxes = await node.actors.register(Box)
    await boxes["a"].post_twice(2)
    await boxes["a"].greet_later("ada")
    assert await until(boxes["a"].read, lambda got: len(got) == 2) == [4, "ada"]


@pytest.mark.parametrize("delay", [-0.5, timedelta(days=-1)])
async def test_alarm_for_a_time_that_has_passed_runs_at_once(node, delay):
    boxes = await node.actors.register(Box)
    await boxes["a"].alarm("late", delay)
    assert await until(boxes["a"].read) == ["late"]


async def test_name_replaces_or_cancels_an_alarm(node):
    boxes = await node.actors.register(Box)
    await boxes["a"].alarm("replaced", "1h", "x")
    await boxes["a"].alarm("cancelled", "1h", "y")
    await boxes["b"].alarm("of b", "1h", "x")
    await boxes["a"].cancel("y")
    await boxes["a"].alarm("rung", 0.001, "x")
    await boxes["c"].tick(3)
    (left,) = await until(lambda: listed(boxes.messages()), lambda left: len(left) == 1)
    assert (left.sender, left.name, left.method) == ("Box/b", "x", "put")
    assert [await boxes[key].read() for key in "abc"] == [["rung"], [], [3, 2, 1, 0]]


@pytest.mark.slow
async def test_alarm_survives_a_restart_and_never_runs_early(tmp_path):
    async with wetware.Node(data=tmp_path) as node:
        await (await node.actors.register(Box))["a"].stamp_later(2)
    async with wetware.Node(data=tmp_path) as node:
        (lateness,) = await until((await node.actors.register(Box))["a"].read)
    assert lateness >= 0


@pytest.mark.parametrize("is_created_again", [False, True])
async def test_deleting_a_key_ends_its_own_alarms(node, monkeypatch, is_created_again):
    boxes = await node.actors.register(Box)
    with monkeypatch.context() as patch:
        patch.setattr(postman, "MAX_DELIVERIES_PER_CLASS", 0)
        await boxes["a"].alarm("stale", 0.001)
        assert await boxes.delete("a")
        if is_created_again:
            await boxes["a"].put("new")
    await boxes["b"].alarm("wakes the postman", 0.001)
    await until(lambda: listed(boxes.messages()), lambda left: not left)
    assert await boxes["a"].read() == ["new"] * is_created_again
    assert await boxes.delete("a") == is_created_again


@pytest.fixture
def short_delays(monkeypatch):
    monkeypatch.setattr(turn, "FIRST_RETRY_SECONDS", 0.001)
    monkeypatch.setattr(turn, "MAX_RETRY_SECONDS", 0.01)


@pytest.mark.usefixtures("short_delays")
@pytest.mark.parametrize("end", ["recovery", "discard"])
async def test_failing_message_is_logged_and_holds_its_successors_until_it_ends(node, capfd, end):
    boxes = await node.actors.register(Box, errors=[RejectedError])
    await boxes["b"].refuse("bad")
    await boxes["a"].post("b", ["bad", "next"])
    (failing,) = await until(
        lambda: listed(boxes.messages(failed=True)), lambda found: found and found[0].attempts > 7
    )
    assert (failing.is_failing, failing.has_failed, failing.error) == (True, False, "ValueError: not bad")
    assert failing.arguments == "'bad'"
    assert await boxes["b"].read() == []
    if end == "discard":
        assert await boxes.discard(*[each.id for each in await listed(boxes.messages())]) == 1
    else:
        await boxes["b"].refuse(None)
    got = await until(boxes["b"].read, lambda got: "next" in got)
    assert got == ["bad"] * (end == "recovery") + ["next"]
    log = capfd.readouterr().err
    assert log.count("the message Box['b'].put has failed") >= failing.attempts
    assert 'raise ValueError(f"not {value}")' in log


async def test_new_code_retries_a_failing_message_at_once(node, monkeypatch):
    monkeypatch.setattr(turn, "FIRST_RETRY_SECONDS", 3600.0)
    monkeypatch.setattr(turn, "MAX_RETRY_SECONDS", 3600.0)
    boxes = await node.actors.register(Box)
    await boxes["b"].refuse("bad")
    await boxes["a"].post("b", ["bad"])
    await until(lambda: listed(boxes.messages()), lambda found: found[0].attempts)
    await boxes["b"].refuse(None)
    await node.actors.register(Box, env={"VERSION": "2"})
    assert await until(boxes["b"].read) == ["bad"]


@pytest.mark.usefixtures("short_delays")
async def test_message_with_a_listed_error_holds_its_successors_and_is_then_kept(node):
    boxes = await node.actors.register(Box, errors=[RejectedError])
    await boxes["b"].refuse("bad")
    await boxes["a"].post("b", ["bad", "bad", "next"], "reject")
    await until(boxes["b"].read)
    first, second = await listed(boxes.messages(failed=True))
    assert (first.key, first.attempts, first.has_failed, first.is_failing) == ("b", 5, True, False)
    assert "RejectedError" in first.error
    await boxes["b"].refuse(None)
    assert await boxes.discard(second.id, "unknown") == 1
    assert await boxes.retry() == 1
    assert await until(boxes["b"].read, lambda got: len(got) == 2) == ["next", "bad"]
    assert await listed(boxes.messages()) == []


@pytest.mark.usefixtures("short_delays")
async def test_message_whose_commit_is_too_large_with_an_unchanged_state_fails(node, caplog):
    boxes = await node.actors.register(Box)
    await boxes["a"].fill_and_shout_later()
    with pytest.raises(ValueError, match="most of them for the state"):
        await boxes["a"].shout(500_000)
    (failed,) = await until(lambda: listed(boxes.messages(failed=True)))
    assert "most of them for the state" in failed.error
    assert caplog.text.count("most of them for the state") == 1
    assert await boxes.discard(failed.id) == 1
    assert await until(boxes["a"].read) == ["next"]


async def test_full_store_delays_a_message_without_using_its_attempts(node, monkeypatch, caplog):
    monkeypatch.setattr(postman, "REFUSED_RETRY_SECONDS", 0.01)
    boxes = await node.actors.register(Box)
    with monkeypatch.context() as full:
        with monkeypatch.context() as paused:
            paused.setattr(postman, "MAX_DELIVERIES_PER_CLASS", 0)
            await boxes["a"].grow_later()
            full.setattr(keyspace, "MAX_STORE_BYTES", 1)
        node.features.actors.hosts.postman._wakeup.set()
        await until(lambda: "the store is full" in caplog.text)
        assert [each.attempts for each in await listed(boxes.messages())] == [0]
    assert await until(boxes["a"].read) == ["x" * 5000]


@pytest.mark.guarantee("durable-actors")
async def test_message_needs_a_grant_that_allows_it(node):
    boxes = await node.actors.register(Box)
    held = {"one": wetware.leash(boxes["x"], only=["put"]), "all": boxes, "other": len}
    sender = (await node.actors.register(Box, name="Sender", capabilities=held))["s"]
    for grant, key, method, text in [
        ("one", "y", "put", "is one key"),
        ("one", "", "refuse", "refuse was not granted"),
        ("all", "", "put", "choose a key"),
        ("other", "", "put", "not a durable actor"),
        ("missing", "", "put", "not a durable actor"),
    ]:
        with pytest.raises(PermissionError, match=text):
            await sender.post_to(grant, key, method)
    await sender.post_to("one", "")
    await sender.post_to("all", "y")
    assert await until(boxes["x"].read) == await until(boxes["y"].read) == ["s"]


async def test_events_are_numbered_and_can_be_followed_and_resumed(node):
    room = (await node.actors.register(Box))["a"]
    following = room.events()
    first = asyncio.ensure_future(anext(following))
    assert await room.say([Decimal(1), {"a": (1, 2)}]) == [1, 2]
    await node.actors[Box]["ab"].say(["of another key"])
    assert [await first, await anext(following)] == [(1, Decimal(1)), (2, {"a": (1, 2)})]
    for batch in range(6):
        await room.say([*range(batch * 50, batch * 50 + 50)])
    assert [value for _, value in await listed(await room.events(2, follow=False))] == [*range(300)]
    assert (await room.history())[:3] == [Decimal(1), {"a": (1, 2)}, 0]
    await following.aclose()


async def test_stream_ends_with_an_error_instead_of_a_gap(node):
    boxes = await node.actors.register(Box)
    room = boxes["a"]
    await room.say(list("abcde"), keep=2)
    assert await listed(room.events(follow=False)) == [(4, "d"), (5, "e")]
    for cursor in 2, 6:
        with pytest.raises(LocalError, match="start with event 4"):
            await anext(room.events(cursor))
    following = room.events(5)
    waiting = asyncio.ensure_future(anext(following))
    await room.forget()
    with pytest.raises(LocalError, match="the key was deleted"):
        await waiting
    with pytest.raises(LocalError, match="an earlier read"):
        await anext(following)
    assert await listed(boxes.keys()) == []
    assert await room.say(["again"]) == [7]
    with pytest.raises(LocalError, match="has no event 6"):
        await anext(room.events(5))


async def test_trimmed_events_and_old_receipts_leave_the_store(node, monkeypatch):
    monkeypatch.setattr(SpentReceipts, "add", lambda *_: None)  # as if the caller had exited
    boxes = await node.actors.register(Box)
    for _ in range(3):
        await boxes["a"].say([*range(50)])
    await boxes["a"].say([], keep=1)
    await boxes["b"].say([1])
    await boxes["b"].forget()
    await boxes["c"].put(1)
    await boxes["c"].forget()
    hosts = node.features.actors.hosts
    (host,) = hosts.classes.values()

    async def kinds():
        await hosts.sweep(host, held=True)
        return [key.split("/")[3] for key in (await host.records.page("actor"))[0]]

    assert await kinds() == ["class", "event", "key", "key", *["receipt"] * 8]
    monkeypatch.setattr(hosts, "_trusted_time", lambda: time.time() + turn.RECEIPT_SECONDS + 2)
    assert await kinds() == ["class", "event", "key", "key"]
    assert await boxes["a"].say([1]) == [151]  # although its stamp may be one that was swept


async def test_removal_keeps_the_data_unless_it_purges(node):
    boxes = await node.actors.register(Box)
    others = await node.actors.register(Box, name="Box2")
    for each in boxes, others:
        await each["a"].say([1])
        await each["a"].alarm(1, "1h")
    await boxes.remove()
    with pytest.raises(LocalError, match="not registered"):
        await boxes["a"].read()
    assert [(each.name, each.is_registered) for each in await node.actors.classes()] == [
        ("Box", False),
        ("Box2", True),
    ]
    await node.actors.register(Box)
    assert await boxes["a"].say([2]) == [2]
    await boxes.remove(purge=True)
    with pytest.raises(LocalError, match="not registered"):
        await boxes.remove(purge=True)
    await node.actors.register(Box)
    assert await listed(boxes.keys()) == await listed(boxes.messages()) == []
    assert await boxes["a"].say([3]) == [1]
    assert len(await listed(others.keys())) == len(await listed(others.messages())) == 1
