"""A site: an address with its sockets, its clients' connections, and the processes that answer them.

Rules that hold here:

1. A site has `Serve.processes` processes. One that traps, ends or loops is replaced, and its requests get a
   502 or 504. A process that fails before it has had a request is replaced after a growing pause; where none
   has ever started, the site ends with the process's exit code.
2. With `Serve.fresh`, a process answers one request and is ended.
3. A clock ticks once a second; times are compared with it, and no request has a timer of its own.
4. `drain` lets the requests under way be answered, for a while. A client that has connected may have sent
   one that has not come yet: its connection stays for `LINGER` seconds (test_a_request_on_its_way).
"""

from __future__ import annotations

import asyncio
import contextlib
import email.utils
import logging
import time
from typing import TYPE_CHECKING, Any, Final, Protocol, cast

from wetware.base.backoff import exponential
from wetware.errors import ClosedError, WetwareError
from wetware.serving.connection import DROPPING_SECONDS, HEAD_SECONDS, HttpConnection
from wetware.serving.core.dispatcher import Dispatcher
from wetware.serving.settings import GRACE
from wetware.serving.worker import Worker
from wetware.wasm.streams.channel import Channel

if TYPE_CHECKING:
    import socket
    import ssl
    from collections.abc import Callable

    from wetware.process.reasons import ExitReason
    from wetware.serving.request import Asked
    from wetware.serving.settings import Serve

__all__ = ["Running", "Site", "url_of"]

log: Final = logging.getLogger("wetware.services")

TICK: Final = 1.0
LINGER: Final = 1.0
FIRST_WAIT: Final = 0.1
LONGEST_WAIT: Final = 30.0
BACKLOG: Final = 1024
START_SECONDS: Final = 120.0
"""Seconds within which a process has to start its application."""


class Running(Protocol):
    """The methods of a process that a site calls."""

    def kill(self) -> object:
        """End the process."""

    async def monitor(self) -> ExitReason:
        """Wait until the process has ended; returns the exit reason."""


def url_of(settings: Serve, sockets: list[socket.socket]) -> str:
    """The URL of a site."""
    host, port = sockets[0].getsockname()[:2]
    return f"{settings.scheme}://{f'[{host}]' if ':' in host else host}:{port}"


def _over(_channel: Channel) -> Running:
    raise ClosedError("cannot start a process: this site is closed")


