"""`wasi:sockets`: TCP on the sandbox's own loopback, and outgoing connections through a granted network.

Invariants:

1. A process binds and listens only on its sandbox's loopback (`loopback.py`), and cannot send datagrams.
2. A connection to a loopback address goes to the sandbox's own listener if there is one. All others go to
   the host's `Network` object, which resolves names and connects, and fail without one.
3. Each function behaves as the specification requires for the socket's state. As on Linux, a backlog can be
   0, and connecting to the unspecified address reaches the sandbox's own listener.
4. A connection through the network is charged its whole receive buffer, which the peer can fill at any time,
   and as much of its send buffer as the process has written.
5. libc turns every stream error into EIO, and cannot shut down a listener. Its wrappers fetch the real error
   as the keep-alive count, and shut down with a special backlog (`python/patches/libc_corrections.py`).

Source: `wasi:sockets@0.2.9` (github.com/WebAssembly/WASI, `wasip2/sockets`).
"""

from __future__ import annotations

import errno
from enum import Enum, auto
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import TYPE_CHECKING, Any, Final

from wetware.base.guest_protocol.idle_connections import IDLE_SUFFIX, idle_query
from wetware.wasm.files.file_types import EINTR
from wetware.wasm.limits import CHANNEL_BUFFER_BYTES
from wetware.wasm.runtime.typed_hostcall import ComponentFunction
from wetware.wasm.streams.network import ConnectionAttempt, Network
from wetware.wasm.wasi2.io import InputStream, OutputStream
from wetware.wasm.wasi2.loopback import SocketError, loopback_of

if TYPE_CHECKING:
    from wetware.wasm.memory.host_memory import HostMemory
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.streams.channel import Channel
    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.outputs import Output
    from wetware.wasm.streams.waker import Waker
    from wetware.wasm.wasi2.loopback import Address, End, Loopback, Port, SocketEvents

__all__ = [
    "ERRNO_TAG",
    "INSTANCE_NETWORK",
    "NAME_LOOKUP_FUNCTIONS",
    "SHUTDOWN_BACKLOG",
    "TCP_CREATE_SOCKET_FUNCTIONS",
    "TCP_FUNCTIONS",
    "UDP_CREATE_SOCKET_FUNCTIONS",
    "ConnectionAttempt",
    "Network",
]

REPORTED_BUFFER_BYTES: Final = 64 << 10
"""The buffer size that a socket reports."""
BUFFER_BYTES: Final = CHANNEL_BUFFER_BYTES + (64 << 10)
"""The maximum bytes buffered in each direction: a channel that is almost full takes one more chunk."""
NANOSECONDS_PER_SECOND: Final = 1_000_000_000
ERRNO_TAG: Final = 1 << 16
"""Marks a keep-alive count as the errno of a failed read or write (invariant 5)."""
SHUTDOWN_BACKLOG: Final = 0x5A5A_5A5A
_WASI_ERRNOS: Final[dict[int | None, int]] = {errno.EINTR: EINTR, errno.ECONNRESET: 15, errno.ENOBUFS: 42}
_BROADCAST_ADDRESS: Final = IPv4Address("255.255.255.255")
_LOOPBACK_ADDRESSES: Final[dict[int, Address]] = {4: IPv4Address("127.0.0.1"), 6: IPv6Address("::1")}
_OWN_NAME: Final = "(none)"
"""The host name that libc reports."""


class _State(Enum):
    """The state of a socket."""

    UNBOUND = auto()
    BINDING = auto()
    BOUND = auto()
    STARTING_TO_LISTEN = auto()
    LISTENING = auto()
    CONNECTING = auto()
    CONNECTED = auto()
    CLOSED = auto()
    """The connection attempt has failed."""


