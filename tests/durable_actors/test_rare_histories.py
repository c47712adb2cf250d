"""Scripted histories on simulated nodes, which random seeds reach too rarely."""

import asyncio
import random
from collections import defaultdict
from types import SimpleNamespace

import pytest
from simulated_nodes import KEYS, SETTINGS, START_TIME
from simulated_world import World
from virtual_time import in_virtual_time

from wetware.durable_actors.caller import Caller
from wetware.durable_actors.client import Actors
from wetware.durable_actors.core.records import ClassRecord, Receipt, digest_of, joined
from wetware.durable_actors.core.turn import (
    MAX_TURN_SECONDS,
    Origin,
    Outcome,
    Outgoing,
    Reply,
    Request,
    Response,
    Status,
)
from wetware.durable_actors.node.class_host import LocalReplica
from wetware.durable_actors.node.process_pool import ProcessPool
from wetware.durable_actors.node.turn_process import ClassRights, Turn
from wetware.errors import (
    BrokenError,
    ClosedError,
    LimitError,
    LocalError,
    NodeStoppingError,
    OutcomeUnknownError,
    RemoteError,
)
from wetware.work.core.replicas import ReadyReplica, RunId

pytestmark = pytest.mark.search

RUN = RunId(0, 1)


class Script:
    """A pool whose operations return the given outcomes, each once its gate is open."""

    def __init__(self):
        self.world = World(random.Random(0), is_planned=True)
        self.outcomes = {}
        self.gates = {}
        self.started = defaultdict(asyncio.Event)
        self.x, self.y, _ = self.world.nodes.values()
        for node in self.x, self.y:
            node.host.replicas[RUN] = LocalReplica(SETTINGS, self)

    async def run(self, turn):
        name = turn.request.arguments.decode()
        self.started[name].set()
        if name in self.gates:
            await self.gates[name].wait()
        return self.outcomes.get(name, Outcome(Reply(), name.encode()))

    def route(self, owner, *nodes):
        for node in nodes or (self.x, self.y):
            node.see([ReadyReplica(RUN.slot, owner.name, RUN.fence, owner.lease)] if owner else [])

    async def start(self, node, name):
        """Start a call, and return its task while its method waits for its gate."""
        self.gates[name] = asyncio.Event()
        task = asyncio.create_task(call(node, name))
        await self.started[name].wait()
        return task


async def call(node, name, key="a", method="write", **fields):
    fields.setdefault("stamp", int(node.clock()))
    return await node.host.call(Request(KEYS.name, key, method, name.encode(), digest_of(name), **fields))


def message(name, key, delay=0.0):
    return Outgoing(KEYS.name, key, "write", name.encode(), delay)


@in_virtual_time
async def test_turn_that_commits_after_its_key_was_created_and_deleted_does_not_revive_its_alarms():
    script = Script()
    script.route(script.x, script.x)
    script.route(script.y, script.y)
    script.outcomes["create"] = Outcome(Reply(), b"create", messages=[message("alarm", "a", delay=5)])
    script.outcomes["delete"] = Outcome(Reply(), is_deleted=True)
    slow = await script.start(script.x, "slow")
    await call(script.y, "create")
    await call(script.y, "delete")
    script.gates["slow"].set()
    assert (await slow).status is Status.DONE
    await asyncio.sleep(10)
    assert "alarm" not in script.started
    assert script.world.ledger.pending == {}
    assert script.world.ledger.violations == []


@in_virtual_time
async def test_lock_is_deleted_even_if_the_store_is_slow_when_the_last_replica_stops():
    script = Script()
    script.route(script.x)
    slow = await script.start(script.x, "slow")
    script.route(script.y)
    await asyncio.sleep(0.5)
    assert script.world.ledger.stored(KEYS.lock("a"))
    script.x.unfrozen.clear()
    await script.x.host.stop_replica(RUN)
    await asyncio.sleep(5)
    script.x.unfrozen.set()
    assert (await slow).status is Status.UNKNOWN
    assert (await asyncio.wait_for(call(script.y, "next"), 5)).status is Status.DONE


