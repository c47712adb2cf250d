"""The node's side of an isolated guest's sockets.

Invariants:

1. As for any guest, its `Network` decides which addresses it can reach.
2. At most `MAX_CONNECTIONS` connections are pending or open at a time.
3. No connection is relayed for more than `LINGER_SECONDS` after its guest has ended.
"""

from __future__ import annotations

import asyncio
import json
import socket
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.wasm.isolation import messages
from wetware.wasm.isolation.channel_socket import ChannelSocket
from wetware.wasm.isolation.messages import MAX_CONNECTIONS, U32, MessageError

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.streams.network import ConnectionAttempt, Network
    from wetware.wasm.streams.waker import Waker

__all__ = ["NetworkServer"]

LINGER_SECONDS: Final = 60.0
_MAX_NAME_BYTES: Final = 1024


class NetworkServer:
    """Opens connections on behalf of one guest.

    Args:
        network: The network that the guest can reach.
        send: Sends the worker a message, optionally with one end of a socket pair.
    """

    def __init__(self, network: Network, send: Callable[[int, bytes, socket.socket | None], None]) -> None:
        self._network = network
        self._send = send
        self._pending: dict[int, ConnectionAttempt] = {}
        self._hung_up: set[int] = set()
        self._open: dict[int, tuple[ConnectionAttempt, ChannelSocket]] = {}
        self._linger_timer: asyncio.TimerHandle | None = None

    def handle_request(self, kind: int, content: bytes) -> None:
        """Handle a request for a lookup or a connection. Raises `MessageError`."""
        if kind == messages.LOOKUP_REQUEST:
            found = self._network.lookup(content[:_MAX_NAME_BYTES].decode(errors="replace"))
            self._send(messages.LOOKUP_RESPONSE, json.dumps(found).encode(), None)
            return
        if len(content) < 2 * U32.size:
            raise MessageError("a connection request is truncated")
        number, port = U32.unpack_from(content)[0], U32.unpack_from(content, U32.size)[0]
        own_loopback, port = bool(port & messages.OWN_LOOPBACK_FLAG), port & ~messages.OWN_LOOPBACK_FLAG
        is_exchange = port == messages.HTTP_EXCHANGE_PORT
        if number in self._pending or number in self._open or not (is_exchange or 0 < port < 1 << 16):
            raise MessageError("a connection request has a duplicate id or an invalid port")
        if len(self._pending) + len(self._open) >= MAX_CONNECTIONS:
            self._send(messages.CONNECT_RESPONSE, U32.pack(number) + b"new-socket-limit", None)
            return
        if is_exchange:
            self._pending[number] = self._network.open_http_exchange()
            return
        address = content[2 * U32.size :][:_MAX_NAME_BYTES].decode(errors="replace")
        self._pending[number] = self._network.connect(address, port, own_loopback=own_loopback)

    def report_connections(self, waker: Waker) -> None:
        """Tell the worker which pending connections have succeeded or failed."""
        for number, connecting in list(self._pending.items()):
            if not connecting.ready(waker):
                continue
            del self._pending[number]
            if connecting.channel is None:
                self._send(messages.CONNECT_RESPONSE, U32.pack(number) + connecting.problem.encode(), None)
                continue
            try:
                own, theirs = socket.socketpair()
            except OSError:  # the node is out of descriptors
                connecting.close()
                self._send(messages.CONNECT_RESPONSE, U32.pack(number) + b"new-socket-limit", None)
                continue
            theirs.setblocking(False)
            ended, failed = partial(self._close_if_drained, number), partial(self._report_loss, number)
            carrier = ChannelSocket(own, connecting.channel, ended, failed)
            self._open[number] = connecting, carrier
            self._send(messages.CONNECT_RESPONSE, U32.pack(number), theirs)

    def _report_loss(self, number: int) -> None:
        if number in self._open and number not in self._hung_up:
            self._send(messages.CONNECTION_LOST, U32.pack(number), None)

    def hang_up(self, number: int) -> None:
        """Send a connection's remaining bytes and close it, because the guest has closed its socket."""
        begun = self._pending.pop(number, None)
        if begun is not None:
            begun.close()
        elif number in self._open:
            self._hung_up.add(number)
            self._close_if_drained(number)

    def _close_if_drained(self, number: int) -> None:
        """Close a connection if the guest has closed its socket and all of the guest's bytes have arrived."""
        if number in self._hung_up and self._open[number][1].is_finished:
            self._close_connection(number)

    def _close_connection(self, number: int) -> None:
        connecting, carrier = self._open.pop(number)
        self._hung_up.discard(number)
        carrier.close()
        connecting.close()
        if self._linger_timer is not None and not self._open:
            self._linger_timer.cancel()  # it keeps the guest's network alive

    def _stop_lingering(self) -> None:
        for number in list(self._open):
            self._close_connection(number)

    def close(self) -> None:
        """Close every connection, because the guest has ended."""
        for number in (*self._pending, *self._open):
            self.hang_up(number)
        if self._open:  # a peer that never reads would keep them open for good
            self._linger_timer = asyncio.get_running_loop().call_later(LINGER_SECONDS, self._stop_lingering)