class _Socket:
    """A TCP socket of a process.

    Attributes:
        local, remote: Its own address and its peer's, each with the port.
        port: The port of the loopback that it has bound.
        end: Its end of a connection on the loopback.
        connecting, output: Its connection through the network, and that connection's output.
        streams: The input and the output of either kind of connection, once it is established.
        failed: The errno of the last failed read or write, until it is fetched.
        is_interrupted: Whether a signal has ended the process's wait for this socket.
        is_to_own_port: Whether the address to which it connects can be a port of its own sandbox.
        dialled: The address and port that it has passed to the network.
        read_bytes: How much the process has read from it.
    """

    __slots__ = (
        *("connecting", "end", "events", "failed", "family", "is_interrupted", "is_to_own_port"),
        *("keep_alive", "local", "loopback", "memory", "output", "port", "remote", "state", "streams"),
        *("dialled", "read_bytes"),
    )

    def __init__(self, family: str, memory: HostMemory, loopback: Loopback, events: SocketEvents) -> None:
        self.family, self.memory, self.loopback, self.events = family, memory, loopback, events
        self.state = _State.UNBOUND
        self.keep_alive = self.is_interrupted = self.is_to_own_port = False
        self.failed = 0
        self.read_bytes = 0
        self.dialled = "", 0
        self.local: tuple[Address, int] | None = None
        self.remote: tuple[Address, int] | None = None
        self.port: Port | None = None
        self.end: End | None = None
        self.connecting: ConnectionAttempt | None = None
        self.output: _Output | None = None
        self.streams: tuple[Input, Output] | None = None

    def establish(self, reader: Input, writer: Output) -> tuple[InputStream, OutputStream]:
        """Mark the socket as connected, and return its streams."""
        self.state, self.streams = _State.CONNECTED, (reader, writer)
        return _SocketInput(reader, self), _SocketOutput(writer, self)

    def record(self, error: OSError) -> OSError:
        """Keep the errno of a failed read or write."""
        self.failed = _WASI_ERRNOS.get(error.errno, 0)
        return error

    def ready(self, waker: Waker) -> bool:
        """Return False if `accept` or `finish-connect` would have to wait."""
        if self.state is _State.LISTENING and self.port is not None:
            return self.port.is_ready(self.events)
        return self.connecting is None or self.connecting.ready(waker)

    def on_interrupted(self) -> None:
        """Make `accept` or `finish-connect` fail, because the process was interrupted while waiting."""
        self.is_interrupted = True

    def drop(self) -> None:
        if self.port is not None:
            self.port.close(self.events)
        if self.end is not None:
            self.end.close()
        if self.connecting is not None:
            self.connecting.close()
            if self.connecting.channel is not None:  # a stream or a pollable may outlive the socket
                self.connecting.channel.reader.close()
        if self.output is not None:
            self.output.release()
        self.memory.hold(self, 0)


class _SocketInput(InputStream):
    """A socket's input stream. An interrupted read fails with EINTR, and the stream stays usable."""

    __slots__ = ("_is_interrupted", "_socket")

    def __init__(self, source: Input, socket: _Socket) -> None:
        super().__init__(source, owned=True)
        self._socket, self._is_interrupted = socket, False

    def on_interrupted(self) -> None:
        self._is_interrupted = True

    def read(self, caller: Caller, limit: int) -> bytes | None:
        is_interrupted, self._is_interrupted = self._is_interrupted, False
        try:
            content = super().read(caller, limit)
        except OSError as error:
            self._socket.record(error)
            if self._socket.connecting is not None:
                self._failed = False  # or the next read of a lost connection would find a normal end
            raise
        if content is None and is_interrupted:
            raise self._socket.record(InterruptedError(errno.EINTR, "a signal has arrived"))
        self._socket.read_bytes += len(content or b"")
        return content


class _SocketOutput(OutputStream):
    """A socket's output stream, which handles interruptions like the input stream."""

    __slots__ = ("_is_interrupted", "_socket")

    def __init__(self, output: Output, socket: _Socket) -> None:
        super().__init__(output, owned=True)
        self._socket, self._is_interrupted = socket, False

    def on_interrupted(self) -> None:
        self._is_interrupted = True

    def writable_byte_count(self, caller: Caller) -> int:
        is_interrupted, self._is_interrupted = self._is_interrupted, False
        if not (count := super().writable_byte_count(caller)) and is_interrupted:
            raise self._socket.record(InterruptedError(errno.EINTR, "a signal has arrived"))
        return count

    def flush(self, caller: Caller) -> bool:
        try:
            return super().flush(caller)
        except OSError as error:
            self._socket.record(error)
            raise


