"""The worker's side of an isolated guest's network: the node opens connections, and passes them as sockets.

A worker cannot open connections itself. It requests an address and port, and receives one end of a socket
pair. The node relays the bytes between the other end and the real connection.
"""

from __future__ import annotations

import json
import os
import select
import socket
from functools import partial
from typing import TYPE_CHECKING

from wetware.wasm.isolation import messages
from wetware.wasm.isolation.messages import U32

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.isolation.streams import Link
    from wetware.wasm.streams.channel import Channel
    from wetware.wasm.streams.waker import Waker

__all__ = ["NodeNetwork", "SubprocessNetwork", "socket_from_descriptor"]


def socket_from_descriptor(descriptor: int) -> socket.socket:
    """Wrap a received descriptor as a socket.

    The socket type is passed explicitly, because workers are not allowed to query it.
    """
    return socket.socket(socket.AF_UNIX, socket.SOCK_STREAM, 0, descriptor)


class _ConnectionAttempt:
    """A pending connection through the node. Implements `wasi2.network.ConnectionAttempt`."""

    __slots__ = ("_hang_up", "channel", "problem")

    def __init__(self, hang_up: Callable[[], object]) -> None:
        self._hang_up = hang_up
        self.channel: Channel | None = None
        self.problem = ""

    def ready(self, _waker: Waker) -> bool:
        return self.channel is not None or bool(self.problem)

    def close(self) -> None:
        if self.channel is not None:
            self.channel.reader.close()
            self.channel.writer.close()
        self._hang_up()


class NodeNetwork:
    """The implementation of `wasi2.network.Network` that is used in workers.

    Args:
        link: The link to the node.
        make_channel: Wraps a socket in a channel, whose bytes the worker then relays.
        fail_channel: Fails such a channel, after the bytes that are in its socket.
    """

    def __init__(
        self,
        link: Link,
        make_channel: Callable[[socket.socket], Channel],
        fail_channel: Callable[[Channel], None],
    ) -> None:
        self._link = link
        self._make_channel, self._fail_channel = make_channel, fail_channel
        self._attempts: dict[int, _ConnectionAttempt] = {}  # until the guest closes them
        self._count = 0
        self._lookup_responses: list[list[str]] = []  # the response, once it has arrived
        self.activity = self._seen = 0  # counts of events on the sockets

    def lookup(self, name: str) -> list[str]:
        """Resolve a name. This blocks the thread, as the guest is waiting anyway."""
        self._lookup_responses.clear()
        self._link.send_in_full(messages.LOOKUP_REQUEST, name.encode(errors="replace"))
        while not self._lookup_responses:
            select.select([self._link], [], [])
            self._link.receive()
        return self._lookup_responses.pop()

    def connect(self, address: str, port: int, *, own_loopback: bool = False) -> _ConnectionAttempt:
        port |= messages.OWN_LOOPBACK_FLAG if own_loopback else 0
        self._count += 1
        number = U32.pack(self._count)
        connecting = _ConnectionAttempt(partial(self._hang_up, self._count))
        self._attempts[self._count] = connecting
        self._link.send_in_full(messages.CONNECT_REQUEST, number + U32.pack(port) + address.encode())
        return connecting

    def open_http_exchange(self) -> _ConnectionAttempt:
        return self.connect("", messages.HTTP_EXCHANGE_PORT)

    def _hang_up(self, number: int) -> None:
        self._attempts.pop(number, None)
        self._link.send_in_full(messages.CONNECTION_CLOSED, U32.pack(number))

    def poll_activity(self, _waker: Waker) -> bool:
        before, self._seen = self._seen, self.activity
        return before != self._seen

    def on_response(self, kind: int, content: bytes, files: list[int]) -> None:
        """Handle a response from the node."""
        if kind == messages.LOOKUP_RESPONSE:
            self._lookup_responses.append(json.loads(content))
            return
        self.activity += 1
        connecting = self._attempts.get(U32.unpack_from(content)[0])
        if kind == messages.CONNECTION_LOST:
            if connecting is not None and connecting.channel is not None:
                self._fail_channel(connecting.channel)
            return
        problem = content[U32.size :].decode()
        if connecting is None:  # the guest has given up; the node counts the connection until it is closed
            if not problem:
                os.close(files.pop(0))
        elif problem:
            connecting.problem = problem
        else:
            connecting.channel = self._make_channel(socket_from_descriptor(files.pop(0)))


class SubprocessNetwork:
    """The root's network as a subprocess sees it. Each process must learn of activity for itself."""

    def __init__(self, network: NodeNetwork) -> None:
        self._network, self._seen = network, network.activity
        self.lookup, self.connect = network.lookup, network.connect
        self.open_http_exchange = network.open_http_exchange

    def poll_activity(self, _waker: Waker) -> bool:
        before, self._seen = self._seen, self._network.activity
        return before != self._seen
