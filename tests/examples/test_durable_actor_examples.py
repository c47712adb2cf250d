"""The examples of durable actors on three nodes. Each runs as it is, and then loses the nodes in turn."""

import asyncio
from decimal import Decimal

import bank
import batcher
import chat_rooms
import counter
import leaderboard
import pytest
import rate_limiter
import tenant_table
import webhook
from guests_fixtures import PYTHON_GUESTS
from postgres_server import NEEDS_POSTGRES
from waiting import until

import wetware
from wetware.testing.cluster import LocalCluster

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]


async def test_examples_print_their_results_and_survive_the_loss_of_each_node(tmp_path, capsys):
    async with LocalCluster(tmp_path, options=["--serve", "127.0.0.1:*"]) as nodes:
        client = nodes.client
        for example in counter, bank, batcher, chat_rooms, rate_limiter:
            await example.main(client)
        assert capsys.readouterr().out.splitlines() == [
            "visits: 2",
            *("sent", "ada has only 40", "ada has 40, and bob 160"),
            *("batch 1: ['a', 'b', 'c']", "batch 2: ['d']"),
            *("bob reads 1 ada: hello", "bob catches up on 2 ada: anyone?"),
            "[200, 200, 200, 429]",
        ]
        actors = client.actors
        lines = actors["ChatRoom"]["lobby"].events(after=2)
        batches = actors["Batcher"]["orders"].events(after=2)
        for count, name in enumerate(list(nodes.nodes), 1):
            line = asyncio.ensure_future(anext(lines))
            await actors["Batcher"]["orders"].add(name, max_wait=0.5)
            await actors["Account"]["ada"].transfer("bob", Decimal(1))
            await nodes.kill(name)
            assert await actors["Counter"]["visits"].add(1) == 2 + count
            await actors["ChatRoom"]["lobby"].say("cleo", name)
            assert await line == (2 + count, f"cleo: {name}")
            assert await anext(batches) == (2 + count, [name])
            await until(actors["Account"]["bob"].read, lambda balance, paid=count: balance == 160 + paid)
            await nodes.start(name)
        assert await actors["Account"]["ada"].read() == 37
        await lines.aclose()
        await batches.aclose()


@pytest.mark.parametrize("engine", ["embedded", pytest.param("postgres", marks=NEEDS_POSTGRES)])
async def test_examples_with_rows_print_their_results(tmp_path, capsys, engine, request):
    store = {"store": request.getfixturevalue("postgres_address")} if engine == "postgres" else {}
    async with wetware.Node(data=tmp_path, **store) as node:
        for example in leaderboard, webhook, tenant_table:
            await example.main(node)
    assert capsys.readouterr().out.splitlines() == [
        "[('ada', 70), ('bob', 50)]",
        *("['accepted', 'accepted', 'duplicate']", "duplicate 500"),
        "[(3, 'invoice', True), (2, 'login', True)] [(1, 'printer', False)] []",
    ]