class _SocketPollable:
    """The pollable of a socket. Dropping it neither closes the socket nor releases its charge."""

    __slots__ = ("on_interrupted", "ready")

    def __init__(self, _caller: Caller, socket: _Socket) -> None:
        self.ready, self.on_interrupted = socket.ready, socket.on_interrupted


class _Output:
    """The output of a connection through the network.

    It accepts the whole of each write that WASI has permitted, so that closing the socket loses no data.
    """

    filetype = 0
    __slots__ = ("_channel", "_charged", "_memory", "written_bytes")

    def __init__(self, channel: Channel, memory: HostMemory) -> None:
        self._channel, self._memory, self._charged = channel, memory, 0
        self.written_bytes = 0

    def release(self) -> None:
        """Close the stream and release its charge, because the socket has been dropped."""
        self.close()
        self._charged = BUFFER_BYTES  # every further write fails
        self._memory.hold(self, 0)

    def write(self, waker: Waker, content: bytes) -> int | None:
        if self._charged < BUFFER_BYTES:
            self._charged = min(self._charged + len(content), BUFFER_BYTES)
            if not self._memory.hold(self, self._charged):
                raise OSError(errno.ENOBUFS, "the memory limit is reached")
        count = self._channel.writer.write_beyond_capacity(waker, content)
        self.written_bytes += count or 0
        return count

    def writable(self, waker: Waker) -> bool:
        return self._channel.writer.writable(waker)

    def suspend(self) -> None:
        """Do nothing: all bytes are already in the channel."""

    def close(self) -> None:
        self._channel.writer.close()


# --- the network, and names
def _get_instance_network(caller: Caller) -> Any:
    return caller.network or object()


def _resolve(caller: Caller, _network: Any, name: str) -> Any:
    loopback, is_localhost = loopback_of(caller), name.lower().removesuffix(".") == "localhost"
    if loopback is None:
        return False, "access-denied"
    if name == _OWN_NAME or (is_localhost and caller.network is None):
        found = [str(_LOOPBACK_ADDRESSES[4])]
    elif caller.network is not None:
        found = caller.network.lookup(_idle_query_for(caller, name) if name.endswith(IDLE_SUFFIX) else name)
        if is_localhost and found:  # a grant may name `localhost`, so the network must still get the name
            loopback.alias = ip_address(found[0])
    elif _is_own_address(name):
        found = [name]
    else:
        return False, "access-denied"
    return (True, _ResolvedAddressIterator(found)) if found else (False, "invalid-argument")


def _idle_query_for(caller: Caller, name: str) -> str:
    """Complete a guest's question whether a connection is idle (`guest_protocol/idle_connections.py`).

    The node cannot see the bytes that are on their way to or from an isolated process, so it compares counts.
    """
    for each in caller.handles:
        if (
            isinstance(each, _Socket)
            and each.output
            and each.local
            and name == f"{each.local[1]}{IDLE_SUFFIX}"
        ):
            return idle_query(*each.dialled, each.read_bytes + each.output.written_bytes)
    return IDLE_SUFFIX


def _is_own_address(text: str) -> bool:
    try:
        address = ip_address(text)
    except ValueError:
        return False
    return address.is_loopback or address.is_unspecified


class _ResolvedAddressIterator:
    """An iterator over the addresses of a name."""

    __slots__ = ("_left",)

    def __init__(self, addresses: list[str]) -> None:
        self._left = addresses

    def ready(self, _waker: Waker) -> bool:
        return True

    def next(self) -> Any:
        return _wasi_address(ip_address(self._left.pop(0))) if self._left else None


