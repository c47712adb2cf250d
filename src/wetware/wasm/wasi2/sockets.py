"""`wasi:sockets`: outgoing TCP connections for a process that has been granted a network.

Invariants:

1. Without a network, every function that would create a socket fails, so the others are unreachable.
2. The host's `Network` object resolves names and connects; this module does neither.
3. A process can only open TCP connections: it can neither listen nor send datagrams.
4. Each function behaves as the specification requires for the socket's state. The local address is only
   recorded: no port of the host is bound.
5. A connection is charged its whole receive buffer, which the peer can fill at any time, and as much of its
   send buffer as the process has written.

Source: `wasi:sockets@0.2.9` (github.com/WebAssembly/WASI, `wasip2/sockets`).
"""

from __future__ import annotations

import errno
import random
from enum import Enum, auto
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import TYPE_CHECKING, Any, Final

from wetware.wasm.component.hostcall import ComponentFunction
from wetware.wasm.limits import CHANNEL_BUFFER_BYTES
from wetware.wasm.wasi2.io import InputStream, OutputStream
from wetware.wasm.wasi2.network import ConnectionAttempt, Network

if TYPE_CHECKING:
    from wetware.wasm.caller import Caller
    from wetware.wasm.host_memory import HostMemory
    from wetware.wasm.streams.channel import Channel
    from wetware.wasm.streams.waker import Waker

