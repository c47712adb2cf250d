"""Deals the connections of one listening socket to several processes, in turn.

With a shared socket, one process would take a whole burst, and all would wake for each connection. With
`SO_REUSEPORT`, another program could bind the port too, and a dead process would keep its share.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections import deque
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    import ssl
    from collections.abc import Callable, Container, Iterator

__all__ = ["Channel", "Dealer", "Share", "receiving_connections"]

MAX_WAIT_SECONDS: Final = 1.0
"""How long a connection waits for a process that has stalled, before it goes to another."""
_RETRY_SECONDS: Final = 0.01
_CHANNEL_BYTES: Final = 8 << 10
"""Holds about 20 connections. A process that has stalled gets no more than that."""


class Share(NamedTuple):
    """One process's part of a gateway: its number, the gateway's port, and the channel of its connections."""

    number: int
    port: int
    channel: socket.socket


class Channel:
    """Carries connections to one process.

    Attributes:
        receiver: the end for the process. It stays open here too, so that connections can be taken back.
    """

    def __init__(self) -> None:
        self._sender, self.receiver = socket.socketpair(type=socket.SOCK_SEQPACKET | socket.SOCK_NONBLOCK)
        self._sender.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, _CHANNEL_BYTES)

    def send(self, connection: socket.socket) -> bool:
        """Pass on a connection, and close it here. Return False if the process is too far behind."""
        try:
            socket.send_fds(self._sender, [b"c"], [connection.fileno()])
        except OSError:
            return False
        connection.close()
        return True

    def take_back(self) -> list[socket.socket]:
        """Return the connections that the process has not received."""
        unread = []
        with contextlib.suppress(BlockingIOError):
            while True:
                unread += _receive(self.receiver)
        return unread

    def close(self) -> None:
        """Close both ends."""
        self._sender.close()
        self.receiver.close()


def _receive(receiver: socket.socket) -> list[socket.socket]:
    """Return the next connection; none if this process has too many descriptors."""
    message, descriptors, *_ = socket.recv_fds(receiver, 1, 1)
    if not message:
        raise EOFError
    connections = [socket.socket(fileno=each) for each in descriptors]
    for each in connections:
        each.set_inheritable(False)
    return connections


class Dealer:
    """Accepts connections until `close`. While no channel takes one, the others wait in the backlog.

    Attributes:
        channels: those of the processes that are serving.
    """

    def __init__(self, *listeners: socket.socket) -> None:
        self.channels: deque[Channel] = deque()
        self._listeners = listeners
        self._loop = asyncio.get_running_loop()
        self._accepted: deque[socket.socket] = deque()
        self._retry: asyncio.TimerHandle | None = None
        self._check: asyncio.TimerHandle | None = None
        for listener in listeners:
            listener.setblocking(False)

    def start(self) -> None:
        """Start or continue to accept connections."""
        self._retry = None
        for listener in self._listeners:
            self._loop.add_reader(listener, self._accept, listener)
        self._deal()

    def remove(self, channel: Channel) -> None:
        """Give the connections that wait for an ended process to the others."""
        if channel in self.channels:
            self.channels.remove(channel)
            self._accepted += channel.take_back()
            self._deal()

    def _accept(self, listener: socket.socket) -> None:
        try:
            self._accepted.append(listener.accept()[0])
        except BlockingIOError, ConnectionAbortedError:
            return
        except OSError:  # such as a lack of descriptors
            self._pause()
        self._deal()

    def _deal(self, stalled: Container[Channel] = ()) -> None:
        while self._accepted:
            for _ in range(len(self.channels)):
                self.channels.rotate(-1)
                if self.channels[-1] not in stalled and self.channels[-1].send(self._accepted[0]):
                    break
            else:
                self._pause()
                return
            self._accepted.popleft()
            self._check = self._check or self._loop.call_later(MAX_WAIT_SECONDS, self._deal_unread)

    def _deal_unread(self) -> None:
        self._check = None
        unread = {channel: found for channel in self.channels if (found := channel.take_back())}
        for found in unread.values():
            self._accepted += found
        self._deal(unread)

    def _pause(self) -> None:
        for listener in self._listeners:
            self._loop.remove_reader(listener)
        self._retry = self._retry or self._loop.call_later(_RETRY_SECONDS, self.start)

    def close(self) -> None:
        """Close the listening sockets, so that new clients are refused."""
        for timer in filter(None, (self._retry, self._check)):
            timer.cancel()
        while self.channels:
            self._accepted += self.channels.pop().take_back()
        while self._accepted:
            self._accepted.pop().close()
        for listener in self._listeners:
            self._loop.remove_reader(listener)
            listener.close()


@contextlib.contextmanager
def receiving_connections(
    share: Share, protocol: Callable[[], asyncio.Protocol], tls: ssl.SSLContext | None
) -> Iterator[None]:
    """Serve the connections that a `Dealer` sends during the block."""
    loop, opening = asyncio.get_running_loop(), set[asyncio.Task[None]]()

    async def serve(connection: socket.socket) -> None:
        try:
            await loop.connect_accepted_socket(protocol, connection, ssl=tls)
        except OSError:  # a failed handshake, which strangers must not be able to put into the log
            connection.close()

    def receive() -> None:
        try:
            for connection in _receive(share.channel):
                opening.add(task := loop.create_task(serve(connection), name="new connection"))
                task.add_done_callback(opening.discard)
        except BlockingIOError:  # the dealer has taken it back
            pass
        except EOFError:
            loop.remove_reader(share.channel)

    loop.add_reader(share.channel, receive)
    try:
        yield
    finally:
        loop.remove_reader(share.channel)
        share.channel.close()
        for task in opening:
            task.cancel()
