"""The question table: outgoing calls, and the promises that were pipelined on them.

Invariants:

1. A question id is reused only after its `Return` was received and its `Finish` was sent, or the `Return`
   said that no `Finish` is needed.
2. `Finish` is sent as soon as the results have arrived. The pipelined promises have been resolved by then,
   and their `Disembargo` messages were sent before it.
3. A cancelled question has sent its `Finish`, with which the peer releases the results: a later `Return`
   only frees the id.
4. The question of a tail call stays until the call that it answers is finished, since the caller may still
   pipeline through it. It also stays while this vat holds one of its promises, which would otherwise break.
5. A write may end the connection, so a question is in the table before its `Call` is written.
"""

from __future__ import annotations

import weakref
from typing import TYPE_CHECKING

from wetware.capnp.rpc.core.agenda import foreign_thread_error
from wetware.capnp.rpc.core.capability import PROBE_INTERFACE, Answer, failed_answer
from wetware.capnp.rpc.core.flow_control import SMALL_CALL_BYTES
from wetware.capnp.rpc.core.frames import CallFrame, ReplyFrame
from wetware.capnp.rpc.core.payload import CAPABILITY_BYTES, RpcMessage, size_of
from wetware.capnp.rpc.core.question import Question
from wetware.capnp.rpc.core.tables import IdAllocator
from wetware.capnp.rpc.core.wire import (
    CALLER,
    CANCELED,
    RESULTS_SENT_ELSEWHERE,
    TAKE_FROM_OTHER_QUESTION,
    Descriptor,
    Target,
)
from wetware.capnp.rpc.exceptions import (
    CallCancelledError,
    DisconnectedError,
    FailedError,
    OverloadedError,
    ProtocolError,
    UnansweredError,
    UnimplementedError,
)
from wetware.capnp.wire.message import MessageBuilder
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.capnp.hooks import Content
    from wetware.capnp.rpc.core.connection import Connection
    from wetware.capnp.rpc.core.remote import ImportCap, RemotePromise

__all__ = ["Question", "Questions"]


