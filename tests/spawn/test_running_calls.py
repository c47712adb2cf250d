"""A call of a worker or an actor that has begun runs to its end, except for long polls and hung calls."""

import asyncio
import contextlib
import inspect
import sys
from functools import partial
from types import ModuleType

import pytest
from guests_fixtures import PYTHON_GUESTS
from virtual_time import in_virtual_time
from waiting import until

from wetware import BrokenError, Proxy, exported, leash, process_of, shielded
from wetware.capnp.rpc.vat import Vat
from wetware.client.worker import NamedWorker
from wetware.services.channels import Channel, select

pytestmark = PYTHON_GUESTS
MINUTE = 60


class Shop:
    def __init__(self):
        self.steps = []
        self.queue = asyncio.Queue(1)
        self.event = asyncio.Event()
        self.condition = asyncio.Condition()
        self.lock = asyncio.Lock()
        self.slots = asyncio.Semaphore(0)
        self.channel = Channel.make(str)

    async def run(self, *waits):
        self.steps.append("begun")
        try:
            for wait in waits:
                await getattr(self, f"_{wait}")()
        except asyncio.CancelledError:
            await asyncio.sleep(0)
            self.steps.append(f"cancelled at {wait}")
            raise
        self.steps.append("ended")

    @shielded
    async def run_shielded(self, *waits):
        await self.run(*waits)

    @shielded(False)
    async def run_cancellable(self, *waits):
        await self.run(*waits)

    def itself(self):
        return exported(self)

    async def stream(self):
        yield await self.run("sleep")

    def seen(self):
        return self.steps

    def set(self):
        self.event.set()

    async def _sleep(self):
        await asyncio.sleep(10)

    async def _yield(self):
        await asyncio.sleep(0)

    async def _hang(self):
        await asyncio.sleep(100 * MINUTE)

    async def _get(self):
        await self.queue.get()

    async def _get_with_timeout(self):
        await asyncio.wait_for(self.queue.get(), 30)

    async def _get_in_generator(self):
        async def items():
            yield await self.queue.get()

        await anext(items(), None)

    async def _event(self):
        await self.event.wait()

    async def _condition(self):
        async with self.condition:
            await self.condition.wait_for(lambda: False)

    async def _receive(self):
        await self.channel.receive()

    async def _iterate(self):
        async for _ in self.channel:
            pass

    async def _process(self):
        await self.channel.process_each(print)

    async def _select(self):
        await select(self.channel)

    async def _select_send(self):
        await select((self.channel, "tea"))

    async def _send(self):
        await self.channel.send("tea")

    async def _put(self):
        await self.queue.put(1)
        await self.queue.put(2)

    async def _join(self):
        self.queue.put_nowait(1)
        await self.queue.join()

    async def _lock(self):
        async with self.lock:
            pass

    async def _semaphore(self):
        await self.slots.acquire()


def as_worker(target):
    return Proxy(NamedWorker(None, "ada", "cluster/shop", target)._capability)


async def leave(call):
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(call, 1)
    await asyncio.sleep(1)


def worker_shop():
    shop = Shop()
    return shop, as_worker(exported(shop))


@pytest.mark.parametrize("form", ["object", "exported", "leashed", "function"])
@in_virtual_time
async def test_call_of_a_worker_runs_to_its_end(form, caplog):
    shop = Shop()
    forms = {"object": shop, "exported": exported(shop), "leashed": Proxy(leash(shop))}
    forms["function"] = shop.run
    worker = as_worker(forms[form])
    await leave((worker if form == "function" else worker.run)("sleep"))
    await asyncio.sleep(2 * MINUTE)
    assert (shop.steps, caplog.text) == (["begun", "ended"], "")


@in_virtual_time
async def test_object_that_a_worker_has_returned_finishes_its_calls_but_a_stream_does_not():
    shop, worker = worker_shop()
    await leave((await worker.itself()).run("sleep"))
    await leave(anext(await worker.stream()))
    await asyncio.sleep(10)
    assert shop.steps == ["begun", "begun", "cancelled at sleep", "ended"]


RECEIVES = ["get", "get_with_timeout", "get_in_generator", "event", "condition"]
RECEIVES += ["receive", "iterate", "process", "select"]


@pytest.mark.parametrize("wait", RECEIVES)
@in_virtual_time
async def test_long_poll_is_cancelled_silently(wait, caplog):
    shop, worker = worker_shop()
    await leave(worker.run(wait))
    assert shop.steps == ["begun", f"cancelled at {wait}"]
    await asyncio.sleep(2 * MINUTE)
    assert not caplog.text


@in_virtual_time
async def test_long_poll_loses_no_item_that_arrives_with_its_cancellation():
    shop, worker = worker_shop()
    poll = asyncio.create_task(worker.run("get"))
    await asyncio.sleep(1)
    poll.cancel()
    shop.queue.put_nowait("tea")
    await asyncio.sleep(1)
    assert (shop.steps[-1], shop.queue.get_nowait()) == ("cancelled at get", "tea")


@in_virtual_time
async def test_cancellation_stays_pending_at_a_lock_until_the_method_receives():
    shop, worker = worker_shop()
    async with shop.lock:
        await leave(worker.run("lock", "semaphore", "get"))
    await asyncio.sleep(1)
    assert shop.steps == ["begun"]
    shop.slots.release()
    await asyncio.sleep(1)
    assert shop.steps == ["begun", "cancelled at get"]


