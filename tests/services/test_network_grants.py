"""The network access that a cluster node grants to accounts."""

import asyncio
import contextlib
from pathlib import Path

import pytest
from cluster_of_nodes import TIMEOUT_SECONDS, NodeFactory
from guests_fixtures import NEEDS_PYTHON_GUESTS
from web_server import WebServer

from wetware import Node, RemoteNode, connect
from wetware.cluster.core.policy import Grant, Policy
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.errors import RemoteError
from wetware.features import grant_names
from wetware.schema.http_capnp import Requester
from wetware.schema.pubsub_capnp import Router
from wetware.schema.tcp_capnp import Dialer

PROGRAM = Path(__file__).parent.parent / "guests" / "py" / "network.py"


def held(session):
    return {extra.name: extra.client for extra in session.extra}


@pytest.mark.parametrize("names", [{"view"}, {"http"}, {"tcp"}])
async def test_policy_grants_network_access_by_name(tmp_path, names):
    policy = Policy("allow", Grant(frozenset(names)))
    assert names <= grant_names()
    async with (
        asyncio.timeout(TIMEOUT_SECONDS),
        WebServer({"/": "hello"}) as web,
        NodeFactory(tmp_path) as place,
    ):
        options = {"http": f"site.test={web.at}", "tcp": web.at, "policy": policy}
        cluster = await place.start(**options)
        async with connect([cluster.address], runtime=place.runtime, key=ephemeral_key()) as client:
            capabilities = held(client.session)
            assert set(capabilities) == names - {"view"}
            if "http" in capabilities:
                http = capabilities["http"]._as(Requester)
                assert bytes((await http.get(url="http://site.test/")).response.body) == b"hello"


async def test_call_limit_in_a_policy_is_shared_by_all_logins_of_an_account(tmp_path):
    policy = Policy.parse(
        '[login]\npolicy = "allow"\ngrant = ["http"]\n[login.leash.http]\nmax_calls = { GET = 1 }'
    )
    async with (
        asyncio.timeout(TIMEOUT_SECONDS),
        WebServer({"/": "hello"}) as web,
        Node() as node,
        NodeFactory(tmp_path) as place,
    ):
        cluster = await place.start(node, http=f"site.test={web.at}", policy=policy)
        key = ephemeral_key()
        for account, problem in ((key, ""), (key, "all 1 calls of GET"), (ephemeral_key(), "")):
            async with connect([cluster.address], runtime=place.runtime, key=account) as client:
                http = held(client.session)["http"]._as(Requester)
                refused = pytest.raises(RemoteError, match=problem) if problem else contextlib.nullcontext()
                with refused:
                    await http.get(url="http://site.test/")


async def test_revocation_closes_only_the_connections_of_that_account(tmp_path):
    """The revoked account cannot open new connections either."""
    async with (
        asyncio.timeout(TIMEOUT_SECONDS),
        WebServer({"/": "hello"}) as web,
        NodeFactory(tmp_path) as place,
        Node() as node,
        contextlib.AsyncExitStack() as stack,
    ):
        cluster = await place.start(node, http=f"site.test={web.at}", tcp=web.at)

        async def account(key):
            client = connect([cluster.address], runtime=place.runtime, key=key)
            return RemoteNode((await stack.enter_async_context(client)).session)

        key = ephemeral_key()
        bad, good = await account(key), await account(ephemeral_key())
        http, tcp = bad.capability("http", Requester), bad.capability("tcp", Dialer)
        opened = (await tcp.connect()).connection
        reading = asyncio.ensure_future(opened.pull(limit=1))
        await http.get(url="http://site.test/")
        node.guests.revoke(key.peer, "the account is locked")
        topics = bad.capability("pubsub", Router)
        for call in (reading, http.get(url="http://site.test/"), tcp.connect(), topics.join(name="news")):
            with pytest.raises(RemoteError, match="the account is locked"):
                await call
        answer = await good.capability("http", Requester).get(url="http://site.test/")
        assert answer.response.status == 200


@NEEDS_PYTHON_GUESTS
@pytest.mark.timeout(400)
async def test_network_grant_can_be_passed_to_a_remote_program(tmp_path):
    """A client passes a node's grant to a program there, whose sockets then reach the same hosts."""
    async with (
        asyncio.timeout(400),
        WebServer({"/": "hello"}) as web,
        NodeFactory(tmp_path) as place,
        Node() as node,
    ):
        await node.load(PROGRAM)  # building the interpreter exceeds the time limit for remote programs
        cluster = await place.start(node, http=f"site.test={web.at}")
        async with connect([cluster.address], runtime=place.runtime, key=ephemeral_key()) as client:
            there = RemoteNode(client.session, timeout=300)
            process = await there.spawn(
                PROGRAM,
                args=["web", "http://site.test/"],
                stdout="capture",
                capabilities=there.network,
            )
            assert await process.wait() == 0
            assert await process.stdout.read() == b"200 hello http://site.test/\n"
