"""The answer table: incoming calls, from the `Call` to its `Finish`.

Invariants:

1. Each call gets exactly one `Return`, even if it is cancelled. An entry whose results hold no capabilities
   is removed with the `Return`; other entries stay for pipelined calls until the `Finish`.
2. A `Finish` before the `Return` cancels the call, unless other calls depend on its results. A call that
   continues returns only at its end, or the caller's flow control would reuse room that is still taken.
3. A call whose target is hosted by the caller is answered with a tail call, so that the results do not travel
   twice.
4. A call beyond a limit fails with `overloaded` and leaves no entry. A cancelled call counts towards the
   limits until its handler has ended.
5. To keep latency low, the exports that a `Finish` releases are dropped after the next write
   (`release_finished`).
6. A call pipelined on an unknown answer fails, and the connection stays open.
7. Whatever an entry keeps alive counts in `bytes_in` until the call settles, and then in `bytes_kept`.
8. A call whose pipelined promise was passed on survives its cancellation, but only a few small ones survive
   their connection.
9. Results wait in the transport until the caller reads them, up to `reply_bytes`. A write may end the
   connection, so the tables are updated first.
10. The caller's flow control knows only the size of a frame. So what its JSON adds counts apart, in
    `bytes_added`, up to twice `call_bytes_in`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.capnp.rpc.core.capability import PROBE_INTERFACE, Answer, BrokenCap, Cap, Path, failed_answer
from wetware.capnp.rpc.core.frames import OBJECT_INTERFACE, CallFrame, ReplyFrame
from wetware.capnp.rpc.core.local import LocalCall, LocalCap
from wetware.capnp.rpc.core.payload import CAPABILITY_BYTES, RpcMessage, size_of
from wetware.capnp.rpc.core.questions import Question
from wetware.capnp.rpc.core.remote import ImportCap, RemotePromise
from wetware.capnp.rpc.core.wire import (
    CALLER,
    CANCELED,
    RECEIVER_ANSWER,
    RECEIVER_HOSTED,
    RESULTS_SENT_ELSEWHERE,
    TAKE_FROM_OTHER_QUESTION,
    YOURSELF,
    Descriptor,
    Target,
)
from wetware.capnp.rpc.exceptions import (
    FailedError,
    OverloadedError,
    ProtocolError,
    encode_error_for_peer,
    unread_replies_message,
)
from wetware.capnp.wire.message_reader import MessageReader, Sender
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.capnp import hooks
    from wetware.capnp.hooks import Content
    from wetware.capnp.rpc.core.connection import Connection

__all__ = ["AnswerEntry", "Answers"]

_OVERLOADED_KIND = 1
_MAX_SURVIVING_CALLS = 32
_MAX_SURVIVING_BYTES = 256 << 10


class AnswerEntry:
    """The state of an incoming call.

    Attributes:
        id: the question id.
        answer: the pending or settled results.
        returned: whether its `Return` was sent, or will carry no results.
        confirms_cancel: whether the `Return` of a cancelled call is still to be sent.
        results_kept_here: whether the caller asked this side to keep the results for another call
            (`sendResultsTo.yourself`).
        taken: whether that other call has claimed the results.
        tail: the outgoing tail call from which the caller takes the results.
        content: the results as they were sent, if they hold capabilities.
        descriptors: the descriptors of those capabilities.
        size: the size of the params and of the pipelined promises, in bytes.
        kept: the bytes that the entry holds between its `Return` and its `Finish`.
        paths: the paths that were pipelined on before the call settled.
    """

    __slots__ = (
        "_connection",
        "answer",
        "confirms_cancel",
        "content",
        "descriptors",
        "id",
        "kept",
        "paths",
        "results_kept_here",
        "returned",
        "size",
        "tail",
        "taken",
    )

    def __init__(self, connection: Connection, number: int, size: int, results_kept_here: bool) -> None:
        self._connection = connection
        self.id = number
        self.answer: Answer | None = None
        self.returned = False
        self.confirms_cancel = False
        self.results_kept_here = results_kept_here
        self.taken = False
        self.tail: Question | None = None
        self.content: Content | None = None
        self.descriptors: Sequence[Descriptor] = ()
        self.size = size
        self.kept = 0
        self.paths: set[Path] | None = None

    def tail_call(self, target: Cap, interface_id: int, method_id: int, content: Content) -> Answer | None:
        """Answer this call with a tail call to `target`, a capability that the caller hosts.

        Return None if a tail call is not possible.
        """
        connection = self._connection
        if (
            self.returned
            or self.results_kept_here
            or target.connection is not connection
            or not connection.tail_calls
            or not isinstance(target, ImportCap | RemotePromise)
            or (isinstance(target, ImportCap) and target.gates is not None)  # it would overtake queued calls
        ):
            return None
        if isinstance(target, RemotePromise):
            target.mark_used()
        question = connection.questions.send_call(
            target, target.address(), interface_id, method_id, content, 0, YOURSELF
        )
        if isinstance(question, Question) and not question.done:
            question.tail = True
            self.tail = question
            self.returned = True
            connection.wire.return_without_results(self.id, TAKE_FROM_OTHER_QUESTION, question.id)
        return question

    def on_done(self, answer: hooks.Answer, may_wait: bool = True) -> None:
        """Send the `Return` of a call that has settled."""
        connection = self._connection
        answers = connection.answers
        content = None if self.answer is None else self.answer.content
        if content is not None and content.caps and may_wait and (returned := _returned_promise_in(content)):
            returned.watch(lambda entry: entry.on_done(answer, may_wait=False), self)  # at most for seconds
            return
        if answer.__class__ is LocalCall:
            answer.origin = None
        answers.running -= 1
        answers.bytes_in -= self.size
        if self.returned or connection.error is not None:
            answers.surviving.pop(self, None)
            if self.confirms_cancel and connection.error is None:
                connection.wire.return_without_results(self.id, CANCELED, 0)
            return
        self.returned = True
        self._send_return()
        if self.id in answers.entries and self.answer is not None:
            self.kept = size_of(self.answer.content) + (self.size if self.paths else 0)
            if self.content is not self.answer.content:
                self.kept += size_of(self.content)
            answers.bytes_kept += self.kept

    def _send_return(self) -> None:
        connection = self._connection
        answers = connection.answers
        wire = connection.wire
        if self.results_kept_here:
            wire.return_without_results(self.id, RESULTS_SENT_ELSEWHERE, 0)
            return
        assert self.answer is not None
        answer = self.answer
        content = answer.content
        if answer.failure is not None or content is None:
            error = answer.failure or FailedError("the call has no results")
            wire.exception(self.id, *encode_error_for_peer(error), release_params=False, no_finish=False)
            return
        descriptors: Sequence[Descriptor] = ()
        try:
            content = wire.prepare(content)
            caps = content.caps
            limits = connection.limits
            if wire.queued_bytes > limits.send_bytes or (
                caps
                and (
                    len(caps) > limits.caps_in_message
                    or len(connection.exports.entries) + len(caps) > limits.exports
                )
            ):
                refusal = answers.results_limit_error(len(caps), size_of(content), answer.content)
                if refusal is not None:
                    self.answer = failed_answer(
                        OverloadedError(refusal)
                    )  # or the results would stay in memory
                    wire.exception(self.id, _OVERLOADED_KIND, refusal, release_params=False, no_finish=False)
                    return
            if caps:
                descriptors = connection.exports.describe_capabilities(caps)
                self.content = content
                self.descriptors = descriptors
            else:
                del answers.entries[self.id]
            wire.results(self.id, content, descriptors, no_finish=not descriptors)
        except (WetwareError, MemoryError) as failure:  # a guest survives the latter, so it must answer
            self.content = None
            self.descriptors = ()
            connection.exports.release_descriptors(descriptors)
            if connection.error is None:
                answers.entries[self.id] = self
                wire.exception(
                    self.id, *encode_error_for_peer(failure), release_params=False, no_finish=False
                )

    def caller_hosted_descriptor(self, path: Path) -> Descriptor | None:
        """Return the `CapDescriptor` that the caller received for the capability at `path` in the results.

        Return None unless the caller itself hosts that capability.
        """
        if self.tail is not None:
            return (RECEIVER_ANSWER, self.tail.id, path)
        if self.content is None:
            return None
        try:
            index = self.content.cap_index(path)
        except WetwareError:
            return None
        if index is None or index >= len(self.descriptors):
            return None
        descriptor = self.descriptors[index]
        return descriptor if descriptor[0] in (RECEIVER_HOSTED, RECEIVER_ANSWER) else None


class Answers:
    """The answer table of one connection.

    Attributes:
        running: the number of calls in progress, including cancelled ones whose handlers still run.
        bytes_in: the total size of the parameters of those calls.
        bytes_added: by how much those parameters have grown, as frames that became messages.
        bytes_kept: the total size of the results that wait for a `Finish`.
        finished: removed entries whose result capabilities are still to be released.
        sender: the peer as the source of its calls, if the connection limits what is read from them.
        surviving: the cancelled calls that are still in progress, by their removed entries.
        watch: an optional callback that receives the interface id and method id of each accepted call.
    """

    __slots__ = (
        "_connection",
        "bytes_added",
        "bytes_in",
        "bytes_kept",
        "entries",
        "finished",
        "running",
        "sender",
        "surviving",
        "watch",
    )

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self.entries: dict[int, AnswerEntry] = {}
        self.running = 0
        max_elements = connection.limits.copied_pointers
        self.sender: Sender | None = Sender(max_elements) if max_elements else None
        self.bytes_in = 0
        self.bytes_added = 0
        self.bytes_kept = 0
        self.finished: list[AnswerEntry] = []
        self.surviving: dict[AnswerEntry, Answer] = {}
        self.watch: Callable[[int, int], None] | None = None

    def on_call(
        self,
        number: int,
        target: Target,
        interface_id: int,
        method_id: int,
        content: Content,
        descriptors: Sequence[Descriptor],
        hints: int,
        send_to: int,
        size: int,
    ) -> None:
        """Handle a `Call`."""
        if number in self.entries:
            raise ProtocolError(f"question id {number} is already in use")
        connection = self._connection
        limits = connection.limits
        if (
            descriptors
            or self.running >= limits.calls_in
            or len(self.entries) >= 2 * limits.calls_in
            or self.bytes_in + size > limits.call_bytes_in
            or self.bytes_kept > limits.answer_bytes
        ):
            size += len(descriptors) * CAPABILITY_BYTES
            refusal = self._refuse_call(size, len(descriptors))
            if refusal is not None:
                connection.wire.exception(
                    number, _OVERLOADED_KIND, refusal, release_params=True, no_finish=True
                )
                return
        is_probe = interface_id == PROBE_INTERFACE
        watch = self.watch
        if watch is not None and not is_probe:
            watch(interface_id, method_id)
        if descriptors:
            content.caps = connection.imports.receive_all(descriptors)
        if self.sender is not None and isinstance(content, MessageReader):
            content.sender = self.sender
        cap = self.target(target)
        entry = AnswerEntry(connection, number, size, send_to == YOURSELF)
        self.entries[number] = entry
        self.running += 1
        self.bytes_in += size
        answer: Answer | None = None
        if is_probe:
            answer = cap.resolved().probe()
        elif cap.__class__ is not LocalCap:
            cap = cap.resolved()
            if cap.connection is connection and content.__class__ is not CallFrame:
                answer = entry.tail_call(cap, interface_id, method_id, content)
        if answer is None:
            answer = cap.send(interface_id, method_id, content, hints)
        entry.answer = answer
        if answer.__class__ is LocalCall:
            answer.origin = entry
        answer.listen(entry.on_done)

    def on_call_frame(self, call: CallFrame, descriptors: Sequence[Descriptor]) -> None:
        """Handle a call frame. If its object answers at once, the call needs no entry."""
        connection, number, size = self._connection, call.number, call.size
        cap = connection.exports.get(call.target)
        call.sender = self.sender
        if (
            cap.__class__ is LocalCap
            and cap.server.TAKES_FRAMES
            and not (descriptors or connection.agenda.due or cap.streaming)  # it would overtake those
            and (not (self.entries or self.running) or self._accepts(number, size))
            and connection.wire.queued_bytes <= connection.limits.send_bytes
            and (result := cap.server.answer_frame(call)) is not None
        ):
            if self.watch is not None:
                self.watch(OBJECT_INTERFACE, 0)
            try:
                connection.wire.packed_result(number, result)
            except (WetwareError, MemoryError) as failure:  # as in `AnswerEntry._send_return`
                error = encode_error_for_peer(failure)
                connection.wire.exception(number, *error, release_params=False, no_finish=True)
            return
        if cap.resolved().takes_frames():
            call.converted = None  # a promise may have resolved meanwhile, and a message has no `outcome`
            self.on_call(number, (call.target, None), OBJECT_INTERFACE, 0, call, descriptors, 0, CALLER, size)
        else:
            self._call_as_message(call, descriptors)

    def _call_as_message(self, call: CallFrame, descriptors: Sequence[Descriptor]) -> None:
        call.caps = [None] * len(descriptors)
        content = call.reader()
        size = size_of(content)
        spare = 2 * self._connection.limits.call_bytes_in - self.bytes_added
        added = max(0, min(size - call.size, spare))
        number, target = call.number, (call.target, None)
        self.on_call(number, target, OBJECT_INTERFACE, 0, content, descriptors, 0, CALLER, size - added)

        def release(_answer: hooks.Answer) -> None:
            self.bytes_added -= added

        if (entry := self.entries.get(number)) is not None and entry.answer is not None:
            self.bytes_added += added
            entry.answer.listen(release)

    def _accepts(self, number: int, size: int) -> bool:
        return number not in self.entries and self._refuse_call(size, 0) is None

    def on_bootstrap(self, number: int) -> None:
        """Handle a `Bootstrap`."""
        self.add(number, self._connection.bootstrap_answer)

    def add(self, number: int, start: Callable[[], Answer]) -> None:
        """Add an answer table entry for a question without params, and answer it by calling `start`.

        If a limit is reached, the question is refused instead.
        """
        if number in self.entries:
            raise ProtocolError(f"question id {number} is already in use")
        connection = self._connection
        refusal = self._refuse_call(0, 0)
        if refusal is not None:
            connection.wire.exception(number, _OVERLOADED_KIND, refusal, release_params=True, no_finish=True)
            return
        entry = self.entries[number] = AnswerEntry(connection, number, 0, False)
        self.running += 1
        answer = start()
        entry.answer = answer
        answer.listen(entry.on_done)

    def on_finish(self, number: int, *, release_results: bool, after_delivery: bool) -> None:
        """Handle a `Finish`."""
        entry = self.entries.pop(number, None)
        connection = self._connection
        if entry is None:  # a `Provide`, or a call whose `Return` said that no `Finish` is needed
            if connection.handoff is not None:
                connection.handoff.on_finish(number)
            return
        if entry.returned:
            self.bytes_kept -= entry.kept
            if release_results and entry.descriptors:
                self.finished.append(entry)
            if entry.tail is not None:
                connection.questions.finish_tail_call(entry.tail)
            if entry.results_kept_here:
                self._cancel(entry)
            return
        entry.returned = True
        if entry.results_kept_here:
            connection.wire.return_without_results(number, RESULTS_SENT_ELSEWHERE, 0)
        else:
            entry.confirms_cancel = True
        self._cancel(entry, after_delivery=after_delivery)

    def _cancel(self, entry: AnswerEntry, *, after_delivery: bool = False) -> None:
        if not entry.taken and entry.answer is not None:
            entry.answer.cancel(after_delivery=after_delivery)
            if not entry.answer.done:
                self.surviving[entry] = entry.answer

    def release_finished(self) -> None:
        """Release the capabilities in the results of the calls for which the peer has sent a `Finish`."""
        finished, self.finished = self.finished, []
        for entry in finished:
            self._connection.exports.release_descriptors(entry.descriptors)

    def target(self, target: Target) -> Cap:
        """Return the capability that a `MessageTarget` refers to."""
        number, path = target
        if path is None:
            return self._connection.exports.get(number)
        entry = self.entries.get(number)
        if entry is None or entry.answer is None:
            return _broken_cap_for_missing_answer()
        if not entry.answer.done:
            self._count_promise(entry, path)
        return entry.answer.pipe(path)

    def pipelined_capability(self, number: int, path: Path) -> Cap:
        """Return the capability that a `receiverAnswer` descriptor refers to."""
        entry = self.entries.get(number)
        if entry is None or entry.answer is None:
            return _broken_cap_for_missing_answer()
        if not entry.answer.done:
            self._count_promise(entry, path)
        return entry.answer.pipeline(path)

    def _count_promise(self, entry: AnswerEntry, path: Path) -> None:
        """Count a pipelined promise, which outlives the message that named it."""
        if entry.paths is None:
            entry.paths = set()
        if path not in entry.paths:
            limit = self._connection.limits.caps_in_message
            if len(entry.paths) >= limit:
                raise ProtocolError(f"answer {entry.id} has more than {limit} pipelined capabilities")
            entry.paths.add(path)
            size = CAPABILITY_BYTES + 40 * len(path)
            entry.size += size
            self.bytes_in += size

    def take(self, number: int) -> Answer:
        """Return the answer that a `takeFromOtherQuestion` refers to, and mark that answer as taken."""
        entry = self.entries.get(number)
        if entry is None or entry.answer is None or not entry.results_kept_here or entry.taken:
            raise ProtocolError(
                f"answer {number} cannot be taken: its call did not set sendResultsTo.yourself"
            )
        entry.taken = True
        return entry.answer

    def disconnect(self) -> None:
        """Cancel all calls, because the connection has ended."""
        entries, self.entries = self.entries, {}
        self.finished.clear()
        for entry in entries.values():
            self._cancel(entry)
        if len(self.surviving) > _MAX_SURVIVING_CALLS or self.bytes_in > _MAX_SURVIVING_BYTES:
            self.cancel_surviving_calls()

    def cancel_surviving_calls(self) -> None:
        """Cancel the calls that run only for their pipelined promises."""
        surviving, self.surviving = self.surviving, {}
        for answer in surviving.values():
            answer.force_cancel()

    def results_limit_error(self, caps: int, size: int, results: Content | None) -> str | None:
        """Return why results of this size, with this many capabilities, would exceed a limit, or None."""
        connection = self._connection
        limits = connection.limits
        unsent = connection.wire.queued_bytes
        if unsent > limits.reply_bytes:
            return unread_replies_message(unsent)
        if unsent > limits.send_bytes and not connection.can_buffer(size):
            # A local handler can keep its results, but other peers cannot be slowed down for this one's sake.
            origin = results.origin if isinstance(results, RpcMessage | ReplyFrame) else None
            is_foreign = origin not in (None, connection)
            if not (is_foreign and connection.borrow_bytes is not None and connection.borrow_bytes(size)):
                return unread_replies_message(unsent)
        if caps and (
            caps > limits.caps_in_message or len(connection.exports.entries) + caps > limits.exports
        ):
            return "the results would exceed the limit on exported capabilities; release some"
        return None

    def _refuse_call(self, size: int, caps: int) -> str | None:
        limits = self._connection.limits
        if self.running >= limits.calls_in:
            return (
                f"too many calls in progress on this connection: {self.running} (maximum {limits.calls_in})"
            )
        if len(self.entries) >= 2 * limits.calls_in:
            return (
                f"too many calls in progress on this connection: {len(self.entries)}, including answered "
                f"calls that the caller has not released (maximum {2 * limits.calls_in})"
            )
        if self.bytes_in + size > limits.call_bytes_in and self.bytes_in:
            return f"the parameters of calls in progress are too large: {self.bytes_in} bytes"
        if self.bytes_kept > limits.answer_bytes:
            return f"the results that the caller has not released are too large: {self.bytes_kept} bytes"
        if caps and (
            caps > limits.caps_in_message or len(self._connection.imports.entries) + caps > limits.imports
        ):
            return "the call would exceed the limit on imported capabilities; release some"
        return None


def _returned_promise_in(content: Content) -> Cap | None:
    for hook in reversed(content.caps):  # they resolve in order, so waiting for the last one is enough
        if hook is not None and isinstance(cap := hook.resolved(), Cap) and cap.original() is not None:
            return cap
    return None


def _broken_cap_for_missing_answer() -> Cap:
    return BrokenCap(FailedError("cannot pipeline on an answer that is finished or has no capabilities"))
