"""Large calls, replies and forwarded messages are handled in steps, in order, at their sender's cost."""

import asyncio
import itertools
import random
from contextlib import AsyncExitStack
from dataclasses import dataclass
from decimal import Decimal
from functools import partial
from unittest.mock import Mock

import pytest
from isolated_node import ON_BOTH_NODES
from raw_calls import raw_guests
from session_parts import steps_of

from wetware import Cluster, Membrane, Node, connect, leash
from wetware.base import steps
from wetware.base.steps import finish, in_steps
from wetware.base.values import plain_data, plain_steps
from wetware.base.values.message_pack import unpack
from wetware.base.values.plain_steps import decoding, encoding
from wetware.capnp.rpc.large_calls import in_steps_for
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.sandbox import session_streams, step_meter, step_runner
from wetware.sandbox.replies import encode_inputs, encode_request
from wetware.schema.host_object_capnp import HostObject_CallResults
from wetware.spawn.calls import object_server
from wetware.spawn.calls.host_objects import exported


@dataclass
class Row:
    a: int


@dataclass
class Sum:
    of: "Sum | Product"


@dataclass
class Product:
    of: "Sum | Product"


@pytest.fixture(autouse=True)
def shortest_steps(monkeypatch):
    monkeypatch.setattr(steps, "STEP_NS", 0)


async def turns_until(is_done):
    for turns in range(10_000):
        if is_done():
            return turns
        await asyncio.sleep(0)
    raise AssertionError("it is stuck")


def random_value(rng, depth):
    if not depth or rng.random() < 0.2:
        return rng.choice([None, True, 12345, -1.5e-7, 1e999, "", '"],[{,', "é\\", b"ab,", [], {}])
    items = [random_value(rng, depth - 1) for _ in range(rng.randrange(6))]
    keys = rng.choice([None, None, "abcde", ["$map", "$bytes"], [1, (2, (3,)), "x", None]])
    return items if keys is None else dict(zip(keys, items, strict=False))


def outcome(decode, content):
    try:
        return repr(decode(content))
    except ValueError:
        return "invalid"


@pytest.mark.slow
@pytest.mark.seeds(range(100), quick=2)
def test_steps_give_the_results_of_the_plain_codec_also_for_damaged_data(seed, monkeypatch):
    rng = random.Random(seed)
    monkeypatch.setattr(plain_steps, "SMALL_BYTES", 0)
    monkeypatch.setattr(plain_steps, "count_values", lambda _: 1 << 20)
    monkeypatch.setattr(plain_steps, "BRIEF_VALUES", 2)
    for _ in range(100):
        monkeypatch.setattr(plain_steps, "WINDOW_CHARACTERS", rng.randrange(1, 80))
        content = plain_data.encode(value := random_value(rng, 4))
        assert finish(encoding(value)) == content
        assert finish(decoding(content)) == value
        for inserted in (b"", b" ", b",", b"]", b'"', b"}"):
            at = rng.randrange(len(content) + 1)
            damaged = content[:at] + inserted + content[at + rng.randrange(2) :]
            assert outcome(lambda each: finish(decoding(each)), damaged) == outcome(
                plain_data.decode, damaged
            )


def test_deep_nesting_and_colliding_keys_are_refused_in_steps_too():
    for content in (b"[" * 100_000, plain_data.encode({each * (2**61 - 1): 0 for each in range(1500)})):
        with pytest.raises(ValueError, match=r"recursion|same hash"):
            finish(decoding(content))


@pytest.mark.guarantee("large-calls")
@pytest.mark.parametrize("leashes", [0, 1, 2])
async def test_large_call_keeps_its_order_and_delays_only_its_sender(leashes):
    def save(rows: list[Row]):
        seen.append(len(rows))

    def grant():
        held = exported(save)
        for _ in range(leashes):
            held = leash(held, record=lambda _: None).client
        return held

    seen, charges = [], []
    async with raw_guests({"f": grant(), "g": grant()}, {"f": grant()}) as (own, other):
        own.sender.on_cpu = charges.append
        own.send(0, "f", [{"a": 1}] * 10_000)
        other.send(0, "f", [])
        for number in range(1, 60):  # one in each iteration, so that they meet every stage of the large call
            own.send(number, "fg"[number % 2], [{"a": 1}] * number)
            await asyncio.sleep(0)
        await turns_until(lambda: len(seen) == 61)
    assert seen == [0, 10_000, *range(1, 60)]
    assert len(charges) >= 10
    assert not steps.QUEUES


