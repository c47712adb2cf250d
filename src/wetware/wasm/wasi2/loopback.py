"""A sandbox's own loopback: TCP between its processes, as queues of bytes in memory.

Invariants:

1. Each sandbox has its own table of ports. Nothing here uses a socket of the host.
2. Ports, connections and unread bytes are charged to the sandbox's root, because they can outlive a writer.
3. One lock guards a loopback. It is not the sandbox's lock, which can be held during calls to the disk.
4. A connection's end belongs to one process, and each change wakes only that process.
5. A port stays bound until its last holder closes it. A connection belongs to the holder that accepts it.
"""

from __future__ import annotations

import errno
import os
import threading
from collections import Counter, deque
from typing import TYPE_CHECKING, Final

from wetware.wasm.common.abi import FILETYPE_SOCKET_STREAM

if TYPE_CHECKING:
    from ipaddress import IPv4Address, IPv6Address

    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.streams.waker import Waker

    Address = IPv4Address | IPv6Address

__all__ = ["End", "Loopback", "Port", "SocketError", "SocketEvents", "loopback_of"]

CAPACITY_BYTES: Final = 256 << 10
"""The unread bytes at which a writer must wait. The write that reaches this size is accepted whole."""
MAX_UNACCEPTED: Final = 4096
"""The maximum number of connections that wait for `accept`, whatever backlog the program has asked for."""
CLIENT_PORTS: Final = range(49_152, 61_000)
SERVER_PORTS: Final = range(61_000, 65_536)
"""The choices for port 0. Linux chooses lower ones, so these hide no granted server that was started so."""
_OBJECT_BYTES: Final = 3 << 10
"""The memory of a port, or of one direction of a connection without its bytes."""
_CHUNK_BYTES: Final = 64
"""The memory of a queued write, without its bytes."""

_creation_lock: Final = threading.Lock()


class SocketError(Exception):
    """A failed operation. Its argument is the error code of `wasi:sockets`."""


def loopback_of(caller: Caller) -> Loopback | None:
    """Return the loopback of a process's sandbox, creating it on first use, or None if it cannot have one."""
    root = caller if caller.posix is None else caller.posix.sandbox.root_fiber
    if not caller.program.has_loopback or (handles := root.handles) is None:
        return None
    with _creation_lock:
        loopback: Loopback = handles.loopback or Loopback(root)
        handles.loopback = loopback
    if caller.handles.socket_events is None:
        caller.handles.socket_events = SocketEvents(caller, loopback)
    return loopback


class SocketEvents:
    """Tells one process of changes to its sockets.

    Attributes:
        is_awaited: Whether the process has found a socket not ready since it was last woken.
        joins: An inherited port, which the process's next `bind` may share.
    """

    __slots__ = ("_has_activity", "_lock", "_waker", "is_awaited", "joins")

    def __init__(self, waker: Waker | None, loopback: Loopback) -> None:
        self._waker = waker
        self.joins: Port | None = None
        self._lock = loopback.lock
        self._has_activity = self.is_awaited = False

    def notify(self) -> None:
        """Record a change. Requires the lock."""
        self._has_activity = True
        if self.is_awaited and (waker := self._waker) is not None:
            self.is_awaited = False
            waker.wake()

    def poll_activity(self) -> bool:
        """Return whether a socket has changed since the last call. If not, the process will be woken."""
        with self._lock:
            had_activity, self._has_activity = self._has_activity, False
            self.is_awaited |= not had_activity
            return had_activity

    def close(self) -> None:
        """Forget the process, which has ended. The peers of its connections still refer to this object."""
        self._waker = self.joins = None


