"""Guests that dial other nodes: permissions, accounts, and the lifetime of their remote processes."""

import asyncio
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS
from memory_cluster import KILLED, WAIT_SECONDS, Cluster, key_of, until

from wetware.process.reasons import Exited, Killed

PROGRAM = Path(__file__).parent.parent / "guests" / "py" / "dialler.py"

pytestmark = PYTHON_GUESTS


@pytest.fixture
async def cluster():
    async with Cluster(2) as cluster:
        yield cluster


async def dialler(cluster, *words, executor="all"):
    peer = cluster.members[1].me.binary.hex()
    return await cluster.nodes[0].spawn(
        PROGRAM, args=[peer, *words], executor=executor, stdout="pipe", stderr="capture"
    )


@pytest.mark.slow
async def test_guest_can_spawn_its_own_program_on_another_node(cluster):
    """The program is sent by CID, and its output is returned."""
    guest = await dialler(cluster, "spawn")
    async with asyncio.timeout(WAIT_SECONDS):
        assert await guest.monitor() == Exited(0), guest.stderr.read_nowait()
    assert guest.stdout.read_nowait().split() == [b"hello", b"from", b"over", b"there", b"0"]
    assert cluster.nodes[1].bytecode.has(guest.cid)
    await until(lambda: not cluster.nodes[1].ps())


async def test_guest_whose_executor_is_limited_to_its_own_descendants_cannot_dial_other_nodes(cluster):
    guest = await dialler(cluster, "spawn", executor=True)
    async with asyncio.timeout(WAIT_SECONDS):
        assert await guest.monitor() == Exited(0), guest.stderr.read_nowait()
    assert b"refused: cannot dial other nodes" in guest.stdout.read_nowait()
    assert not cluster.nodes[1].ps()


@pytest.mark.slow
async def test_guest_connects_to_other_nodes_as_the_account_that_started_it(cluster):
    client = await cluster.client(0, "somebody")
    peer = cluster.members[1].me.binary.hex()

    async def said():
        guest = await client.node.spawn(PROGRAM, args=[peer, "spawn"], executor="all", stdout="pipe")
        async with asyncio.timeout(WAIT_SECONDS):
            return await guest.stdout.read()

    assert (await said()).startswith(b"hello")
    cluster.members[1].denied.add(key_of("somebody").peer)
    assert b"may not log in here" in await said()


@pytest.mark.slow
async def test_remote_process_ends_with_the_guest_that_spawned_it(cluster):
    guest = await dialler(cluster, "stay")
    async with asyncio.timeout(WAIT_SECONDS):
        pid = int(await guest.stdout.read(100))
    process = cluster.nodes[1].find(pid)
    guest.kill()
    assert await process.monitor() == Killed()


@pytest.mark.slow
async def test_guest_links_itself_to_its_remote_process(cluster):
    guest = await dialler(cluster, "stay", "linked")
    async with asyncio.timeout(WAIT_SECONDS):
        pid = int(await guest.stdout.read(100))
    cluster.nodes[1].find(pid).kill()
    assert await guest.wait() == KILLED
    reason = await guest.monitor()
    assert str(reason.origin) == f"{pid}@{cluster.members[1].me}"
