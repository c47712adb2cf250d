"""The examples in `examples/actors` on three nodes. Each runs as it is, and then loses a node."""

import asyncio
from decimal import Decimal
from pathlib import Path

import chat
import login
import parameter_server
import pytest
import pytest_asyncio
import stream
import tree
from guests_fixtures import PYTHON_GUESTS
from local_nodes import three_nodes

import wetware
from wetware import BrokenError, RemoteError, process_of
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.process.reasons import NodeLost
from wetware.wasm.python import data_package

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, pytest.mark.asyncio(loop_scope="module")]


class Keeper:
    def keep(self, session):
        self.session = session

    async def pay(self):
        return await self.session.pay(Decimal(1))


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def nodes():
    async with three_nodes() as cluster:
        yield cluster


@pytest_asyncio.fixture(loop_scope="module")
async def client(nodes):
    """Provide a client that takes its actors with it, when all three nodes are running."""
    for name in ("bert", "cleo"):
        if nodes.nodes[name].process.returncode is not None:
            await nodes.start(name)
    async with connected(nodes) as client:
        yield client


def connected(nodes):
    runtime = RuntimeDirectory(Path(nodes.environment["WW_RUNTIME"]))
    return wetware.connect(nodes.nodes["anna"].address, key=nodes.client.key, runtime=runtime, timeout=120)


@pytest.mark.skipif(
    data_package.package_directory() is None, reason="wetware-data is not installed: python3 make.py data"
)
async def test_parameter_server_outlives_a_worker(nodes, client, capsys):
    await parameter_server.main(client)
    assert capsys.readouterr().out == "250000 weights are between 3.0 and 3.0\n"
    server = await client.actor(parameter_server.Server, node="anna", packages=["numpy"])
    bert, cleo = [
        await client.actor(parameter_server.Worker, node=name, packages=["numpy"])
        for name in ("bert", "cleo")
    ]
    await process_of(cleo).pause(force=True)
    training = asyncio.ensure_future(cleo.train(server, 1))
    await process_of(cleo).info()
    await nodes.kill("cleo")
    with pytest.raises(BrokenError, match="the actor has ended"):
        await training
    assert isinstance(await process_of(cleo).monitor(), NodeLost)
    await bert.train(server, 2)
    assert abs(await server.read() - 3).max() < 0.01


async def test_tree_replaces_the_worker_of_a_lost_node(nodes, client, capsys):
    await tree.main(client)
    printed = capsys.readouterr()
    assert printed.out == "its successor says 49\n"
    assert "a worker has crashed" in printed.err  # through its parent, from another node
    team = await client.actor(tree.Team, node="anna", executor="cluster")
    workers = {name: await team.worker(name) for name in ("left", "right")}
    await nodes.kill("cleo" if await (await client.at("cleo")).ps() else "bert")
    results = await asyncio.gather(*(each.square(2) for each in workers.values()), return_exceptions=True)
    lost = [name for name, result in zip(workers, results, strict=True) if isinstance(result, BrokenError)]
    assert lost
    for name in lost:
        assert await (await team.worker(name, restarts=1)).square(3) == 9


async def test_chat_continues_without_the_member_on_a_lost_node(nodes, client, capsys):
    await chat.main(client)
    assert capsys.readouterr().out.splitlines() == [
        "ada hears ada: hello",
        "the bot reads ['welcome to the lobby', 'ada: hello']",
    ]
    room = await client.actor(chat.Room, "lobby", node="bert")
    heard = []
    await room.join("bot", await client.actor(chat.Bot, node="cleo"))
    seat = await room.join("ada", heard.append)
    await nodes.kill("cleo")
    await seat.say("anyone?")
    assert heard == ["ada: anyone?"]


async def test_stream_raises_when_its_source_is_lost(nodes, client, capsys):
    await stream.main(client)
    assert capsys.readouterr().out == "[10, 20, 30]\n"
    source = await client.actor(stream.Source, node="cleo")
    direct = await source.numbers()
    scaled = await (await client.actor(stream.Stage, node="bert")).scaled(await source.numbers(), 2)
    assert (await anext(direct), await anext(scaled)) == (1, 2)
    await nodes.kill("cleo")
    with pytest.raises(BrokenError):
        await anext(direct)
    with pytest.raises(RemoteError):
        await anext(scaled)


async def test_session_breaks_with_its_node_and_a_new_login_works(nodes, client, capsys):
    await login.main(client)
    assert capsys.readouterr().out == "wrong password for ada\nada has 15.10\n"
    session = await (await client.actor(login.Bank, node="cleo")).login("ada", "lovelace")
    shop = await client.actor(login.Shop, node="bert")
    assert await shop.buy(session) == Decimal("15.10")
    await nodes.kill("cleo")
    with pytest.raises(RemoteError):
        await shop.buy(session)
    bank = await client.actor(login.Bank)  # on any node that is left
    assert await shop.buy(await bank.login("ada", "lovelace")) == Decimal("15.10")


async def test_handle_without_a_leash_outlives_its_giver(nodes, client):
    bank = await client.actor(login.Bank, node="bert")
    keeper = await client.actor(Keeper, node="cleo")
    async with connected(nodes) as giver:
        own = [
            await (await (await giver.at(name)).find(process_of(each).pid)).capability()
            for name, each in (("bert", bank), ("cleo", keeper))
        ]
        session = await own[0].login("ada", "lovelace")
        await wetware.Proxy(own[1], typed=True).keep(session)
        assert await keeper.pay() == 19
    assert await keeper.pay() == 18
