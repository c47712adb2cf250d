"""The guides on actors, channels, supervisors, remote processes and the capability store."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from manual_pages import ROOT, blocks_at

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]


def commands_at(link):
    return "".join(block.commands for block in blocks_at(link) if block.language == "console")


def filled(program, *fragments):
    """Replace each line `BLOCK` by the next fragment."""
    for fragment in fragments:
        program = fragment.inside(program)
    return program


CHAT = """
import asyncio

import wetware

class RoomFullError(Exception):
    def __init__(self, seats):
        self.seats = seats

class Seat:
    def history(self):
        return ["welcome"]

    def leave(self):
        pass

class Room:
    def __init__(self, name):
        pass

    def seat(self):
        return wetware.exported(Seat())

    def join(self, user, on_message):
        raise RoomFullError(3)

class Bot:
    async def listen(self, seat):
        self.heard = await seat.history()
        try:
            await seat.leave()
        except PermissionError:
            self.heard.append("refused")

    def report(self):
        return self.heard

async def main():
    BLOCK
        for actor, name in (room, "anna"), (bot, "bert"):
            assert wetware.process_of(actor).node.peer == (await client.at(name)).peer
        seat = await room.seat()
        BLOCK
        print(await bot.report())
        node = await client.reached()
        BLOCK

asyncio.run(main())
"""
IN_MAIN = """
import asyncio

import wetware

async def main():
    BLOCK

asyncio.run(main())
"""


@pytest.mark.recipe("guides/actors.md")
def test_actors_are_placed_and_leashed(reader, blocks):
    reader.sh(commands_at("guides/actors.md#start-it-on-another-node"))
    assert reader.python(filled(CHAT, *blocks)) == "['welcome', 'refused']\nthe room has only 3 seats\n"


DURABLE = """
import asyncio

import wetware
from wetware.guest import keyed

BLOCK

BLOCK

BLOCK

async def main():
    async with wetware.connect() as client:
        accounts = await client.actors.register(Account)
        await accounts["ada"].transfer("bob", 30)
        while await accounts.show("ada") != {"balance": "70"} or not await stored(accounts, "bob"):
            await asyncio.sleep(0.05)
        print(await accounts.show("bob"))
        BLOCK
        BLOCK
        print(await client.actors["Cart"]["user-7"].contents())
        BLOCK
        await jobs.add(["docs"])
        print((await jobs.result("docs", wait="10m")).stdout, await locks.show("build"))
        await (await client.actors.register(InEuros, name="Wallet"))["ada"].fill()
        assert await (await client.actors.register(Wallet))["ada"].balance() == 500

class InEuros:
    def fill(self):
        self.euros = 5

BLOCK

async def stored(accounts, key):
    return key in [each.key async for each in accounts.keys()]

asyncio.run(main())
"""


@pytest.mark.recipe("guides/durable-actors.md")
def test_durable_actors_are_operated_called_and_granted(reader, blocks):
    account, board, room, events, grant, lock, queue, wallet = blocks
    first = blocks_at("guides/durable-actors.md")[0].code
    reader.write("cart.py", first[: first.index("async def main")])
    reader.sh("ww start --detach --data node")
    assert "['tea']" in reader.sh(commands_at("guides/durable-actors.md#operate-it"))
    assert reader.python(filled(DURABLE, account, room, lock, events, grant, queue, wallet)) == (
        "{'balance': '130'}\n1 hello\n['tea', 'tea']\nrebuilding docs\n {'holder': 'None'}\n"
    )
    reader.write("board.py", filled("from wetware.guest import keyed\n\nBLOCK\n", board))
    reader.sh("ww actor register board.py:Leaderboard")
    for player, points in ("ada", 1), ("bob", 2), ("ada", 3):
        reader.sh(f"ww actor call Leaderboard a score {player} {points}")
    assert "['ada', 'bob']" in reader.sh("ww actor call Leaderboard a top").replace('"', "'")


CHANNELS = """
import asyncio

import wetware

async def main():
    async with wetware.Node() as node:
        jobs = wetware.Channel.make(str, capacity=1)
        await jobs.send("shared")
        await jobs.close()
        BLOCK
        assert await process.wait() == 0

    async def work(jobs, handle):
        BLOCK

    async def fail(job):
        raise ValueError(job)

    async def show(job):
        print(job)

    jobs = wetware.Channel.make(str, capacity=2)
    await jobs.send("first")
    await jobs.send("second")
    await jobs.close()
    try:
        await work(jobs, fail)
    except ValueError as error:
        print("failed:", error)
    await work(jobs, show)

    jobs, stop, results = [wetware.Channel.make(str, capacity) for capacity in (1, 0, 0)]
    await jobs.send("selected")
    BLOCK

