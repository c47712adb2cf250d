"""A Go guest that makes the same calls as the Go implementation's web crawler, on two nodes."""

import asyncio
import contextlib
import json

import pytest
from cluster_of_nodes import TIMEOUT_SECONDS, NodeFactory, all_see_all
from memory_cluster import SLEEP
from waiting import until
from web_server import WebServer

from wetware import Node, RemoteNode, connect
from wetware.client.provider import Provider
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.schema.core_capnp import Session
from wetware.services.http.capability import Http

pytestmark = [
    pytest.mark.timeout(900),
    pytest.mark.slow,
]  # on a busy machine, compiling the guest takes minutes

LINKS = {
    "/": ["/a", "/b", "/c"],
    "/a": ["/", "/d"],
    "/b": ["/e", "/e"],
    "/c": ["/c"],
    "/d": [],
    "/e": ["/f"],
    "/f": ["/a", "/"],
}


@contextlib.asynccontextmanager
async def waiting(what, tell=lambda: ""):
    """Run a step with a timeout. On timeout, fail with its name and the output of `tell`."""
    try:
        async with asyncio.timeout(TIMEOUT_SECONDS):
            yield
    except TimeoutError:
        pytest.fail(f"waited {TIMEOUT_SECONDS:g} s for {what}: {tell()}")


@pytest.fixture
async def two(tmp_path):
    """Provide two nodes that see each other, and their cluster."""
    async with Node() as one, Node() as other, NodeFactory(tmp_path) as place:
        clusters = [await place.start(node) for node in (one, other)]
        await all_see_all(clusters)
        yield place, (one, other), clusters


@pytest.fixture
async def crawler(two, go_module):
    """Provide the precompiled program, because remote callers get limited compile time."""
    program = await asyncio.to_thread(go_module("tests/guests/go/crawler").read_bytes)
    loaded = await (node := two[1][0]).load(program)
    await node._parts[3].prepare_spawn(loaded, None, isolated=True)  # workers have their own code
    return loaded


@pytest.fixture
async def here(two):
    """Provide the first node, as a client sees it."""
    place, _, clusters = two
    async with connect(
        [clusters[0].address], runtime=place.runtime, key=ephemeral_key(), timeout=TIMEOUT_SECONDS
    ) as client:
        yield RemoteNode(client.session, timeout=TIMEOUT_SECONDS)


def entries(node):
    """Return the state of each entry in a node's store, by name."""
    return {entry.name: entry.state for entry in node.guests.cap_store.table.page("")[0]}


@pytest.mark.nightly  # like the next test: building and compiling the crawler takes 40 seconds
@pytest.mark.default_isolation
async def test_three_processes_on_two_nodes_crawl_a_site(two, crawler, here):
    _, nodes, clusters = two
    pages = {path: "".join(f'<a href="{link}">' for link in links) for path, links in LINKS.items()}
    async with WebServer({**pages, "/db": "{}"}) as server:
        provider = Provider("http", Http(f"site.test:80={server.at}", f"db.test:80={server.at}"))
        async with waiting("the HTTP client on both nodes", lambda: provider.failed):
            while len(provider.nodes) < len(nodes):
                await provider.update(here, {cluster.me.text: 1 for cluster in clusters})
        first = await here.spawn(
            crawler,
            args=["http", "crawl", "3", "http://site.test/", "http://db.test/db", "user", "password"],
            numbered=True,
            view=True,
            executor="all",
            cap_store=True,
            stdout="pipe",
            stderr="pipe",
        )
        said = {"stdout": b"", "stderr": b""}

        async def read(name):
            while piece := await getattr(first, name).read(10_000):
                said[name] += piece

        def state():
            return (
                said,
                [(node.ps(), entries(node)) for node in nodes],
                [asked.target for asked in server.asked],
            )

        async with waiting("the crawl", state):
            await asyncio.gather(read("stdout"), read("stderr"))
            assert (await first.wait(), said["stdout"]) == (0, b"members 3\npages 7\n"), said
        # Each member has fetched its share of the pages, and reported them to the database.
        assert sorted(asked.target for asked in server.asked if asked.method == "GET") == sorted(LINKS)
        posted = [asked for asked in server.asked if asked.method == "POST"]
        assert {asked.headers["authorization"] for asked in posted} == {"Basic dXNlcjpwYXNzd29yZA=="}
        assert sum(len(json.loads(asked.body)["statements"]) for asked in posted) == 7 + 11

        # The others end with the first, and the entries of all three become lost in every store.
        async with waiting("the end of the others", state):
            await until(lambda: not any(node.ps() for node in nodes))
        for node in nodes:
            async with waiting("the loss of three members", state):
                async for _ in node.cap_store.watch():
                    if sorted(entries(node).values()) == ["live", "lost", "lost", "lost"]:
                        break
        await provider.withdraw()
        assert not any("http" in entries(node) for node in nodes)


@pytest.mark.nightly
@pytest.mark.default_isolation
async def test_crawler_without_the_cluster_view_exits_instead_of_waiting(two, crawler, here):
    """The crawler sees no nodes, finds no capability store to register in, and reports that."""
    _, nodes, _ = two
    await nodes[0].cap_store.set("http", Http())
    started = await here.executor.exec_cached(
        session=Session.new(exec=here.executor, cap_store=here.session.cap_store),
        cid=crawler.cid.binary,
        args=["http", "crawl", "3", "http://site.test/", "", "", ""],
    )
    async with waiting("the guest's end", nodes[0].ps):
        assert (await started.process.wait()).exit_code == 2


async def test_program_starts_even_if_the_call_that_requested_it_is_cancelled(two):
    """This holds even if the node must fetch the program first. The program ends with the session."""
    place, nodes, clusters = two
    async with connect([clusters[0].address], runtime=place.runtime, key=ephemeral_key()) as client:
        there = await RemoteNode(client.session).dial(clusters[1].me)
        for turns in range(20):
            cid = nodes[0].bytecode.put(SLEEP + b";; %d" % turns)
            call = there.executor.exec_cached(cid=cid.binary)
            for _ in range(turns):
                await asyncio.sleep(0)
            call.cancel()
        await until(lambda: len(nodes[1].ps()) == 20)
    await until(lambda: not nodes[1].ps())
