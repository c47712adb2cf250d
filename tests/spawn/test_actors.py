"""Classes as processes: started by a node, a client and a guest."""

import asyncio
import contextlib
import dataclasses
import gc
import inspect
import logging
import pydoc
import rlcompleter
import sys
import threading
import weakref
from decimal import Decimal
from functools import partial

import pytest
from guests_fixtures import PYTHON_GUESTS
from tenant_cluster import TENANT, tenant_cluster
from tiny_wheels import make_wheel
from waiting import until

import wetware
from wetware import (
    Actor,
    Backoff,
    BrokenError,
    Child,
    LocalError,
    Node,
    Supervisor,
    exported,
    leash,
    process_of,
)
from wetware.guest import connect
from wetware.process.reasons import Exited

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

FEE = Decimal("0.10")
LOCK = threading.Lock()


@dataclasses.dataclass
class Order:
    price: Decimal

    def total(self):
        return self.price + FEE


class FullError(Exception):
    def __init__(self, seats):
        super().__init__(f"all {seats} seats are taken")
        self.seats = seats


class Seat:
    def __init__(self, lines):
        self._lines = lines

    def history(self):
        yield from self._lines

    def leave(self):
        sys.exit(4)


class Room:
    def __init__(self, title="lobby", *, seats=2):
        if seats < 1:
            raise FullError(seats)
        self._lines = [f"{title} {10 // (seats - 1)}"]

    async def join(self, user, on_message):
        await on_message(f"{user} has joined")
        return exported(Seat(self._lines))

    def kill(self):
        return "only a method"

    def double(self, order: Order):
        """Return an order of twice the total."""
        return Order(2 * order.total())

    def refuse(self):
        raise FullError(2)

    def bug(self):
        return {}.missing

    async def exit(self, code):
        await asyncio.sleep(0)
        sys.exit(code)

    def shout(self, count):
        for number in range(count):
            print(number, "x" * 100)
        print("last", end="", flush=True)


class Bot:
    def __init__(self, order: Order | None = None, report=None):
        self._order = order
        self._report = report

    async def report(self):
        await self._report(self._order.total())

    async def listen(self, seat):
        return [line async for line in await seat.history()]


class Parent:
    async def shout_through_child(self, node, count):
        async with connect() as host:
            room = await host.actor(Room, node=node)
            await room.shout(count)
            with contextlib.suppress(BrokenError):
                await room.exit(0)


class Locked:
    def get(self):
        return LOCK


class Named:
    def __init__(self, name="nobody"):
        pass


class Tiny:
    def get(self):
        import tiny

        return tiny.N


class Looper:
    def __init__(self):
        self._tasks = [asyncio.create_task(self._look_up(key)) for key in ("awaited", "forgotten")]
        self._tasks.append(asyncio.create_task(self._ignore(self._tasks[0])))

    async def _look_up(self, key):
        return self.price(key)

    async def _ignore(self, task):
        with contextlib.suppress(KeyError):
            await task

    def price(self, key):
        return {}[key]

    def log_more(self):
        logging.basicConfig(level="INFO")


class Scale:
    def times(self, factor: float, counts: list[int]):
        return factor * sum(counts)


class Batch:
    async def _fail(self, text):
        raise KeyError(text)

    async def run(self, on_waiting):
        early = asyncio.create_task(self._fail("early"))
        await asyncio.sleep(0)
        release = asyncio.create_task(on_waiting())
        self._gathered = asyncio.gather(early, self._fail("gathered"), release, return_exceptions=True)
        self._waited = [asyncio.create_task(self._fail("ignored after a wait")), release]
        self._forgotten = asyncio.create_task(self._fail("forgotten"))
        await asyncio.wait(self._waited)
        await self._gathered


def shouted(count):
    return "".join(f"{number} {'x' * 100}\n" for number in range(count)) + "last"


@pytest.fixture
async def node(shared_node):
    async with shared_node(Node) as node:
        yield node


@pytest.fixture
async def cluster(tmp_path):
    async with tenant_cluster(tmp_path, 2, ada=TENANT) as running:
        yield running


async def test_callback_goes_in_and_a_leashed_object_goes_to_another_actor(node):
    heard = []
    async with await node.actor(Room, "lobby") as room, await node.actor(Bot) as bot:
        seat = await room.join("ada", heard.append)
        assert [line async for line in await seat.history()] == ["lobby 10"]
        assert await bot.listen(leash(seat, only=["history"])) == ["lobby 10"]
        assert heard == ["ada has joined"]
        assert await room.kill() == "only a method"
        assert await process_of(room).capability() == room
        assert process_of(room).name == "Room"
    assert node.ps() == []