class Site:
    """A program that serves at an address.

    Args:
        settings: the settings with which the program is served.
        sockets: the sockets that listen at the address.
        tls: the TLS context for `https`; None for `http`.
        launch: starts a process that reads its requests from a channel.

    Attributes:
        now: seconds since the site began, as of the last tick.
        date: a header line with the time.
        draining: whether the site refuses new requests.
        connections: the clients' connections.
        workers: the workers, with their processes.
        relayed: the connections that the node has made to the site for others, which may not have read all.
        over: set to the exit code for the program as a whole, once the site was drained or no process could
            start.
    """

    def __init__(
        self,
        settings: Serve,
        sockets: list[socket.socket],
        tls: ssl.SSLContext | None,
        launch: Callable[[Channel], Running],
    ) -> None:
        self.settings = settings
        self.scheme = settings.scheme
        self.now = 0.0
        self.date = b""
        self.draining = False
        self.responses = [0] * 6  # by the first digit of the status
        self.over: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self._sockets = sockets
        self._tls = tls
        self._launch = launch
        self._dispatcher: Dispatcher[Worker, Asked] = Dispatcher(once=settings.fresh)
        self.workers: dict[Worker, Running] = {}
        self.connections: set[HttpConnection] = set()
        self.relayed: set[Any] = set()
        self._tasks: set[asyncio.Task[Any]] = set()
        self._servers: list[asyncio.Server] = []
        self._began = time.monotonic()
        self._timer: asyncio.TimerHandle | None = None
        self._failures = 0  # processes in a row that did not start, or ended before they had a request
        self._has_served = False
        self._idle: asyncio.Event | None = None
        self._ready = asyncio.Event()
        self._ending = asyncio.Event()

    @property
    def address(self) -> str:
        """The URL of the site."""
        return url_of(self.settings, self._sockets)

    @property
    def place(self) -> tuple[str, int]:
        """The host and port at which this machine reaches the site."""
        host, port = self._sockets[0].getsockname()[:2]
        return str(host), int(port)

    @property
    def processes(self) -> list[Running]:
        """The processes that run the program now."""
        return list(self.workers.values())

    # --- life
    async def open(self) -> None:
        """Start the processes, and take connections: they wait until one is ready."""
        self._tick()
        for _ in range(self.settings.processes):
            self._start()
        loop = asyncio.get_running_loop()
        for sock in self._sockets:
            server = await loop.create_server(
                self._connection, sock=sock, backlog=BACKLOG, **self._with_tls()
            )
            self._servers.append(server)

    def _connection(self) -> asyncio.Protocol:
        return cast("asyncio.Protocol", HttpConnection(self))

    def _with_tls(self) -> dict[str, Any]:
        times = {"ssl_handshake_timeout": HEAD_SECONDS, "ssl_shutdown_timeout": DROPPING_SECONDS}
        return {} if self._tls is None else {"ssl": self._tls, **times}

    async def ready(self) -> bool:
        """Wait until a process has started; False if the site ends first."""
        await self._ready.wait()
        return not (self.over.done() or self.draining)

    def _tick(self) -> None:
        self.look(time.monotonic() - self._began)
        self._timer = asyncio.get_running_loop().call_later(TICK, self._tick)

    def look(self, now: float) -> None:
        """Check all deadlines; `now` is the time in seconds since the site began."""
        self.now = now
        self.date = f"date: {email.utils.formatdate(usegmt=True)}\r\n".encode()
        for connection in list(self.connections):
            connection.tick(now)
        for worker in list(self.workers):
            patience = self.settings.answer if worker.ready else START_SECONDS
            if worker.busy and now - worker.since > patience:
                log.warning(
                    "a process of %s has not read requests for %g s; replacing it", self.address, patience
                )
                worker.lose(504, "the application timed out")
                worker.kill()

    async def drain(self, grace: float = GRACE) -> None:
        """Take no more requests, wait until those under way are answered, and end the processes."""
        if self.draining:
            return
        self.draining = True
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(grace):
                await self._stop_listening()
                await self._end_connections()
                self._ending.set()
                for worker in self.workers:
                    worker.stop()
                if self._tasks:
                    await asyncio.wait(self._tasks)
        self._finish(0)

    async def _stop_listening(self) -> None:
        """Close the sockets, after taking the connections that wait there: the system would reset them."""
        loop, waiting = asyncio.get_running_loop(), []
        for sock in self._sockets:
            if sock.fileno() >= 0:
                loop.remove_reader(sock)
        # Turns in which asyncio sets up those that it has taken: a closed server would drop them.
        for _ in range(3):
            await asyncio.sleep(0)
        for sock in self._sockets:
            with contextlib.suppress(OSError):  # there is no further one
                while self._servers:
                    waiting.append(sock.accept()[0])
        for server in self._servers:
            server.close()
        begun = (loop.connect_accepted_socket(self._connection, sock, **self._with_tls()) for sock in waiting)
        await asyncio.gather(*begun, return_exceptions=True)  # a handshake that fails is the client's matter

    async def _end_connections(self) -> None:
        """Wait until all connections have had their answers, and are closed (rule 4)."""
        for linger in (LINGER, None):
            for connection in list(self.connections):
                connection.drain(idle=linger is None)
            if self.connections:
                self._idle = asyncio.Event()
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(linger):
                        await self._idle.wait()
        while self.relayed:  # noqa: ASYNC110 - nobody tells; the node may end next, and cut their answers
            await asyncio.sleep(0.01)

    def _finish(self, code: int) -> None:
        if not self.over.done():
            self.over.set_result(code)
        self._ready.set()

    async def close(self) -> None:
        """End all processes and connections at once."""
        self.draining = True
        self._ending.set()
        self._ready.set()
        if self._timer is not None:
            self._timer.cancel()
        for server in self._servers:
            server.close()
        for sock in self._sockets:
            sock.close()
        for worker, process in list(self.workers.items()):
            worker.lose(502, "the application has exited")
            process.kill()
        for connection in list(self.connections):
            connection.transport.abort()  # the answers of `lose` have left, if the system took them at once
        for task in self._tasks:
            task.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks)
        self._launch = _over  # the old function would keep alive the capabilities that the processes had

    # --- processes
    def _start(self) -> None:
        task = asyncio.get_running_loop().create_task(self._run())
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _run(self) -> None:
        """Keep one process running, for as long as the site lives."""
        while not self._ending.is_set():
            reason = await self._run_once()
            if self._failures and not self._has_served and (reason is not None or not self.workers):
                self._finish(1 if reason is None else reason.exit_status or 1)
                return
            if self._failures:
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(exponential(self._failures - 1, FIRST_WAIT, LONGEST_WAIT)):
                        await self._ending.wait()

    async def _run_once(self) -> ExitReason | None:
        channel = Channel()
        try:
            process = self._launch(channel)
        except WetwareError as error:
            self._failures += 1
            log.warning("cannot start a process for %s: %s", self.address, error)
            return None
        worker = Worker(channel, process.kill, self)
        worker.busy = True  # until it has started
        self.workers[worker] = process
        try:
            reason = await process.monitor()
        finally:
            process.kill()
            self.workers.pop(worker, None)
            self._dispatcher.remove(worker)
            worker.lose(502, "the application has exited")
        if worker.used:
            self._failures = 0
        else:
            self._failures += 1
        if self._has_served and not (self.draining or self.settings.fresh):
            log.warning("a process of %s has ended: %s", self.address, reason)
        return reason

    # --- what workers tell
    def started(self, worker: Worker) -> None:
        """Give a worker its first requests: its application has started."""
        self._has_served = True
        self._ready.set()
        self._give(worker, self._dispatcher.add(worker))

    def free(self, worker: Worker) -> None:
        """Give a worker its next requests: it has read all records that it was sent."""
        self._give(worker, self._dispatcher.free(worker))

    def _give(self, worker: Worker, asked: list[Asked]) -> None:
        if asked:
            worker.begin(asked)

    def answered(self, worker: Worker) -> None:
        """Note the end of a worker's request; with `Serve.fresh`, end the process."""
        if self.settings.fresh and not worker.open:
            worker.kill()

    def lost(self, worker: Worker) -> None:
        """Give a worker no more requests, and fail those that it has: its channel has ended."""
        self._dispatcher.remove(worker)
        worker.lose(502, "the application has exited")

    # --- what connections ask
    def ask(self, asked: Asked) -> None:
        """Give a request to a free worker, or let it wait for one."""
        worker = self._dispatcher.offer(asked)
        if worker is not None:
            worker.begin([asked])

    def withdraw(self, asked: Asked) -> None:
        """Drop a waiting request whose client has gone."""
        self._dispatcher.withdraw(asked)

    def connected(self, connection: HttpConnection) -> None:
        """Add a client's connection; refuse it, or cut it, where there are too many."""
        self.connections.add(connection)
        if len(self.connections) > 2 * self.settings.connections:  # refused ones stay open for a while, too
            connection.transport.abort()
        elif len(self.connections) > self.settings.connections:
            connection.refuse(503, "too many connections are open")

    def disconnected(self, connection: HttpConnection) -> None:
        """Remove a connection that has ended."""
        self.connections.discard(connection)
        if self._idle is not None and not self.connections:
            self._idle.set()
