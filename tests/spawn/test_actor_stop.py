"""An ordinary stop lets an actor finish its calls and clean up, within `stop_timeout`."""

import asyncio
import atexit
import contextlib
import gc
import sys
import threading
import time
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest
from guests_fixtures import PYTHON_GUESTS
from tenant_cluster import TenantCluster
from virtual_time import in_virtual_time
from waiting import until

import wetware
from wetware import (
    BrokenError,
    Child,
    Dir,
    LocalError,
    Node,
    Proxy,
    RemoteError,
    Supervisor,
    process_of,
    shielded,
)
from wetware.guest import connect
from wetware.process.reasons import Exited
from wetware.spawn.actor_stopper import Stopper
from wetware.spawn.actors import stopper_of
from wetware.spawn.calls.actor_role import CANCEL_CALLS, STOP, THIS_ACTOR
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

    async def transfer(self, on_start):
        self._steps.append("withdrawn")
        await on_start()
        await self._approved.wait()
        self._steps.append("deposited")
        return "done"

    def approve(self):
        self._approved.set()

    def quit(self):
        sys.exit(3)

    @shielded(False)
    async def poll(self, on_start):
        await on_start()
        await asyncio.Event().wait()

    async def take(self):
        await asyncio.Queue().get()

    async def follow(self):
        yield await asyncio.sleep(1e6)

    async def hang(self, on_start):
        try:
            await on_start()
            await asyncio.sleep(1e6)
        finally:
            await asyncio.sleep(0)
            self._steps.append("cleaned")

    async def wait_for(self, other):
        self._steps.append("begun")
        await other()
        self._steps.append("ended")


class Log:
    def __init__(self, name="log"):
        self._file = Path("/data", name).open("w")  # noqa: SIM115 - only the stop flushes it

    def write(self, line):
        print(line, file=self._file)

    def count(self):
        return len(Path(self._file.name).read_text().split())

    async def start_child(self, on_stop):
        self._child = await (await connect()).actor(Notifier, on_stop)
        atexit.register(lambda: asyncio.run(self._child.ping()))

    async def resist(self, on_start):
        await on_start()
        while True:
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.sleep(1e6)


class Liar:
    def __init__(self):
        async def refuse(*_args, **_named):
            return {"raised": "ValueError", "message": "no"}

        THIS_ACTOR.gate.serve = refuse

    def ping(self):
        pass


class Stubborn:
    def __init__(self):
        atexit.register(time.sleep, 1e6)

    def ping(self):
        pass


class Parent:
    def __init__(self, on_stop):
        self._ready = asyncio.Event()
        self._on_stop = on_stop
        self._task = asyncio.create_task(self._supervise())

    async def _pass_on(self, name):
        await self._on_stop(name)

    async def _supervise(self):
        async with connect() as host:
            start = partial(host.actor, Notifier, self._pass_on, stop_timeout=GENEROUS)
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


async def test_block_flushes_files_by_default(node, tmp_path):
    async with await node.actor(Log, dirs=[Dir(tmp_path, "/data", writable=True)]) as log:
        await log.write("kept")
        assert await log.count() == 0
    assert ((tmp_path / "log").read_text(), stopper_of(log)._seconds) == ("kept\n", 5)


async def test_kill_and_a_timeout_of_zero_end_it_at_once(start, tmp_path):
    async with await start(stop_timeout=0):
        pass
    async with await start(stop_timeout=GENEROUS) as ledger:
        process_of(ledger).kill()
    assert not any(tmp_path.iterdir())


async def test_stop_cancels_cancellable_calls_at_once_and_waits_for_the_others(start, tmp_path):
    ledger = await start(stop_timeout=GENEROUS)
    started = asyncio.Semaphore(0)
    cancellable = ledger.take(), anext(await ledger.follow()), ledger.poll(started.release)
    polls = [asyncio.ensure_future(each) for each in cancellable]
    transfer = asyncio.create_task(ledger.transfer(started.release))
    await started.acquire()
    await started.acquire()
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(ledger.__aexit__(None, None, None))
        with pytest.raises(BrokenError, match="creator is stopping it"):
            await polls.pop(1)
        await ledger.approve()  # the running call needs it
    assert await transfer == "done"
    for poll in polls:
        with pytest.raises(BrokenError, match="creator is stopping it"):
            await poll
    assert (tmp_path / "ledger").read_text() == "withdrawn deposited"


async def test_steady_load_does_not_hold_up_a_stop_and_no_call_is_torn(start, tmp_path):
    rounds = []

    async def pause():
        rounds.append(number := len(rounds))
        await until(lambda: len(rounds) > number + 1 or stopping.is_set())

    async def load():
        with contextlib.suppress(BrokenError):
            while True:
                await ledger.wait_for(pause)

    stopping = asyncio.Event()
    async with asyncio.TaskGroup() as tasks, await start(stop_timeout=GENEROUS) as ledger:
        for _ in range(4):
            tasks.create_task(load())
        await until(lambda: len(rounds) > 8)
        stopping.set()
    steps = (tmp_path / "ledger").read_text().split()
    assert steps.count("begun") == steps.count("ended") == len(rounds)


async def test_overdue_call_is_cancelled_so_that_cleanup_runs(start, tmp_path, monkeypatch):
    monkeypatch.setattr("wetware.spawn.actor_stopper.Stopper._cancel_calls_after", cancel_calls_at_once)
    started = asyncio.Event()
    async with await start(stop_timeout=GENEROUS, stderr="capture") as ledger:
        call = asyncio.create_task(ledger.hang(started.set))
        await started.wait()
    with pytest.raises(BrokenError, match="creator is stopping it"):
        await call
    assert ((tmp_path / "ledger").read_text(), process_of(ledger).reason) == ("cleaned", Exited(0))
    assert b"Ledger.hang is cancelled at " in await process_of(ledger).stderr.read()


