"""A stranger's certificates can be slow to parse, so no handshake processes them on the event loop."""

import asyncio
import contextlib
import hmac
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


@pytest.fixture
def certificate_threads(monkeypatch):
    """For each chain that a client has received, the thread that has processed it."""
    seen = []

    def note(_connection, direction, _version, _content, message, _data):
        if (direction, message) == ("read", ssl._TLSMessageType.CERTIFICATE):
            seen.append(threading.get_ident())

    original = ssl.SSLContext.wrap_bio

    def wrap_bio(self, *args, **named):
        self._msg_callback = self._msg_callback or note
        return original(self, *args, **named)

    monkeypatch.setattr(ssl.SSLContext, "wrap_bio", wrap_bio)
    return seen


@pytest.mark.slow
async def test_server_can_renegotiate_but_not_on_the_loop(tmp_path, certificate_threads):
    source = "import urllib.request\nurllib.request.urlopen('https://site.test/').read()"
    async with renegotiating_server(tmp_path) as http, Node() as node:
        assert (await node.run(source, http=http)).value == b"ok"
    assert len(certificate_threads) == 2
    assert threading.get_ident() not in certificate_threads


def with_length(content, size):
    return len(content).to_bytes(size) + content


def record_with_a_second_handshake(messages, master_secret):
    """Return a record of a cipher without encryption: Finished, HelloRequest, ServerHello and Certificate."""
    hello, finished = messages["write", 2], messages["write", 20]
    seed = block = b"key expansion" + hello[6:38] + messages["read", 1][6:38]
    keys = b""
    for _ in range(2):  # RFC 5246, 5
        block = hmac.digest(master_secret, block, "sha256")
        keys += hmac.digest(master_secret, block + seed, "sha256")
    binding = with_length(messages["read", 20][4:] + finished[4:], 1)
    extensions = with_length(b"\xff\x01" + with_length(binding, 2) + b"\0\x17\0\0", 2)
    cipher = hello[39 + hello[38] :][:3]
    second_hello = b"\2" + with_length(b"\3\3" + bytes(33) + cipher + extensions, 3)
    content = finished + bytes(4) + second_hello + messages["write", 11]
    mac = hmac.digest(keys[20:40], bytes(8) + b"\x16\3\3" + with_length(content, 2), "sha1")
    return b"\x16\3\3" + with_length(content + mac, 2)


async def test_certificates_behind_the_end_of_a_handshake_stay_off_the_loop(tmp_path, certificate_threads):
    serves, trusts = certificate(tmp_path, "site.test")
    for context in serves, trusts:
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers("ECDHE-ECDSA-NULL-SHA:@SECLEVEL=0")
    serves.keylog_filename = tmp_path / "keys"
    serves.options |= ssl.OP_NO_TICKET | 1 << 19  # and no encrypt-then-MAC
    messages = {}

    def keep(_connection, direction, _version, content, message, data):
        if content == ssl._TLSContentType.HANDSHAKE:
            messages[direction, int(message)] = bytes(data)

    async def serve(reader, writer):
        incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        tls = serves.wrap_bio(incoming, outgoing, server_side=True)
        while ("write", 20) not in messages:
            writer.write(outgoing.read())
            incoming.write(await reader.read(1 << 16))
            with contextlib.suppress(ssl.SSLWantReadError):
                tls.do_handshake()
        secret = bytes.fromhex((tmp_path / "keys").read_text().split()[-1])
        writer.write(b"\x14\3\3\0\1\1" + record_with_a_second_handshake(messages, secret))
        await reader.read(1 << 16)
        writer.close()

    serves._msg_callback = keep
    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        http = Http(f"site.test=127.0.0.1:{server.sockets[0].getsockname()[1]}", tls=trusts)
        with pytest.raises(BrokenError):
            await http.get(url="https://site.test/", context=None)
    assert len(certificate_threads) == 2
    assert threading.get_ident() not in certificate_threads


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
