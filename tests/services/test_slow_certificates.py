"""A stranger's certificates can be slow to parse, so no handshake processes them on the event loop."""

import asyncio
import contextlib
import shutil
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
from wetware.services.http import renegotiation, tls_client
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


async def test_servers_handshake_is_bounded(tmp_path, monkeypatch):
    monkeypatch.setattr(tls_client, "MAX_HANDSHAKE_BYTES", 300)
    serves, trusts = certificate(tmp_path, "site.test")
    async with WebServer({"/": "secure"}, tls=serves) as web:
        with pytest.raises(BrokenError, match="exceeds 300 bytes"):
            await Http(f"site.test={web.at}", tls=trusts).get(url="https://site.test/", context=None)


@contextlib.asynccontextmanager
async def renegotiating_server(folder):
    """Yield a grant for a server that asks for a client certificate once it has a request."""
    if shutil.which("openssl") is None:
        pytest.skip("needs the program openssl")
    _, trusts = certificate(folder, "site.test")
    trusts.load_cert_chain(pem := folder / "server.pem")
    server = await asyncio.create_subprocess_exec(
        *("openssl", "s_server", "-tls1_2", "-accept", "127.0.0.1:0", "-cert", pem, "-CAfile", pem),
        "-no_resumption_on_reneg",
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
    )

    async def answer():
        await server.stdout.readuntil(b"GET / ")
        server.stdin.write(b"R\n")
        await server.stdout.readuntil(b"Read BLOCK")  # the new handshake has ended
        server.stdin.write(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok")

    await server.stdout.readuntil(b"ACCEPT ")
    address = (await server.stdout.readline()).decode().strip()
    answering = asyncio.create_task(answer())
    try:
        yield Http(f"site.test={address}", tls=trusts)
    finally:
        answering.cancel()
        server.kill()
        await server.communicate()


@pytest.mark.slow
async def test_server_can_renegotiate_but_not_on_the_loop(tmp_path, monkeypatch):
    seen = []

    def note(_connection, direction, _version, _content, message, _data):
        if (direction, message) == ("read", ssl._TLSMessageType.CERTIFICATE):
            seen.append(threading.get_ident())

    original = ssl.SSLContext.wrap_bio

    def wrap_bio(self, *args, **named):
        self._msg_callback = note
        return original(self, *args, **named)

    monkeypatch.setattr(ssl.SSLContext, "wrap_bio", wrap_bio)
    source = "import urllib.request\nurllib.request.urlopen('https://site.test/').read()"
    async with renegotiating_server(tmp_path) as http, Node() as node:
        assert (await node.run(source, http=http)).value == b"ok"
    assert len(seen) == 2
    assert threading.get_ident() not in seen


@pytest.mark.slow
async def test_renegotiations_are_bounded(tmp_path, monkeypatch):
    monkeypatch.setattr(renegotiation, "MAX_HANDSHAKE_BYTES", 300)
    async with renegotiating_server(tmp_path) as http:
        with pytest.raises(BrokenError, match="renegotiations exceed 300 bytes"):
            await http.get(url="https://site.test/", context=None)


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
