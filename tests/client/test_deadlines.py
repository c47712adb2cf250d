"""A client's timeout limits short queries with all their retries, but not long requests."""

import asyncio
import contextlib
from unittest.mock import Mock

import pytest
import virtual_time
from click.testing import CliRunner

from wetware.cli import connection_options
from wetware.cli.kv import commands as kv
from wetware.cli.work import secret
from wetware.cluster.net.dialer import UnreachableError
from wetware.cluster_client import MAX_CONSECUTIVE_FAILOVERS, ClusterClient
from wetware.errors import BrokenError


def stalling_client(timeout, *, silence=15):
    """Return a client, and a request that loses its connection after 15 s, as `nodes` does."""

    async def stall(_):
        await asyncio.sleep(15)
        client.connection.is_closed, client.connection.seconds_since_last_received = True, silence
        client.connection = Mock(is_closed=False)
        raise BrokenError("the peer does not answer")

    session = Mock(local=Mock(restricts_nodes=False))
    client = ClusterClient(session, None, None, None, Mock(is_closed=False), timeout=timeout)
    client._search, client._nodes, client._remote_node = Mock(), stall, lambda session: session
    return client, stall


def seconds_until(error, request):
    async def main():
        started = asyncio.get_running_loop().time()
        with pytest.raises(error):
            await asyncio.wait_for(request, 1000)
        return round(asyncio.get_running_loop().time() - started)

    return virtual_time.run(main())


def test_list_of_nodes_has_one_time_limit_for_all_attempts():
    assert seconds_until(UnreachableError, stalling_client(40)[0].nodes()) == 40


def test_request_timeout_limits_each_repeated_request():
    client, stall = stalling_client(5)
    client.request_timeout = 20
    assert seconds_until(UnreachableError, client.repeat(stall)) == 20


def test_request_is_given_up_if_every_attempt_stalls():
    client, stall = stalling_client(5)
    assert seconds_until(BrokenError, client.repeat(stall)) <= 16 * MAX_CONSECUTIVE_FAILOVERS


def test_stream_is_resumed_without_limit_if_its_connections_work_for_a_while():
    client, stall = stalling_client(5, silence=0)
    assert seconds_until(TimeoutError, client.repeat(stall)) == 1000


def test_timeout_of_a_command_includes_the_time_to_connect(monkeypatch):
    @contextlib.asynccontextmanager
    async def connect(*, timeout, **_):  # noqa: ASYNC109 - as `connect`
        await asyncio.sleep(3)
        yield stalling_client(timeout)[0]

    async def query():
        monkeypatch.setattr(connection_options, "time", Mock(monotonic=asyncio.get_running_loop().time))
        async with connection_options.cluster_query(peers=(), ns="", cluster_key=None, timeout=5) as client:
            await client.nodes()

    monkeypatch.setattr(connection_options, "cluster_connection", connect)
    assert seconds_until(UnreachableError, query()) == 5


@pytest.mark.parametrize(("command", "words"), [(kv.put, ["k", "v"]), (kv.rm, ["k"]), (secret.rm, ["K"])])
def test_short_write_times_out_with_an_unknown_outcome(monkeypatch, command, words):
    async def hang(*_, **__):
        await asyncio.sleep(1000)

    silent = Mock(commit=hang, get=hang, names=hang)
    client = Mock(deadline=stalling_client(5)[0].deadline, secrets=silent)
    monkeypatch.setattr("wetware.cluster_client.connect", lambda *_, **__: contextlib.nullcontext(client))
    monkeypatch.setattr("wetware.kv.store_of", lambda _: silent)
    monkeypatch.setattr(asyncio, "run", virtual_time.run)
    with pytest.raises(UnreachableError, match="within 2 s, so the change may or may not"):
        CliRunner().invoke(command, ["--timeout", "2", *words], catch_exceptions=False)


def test_slow_direct_connection_replaces_the_detour_once_it_is_ready():
    async def main():
        client, login = stalling_client(5)[0], Mock(connection=Mock(is_closed=False))
        client._search.connect_to = lambda _: asyncio.sleep(1.6, login)
        assert await client._connect_directly("far") is None
        await asyncio.sleep(1)
        assert await client._connect_directly("far") is login.session

    virtual_time.run(main())
