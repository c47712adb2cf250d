"""Implements a process's sockets on top of its session's TCP and HTTP capabilities.

Invariants:

1. A socket can reach only the hosts that the session's capabilities can reach
   (test_sockets_reach_only_granted_addresses).
2. A DNS lookup by the process returns a placeholder address from `PLACEHOLDER_NETWORK`. When the process
   connects to that address, the capability resolves and checks the name.
3. A connection that the TCP capability denies is proxied through the HTTP capability (`http/proxy.py`).
   The exception is a loopback address that is known not to be granted: a program may be polling for its own
   server there, and must not find the port open.
4. Bytes written before a socket is closed are still sent.
5. A connection that has failed never reads as finished.
6. A connection is also proxied if its first request gets secret headers, which TCP would leave out.
7. From a guest's request for TLS on, nothing is relayed as plain text (`tls_relay.py`).

The named test is in `tests/guest/test_network.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import threading
from collections import OrderedDict
from functools import partial
from ipaddress import IPv4Address, IPv4Network
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from wetware.base.guest_protocol.function_protocol import MUST_CANCEL_NAME
from wetware.base.guest_protocol.idle_connections import IDLE_SUFFIX, HttpOrigin, idle_query
from wetware.base.guest_protocol.tls_protocol import CONFIRMS_TLS, RELAYS_TLS, YES_ADDRESS
from wetware.capnp.client import hook_of
from wetware.capnp.rpc import runner as _runner  # noqa: F401 - it makes capabilities of objects of ours
from wetware.capnp.rpc.exceptions import DisconnectedError, OverloadedError
from wetware.errors import WetwareError
from wetware.schema.http_capnp import LoopbackGrants, Requester
from wetware.schema.tcp_capnp import Dialer
from wetware.services.outbound.core.addresses import parse_ip_literal
from wetware.services.outbound.core.hosts import normalize_host
from wetware.services.tcp.channel_stream import ChannelStream
from wetware.services.tcp.tls_requests import TlsRequests
from wetware.services.tcp.tls_work import TlsWork
from wetware.wasm.streams.channel import Channel

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Iterator, Sequence

    from wetware.capnp.client import Client
    from wetware.capnp.runtime import Server
    from wetware.schema.tcp_capnp import Connection
    from wetware.services.tcp.tls_relay import TlsRelay
    from wetware.spawn.usage import Usage
    from wetware.wasm.streams.waker import Waker

__all__ = ["GuestNetwork"]

PLACEHOLDER_NETWORK: Final = IPv4Network("198.18.0.0/15")
"""The address block reserved for benchmarking, which no Internet host uses."""
MAX_HOST_NAMES: Final = 10_000
"""How many names keep their placeholders. A further one displaces the least recently used."""
MAX_SOCKETS: Final = 256
_MAX_CACHED_PORTS: Final = 64
_HOST_NAME_BYTES: Final = 400
_SOCKET_BYTES: Final = 32 << 10
"""The memory of a socket's tasks and objects, without its buffers."""
CHUNK_BYTES: Final = 64 << 10
ACCESS_DENIED_CODE: Final = "access-denied"
SILENCE_SECONDS: Final = 0.5
"""How long a guest is silent on a port with secret headers, before a server that may greet is dialled."""
LINGER_SECONDS: Final = 30.0
"""How long to keep sending buffered data after a socket is closed."""


class RequestJournal(Protocol):
    """What a durable function's turn must see of its sockets (`work/node/journaled_http.py`)."""

    def requester(
        self, http: Requester, place: str, is_closed: Callable[[], bool], hold: Callable[[int], None]
    ) -> Requester:
        """Return the requester for one request.

        `place` numbers its connection, and the request on that. `hold` charges bytes until the request ends.
        """

    async def on_tcp(self) -> None:
        """Note the use of TCP, before the process learns of its outcome."""


class _HttpPort(NamedTuple):
    """What the HTTP capability has reported about a host and port."""

    lacks_loopback_grant: bool = False
    secret_schemes: tuple[str, ...] = ()


