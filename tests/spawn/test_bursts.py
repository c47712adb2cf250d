"""Bursts of calls and replies between hosts, clients, snippets and actors: all wait, and none is refused."""

import asyncio
import time

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolated_node import BOTH_WAYS
from waiting import until

from wetware import LimitError, Proxy, exported, leash, process_of
from wetware.capnp.rpc import transport
from wetware.host import buffer_charge
from wetware.testing.cluster import LocalCluster

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

LARGE = 3_000_000
SHARE = 18
"""The number of such calls that an actor with the default memory gets at once."""
NIGHTLY = pytest.mark.nightly


class Barrier:
    def __init__(self):
        self.count = 0
        self.is_full = asyncio.Event()

    async def wait(self, count, content):
        self.count += 1
        if self.count == count:
            self.is_full.set()
        await self.is_full.wait()
        return len(content)


class Peer:
    def __init__(self):
        self.seen = {}

    def put(self, caller, number, content=b""):
        self.seen.setdefault(caller, []).append(number)
        return len(content)

    async def put_slowly(self, caller, number, content=b""):
        size = self.put(caller, number, content)
        await asyncio.sleep(0.2)
        return size

    def get(self):
        return bytes(LARGE)

    async def get_later(self):
        await asyncio.sleep(0.2)
        return bytes(LARGE)

    async def poll(self, content=b""):
        await asyncio.Event().wait()

    async def items(self):
        yield 1
        await asyncio.Event().wait()

    def take_counts(self):
        """Return the number of calls of each caller, or None for one whose calls were out of order."""
        seen, self.seen = self.seen, {}
        return {
            caller: len(each) if each == list(range(len(each))) else None for caller, each in seen.items()
        }

    async def flood(self, other, count, size=0, method="put", name="a"):
        content, put = bytes(size), getattr(other, method)
        return set(await asyncio.gather(*(put(name, number, content) for number in range(count))))

    async def pull(self, other, count, method):
        async def size():
            return len(await getattr(other, method)())

        return set(await asyncio.gather(*(size() for _ in range(count))))

    async def change_after_sending(self, other):
        content, tasks, batch = bytes(LARGE), [], []
        for number in range(12):
            batch[:] = [number, content]
            tasks.append(asyncio.create_task(other.first_of({"batch": batch})))
            await asyncio.sleep(0)
        return await asyncio.gather(*tasks)

    def first_of(self, record):
        return record["batch"][0]

    async def pull_without_reading(self, fetch, count):
        self.tasks = [asyncio.create_task(fetch()) for _ in range(count)]
        await asyncio.sleep(0)
        await fetch(is_last=True)
        print("deaf", flush=True)
        time.sleep(3600)  # noqa: ASYNC251 - it never reads again

    async def pass_on(self, other, me, content):
        return await other.call_back(me, content)

    async def forward(self, barrier, content):
        return await barrier.wait(0, content)

    async def call_back(self, me, content):
        return await me.put("a", 0, content)

    async def call_past(self, stalled, healthy):
        tasks = [asyncio.create_task(stalled.put("a", number)) for number in range(2000)]
        await asyncio.sleep(0)
        await healthy.put("a", 0)
        return [task.cancel() for task in tasks].count(True)

    async def pull_while_busy(self, other, count):
        pulling = asyncio.create_task(self.pull(other, count, "get"))
        await asyncio.sleep(0.1)
        print("busy", flush=True)
        input()  # noqa: ASYNC250 - it is busy
        return await pulling

    async def exceed_the_slots(self, other):
        from wetware.capnp.rpc import transport

        transport.FLOW_TICK_SECONDS = 0.01
        await asyncio.gather(*(other.poll() for _ in range(1000)))


SMALL_MEMORY = {"limits": {"memory": "96MiB"}}


@pytest.mark.parametrize("isolation", BOTH_WAYS)
@pytest.mark.parametrize("method", ["put", "put_slowly"])
async def test_large_calls_wait_until_the_actor_has_room(node, isolation, method):
    async with await node.actor(Peer, isolation=isolation, **SMALL_MEMORY) as actor:
        assert await Peer().flood(actor, 14, LARGE, method) == {LARGE}
        assert await actor.take_counts() == {"a": 14}


async def test_actor_sends_more_in_one_burst_than_its_memory_could_hold_encoded(node):
    async with await node.actor(Peer, **SMALL_MEMORY) as sender:
        receiver = Peer()
        assert await sender.flood(leash(exported(receiver)), 20, LARGE) == {LARGE}
        assert receiver.take_counts() == {"a": 20}


