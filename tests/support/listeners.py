"""A node's listener on loopback, and helpers that connect to it."""

import asyncio
import contextlib
import socket

from wetware.cluster.keys.cluster_key import ClusterKey, KeyRing
from wetware.cluster.keys.identity import NodeKey
from wetware.cluster.net.addresses import Address
from wetware.cluster.net.listener import Listener
from wetware.cluster.net.tls import Tls

WAIT_SECONDS = 60.0
RING = KeyRing([ClusterKey(b"k" * 32)])
OTHER_RING = KeyRing([ClusterKey(b"o" * 32)])


def key(number):
    return NodeKey(bytes([number]) * 32)


class RecordingProtocol(asyncio.BufferedProtocol):
    """Records what a connection receives.

    Attributes:
        heard: the received bytes.
        ended: whether the peer has sent EOF.
        lost: why the connection was lost.
    """

    def __init__(self):
        self.heard = bytearray()
        self.ended = False
        self.lost = None
        self._room = memoryview(bytearray(1000))

    def get_buffer(self, sizehint):
        return self._room

    def buffer_updated(self, nbytes):
        self.heard += self._room[:nbytes]

    def eof_received(self):
        self.ended = True

    def connection_lost(self, error):
        self.lost = error


@contextlib.asynccontextmanager
async def start_listener(number=1, *, ring=RING, ns="ww", **options):
    """Start a listener with key `number`. Yield it, its address, and a queue of accepted connections."""
    came = asyncio.Queue()
    listener = Listener(Tls(key(number)), 77, ring, ns, came.put_nowait, **options)
    sock = socket.socket()
    sock.bind(("127.0.0.1", 0))
    address = Address(*sock.getsockname())
    await listener.open(sock)
    try:
        yield listener, address, came
    finally:
        await listener.close()


async def came_in(queue):
    async with asyncio.timeout(WAIT_SECONDS):
        return await queue.get()


@contextlib.asynccontextmanager
async def open_raw_connection(address):
    """Open an unauthenticated connection."""
    reader, writer = await asyncio.open_connection(address.host, address.port)
    try:
        yield reader, writer
    finally:
        writer.close()
        with contextlib.suppress(OSError):
            await writer.wait_closed()


async def read_until_closed(reader):
    """Read until the connection is closed or reset."""
    content = b""
    async with asyncio.timeout(WAIT_SECONDS):
        with contextlib.suppress(OSError):
            while piece := await reader.read(65536):
                content += piece
    return content
