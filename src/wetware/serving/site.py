"""A site: a listening address, its client connections, and the processes that handle their requests.

Invariants:

1. A site has `Serve.processes` processes. One that traps, exits or hangs is replaced, and its requests get a
   502 or 504. If it failed before receiving a request, it is replaced with exponential backoff. If no process
   has ever started successfully, the site ends with the process's exit code.
2. With `Serve.fresh`, a process handles one request and is then killed. A component's process always handles
   one, and exits by itself: it has `Serve.answer` for work after its response. More start on demand.
3. Deadlines are checked against a clock that ticks once a second, so requests need no timers.
4. `drain` gives the requests in progress a grace period. A connected client may have a request in transit, so
   its connection stays open for `LINGER_SECONDS`.
"""

from __future__ import annotations

import asyncio
import contextlib
import email.utils
import logging
import time
from typing import TYPE_CHECKING, Any, Final, Protocol, cast

from wetware.base.backoff import exponential_delay
from wetware.errors import ClosedError, WetwareError
from wetware.process.reasons import with_backtrace
from wetware.serving.buffers import SiteBuffers
from wetware.serving.connection import DISCARD_TIMEOUT_SECONDS, HEADER_TIMEOUT_SECONDS, HttpConnection
from wetware.serving.core.dispatcher import Dispatcher
from wetware.serving.routed_addresses import RoutedAddresses
from wetware.serving.settings import DRAIN_GRACE_SECONDS
from wetware.serving.worker import Worker
from wetware.wasm.streams.channel import Channel

if TYPE_CHECKING:
    import socket
    import ssl
    from collections.abc import Callable

    from wetware.process.reasons import ExitReason
    from wetware.serving.core.scaling import Scaling
    from wetware.serving.core.server_errors import ServerErrors
    from wetware.serving.request import PendingRequest
    from wetware.serving.settings import Serve
    from wetware.wasm.memory.node_memory import NodeMemory

__all__ = ["RunningProcess", "Site", "url_of"]

log: Final = logging.getLogger("wetware.services")

TICK_SECONDS: Final = 1.0
LINGER_SECONDS: Final = 1.0
INITIAL_BACKOFF_SECONDS: Final = 0.1
MAX_BACKOFF_SECONDS: Final = 30.0
LISTEN_BACKLOG: Final = 1024
START_TIMEOUT_SECONDS: Final = 120.0
"""How long a process may take to start its application."""


class RunningProcess(Protocol):
    """The methods of a worker process that a `Site` uses."""

    def kill(self) -> object:
        """Kill the process."""

    async def monitor(self) -> ExitReason:
        """Wait until the process has ended, and return its exit reason."""


def url_of(settings: Serve, sockets: list[socket.socket]) -> str:
    """Return the URL of a site."""
    host, port = sockets[0].getsockname()[:2]
    return f"{settings.scheme}://{f'[{host}]' if ':' in host else host}:{port}"


def _refuse_to_start_process(_channel: Channel) -> RunningProcess:
    raise ClosedError("cannot start a process: this site is closed")