@pytest.mark.guarantee("large-calls")
@pytest.mark.slow
async def test_large_result_is_sent_as_it_was_returned_and_in_steps_if_it_needs_json():
    rows, charges = [[1] for _ in range(10_000)], []
    async with raw_guests({"f": lambda: rows}) as (guest,):
        guest.sender.on_cpu = charges.append
        guest.send(1, "f")
        rows[-1].clear()
        await turns_until(lambda: guest.reply(1))
        assert unpack(guest.reply(1).result) == [[1]] * 10_000
        for number, (last, received) in enumerate([(2**70, 2**70), (Decimal("1.5"), "1.5")], 2):
            rows = [*([1] for _ in range(10_000)), 2**70, last]
            charges.clear()
            guest.send(number, "f")
            rows[0].clear()
            assert await turns_until(partial(guest.reply, number)) >= 10
            content = guest.reply(number).results.content.as_struct(HostObject_CallResults).result
            assert plain_data.decode(bytes(content)) == [*[[1]] * 10_000, 2**70, received]
            assert len(charges) >= 10


async def test_small_call_with_an_endless_check_can_be_cancelled():
    def evaluate(_term: Sum | None):
        return 42

    term = 0
    for _ in range(50):
        term = {"of": term}
    async with raw_guests({"f": evaluate}) as (guest,):
        guest.send(1, "f", term)
        guest.send(2, "f", None)
        guest.cancel(1)
        await turns_until(lambda: guest.reply(2))
        assert unpack(guest.reply(2).result) == 42


@pytest.mark.guarantee("large-calls")
@pytest.mark.slow
@pytest.mark.parametrize("leashes", [0, 1, 2])
@pytest.mark.parametrize("event", ["cancel", "kill", "revoke"])
async def test_kill_and_revocation_overtake_a_large_call_but_a_cancellation_does_not(event, leashes):
    async def save(rows: list[Row]):
        seen.append(len(rows))
        await asyncio.Event().wait()

    seen, held, membrane = [], exported(save), Membrane()
    for _ in range(leashes):
        held = leash(held, record=lambda _: None).client
    async with raw_guests({"f": membrane.wrap(held) if event == "revoke" else held}) as (guest,):
        guest.send(1, "f", [{"a": 1}] * 10_000)
        guest.send(2, "f", [])
        if event == "cancel":
            guest.cancel(1)
            guest.cancel(2)
            assert guest.process.connection._held_bytes() > 80_000
        else:
            guest.process.kill() if event == "kill" else membrane.revoke("no more")
        async with asyncio.timeout(30):
            while steps.QUEUES or guest.answers.running:  # noqa: ASYNC110
                await asyncio.sleep(0.001)
    assert seen == ([10_000, 0] if event == "cancel" else [])


UNAWAITED = """
import asyncio
await started("")
tasks = [asyncio.ensure_future(save([{"a": 1}] * count)) for count in (5000, 1)]
await asyncio.sleep(0.05)
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    "how",
    ["run", *(pytest.param(each, marks=pytest.mark.slow) for each in ("isolated", "client", "session"))],
)
async def test_large_call_that_is_not_awaited_is_delivered_before_the_run_returns(how, tmp_path, monkeypatch):
    def save(rows: list[Row]):
        seen.append(len(rows))

    async def late(call, work, size):
        if 15_000 < size < 100_000:
            await asyncio.sleep(0.2)
        return await in_steps_for(call, work, size)

    monkeypatch.setattr(object_server, "in_steps_for", late)
    seen, source = [], UNAWAITED
    spec = {"capabilities": {"save": save, "started": lambda _: None}}
    async with Node() as node, AsyncExitStack() as stack:
        if how == "client":
            cluster = await stack.enter_async_context(
                Cluster(node, runtime=RuntimeDirectory(tmp_path / "r"), multicast=False)
            )
            client = await stack.enter_async_context(
                connect(cluster.address, runtime=RuntimeDirectory(tmp_path / "r"))
            )
            result = await (await client.reached()).run(source, **spec)
        elif how == "session":
            result = await (await stack.enter_async_context(node.interpreter(**spec))).run(source)
        else:
            result = await node.run(source, isolation="process" if how == "isolated" else "shared", **spec)
        # The end of a run cancels its open calls, and a client may not have begun the small one by then.
        assert (result.ok, seen) in [(True, [5000, 1]), *[(True, [5000])] * (how == "client")]


@pytest.mark.guarantee("large-calls")
@ON_BOTH_NODES
@pytest.mark.slow
@pytest.mark.parametrize("limit", ["cpu", "deadline"])
async def test_limits_end_a_process_that_exits_during_an_endless_check(node_class, limit):
    def evaluate(_term: Sum | None):
        pass

    source = """
