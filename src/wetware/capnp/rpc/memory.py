"""In-process connections: a connected pair on one event loop, and a pipe whose owner transfers the bytes.

Invariants:

1. The other end handles sent messages in order, in a later turn of the loop, as over a network.
2. A `Pipe` has no transport: its owner receives the outgoing bytes and supplies the incoming ones. Guests'
   connections are pipes.
3. If the owner takes no bytes, a pipe fills only up to its limits: calls then wait, and `feed` accepts no
   more.
"""


# ruff: noqa: SLF001 - the two ends of a pair look into each other

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from wetware.capnp.rpc.exceptions import DisconnectedError
from wetware.capnp.rpc.transport import Link

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp.rpc.core.capability import Cap
    from wetware.capnp.rpc.runner import Runner
    from wetware.capnp.rpc.transport import Options

__all__ = ["MemoryLink", "Pipe"]

_MAX_RESUMED_BYTES: Final = 1 << 20
"""The size of the chunks in which a pipe passes on its queue. Bytes in its owner do not count as unsent."""


class MemoryLink(Link):
    """The transport of an in-process connection. Each end has its own instance."""

    def __init__(self, runner: Runner, bootstrap: Callable[[], Cap | None] | None, options: Options) -> None:
        super().__init__(runner, bootstrap, options)
        self._other: MemoryLink | None = None
        self._incoming: list[Any] = []
        self._scheduled = False

    def join(self, other: MemoryLink) -> None:
        """Connect this end of the connection to the other end."""
        self._other, other._other = other, self

    def send(self, pieces: list[Any]) -> None:
        """Queue bytes for the other end."""
        other = self._other
        if other is None:
            return
        other._incoming += pieces
        if not other._scheduled:
            other._scheduled = True
            self.runner.loop.call_soon(other._deliver_incoming)

    def _deliver_incoming(self) -> None:
        self._scheduled = False
        incoming, self._incoming = self._incoming, []
        if incoming:
            self.receive(bytes(incoming[0]) if len(incoming) == 1 else b"".join(incoming))
        elif self._other is None:
            self.end_after_input("the other end has closed the connection")

    def close_gracefully(self) -> None:
        """Disconnect; the other end still reads what was sent."""
        other, self._other = self._other, None
        if other is not None:
            other._other = None
            if not other._scheduled:
                other._scheduled = True
            self.runner.loop.call_soon(other._on_peer_closed)

    def _on_peer_closed(self) -> None:
        if self._incoming:
            self._deliver_incoming()
        self.end_after_input("the other end has closed the connection")

    def kill(self, why: str) -> None:
        """End the connection now."""
        self.peer.connection.disconnect(DisconnectedError(why))
        self.runner.agenda.run()
        self.peer.encoder.take()
        self.ended(why)

    async def close(self) -> None:
        """End the connection. The other end still handles the messages that were already sent."""
        if not self.closed.done():
            self.flush()
            self.ended("this side has closed the connection")


class Pipe(Link):
    """A connection without a transport. Its owner, such as the host of a guest, transfers the bytes.

    Args:
        runner: the loop's runner.
        bootstrap: returns the bootstrap capability for the peer.
        options: the connection's options; a pipe has no keep-alive.
        put: a callback that consumes all the given bytes for the peer, and returns whether it can accept
            more. After returning False, the callback receives no more bytes until `resume_sending` is called,
            except for the final bytes of the connection.
        changed: called when `accepts_input` or `has_ended` changes, or `waiting` changes while `put` is full.
    """

    def __init__(
        self,
        runner: Runner,
        bootstrap: Callable[[], Cap | None] | None,
        options: Options,
        put: Callable[[bytes | bytearray], bool],
        changed: Callable[[], None],
    ) -> None:
        super().__init__(runner, bootstrap, options)
        self._put = put
        self._changed = changed
        self._unsent = bytearray()
        self._full = False
        self._is_shut_down = False
        self._was_accepting_input = True

    def feed(self, data: bytes) -> bool:
        """Receive bytes from the peer; return whether more are accepted now.

        If the result is False, wait for the `changed` callback before passing more bytes.
        """
        if not self._is_shut_down:
            self._process_input(self.peer.feed, data)
        return not self._is_shut_down and (not self.peer.held or self.should_read)

    @property
    def accepts_input(self) -> bool:
        """Whether `feed` accepts bytes now."""
        return not self._is_shut_down and self.should_read

    @property
    def waiting(self) -> int:
        """The number of bytes queued for the peer."""
        return self.peer.encoder.queued_bytes

    @property
    def has_ended(self) -> bool:
        """Whether the pipe has ended."""
        return self._is_shut_down

    def resume_sending(self) -> None:
        """Resume sending, because the pipe's output callback (`put`) accepts bytes again."""
        self._full = False
        while self._unsent and not (self._full or self._is_shut_down):
            chunk = self._unsent[:_MAX_RESUMED_BYTES]
            del self._unsent[:_MAX_RESUMED_BYTES]
            self.send([chunk])
        if not self._full:  # only now: `put` may measure the queue
            self.peer.encoder.probe = None
        self.drained()

    def send(self, pieces: list[Any]) -> None:
        """Pass bytes to the pipe's output callback (`put`), or queue them while that callback is full."""
        if self._is_shut_down:
            return
        content = pieces[0] if len(pieces) == 1 else b"".join(pieces)
        if self._full:
            self._unsent += content
            self._changed()
        elif not self._put(content):
            self._full = True
            self.peer.encoder.probe = self._unsent.__len__

    def update_flow_control(self) -> None:
        was_open, self._was_accepting_input = self._was_accepting_input, self.accepts_input
        if self._was_accepting_input and not was_open:
            self._changed()

    def close_gracefully(self) -> None:
        """Stop reading, and pass the queued bytes to `put`."""
        if not self._is_shut_down:
            self._is_shut_down = True
            if self._unsent:
                self._put(self._unsent)
                self._unsent = bytearray()
            self.peer.encoder.probe = None
            self._changed()

    def end(self, why: str = "the peer has closed the connection") -> None:
        """Handle the end of the peer's stream."""
        if not self.closed.done():
            self.ended(why)

    def kill(self, why: str) -> None:
        """End the connection now."""
        self.peer.connection.disconnect(DisconnectedError(why))
        self.runner.agenda.run()
        self.peer.encoder.take()
        self._unsent.clear()
        self.end(why)

    async def close(self) -> None:
        """End the connection after passing on the queued bytes."""
        self.flush()
        self.end("this side has closed the connection")
