"""Serves the connections to a sandbox's ports, as `sandbox.capnp:Ports`.

Invariants:

1. Each connection's buffers are charged to the sandbox. A connection is refused unless `PORT_HEADROOM_BYTES`
   remain when the queues of all are full, so that visitors cannot bring the sandbox to a limit.
2. Releasing a connection closes it and empties its buffers, whatever the sandbox does.
3. A cut stream does not look complete: a read fails after an error or the sandbox's end, and a release
   between `write` and `end` resets the connection.

Tests: `tests/api/test_sandbox_forward.py`.
"""

from __future__ import annotations

import asyncio
import errno
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError, ClosedError, LimitError, LocalError
from wetware.schema.tcp_capnp import Connection_Server
from wetware.services.tcp.capability import MAX_CHUNK_BYTES
from wetware.wasm.isolation.sandbox_messages import WINDOW_BYTES
from wetware.wasm.limits import INPUT_BUFFER_BYTES
from wetware.wasm.posix.sandbox_access import PORT_HEADROOM_BYTES, PORT_PART_BYTES
from wetware.wasm.streams.inputs import PipeInput
from wetware.wasm.streams.outputs import PipeOutput
from wetware.wasm.wasi2.loopback import CAPACITY_BYTES

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.host.buffer_charge import BufferCharge
    from wetware.schema.sandbox_capnp import Ports_ConnectResults_Fields
    from wetware.schema.tcp_capnp import ByteSource_PullResults_Fields
    from wetware.wasm.posix.sandbox_access import SandboxAccess
    from wetware.wasm.streams.waker import Waker

__all__ = ["PortConnections"]

MAX_CONNECTIONS: Final = 128
MAX_VISITOR_CONNECTIONS: Final = 112
CONNECTION_BYTES: Final = INPUT_BUFFER_BYTES + PORT_PART_BYTES + WINDOW_BYTES
_QUEUE_BYTES: Final = 2 * (CAPACITY_BYTES + PORT_PART_BYTES)
"""What the loopback may later charge for a connection."""


class PortConnections:
    """The open connections to one sandbox."""

    def __init__(self, access: SandboxAccess, buffers: BufferCharge) -> None:
        self._access = access
        self._buffers = buffers
        self._open: set[_Connection] = set()
        connections = self._open
        buffers.add_source(lambda: len(connections) * CONNECTION_BYTES)

    async def connect(
        self, port: int, request: memoryview, check: Callable[[], None], *, is_visitor: bool
    ) -> Ports_ConnectResults_Fields:
        """See `Ports.connect`. `check` raises if the sandbox has ended, or its holder is revoked."""
        _check_size(request, PORT_PART_BYTES)
        allowed = MAX_VISITOR_CONNECTIONS if is_visitor else MAX_CONNECTIONS
        if len(self._open) >= allowed:
            raise LimitError(
                f"the sandbox's ports have {allowed} connections: close one, or retry later",
                limit="connections",
                used=len(self._open) + 1,
                allowed=allowed,
            )
        connection = _Connection(self._access, check, self._open.discard)
        self._open.add(connection)
        try:
            needed = CONNECTION_BYTES + len(self._open) * _QUEUE_BYTES + PORT_HEADROOM_BYTES
            if self._buffers.spare_bytes < needed or not self._buffers.fits():
                raise OSError(errno.ENOBUFS, "the memory is full")
            connection.disconnect = await self._access.connect(
                port, bytes(request), connection.outgoing, connection.incoming, connection.on_cut
            )
            reply = await connection.read(PORT_PART_BYTES) if request else b""
        except BaseException as error:
            connection.released()
            if not isinstance(error, OSError):
                raise
            check()
            return {"errno": error.errno or errno.EIO}
        return {"connection": connection, "reply": reply}


def _check_size(content: memoryview, allowed: int) -> None:
    if len(content) > allowed:
        raise LocalError(f"cannot write {len(content)} bytes in one call: send at most {allowed}")


class _Outgoing(PipeInput):
    """A pipe that tells when its reader has finished."""

    def __init__(self) -> None:
        super().__init__()
        self.closed = asyncio.Event()

    def close(self) -> None:
        super().close()
        self.closed.set()


class _Incoming(PipeOutput):
    """A pipe that refuses what is written after it was closed."""

    __slots__ = ()

    def write(self, waker: Waker, content: bytes) -> int | None:
        if self._ended:
            raise BrokenPipeError(errno.EPIPE, "the client has left")
        return super().write(waker, content)


class _Connection(Connection_Server):
    SERIAL_STREAMS = False  # or a blocked write holds back `pull`, and an echo deadlocks

    def __init__(
        self, access: SandboxAccess, check: Callable[[], None], on_release: Callable[[_Connection], None]
    ) -> None:
        self.outgoing = _Outgoing()
        self.incoming = _Incoming(PORT_PART_BYTES)
        self.disconnect: Callable[[bool], None] = lambda _resets: None
        self._access = access
        self._check = check
        self._on_release = on_release
        self._reading = asyncio.Lock()
        self._has_written = False
        self._is_cut = False

    def on_cut(self) -> None:
        self._is_cut = True

    async def read(self, limit: int) -> bytes:
        async with self._reading:
            content = await self.incoming.read(limit)
        self._check()
        if not content and self._access.is_ending:
            raise ClosedError("the sandbox has ended; create a new one")
        if not content and self._is_cut:
            raise BrokenError("the connection was reset: the server has stopped, or the memory is full")
        return content

    async def pull(self, *, limit: int, context: object) -> ByteSource_PullResults_Fields:
        if not limit:
            raise LocalError("cannot pull 0 bytes: request at least one")
        return {"content": await self.read(limit)}

    async def write(self, *, content: memoryview, context: object) -> None:
        self._check()
        _check_size(content, MAX_CHUNK_BYTES)
        self._has_written = True
        try:
            await self.outgoing.feed(content)  # a copy would not be charged
        except BrokenError:
            raise BrokenError("cannot write: the sandbox has closed the connection") from None

    async def end(self, *, context: object) -> None:
        self._check()
        await self.outgoing.feed(b"")  # waits for the earlier writes
        self.outgoing.feed_eof()
        await self.outgoing.closed.wait()  # or a release could discard the last bytes

    def released(self) -> None:
        self.disconnect(self._has_written and not self.outgoing.closed.is_set())
        self.outgoing.close()
        self.incoming.close()
        self.incoming.read_nowait()
        self._on_release(self)