import asyncio, os
term = 0
for _ in range(50):
    term = {"of": term}
task = asyncio.ensure_future(f(term))
await asyncio.sleep(0.01)
os._exit(0)
"""
    async with node_class() as node:
        result = await node.run(source, capabilities={"f": evaluate}, limits={limit: 0.3})
        assert result.reason.which == limit
        await turns_until(lambda: not steps.QUEUES)


@pytest.mark.guarantee("large-calls")
async def test_account_gets_its_share_of_steps_however_many_inputs_another_has():
    def work(name):
        yield steps.BRIEF_VALUES
        for _ in range(5):
            order.append(name)
            yield steps.BRIEF_VALUES

    order = []
    many = [in_steps(work("a"), 1 << bits, None, "ada") for bits in range(10, 23)]
    await asyncio.gather(*many, in_steps(work("b"), 1 << 22, None, "bob"))
    assert order[:10].count("b") == 5


async def test_input_of_an_accounts_snippet_is_encoded_in_steps():
    request = {"source": "1", "values": {"rows": [[1]] * 10_000}}
    task = asyncio.create_task(encode_inputs(request, "ada"))
    assert await turns_until(task.done) >= 10
    assert task.result() == encode_request(request)


async def test_inputs_of_similar_size_are_decoded_one_at_a_time():
    def work(name):
        yield steps.BRIEF_VALUES
        for _ in range(2):
            order.append(name)
            yield steps.BRIEF_VALUES

    order = []
    await asyncio.gather(
        in_steps(work("a"), 1 << 22), in_steps(work("b"), 1 << 22), in_steps(work("c"), 9000)
    )
    assert "".join(order) == "acacbb"


@pytest.mark.guarantee("large-calls")
@pytest.mark.slow
@pytest.mark.parametrize("limit", ["cpu", "total_cpu"])
@pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.slow)])
async def test_checking_a_call_counts_as_the_callers_cpu_time(isolation, limit, monkeypatch):
    async def save(_rows: list[Row]):
        await asyncio.Event().wait()

    monkeypatch.setattr(steps, "time", Mock(thread_time_ns=itertools.count(0, 50 * 10**9).__next__))
    async with Node() as node:
        spec = {"capabilities": {"save": save}, "isolation": isolation, "limits": {limit: 60, "deadline": 50}}
        result = await node.run("await save([{'a': 1}] * 5000)", **spec)
    assert result.reason.which == limit.replace("_", "-")
    assert result.cpu > 60


@pytest.mark.slow
async def test_timeout_during_the_decoding_of_a_reply_loses_neither_it_nor_the_session(monkeypatch):
    def timeout(*_arguments):
        timeouts.append(asyncio.timeout(None))
        return timeouts[-1]

    async def late(*arguments):
        timeouts[-1].reschedule(0)
        while not steps_of(session).streams.errors:  # the rest of the reply
            await asyncio.sleep(0.01)
            steps_of(session).streams._read_available()
        return await in_steps(*arguments)

    timeouts = []
    async with Node() as node, node.interpreter() as session:
        monkeypatch.setattr(steps_of(session).meter, "_in_own_time", False)  # so that it has this one timer
        monkeypatch.setattr(step_meter, "timeout_excluding_approval_waits", timeout)
        monkeypatch.setattr(step_runner, "INTERRUPT_GRACE_SECONDS", 0)
        monkeypatch.setattr(session_streams, "in_steps", late)
        result = await session.run("open('a', 'w').write('x'); rows = [[1]] * 50_000; rows")
        assert (result.ok, result.value, result.files) == (True, [[1]] * 50_000, {"a": b"x"})
        assert timeouts[-1].expired()
        assert (await session.run("len(rows)")).value == 50_000