def _wasi_address(address: Address) -> tuple[str, tuple[int, ...]]:
    packed = address.packed
    if address.version == 4:
        return "ipv4", tuple(packed)
    return "ipv6", tuple(int.from_bytes(packed[at : at + 2]) for at in range(0, 16, 2))


def _wasi_socket_address(address: Address, port: int) -> tuple[str, tuple[object, ...]]:
    family, numbers = _wasi_address(address)
    return family, (port, numbers) if family == "ipv4" else (port, 0, numbers, 0)


def _ip_and_port(address: Any) -> tuple[IPv4Address | IPv6Address, int]:
    family, fields = address
    if family == "ipv4":
        port, numbers = fields
        return IPv4Address(bytes(numbers)), port
    port, _flow, numbers, _scope = fields
    return IPv6Address(b"".join(number.to_bytes(2) for number in numbers)), port


def _is_plain_unicast(address: IPv4Address | IPv6Address) -> bool:
    """Return whether an address is a unicast address, and not an IPv4-mapped IPv6 address."""
    is_ipv4 = isinstance(address, IPv4Address)
    return not address.is_multicast and (
        address != _BROADCAST_ADDRESS if is_ipv4 else address.ipv4_mapped is None  # type: ignore[union-attr]  # IPv6
    )


# --- sockets
def _create_socket(caller: Caller, family: str) -> tuple[bool, _Socket | str]:
    if (loopback := loopback_of(caller)) is None:
        return False, "access-denied"
    return True, _Socket(family, caller.handles.memory, loopback, caller.handles.socket_events)


def _deny_access(_caller: Caller, *_arguments: Any) -> tuple[bool, str]:
    return False, "access-denied"


def _begin_bind(
    _caller: Caller, socket: _Socket, _network: object, address: tuple[str, object]
) -> tuple[bool, str | None]:
    if socket.state is _State.BINDING:
        return False, "concurrency-conflict"
    if socket.state is not _State.UNBOUND:
        return False, "invalid-state"
    ip, port = _ip_and_port(address)
    if address[0] != socket.family or not _is_plain_unicast(ip):
        return False, "invalid-argument"
    ip = _LOOPBACK_ADDRESSES[ip.version] if ip == socket.loopback.alias else ip
    if not (ip.is_unspecified or ip.is_loopback):
        return False, "address-not-bindable"
    try:
        socket.port = socket.loopback.bind(socket.events, ip, port)
    except SocketError as error:
        return False, str(error)
    socket.local, socket.state = (ip, socket.port.number), _State.BINDING
    return True, None


def _finish_bind(_caller: Caller, socket: _Socket) -> Any:
    if socket.state is not _State.BINDING:
        return False, "not-in-progress"
    socket.state = _State.BOUND
    return True, None


def _is_own_port(caller: Caller, loopback: Loopback, address: IPv4Address | IPv6Address) -> bool:
    """Return whether a program can mean a port of its own sandbox, and not only the host's."""
    has_subprocesses = caller.posix is not None and caller.posix.sandbox.has_subprocesses
    return address.is_loopback and (loopback.was_bound or has_subprocesses)


def _start_connect(
    caller: Caller, socket: _Socket, _network: object, address: tuple[str, object]
) -> tuple[bool, str | None]:
    if socket.state in (_State.BINDING, _State.CONNECTING):
        return False, "concurrency-conflict"
    if socket.state not in (_State.UNBOUND, _State.BOUND):
        return False, "invalid-state"
    ip, port = _ip_and_port(address)
    if not port or address[0] != socket.family or not _is_plain_unicast(ip):
        return False, "invalid-argument"
    loopback, own = socket.loopback, _LOOPBACK_ADDRESSES[ip.version]
    remote = own if ip.is_unspecified or ip == loopback.alias else ip, port
    local = socket.local or (type(ip)(0), loopback.next_client_port())
    if remote[0].is_loopback:
        local = own if local[0].is_unspecified else local[0], local[1]
        try:
            socket.end = loopback.connect(socket.events, local, remote)
        except SocketError as error:
            return False, str(error)
    if socket.end is None:
        is_own = socket.is_to_own_port = _is_own_port(caller, loopback, remote[0])
        if caller.network is None or ip.is_unspecified:
            return False, "connection-refused" if is_own else "access-denied"
        if not socket.memory.hold(socket, BUFFER_BYTES):
            return False, "out-of-memory"
        socket.dialled = str(ip), port
        socket.connecting = caller.network.connect(*socket.dialled, own_loopback=is_own)
    socket.local, socket.remote, socket.state = local, remote, _State.CONNECTING
    return True, None