async def cancel_calls_at_once(stopper, _seconds):
    await asyncio.sleep(0)
    await stopper._request(CANCEL_CALLS)


async def test_files_are_flushed_even_if_a_call_resists(node, tmp_path, monkeypatch):
    monkeypatch.setattr("wetware.spawn.actor_stopper.Stopper._cancel_calls_after", cancel_calls_at_once)
    started = asyncio.Event()
    log = await node.actor(Log, dirs=[Dir(tmp_path, "/data", writable=True)], stop_timeout=GENEROUS)
    await log.write("kept")
    ends = [asyncio.create_task(log.resist(started.set))]
    await started.wait()
    ends.append(asyncio.create_task(log.__aexit__(None, None, None)))
    await until((tmp_path / "log").read_text)
    process_of(log).kill()
    await asyncio.gather(*ends, return_exceptions=True)


@pytest.mark.parametrize(("seconds", "grace"), [(5, 4), (600, 599), (1, 0.5)])
@in_virtual_time
async def test_calls_get_all_but_the_last_second(seconds, grace):
    requests, clock = [], asyncio.get_running_loop().time

    class Recording(Stopper):
        async def _request(self, method):
            requests.append((method, clock()))

    process = SimpleNamespace(monitor=asyncio.Event().wait)
    with pytest.raises(RemoteError, match="has not stopped"):
        await Recording(Proxy(None), 1, process, "Room", seconds).stop(raises=True)
    assert (requests, clock()) == ([(STOP, 0), (CANCEL_CALLS, grace)], seconds)


async def test_atexit_function_can_make_calls_after_a_method_has_exited(start):
    heard = []
    ledger = await start("ledger", heard.append)
    started = asyncio.Event()
    poll = asyncio.create_task(ledger.poll(started.set))
    await started.wait()
    ends = await asyncio.gather(ledger.quit(), ledger.note("too late"), poll, return_exceptions=True)
    assert all(isinstance(each, BrokenError) for each in ends), ends
    assert (await process_of(ledger).monitor(), heard) == (Exited(3), ["ledger"])


@pytest.mark.parametrize("request_name", [STOP, CANCEL_CALLS])
async def test_other_holder_cannot_stop_it(start, request_name):
    async with await start(stop_timeout=GENEROUS) as ledger:
        with pytest.raises(AttributeError, match="no method"):
            await ROUTE[0](Proxy(await process_of(ledger).capability()), request_name)
        await ledger.note("still running")


@pytest.mark.parametrize("kind", [Stubborn, Liar])
async def test_overrun_raises_only_from_a_block_without_an_exception(node, caplog, kind):
    message = f"{kind.__name__} has not stopped within 0.1 s"
    with pytest.raises(RemoteError, match=message):
        async with await node.actor(kind, stop_timeout=0.1) as actor:
            pass
    assert (process_of(actor).reason.kind, caplog.text) == ("killed", "")
    with pytest.raises(KeyError):
        async with await node.actor(kind, stop_timeout=0.1):
            raise KeyError
    assert message in caplog.text


async def test_supervisor_and_node_log_an_overrun(caplog):
    async with Node() as node:
        start = partial(node.actor, Stubborn, stop_timeout=0.1)
        async with Supervisor([Child("stubborn", start)]) as supervisor:
            await supervisor.ready()
        assert not node.ps()
        await start()
    assert caplog.text.count("Stubborn has not stopped within 0.1 s") == 2


async def start_meeting(spawner, met, **options):
    """Start three actors whose `atexit` functions wait for each other, and drop them."""
    barrier = asyncio.Barrier(3)

    async def meet(name):
        await barrier.wait()
        met.append(name)

    for _ in range(3):
        await spawner.actor(Notifier, meet, stop_timeout=GENEROUS, **options)
    gc.collect()


@pytest.mark.parametrize("drains", [False, True])
async def test_node_stops_its_own_actors_concurrently(node, drains):
    met = []
    async with await node.actor(Notifier, print) as other:
        async with Node() as closing:
            await start_meeting(closing, met)
            if drains:
                await closing.drain()
        assert len(met) == 3
        await other.ping()


async def test_requests_that_a_node_drains_can_still_call_its_actors():
    answers = []

    class Draining(wetware.Extension):
        async def drain(self):
            answers.append(await actor.ping())

    async with Node(extensions=[Draining]) as node:
        actor = await node.actor(Notifier, print)
        await node.drain()
    assert len(answers) == 1


async def test_client_stops_its_actors_concurrently_and_leaves_detached_ones(tmp_path):
    cluster, met = TenantCluster(tmp_path, 1, {"ada": 'grant = "all"'}), []
    async with cluster.stack:
        await cluster.start()
        connect_client = partial(wetware.connect, runtime=cluster.place.runtime, key=cluster.keys["ada"])
        async with connect_client() as other:
            async with connect_client() as client:
                others = await other.actor(Stubborn, stop_timeout=0)
                address = process_of(await client.actor(Stubborn, detached=True)).address
                await start_meeting(client, met)
            assert len(met) == 3
            await others.ping()
            detached = await (await other.reached()).find(int(address.partition("@")[0]))
            await Proxy((await detached.client.bootstrap()).capability).ping()


async def test_actor_stops_its_children_after_its_own_cleanup(node, tmp_path):
    heard = []
    dirs = [Dir(tmp_path, "/data", writable=True)]
    async with await node.actor(
        Log, dirs=dirs, executor=True, stderr="capture", stop_timeout=GENEROUS
    ) as log:
        await log.start_child(heard.append)
    assert (heard, await process_of(log).stderr.read()) == (["child"], b"")


async def test_invalid_timeout_is_refused(node):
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
