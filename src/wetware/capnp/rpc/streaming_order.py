"""The callee's side of streaming: an object handles one streaming call at a time.

Invariants:

1. While a streaming call runs, all other calls of its object wait, in the order of sending. So a method that
   ends a stream, such as `done`, starts after the whole stream was handled.
2. After a streaming call fails, every later call of the object fails with the same error, because the caller
   does not check each answer.
3. Neither applies to a class that sets `SERIAL_STREAMS = False`.

Source: https://capnproto.org/language.html#streaming-methods, and the C++ implementation's local clients.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from wetware.capnp.rpc.core.local import Host, LocalCall, LocalCap

__all__ = ["StreamingOrder", "blocks_other_calls", "streaming_order_of"]


def blocks_other_calls(call: LocalCall) -> bool:
    """Return whether a pending call is a streaming call that blocks other calls to the same object."""
    if call.cap is None:
        return False
    server = call.cap.server
    client = getattr(server, "_client", None)
    if server is None or client is None or not server.SERIAL_STREAMS:
        return False
    method = client.METHODS.get((call.interface_id, call.method_id))
    return method is not None and method.streaming


def streaming_order_of(cap: LocalCap) -> StreamingOrder:
    """Return an object's streaming state, creating it on first use."""
    if cap.streaming is None:
        cap.streaming = StreamingOrder(cap.host)
    return cap.streaming


class StreamingOrder:
    """Queues the calls to one object while a streaming call to that object is in progress.

    Attributes:
        error: the error of a failed streaming call.
    """

    __slots__ = ("_busy", "_host", "_waiting", "error")

    def __init__(self, host: Host) -> None:
        self._host = host
        self._busy = False
        self._waiting: deque[LocalCall] = deque()
        self.error: BaseException | None = None

    def begin(self) -> None:
        """Start queuing other calls, because the handler of a streaming call has suspended."""
        self._busy = True

    def admits(self, call: LocalCall) -> bool:
        """Return True if a call may start now. Otherwise queue it or fail it."""
        if self.error is not None:
            call.finish(None, self.error)
            return False
        if self._busy:
            self._waiting.append(call)
            return False
        return True

    def end(self, error: BaseException | None) -> None:
        """Start the queued calls, or fail them with `error`."""
        self.error = error
        if self._waiting:
            self._host.agenda.post(StreamingOrder._start_queued_calls, self)
        else:
            self._busy = False

    def _start_queued_calls(self) -> None:
        self._busy = False
        while self._waiting and not self._busy:
            self._host.start(self._waiting.popleft())
