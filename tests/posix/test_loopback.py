"""Sockets on a sandbox's own loopback."""

import asyncio
import random
import subprocess
import sys

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolated_node import ON_BOTH_NODES

from wetware import Http, Limits, leash
from wetware.wasm.python.command_files import shell_commands

pytestmark = PYTHON_GUESTS
needs_shell = pytest.mark.skipif(not shell_commands(), reason="the shell package is not installed")
isolations = pytest.mark.parametrize("isolation", ["shared", "process"])

PRELUDE = """
import asyncio, errno, os, select, selectors, signal, socket, subprocess, sys, threading, time
def error_of(function, *arguments):
    try:
        function(*arguments)
    except OSError as error:
        return errno.errorcode.get(error.errno, str(error))
def listener(host="127.0.0.1", port=0):
    server = socket.create_server((host, port))
    return server, server.getsockname()
def in_thread(function, *arguments):
    thread = threading.Thread(target=function, args=arguments)
    thread.start()
    return thread
"""
LIKE_LINUX = """
server, address = listener("localhost")
assert address[0] == "127.0.0.1"
assert error_of(listener, *address) == error_of(listener, "0.0.0.0", address[1]) == "EADDRINUSE"
server.settimeout(0.01)
assert error_of(server.accept) == "timed out"
client = socket.create_connection(("localhost", address[1]))
assert select.select([server], [], [], 60)[0] == [server]
accepted, peer = server.accept()
assert (peer, client.getpeername(), accepted.getsockname()) == (client.getsockname(), address, address)

client.setblocking(False)
assert error_of(client.recv, 1) == "EAGAIN"
sent = 0
try:
    while True:
        sent += client.send(bytes(50_000))
except BlockingIOError:
    client.shutdown(socket.SHUT_WR)
assert error_of(client.send, b"x") == "EPIPE"
assert len(accepted.makefile("rb").read()) == sent
accepted.sendall(b"bye")
accepted.close()
client.setblocking(True)
assert [client.recv(2), client.recv(2), client.recv(2)] == [b"by", b"e", b""]

waiting = socket.create_connection(address)
select.select([server], [], [], 60)
server.close()
assert error_of(waiting.recv, 1) == "ECONNRESET"
assert error_of(socket.create_connection, address) == "ECONNREFUSED"

one, other = socket.socketpair()
content = os.urandom(2_000_000)
in_thread(lambda: (one.sendall(content), one.close()))
assert other.makefile("rb").read() == content
assert error_of(lambda: [other.send(b"x") for _ in range(2)]) == "EPIPE"

server, address = listener()
errors = []
thread = in_thread(lambda: errors.append(error_of(server.accept)))
time.sleep(0.01)
server.shutdown(socket.SHUT_RDWR)
thread.join()
assert errors == ["EINVAL"]

server, address = listener()
thread = in_thread(error_of, server.accept)
time.sleep(0.01)
server.close()
error_of(socket.create_connection, address)
thread.join()

import http.server, urllib.request
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.wfile.write(b"HTTP/1.0 200 OK\\r\\n\\r\\n" + self.path.encode())
with http.server.ThreadingHTTPServer(("localhost", 0), Handler) as web:
    in_thread(web.serve_forever, 0.01)
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    assert opener.open(f"http://localhost:{web.server_port}/page").read() == b"/page"
    web.shutdown()

async def echo(reader, writer):
    writer.write(await reader.read())
    await writer.drain()
    writer.close()
async def exchange():
    async with await asyncio.start_server(echo, "127.0.0.1", 0) as server:
        reader, writer = await asyncio.open_connection(*server.sockets[0].getsockname())
        writer.write(content)
        writer.write_eof()
        assert await reader.read() == content
        writer.close()
asyncio.run(exchange())

child = subprocess.Popen([sys.executable, "-uc", '''
import asyncio
async def main():
    server = await asyncio.start_server(lambda _, out: (out.write(b"child"), out.close()), "127.0.0.1")
    print(server.sockets[0].getsockname()[1])
    await server.serve_forever()
asyncio.run(main())'''], stdout=subprocess.PIPE)
address = "127.0.0.1", int(child.stdout.readline())
assert socket.create_connection(address).makefile().read() == "child"
child.kill()
child.wait()
assert error_of(socket.create_connection, address) == "ECONNREFUSED"

# A signal whose handler returns disturbs no blocked call.
def after_ticks(action, *arguments):
    ticks = []
    signal.signal(signal.SIGALRM, lambda *_: ticks.append(1))
    def act():
        while len(ticks) < 2:
            time.sleep(0.005)
        action(*arguments)
    in_thread(act)
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.01, 0.01)
(one, other), (server, address) = socket.socketpair(), listener()
after_ticks(socket.create_connection, address)
server.accept()
after_ticks(other.makefile("rb").read, len(content))
one.sendall(content)
for timeout in (None, 60):
    one.settimeout(timeout)
    after_ticks(other.send, b"x")
    assert one.recv(1) == b"x"
after_ticks(other.send, b"x")
assert select.select([one], [], [], 60)[0] == [one]
signal.setitimer(signal.ITIMER_REAL, 0)
"""


@pytest.fixture
async def node(shared_node, node_class):
    async with shared_node(node_class) as running:
        yield running