asyncio.run(main())
"""


@pytest.mark.recipe("guides/channels.md")
def test_channel_is_shared_redelivers_after_a_failure_and_is_selected(reader, blocks):
    spawn, worker, processing, select = blocks
    reader.write("worker.py", worker.code)
    output = reader.python(filled(CHANNELS, spawn, processing, select))
    assert output.splitlines() == ["shared", "failed: first", "first", "second", "a job: selected"]


@pytest.mark.recipe("guides/supervision.md#children-that-need-packages")
def test_child_of_a_service_uses_its_packages(reader, blocks):
    reader.allow_index()
    reader.write("sizes.py", blocks[0].code)
    reader.sh("ww start --detach --data anna")
    reader.sh(commands_at("guides/supervision.md#children-that-need-packages"))
    reader.start("ww service logs --follow sizes").wait_for("3.0 MB")


@pytest.mark.recipe("guides/supervision.md#run-the-tree-in-the-cluster")
def test_supervisor_in_a_service_restarts_a_killed_actor(reader, blocks):
    def wait_for_starts(count):
        starts = "$(ww service logs tree | grep -c 'a worker has started')"
        reader.sh(f'until [ "{starts}" -ge {count} ]; do sleep 0.1; done')

    reader.write("tree.py", blocks[0].code)
    reader.sh("ww start --detach --data anna; ww start --detach")
    reader.sh(commands_at("guides/supervision.md#run-the-tree-in-the-cluster"))
    wait_for_starts(3)
    workers = reader.sh("ww ps -q --filter name=Worker").split()
    assert len({worker.partition("@")[2] for worker in workers}) == 2
    reader.sh(f"ww kill {workers[0]}")
    wait_for_starts(4)


LEDGER = """
import asyncio

from wetware.guest import connect

class Ledger:
    def balance(self):
        return 42

async def main():
    async with connect() as host:
        await host.provide(Ledger())
        await asyncio.Event().wait()

asyncio.run(main())
"""
LEDGER_READER = """
import asyncio

from wetware.guest import granted

async def main():
    while True:
        print(await granted("ledger").balance(), flush=True)
        await asyncio.sleep(0.05)

asyncio.run(main())
"""
WITH_CLIENT = """
import asyncio

import wetware

async def main():
    async with wetware.connect() as client:
        BLOCK
        print(worker.address)

asyncio.run(main())
"""


@pytest.mark.recipe("guides/remote.md")
def test_client_controls_and_connects_processes_on_two_nodes(reader, blocks):
    actor, blocking, detached, introduction = blocks
    reader.sh(commands_at("guides/remote.md"))
    assert reader.python(actor.code) == "hello, Ada\nkilled\n"

    assert reader.python(blocking.code) in {"42\n[9, 16]\n", "42\n[16, 9]\n"}
    assert reader.sh("ww kv get settings/colour").strip() == "green"

    reader.write("prog.wasm", (ROOT / "examples/hello.wat").read_text())
    assert reader.python(detached.inside(IN_MAIN)) == "0\n"

    reader.write("ledger.py", LEDGER)
    reader.write("worker.py", LEDGER_READER)
    worker = reader.python(introduction.inside(WITH_CLIENT)).strip()
    calls_with_client = reader.sh(f"ww logs {worker}").count("42\n")
    reader.start(f"ww logs --follow {worker}").wait_for("42\n" * (calls_with_client + 2))


ELECTION = """
import asyncio

import wetware

class Candidate:
    def name(self):
        return "the successor"

async def main():
    async with wetware.Node() as node:
        store = node.cap_store
        first = await node.actor(Candidate)
        assert await store.compare_and_set("leader", first)

        async def campaign(me):
            BLOCK

        second = asyncio.create_task(campaign(Candidate()))
        assert await store.compare_and_set("leader", Candidate()) is None
        await first.name()
        print("the leader dies")
        wetware.process_of(first).kill()
        await second
        print(await (await store.get("leader")).name())

asyncio.run(main())
"""


@pytest.mark.recipe("guides/capstore.md")
def test_candidate_leads_once_the_leader_has_died(reader, blocks):
    assert reader.python(blocks[0].inside(ELECTION)) == "the leader dies\nthis program leads\nthe successor\n"
