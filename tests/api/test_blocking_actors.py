"""Actors without asyncio, and a client that stays open without `async with`."""

import asyncio
import atexit
import gc
import inspect
import os
import queue
import threading
import warnings

import pytest
from guests_fixtures import PYTHON_GUESTS

import wetware
from wetware import BrokenError, LocalError, Proxy, WetwareError, exported, leash, process_of
from wetware.guest import granted

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]


class Seat:
    def history(self):
        yield from range(3)


class Room:
    def __init__(self, on_close=None):
        self._listeners = set()
        self._tasks = []
        if on_close:
            atexit.register(lambda: asyncio.run(on_close("closed")))

    def seats(self, count: int = 1):
        """Return some seats."""
        return {"seats": [exported(Seat()) for _ in range(count)]}

    async def each(self, items, function):
        return [await function(item) async for item in items]

    async def call(self, function, argument):
        return await function(argument)

    async def call_granted(self, argument):
        return await granted("given")(argument)

    async def flood(self, listener, count):
        self._tasks += [asyncio.create_task(listener(number)) for number in range(count)]
        await self._tasks[0]

    async def count_seats(self, other):
        return len((await other.seats(2))["seats"])

    def toggle(self, listener):
        self._listeners ^= {listener}
        return len(self._listeners)

    def bug(self):
        return None + 1


@pytest.fixture
def client(cluster):
    with cluster.client("ada") as client:
        yield client


def test_methods_returned_objects_and_streams_block(client):
    with client.actor(Room) as room:
        (seat,) = room.seats()["seats"]
        assert list(seat.history()) == [0, 1, 2]
        stream = seat.history()
        assert next(stream) == 0
        assert room.each(stream, lambda item: item) == [1, 2]
        with pytest.raises(TypeError, match="unsupported operand") as caught:
            room.bug()
        assert "None + 1" in str(caught.value.__cause__)
        with pytest.raises(AttributeError, match="only methods"):
            room.total = 5
        assert "seats" in dir(room)
        assert str(inspect.signature(room.seats)) == "(count: int = 1)"
        assert len(asyncio.run(Proxy(room).seats(2))["seats"]) == 2
    with pytest.raises(BrokenError, match="the actor has ended"):
        room.seats()


def test_callbacks_and_generators_run_in_the_calling_thread_and_can_call_the_actor(client):
    threads = set()

    def numbers():
        threads.add(threading.get_ident())
        yield from (3, 4)

    def factorial(number):
        threads.add(threading.get_ident())
        return number * room.call(factorial, number - 1) if number else 1

    with client.actor(Room) as room:
        assert room.each(numbers(), factorial) == [6, 24]
    assert threads == {threading.get_ident()}


def test_kept_callback_can_be_called_again_while_it_waits(client):
    def countdown(number):
        return number and 1 + room.call_granted(number - 1)

    with client.actor(Room, capabilities={"given": countdown}) as room:
        assert room.call_granted(3) == 3


def test_callbacks_keep_their_order_when_their_call_returns(client):
    heard = queue.SimpleQueue()
    with client.actor(Room) as room:
        room.flood(heard.put, 500)
        assert [heard.get() for _ in range(500)] == [*range(500)]


def test_callbacks_that_call_the_actor_during_a_burst_start_in_order(client):
    heard = queue.SimpleQueue()

    def listen(number):
        heard.put(number)
        if number == 0:
            room.call(listener, "again")

    listener = exported(listen)
    with client.actor(Room) as room:
        room.flood(listener, 200)
        assert [heard.get() for _ in range(201)] == [*range(200), "again"]
        assert [room.toggle(listener) for _ in range(3)] == [1, 0, 1]


def test_actor_can_be_sent_granted_leashed_linked_and_stopped(client):
    heard = []
    with client.actor(Room, heard.append, stop_timeout="10m") as first:
        second = client.actor(Room, link=first)
        assert second.count_seats(first) == second.count_seats(leash(first, only=["seats"])) == 2
        assert client.run("len(await room.seats())", capabilities={"room": first}).value == 1
    assert heard == ["closed"]
    assert (process_of(first).wait(), process_of(second).monitor().kind) == (0, "linked")


def test_closing_client_stops_its_actors_in_order(cluster):
    heard = []
    with cluster.client("ada") as client:
        client.actor(Room, heard.append, stop_timeout="10m")
    assert heard == ["closed"]


def test_actor_keeps_a_dropped_client_connected_and_is_refused_after_a_fork(cluster):
    with cluster.client("ada").actor(Room) as room:
        gc.collect()
        assert room.seats(0) == {"seats": []}
        with warnings.catch_warnings(action="ignore"):
            pid = os.fork()
        if not pid:
            try:
                room.seats()
            except LocalError:
                os._exit(7)
            finally:
                os._exit(1)
        assert os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) == 7


def opening(cluster):
    nodes = cluster.nodes
    return wetware.connect(
        nodes.clusters[0].address, runtime=nodes.place.runtime, key=nodes.keys["ada"], timeout=60
    )


async def test_awaited_client_stays_open_until_it_is_closed(cluster):
    room = await (await opening(cluster).__aenter__()).actor(Room)
    client = await opening(cluster)
    gc.collect()
    other = await client.actor(Room)
    assert await other.count_seats(room) == 2
    await asyncio.gather(client.close(), client.close())
    for call in other.seats(), client.nodes():
        with pytest.raises(WetwareError):
            await call
    await process_of(room).node.output_owner.close()
    async with await opening(cluster) as client:
        assert await client.nodes()
    assert client.connection.is_closed


def test_client_that_is_left_open_is_closed_with_its_loop_and_a_warning(cluster, caplog):
    async def main():
        return await opening(cluster)

    assert asyncio.run(main()).connection.is_closed
    assert "await client.close()" in caplog.text
