"""The option `stop_timeout` lets an actor clean up."""

import asyncio
import atexit
import sys
import threading
import time
from functools import partial
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import BrokenError, Child, Dir, LocalError, Node, Proxy, Supervisor, process_of, shielded
from wetware.guest import connect
from wetware.process.reasons import Exited
from wetware.spawn.calls.actor_role import STOP
from wetware.spawn.calls.exports import ROUTE

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]
GENEROUS = "10m"


class Ledger:
    def __init__(self, name="ledger", on_stop=None):
        self._steps = []
        self._approved = asyncio.Event()
        threading.Thread(target=threading.Event().wait).start()
        atexit.register(lambda: Path("/data", name).write_text(" ".join(self._steps)))
        if on_stop:
            atexit.register(lambda: asyncio.run(on_stop(name)))

    def note(self, step):
        self._steps.append(step)

    @shielded
    async def transfer(self, on_start):
        self._steps.append("withdrawn")
        await on_start()
        await self._approved.wait()
        self._steps.append("deposited")
        return "done"

    @shielded
    def approve(self):
        self._approved.set()

    def quit(self):
        sys.exit(3)

    async def poll(self, on_start):
        await on_start()
        await asyncio.Event().wait()


class Stubborn:
    def __init__(self):
        atexit.register(time.sleep, 1e6)

    def ping(self):
        pass


class Parent:
    def __init__(self, on_stop):
        self._ready = asyncio.Event()
        self._task = asyncio.create_task(self._supervise(on_stop))

    async def _supervise(self, on_stop):
        async with connect() as host:
            start = partial(host.actor, Notifier, on_stop, stop_timeout=GENEROUS)
            async with Supervisor([Child("child", start)]) as supervisor:
                await supervisor.ready()
                self._ready.set()
                await supervisor.wait()

    async def ready(self):
        await self._ready.wait()


class Notifier:
    def __init__(self, on_stop):
        atexit.register(lambda: asyncio.run(on_stop("child")))

    def ping(self):
        pass


@pytest.fixture
async def node(shared_node):
    async with shared_node(Node) as node:
        yield node


@pytest.fixture
def start(node, tmp_path):
    return partial(node.actor, Ledger, dirs=[Dir(tmp_path, "/data", writable=True)])


@pytest.mark.parametrize("isolation", ["shared", "auto"])
async def test_block_runs_atexit_functions_after_the_earlier_calls(start, tmp_path, isolation):
    heard = []
    async with await start("ledger", heard.append, stop_timeout=GENEROUS, isolation=isolation) as ledger:
        calls = [asyncio.create_task(ledger.note(str(number))) for number in range(2000)]
    await asyncio.gather(*calls)
    assert (tmp_path / "ledger").read_text() == " ".join(map(str, range(2000)))
    assert (heard, process_of(ledger).reason) == (["ledger"], Exited(0))


async def test_default_and_kill_end_it_at_once(start, tmp_path):
    async with await start():
        pass
    async with await start(stop_timeout=GENEROUS) as ledger:
        process_of(ledger).kill()
    assert not any(tmp_path.iterdir())


async def test_stop_waits_for_a_shielded_call_and_breaks_the_others(start, tmp_path):
    ledger = await start(stop_timeout=GENEROUS)
    started = asyncio.Semaphore(0)
    transfer, poll = (asyncio.create_task(each(started.release)) for each in (ledger.transfer, ledger.poll))
    await started.acquire()
    await started.acquire()
    stopping = asyncio.create_task(ledger.__aexit__(None, None, None))
    await asyncio.sleep(0)
    await ledger.approve()  # it is shielded too, and the running call needs it
    await stopping
    assert await transfer == "done"
    with pytest.raises(BrokenError, match="exited with code 0"):
        await poll
    assert (tmp_path / "ledger").read_text() == "withdrawn deposited"


async def test_atexit_function_can_make_calls_after_a_method_has_exited(start):
    heard = []
    ledger = await start("ledger", heard.append)
    started = asyncio.Event()
    poll = asyncio.create_task(ledger.poll(started.set))
    await started.wait()
    ends = await asyncio.gather(ledger.quit(), ledger.note("too late"), poll, return_exceptions=True)
    assert all(isinstance(each, BrokenError) for each in ends), ends
    assert (await process_of(ledger).monitor(), heard) == (Exited(3), ["ledger"])


async def test_other_holder_cannot_stop_it(start):
    async with await start(stop_timeout=GENEROUS) as ledger:
        with pytest.raises(AttributeError, match="no method"):
            await ROUTE[0](Proxy(await process_of(ledger).capability()), STOP)
        await ledger.note("still running")


async def test_slow_clean_up_is_killed_with_a_warning(node, caplog):
    async with await node.actor(Stubborn, stop_timeout=0.1) as actor:
        pass
    assert process_of(actor).reason.kind == "killed"
    assert "Stubborn has not stopped within 0.1 s" in caplog.text
    with pytest.raises(LocalError, match="invalid stop_timeout"):
        await node.actor(Stubborn, stop_timeout=-1)


async def test_supervisor_stops_its_children_and_their_trees_in_reverse_order(node, start):
    heard = []
    children = [Child(name, partial(start, name, heard.append, stop_timeout=GENEROUS)) for name in "ab"]
    children.append(
        Child("tree", partial(node.actor, Parent, heard.append, executor=True, stop_timeout=GENEROUS))
    )
    async with Supervisor(children) as supervisor:
        await supervisor.ready()
        await supervisor.running["tree"].ready()
    assert heard == ["child", "b", "a"]