class _Placeholders:
    """The placeholder addresses of recently used names, as offsets in `PLACEHOLDER_NETWORK`.

    Offsets are assigned in rotation. So an address that a guest has kept after its name was displaced stands
    for no host, until all others have been used. The grants check each connection's name in any case.
    """

    __slots__ = ("_last", "_names", "_offsets")

    def __init__(self) -> None:
        self._names: OrderedDict[int, str] = OrderedDict()
        self._offsets: dict[str, int] = {}
        self._last = 0  # the first address is `YES_ADDRESS`

    def __len__(self) -> int:
        return len(self._names)

    def offset_of(self, name: str) -> int:
        if name not in self._offsets:
            while (offset := self._last % (PLACEHOLDER_NETWORK.num_addresses - 1) + 1) in self._names:
                self._last = offset
            if len(self._names) >= MAX_HOST_NAMES:
                del self._offsets[self._names.popitem(last=False)[1]]
            self._names[offset] = name
            self._offsets[name] = self._last = offset
        self._names.move_to_end(self._offsets[name])
        return self._offsets[name]

    def name_at(self, offset: int) -> str | None:
        if offset in self._names:
            self._names.move_to_end(offset)
        return self._names.get(offset)


class _GuestSocket:
    """The host's side of a socket that a guest process has opened. Implements `wasi2.sockets.Connecting`."""

    __slots__ = (
        "_linger",
        "_lock",
        "_network",
        "_number",
        "_task",
        "_waker",
        "all_sent",
        "channel",
        "closed_by_guest",
        "problem",
    )

    def __init__(self, network: GuestNetwork) -> None:
        self._network = network
        self._number = next(network.socket_numbers)
        self._lock = threading.Lock()
        self._waker: Waker | None = None
        self._task: asyncio.Task[None] | None = None
        self.channel: Channel | None = None
        self._linger: asyncio.TimerHandle | None = None
        self.problem = ""
        self.closed_by_guest = False  # whether the process has closed the socket
        self.all_sent = False  # whether everything that the process wrote has been sent

    def ready(self, waker: Waker) -> bool:
        with self._lock:
            if self.channel is not None or self.problem:
                return True
            self._waker = waker
            return False

    def close(self) -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed, and its tasks with it
            self._network.loop.call_soon_threadsafe(self._on_closed_by_guest)

    # --- on the loop
    def start(self, run: Callable[[], Coroutine[None, None, None]]) -> None:
        self._task = self._network.loop.create_task(run())
        self._task.add_done_callback(self._on_done)  # a task that is cancelled early runs no `finally`

    def _on_done(self, _task: object) -> None:
        self._task = None  # a cancelled task keeps its frames, and with them the capability of a response
        self._network.release_socket()
        if self._linger is not None:
            self._linger.cancel()

    def _on_closed_by_guest(self) -> None:
        self.closed_by_guest = True
        if self._task is None or self._task.done():
            return
        if self.channel is None or self.all_sent:
            self._task.cancel()
        else:
            self.channel.reader.close()
            self.channel.writer.close()
            self._linger = self._network.loop.call_later(LINGER_SECONDS, self._task.cancel)

    def _finish_connecting(self, channel: Channel | None, problem: str) -> None:
        with self._lock:
            self.channel, self.problem = channel, problem
            waiting, self._waker = self._waker, None
        if waiting is not None:
            waiting.wake()
        self._network.wake()

    async def run_connection(self, host: str, port: int, *, own_loopback: bool) -> None:
        network = self._network
        if network.tcp is not None and (schemes := (await network.http_port(host, port)).secret_schemes):
            await self._route_by_first_request(host, port, schemes)
            return
        connection, problem = await network.dial(host, port)
        if connection is None and (
            problem != ACCESS_DENIED_CODE
            or network.http is None
            or (own_loopback and (await network.http_port(host, port)).lacks_loopback_grant)
        ):
            self._finish_connecting(None, problem)
            return
        with self._open_stream(host, port) as stream:
            await (self._proxy(stream, host, port) if connection is None else self._relay(stream, connection))

    async def _route_by_first_request(self, host: str, port: int, proxied_schemes: tuple[str, ...]) -> None:
        from wetware.services.http.proxy import starts_with_request

        with self._open_stream(host, port) as stream:
            async with asyncio.TaskGroup() as tasks:
                needs_proxy = tasks.create_task(starts_with_request(stream, proxied_schemes))
                await asyncio.wait([needs_proxy], timeout=SILENCE_SECONDS)
                problem = ""
                if not (needs_proxy.done() and needs_proxy.result()):
                    connection, problem = await self._network.dial(host, port)
                    if connection is not None:
                        await self._relay(stream, connection, needs_proxy)
                    elif problem != ACCESS_DENIED_CODE:
                        needs_proxy.cancel()
                        stream.fail()
            if not needs_proxy.cancelled() and (needs_proxy.result() or problem == ACCESS_DENIED_CODE):
                await self._proxy(stream, host, port)

    async def _proxy(self, stream: ChannelStream, host: str, port: int) -> None:
        from wetware.services.http.proxy import serve

        network = self._network
        assert network.http is not None, "the caller has checked"
        self.all_sent = True  # a closed socket needs no response, so closing may cancel the task
        http = network.tls_work.charged(network.http)
        requests = itertools.count()

        def hold(size: int) -> None:
            stream.body_bytes += size

        def on_request() -> Requester | None:
            network.count_request()
            if network.journal is None:
                return None
            return network.journal.requester(
                http, f"{self._number}.{next(requests)}", lambda: self.closed_by_guest, hold
            )

        await serve(stream, http, host, port, on_request, network.tls_requests)

    async def run_http_exchange(self) -> None:
        """Send one wasi:http request. Over the TCP grant, `https` would be plain text."""
        from wetware.services.http.component_requests import serve_exchange

        if self._network.http is None:
            self._finish_connecting(None, ACCESS_DENIED_CODE)
            return
        self.all_sent = True  # closing cancels the request
        self._network.count_request()
        with self._open_stream() as stream:
            await serve_exchange(stream, self._network.tls_work.charged(self._network.http))

    @contextlib.contextmanager
    def _open_stream(self, host: str = "", port: int = 0) -> Iterator[ChannelStream]:
        network, channel = self._network, Channel()
        stream = ChannelStream(channel, network.wake, network.count_bytes)
        network.streams[stream] = host, port
        self._finish_connecting(channel, "")
        try:
            yield stream
        finally:
            del network.streams[stream]
            stream.close()

    async def _relay(
        self, stream: ChannelStream, connection: Connection, needs_proxy: asyncio.Task[bool] | None = None
    ) -> None:
        """Relay bytes in both directions until both reach EOF, or the first request needs the proxy."""
        tls: TlsRelay | None = None

        async def relay_to_guest() -> None:
            while content := bytes((await connection.pull(limit=CHUNK_BYTES)).content):
                if tls is not None:
                    await tls.to_guest(content)
                    break
                await stream.write(content)
            stream.write_eof()

        async def relay_from_guest() -> None:
            nonlocal tls
            if needs_proxy is not None and await needs_proxy:
                reading.cancel()
                return
            while tls is None:
                content, confirmation = await self._network.tls_requests.read(stream, CHUNK_BYTES)
                if content:
                    await connection.write(content=content)
                if confirmation:
                    from wetware.services.tcp.tls_relay import TlsRelay  # loads OpenSSL

                    tls = TlsRelay(stream, connection, self._network.tls_work)
                    await tls.from_guest(confirmation)
                elif not content:
                    break
            await connection.end()
            self.all_sent = True
            if self.closed_by_guest:
                reading.cancel()

        try:
            with connection:  # closes the connection on exit, even if references to it remain
                async with asyncio.TaskGroup() as both:
                    reading = both.create_task(relay_to_guest())
                    both.create_task(relay_from_guest())
        except ExceptionGroup:  # the connection was lost, its grant was revoked, or TLS has failed
            stream.fail()
        finally:
            if tls is not None:
                tls.close()