@pytest.mark.parametrize("count", [20, pytest.param(60, marks=NIGHTLY)])
async def test_large_calls_that_return_to_their_actor_do_not_end_it(node, monkeypatch, count):
    monkeypatch.setattr(transport, "FLOW_TICK_SECONDS", 0.01)
    content = bytes(LARGE)
    async with await node.actor(Peer) as first, await node.actor(Peer) as second:
        calls = (first.pass_on(second, first, content) for _ in range(count))
        ends = await asyncio.gather(*calls, return_exceptions=True)
        assert all(end == LARGE or isinstance(end, LimitError | RuntimeError) for end in ends)
        assert await first.put("b", 0) == 0


async def test_waiting_call_has_its_arguments_as_they_were_when_it_was_made(node):
    async with await node.actor(Peer) as sender:
        assert await sender.change_after_sending(exported(Peer())) == list(range(12))


@pytest.mark.parametrize("method", ["get", "get_later"])
async def test_actor_returns_more_in_one_burst_than_its_memory_holds(node, method):
    async with await node.actor(Peer, **SMALL_MEMORY) as actor:
        await actor.put("a", 0)  # the first call of an actor takes another path through its event loop
        assert await Peer().pull(actor, 20, method) == {LARGE}


@pytest.mark.parametrize("method", ["get", "get_later"])
async def test_replies_of_a_host_wait_until_the_actor_has_room(node, monkeypatch, method):
    monkeypatch.setattr(buffer_charge, "MAX_ROOM_WAIT_SECONDS", 600)
    async with await node.actor(Peer, **SMALL_MEMORY) as actor:
        assert await actor.pull(exported(Peer()), 30, method) == {LARGE}


@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_snippet_gathers_large_results_that_are_ready_together(node, isolation):
    together = asyncio.Barrier(8)

    async def fetch():
        await together.wait()
        return bytes(LARGE)

    code = "import asyncio\n[len(each) for each in await asyncio.gather(*(fetch() for _ in range(8)))]"
    result = await node.run(code, capabilities={"fetch": fetch}, isolation=isolation)
    assert result.value == [LARGE] * 8


async def test_replies_of_another_actor_wait_for_a_busy_one_beyond_its_memory(node):
    async with (
        await node.actor(Peer) as source,
        await node.actor(Peer, stdin="pipe", stdout="capture", **SMALL_MEMORY) as reader,
    ):
        process = process_of(reader)
        call = asyncio.ensure_future(reader.pull_while_busy(source, 35))
        await process.stdout.read(4)
        await source.put("a", 0)  # it returns after all of the reader's calls
        await process.stdin.write(b"\n")
        assert await call == {LARGE}


async def test_actor_calls_a_healthy_actor_while_its_calls_to_a_paused_one_wait(node):
    async with await node.actor(Peer) as caller, await node.actor(Peer, stop_timeout=0) as paused:
        await process_of(paused).pause()
        assert await caller.call_past(paused, exported(Peer())) == 2000


@pytest.mark.guarantee("waiting-calls")
async def test_replies_for_a_guest_that_never_reads_are_bounded_and_do_not_end_it(node, monkeypatch):
    monkeypatch.setattr(buffer_charge, "MAX_ROOM_WAIT_SECONDS", 0)
    is_deaf, returned = asyncio.Event(), []

    async def fetch(*, is_last=False):
        if not is_last:
            await is_deaf.wait()
            returned.append(None)
            return bytes(LARGE)
        return None

    async with await node.actor(Peer, stdout="capture", stop_timeout=0, **SMALL_MEMORY) as actor:
        process = process_of(actor)
        call = asyncio.ensure_future(actor.pull_without_reading(fetch, 50))
        assert (await process.stdout.read(4)) == b"deaf"
        is_deaf.set()
        await until(
            lambda: len(returned) == 50 and not process.connection._pipe.peer.connection.answers.running
        )
        assert 32 << 20 < process.buffers.charged < 96 << 20
        assert process.reason is None
        call.cancel()


async def test_unread_calls_never_count_but_4096_that_have_begun_do(node, monkeypatch):
    async with await node.actor(Peer) as actor:
        process = process_of(actor)
        flow = process.connection._pipe.peer.connection.flow
        monkeypatch.setattr(transport, "FLOW_TICK_SECONDS", 0.01)
        await process.pause()
        calls = [asyncio.ensure_future(actor.poll()) for _ in range(4100)]
        await until(lambda: flow.waiting and all(queue.seconds > 70 for queue in flow._queues.values()))
        assert not any(call.done() for call in calls)
        await process.resume()
        for call in calls[4096:]:
            with pytest.raises(LimitError, match=r"maximum 4096"):
                await call
        assert not any(call.done() for call in calls[:4096])
        for call in calls:
            call.cancel()
        await asyncio.wait(calls)
        assert await actor.put("a", 0) == 0


