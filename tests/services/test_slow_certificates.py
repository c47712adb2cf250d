"""A stranger's certificates can be slow to parse, so no handshake processes them on the event loop."""

import asyncio
import socket
import ssl
import threading

import pytest
from guests_fixtures import PYTHON_GUESTS
from web_server import WebServer, certificate

from wetware import Node
from wetware.cluster.core.handshake import PeerIdentity
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net import secure_connection
from wetware.cluster.net.tls import Tls
from wetware.errors import BrokenError
from wetware.host.process import Process
from wetware.services.http import tls_client
from wetware.services.http.capability import Http
from wetware.services.tcp import tls_work

pytestmark = PYTHON_GUESTS
COST_NS = 123_456_789


@pytest.fixture
def threads(monkeypatch):
    """For the clients and the servers, the threads that have processed a peer's part of a handshake."""
    found = {False: set(), True: set()}
    original = ssl.SSLObject.do_handshake

    def do_handshake(self):
        original(self)  # raises unless the peer's certificates have been processed
        found[self.server_side].add(threading.get_ident())

    monkeypatch.setattr(ssl.SSLObject, "do_handshake", do_handshake)
    return found


async def test_servers_certificates_are_processed_off_the_loop_and_charged(tmp_path, threads, monkeypatch):
    charged = []
    original = tls_work.TlsWork.in_thread

    async def in_thread(self, compute):
        self.on_cpu(COST_NS)
        return await original(self, compute)

    monkeypatch.setattr(tls_work.TlsWork, "in_thread", in_thread)
    monkeypatch.setattr(Process, "charge_cpu", lambda _, nanoseconds: charged.append(nanoseconds))
    serves, trusts = certificate(tmp_path, "site.test")
    source = "import urllib.request\nurllib.request.urlopen('https://site.test/').read()"
    async with WebServer({"/": "secure"}, tls=serves) as web, Node() as node:
        result = await node.run(source, http=Http(f"site.test={web.at}", tls=trusts))
    assert result.value == b"secure", result.stderr
    assert threads[False]
    assert threading.get_ident() not in threads[False]
    assert COST_NS in charged
    assert trusts.options & ssl.OP_NO_RENEGOTIATION


async def test_servers_handshake_is_bounded(tmp_path, monkeypatch):
    monkeypatch.setattr(tls_client, "MAX_HANDSHAKE_BYTES", 300)
    serves, trusts = certificate(tmp_path, "site.test")
    async with WebServer({"/": "secure"}, tls=serves) as web:
        with pytest.raises(BrokenError, match="exceeds 300 bytes"):
            await Http(f"site.test={web.at}", tls=trusts).get(url="https://site.test/", context=None)


async def shake_hands():
    """Return the results of `start_tls` for a client and a server."""
    loop = asyncio.get_running_loop()
    keys = ephemeral_key(), ephemeral_key()
    ends = []
    for is_server, plain in enumerate(socket.socketpair()):
        raw, _ = await loop.create_connection(asyncio.Protocol, sock=plain)
        raw.pause_reading()
        peer = PeerIdentity(keys[1 - is_server].peer, 0)
        ends.append(secure_connection.start_tls(raw, Tls(keys[is_server]), peer, b"", server=bool(is_server)))
    results = await asyncio.gather(*ends, return_exceptions=True)
    for each in results:
        if not isinstance(each, Exception):
            each.transport.abort()
    return results


async def test_handshake_works_while_the_interpreter_exits(monkeypatch):
    monkeypatch.setattr(threading.main_thread(), "is_alive", lambda: False)
    monkeypatch.setattr("concurrent.futures.thread._shutdown", True)
    assert not any(isinstance(each, Exception) for each in await shake_hands())
    assert await tls_work.TlsWork().in_thread(lambda: "done") == "done"


async def test_listener_bounds_a_peers_handshake_and_processes_it_off_the_loop(threads, monkeypatch):
    assert not any(isinstance(each, Exception) for each in await shake_hands())
    assert threads[False]
    assert threads[True]
    assert threading.get_ident() not in threads[False] | threads[True]
    monkeypatch.setattr(secure_connection, "MAX_HANDSHAKE_BYTES", 100)
    assert "exceeds 100 bytes" in str((await shake_hands())[1])