class GuestNetwork:
    """The network of one process. Implements `wasi2.sockets.Network`.

    Args:
        tcp: the session's TCP capability; None without one.
        http: the session's HTTP capability; None without one.
        usages: the counters for the process's requests and bytes.

    Attributes:
        http, tcp: the clients of the session's capabilities; None without them.
        loop: the event loop, which runs everything except the methods that the process calls.
        open: the number of connections that are opening, open or still sending.
        streams: the streams of the open connections, each with its host and port.
        tls_requests: the requests for TLS that the sandbox has announced.
        tls_work: runs and charges TLS for the process.
        on_traffic: called with the size of each transfer (`host/buffer_charge.py`).
        must_cancel: answers a durable function's lookup of `MUST_CANCEL_NAME`.
        journal: stores a durable function's responses.
        socket_numbers: numbers the sockets, in the order in which the process has connected them.
    """

    __slots__ = (
        "__weakref__",
        "_has_activity",
        "_http_ports",
        "_lock",
        "_placeholders",
        "_usages",
        "_waker",
        "http",
        "journal",
        "loop",
        "must_cancel",
        "on_traffic",
        "open",
        "socket_numbers",
        "streams",
        "tcp",
        "tls_requests",
        "tls_work",
    )

    def __init__(
        self, tcp: Client | Server | None, http: Client | Server | None, usages: Sequence[Usage]
    ) -> None:
        self._usages = usages
        self.loop = asyncio.get_running_loop()
        self.http = None if http is None else Requester(hook_of(http))
        self._http_ports: dict[tuple[str, int], _HttpPort] = {}
        self.open = 0
        self.tls_requests = TlsRequests()
        self.tls_work = TlsWork()
        self.streams: dict[ChannelStream, tuple[str, int]] = {}
        self.must_cancel: Callable[[], bool] = bool
        self.journal: RequestJournal | None = None
        self.socket_numbers = itertools.count()
        self.on_traffic: Callable[[int], None] | None = None
        self.tcp = None if tcp is None else Dialer(hook_of(tcp))
        self._lock = threading.Lock()
        self._placeholders = _Placeholders()
        self._has_activity = False
        self._waker: Waker | None = None

    def for_subprocess(self, usages: Sequence[Usage]) -> GuestNetwork:
        """Return a network with its own sockets, over the same capabilities and so the same leashes."""
        network = GuestNetwork(self.tcp, self.http, usages)
        # A process may pass an address that it has looked up to another.
        network._lock, network._placeholders = self._lock, self._placeholders
        network._http_ports = self._http_ports
        network.tls_requests = self.tls_requests
        return network

    # --- from any thread
    def lookup(self, name: str) -> list[str]:
        if self.tls_requests.announce(name) or name == CONFIRMS_TLS or (name == RELAYS_TLS and self.tcp):
            return [YES_ADDRESS]
        if name == MUST_CANCEL_NAME:
            return [YES_ADDRESS] if self.must_cancel() else []
        if name.endswith(IDLE_SUFFIX):
            return self._describe_if_idle(name)
        try:
            host = normalize_host(name)
        except WetwareError:
            return []
        if parse_ip_literal(host) is not None:
            return [host]
        with self._lock:
            return [str(PLACEHOLDER_NETWORK[self._placeholders.offset_of(host)])]

    def _describe_if_idle(self, query: str) -> list[str]:
        """Answer an `idle_query`. It names no stream, so all those to the same port must be idle."""
        address = query.removesuffix(IDLE_SUFFIX).split(".", 2)[-1]
        host = self._host_of(address)
        peers = {stream: port for stream, (name, port) in self.streams.copy().items() if name == host}
        found = [each for each in peers if query == idle_query(address, peers[each], each.transferred_bytes)]
        schemes = {each.idle_scheme for each in found}
        if len(schemes) != 1 or not all(each.idle_scheme for each in peers if peers[each] == peers[found[0]]):
            return []
        return HttpOrigin(schemes.pop(), host).as_addresses()

    def _host_of(self, address: str) -> str:
        """Return the name for which `lookup` has returned an address, or else the address."""
        parsed = parse_ip_literal(address)
        if isinstance(parsed, IPv4Address) and parsed in PLACEHOLDER_NETWORK:
            at = int(parsed) - int(PLACEHOLDER_NETWORK.network_address)
            with self._lock:
                return self._placeholders.name_at(at) or address
        return address

    def connect(self, address: str, port: int, *, own_loopback: bool = False) -> _GuestSocket:
        link = _GuestSocket(self)
        host = self._host_of(address)
        return self._start(link, partial(link.run_connection, host, port, own_loopback=own_loopback))

    def open_http_exchange(self) -> _GuestSocket:
        link = _GuestSocket(self)
        return self._start(link, link.run_http_exchange)

    def _start(self, link: _GuestSocket, run: Callable[[], Coroutine[None, None, None]]) -> _GuestSocket:
        with self._lock:
            if self.open >= MAX_SOCKETS:
                link.problem = "new-socket-limit"
                return link
            self.open += 1
        self.loop.call_soon_threadsafe(link.start, run)
        return link

    def poll_activity(self, waker: Waker) -> bool:
        with self._lock:
            news, self._has_activity = self._has_activity, False
            self._waker = None if news else waker
        return news

    def wake(self) -> None:
        """Wake the process: one of its sockets has become readable or writable."""
        with self._lock:
            self._has_activity = True
            waiting, self._waker = self._waker, None
        if waiting is not None:
            waiting.wake()

    # --- on the loop
    def count_bytes(self, size: int) -> None:
        """Count bytes that the process has sent or received."""
        for usage in self._usages:
            usage.bytes += size
        if self.on_traffic is not None:
            self.on_traffic(size // (1 + self.open // 8))  # a measurement visits every socket

    def held_bytes(self) -> int:
        """Estimate the memory that the sockets and the looked-up names keep alive."""
        buffers = sum(stream.held_bytes for stream in self.streams)
        buffers += self.tls_requests.held_bytes + self.tls_work.held_bytes
        return buffers + self.open * _SOCKET_BYTES + len(self._placeholders) * _HOST_NAME_BYTES

    def release_socket(self) -> None:
        """Stop counting a connection that has ended."""
        with self._lock:
            self.open -= 1

    def count_request(self) -> None:
        """Count an HTTP request."""
        for usage in self._usages:
            usage.requests += 1

    async def http_port(self, host: str, port: int) -> _HttpPort:
        """Query the HTTP capability about a host and port."""
        if self.http is None:
            return _HttpPort()
        # Programs poll, so the answer is cached.
        if (known := self._http_ports.get((host, port))) is None:
            try:
                answer = await LoopbackGrants(hook_of(self.http)).grants_loopback(host=host, port=port)
                schemes = ("https",) * answer.https_secrets + ("http",) * answer.http_secrets
                known = _HttpPort(not answer.granted, schemes)
            except OverloadedError:  # cached, this would cost all later connections their secret headers
                return _HttpPort()
            except WetwareError:  # a custom capability, whose responses must tell
                known = _HttpPort()
            if len(self._http_ports) < _MAX_CACHED_PORTS:
                self._http_ports[host, port] = known
        return known

    async def dial(self, host: str, port: int) -> tuple[Connection | None, str]:
        """Open a TCP connection. Return `(connection, "")`, or `(None, WASI error code)` on failure.

        The code is `access-denied` if the capability is missing or refuses the connection.
        """
        connection, problem = await self._dial(host, port)
        if self.journal is not None and problem != ACCESS_DENIED_CODE:
            await self.journal.on_tcp()
        return connection, problem

    async def _dial(self, host: str, port: int) -> tuple[Connection | None, str]:
        if self.tcp is None:
            return None, ACCESS_DENIED_CODE
        try:
            return (await self.tcp.connect(host=host, port=port)).connection, ""
        except DisconnectedError:
            return None, "connection-refused"
        except OverloadedError:
            return None, "new-socket-limit"
        except WetwareError:
            return None, ACCESS_DENIED_CODE