class Loopback:
    """The ports of one sandbox. Thread-safe.

    Attributes:
        alias: The address that a granted network has returned for `localhost`, or None.
        was_bound: Whether it has ever had a port.
    """

    def __init__(self, root: Caller) -> None:
        self.lock = threading.RLock()
        self.alias: Address | None = None
        self.was_bound = False
        self._root: Caller | None = root
        self._ports: dict[tuple[int, int], dict[Address, Port]] = {}  # by IP version and number
        self._clients = 0
        self._unaccepted_events = SocketEvents(None, self)

    def charge(self, more: int) -> bool:
        """Charge or release memory. Return False if a limit refuses it. Requires the lock."""
        return self._root is not None and self._root.charge_memory(more)

    def close(self) -> None:
        """Refuse all further memory, because the root has ended."""
        with self.lock:
            self._root = None

    def next_client_port(self) -> int:
        """Return a local port for a socket that connects without being bound."""
        with self.lock:
            self._clients += 1
            return CLIENT_PORTS[self._clients % len(CLIENT_PORTS)]

    def find(self, address: Address, number: int) -> Port | None:
        """Return the port that is bound to exactly this address, or None."""
        with self.lock:
            return self._ports.get((address.version, number), {}).get(address)

    def bind(self, events: SocketEvents, address: Address, number: int) -> Port:
        """Reserve a port, or any free one for 0. Raises `SocketError`."""
        with self.lock:
            number = number or self._free_port(address.version)
            taken = self._ports.get((address.version, number), {})
            inherited, events.joins = events.joins, None
            if inherited is not None and inherited is taken.get(address):
                inherited.hold(events)
                return inherited
            if address in taken or type(address)(0) in taken or (taken and address.is_unspecified):
                raise SocketError("address-in-use")
            if not self.charge(_OBJECT_BYTES):
                raise SocketError("out-of-memory")
            port = taken[address] = Port(self, events, address, number)
            self._ports[address.version, number], self.was_bound = taken, True
            return port

    def _free_port(self, version: int) -> int:
        # Not with `random`: a guest would advance the host program's generator, and learn its state.
        start = int.from_bytes(os.urandom(4)) % len(SERVER_PORTS)
        for numbers in (SERVER_PORTS[start:], SERVER_PORTS[:start]):
            for number in numbers:
                if (version, number) not in self._ports:
                    return number
        raise SocketError("address-in-use")

    def unbind(self, port: Port) -> None:
        """Free a port. Requires the lock."""
        key = port.address.version, port.number
        del self._ports[key][port.address]
        if not self._ports[key]:
            del self._ports[key]
        self.charge(-_OBJECT_BYTES)

    def connect(
        self, events: SocketEvents, local: tuple[Address, int], remote: tuple[Address, int]
    ) -> End | None:
        """Return a new connection's client end, or None if nothing listens there. Raises `SocketError`."""
        with self.lock:
            port = self._port_for(*remote)
            if port is None or not port.is_listening:
                return None
            if len(port.unaccepted) >= MAX_UNACCEPTED:
                raise SocketError("connection-refused")
            if not self.charge(2 * _OBJECT_BYTES):
                raise SocketError("out-of-memory")
            server = self._unaccepted_events
            there, back = _Queue(self, events, server), _Queue(self, server, events)
            port.unaccepted.append(End(there, back, remote, local))
            port.notify()
            return End(back, there, local, remote)

    def _port_for(self, address: Address, number: int) -> Port | None:
        taken = self._ports.get((address.version, number), {})
        return taken.get(address) or taken.get(type(address)(0))

    def withdraw(self, client: End) -> None:
        """Close the server's end of a connection, with its unread bytes, unless it has been accepted.

        The oldest one stays: `select` may have reported it, and `accept` would then block.
        """
        with self.lock:
            if (port := self._port_for(*client.remote)) is None:
                return
            server = next(filter(client.is_peer_of, port.unaccepted), None)
            if server is not None and server is not port.unaccepted[0]:
                port.unaccepted.remove(server)
                server.close()


class Port:
    """A bound port, and the server ends of the connections that wait at it.

    Attributes:
        holders: The number of sockets of each process. None stands for descriptors on their way to a child.
    """

    __slots__ = ("_loopback", "address", "holders", "is_listening", "number", "unaccepted")

    def __init__(self, loopback: Loopback, events: SocketEvents, address: Address, number: int) -> None:
        self._loopback, self.address, self.number = loopback, address, number
        self.holders: Counter[SocketEvents | None] = Counter([events])
        self.is_listening = False
        self.unaccepted: deque[End] = deque()

    def hold(self, events: SocketEvents | None) -> None:
        """Add a holder."""
        with self._loopback.lock:
            self.holders[events] += 1

    def notify(self) -> None:
        """Tell all holders of a change. Requires the lock."""
        for events in filter(None, self.holders):
            events.notify()

    def is_ready(self, events: SocketEvents) -> bool:
        """Return whether `accept` need not wait. Otherwise the process will be woken."""
        with self._loopback.lock:
            is_ready = bool(self.unaccepted) or not self.is_listening
            events.is_awaited |= not is_ready
            return is_ready

    def accept(self, events: SocketEvents) -> End | None:
        """Give the oldest connection to a process. Return None if there is none."""
        with self._loopback.lock:
            if not self.unaccepted:
                return None
            end = self.unaccepted.popleft()
            end.assign(events)
            return end

    def stop_listening(self) -> None:
        """Refuse further connections, and reset those that were not accepted."""
        with self._loopback.lock:
            self.is_listening = False
            self.notify()
            while self.unaccepted:
                self.unaccepted.pop().close(resets=True)

    def close(self, events: SocketEvents | None) -> None:
        """Remove a holder, and free the port after the last one."""
        with self._loopback.lock:
            self.holders[events] -= 1
            if not self.holders[events]:
                del self.holders[events]
            if not self.holders:
                self.stop_listening()
                self._loopback.unbind(self)