@pytest.fixture
async def host_port():
    async def serve(reader, writer):
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.0 200 OK\r\nContent-Length: 4\r\n\r\nhost")
        writer.close()

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        yield server.sockets[0].getsockname()[1]


async def value_of(runner, source, **options):
    result = await runner.run(PRELUDE + source, **options)
    assert result.ok, result.stderr
    return result.value


@pytest.mark.slow
def test_expectations_hold_on_linux():
    subprocess.run([sys.executable, "-c", PRELUDE + LIKE_LINUX], check=True, timeout=120)


@pytest.mark.slow
@isolations
async def test_loopback_behaves_as_on_linux(node, isolation):
    await value_of(node, LIKE_LINUX, isolation=isolation)


@pytest.mark.slow
@needs_shell
@isolations
async def test_command_reaches_a_server_that_another_command_started(node, isolation):
    client = """
import socket, time, urllib.request
while socket.socket().connect_ex(("localhost", 8000)):
    time.sleep(0.02)
print(urllib.request.urlopen("http://localhost:8000/page").read())"""
    async with node.interpreter(
        files={"page": "served", "client.py": client}, isolation=isolation
    ) as session:
        await session.commands.run("python -m http.server 8000 > /dev/null 2>&1 &")
        assert (await session.commands.run("python client.py", timeout=300)).stdout == "b'served'\n"


@pytest.mark.guarantee("own-loopback")
@ON_BOTH_NODES
async def test_listener_is_reachable_only_from_its_own_sandbox(node, host_port):
    async with node.interpreter(values={"port": host_port}) as first:
        assert await value_of(first, "error_of(socket.create_connection, ('127.0.0.1', port))") == "EACCES"
        await value_of(first, "server, _ = listener('0.0.0.0', port)")  # the host's port is not in the way
        other = await value_of(
            node, f"listener(); error_of(socket.create_connection, ('127.0.0.1', {host_port}))"
        )
        assert other == "ECONNREFUSED"
        assert await value_of(first, "select.select([server], [], [], 0)[0]") == []
        assert await value_of(first, "error_of(listener, '192.0.2.1')") == "EADDRNOTAVAIL"


@pytest.mark.search
async def test_choosing_a_port_leaves_the_hosts_random_generator_alone(node):
    async with node.interpreter() as python:
        before = random.getstate()
        assert await value_of(python, "listener()[1][1]") > 0
        assert random.getstate() == before


@pytest.mark.guarantee("own-loopback")
@pytest.mark.slow
@isolations
@pytest.mark.parametrize(("grant", "host"), [("tcp", "localhost"), ("http", "127.0.0.1")])
async def test_grant_for_the_hosts_loopback_keeps_its_meaning(node, host_port, grant, host, isolation):
    source = f"""
import urllib.request
server, address = listener("localhost")
socket.create_connection(("localhost", address[1])).send(b"own")
own = server.accept()[0].recv(3)
server.close()
refusals = [error_of(socket.create_connection, (name, address[1])) for name in ("localhost", "127.0.0.1")]
[own, urllib.request.urlopen("http://{host}:{host_port}").read(), *refusals]"""
    found = await value_of(node, source, isolation=isolation, **{grant: f"{host}:{host_port}"})
    assert found == [b"own", b"host", "ECONNREFUSED", "ECONNREFUSED"]


async def test_closed_port_is_refused_under_a_leashed_http_grant(node, host_port):
    source = f"""
listener()
[error_of(socket.create_connection, ("127.0.0.1", port)) for port in (1, 2, {host_port})]"""
    calls = []
    http = leash(Http(f"127.0.0.1:{host_port}"), only=["GET"], record=calls.append)
    assert await value_of(node, source, http=http) == ["ECONNREFUSED", "ECONNREFUSED", None]
    assert not calls


@pytest.mark.guarantee("own-loopback")
@ON_BOTH_NODES
async def test_unread_bytes_count_towards_the_memory_limit_until_they_are_discarded(node):
    source = """
def fill():
    held, chunk = [], bytes(60_000)
    def add():
        while True:
            held.append(pair := socket.socketpair())
            for _ in range(4):
                pair[0].sendall(chunk)
    problem, count = error_of(add), len(held)
    for pair in held:
        pair[0].close(), pair[1].close()
    return problem, count
[*fill(), *fill()]"""
    first, count, second, again = await value_of(node, source, limits=Limits(memory="64MiB"))
    assert {first, second} <= {"ENOBUFS", "ENOMEM"}
    assert 10 < count < (64 << 20) / 240_000
    assert again >= count - 5


@pytest.mark.slow
@isolations
async def test_saved_session_keeps_its_listeners_and_loses_its_connections(node, isolation):
    async with node.interpreter(isolation=isolation) as python:
        source = """
server, address = listener()
one, other = socket.socketpair()
web = await asyncio.start_server(lambda _, writer: writer.write(b"web"), "::1", 8000)"""
        await value_of(python, source)
        [fork] = await python.fork()
        source = """
socket.create_connection(address).send(b"new")
reader, writer = await asyncio.open_connection("::1", 8000)
[server.accept()[0].recv(3), await reader.read(3), error_of(one.send, b"x")]"""
        async with fork:
            lost = "this connection did not survive saving the session: connect again"
            assert await value_of(fork, source) == [b"new", b"web", lost]
        assert await value_of(python, source) == [b"new", b"web", None]