async def test_idle_stream_does_not_hide_that_the_calls_have_begun(node, monkeypatch):
    monkeypatch.setattr(transport, "FLOW_TICK_SECONDS", 0.01)
    async with await node.actor(Peer) as actor:
        stream = await actor.items()
        await anext(stream)
        calls = [asyncio.ensure_future(actor.poll()) for _ in range(600)]
        calls += [asyncio.ensure_future(anext(stream))]
        calls += [asyncio.ensure_future(actor.poll()) for _ in range(4097 - len(calls))]
        with pytest.raises(LimitError, match=r"maximum 4096"):
            await calls[-1]
        for call in calls:
            call.cancel()


async def test_large_calls_that_never_end_are_refused_before_they_fill_the_memory(node, monkeypatch):
    monkeypatch.setattr(transport, "FLOW_TICK_SECONDS", 0.001)
    async with await node.actor(Peer, **SMALL_MEMORY) as actor:
        calls = [asyncio.ensure_future(actor.poll("x" * LARGE)) for _ in range(16)]
        for call in calls[4:]:
            with pytest.raises(LimitError, match="this call was not sent"):
                await call
        assert await actor.put("a", 0) == 0
        assert not any(call.done() for call in calls[:4])
        for call in calls:
            call.cancel()


async def test_actor_holds_as_many_waiting_large_calls_as_its_share(node):
    async with await node.actor(Barrier) as actor:
        content = "x" * LARGE
        assert await asyncio.gather(*(actor.wait(SHARE, content) for _ in range(SHARE))) == [LARGE] * SHARE


async def test_actor_that_forwards_to_a_stalled_receiver_survives_a_burst(node, monkeypatch):
    monkeypatch.setattr(transport, "FLOW_TICK_SECONDS", 0.001)
    barrier = Barrier()
    async with await node.actor(Peer) as actor:
        receiver, content = exported(barrier), "x" * LARGE
        calls = [asyncio.ensure_future(actor.forward(receiver, content)) for _ in range(46)]
        with pytest.raises(LimitError, match="this call was not sent"):
            await calls[-1]
        barrier.is_full.set()
        ends = await asyncio.gather(*calls, return_exceptions=True)
        assert ends[:SHARE] == [LARGE] * SHARE


async def test_pipeline_whose_second_stage_waits_for_59_seconds_loses_no_call(node, monkeypatch):
    monkeypatch.setattr(transport, "FLOW_TICK_SECONDS", 1e6)
    barrier = Barrier()
    async with await node.actor(Peer) as actor:
        flow = process_of(actor).connection._pipe.peer.connection.flow
        receiver, content = exported(barrier), "x" * LARGE
        calls = [asyncio.ensure_future(actor.forward(receiver, content)) for _ in range(60)]
        await until(lambda: barrier.count == SHARE and flow.waiting >= 60 - SHARE)
        for _ in range(59):
            flow.tick()
            await asyncio.sleep(0)
            await until(lambda: not any(queue.is_probing for queue in flow._queues.values()))
        assert len(flow.sent) == SHARE
        barrier.is_full.set()
        assert await asyncio.gather(*calls) == [LARGE] * 60


async def test_actor_whose_calls_wait_for_a_slot_forever_says_so(node):
    async with await node.actor(Peer, stop_timeout=0, stderr="capture") as actor:
        call = asyncio.ensure_future(actor.exceed_the_slots(exported(Peer(), max_concurrent_calls=1000)))
        assert b"calls have waited for 30 s without progress" in await process_of(actor).stderr.read(200)
        call.cancel()


@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    ("isolation", "small", "large", "each"),
    [
        ("shared", 9000, 12, 700),
        pytest.param("shared", 20_000, 100, 2500, marks=NIGHTLY),
        pytest.param("process", 20_000, 100, 2500, marks=NIGHTLY),
    ],
)
async def test_bursts_succeed_on_three_nodes(tmp_path, isolation, small, large, each):
    async with LocalCluster(tmp_path) as cluster:

        def start(name):
            return cluster.client.actor(Peer, where=[f"name={name}"], isolation=isolation)

        target, paused = await start("cleo"), await start("cleo")
        await process_of(paused).pause()
        stalled = asyncio.ensure_future(Peer().flood(paused, small))
        for count, size in ((small, 0), (large, LARGE)):
            assert await Peer().flood(Proxy(leash(target)) if size else target, count, size) == {size}
            assert await target.take_counts() == {"a": count}
        assert await Peer().pull(target, large, "get") == {LARGE}
        flooders = [await start(["anna", "bert", "cleo"][number % 3]) for number in range(8)]
        await asyncio.gather(*(one.flood(target, each, name=str(at)) for at, one in enumerate(flooders)))
        assert await target.take_counts() == dict.fromkeys("01234567", each)
        assert not stalled.done()
        await process_of(paused).resume()
        assert await stalled == {0}
        assert await paused.take_counts() == {"a": small}
