"""A guest's RPC connection to its host: Cap'n Proto directly on the channel, without an asyncio transport.

Invariants:

1. The event loop collects outgoing data just before it waits, and delivers incoming data afterwards, all in
   one host call. So each loop iteration makes at most one such write. Data that should not wait for this
   iteration's tasks is written immediately.
2. Data that the host cannot accept yet is buffered here, and counts as unsent (`Encoder.probe`). If that is
   much, the program pauses while the host takes it, or its other tasks could fill the memory with replies.
3. The connection ends when either side closes it. Data sent before that is still delivered if the host
   accepts it in time.
4. A process has one connection, on one event loop. Another loop takes it over only while the first does not
   run, and has neither calls nor capabilities on it. Otherwise its calls are relayed (`relay.py`).
"""

from __future__ import annotations

import asyncio
import sys
from collections import deque
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, Final, cast

from wetware.capnp.rpc.core.limits import Limits
from wetware.capnp.rpc.exceptions import DisconnectedError
from wetware.capnp.rpc.runner import Runner
from wetware.capnp.rpc.transport import Link, Options
from wetware.capnp.rpc.vat import Connection, Vat
from wetware.errors import LocalError
from wetware.guest import host
from wetware.guest.loop import CLAIMING
from wetware.schema.host_object_capnp import HostObject

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from wetware.capnp.rpc.core.capability import Cap
    from wetware.guest.loop import GuestLoop

__all__ = ["CONNECTIONS", "HOST_CONNECTION_OPTIONS", "GuestLink", "connected_loop"]
__all__ += ["link_if_free", "link_on", "pinned_loop"]

HOST_CONNECTION_OPTIONS: Final = Options(
    limits=Limits(
        calls_out=1020,  # the host refuses more than 1,024
        patient_interface=HostObject._id,  # noqa: SLF001 - of a generated class
        call_bytes_out=16 << 20,
        send_bytes=24 << 20,  # more than the host sends in calls before they wait
    ),
    keep_alive=0,  # the host is local
)
_MEMORY_PER_CALL_BYTE: Final = 4
"""The host charges twice the size of the calls in progress, and ends a guest if that exceeds its memory."""
_MAX_CALL_BYTES: Final = 88 << 20
"""The host refuses more than 96 MiB of calls in progress."""

MAX_PIGGYBACK_BYTES: Final = 64 * 1024
"""The maximum data to piggyback on a poll. More than this is written separately."""
MAX_BUFFERED_WRITE_BYTES: Final = 256 * 1024
"""The most buffered data to offer in one write. Offering all of it each time would take quadratic time."""
MAX_JOINED_BYTES: Final = 2 << 20
"""The most data to copy in order to save writes."""
MAX_UNSENT_BYTES: Final = 8 << 20
"""The amount of buffered data above which a write waits for the host."""
_MAX_WRITE_WAIT_SECONDS: Final = 1.0
"""How long a write waits without progress. The host may in turn be waiting for this guest to read."""
_OUT_OF_MEMORY: Final = "the RPC connection was closed, because its messages do not fit: raise `memory`"