@in_virtual_time
async def test_forgotten_lock_fails_awaited_calls_until_a_sweep_finds_it_older_than_any_turn():
    script = Script()
    script.route(script.y)
    script.world.write({KEYS.lock("a"): b"x"})
    await script.y.sweep()
    awaited = await asyncio.wait_for(call(script.y, "awaited", origin=Origin(depth=1, timeout=2.0)), 5)
    assert awaited.reply.raised == "TimeoutError"
    await asyncio.sleep(MAX_TURN_SECONDS - 10)
    await script.y.sweep()
    assert script.world.ledger.stored(KEYS.lock("a"))
    await asyncio.sleep(20)
    await script.y.sweep()
    assert (await asyncio.wait_for(call(script.y, "next"), 5)).status is Status.DONE
    assert "awaited" not in script.started


@in_virtual_time
async def test_last_replica_that_is_stopping_runs_only_the_calls_that_its_class_awaits():
    script = Script()
    script.route(script.x)
    slow = await script.start(script.x, "slow")
    script.route(None)
    draining = asyncio.create_task(script.x.host.replicas[RUN].drain())
    await asyncio.sleep(0)
    for holders, status in (("Cell/a",), Status.DONE), (("Other/a",), Status.NOT_RUN), ((), Status.NOT_RUN):
        origin = Origin(depth=len(holders), holders=holders)
        assert (await call(script.x, str(holders), "b", origin=origin)).status is status
    script.gates["slow"].set()
    await draining
    assert (await slow).status is Status.DONE


@in_virtual_time
async def test_read_only_call_with_a_wrong_clock_gets_a_stamp_that_its_awaited_calls_can_use():
    script = Script()
    script.route(script.x)
    response = await call(script.x, "read", method="read", stamp=1)
    assert (response.status, response.time) == (Status.RENEW, START_TIME)


@in_virtual_time
async def test_sweep_does_not_interrupt_a_purge():
    script = Script()
    receipt = f"{KEYS.receipts}{5:020}-{digest_of('old')}"
    version = script.world.write(
        {KEYS.record: ClassRecord(is_purging=True).content(), receipt: joined(Receipt())}
    )
    await script.x.sweep()
    assert script.world.ledger.stored(KEYS.record).version == version


@in_virtual_time
async def test_message_is_delivered_soon_after_the_clock_can_be_trusted_again():
    script = Script()
    script.route(script.x)
    script.x.postman._clock = lambda: None
    script.outcomes["send"] = Outcome(Reply(), b"send", messages=[message("sent", "b")])
    await call(script.x, "send")
    await asyncio.sleep(5)
    assert "sent" not in script.started
    script.x.postman._clock = script.x.clock
    await asyncio.wait_for(script.started["sent"].wait(), 2)


@in_virtual_time
async def test_client_repeats_a_call_that_a_stopping_node_has_refused():
    attempts = []

    async def send(next_attempt):
        attempts.append(next_attempt())
        if len(attempts) < 3:
            raise BrokenError("this node is stopping").with_code(NodeStoppingError.error_code)
        return Response(Status.DONE, Reply(b"1"))

    request = Request(KEYS.name, "a", "write", b"", digest_of("id"))
    assert await Caller(SimpleNamespace(send=send)).call(request) == Reply(b"1")
    assert [each.is_repeated for each in attempts] == [False] * 3


@pytest.mark.parametrize("error", [RemoteError("the grant was revoked"), ClosedError("closed")])
@in_virtual_time
async def test_error_before_a_further_attempt_does_not_hide_that_the_first_may_have_run(error):
    attempts = []

    async def send(next_attempt):
        if attempts:
            raise error
        attempts.append(next_attempt())
        return Response(Status.UNKNOWN)

    with pytest.raises(OutcomeUnknownError):
        await Caller(SimpleNamespace(send=send)).call(Request(KEYS.name, "a", "write", b"", digest_of("id")))


@in_virtual_time
async def test_refusal_before_a_further_attempt_leaves_the_next_one_marked_as_repeated():
    attempts = []
    refusals = [BrokenError("this node is stopping").with_code(NodeStoppingError.error_code)]

    async def send(next_attempt):
        if attempts and refusals:
            raise refusals.pop()
        attempts.append(next_attempt())
        return Response(Status.UNKNOWN if refusals else Status.DONE)

    await Caller(SimpleNamespace(send=send)).call(Request(KEYS.name, "a", "write", b"", digest_of("id")))
    assert [each.is_repeated for each in attempts] == [False, True]