class Questions:
    """The table of outgoing calls ("questions" in Cap'n Proto) of one connection."""

    __slots__ = ("_connection", "_ids", "_refusal", "entries")

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._ids = IdAllocator()
        self._refusal: WetwareError | None = None
        self.entries: dict[int, Question] = {}

    def send_call(
        self,
        cap: ImportCap | RemotePromise,
        target: Target,
        interface_id: int,
        method_id: int,
        content: Content,
        hints: int = 0,
        send_to: int = CALLER,
    ) -> Answer:
        """Send a call to `cap`, whose address is `target`, as soon as its receiver has room."""
        connection = self._connection
        if connection.agenda.is_foreign_thread():
            return failed_answer(foreign_thread_error())
        flow = connection.flow
        if content.__class__ is MessageBuilder and content.more is None:  # `size_of`, inlined for speed
            size = len(content.segment)
        elif content.__class__ is CallFrame or isinstance(content, RpcMessage):
            size = content.size
        else:
            size = size_of(content)
        has_handoffs = False
        if content.caps:
            size += len(content.caps) * CAPABILITY_BYTES
            has_handoffs = bool(flow.pending_handoffs(content))
        needs_room = (
            size > SMALL_CALL_BYTES
            or has_handoffs
            or flow.waiting > 0
            or len(self.entries) >= flow.uncounted_calls
            or connection.wire.queued_bytes > connection.limits.send_bytes
        )
        if needs_room and connection.error is None and self._refusal is None:
            return flow.send(cap, interface_id, method_id, content, hints, send_to, size)
        return self.write_call(target, interface_id, method_id, content, hints, send_to)

    def write_call(
        self,
        target: Target,
        interface_id: int,
        method_id: int,
        content: Content,
        hints: int,
        send_to: int,
        *,
        is_past_gates: bool = False,
    ) -> Answer:
        """Send a `Call` now. If it cannot be sent, the returned answer has already failed.

        For `is_past_gates`, see `WaitingCall`.
        """
        connection = self._connection
        if connection.error is not None:
            return failed_answer(connection.error)
        if self._refusal is not None:
            return failed_answer(self._refusal)
        wire = connection.wire
        # A refused probe would count as proof that the calls were read. There is at most one for each queue.
        if content.caps or (
            len(self.entries) >= connection.limits.questions and interface_id != PROBE_INTERFACE
        ):
            refusal = self._limit_error(content)
            if refusal is not None:
                return failed_answer(refusal)
        descriptors: Sequence[Descriptor] = ()
        number = self._ids.allocate()
        try:
            is_forwarded = content.__class__ is RpcMessage
            if content.__class__ is not CallFrame:
                content = wire.prepare(content)
            is_frame = False
            if content.__class__ is CallFrame:
                is_forwarded = content.sender is not None
                is_frame = connection.takes_frames and target[1] is None and send_to == CALLER
                if not is_frame:  # the capability has a new target since the call was made
                    content = wire.prepare(content.reader())
            caps = content.caps
            if caps:
                descriptors = connection.exports.describe_capabilities(caps, is_past_gates=is_past_gates)
            question = self.entries[number] = Question(connection, number, descriptors)
            question.interface_id = interface_id
            question.is_forwarded = is_forwarded
            question.is_frame = is_frame
            wire.call(number, target, interface_id, method_id, content, descriptors, hints, send_to)
        except (WetwareError, MemoryError) as error:  # a guest survives the latter
            self.entries.pop(number, None)
            self._ids.free(number)
            connection.exports.release_descriptors(descriptors)
            return failed_answer(error)
        return question

    def send_bootstrap(self) -> Answer:
        """Send a `Bootstrap`."""
        connection = self._connection
        if connection.error is not None:
            return failed_answer(connection.error)
        question = self.add()
        connection.wire.bootstrap(question.id)
        return question

    def add(self) -> Question:
        """Add an outgoing request without parameters to the question table.

        The caller must send the request's message.
        """
        number = self._ids.allocate()
        question = self.entries[number] = Question(self._connection, number, ())
        return question

    def _limit_error(self, content: Content) -> OverloadedError | None:
        limits = self._connection.limits
        if len(self.entries) >= limits.questions:
            return OverloadedError(
                f"too many calls in progress on this connection (maximum {limits.questions}); wait for some "
                "to finish",
                limit="questions",
                used=len(self.entries),
                allowed=limits.questions,
            )
        if content.caps and len(content.caps) > limits.caps_in_message:
            return OverloadedError(
                f"too many capabilities in one call: {len(content.caps)}; send fewer",
                limit="caps_in_message",
                used=len(content.caps),
                allowed=limits.caps_in_message,
            )
        return None

    def finish(self, question: Question) -> None:
        """Send a `Finish`."""
        if question.finished:
            return
        question.finished = True
        if self._connection.error is None:
            self._connection.wire.finish(question.id, release_results=True)
        if question.returned:
            self._end(question)
        elif (counted := self._connection.flow.sent.get(question.id)) is not None:
            self._connection.flow.room.expect_room(frees_bytes=counted.size > 0)

    def finish_tail_call(self, question: Question) -> None:
        """Send the `Finish` for a tail call, because the peer has finished its original call.

        The `Finish` is delayed until none of the call's pipelined promises is referenced.
        """
        question.settle_as_tail_call()
        if not question.on_promise_collected(
            lambda _: self._connection.agenda.post(self.finish_tail_call, question)
        ):
            self.finish(question)

    def on_results(
        self,
        number: int,
        content: Content,
        descriptors: Sequence[Descriptor],
        *,
        release_params: bool,
        no_finish: bool,
    ) -> None:
        """Handle a `Return` with results."""
        question = self._mark_returned(number, release_params=release_params)
        connection = self._connection
        if question.finished or question.tail:
            self._finish_and_remove(question, no_finish=no_finish)
            return
        if descriptors:
            if len(connection.imports.entries) + len(descriptors) > connection.limits.imports:
                if not no_finish:
                    connection.wire.finish(number, release_results=True)
                self._end(question)
                question.settle(
                    None,
                    OverloadedError(
                        "the results would import more capabilities than the limit allows", limit="imports"
                    ),
                )
                return
            content.caps = connection.imports.receive_all(descriptors)
        if question.is_forwarded and isinstance(content, RpcMessage | ReplyFrame):
            content.origin = connection
        question.set_results(content, descriptors)
        if not no_finish:
            connection.wire.finish(number, release_results=False)
        self._end(question)

    def on_reply_frame(self, reply: ReplyFrame, descriptors: Sequence[Descriptor]) -> None:
        """Handle a reply frame. Only one with capabilities needs a `Finish`."""
        question = self.entries.get(reply.number)
        if question is not None and not question.is_frame:
            raise ProtocolError(f"question {reply.number} was not a frame, but its answer is one")
        self.on_results(reply.number, reply, descriptors, release_params=False, no_finish=not descriptors)

    def drop_unreferenced(self, number: int, *, release_params: bool) -> bool:
        """Remove a question when its `Return` arrives, if nothing refers to the question any more.

        Such a call was made only for pipelining, so the capabilities in its results are not imported. Return
        whether the question was removed.
        """
        question = self.entries.get(number)
        if question is None or not question.is_unreferenced:
            return False
        exports, interface_id = question.exports, question.interface_id
        # if the weak reference survives removal from the table, other code holds the question
        ref = weakref.ref(question)
        del question, self.entries[number]
        held = ref()
        if held is not None:
            self.entries[number] = held
            return False
        connection = self._connection
        if exports and release_params:
            connection.exports.release_descriptors(exports)
        self._ids.free(number)
        connection.flow.on_ended(number, interface_id)
        connection.wire.finish(number, release_results=True)
        return True

    def on_exception(
        self, number: int, error: BaseException, *, release_params: bool, no_finish: bool
    ) -> None:
        """Handle a `Return` with an exception."""
        question = self._mark_returned(number, release_params=release_params)
        if not question.finished:
            question.settle(None, error)
        self._finish_and_remove(question, no_finish=no_finish)

    def on_other_return(
        self, number: int, kind: int, other: int, *, release_params: bool, no_finish: bool
    ) -> None:
        """Handle a `Return` that carries neither results nor an exception."""
        question = self._mark_returned(number, release_params=release_params)
        if question.tail and kind == RESULTS_SENT_ELSEWHERE:
            if question.finished or no_finish:
                self._end(question)
            return
        if kind == TAKE_FROM_OTHER_QUESTION:
            if not question.finished:
                question.adopt_outcome(self._connection.answers.take(other))
        elif kind == CANCELED:
            question.settle(None, CallCancelledError("the callee cancelled the call"))
        else:
            question.settle(None, FailedError("the callee returned no results"))
        self._finish_and_remove(question, no_finish=no_finish)

    def on_unimplemented(self, number: int) -> None:
        """Handle an `Unimplemented` that echoes the question."""
        question = self.entries.get(number)
        if question is None or question.returned:
            return
        question.returned = True
        self._connection.exports.release_descriptors(question.exports)
        question.finished = True
        question.settle(None, UnimplementedError("the peer does not implement this message"))
        self._end(question)

    def has_open_call(self, interface_id: int) -> bool:
        """Return whether a call of this interface is in progress, or waits for room."""
        is_sent = any(each.interface_id == interface_id and not each.done for each in self.entries.values())
        return is_sent or any(
            each.interface_id == interface_id for each in self._connection.flow.waiting_calls()
        )

    def refuse_calls(self, refusal: WetwareError, interruption: WetwareError) -> None:
        """Fail later calls with `refusal`, and cancel the open ones, which fail with `interruption`."""
        self._refusal = refusal
        self._connection.flow.fail_waiting(refusal)
        for question in list(self.entries.values()):
            if not (question.done or question.tail):
                question.settle(None, interruption)
                self.finish(question)

    def allow_calls(self) -> None:
        """Undo `refuse_calls`."""
        self._refusal = None

    def disconnect(self, error: BaseException) -> None:
        """Fail all outgoing calls, because the connection has ended."""
        entries, self.entries = self.entries, {}
        if type(error) is DisconnectedError:
            error = UnansweredError(f"{error}; no answer was received, so the call may have happened")
        for question in entries.values():
            question.settle(None, error)

    def _mark_returned(self, number: int, *, release_params: bool) -> Question:
        question = self.entries.get(number)
        if question is None or question.returned:
            raise ProtocolError(f"question {number} is unknown, or has already been answered")
        question.returned = True
        if question.exports:
            if release_params:
                self._connection.exports.release_descriptors(question.exports)
            question.exports = ()
        return question

    def _finish_and_remove(self, question: Question, *, no_finish: bool) -> None:
        """Send the `Finish` for an outgoing call that has returned, and remove the call from the table."""
        if not question.finished and not no_finish:
            question.finished = True
            if self._connection.error is None:
                self._connection.wire.finish(question.id, release_results=True)
        self._end(question)

    def _end(self, question: Question) -> None:
        if self.entries.get(question.id) is question:
            del self.entries[question.id]
            self._ids.free(question.id)
            flow = self._connection.flow
            if flow.sent or flow.waiting:
                flow.on_ended(question.id, question.interface_id)