def test_actor_has_no_attribute_that_could_hide_a_method():
    assert [name for name in dir(Actor) if name[0].islower()] == []


async def test_values_and_listed_errors_keep_their_classes(node):
    async with await node.actor(Room, typed=[Order], errors=[FullError]) as room:
        assert await room.double(Order(Decimal(1))) == Order(Decimal("2.20"))
        with pytest.raises(FullError) as caught:
            await room.refuse()
        assert caught.value.seats == 2
        assert await room.double({"price": "1"}) == Order(Decimal("2.20"))


async def test_constructor_takes_records_callbacks_and_keywords(node):
    heard = []
    async with await node.actor(partial(Bot, report=heard.append), Order(Decimal(1))) as bot:
        await bot.report()
        async with await node.actor(Bot) as other:
            assert process_of(other).cid == process_of(bot).cid
    assert heard == [Decimal("1.10")]


async def test_failed_constructor_raises_with_its_traceback_and_leaves_no_process(node):
    with pytest.raises(ZeroDivisionError, match="cannot create a Room: ZeroDivisionError") as caught:
        await node.actor(partial(Room, seats=1))
    line = Room.__init__.__code__.co_firstlineno + 3
    assert f'test_actors.py", line {line}, in __init__\n    self._lines' in str(caught.value.__cause__)
    assert "wetware/" not in str(caught.value.__cause__)
    with pytest.raises(FullError, match="all 0 seats"):
        await node.actor(partial(Room, seats=0), errors=[FullError])
    with pytest.raises(LocalError, match="type lock is not plain data"):
        await node.actor(Room, LOCK)
    assert node.ps() == []


async def test_mistakes_are_refused_before_a_spawn(node, monkeypatch):
    class Inner:
        pass

    monkeypatch.setattr(Node, "spawn", None)
    for kind, args, options, error, message in [
        (Locked, (), {}, LocalError, "cannot send 'LOCK', which Locked uses"),
        (Inner, (), {}, LocalError, "at the top level"),
        (Room(), (), {}, LocalError, "is not a class"),
        (Room, (1, 2), {}, TypeError, "too many positional"),
        (Room, (), {"seats": 3}, TypeError, r"functools.partial\(Room"),
        (Named, (), {"name": "ada"}, TypeError, "'name' is an option of the process"),
        (Room, (), {"typed": "yes"}, LocalError, "invalid typed"),
        (Room, (), {"errors": [ValueError]}, LocalError, "your own exception"),
    ]:
        with pytest.raises(error, match=message):
            await node.actor(kind, *args, **options)
    with pytest.raises(LocalError, match="has no process"):
        process_of(Room())


async def test_exit_in_a_method_ends_the_process_and_its_supervisor_restarts_it(node):
    children = [Child("room", partial(node.actor, Room))]
    async with Supervisor(children, backoff=Backoff(0.01, 0.01)) as supervisor:
        await supervisor.ready()
        first = supervisor.running["room"]
        for _ in range(2):
            with pytest.raises(BrokenError, match=r"the actor has ended \(exited with code 3\)"):
                await first.exit(3)
        await until(lambda: supervisor.restarts["room"] == 1)
        second = supervisor.running["room"]
        with pytest.raises(BrokenError):
            await (await second.join("ada", print)).leave()
        assert await process_of(second).monitor() == Exited(4)


async def test_actors_can_be_linked_and_be_parents(node):
    first = await node.actor(Room)
    others = [
        await node.actor(Room, link=first),
        await node.actor(Room, parent=first),
        await node.actor(Room),
    ]
    await process_of(others[2]).link(first)
    process_of(first).kill()
    await asyncio.gather(*(process_of(each).monitor() for each in others))


async def test_packages_are_importable(node, tmp_path):
    make_wheel(tmp_path, "tiny", files={"tiny.py": "N = 7"})
    async with await node.actor(Tiny, packages=["tiny", tmp_path]) as actor:
        assert await actor.get() == 7


async def test_failure_of_a_kept_task_is_printed_unless_it_was_awaited(node):
    async with await node.actor(Looper, stderr="pipe") as actor:
        printed = await read_until(process_of(actor).stderr, "KeyError: 'forgotten'")
    assert printed.startswith("a task of this actor has failed")
    assert "in _look_up" in printed
    assert "'awaited'" not in printed


async def test_failure_is_not_printed_while_gather_or_wait_waits_for_its_siblings(node):
    release = asyncio.Event()
    async with await node.actor(Batch, stderr="pipe") as actor:
        running = asyncio.create_task(actor.run(release.wait))
        printed = await read_until(process_of(actor).stderr, "KeyError: 'forgotten'")
        assert printed.count("a task of this actor has failed") == 1
        release.set()
        await running
        printed = await read_until(process_of(actor).stderr, "KeyError: 'ignored after a wait'")
    assert printed.count("a task of this actor has failed") == 1