class GuestLink(Link):
    """The RPC connection, driven by the guest's event loop.

    Args:
        loop: The guest's event loop.
        runner: The RPC runner of that loop.
        bootstrap: Returns the capability that the host may request.
        options: The connection options. Keep-alive is not supported.

    Attributes:
        interest: The channel events to wait for (`host.READABLE`, `host.WRITABLE`).
        in_worker: `WorkerExchange.exchange`, if the process runs in a worker.
    """

    def __init__(
        self,
        loop: GuestLoop,
        runner: Runner,
        bootstrap: Callable[[], Cap | None] | None,
        options: Options,
    ) -> None:
        super().__init__(runner, bootstrap, options)
        self._loop = loop
        self._unsent: deque[memoryview] = deque()  # one buffer would need twice its size to grow
        self._unsent_bytes = 0
        self._flushed: asyncio.Future[None] | None = None
        self._is_shut_down = False
        self._is_host_stalled = False
        self.interest = host.READABLE
        loop.attach_connection(self)
        exchange = host.WorkerExchange()
        self.in_worker = exchange.exchange if exchange.open() else None
        self.peer.connection.takes_frames = True  # an older node refuses this interpreter
        self.peer.ask_for_frames()

    @property
    def has_open_calls(self) -> bool:
        """Whether a call is in flight, and was not cancelled."""
        connection = self.peer.connection
        return bool(connection.flow.waiting) or not all(
            each.done for each in connection.questions.entries.values()
        )

    @property
    def has_capabilities(self) -> bool:
        """Whether either side holds a capability of the other, apart from the granted ones by name."""
        return bool(self.peer.connection.imports.entries or self.peer.connection.exports.entries)

    def move_to(self, loop: GuestLoop) -> bool:
        """Let the running loop take over the connection. Return False if invariant 4 forbids that."""
        if self._loop.is_running() or _pins or self.has_open_calls or self.has_capabilities:
            return False
        if not self._is_shut_down:
            loop.check_no_connection()
            self._loop.detach_connection(self)
            loop.attach_connection(self)
        self._loop = loop
        self.use_runner(Runner.current())
        return True

    # --- called by the event loop
    def handle_queued_messages(self) -> None:
        """Handle the next messages that have arrived already."""
        self.peer.queue_rest_of_batch()
        if self.peer.held:
            self._process_queued_messages()

    def send_lone_call(self) -> None:
        """Send the only open call now, so that the host works on it while other tasks compute."""
        if len(self.peer.connection.questions.entries) == 1:
            super().flush()

    def take_outgoing(self) -> bytes:
        """Return the bytes to write with the next poll."""
        agenda = self.runner.agenda
        if agenda.due:  # so that releases from this iteration go out in the same write
            agenda.run()
        encoder = self.peer.encoder
        if not encoder.pieces:
            return b""
        if self._unsent or encoder.size > MAX_PIGGYBACK_BYTES:
            super().flush()  # `self.flush` would leave it to this very poll, and so never send it
            return b""
        pieces: list[Any] = encoder.take()
        return b"".join(pieces)  # which does not copy a single `bytes`

    def feed(self, content: bytes) -> None:
        """Handle received bytes. Empty bytes mean EOF."""
        try:
            if content:
                more = self.peer.feed(content, 0 if self.blocked else self.options.messages_per_turn)
                self._schedule_next_step(more=more)
            elif not self._is_shut_down:
                self.ended("the host has closed the connection")
        except MemoryError:  # a message is missing now, and its caller would wait for ever
            self.kill(_OUT_OF_MEMORY)
            self._loop.call_exception_handler({"message": _OUT_OF_MEMORY})
        except Exception as error:  # noqa: BLE001 - report our own bugs without ending the loop or a task
            self._loop.call_exception_handler(
                {"message": "failed to handle data from the host", "exception": error}
            )

    def write(self, content: bytes | bytearray) -> None:
        """Write as much as the host accepts now, and buffer the rest."""
        try:
            taken = 0 if self._unsent else host.write(content)
        except BrokenPipeError:
            self.close_gracefully()
            self.ended("the host has closed the connection")
            return
        if taken < len(content):
            view = memoryview(content)
            for start in range(taken, len(view), MAX_BUFFERED_WRITE_BYTES):
                self._unsent.append(memoryview(bytes(view[start : start + MAX_BUFFERED_WRITE_BYTES])))
            self._unsent_bytes += len(view) - taken
            self.peer.encoder.probe = lambda: self._unsent_bytes
            self.update_flow_control()

    def writable(self) -> None:
        """Flush buffered data, now that the host has space."""
        try:
            while self._unsent:
                taken = host.write(self._unsent[0])
                self._is_host_stalled &= not taken
                self._unsent_bytes -= taken
                if rest := self._unsent.popleft()[taken:]:
                    self._unsent.appendleft(rest)
                    break
        except BrokenPipeError:
            self._unsent.clear()
            self.close_gracefully()
            self.ended("the host has closed the connection")
        if not self._unsent:
            self.peer.encoder.probe = None
            if self._flushed is not None:
                self._flushed.set_result(None)
                self._flushed = None
            self.drained()
        else:
            self.update_flow_control()

    # --- Link
    def flush(self) -> None:
        # Large replies cannot wait for the poll: a whole batch of calls would add theirs before it.
        if not self._loop.will_poll_next or self.peer.encoder.size > MAX_PIGGYBACK_BYTES:
            super().flush()

    def send(self, pieces: list[Any]) -> None:
        """Write data to the host immediately."""
        try:
            if len(pieces) > 1 and sum(map(len, pieces)) <= MAX_JOINED_BYTES:
                pieces = [b"".join(pieces)]
            pieces.reverse()
            while pieces and not self._is_shut_down:
                self.write(pieces.pop())  # which frees each before the next is copied
            if self._unsent:
                self._wait_for_host()
        except MemoryError:  # messages are missing now, and their callers would wait for ever
            pieces.clear()
            self._unsent.clear()
            self.close_gracefully()
            self._loop.call_exception_handler({"message": _OUT_OF_MEMORY})
            self._loop.call_soon(self.ended, _OUT_OF_MEMORY)  # the sender is in the middle of its message

    def _wait_for_host(self) -> None:
        while self._unsent and self._unsent_bytes > MAX_UNSENT_BYTES and not self._is_host_stalled:
            before = self._unsent_bytes
            host.wait(host.WRITABLE, _MAX_WRITE_WAIT_SECONDS)
            self.writable()
            self._is_host_stalled = self._unsent_bytes == before

    def on_calls_waiting(self) -> None:
        """Also allow as many calls as the memory limit does. Most guests never need to look that up."""
        super().on_calls_waiting()
        flow = self.peer.connection.flow
        if sys.platform == "wasi" and flow.room.max_bytes == self.options.limits.call_bytes_out:
            from wetware.guest.runner.file_control import run_command

            _used, memory_limit, *_others = run_command("/", "usage").split()
            fitting = int(memory_limit) // _MEMORY_PER_CALL_BYTE
            flow.room.max_bytes = min(max(fitting, flow.room.max_bytes), _MAX_CALL_BYTES)
            flow.resume()

    def _wake(self) -> None:
        """Do nothing: the event loop polls by itself."""

    def update_flow_control(self) -> None:
        if not self._is_shut_down:
            self.interest = (host.READABLE if self.should_read else 0) | (
                host.WRITABLE if self._unsent else 0
            )
            self._loop.update_interest()

    def close_gracefully(self) -> None:
        """Detach from the event loop. Data that the host has not accepted is lost."""
        if not self._is_shut_down:
            self._is_shut_down = True
            self._loop.detach_connection(self)
            host.write_eof()
            if self._flushed is not None:
                self._flushed.set_result(None)
                self._flushed = None

    # --- closing
    def drop_connection(self, why: str) -> None:
        """Drop the connection without notifying the host.

        This is used after resuming from a snapshot, when the process has a new host.
        """
        self._is_shut_down = True
        self._loop.detach_connection(self)
        self.kill(why)

    def kill(self, why: str) -> None:
        """Abort the connection immediately."""
        self.peer.connection.disconnect(DisconnectedError(why))
        self.runner.agenda.run()
        self.peer.encoder.take()
        self._unsent.clear()
        self.ended(why)

    async def wait_until_sent(self) -> None:
        """Wait up to `linger` seconds until the host has accepted all sent data."""
        self.peer.connection.flow.send_unawaited()
        self.flush()
        if self._unsent and not self._is_shut_down:
            self._flushed = self._flushed or self._loop.create_future()
            await asyncio.wait([self._flushed], timeout=self.options.linger)  # which never cancels it

    async def close(self) -> None:
        """Close the connection, after delivering sent data if the host accepts it in time."""
        if self.closed.done():
            return
        await self.wait_until_sent()
        self.peer.end("this side has closed the connection")
        self.peer.encoder.take()
        self.ended("this side has closed the connection")