@pytest.mark.parametrize("loss", [BrokenError("the connection was lost"), ClosedError("it was closed")])
@in_virtual_time
async def test_failed_failover_does_not_hide_that_a_call_may_have_run(loss):
    async def lose(**_):
        raise loss

    async def fail_over(ask):
        with pytest.raises(type(loss)):
            await ask(SimpleNamespace(call=lose))
        raise LocalError("the next node has no durable actors for this account")

    with pytest.raises(OutcomeUnknownError, match="the next node"):
        await Actors(fail_over, None)["Cell"]["a"].write()


@in_virtual_time
async def test_read_only_turn_that_loses_its_process_keeps_its_id_for_the_calls_that_it_has_awaited():
    script = Script()
    script.route(script.x)
    ids = []

    async def run(turn):
        ids.append(turn.request.id)
        if len(ids) == 1:
            await asyncio.sleep(MAX_TURN_SECONDS - 1)
            raise BrokenError("the process was killed")
        return Outcome(Reply())

    script.run = run
    caller = Caller(SimpleNamespace(send=lambda attempt: script.x.host.call(attempt())), script.x.clock)
    await caller.call(Request(KEYS.name, "a", "read", b"", digest_of("id"), caller.stamp()))
    assert ids == [digest_of("id")] * 2


@in_virtual_time
async def test_burst_that_outlasts_its_stamps_runs_completely_and_in_order():
    script = Script()
    script.route(script.x)
    order = []

    async def run(turn):
        order.append(int(turn.request.arguments))
        await asyncio.sleep(100)
        return Outcome(Reply())

    script.run = run
    caller = Caller(SimpleNamespace(send=lambda attempt: script.x.host.call(attempt())), script.x.clock)
    burst = [Request(KEYS.name, "a", "write", b"%d" % n, digest_of(n), caller.stamp()) for n in range(30)]
    await asyncio.gather(*map(caller.call, burst))
    assert order == list(range(30))


@in_virtual_time
async def test_call_fails_if_its_process_never_finishes_starting():
    async def launch(_calls):
        await asyncio.Event().wait()

    pool = ProcessPool(launch, ClassRights(*KEYS, {}, 1.0, None, None), 1.0, lambda: None)
    turn = Turn(Request(KEYS.name, "a", "write", b"", digest_of("id")), None, is_read_only=False)
    with pytest.raises(LimitError, match="has not loaded its class"):
        await asyncio.wait_for(pool.run(turn), 3600)
    await pool.close()


def with_rows(name, *rows):
    return Outcome(Reply(), name.encode(), rows=dict.fromkeys(rows, name.encode()))


def stored_rows(script):
    return [(item.key[-1], item.value) for item in script.world.ledger.stored_under(KEYS.rows("a"))]


@in_virtual_time
async def test_turn_that_has_found_no_key_does_not_inherit_the_rows_of_a_life_in_between():
    script = Script()
    script.route(script.x, script.x)
    script.route(script.y, script.y)
    script.outcomes = {"slow": with_rows("slow", "x"), "create": with_rows("create", "y")}
    slow = await script.start(script.x, "slow")
    await call(script.y, "create")
    await call(script.y, "delete", method="__delete__")
    script.gates["slow"].set()
    assert (await slow).status is Status.DONE
    await script.y.sweep()
    assert stored_rows(script) == [("x", b"slow")]


@pytest.mark.parametrize("is_swept_meanwhile", [False, True])
@in_virtual_time
async def test_slow_sweep_spares_the_rows_of_a_key_that_was_created_again(is_swept_meanwhile, monkeypatch):
    script = Script()
    script.route(script.x, script.x)
    script.route(script.y, script.y)
    script.outcomes = {"slow": with_rows("slow", "x"), "create": with_rows("create", "x")}
    slow = await script.start(script.x, "slow")  # it has read the same revision as the next call
    await call(script.y, "create")
    await call(script.y, "delete", method="__delete__")
    records = script.y.host.records
    delete = records.delete

    async def delete_late(keys, expect):
        if any("/row/" in key for key in keys):
            if is_swept_meanwhile:
                await script.x.sweep()
            script.gates["slow"].set()
            assert (await slow).status is Status.DONE
        return await delete(keys, expect)

    monkeypatch.setattr(records, "delete", delete_late)
    await script.y.sweep()
    assert stored_rows(script) == [("x", b"slow")]