async def test_completion_and_help_show_the_methods_of_the_class(node):
    async with await node.actor(Room) as room:
        assert dir(room) == ["bug", "double", "exit", "join", "kill", "refuse", "shout"]
        assert rlcompleter.Completer({"room": room}).complete("room.do", 0) == "room.double("
        assert list(inspect.signature(room.join).parameters) == ["user", "on_message"]
        for shown in room, room.double:
            assert "double(order: " in pydoc.plain(pydoc.render_doc(shown))
            assert "Return an order of twice the total." in pydoc.render_doc(shown)
        assert "misspelt" in repr(room.misspelt)
        assert not hasattr(room, "getdoc")
    assert Actor.__doc__.startswith("The proxy for an object")


async def test_numpy_scalar_is_a_number_for_an_actor_without_numpy(node):
    numpy = pytest.importorskip("numpy")
    async with await node.actor(Scale) as scale:
        assert await scale.times(numpy.float32(1.5), [numpy.int64(2)]) == 3.0
        with pytest.raises(TypeError, match="must be int, not float"):
            await scale.times(1, [numpy.float64(2.5)])


async def test_traceback_of_a_reported_error_is_logged_at_the_level_info(node):
    async with await node.actor(Looper, stderr="pipe") as actor:
        with pytest.raises(KeyError):
            await actor.price("quiet")
        await actor.log_more()
        with pytest.raises(KeyError):
            await actor.price("logged")
        printed = await read_until(process_of(actor).stderr, "KeyError: 'logged'")
    assert "in price" in printed.partition("INFO")[2]
    assert "'quiet'" not in printed


async def read_until(stream, text):
    printed = ""
    while text not in printed:
        chunk = await stream.read(4096)
        assert chunk, printed
        printed += chunk.decode()
    return printed


NEEDING_A_PACKAGE = """
import tiny
from wetware import LocalError
from wetware.guest import connect
class Reader:
    def get(self):
        return tiny.N
async with connect() as host:
    for options in {}, {"packages": ["tiny"]}:
        try:
            await host.actor(Reader, **options)
        except (TypeError, LocalError) as error:
            print(error)
"""


async def test_sandboxed_program_is_told_that_its_actors_get_no_packages(node, tmp_path):
    make_wheel(tmp_path, "tiny", files={"tiny.py": "N = 7"})
    result = await node.run(NEEDING_A_PACKAGE, packages=["tiny", tmp_path], executor=True)
    imported, passed = result.stdout.splitlines()
    assert "it needs the package 'tiny': a sandboxed program cannot give an actor packages" in imported
    assert "no option 'packages': a sandboxed program cannot give an actor packages" in passed


CLASSES = """
from wetware.guest import connect
class OwnError(Exception):
    pass
def step():
    return STEP
STEP = 2
class Counter:
    def __init__(self, total):
        self.total = total
    def add(self):
        return self.total + step()
    def fail(self):
        raise OwnError("mine")
"""
USE = """
async def main():
    async with connect() as host, await host.actor(Counter, 40, errors=[OwnError]) as counter:
        try:
            await counter.fail()
        except OwnError as error:
            print(await counter.add(), error)
import asyncio
asyncio.run(main())
"""


async def test_programs_and_snippets_start_actors(node, tmp_path):
    (tmp_path / "program.py").write_text(CLASSES + USE)
    results = [await node.run(each, executor=True) for each in (tmp_path / "program.py", CLASSES + USE)]
    async with node.interpreter(executor=True) as python:
        await python.run(CLASSES.replace("+ step()", "- step()"))
        await python.run(CLASSES)
        results.append(await python.run(USE))
    assert [(each.stdout, each.stderr) for each in results] == [("42 mine\n", "")] * 3


async def test_spawn_of_a_function_or_a_class_points_to_actors(node, cluster):
    for spawner, given in (node, shouted), ((await cluster.login("ada")).node, Room):
        with pytest.raises(TypeError, match="start a class with `actor`"):
            await spawner.spawn(given)


async def test_remote_actor_lives_until_it_is_killed_and_is_then_forgotten(cluster):
    there = (await cluster.login("ada")).node
    dialled = await there.dial(cluster.clusters[1].me)
    room = await dialled.actor(Room)
    child = await dialled.actor(Room, parent=room, link=room)
    seat, process = await room.join("ada", print), weakref.ref(process_of(room))
    del room, dialled
    gc.collect()
    assert [line async for line in await seat.history()] == ["lobby 10"]
    await process_of(child).kill()

    def is_forgotten():
        gc.collect()
        return process() is None

    await until(is_forgotten)


