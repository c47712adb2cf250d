"""The relay from a local address to a program, and its responses when the program is lost."""

import asyncio

import pytest

from wetware.cluster.net.addresses import Address
from wetware.errors import BrokenError
from wetware.pool import relay
from wetware.pool.relay import Relay

REQUEST = b"GET / HTTP/1.1\r\nhost: x\r\n\r\n"


class Program:
    """Sends scripted responses in order, then loses the connection. If it `dies`, it does so immediately."""

    def __init__(self, *answers, dies=False):
        self.dies = dies
        self.answers, self.asked, self.closed = list(answers), asyncio.Queue(), False

    async def read(self):
        if (self.answers or not self.dies) and await self.asked.get() is None:
            return b""
        if not self.answers:
            raise BrokenError("the node died")
        return self.answers.pop(0)

    async def write(self, content):
        self.asked.put_nowait(content)

    async def write_eof(self):
        self.asked.put_nowait(None)

    def close(self):
        self.closed = True


async def talk(program, *requests, http=True):
    """Return what a client reads after each request, or None if the connection is reset."""

    async def connect():
        return program

    passing, read = Relay(connect, http=http), []
    reader, writer = await asyncio.open_connection("127.0.0.1", await passing.listen(Address("127.0.0.1", 0)))
    try:
        for request in requests:
            writer.write(request)
            read.append(await reader.read(1000))
    except ConnectionResetError:
        read.append(None)
    writer.close()
    await passing.close()
    assert program.closed
    return read


async def test_request_gets_502_if_the_backend_is_lost_before_responding():
    [told] = await talk(Program(), REQUEST)
    assert told.startswith(b"HTTP/1.1 502 Bad Gateway\r\n")
    assert told.endswith(b"which may have been processed: the node died\n")
    answers = await talk(Program(b"HTTP/1.1 200 OK\r\n\r\n"), REQUEST, REQUEST)
    assert (answers[0][:15], answers[1][:12]) == (b"HTTP/1.1 200 OK", b"HTTP/1.1 502")
    for switched in (True, False):  # non-HTTP traffic gets no error response from the relay
        first = b"HTTP/1.1 101 Switching Protocols\r\n\r\n" if switched else b"\x16\x03"
        assert await talk(Program(first), REQUEST, b"\x81", http=switched) == [first, None]


async def test_client_connection_is_reset_if_the_backend_dies_in_the_middle_of_a_response():
    program = Program(b"HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nhalf", dies=True)
    assert (await talk(program, REQUEST, b""))[-1] is None  # a reset, not a clean EOF


async def test_request_gets_503_if_no_backend_is_available(monkeypatch):
    monkeypatch.setattr(relay, "CONNECT_TIMEOUT_SECONDS", 0.01)

    async def never():
        await asyncio.Event().wait()

    passing = Relay(never, http=True)
    reader, writer = await asyncio.open_connection("127.0.0.1", await passing.listen(Address("127.0.0.1", 0)))
    writer.write(REQUEST)
    assert (await reader.read()).startswith(b"HTTP/1.1 503 Service Unavailable\r\n")
    writer.close()
    await passing.close()


async def test_client_disconnect_closes_the_backend_connection():
    """The program is notified even though it has sent no response."""
    program = Program(b"HTTP/1.1 200 OK\r\n\r\n")

    async def connect():
        return program

    passing = Relay(connect, http=True)
    _, writer = await asyncio.open_connection("127.0.0.1", await passing.listen(Address("127.0.0.1", 0)))
    writer.write(REQUEST)
    writer.transport.abort()
    async with asyncio.timeout(60):
        while not program.closed:  # noqa: ASYNC110 - nobody tells
            await asyncio.sleep(0.01)
    await passing.close()


@pytest.mark.parametrize("count", [3])
async def test_connections_over_the_limit_get_503(monkeypatch, count):
    monkeypatch.setattr(relay, "MAX_CONNECTIONS", count)
    program = Program()

    async def connect():
        return program

    passing = Relay(connect, http=True)
    port = await passing.listen(Address("127.0.0.1", 0))
    opened = [await asyncio.open_connection("127.0.0.1", port) for _ in range(count + 1)]
    assert b"503" in await opened[count][0].read()
    for _, writer in opened:
        writer.close()
    await passing.close()
