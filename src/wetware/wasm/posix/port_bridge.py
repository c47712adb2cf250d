"""Joins two streams of the host to a port of a sandbox's loopback. No guest code copies the bytes.

Invariants:

1. It looks only in the sandbox's own table of ports, and never asks a granted network.
2. It holds at most one part of the bytes. The loopback charges its own queues to the sandbox.
3. Both streams are closed exactly once, also if the connection is refused.
"""

from __future__ import annotations

import errno
from ipaddress import ip_address
from typing import TYPE_CHECKING, Final

from wetware.wasm.sandbox_access import PORT_PART_BYTES
from wetware.wasm.wasi2.loopback import SocketError, SocketEvents

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.caller import Caller
    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.outputs import Output
    from wetware.wasm.wasi2.loopback import End

__all__ = ["PortBridge"]

_ADDRESSES: Final = ip_address("127.0.0.1"), ip_address("::1")


class PortBridge:
    """One connection, and the waker of its streams. Only `wake` may be called from another thread.

    Args:
        source, output: The bytes to and from the port.
        later: Schedules a callback. It must not call that at once, because wakers run under locks.
    """

    def __init__(
        self, source: Input, output: Output, later: Callable[[Callable[[], object]], object]
    ) -> None:
        self._source: Input | None = source
        self._output: Output | None = output
        self._later = later
        self._end: End | None = None
        self._unwritten = b""

    def connect(self, root: Caller, port: int, request: bytes) -> int:
        """Connect to a port, and write `request`. Return 0, or an errno."""
        try:
            self._end = end = self._open(root, port)
            if request:
                end.writer.write(self, request)
        except OSError as error:
            self.close(resets=True)
            return error.errno or errno.EIO
        self._transfer()
        return 0

    def _open(self, root: Caller, port: int) -> End:
        if root.handles is not None and (loopback := root.handles.loopback) is not None:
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
        except OSError:  # the server must not take a part of its input for the whole
            self.close(resets=True)
        if self._source is None and self._output is None:
            self.close()

    def _send(self, source: Input, end: End) -> bool:
        """Pass bytes on to the server until one side must wait. Return False if this direction has ended."""
        try:
            while end.writer.writable(self) and (part := source.read(self, PORT_PART_BYTES)) is not None:
                if not part:
                    return False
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