class _Queue:
    """One direction of a connection. Callers hold the lock.

    Attributes:
        size: The memory of the chunks.
        offset: The number of bytes of the first chunk that were read.
        is_ended: Whether the writer has finished.
        is_reset: Whether the reader gets an error instead of the end.
        is_shut: Whether the reader no longer waits for bytes.
        is_abandoned: Whether the reader's socket is closed.
    """

    __slots__ = (
        *("chunks", "is_abandoned", "is_ended", "is_reset", "is_shut", "loopback", "offset", "reader"),
        *("size", "writer"),
    )

    def __init__(self, loopback: Loopback, writer: SocketEvents, reader: SocketEvents) -> None:
        self.loopback, self.writer, self.reader = loopback, writer, reader
        self.chunks: deque[bytes] = deque()
        self.size = self.offset = 0
        self.is_ended = self.is_reset = self.is_shut = self.is_abandoned = False

    def take(self, limit: int) -> bytes:
        """Remove and return the oldest bytes."""
        parts, freed = [], 0
        while self.chunks and limit:
            parts.append(part := self.chunks[0][self.offset : self.offset + limit])
            limit -= len(part)
            self.offset += len(part)
            if self.offset == len(self.chunks[0]):
                freed += len(self.chunks.popleft()) + _CHUNK_BYTES
                self.offset = 0
        self.release(freed)
        return b"".join(parts)

    def release(self, size: int) -> None:
        """Stop counting chunks that were removed."""
        if self.size >= CAPACITY_BYTES:
            self.writer.notify()
        if size:
            self.size -= size
            self.loopback.charge(-size)


class _Reader:
    """The `Input` of a connection's end."""

    filetype = FILETYPE_SOCKET_STREAM
    __slots__ = ("_queue",)

    def __init__(self, queue: _Queue) -> None:
        self._queue = queue

    def available(self, _waker: Waker) -> int | None:
        queue = self._queue
        with queue.loopback.lock:
            if queue.chunks:
                return len(queue.chunks[0]) - queue.offset
            if queue.is_ended or queue.is_shut:
                return 0
            queue.reader.is_awaited = True
            return None

    def read(self, waker: Waker, limit: int) -> bytes | None:
        queue = self._queue
        with queue.loopback.lock:
            if queue.is_reset and not queue.chunks:
                raise ConnectionResetError(errno.ECONNRESET, "the connection was reset")
            return None if self.available(waker) is None else queue.take(limit)

    def close(self) -> None:
        with self._queue.loopback.lock:
            self._queue.is_shut = True
            self._queue.reader.notify()


class _Writer:
    """The `Output` of a connection's end. It accepts the whole of each write that WASI has permitted."""

    filetype = FILETYPE_SOCKET_STREAM
    __slots__ = ("_queue",)

    def __init__(self, queue: _Queue) -> None:
        self._queue = queue

    def writable(self, _waker: Waker) -> bool:
        queue = self._queue
        with queue.loopback.lock:
            if queue.is_ended:
                raise BrokenPipeError(errno.EPIPE, "the connection is closed")
            is_full = queue.size >= CAPACITY_BYTES
            queue.writer.is_awaited |= is_full
            return not is_full

    def write(self, waker: Waker, content: bytes) -> int | None:
        queue = self._queue
        with queue.loopback.lock:
            if not self.writable(waker):
                return None
            if queue.is_abandoned:  # as with TCP, only the answer to this write tells of it
                queue.is_ended = True
            elif queue.loopback.charge(size := len(content) + _CHUNK_BYTES):
                queue.size += size
                queue.chunks.append(content)
                queue.reader.notify()
            else:
                raise OSError(errno.ENOBUFS, "the memory limit is reached")
            return len(content)

    def suspend(self) -> None:
        """Do nothing: all bytes are already in the queue."""

    def close(self) -> None:
        with self._queue.loopback.lock:
            self._queue.is_ended = True
            self._queue.reader.notify()
            self._queue.writer.notify()


class End:
    """One end of a connection, with its own address and its peer's."""

    __slots__ = ("_incoming", "_outgoing", "local", "reader", "remote", "writer")

    def __init__(
        self, incoming: _Queue, outgoing: _Queue, local: tuple[Address, int], remote: tuple[Address, int]
    ) -> None:
        self._incoming, self._outgoing, self.local, self.remote = incoming, outgoing, local, remote
        self.reader, self.writer = _Reader(incoming), _Writer(outgoing)

    def is_peer_of(self, other: End) -> bool:
        """Return whether both ends belong to one connection."""
        return self._outgoing is other._incoming

    def assign(self, events: SocketEvents) -> None:
        """Give this end to a process. Requires the lock."""
        self._incoming.reader = self._outgoing.writer = events

    def close(self, *, resets: bool = False) -> None:
        """Discard the unread bytes. The peer can still read those that were sent. Call this once."""
        incoming, loopback = self._incoming, self._incoming.loopback
        with loopback.lock:
            self._outgoing.is_reset = resets
            self.writer.close()
            incoming.is_abandoned = incoming.is_shut = True
            incoming.chunks.clear()
            incoming.release(incoming.size)
            if self._outgoing.is_abandoned:
                loopback.charge(-2 * _OBJECT_BYTES)