def _finish_connect(caller: Caller, socket: _Socket) -> tuple[bool, str | tuple[InputStream, OutputStream]]:
    if socket.state is not _State.CONNECTING or socket.remote is None:
        return False, "not-in-progress"
    if socket.end is not None:
        return True, socket.establish(socket.end.reader, socket.end.writer)
    connecting = socket.connecting
    assert connecting is not None
    if not connecting.ready(caller):
        return False, "timeout" if socket.is_interrupted else "would-block"
    if connecting.channel is None:
        socket.state = _State.CLOSED
        socket.memory.hold(socket, 0)
        # Without a grant for it, the address is the sandbox's own, where nothing listens.
        is_own = connecting.problem == "access-denied" and socket.is_to_own_port
        return False, "connection-refused" if is_own else connecting.problem
    socket.output = _Output(connecting.channel, socket.memory)
    return True, socket.establish(connecting.channel.reader, socket.output)


def _start_listen(_caller: Caller, socket: _Socket) -> tuple[bool, str | None]:
    if socket.state is not _State.BOUND:
        return False, "invalid-state"
    socket.state = _State.STARTING_TO_LISTEN
    return True, None


def _finish_listen(_caller: Caller, socket: _Socket) -> tuple[bool, str | None]:
    if socket.state is not _State.STARTING_TO_LISTEN or socket.port is None:
        return False, "not-in-progress"
    socket.state, socket.port.is_listening = _State.LISTENING, True
    return True, None


def _accept(_caller: Caller, socket: _Socket) -> tuple[bool, str | tuple[_Socket, InputStream, OutputStream]]:
    if socket.port is None or not socket.port.is_listening:
        return False, "invalid-argument" if socket.state is _State.LISTENING else "invalid-state"
    is_interrupted, socket.is_interrupted = socket.is_interrupted, False
    if (end := socket.port.accept(socket.events)) is None:
        return False, "timeout" if is_interrupted else "would-block"
    accepted = _Socket(socket.family, socket.memory, socket.loopback, socket.events)
    accepted.end, accepted.local, accepted.remote = end, end.local, end.remote
    accepted.keep_alive = socket.keep_alive
    return True, (accepted, *accepted.establish(end.reader, end.writer))


def _shutdown(_caller: Caller, socket: _Socket, which: str) -> Any:
    if socket.streams is None:
        return False, "invalid-state"
    if which in ("send", "both"):
        socket.streams[1].close()
    if which in ("receive", "both"):
        socket.streams[0].close()
    return True, None


def _remote_address(_caller: Caller, socket: _Socket) -> Any:
    if socket.state is not _State.CONNECTED or socket.remote is None:
        return False, "invalid-state"
    return True, _wasi_socket_address(*socket.remote)


def _local_address(_caller: Caller, socket: _Socket) -> Any:
    if socket.state is _State.BINDING:
        return False, "concurrency-conflict"
    return (False, "invalid-state") if socket.local is None else (True, _wasi_socket_address(*socket.local))


def _keep_alive_count(_caller: Caller, socket: _Socket) -> tuple[bool, int]:
    failed, socket.failed = socket.failed, 0
    return True, ERRNO_TAG | failed if failed else 9


def _family(_caller: Caller, socket: _Socket) -> str:
    return socket.family


def _get_keep_alive(_caller: Caller, socket: _Socket) -> Any:
    return True, socket.keep_alive