@in_virtual_time
async def test_earlier_receive_leaves_a_method_cancellable():
    shop, worker = worker_shop()
    asyncio.get_running_loop().call_later(0.5, shop.event.set)
    await leave(worker.run("event", "get"))
    assert shop.steps == ["begun", "cancelled at get"]


@pytest.mark.parametrize(
    "waits", ["put", "send", "select_send", "lock", "semaphore", "join", "yield get", "sleep event", "hang"]
)
@in_virtual_time
async def test_other_wait_is_cancelled_only_after_a_minute_and_its_line_is_logged(waits, caplog):
    shop, worker = worker_shop()
    await shop.lock.acquire()
    await leave(worker.run(*waits.split()))
    await asyncio.sleep(MINUTE - 2)
    assert shop.steps == ["begun"]
    await asyncio.sleep(2)
    last = waits.split()[-1]
    assert shop.steps == ["begun", f"cancelled at {last}"]
    lines, first = inspect.getsourcelines(getattr(Shop, f"_{last}"))
    line = first + max(index for index, text in enumerate(lines) if "await" in text or "async with" in text)
    (message,) = caplog.messages
    assert message.startswith(f"Shop.run is cancelled at {__file__}, line {line}, 60 s after its caller has")


@in_virtual_time
async def test_call_whose_caller_stays_has_no_deadline():
    shop, worker = worker_shop()
    await worker.run("hang")
    assert shop.steps == ["begun", "ended"]


@pytest.mark.parametrize(("package", "is_cancelled"), [("pooling", False), ("shop", True)])
@in_virtual_time
async def test_queue_inside_another_installed_package_is_not_a_long_poll(package, is_cancelled, monkeypatch):
    def installed(name, source, **names):
        monkeypatch.setitem(sys.modules, name, module := ModuleType(name))
        vars(module).update(names, __file__=f"/lib/site-packages/{name.replace('.', '/')}.py")
        exec(source, vars(module))
        return module.wait

    acquire = installed(
        f"{package}.pool", "async def wait(): await queue.get()", queue=(queue := asyncio.Queue())
    )
    await leave(as_worker(installed("shop.main", "async def wait(): await acquire()", acquire=acquire))())
    queue.put_nowait("connection")
    await asyncio.sleep(1)
    assert queue.qsize() == is_cancelled


@in_virtual_time
async def test_shielded_removes_both_exceptions_and_its_negation_cancels_at_once(caplog):
    shop, worker = worker_shop()
    await leave(worker.run_cancellable("sleep"))
    await leave(worker.run_shielded("event"))
    await asyncio.sleep(10 * MINUTE)
    await worker.set()
    await asyncio.sleep(1)
    assert (shop.steps, caplog.text) == (["begun", "cancelled at sleep", "begun", "ended"], "")


@in_virtual_time
async def test_revocation_is_a_pending_cancellation_too():
    shop, worker = worker_shop()
    leashed = leash(worker)
    calls = [asyncio.create_task(Proxy(leashed).run(wait)) for wait in ("get", "sleep", "hang")]
    await asyncio.sleep(1)
    leashed.revoke()
    assert all(isinstance(each, BrokenError) for each in await asyncio.gather(*calls, return_exceptions=True))
    await asyncio.sleep(2 * MINUTE)
    assert shop.steps[3:] == ["cancelled at get", "ended", "cancelled at hang"]


@pytest.mark.guarantee("shielded-calls")
@in_virtual_time
async def test_abandoned_call_keeps_its_slot_and_its_charge_for_at_most_a_minute():
    shop = Shop()
    async with Vat(as_worker(exported(shop, max_concurrent_calls=1))) as callee, Vat() as caller:
        connection, other_end = caller.connect_memory(callee)
        worker, answers = Proxy(connection.bootstrap()), other_end.link.peer.connection.answers
        await leave(worker.run("hang"))
        await leave(worker.run("sleep"))  # it has not begun
        assert (answers.running, answers.bytes_in > 0) == (1, True)
        assert await worker.seen() == ["begun", "cancelled at hang"]
        assert (answers.running, answers.bytes_in) == (0, 0)


class QuickShop(Shop):
    async def fail(self):
        await self.run("yield", "event")
        raise TypeError("after its caller has left")


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "auto"])
async def test_actor_finishes_its_calls_except_long_polls(node, isolation):
    async with await node.actor(QuickShop, isolation=isolation, stderr="capture") as shop:
        calls = shop.fail, partial(shop.run, "get"), partial(shop.run, "receive")
        tasks = [asyncio.create_task(call()) for call in calls]
        await until(shop.seen, lambda steps: len(steps) == 3)
        for task in tasks:
            task.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await task
        steps = await until(shop.seen, lambda steps: len(steps) == 5)
        assert sorted(steps[3:]) == ["cancelled at get", "cancelled at receive"]
        await shop.set()
        assert (await until(shop.seen, lambda steps: len(steps) == 6))[-1] == "ended"
    printed = await process_of(shop).stderr.read()
    assert b"TypeError: after its caller has left" in printed
    assert b"shielded" not in printed
