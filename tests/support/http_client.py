"""An HTTP client that sends exactly what a test specifies, and parses responses with h11."""

import asyncio
import ssl
from dataclasses import dataclass

import h11
from wsproto import WSConnection
from wsproto.connection import ConnectionType
from wsproto.events import Request

__all__ = ["Client", "Response", "Socket", "get"]


@dataclass
class Response:
    status: int
    headers: dict[str, str]
    body: bytes


class Client:
    """One connection to a URL's host and port."""

    def __init__(self, url: str, tls: ssl.SSLContext | None = None) -> None:
        host, _, port = url.rpartition("/")[2].rpartition(":")
        self._where = host, int(port)
        self.name = f"{host}:{port}"
        self._tls = tls

    async def __aenter__(self):
        self.reader, self.writer = await asyncio.open_connection(*self._where, ssl=self._tls)
        self._parser = h11.Connection(h11.CLIENT)
        return self

    async def __aexit__(self, *error):
        self.writer.transport.abort()  # close() would wait for data that the server never reads
        await asyncio.sleep(0)

    async def ask(self, target: str, *, method: str = "GET", body: bytes = b"", headers=()) -> Response:
        """Send a complete request, and return its response."""
        await self.send(target, method=method, body=body, headers=headers)
        return await self.answer()

    async def send(self, target: str, *, method: str = "GET", body: bytes = b"", headers=()) -> None:
        if self._parser.our_state is h11.DONE:
            self._parser.start_next_cycle()
        headers = [("host", self.name), *headers]
        if body:
            headers.append(("content-length", str(len(body))))
        request = h11.Request(method=method, target=target, headers=headers)
        self.writer.write(self._parser.send(request))
        for at in range(0, len(body), 1 << 16):
            self.writer.write(self._parser.send(h11.Data(body[at : at + (1 << 16)])))
            await self.writer.drain()
        self.writer.write(self._parser.send(h11.EndOfMessage()))

    async def answer(self) -> Response:
        head, body = None, bytearray()
        while True:
            event = self._parser.next_event()
            if event is h11.NEED_DATA:
                content = await self.reader.read(1 << 16)
                if not content and self._parser.their_state is not h11.SEND_BODY:
                    raise ConnectionResetError("the server has closed the connection")
                self._parser.receive_data(content)
            elif isinstance(event, h11.Response):
                head = event
            elif isinstance(event, h11.Data):
                body += event.data
            elif isinstance(event, h11.EndOfMessage):
                assert head is not None
                headers = {name.decode(): value.decode() for name, value in head.headers}
                return Response(head.status_code, headers, bytes(body))


async def get(url: str, target: str = "/", **how) -> Response:
    """Send one request on a new connection."""
    async with Client(url) as client:
        return await client.ask(target, **how)


class Socket:
    """A client's WebSocket."""

    def __init__(self, url, target="/echo", **how):
        self._client = Client(url)
        self._protocol = WSConnection(ConnectionType.CLIENT)
        self._opening = Request(host=self._client.name, target=target, **how)

    async def __aenter__(self):
        await self._client.__aenter__()
        self.send(self._opening)
        return self

    async def __aexit__(self, *error):
        await self._client.__aexit__(*error)

    def send(self, event):
        self._client.writer.write(self._protocol.send(event))

    async def next(self):
        while True:
            for event in self._protocol.events():
                return event
            self._protocol.receive_data(await self._client.reader.read(65536) or None)