@pytest.mark.parametrize("isolation", ["shared", "auto"])
async def test_remote_output_is_inherited_whole_and_stays_in_the_log(cluster, capsys, isolation):
    there = (await cluster.login("ada")).node
    async with await there.actor(Room, isolation=isolation) as room:
        with pytest.raises(RuntimeError, match="stderr of its process"):
            await (await process_of(room).capability()).bug()
        await room.shout(20_000)  # more than a pipe holds
    printed = capsys.readouterr()
    assert printed.out == shouted(20_000)
    assert "return {}.missing" in printed.err
    assert (await process_of(room).log(stderr=True))[1].decode() == printed.err
    async with await there.actor(Parent, executor="cluster", isolation=isolation) as parent:
        await parent.shout_through_child(str(cluster.clusters[1].me), 3000)
    assert capsys.readouterr().out == shouted(3000)


async def test_pipe_beside_an_inherited_stream_keeps_only_unread_bytes(cluster):
    there = (await cluster.login("ada")).node
    async with await there.actor(Room, stdout="pipe") as room:
        await room.shout(0)
        assert await process_of(room).stdout.read(4) == b"last"
        assert (await process_of(room).log())[1] == b""


async def test_output_is_still_copied_after_a_snippets_asyncio_run(cluster):
    source = f"""
import asyncio, contextlib, wetware, wetware.guest

class Loud:
    def shout(self):
        print("hello")
        raise SystemExit(0)

async def start():
    async with wetware.guest.connect() as host:
        return await host.actor(Loud, node={str(cluster.clusters[1].me)!r})

async def shout(loud):
    with contextlib.suppress(wetware.BrokenError):
        await loud.shout()
    await wetware.process_of(loud).wait()

asyncio.run(shout(asyncio.run(start())))
"""
    there = (await cluster.login("ada")).node
    result = await there.run(source, executor="cluster", timeout=120)
    assert result.ok, result.stderr
    assert result.stdout == "hello\n"


async def test_client_copies_the_last_output_before_it_disconnects(cluster, capsys):
    address, key = cluster.clusters[0].address, cluster.keys["ada"]
    async with wetware.connect(address, runtime=cluster.place.runtime, key=key) as client:
        await (await client.actor(Room)).shout(5000)
        detached = await client.actor(Room, detached=True)
        await detached.shout(1)
    assert capsys.readouterr().out == shouted(5000)
    await until(lambda: sum(len(node.ps()) for node in cluster.nodes) == 1)


class Overseer:
    async def crash_and_call(self):
        async with connect() as host:
            return await crash_and_call(host)


async def crash_and_call(spawner):
    async with Supervisor([Child("room", lambda: spawner.actor(Room))]) as supervisor:
        await supervisor.ready()
        with contextlib.suppress(BrokenError):
            await supervisor.running["room"].exit(1)
        await supervisor.ready()
        return await supervisor.running["room"].kill(), supervisor.restarts["room"]


async def test_ready_awaits_the_replacement_of_an_actor_whose_caller_has_seen_it_crash(node, cluster):
    for spawner in node, (await cluster.login("ada")).node:
        assert await crash_and_call(spawner) == ("only a method", 1)
    async with await node.actor(Overseer, executor=True) as overseer:
        assert await overseer.crash_and_call() == ("only a method", 1)


class Topic:
    def __init__(self, further=None):
        self._further = further
        self._listeners = set()

    async def toggle(self, listener):
        if self._further:
            return await self._further.toggle(listener)
        self._listeners ^= {listener}
        return len(self._listeners)

    async def publish(self):
        return [await each.kill() for each in list(self._listeners) if each in self._listeners]


async def test_set_finds_a_handle_of_another_node_during_and_after_its_handoff(tmp_path):
    async with tenant_cluster(tmp_path, 3, ada='grant = "all"') as cluster:
        anna, bert, cleo = [(await cluster.login("ada", number)).node for number in range(3)]
        topic, listener = await anna.actor(Topic), await bert.actor(Room)
        forwarder = await cleo.actor(Topic, topic)
        for route, handle in (topic, listener), (forwarder, listener), (topic, leash(listener)):
            assert [await route.toggle(handle) for _ in range(3)] == [1, 0, 1]
            assert await topic.publish() == ["only a method"]  # this waits for the handoff
            assert await route.toggle(handle) == 0
        handles = listener, leash(listener), leash(listener)
        assert [await topic.toggle(each) for each in handles] == [1, 2, 3]
