"""Joins two streams of the host to a port of a sandbox's loopback. No guest code copies the bytes.

Invariants:

1. It looks only in the sandbox's own table of ports, and never asks a granted network.
2. It holds at most one part of the bytes. The loopback charges its own queues to the sandbox.
3. Both streams are closed exactly once, also if the connection is refused.
4. Its bytes never take the last `PORT_HEADROOM_BYTES` of the sandbox's `memory`.
"""

from __future__ import annotations

import errno
from ipaddress import ip_address
from typing import TYPE_CHECKING, Final

from wetware.wasm.posix.sandbox_access import PORT_HEADROOM_BYTES, PORT_PART_BYTES
from wetware.wasm.wasi2.loopback import SocketError, SocketEvents

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.posix.sandbox import Sandbox
    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.outputs import Output
    from wetware.wasm.wasi2.loopback import End, Loopback

__all__ = ["PortBridge"]

_ADDRESSES: Final = ip_address("127.0.0.1"), ip_address("::1")


class PortBridge:
    """One connection, and the waker of its streams. Only `wake` may be called from another thread.

    Args:
        sandbox: The owner of the port.
        source, output: The bytes to and from the port.
        later: Schedules a callback. It must not call that at once, because wakers run under locks.
        on_cut: Called before `output` is closed, if an error has ended the connection.
    """

    def __init__(
        self,
        sandbox: Sandbox,
        source: Input,
        output: Output,
        later: Callable[[Callable[[], object]], object],
        on_cut: Callable[[], None],
    ) -> None:
        self._sandbox = sandbox
        self._on_cut = on_cut
        self._source: Input | None = source
        self._output: Output | None = output
        self._later = later
        self._end: End | None = None
        self._unwritten = b""

    def connect(self, port: int, request: bytes) -> int:
        """Connect to a port, and write `request`. Return 0, or an errno."""
        try:
            self._end = end = self._open(port)
            if request:
                end.writer.write(self, request)
        except OSError as error:
            self.close(resets=True)
            return error.errno or errno.EIO
        self._transfer()
        return 0

    def _check_headroom(self) -> None:
        if self._sandbox.usage.free_bytes < PORT_HEADROOM_BYTES:
            raise OSError(errno.ENOBUFS, "the memory is nearly full")

    @property
    def _loopback(self) -> Loopback | None:
        handles = self._sandbox.root_fiber.handles
        return None if handles is None else handles.loopback

    def _open(self, port: int) -> End:
        if (loopback := self._loopback) is not None:
            self._check_headroom()
            events = SocketEvents(self, loopback)
            own_port = loopback.next_client_port()
            for address in _ADDRESSES:
                try:
                    end: End | None = loopback.connect(events, (address, own_port), (address, port))
                except SocketError:
                    raise OSError(errno.ENOBUFS, "the backlog or the memory is full") from None
                if end is not None:
                    return end
        raise OSError(errno.ECONNREFUSED, "nothing listens there")

    def close(self, *, resets: bool = False) -> None:
        """End both directions. With `resets`, the server gets an error instead of the end of its input."""
        end, self._end = self._end, None
        if end is not None:
            # Or a server that does not accept would keep the requests of all visitors who have left.
            if self._source is not None and (loopback := self._loopback) is not None:
                loopback.withdraw(end)
            end.close(resets=resets)
        self._close_source()
        self._close_output()

    def wake(self) -> None:
        self._later(self._transfer)

    def call_on_loop(self, callback: Callable[[], object]) -> None:
        self._later(callback)

    def _close_source(self) -> None:
        source, self._source = self._source, None
        if source is not None:
            source.close()

    def _close_output(self) -> None:
        output, self._output = self._output, None
        self._unwritten = b""
        if output is not None:
            output.close()

    def _transfer(self) -> None:
        if (end := self._end) is None:
            return
        try:
            if self._source is not None and not self._send(self._source, end):
                end.writer.close()
                self._close_source()
            if self._output is not None and not self._receive(end, self._output):
                self._close_output()
        except OSError:  # neither side must take a part of its input for the whole
            if self._output is not None:
                self._on_cut()
            self.close(resets=True)
        if self._source is None and self._output is None:
            self.close()

    def _send(self, source: Input, end: End) -> bool:
        """Pass bytes on to the server until one side must wait. Return False if this direction has ended."""
        try:
            while end.writer.writable(self) and (part := source.read(self, PORT_PART_BYTES)) is not None:
                if not part:
                    return False
                self._check_headroom()
                end.writer.write(self, part)
        except BrokenPipeError:  # it may have responded without reading everything
            return False
        return True

    def _receive(self, end: End, output: Output) -> bool:
        """Like `_send`, for the server's bytes."""
        while (part := self._unwritten or end.reader.read(self, PORT_PART_BYTES)) is not None:
            if not part:
                return False
            taken = output.write(self, part) or 0
            self._unwritten = part[taken:]
            if not taken:
                break
        return True