__all__ = [
    "INSTANCE_NETWORK",
    "NAME_LOOKUP_FUNCTIONS",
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
EPHEMERAL_PORT_RANGE: Final = (49_152, 65_536)
"""The range of local ports for sockets that are bound to port 0."""
_BROADCAST_ADDRESS: Final = IPv4Address("255.255.255.255")
_WILDCARD_ADDRESSES: Final = {"ipv4": ("ipv4", (0, (0,) * 4)), "ipv6": ("ipv6", (0, 0, (0,) * 8, 0))}


class _State(Enum):
    """The state of a socket."""

    UNBOUND = auto()
    BINDING = auto()
    BOUND = auto()
    CONNECTING = auto()
    CONNECTED = auto()
    CLOSED = auto()
    """The connection attempt has failed."""


class _Socket:
    """A TCP socket of a process."""

    __slots__ = (
        "address",
        "connecting",
        "family",
        "given_up",
        "keep_alive",
        "local",
        "memory",
        "output",
        "state",
    )

    def __init__(self, family: str, memory: HostMemory) -> None:
        self.memory = memory
        self.family = family
        self.state = _State.UNBOUND
        self.keep_alive = False
        self.given_up = False
        self.local: Any = None
        self.address: Any = None
        self.connecting: ConnectionAttempt | None = None
        self.output: _Output | None = None

    def bind(self, address: Any) -> None:
        """Set the local address; port 0 stands for a random one."""
        family, (port, *rest) = address
        self.local = family, (port or random.randrange(*EPHEMERAL_PORT_RANGE), *rest)  # noqa: S311 - a port is not secret

    def ready(self, waker: Waker) -> bool:
        """Return True if `finish-connect` has a result, or if no connection attempt was started."""
        return self.connecting is None or self.connecting.ready(waker)

    def on_interrupted(self) -> None:
        """Abandon the connection attempt, because the process was interrupted while waiting."""
        self.given_up = True

    def drop(self) -> None:
        if self.connecting is not None:
            self.connecting.close()
            if self.connecting.channel is not None:  # a stream or a pollable may outlive the socket
                self.connecting.channel.reader.close()
        if self.output is not None:
            self.output.release()
        self.memory.hold(self, 0)


class _SocketPollable:
    """The pollable of a socket. Dropping it neither closes the socket nor releases its charge."""

    __slots__ = ("on_interrupted", "ready")

    def __init__(self, _caller: Caller, socket: _Socket) -> None:
        self.ready, self.on_interrupted = socket.ready, socket.on_interrupted


class _Output:
    """A socket's output stream.

    It accepts the whole of each write that WASI has permitted, so that closing the socket loses no data.
    """

    filetype = 0
    __slots__ = ("_channel", "_charged", "_memory")

    def __init__(self, channel: Channel, memory: HostMemory) -> None:
        self._channel, self._memory, self._charged = channel, memory, 0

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
        return self._channel.writer.write_beyond_capacity(waker, content)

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
    if caller.network is None:
        return False, "access-denied"
    found = caller.network.lookup(name)
    return (True, _ResolvedAddressIterator(found)) if found else (False, "invalid-argument")


class _ResolvedAddressIterator:
    """An iterator over the addresses of a name."""

    __slots__ = ("_left",)

    def __init__(self, addresses: list[str]) -> None:
        self._left = addresses

    def ready(self, _waker: Waker) -> bool:
        return True

    def next(self) -> Any:
        return _wasi_address(self._left.pop(0)) if self._left else None


def _wasi_address(address: str) -> tuple[str, tuple[int, ...]]:
    parsed = ip_address(address)
    packed = parsed.packed
    if parsed.version == 4:
        return "ipv4", tuple(packed)
    return "ipv6", tuple(int.from_bytes(packed[at : at + 2]) for at in range(0, 16, 2))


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
    return (
        (False, "access-denied") if caller.network is None else (True, _Socket(family, caller.handles.memory))
    )


def _deny_access(_caller: Caller, *_arguments: Any) -> tuple[bool, str]:
    return False, "access-denied"


def _begin_bind(_caller: Caller, socket: _Socket, _network: Any, address: Any) -> Any:
    if socket.state is _State.BINDING:
        return False, "concurrency-conflict"
    if socket.state is not _State.UNBOUND:
        return False, "invalid-state"
    ip, _port = _ip_and_port(address)
    if address[0] != socket.family or not _is_plain_unicast(ip):
        return False, "invalid-argument"
    if not (ip.is_unspecified or ip.is_loopback):
        return False, "address-not-bindable"
    socket.bind(address)
    socket.state = _State.BINDING
    return True, None


def _finish_bind(_caller: Caller, socket: _Socket) -> Any:
    if socket.state is not _State.BINDING:
        return False, "not-in-progress"
    socket.state = _State.BOUND
    return True, None


def _start_connect(
    caller: Caller, socket: _Socket, _network: object, address: tuple[str, object]
) -> tuple[bool, str | None]:
    if socket.state in (_State.BINDING, _State.CONNECTING):
        return False, "concurrency-conflict"
    if socket.state not in (_State.UNBOUND, _State.BOUND) or caller.network is None:
        return False, "invalid-state"
    ip, port = _ip_and_port(address)
    if not port or address[0] != socket.family or ip.is_unspecified or not _is_plain_unicast(ip):
        return False, "invalid-argument"
    if not socket.memory.hold(socket, BUFFER_BYTES):
        return False, "out-of-memory"
    if socket.local is None:
        socket.bind(_WILDCARD_ADDRESSES[socket.family])
    socket.address = address
    socket.connecting = caller.network.connect(str(ip), port)
    socket.state = _State.CONNECTING
    return True, None


def _finish_connect(caller: Caller, socket: _Socket) -> tuple[bool, str | tuple[InputStream, OutputStream]]:
    connecting = socket.connecting
    if connecting is None or socket.state is not _State.CONNECTING:
        return False, "not-in-progress"
    if not connecting.ready(caller):
        return False, "timeout" if socket.given_up else "would-block"
    if connecting.channel is None:
        socket.state = _State.CLOSED
        socket.memory.hold(socket, 0)
        return False, connecting.problem
    socket.state = _State.CONNECTED
    socket.output = _Output(connecting.channel, socket.memory)
    return True, (
        InputStream(connecting.channel.reader, owned=True),
        OutputStream(socket.output, owned=True),
    )


def _start_listen(_caller: Caller, socket: _Socket) -> Any:
    return False, "not-supported" if socket.state is _State.BOUND else "invalid-state"


def _finish_listen(_caller: Caller, _socket: _Socket) -> Any:
    return False, "not-in-progress"


def _accept(_caller: Caller, _socket: _Socket) -> Any:
    return False, "invalid-state"


def _shutdown(_caller: Caller, socket: _Socket, which: str) -> Any:
    if socket.output is None or socket.connecting is None or socket.connecting.channel is None:
        return False, "invalid-state"
    if which in ("send", "both"):
        socket.output.close()
    if which in ("receive", "both"):
        socket.connecting.channel.reader.close()
    return True, None


def _remote_address(_caller: Caller, socket: _Socket) -> Any:
    return (True, socket.address) if socket.state is _State.CONNECTED else (False, "invalid-state")


def _local_address(_caller: Caller, socket: _Socket) -> Any:
    if socket.state is _State.BINDING:
        return False, "concurrency-conflict"
    return (False, "invalid-state") if socket.local is None else (True, socket.local)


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


def _set_listen_backlog(caller: Caller, socket: _Socket, value: int) -> Any:
    if socket.state in (_State.CONNECTING, _State.CONNECTED):
        return False, "invalid-state"
    return _ignore_option(caller, socket, value)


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
        "is-listening": ComponentFunction(lambda _caller, _socket: False),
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
        "keep-alive-count": ComponentFunction(_constant_getter(9)),
        "set-keep-alive-count": ComponentFunction(_ignore_option),
        "hop-limit": ComponentFunction(_constant_getter(64)),
        "set-hop-limit": ComponentFunction(_ignore_option),
        "receive-buffer-size": ComponentFunction(_constant_getter(REPORTED_BUFFER_BYTES)),
        "set-receive-buffer-size": ComponentFunction(_ignore_option),
        "send-buffer-size": ComponentFunction(_constant_getter(REPORTED_BUFFER_BYTES)),
        "set-send-buffer-size": ComponentFunction(_ignore_option),
    }.items()
}
