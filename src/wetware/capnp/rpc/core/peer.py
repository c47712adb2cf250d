"""A sans-I/O RPC connection: it consumes received bytes, and produces the bytes to send.

Invariants:

1. `feed` takes chunks of any size and handles a limited number of messages; the rest are queued until
   `process_queued` is called (`held` counts their bytes). The driver keeps reading while few are queued,
   because two peers that both stop reading while they write would deadlock.
2. A peer that violates the protocol is sent an `Abort`; `feed` does not raise.
3. `take` returns the bytes to send. The driver calls it once per turn, so that many messages become one
   write. It also drops the exports that `Finish` messages have released; for low latency, a driver can send
   the encoder's bytes first and call `release_finished_exports` afterwards.
4. The agenda runs after each batch, so that the responses go out in the same write.
5. With `run_step`, a large message that will be forwarded is first copied in steps, and a large call frame
   that must become a message is converted in steps. Later messages wait.
6. Frames are read only once this side has asked for them. It asks in turn if the peer does.
"""

from __future__ import annotations

from collections import deque
from copy import copy
from typing import TYPE_CHECKING, Final

from wetware.capnp.errors import DecodeError, MessageLimitError
from wetware.capnp.rpc.core.connection import Connection
from wetware.capnp.rpc.core.decode import Decoder
from wetware.capnp.rpc.core.encode import Encoder
from wetware.capnp.rpc.core.frames import ADAPTER, CallFrame, Frame, read_message_or_frame
from wetware.capnp.rpc.core.limits import Limits
from wetware.capnp.rpc.core.payload import RpcMessage
from wetware.capnp.rpc.exceptions import DisconnectedError, ProtocolError
from wetware.capnp.wire.framing import Framer
from wetware.capnp.wire.message import Limits as MessageLimits
from wetware.errors import RemoteError

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterator

    from wetware.capnp.rpc.core.agenda import CallbackQueue
    from wetware.capnp.rpc.core.capability import Cap
    from wetware.capnp.rpc.core.encode import Chunk

__all__ = ["Peer"]

_LARGE_MESSAGE_BYTES: Final = 32 << 10
_LARGE_FRAME_BYTES: Final = 1 << 10
"""Each byte of MessagePack can be a value."""

Incoming = RpcMessage | Frame


def _do_nothing() -> None:
    pass


def _queued_size(message: Incoming) -> int:
    """Return a message's size with its segment table, without which empty messages could queue forever."""
    return message.size + 8 * (len(message.segments) or 1)


