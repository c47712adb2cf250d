"""A pytest plugin that substitutes our HTTP client connection for httpcore's, in httpcore's own tests."""

import contextlib
import types

import httpcore

from wetware.errors import BrokenError, LocalError, RemoteError
from wetware.services.http.connection import Connection
from wetware.services.http.core.requests import Request, outgoing_headers, request_head
from wetware.services.http.core.urls import parse_url


class Transport:
    """Accepts written bytes, which is all that httpcore's mock streams do."""

    def write(self, content):
        pass

    def get_extra_info(self, _name):
        return None

    pause_reading = resume_reading = abort = lambda self: None


class HttpConnection:
    """Our connection, with the methods of httpcore's."""

    def __init__(self, origin, stream, keepalive_expiry=None):
        self._origin = origin
        self._stream = stream
        self._busy = False
        self._ours = Connection("example.com")
        self._ours.connection_made(Transport())

    async def __aenter__(self):
        return self

    async def __aexit__(self, *_error):
        self._ours.abort()

    async def request(self, method, url, headers=None):
        async with self.stream(method, url, headers) as response:
            await response.aread()
            return response

    @contextlib.asynccontextmanager
    async def stream(self, method, url, headers=None):
        if self._busy:
            raise httpcore.ConnectionNotAvailable
        asked = Request(method, parse_url(url), tuple((headers or {}).items()))
        if asked.url.host != self._origin.host.decode():
            raise RuntimeError("another origin")
        self._busy = True
        try:
            self._ours.send(request_head(asked, outgoing_headers(asked, ())[0]), has_body=method != "HEAD")
            while not self._ours.response.status and self._ours.is_open:
                await self._feed()
            head = await self._ours.read_response_head()
            response = types.SimpleNamespace(status=head.status, content=b"", extensions={})

            async def aread():
                while not head.complete and self._ours.is_open:
                    await self._feed()
                while piece := await self._ours.read():
                    response.content += piece

            response.aread = aread
            yield response
        except (RemoteError, BrokenError) as error:
            raise httpcore.RemoteProtocolError(str(error)) from None
        except LocalError as error:
            self._ours.abort()
            raise httpcore.LocalProtocolError(str(error)) from None
        finally:
            self._busy = False
            if not self._ours.is_reusable:
                self._ours.abort()

    async def _feed(self):
        if content := await self._stream.read(65_536):
            self._ours.data_received(content)
        else:
            self._ours.eof_received()
            self._ours.connection_lost(None)

    def is_idle(self):
        return self._ours.is_reusable

    is_available = is_idle

    def is_closed(self):
        return not self._ours.is_open

    def has_expired(self):
        return False

    def __repr__(self):
        state = "IDLE" if self.is_idle() else "CLOSED"
        return f"<AsyncHTTP11Connection ['{self._origin}', {state}, Request Count: {self._ours.used}]>"


httpcore.AsyncHTTP11Connection = HttpConnection
