"""A pytest plugin that substitutes our server for uvicorn's `httptools` protocol, in uvicorn's own tests.

It joins both ends in one interpreter: the node's connection, and the guest side of a serving program.
"""

import asyncio
from collections import Counter, deque

from uvicorn.protocols.http import httptools_impl

from wetware.base.guest_protocol.request_records import REQUEST, WEBSOCKET_OPEN
from wetware.guest.serving import server
from wetware.guest.serving.stream import RequestStream
from wetware.serving.connection import HttpConnection
from wetware.serving.settings import Serve
from wetware.serving.worker import Worker


class Program(server._Server):
    """A serving program whose requests the test starts."""

    def __init__(self, application, state, begin):
        super().__init__(application)
        self._state = state
        self._end = asyncio.get_running_loop().create_future()
        self._begin_work = begin
        self._stream = self.stream = RequestStream(
            {REQUEST: self._on_http_request, WEBSOCKET_OPEN: self._on_websocket_request}, lambda: None
        )

    def _start_exchange_task(self, number, exchange, work):
        self._stream.exchanges[number] = exchange
        self._begin_work(work)


class Records(deque):
    """The program's output records, which are sent in the next loop iteration."""

    def __init__(self, leave):
        super().__init__()
        self._leave = leave

    def append(self, record):
        super().append(record)
        asyncio.get_running_loop().call_soon(self._leave)


class Transport:
    """Adapts the transport of uvicorn's tests, adding the methods that our connection needs."""

    def __init__(self, given):
        self._given = given

    def __getattr__(self, name):
        return getattr(self._given, name)

    def get_write_buffer_size(self):
        return 0

    def can_write_eof(self):
        return True

    def abort(self):
        if not self._given.is_closing():
            self._given.close()

    close = write_eof = abort


class Protocol(asyncio.Protocol):
    """Our server as a uvicorn protocol. It also acts as the site, the channel, and the tests' loop."""

    scheme = "http"
    draining = False
    route = None
    is_component = False
    date = b""
    now = 0.0
    unread_byte_count = 0

    def __init__(self, config, server_state, app_state, _loop=None):
        if not config.loaded:
            config.load()
        self.settings = Serve("127.0.0.1:0", idle=config.timeout_keep_alive)
        self.errors = None
        self.responses = Counter()
        self.loop = self
        self._is_scripted = _loop is not None
        self._server_state = server_state
        self._works = deque()
        self._program = Program(config.loaded_app, app_state, self._begun)
        self._program.stream.out = Records(self._leave)
        self._worker = Worker(self, lambda: None, self)
        self._connection = HttpConnection(self)
        self.data_received = self._connection.data_received
        self.eof_received = self._connection.eof_received
        self.pause_writing = self._connection.pause_writing
        self.resume_writing = self._connection.resume_writing

    def connection_made(self, transport):
        self.transport = transport
        self._server_state.connections.add(self)
        self._connection.connection_made(Transport(transport) if self._is_scripted else transport)

    def connection_lost(self, error):
        self._server_state.connections.discard(self)
        self._connection.connection_lost(error)

    def shutdown(self):
        self.draining = True
        self._connection.drain(idle=True)

    # --- the loop of uvicorn's tests
    def _begun(self, work):
        if self._is_scripted:
            self._works.append(work)
        else:
            task = asyncio.ensure_future(work)
            self._server_state.tasks.add(task)  # uvicorn awaits these at shutdown
            task.add_done_callback(self._server_state.tasks.discard)

    async def run_one(self):
        await self._works.popleft()
        self._leave()

    def run_later(self, with_delay):
        self.now += with_delay
        self._connection.check_deadlines(self.now)

    # --- the channel
    def receive(self, arrived, _ended):
        self._arrived = arrived

    def feed(self, content):
        self._program.stream.feed(content)

    def _leave(self):
        out = self._program.stream.out
        content = b"".join(out)
        out.clear()
        if content:
            self._arrived(content)

    # --- the site
    def on_client_connected(self, _connection):
        pass

    def on_response_done(self, _worker, *, timed_out=False):
        pass

    on_client_disconnected = on_client_connected
    on_worker_free = on_worker_started = on_worker_lost = on_client_connected

    def dispatch(self, asked):
        self._worker.send_requests([asked])


httptools_impl.HttpToolsProtocol = Protocol
