"""The relay's part of a relayed stream: it joins two TCP connections that present tickets.

The handshake, TLS and the login then run from end to end, so the relay copies only ciphertext.
Source: RFC 6062 (TURN for TCP). Tests: `tests/cluster/test_relaying.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import resource
import secrets
import socket
from typing import TYPE_CHECKING, Final

from wetware.capnp.rpc.socket_transport import SocketTransport
from wetware.cluster.core.handshake import CHALLENGE_BYTES
from wetware.cluster.net.dialer import STEP_TIMEOUT_SECONDS, UnreachableError
from wetware.errors import LimitError

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.cluster.keys.identity import PeerId
    from wetware.cluster.net.relay_links import Link

__all__ = ["RelayStreams"]

MAX_STREAMS: Final = 4096
MAX_STREAMS_PER_MEMBER: Final = 256
MAX_BYTES_PER_SECOND: Final = 128 << 20
_MIN_READ_COST_BYTES: Final = 4 << 10
"""The minimum charge for a read, which also limits the rate of small messages."""
_READ_BYTES: Final = 64 << 10
_BURST_SECONDS: Final = 0.01


class RelayStreams:
    """Issues tickets, and copies the bytes of streams within this node's limits."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._tickets: dict[bytes, tuple[PeerId, asyncio.Future[socket.socket]]] = {}
        self._callers: list[PeerId] = []  # one entry per stream
        self._busy_until = 0.0
        self.buffer = memoryview(bytearray(_READ_BYTES))

    @contextlib.contextmanager
    def _ticket(self, holder: PeerId) -> Iterator[tuple[bytes, asyncio.Future[socket.socket]]]:
        ticket = secrets.token_bytes(CHALLENGE_BYTES)
        arrived: asyncio.Future[socket.socket] = self._loop.create_future()
        self._tickets[ticket] = holder, arrived
        try:
            yield ticket, arrived
        except BaseException:
            if arrived.done() and not arrived.cancelled():
                arrived.result().close()
            raise
        finally:
            del self._tickets[ticket]

    def redeem(self, holder: PeerId, ticket: bytes, transport: asyncio.Transport) -> bool:
        """Take over an incoming connection if its hello has an unused ticket. Return whether it has."""
        found = self._tickets.get(ticket)
        if found is None or found[0] != holder or found[1].done():
            return False
        with contextlib.suppress(OSError):  # out of descriptors: the stream times out
            found[1].set_result(socket.socket(fileno=os.dup(transport.get_extra_info("socket").fileno())))
        transport.abort()
        return True

    async def call_back(self, link: Link, *, relayed: bool) -> socket.socket:
        """Have the other end of a link connect to this node, and return that connection."""
        with self._ticket(link.peer) as (ticket, arrived):
            try:
                async with asyncio.timeout(STEP_TIMEOUT_SECONDS):
                    await link.remote.call_back(ticket=ticket, relayed=relayed)
                    return await arrived
            except TimeoutError:
                raise UnreachableError(f"{link.peer} did not call back") from None

    async def relay(self, caller: Link, callee: Link, issued: asyncio.Future[bytes]) -> None:
        """Run one stream until it ends. `issued` gets the caller's ticket when the callee has connected."""
        # Streams may use half of the descriptors. The node needs the rest for its own connections and files.
        total = min(MAX_STREAMS, resource.getrlimit(resource.RLIMIT_NOFILE)[0] // 4)
        share = min(MAX_STREAMS_PER_MEMBER, total // 4)
        if len(self._callers) >= total or self._callers.count(caller.peer) >= share:
            raise LimitError(
                f"too many relayed streams (maximum {total}, and {share} per member): add a reachable node",
                limit="connections",
            )
        with contextlib.ExitStack() as stack:
            self._callers.append(caller.peer)
            stack.callback(self._callers.remove, caller.peer)
            ended = asyncio.Event()
            for link in (caller, callee):
                link.streams.add(ended.set)
                stack.callback(link.streams.discard, ended.set)
            called = SocketTransport(await self.call_back(callee, relayed=True))
            stack.callback(called.abort)
            if issued.cancelled() or caller.connection.is_closed:
                return
            with self._ticket(caller.peer) as (ticket, arrived):
                issued.set_result(ticket)
                calling = SocketTransport(await asyncio.wait_for(arrived, STEP_TIMEOUT_SECONDS))
            stack.callback(calling.abort)
            one, other = _End(self, calling, ended), _End(self, called, ended)
            one.other, other.other = other, one
            await ended.wait()

    def charge(self, size: int) -> float:
        """Charge a read to the rate limit. Return the seconds that its stream has to wait, if positive."""
        now = self._loop.time()
        self._busy_until = max(self._busy_until, now) + max(size, _MIN_READ_COST_BYTES) / MAX_BYTES_PER_SECOND
        return self._busy_until - now - _BURST_SECONDS


class _End(asyncio.BufferedProtocol):
    """One of a stream's two connections. It reads only while the other one can write."""

    other: _End

    def __init__(self, streams: RelayStreams, transport: SocketTransport, ended: asyncio.Event) -> None:
        self._streams = streams
        self._ended = ended
        self._pauses = 0
        self.is_lost = False
        self.transport = transport
        transport.set_protocol(self)
        transport.resume_reading()

    def get_buffer(self, sizehint: int) -> memoryview:  # noqa: ARG002 - the signature is asyncio's
        return self._streams.buffer

    def buffer_updated(self, nbytes: int) -> None:
        self.other.transport.write(self._streams.buffer[:nbytes])
        if (delay := self._streams.charge(nbytes)) > 0:
            self.pause()
            asyncio.get_running_loop().call_later(delay, self.resume)

    def pause(self) -> None:
        self._pauses += 1
        self.transport.pause_reading()

    def resume(self) -> None:
        self._pauses -= 1
        if not self._pauses:
            self.transport.resume_reading()

    def pause_writing(self) -> None:
        self.other.pause()

    def resume_writing(self) -> None:
        self.other.resume()

    def connection_lost(self, exc: Exception | None) -> None:
        self.is_lost = True
        if exc is not None or self.other.is_lost:
            self._ended.set()
        else:
            # Closing the other socket while it has unread bytes would reset it, and lose the last messages.
            self.other.transport.write_eof()