class Peer:
    """An RPC connection together with its message encoder and decoder.

    Args:
        agenda: the vat's callback queue.
        bootstrap: returns the bootstrap capability for the peer.
        limits: the resource limits.
        tail_calls: see `Connection`.
        wake: called when `take` has new bytes to return.
        spill: called when the queued bytes should be written immediately.

    Attributes:
        connection: the protocol state.
        encoder: holds the bytes to send.
        messages_in: the number of messages handled so far.
        held: the size in bytes of the received messages that are still queued.
        turn_clock: if set, returns the time in turns. A batch stops after one turn, and its rest is queued.
        run_step: if set, advances a computation (`base/steps.py`), and returns whether it has finished.
        copying: the unfinished copy of the first queued message.
    """

    __slots__ = (
        "_batch",
        "_decoder",
        "_framer",
        "_framing_error",
        "_waiting",
        "agenda",
        "connection",
        "copying",
        "encoder",
        "held",
        "messages_in",
        "on_message",
        "run_step",
        "turn_clock",
    )

    def __init__(
        self,
        agenda: CallbackQueue,
        bootstrap: Callable[[], Cap | None] | None = None,
        *,
        limits: Limits | None = None,
        tail_calls: bool = True,
        wake: Callable[[], None] = _do_nothing,
        spill: Callable[[], None] = _do_nothing,
    ) -> None:
        limits = limits or Limits()
        self.agenda = agenda
        self.encoder = Encoder(limits.message_bytes, wake, spill)
        self.connection = Connection(agenda, self.encoder, bootstrap, limits=limits, tail_calls=tail_calls)
        self._decoder = Decoder(self.connection, self.encoder, error_details=limits.error_details)
        self._decoder.on_frames_wanted = self._on_frames_wanted
        self._framer: Framer[Incoming] = Framer(
            MessageLimits(
                traversal_words=limits.message_bytes >> 3,
                segments=limits.segments,
                message_bytes=limits.message_bytes,
                copied_pointers=limits.copied_pointers,
            ),
            RpcMessage,
        )
        self._waiting: deque[Incoming] = deque()
        self._batch: Iterator[Incoming] = iter(())
        self._framing_error: DecodeError | MessageLimitError | None = None
        self.messages_in = 0
        self.held = 0
        self.turn_clock: Callable[[], float] | None = None
        self.run_step: Callable[[Generator[int, None, None]], bool] | None = None
        self.copying: Generator[int, None, None] | None = None
        self.on_message: Callable[[Incoming], None] | None = None

    def ask_for_frames(self) -> None:
        """Tell the peer, once, that this side reads frames. It does only if it can convert them."""
        if ADAPTER and self._framer.make is not read_message_or_frame:
            self.read_frames()
            self.encoder.ask_for_frames()

    def read_frames(self) -> None:
        """Read frames from a peer that needs no request."""
        self._framer.make = read_message_or_frame

    def _on_frames_wanted(self) -> None:
        self.connection.takes_frames = True
        self.ask_for_frames()

    def receive_buffer(self) -> memoryview | None:
        """Return the buffer for the rest of a large message, or None if bytes should go to `feed`."""
        return None if self.connection.error is not None else self._framer.room()

    def buffer_updated(self, count: int, limit: int = 1 << 30) -> bool:
        """Record that `count` bytes were written to the `receive_buffer` buffer.

        Return whether messages are queued for `process_queued`.
        """
        if self.connection.error is not None:
            return False
        try:
            messages = self._framer.filled(count)
        except DecodeError as error:  # of a frame
            return self._stop_at(error)
        return self._handle_or_queue(messages, limit)

    def _handle_or_queue(self, messages: list[Incoming], limit: int) -> bool:
        """Handle messages, or queue them if earlier messages are waiting. Return whether any are queued."""
        if not self._waiting and len(messages) <= limit:
            self._handle(messages)
            return bool(self._waiting)
        for message in messages:
            self._waiting.append(message)
            self.held += _queued_size(message)
        return self.process_queued(limit)

    def feed(self, data: bytes, limit: int = 1 << 30) -> bool:
        """Process received bytes. Return whether messages are still queued for `process_queued`."""
        if self.connection.error is not None:
            return False
        try:
            messages = self._framer.feed(data) if self._framing_error is None else []
        except (DecodeError, MessageLimitError) as error:
            return self._stop_at(error)
        return self._handle_or_queue(messages, limit)

    def _stop_at(self, error: DecodeError | MessageLimitError) -> bool:
        self._framing_error = error.with_traceback(None)
        self._framer.discard()
        return self.process_queued(1 << 30)  # handle the complete messages that came before the error

    def _abort_malformed(self, error: DecodeError | MessageLimitError) -> None:
        """Abort the connection because of a malformed or oversized message."""
        connection = self.connection
        if isinstance(error, MessageLimitError) and connection.error is None:
            connection.exceeded = error.with_traceback(None)
        connection.abort(ProtocolError(str(error)))

    def process_queued(self, limit: int = 1 << 30) -> bool:
        """Handle at most `limit` queued messages; return whether some are left."""
        waiting = self._waiting
        messages = [waiting.popleft() for _ in range(min(limit, len(waiting)))]
        self.held -= sum([_queued_size(message) for message in messages])
        self._handle(messages)
        error = self._framing_error
        if error is not None and not waiting:
            self._abort_malformed(error)
            self._handle([])  # runs the callbacks that the abort has queued
        return bool(waiting)

    def _handle(self, messages: list[Incoming]) -> None:
        """Handle messages in order. After each message, run the callbacks that it queued."""
        connection = self.connection
        if connection.answers.finished:
            self.release_finished_exports()
        agenda = self.agenda
        due = agenda.due
        decoder = self._decoder
        was_busy, agenda.busy = agenda.busy, True
        self.messages_in += len(messages)
        watch = self.on_message
        backlog = self.encoder.backlog
        self._batch = rest = iter(messages)
        clock = self.turn_clock if len(messages) > 1 else None
        turn_ends = 0.0 if clock is None else clock() + 1
        try:
            for message in rest:
                if message.size > _LARGE_FRAME_BYTES and not self._prepare(message):
                    self._requeue([message, *rest])
                    break
                if watch is not None:
                    watch(message)
                try:
                    if isinstance(message, RpcMessage):
                        decoder.handle(message)
                    else:
                        decoder.handle_frame(message)
                except RemoteError as error:
                    connection.abort(ProtocolError(str(error)))
                if due:
                    do, what = due.popleft()
                    do(what)
                    if due:
                        agenda.run()
                if connection.error is not None:
                    self._drop_input()
                    break
                # The rest of a batch of small calls could otherwise add any amount of large results.
                if (backlog and self.encoder.queued_result_bytes > connection.limits.pause_bytes) or (
                    clock is not None and clock() >= turn_ends
                ):
                    self._requeue(list(rest))
                    break
        except BaseException:
            # an internal bug must not lose the messages that follow
            self._requeue(list(rest))
            raise
        finally:
            agenda.busy = was_busy
        if due and agenda.run():
            agenda.wake()

    def _prepare(self, message: Incoming) -> bool:
        """Take one step of a message's preparation (invariant 5). Return whether it can be handled now."""
        run_step, steps = self.run_step, self.copying
        if run_step is None:
            return True
        if steps is None:
            try:
                steps = self._preparation_of(message)
            except RemoteError:  # handling the message reports it
                return True
            if steps is None:
                return True
        is_done = run_step(steps)
        self.copying = None if is_done else steps
        return is_done

    def _preparation_of(self, message: Incoming) -> Generator[int, None, None] | None:
        if isinstance(message, CallFrame):
            if self.connection.exports.get(message.target).resolved().takes_frames():
                return None
            message.sender, table = self.connection.answers.sender, message.table
            return message.converting(0 if table is None else len(self._decoder.capabilities_of(table)))
        if not isinstance(message, RpcMessage) or message.size <= _LARGE_MESSAGE_BYTES:
            return None
        source = copy(message)
        caps = self._decoder.find_forwarded_content(source)
        return None if caps < 0 else message.preparing_copy(source, caps)

    def queue_rest_of_batch(self) -> None:
        """Call this before `feed` in a message's handler, or the new messages would overtake that rest."""
        self._requeue(list(self._batch))

    def _requeue(self, messages: list[Incoming]) -> None:
        self._waiting.extendleft(reversed(messages))
        self.held += sum([_queued_size(message) for message in messages])
        self.messages_in -= len(messages)

    def _drop_input(self) -> None:
        """Free the unhandled input of an ended connection, whose owner may keep this object for long."""
        self._waiting.clear()
        self._batch = iter(())
        if self.copying is not None:
            self.copying.close()
        self.copying = None
        self.held = 0
        self._framer.discard()

    @property
    def queued_messages(self) -> int:
        """The number of received messages that are still queued."""
        return len(self._waiting)

    @property
    def partial_message_bytes(self) -> int:
        """The number of bytes that have arrived so far of a message that is still incomplete."""
        return self._framer.pending

    def release_finished_exports(self) -> None:
        """Release the result capabilities of the calls for which the peer has sent a `Finish`."""
        answers = self.connection.answers
        if answers.finished:
            agenda = self.agenda
            was_busy, agenda.busy = agenda.busy, True
            try:
                answers.release_finished()
            finally:
                agenda.busy = was_busy
            if agenda.due and agenda.run():
                agenda.wake()

    def take(self) -> list[Chunk]:
        """Remove and return the chunks to send."""
        self.release_finished_exports()
        return self.encoder.take()

    def take_bytes(self) -> bytes:
        """Remove and return the bytes to send, joined."""
        return b"".join(self.take())

    def end(self, why: str = "the peer has closed the connection") -> None:
        """End the connection, because the byte stream has ended."""
        self.connection.disconnect(DisconnectedError(why))
        self._drop_input()
        self.agenda.run()
