"""The socket transport sends its protocol the same events as asyncio's own transport."""

import asyncio
import gc
import os
import socket

import pytest

from wetware.capnp.rpc.socket_transport import SocketTransport, from_asyncio_transport


class Told(asyncio.BufferedProtocol):
    """Records the events from a transport.

    Args:
        stays: whether it keeps the connection open after the peer's EOF.
        fails: whether it raises on received data.
    """

    def __init__(self, *, stays=False, fails=False):
        self.events = []
        self.heard = bytearray()
        self.lost = asyncio.get_running_loop().create_future()
        self.ended = asyncio.Event()
        self.went_on = asyncio.Event()
        self._stays, self._fails = stays, fails
        self._room = memoryview(bytearray(1000))

    def connection_made(self, transport):
        pass

    def get_buffer(self, sizehint):
        return self._room

    def buffer_updated(self, nbytes):
        if self._fails:
            raise ZeroDivisionError
        self.heard += self._room[:nbytes]

    def eof_received(self):
        self.events.append("end")
        self.ended.set()
        return self._stays

    def pause_writing(self):
        self.events.append("pause")

    def resume_writing(self):
        self.events.append("go on")
        self.went_on.set()

    def connection_lost(self, error):
        self.events.append(type(error).__name__)
        self.lost.set_result(None)


async def asyncios(sock, told):
    transport, _ = await asyncio.get_running_loop().create_connection(lambda: told, sock=sock)
    return transport


async def ours(sock, told):
    transport = SocketTransport(sock)
    transport.set_protocol(told)
    transport.resume_reading()
    return transport


async def taken(sock, told):
    transport = from_asyncio_transport(await asyncios(sock, asyncio.BufferedProtocol()))
    assert isinstance(transport, SocketTransport)
    transport.set_protocol(told)
    transport.resume_reading()
    return transport


@pytest.fixture(params=[asyncios, ours, taken])
async def met(request):
    """Provide a factory for a transport and the socket at its other end."""
    loop, others = asyncio.get_running_loop(), []
    complaints = []
    loop.set_exception_handler(lambda _, context: complaints.append(context["exception"]))

    async def meet(**options):
        mine, other = socket.socketpair()
        other.setblocking(False)
        others.append(other)
        told = Told(**options)
        return await request.param(mine, told), told, other

    meet.complaints = complaints
    yield meet
    for other in others:
        other.close()


async def read(other, size):
    loop, heard = asyncio.get_running_loop(), bytearray()
    while len(heard) < size and (part := await loop.sock_recv(other, 1 << 20)):
        heard += part
    return bytes(heard)


async def test_data_flows_both_ways_until_the_peer_closes(met):
    transport, told, other = await met()
    other.send(b"hello")
    transport.write(b"hello ")
    transport.write(memoryview(b"yourself"))
    assert await read(other, 14) == b"hello yourself"
    other.close()
    await told.lost
    assert (told.heard, told.events) == (b"hello", ["end", "NoneType"])
    assert transport.is_closing()


async def test_write_after_peer_eof_is_delivered(met):
    transport, told, other = await met(stays=True)
    other.send(b"that is all")
    other.shutdown(socket.SHUT_WR)
    await told.ended.wait()
    transport.write(b"and this")
    transport.write_eof()
    assert await read(other, 100) == b"and this"
    transport.close()
    await told.lost
    assert told.events == ["end", "NoneType"]


@pytest.mark.parametrize("end", ["write_eof", "close", "abort"])
async def test_buffered_writes_are_flushed_on_close_and_dropped_on_abort(met, end):
    """Data that the kernel does not accept is buffered in order."""
    transport, told, other = await met()
    transport.set_write_buffer_limits(high=1000, low=10)
    content = os.urandom(1 << 20)
    buffer = bytearray(content)
    transport.write(buffer)
    if isinstance(transport, SocketTransport):
        # the caller may reuse it; asyncio's transports hold it
        buffer[:] = bytes(len(buffer))
    transport.write(b"the end")
    waited = transport.get_write_buffer_size()
    assert 0 < waited < len(content)
    getattr(transport, end)()
    heard = await read(other, len(content) + 8)
    if end == "abort":
        assert heard == content[: len(content) + 7 - waited]
        assert told.events == ["pause", "NoneType"]
        return
    assert heard == content + b"the end"
    assert transport.get_write_buffer_size() == 0
    other.close()
    await told.lost
    expected = ["pause", "go on", "end", "NoneType"] if end == "write_eof" else ["pause", "go on", "NoneType"]
    assert told.events == expected


async def test_writing_to_a_closed_peer_reports_the_connection_as_lost(met):
    """The written data is lost, and then the protocol is notified."""
    transport, told, other = await met()
    transport.pause_reading()
    other.close()
    transport.write(b"hello?")
    await told.lost
    assert told.events == ["BrokenPipeError"]
    transport.write(b"hello?")
    transport.close()
    transport.abort()


async def test_no_data_is_delivered_while_reading_is_paused(met):
    transport, told, other = await met()
    transport.pause_reading()
    assert not transport.is_reading()
    other.send(b"later")
    transport.write(b"now")
    assert await read(other, 3) == b"now"
    assert not told.heard
    transport.resume_reading()
    other.close()
    await told.lost
    assert told.heard == b"later"


async def test_exception_in_the_protocol_closes_the_connection_and_is_reported_to_the_event_loop(met):
    _, told, other = await met(fails=True)
    other.send(b"anything")
    await told.lost
    assert told.events == ["ZeroDivisionError"]
    assert [type(error) for error in met.complaints] == [ZeroDivisionError]


async def test_data_handed_over_from_another_protocol_is_delivered_first():
    mine, other = socket.socketpair()
    with other:
        transport = await ours(mine, Told())
        transport.defer_to_next_protocol(b"x" * 3000)
        other.send(b"y")
        told = Told()
        transport.set_protocol(told)
        transport.resume_reading()  # has no effect
        other.shutdown(socket.SHUT_WR)
        await told.lost
        assert told.heard == b"x" * 3000 + b"y"


@pytest.mark.slow
async def test_abort_closes_the_descriptor_without_resource_warnings(met):
    """Neither this transport nor the socket's previous one may cause a ResourceWarning."""
    transport, told, _ = await met()
    descriptor = transport.get_extra_info("socket").fileno()
    transport.abort()
    await told.lost
    await asyncio.sleep(0)
    with pytest.raises(OSError, match="Bad file descriptor"):
        os.fstat(descriptor)
    del transport
    gc.collect()