def _set_keep_alive(_caller: Caller, socket: _Socket, on: bool) -> Any:
    socket.keep_alive = on
    return True, None


def _subscribe(_caller: Caller, addresses: _ResolvedAddressIterator) -> _ResolvedAddressIterator:
    return addresses


def _next_address(_caller: Caller, addresses: _ResolvedAddressIterator) -> Any:
    return True, addresses.next()


def _ignore_option(_caller: Caller, _socket: _Socket, value: int) -> Any:
    """Accept and ignore a socket option, because the host owns the connection. A value of 0 is invalid."""
    return (True, None) if value else (False, "invalid-argument")


def _set_listen_backlog(_caller: Caller, socket: _Socket, value: int) -> tuple[bool, str | None]:
    if socket.state in (_State.CONNECTING, _State.CONNECTED):
        return False, "invalid-state"
    if value == SHUTDOWN_BACKLOG and socket.state is _State.LISTENING and socket.port is not None:
        socket.port.stop_listening()
    return True, None


def _constant_getter(value: Any) -> Any:
    return lambda _caller, _socket: (True, value)


INSTANCE_NETWORK: Final = {"instance-network": ComponentFunction(_get_instance_network)}
TCP_CREATE_SOCKET_FUNCTIONS: Final = {"create-tcp-socket": ComponentFunction(_create_socket)}
UDP_CREATE_SOCKET_FUNCTIONS: Final = {"create-udp-socket": ComponentFunction(_deny_access)}
NAME_LOOKUP_FUNCTIONS: Final = {
    "resolve-addresses": ComponentFunction(_resolve),
    "[method]resolve-address-stream.resolve-next-address": ComponentFunction(_next_address),
    "[method]resolve-address-stream.subscribe": ComponentFunction(_subscribe),
}
TCP_FUNCTIONS: Final = {
    f"[method]tcp-socket.{name}": function
    for name, function in {
        "start-bind": ComponentFunction(_begin_bind),
        "finish-bind": ComponentFunction(_finish_bind),
        "start-connect": ComponentFunction(_start_connect),
        "finish-connect": ComponentFunction(_finish_connect),
        "start-listen": ComponentFunction(_start_listen),
        "finish-listen": ComponentFunction(_finish_listen),
        "accept": ComponentFunction(_accept),
        "set-listen-backlog-size": ComponentFunction(_set_listen_backlog),
        "is-listening": ComponentFunction(lambda _caller, socket: socket.state is _State.LISTENING),
        "local-address": ComponentFunction(_local_address),
        "remote-address": ComponentFunction(_remote_address),
        "address-family": ComponentFunction(_family),
        "shutdown": ComponentFunction(_shutdown),
        "subscribe": ComponentFunction(_SocketPollable),
        "keep-alive-enabled": ComponentFunction(_get_keep_alive),
        "set-keep-alive-enabled": ComponentFunction(_set_keep_alive),
        "keep-alive-idle-time": ComponentFunction(_constant_getter(7200 * NANOSECONDS_PER_SECOND)),
        "set-keep-alive-idle-time": ComponentFunction(_ignore_option),
        "keep-alive-interval": ComponentFunction(_constant_getter(75 * NANOSECONDS_PER_SECOND)),
        "set-keep-alive-interval": ComponentFunction(_ignore_option),
        "keep-alive-count": ComponentFunction(_keep_alive_count),
        "set-keep-alive-count": ComponentFunction(_ignore_option),
        "hop-limit": ComponentFunction(_constant_getter(64)),
        "set-hop-limit": ComponentFunction(_ignore_option),
        "receive-buffer-size": ComponentFunction(_constant_getter(REPORTED_BUFFER_BYTES)),
        "set-receive-buffer-size": ComponentFunction(_ignore_option),
        "send-buffer-size": ComponentFunction(_constant_getter(REPORTED_BUFFER_BYTES)),
        "set-send-buffer-size": ComponentFunction(_ignore_option),
    }.items()
}
