"""Baselines for a node's services: Redis, NATS, and a plain HTTP client.

A bare round trip over the same kind of connection gives the lower bound.
"""

import asyncio
import contextlib
import importlib.util
import shutil
import socket
import sys
from pathlib import Path

import httpcore

from peer_tools import report_skipped
from wetware.cluster.keys.identity import PeerId
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.tls import Tls
from wetware.cluster.net.tls_transport import TlsTransport

REDIS = shutil.which("redis-server")
NATS = shutil.which("nats-server")
PROGRAMS = Path(__file__).parent / "programs"
ECHO, WEB = PROGRAMS / "echo.py", PROGRAMS / "web.py"


class Redis:
    """A Redis client that uses redis-py."""

    def __init__(self, **where):
        from redis.asyncio import Redis as Client

        self.client = Client(**where)

    async def ask(self, *words):
        await self.client.execute_command(*words)

    async def close(self):
        await self.client.aclose()


class Nats:
    """A NATS client that uses nats-py."""

    def __init__(self, connection):
        self.connection = connection

    @classmethod
    async def at(cls, port, subject):
        """Open a connection that replies to requests on `subject`."""
        import nats as library

        connection = await library.connect(f"nats://127.0.0.1:{port}")

        async def answer(message):
            await message.respond(message.data)

        await connection.subscribe(subject, cb=answer)
        await connection.flush()
        return cls(connection)

    async def ask(self, content):
        """Send a request to the other client, and wait for its reply."""
        return (await self.connection.request("other", content)).data

    async def close(self):
        await self.connection.close()


@contextlib.asynccontextmanager
async def served(library, command):
    """Start a server and provide its port, or None if it or its client library is not installed.

    Args:
        library: the client library's module.
        command: returns the server's command line for a port.
    """
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        port = free.getsockname()[1]
    words = command(str(port))
    if words[0] is None or importlib.util.find_spec(library) is None:
        report_skipped(library, "its server or its client library is not installed")
        yield None
        return
    quiet = asyncio.subprocess.DEVNULL
    server = await asyncio.create_subprocess_exec(*words, stdout=quiet, stderr=quiet)
    try:
        while True:
            with contextlib.suppress(ConnectionRefusedError):  # it is not listening yet
                _, writer = await asyncio.open_connection("127.0.0.1", port)
                writer.close()
                break
            await asyncio.sleep(0.01)
        yield port
    finally:
        server.terminate()
        await server.wait()


@contextlib.asynccontextmanager
async def redis(folder):
    """Provide clients for a Redis server without persistence."""
    path = f"{folder}/redis.sock"
    words = ("--bind", "127.0.0.1", "--unixsocket", path, "--save", "", "--dir", folder)
    async with served("redis", lambda port: (REDIS, "--port", port, *words)) as port:
        if port is None:
            yield {}
            return
        clients = {
            "redis-py": Redis(host="127.0.0.1", port=port),
            "redis-py, Unix socket": Redis(unix_socket_path=path),
        }
        yield clients
        for client in clients.values():
            await client.close()


@contextlib.asynccontextmanager
async def nats():
    """Provide clients that send requests to another client through a NATS server."""
    async with served("nats", lambda port: (NATS, "-a", "127.0.0.1", "-p", port)) as port:
        if port is None:
            yield {}
            return
        clients = [await Nats.at(port, name) for name in ("nobody", "other")]
        yield {"nats-py": clients[0]}
        for client in clients:
            await client.close()


@contextlib.asynccontextmanager
async def echo():
    """Provide a 100-byte round trip to another process, over the same TLS as nodes use."""
    key, loop = ephemeral_key(), asyncio.get_running_loop()
    server = await asyncio.create_subprocess_exec(
        sys.executable, ECHO, str(key.peer), stdout=asyncio.subprocess.PIPE
    )
    try:
        port, peer = (await server.stdout.readline()).split()
        raw, _ = await loop.create_connection(asyncio.BufferedProtocol, "127.0.0.1", int(port))
        expected = PeerId.parse(peer.decode())
        transport = TlsTransport(raw, Tls(key).context(expected, server=False), server=False)
        await transport.handshake(lambda step, _: asyncio.to_thread(step), 1 << 16)
        transport.set_protocol(heard := DataSignal())

        async def ask(_):
            heard.answer = loop.create_future()
            transport.write(bytes(100))
            await heard.answer

        yield ask
        transport.abort()
    finally:
        server.terminate()
        await server.communicate()


class DataSignal(asyncio.BufferedProtocol):
    """Signals that data has arrived."""

    def __init__(self):
        self.answer = None
        self.buffer = bytearray(1 << 16)

    def get_buffer(self, sizehint):
        return memoryview(self.buffer)

    def buffer_updated(self, nbytes):
        self.answer.set_result(None)


@contextlib.asynccontextmanager
async def web():
    """Start a web server subprocess, and provide its port and a plain client's `get`."""
    server = await asyncio.create_subprocess_exec(sys.executable, WEB, stdout=asyncio.subprocess.PIPE)
    try:
        port = int(await server.stdout.readline())
        async with httpcore.AsyncConnectionPool(max_connections=16) as pool:

            async def get(_):
                answer = await pool.request("GET", f"http://127.0.0.1:{port}/")
                assert len(answer.content) == 100

            yield port, get
    finally:
        server.terminate()
        await server.communicate()