CONNECTIONS: Final[list[Connection]] = []
"""This process's connection, once it exists."""
_pins: Final[list[None]] = []


def connected_loop() -> GuestLoop | None:
    """Return the event loop that has the connection, if any."""
    return cast("GuestLoop", CONNECTIONS[0].link.runner.loop) if CONNECTIONS else None


@contextmanager
def pinned_loop() -> Iterator[GuestLoop]:
    """Keep the open connection on its event loop, and yield that."""
    with CLAIMING:
        _pins.append(None)
    try:
        yield cast("GuestLoop", connected_loop())
    finally:
        _pins.pop()


def link_if_free(loop: GuestLoop) -> GuestLink | None:
    """Return the connection for the running loop, opening it if necessary; None if another needs it."""
    if (own := getattr(loop, "link", None)) is not None:  # outside a guest, the loop is of another class
        return cast("GuestLink", own)
    with CLAIMING:
        if not CONNECTIONS:
            host.require_sandbox()
            CONNECTIONS.append(Vat(options=HOST_CONNECTION_OPTIONS).over(lambda *how: GuestLink(loop, *how)))
        link = cast("GuestLink", CONNECTIONS[0].link)
        return link if link.runner.loop is loop or link.move_to(loop) else None


def link_on(loop: GuestLoop) -> GuestLink:
    """Like `link_if_free`, but raises `LocalError`."""
    if (link := link_if_free(loop)) is None:
        raise LocalError(
            "this program is already connected to its host in another event loop: close that loop first"
        )
    return link