class Site:
    """A running web application and its listening sockets.

    Args:
        settings: The application's settings.
        sockets: The listening sockets.
        tls: The TLS context for `https`; None for `http`.
        launch: Starts a process that reads its requests from a channel.
        memory: The node's memory, to which the connections are charged.
        scaling: For a component, decides when to start processes. None for a fixed number.

    Attributes:
        now: The site's clock: seconds since it started, as of the last tick.
        date: The current `date` header line.
        draining: Whether the site refuses new requests.
        connections: The client connections.
        workers: The workers that handle requests, each with its process.
        relayed: Connections that the node opened to the site on behalf of remote clients. Those clients may
            still be reading.
        finished: A future that resolves to the application's exit code, either when the site has been drained
            or when no process could be started.
    """

    def __init__(
        self,
        settings: Serve,
        sockets: list[socket.socket],
        tls: ssl.SSLContext | None,
        launch: Callable[[Channel], RunningProcess],
        memory: NodeMemory,
        scaling: Scaling | None = None,
    ) -> None:
        self._buffers = SiteBuffers(memory)
        self.settings = settings
        self.scheme = settings.scheme
        self.now = 0.0
        self.date = b""
        self.draining = False
        self.responses = [0] * 6  # by the first digit of the status
        self.routed = RoutedAddresses()  # the node replaces it with the one that all sites share
        self.errors: ServerErrors | None = None  # set for the replicas of services
        self.on_crash: Callable[[ExitReason], None] = lambda _reason: None  # likewise
        self.route: bytes | None = None  # likewise; see `read_head`
        self.is_paused: Callable[[], bool] = lambda: False  # the node sets it
        self.is_ending: Callable[[], bool] = lambda: False  # likewise; its processes end before `close`
        self.start_timeout = START_TIMEOUT_SECONDS  # a service can raise it
        self.finished: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self._sockets = sockets
        self._tls = tls
        self._launch = launch
        self._scaling = scaling
        self.is_component = scaling is not None
        self._is_single_use = settings.fresh or scaling is not None
        self._dispatcher: Dispatcher[Worker, PendingRequest] = Dispatcher(once=self._is_single_use)
        self.workers: dict[Worker, RunningProcess] = {}
        self.connections: set[HttpConnection] = set()
        self.relayed: set[Any] = set()
        self._tasks: set[asyncio.Task[Any]] = set()
        self._servers: list[asyncio.Server] = []
        self._started_at = time.monotonic()
        self._timer: asyncio.TimerHandle | None = None
        self._failures = 0  # consecutive processes that failed before their first request
        self._has_served = False
        self._idle: asyncio.Event | None = None
        self._ready = asyncio.Event()
        self._shutdown_started = asyncio.Event()

    @property
    def address(self) -> str:
        """The URL of the site."""
        return url_of(self.settings, self._sockets)

    @property
    def host_and_port(self) -> tuple[str, int]:
        """The host and port at which this machine reaches the site."""
        host, port = self._sockets[0].getsockname()[:2]
        return str(host), int(port)

    @property
    def processes(self) -> list[RunningProcess]:
        """The processes that currently run the application."""
        return list(self.workers.values())

    # --- lifecycle
    async def open(self) -> None:
        """Start the processes and accept connections. Requests are queued until a process is ready."""
        for _ in range(self.settings.processes):
            self._start()
        self._on_deadline_timer()
        loop = asyncio.get_running_loop()
        for sock in self._sockets:
            server = await loop.create_server(
                self._connection, sock=sock, backlog=LISTEN_BACKLOG, **self._tls_options()
            )
            self._servers.append(server)

    def _connection(self) -> asyncio.Protocol:
        return cast("asyncio.Protocol", HttpConnection(self, self._buffers))

    def _tls_options(self) -> dict[str, Any]:
        times = {
            "ssl_handshake_timeout": HEADER_TIMEOUT_SECONDS,
            "ssl_shutdown_timeout": DISCARD_TIMEOUT_SECONDS,
        }
        return {} if self._tls is None else {"ssl": self._tls, **times}

    async def ready(self) -> bool:
        """Wait until a process has started. Return False if the site ends first."""
        await self._ready.wait()
        return not (self.finished.done() or self.draining)

    def _on_deadline_timer(self) -> None:
        self.check_deadlines(time.monotonic() - self._started_at)
        self._timer = asyncio.get_running_loop().call_later(TICK_SECONDS, self._on_deadline_timer)

    def check_deadlines(self, now: float) -> None:
        """Check all deadlines. `now` is the number of seconds since the site started."""
        self.now = now
        self.date = f"date: {email.utils.formatdate(usegmt=True)}\r\n".encode()
        for connection in list(self.connections):
            connection.check_deadlines(now)
        self._buffers.on_tick()
        if self._scaling is not None:
            self._scaling.is_blocked = False
            self._grow()
        for worker in list(self.workers):
            timeout = self.settings.answer if worker.ready else self.start_timeout
            if self.is_paused():  # it is not hung
                worker.busy_since = now
            elif self._scaling is not None and worker.used:  # it reads records only when it needs them
                if not worker.open and now - worker.busy_since > timeout:
                    worker.kill()
            elif worker.busy and now - worker.busy_since > timeout:
                log.warning(
                    "a process of %s has not read requests for %g s; replacing it", self.address, timeout
                )
                worker.fail_requests(504, "the application timed out")
                worker.kill()

    async def drain(self, grace: float = DRAIN_GRACE_SECONDS) -> None:
        """Stop accepting requests, wait for those in progress, and stop the processes."""
        if self.draining:
            return
        self.draining = True
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(grace):
                await self._stop_listening()
                await self._drain_connections()
                self._shutdown_started.set()
                for worker in self.workers:
                    (worker.kill if self.is_paused() else worker.stop)()  # it could not read the request
                if self._tasks:
                    await asyncio.wait(self._tasks)
        self._set_exit_code(0)

    async def _stop_listening(self) -> None:
        """Accept the connections in the listen backlog, and then close the listening sockets.

        Otherwise the kernel would reset those connections.
        """
        loop, waiting = asyncio.get_running_loop(), []
        for sock in self._sockets:
            if sock.fileno() >= 0:
                loop.remove_reader(sock)
        # Let asyncio finish setting up the connections that it has accepted: closing the server would drop
        # them.
        for _ in range(3):
            await asyncio.sleep(0)
        for sock in self._sockets:
            with contextlib.suppress(OSError):  # the backlog is empty
                while self._servers:
                    waiting.append(sock.accept()[0])
        for server in self._servers:
            server.close()
        begun = (
            loop.connect_accepted_socket(self._connection, sock, **self._tls_options()) for sock in waiting
        )
        await asyncio.gather(*begun, return_exceptions=True)  # ignore clients whose handshake fails

    async def _drain_connections(self) -> None:
        """Wait until all connections have received their responses and are closed."""
        for linger in (LINGER_SECONDS, None):
            for connection in list(self.connections):
                connection.drain(idle=linger is None)
            if self.connections:
                self._idle = asyncio.Event()
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(linger):
                        await self._idle.wait()
        while self.relayed:  # noqa: ASYNC110 - there is no event; the node may exit next and cut them off
            await asyncio.sleep(0.01)

    def _set_exit_code(self, code: int) -> None:
        if not self.finished.done():
            self.finished.set_result(code)
        self._ready.set()

    async def close(self) -> None:
        """Kill all processes and abort all connections immediately."""
        self.draining = True
        self._shutdown_started.set()
        self._ready.set()
        if self._timer is not None:
            self._timer.cancel()
        for server in self._servers:
            server.close()
        for sock in self._sockets:
            sock.close()
        for worker, process in list(self.workers.items()):
            worker.fail_requests(502, "the application has exited")
            process.kill()
        for connection in list(self.connections):
            connection.transport.abort()  # error responses were sent if the socket had space
        self._buffers.close()
        for task in self._tasks:
            task.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks)
        self._launch = (
            _refuse_to_start_process  # the old closure would keep the processes' capabilities alive
        )

    # --- processes
    def _start(self) -> None:
        if self._scaling is not None:
            self._scaling.total += 1
        task = asyncio.get_running_loop().create_task(self._run())
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def _grow(self) -> None:
        """Start processes for the requests that are waiting."""
        scaling, waiting = self._scaling, len(self._dispatcher.waiting)
        while (
            scaling
            and scaling.should_add(waiting)
            and self._has_served
            and not self.is_paused()
            and not self._shutdown_started.is_set()
        ):
            self._start()

    def _is_surplus(self) -> bool:
        """Return whether a process that has ended needs no replacement, and if so, stop counting it."""
        if (scaling := self._scaling) is None:
            return False
        scaling.total -= 1
        is_needed = scaling.should_add(len(self._dispatcher.waiting))
        scaling.total += is_needed
        return not is_needed

    async def _run(self) -> None:
        """Keep one worker process running, restarting it as needed, until the application is closed."""
        while not self._shutdown_started.is_set():
            reason = await self._run_one_process()
            if self._failures and not self._has_served and (reason is not None or not self.workers):
                self._set_exit_code(1 if reason is None else reason.exit_status or 1)
                return
            if reason is None and self._scaling is not None and self._has_served:
                self._scaling.total -= 1  # the next tick retries; in a backoff, it would count as starting
                return
            if self._is_surplus():
                return
            if self._failures:
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(
                        exponential_delay(self._failures - 1, INITIAL_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS)
                    ):
                        await self._shutdown_started.wait()

    async def _run_one_process(self) -> ExitReason | None:
        channel = Channel()
        try:
            process = self._launch(channel)
        except WetwareError as error:
            is_merely_full = self._scaling is not None and (self.workers or self._failures)
            if not (is_merely_full or self.is_ending()):
                log.warning("cannot start a process for %s: %s", self.address, error)
            if self._scaling is None:
                self._failures += 1
            else:
                self._scaling.is_blocked, self._failures = True, self._failures or 1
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
            worker.fail_requests(502, "the application has exited")
            worker.release()
        if worker.used:
            self._failures = 0
        else:
            self._failures += 1
        is_expected = self.settings.fresh
        if self._scaling is not None:
            self._scaling.assigned -= worker.used
            self._scaling.is_blocked = not worker.used
            is_expected = worker.used and reason.exit_status == 0
        if self._has_served and not (self.draining or is_expected or self.is_ending()):
            log.warning("a process of %s has ended: %s", self.address, with_backtrace(reason))
        is_retired = worker.used and (self._is_single_use or reason.exit_status == 0)
        if self._has_served and not (self.draining or is_retired):
            self.on_crash(reason)
        return reason

    # --- called by workers
    def on_worker_started(self, worker: Worker) -> None:
        """Start dispatching requests to a worker whose application has started."""
        self._has_served = True
        self._ready.set()
        self._dispatch(worker, self._dispatcher.add(worker))

    def on_worker_free(self, worker: Worker) -> None:
        """Dispatch the next requests to a worker that has read all the messages sent to it."""
        self._dispatch(worker, self._dispatcher.next_batch(worker))

    def _dispatch(self, worker: Worker, requests: list[PendingRequest]) -> None:
        if requests:
            worker.send_requests(requests)
            if self._scaling is not None:
                self._scaling.assigned += 1
                self._grow()

    def on_response_done(self, worker: Worker, *, timed_out: bool = False) -> None:
        """Record that a worker has no more to do for a request. See invariant 2 in the module docstring."""
        if self._scaling is not None and not timed_out:
            worker.busy_since = self.now
        elif self._is_single_use and not worker.open:
            worker.kill()

    def on_worker_lost(self, worker: Worker) -> None:
        """Remove a worker whose channel has closed, and fail its requests."""
        self._dispatcher.remove(worker)
        worker.fail_requests(502, "the application has exited")

    # --- called by connections
    def dispatch(self, request: PendingRequest) -> None:
        """Dispatch a request to a free worker, or queue it."""
        worker = self._dispatcher.assign_or_enqueue(request)
        if worker is not None:
            self._dispatch(worker, [request])
        elif self._scaling is not None:
            self._grow()

    def remove_queued_request(self, request: PendingRequest) -> None:
        """Remove a queued request whose client has disconnected."""
        self._dispatcher.remove_queued_request(request)

    def on_client_connected(self, connection: HttpConnection) -> None:
        """Register a client connection, and reject or abort it if there are too many."""
        self.connections.add(connection)
        if len(self.connections) > 2 * self.settings.connections:  # rejected ones also linger briefly
            connection.transport.abort()
        elif len(self.connections) > self.settings.connections:
            connection.refuse_as_excess()

    def on_client_disconnected(self, connection: HttpConnection) -> None:
        """Unregister a closed connection."""
        self.connections.discard(connection)
        if self._idle is not None and not self.connections:
            self._idle.set()
