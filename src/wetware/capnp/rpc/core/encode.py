"""Encodes RPC messages from fixed templates, with the content appended as one block.

Invariants:

1. Each message has a fixed layout, so one `pack` writes its frame header, pointers and fields. The structs
   are those of rpc.capnp; offsets are in words from the start of the segment.
2. Pointers are relative, so content that was built as a separate message is valid at any position. Only the
   pointer to it is rewritten.
3. Content of several segments is copied into one before its capabilities are described, because the copy has
   its own capability table.
4. A small message becomes one chunk of bytes. Large content is not copied: it is a separate chunk.
"""

from __future__ import annotations

from collections import deque
from struct import Struct
from typing import TYPE_CHECKING, Final

from wetware.capnp.hooks import FLUSH_IMMEDIATELY, NO_PIPELINING
from wetware.capnp.rpc.core import layout
from wetware.capnp.rpc.core.frames import (
    CALL_FORMAT,
    CALL_KIND,
    NAME_FORMAT,
    NAME_KIND,
    REPLY_FORMAT,
    REPLY_KIND,
    CallFrame,
    ReplyFrame,
)
from wetware.capnp.rpc.core.payload import DeferredContent, RpcMessage
from wetware.capnp.rpc.core.wire import SENDER_HOSTED, THIRD_PARTY_HOSTED, TRANSFERABLE
from wetware.capnp.rpc.exceptions import MAX_REASON_LENGTH, ProtocolError
from wetware.capnp.wire.framer import HEADER_FORMAT
from wetware.capnp.wire.message import SMALL_MESSAGE_BYTES, MessageBuilder, MessageReader
from wetware.errors import LimitError, LocalError

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.capnp.hooks import Content
    from wetware.capnp.rpc.core.wire import Descriptor, Target

__all__ = ["MIN_SEPARATE_CHUNK_BYTES", "Encoder"]

Chunk = bytes | bytearray | memoryview

_MAX_COPIED_ECHO_BYTES: Final = 64 << 10
"""Segments are joined pointer by pointer, which would take seconds for the largest message."""
_MAX_ECHOED_CAPABILITIES: Final = 4096
"""The maximum number of capabilities in an unknown multi-segment message that is echoed."""

FLUSH_THRESHOLD_BYTES: Final = 8 << 10
"""Once this many bytes are queued, they are written immediately, so that the peer can start working."""

MIN_SEPARATE_CHUNK_BYTES: Final = 32 << 10
"""The size in bytes from which content is sent as a separate chunk."""


_DESCRIPTOR_FORMAT: Final = Struct("<HHIQ")
_TWO_U64: Final = Struct("<QQ")
_U64: Final = Struct("<Q")
_unpack_q: Final = _U64.unpack_from
_FRAME_HEAD_WORDS: Final = (CALL_FORMAT.size >> 3) - 1
_PADDING: Final = [bytes(-size & 7) for size in range(8)]
_NO_FAILURE: Final[Sequence[bytes]] = ()

# Boolean fields whose default is true are stored inverted: a set bit means false.
_KEEP_PARAMS_FLAG: Final = 1
_NO_FINISH_FLAG: Final = 2
_KEEP_RESULTS_FLAG: Final = 1
_NO_CANCEL_WORKAROUND_FLAG: Final = 2
# Call, its third data word
_NO_PIPELINING_FLAG: Final = 2


class Encoder:
    """A `Wire` that encodes messages into chunks of bytes.

    Args:
        limit: the maximum size of an outgoing message, in bytes.
        wake: called when the first chunk is queued after `take`.
        spill: called when the queued chunks should be written immediately.

    Attributes:
        pieces: the chunks to send, in order.
        size: their total size in bytes.
        urgent: whether the peer is waiting for any of the chunks. If not, the chunks can be delayed until the
            next write.
        probe: a function that returns the number of bytes buffered in the transport; None while that buffer
            is small. While this function is set, results count towards `queued_result_bytes`.
        backlog: for each counted result, its end offset in the outgoing stream and its size.
        trace: an optional callback that gets each framed message.
    """

    __slots__ = (
        "_answers_bytes",
        "_bytes_taken",
        "_limit",
        "_max_words",
        "_payload_end",
        "_small_message_bytes",
        "backlog",
        "pieces",
        "probe",
        "size",
        "spill",
        "trace",
        "urgent",
        "wake",
    )

    def __init__(self, limit: int, wake: Callable[[], None], spill: Callable[[], None]) -> None:
        self._limit = limit
        self._max_words = limit >> 3
        self._small_message_bytes = min(limit, SMALL_MESSAGE_BYTES)
        self.pieces: list[Chunk] = []
        self.size = 0
        self.urgent = False
        self._bytes_taken = 0
        self._payload_end = 0
        self.backlog: deque[tuple[int, int]] = deque()
        self._answers_bytes = 0
        self.probe: Callable[[], int] | None = None
        self.wake = wake
        self.spill = spill
        self.trace: Callable[[bytes], None] | None = None

    @property
    def queued_bytes(self) -> int:
        """The number of unsent bytes."""
        return self.size if self.probe is None else self.size + self.probe()

    @property
    def queued_result_bytes(self) -> int:
        """The number of unsent bytes of call results that were queued while the transport was full."""
        answers = self.backlog
        if answers:
            gone = self._bytes_taken + self.size - self.queued_bytes
            while answers and answers[0][0] <= gone:
                self._answers_bytes -= answers.popleft()[1]
        return self._answers_bytes

    @property
    def queued_other_bytes(self) -> int:
        """The number of unsent bytes behind the last call or results. No limit refuses these messages."""
        return min(self.queued_bytes, self._bytes_taken + self.size - self._payload_end)

    def take(self) -> list[Chunk]:
        """Remove and return the chunks to send."""
        pieces, self.pieces = self.pieces, []
        self._bytes_taken += self.size
        self.size = 0
        self.urgent = False
        return pieces

    # --- contents

    @staticmethod
    def prepare(content: Content) -> Content:
        """Return the content as a single segment. Received content is copied."""
        if content.__class__ is MessageBuilder:
            return content if content.more is None else _copy_to_single_segment(content.as_reader())
        if isinstance(content, RpcMessage):
            return content.copied()
        if isinstance(content, MessageReader):
            return _copy_to_single_segment(content)
        if isinstance(content, DeferredContent):
            return Encoder.prepare(content.take_message())
        return content

    def _body(self, content: Content) -> tuple[int, Chunk]:
        """Return the content's root pointer and its remaining bytes.

        The pointer is adjusted for one extra word between the pointer and the content.
        """
        body: Chunk
        if content.__class__ is MessageBuilder and content.more is None:
            segment = content.segment
            (root,) = _unpack_q(segment, 8)
            if len(segment) <= self._small_message_bytes:
                body = segment[16:]
                if root and root & 3 != 3 and root & 0xFFFFFFFF != 0xFFFFFFFC:
                    root += 4
                return root, body
            body = memoryview(segment)[16:]
        else:
            parts = content.segments_for_sending()
            if len(parts) != 1:
                raise LocalError("cannot send content with multiple segments; copy it into a single segment")
            (root,) = _unpack_q(parts[0], 0)
            body = memoryview(parts[0])[8:]
        if len(body) > self._limit:
            raise self._too_large(len(body))
        if not root or root & 3 == 3 or root & 0xFFFFFFFF == 0xFFFFFFFC:
            return root, body  # null, a capability or an empty struct: there is no offset to adjust
        return root + 4, body

    def _too_large(self, size: int) -> LimitError:
        return LimitError(
            f"message is too large: {size} bytes (maximum {self._limit}); send it in parts",
            limit="message_bytes",
            used=size,
            allowed=self._limit,
        )

    def _send(self, head: bytes, body: Chunk, tail: bytes, *, at_once: bool = False) -> None:
        self.urgent = True
        first = not self.pieces
        if first and not at_once:
            self.wake()
        if len(body) < MIN_SEPARATE_CHUNK_BYTES:
            head = head + body + tail if tail else head + body
            size = self.size = self.size + len(head)
            self.pieces.append(head)
            if self.trace is not None:
                self.trace(head)
        else:
            size = self.size = self.size + len(head) + len(body) + len(tail)
            self.pieces += (head, body, tail) if tail else (head, body)
            if self.trace is not None:
                self.trace(b"".join((head, body, tail)))
        self._payload_end = self._bytes_taken + size
        if at_once or size >= FLUSH_THRESHOLD_BYTES:
            self.spill()
            if at_once and first and self.pieces:
                self.wake()  # `spill` did not write it

    def _queue_urgent(self, message: bytes) -> None:
        self.urgent = True
        self._queue(message)

    def _queue(self, message: bytes) -> None:
        if not self.pieces:
            self.wake()
        self.size += len(message)
        self.pieces.append(message)
        if self.trace is not None:
            self.trace(message)

    # --- the messages

    def call(
        self,
        question: int,
        target: Target,
        interface_id: int,
        method_id: int,
        content: Content,
        descriptors: Sequence[Descriptor],
        hints: int,
        send_to: int,
    ) -> None:
        """Send a `Call`, or a frame."""
        if content.__class__ is CallFrame:
            method = content.method.encode("utf-8", "replace")
            arguments = content.arguments
            words, pointer, tail = _frame_end(len(method) + len(arguments), descriptors)
            if words > self._max_words:  # the peer would end the connection
                raise self._too_large(words << 3)
            head = CALL_FORMAT.pack(
                words,
                CALL_KIND,
                content.accepts_parts,
                question,
                target[0],
                content.secret,
                len(method),
                len(arguments),
                pointer,
            )
            self._send(head + method, arguments, tail, at_once=bool(hints & FLUSH_IMMEDIATELY))
            return
        root, body = self._body(content)
        words = len(body) >> 3
        if descriptors:
            table = _encode_capability_table(descriptors)
            table_pointer = words << 2 | 1 | 7 << 32 | len(descriptors) << 36
            words += len(table) >> 3
        else:
            table = b""
            table_pointer = 0
        number, path = target
        flags = _NO_PIPELINING_FLAG if hints & NO_PIPELINING else 0
        if path is None:
            head = layout.IMPORT_CALL_FORMAT.pack(
                13 + words,
                layout.CALL_HEAD,
                question,
                method_id,
                send_to,
                interface_id,
                flags,
                layout.POINTER_TO_IMPORT,
                number,
                root,
                table_pointer,
            )
        elif len(path) == 1:
            head = layout.CALL_ON_RESULT_FIELD_FORMAT.pack(
                17 + words,
                layout.CALL_HEAD,
                question,
                method_id,
                send_to,
                interface_id,
                flags,
                layout.POINTER_TO_FIELD,
                number,
                layout.SINGLE_FIELD_TRANSFORM,
                1 | path[0] << 16,
                root,
                table_pointer,
            )
        else:
            steps = len(path)
            payload = 14 + steps if steps else 13
            head = layout.ANSWER_CALL_FORMAT.pack(
                payload + 2 + words,
                layout.CALL_HEAD,
                question,
                method_id,
                send_to,
                interface_id,
                flags,
                layout.POINTER_TO_TARGET,
                layout.struct(7, payload, 0, 2),
                layout.ANSWER_TARGET_WORDS,
                number,
                layout.composite_pointer(12, 13, steps) if steps else 0,
            )
            head += _encode_path(path) + _TWO_U64.pack(root, table_pointer)
        self._send(head, body, table, at_once=bool(hints & FLUSH_IMMEDIATELY))

    def results(
        self, answer: int, content: Content, descriptors: Sequence[Descriptor], *, no_finish: bool
    ) -> None:
        """Send a `Return` with results, or a frame."""
        if content.__class__ is ReplyFrame:
            texts = (content.raised, content.message, content.traceback)
            failure = [text.encode("utf-8", "replace") for text in texts] if content.raised else _NO_FAILURE
            self._reply(answer, content.result, failure, descriptors)
            return
        root, body = self._body(content)
        words = len(body) >> 3
        if descriptors:
            table = _encode_capability_table(descriptors)
            table_pointer = words << 2 | 1 | 7 << 32 | len(descriptors) << 36
            words += len(table) >> 3
        else:
            table = b""
            table_pointer = 0
        head = layout.RESULTS_FORMAT.pack(
            8 + words,
            layout.RETURN_HEAD,
            answer,
            _KEEP_PARAMS_FLAG | _NO_FINISH_FLAG if no_finish else _KEEP_PARAMS_FLAG,
            0,
            0,
            layout.POINTER_TO_RETURN_PAYLOAD,
            root,
            table_pointer,
        )
        if self.probe is not None:
            self._add_to_backlog(len(head) + len(body) + len(table))
        self._send(head, body, table)

    def _add_to_backlog(self, size: int) -> None:
        """Count the next results, because the transport is full: the peer may not be reading."""
        self.backlog.append((self._bytes_taken + self.size + size, size))
        self._answers_bytes += size

    def packed_result(self, answer: int, result: bytes) -> None:
        """Send a reply frame that has only a result."""
        self._reply(answer, result, _NO_FAILURE, ())

    def _reply(
        self, answer: int, result: Chunk, failure: Sequence[bytes], descriptors: Sequence[Descriptor]
    ) -> None:
        size = len(result)
        if failure is _NO_FAILURE:
            words, pointer, tail = _frame_end(size, descriptors)
            head = REPLY_FORMAT.pack(words, REPLY_KIND, False, answer, 0, 0, 0, size, pointer)
        else:
            texts = b"".join(failure)
            words, pointer, tail = _frame_end(len(texts) + size, descriptors)
            head = (
                REPLY_FORMAT.pack(words, REPLY_KIND, True, answer, *map(len, failure), size, pointer) + texts
            )
        if words > self._max_words:
            raise self._too_large(words << 3)
        if self.probe is not None:
            self._add_to_backlog(len(head) + size + len(tail))
        self._send(head, result, tail)

    def name(self, export: int, name: str) -> None:
        """Send a name frame."""
        text = name.encode("utf-8", "replace")
        padded = _pad_to_word(text)
        words = (NAME_FORMAT.size + len(padded) >> 3) - 1
        self._queue(NAME_FORMAT.pack(words, NAME_KIND, export, len(text)) + padded)

    def ask_for_frames(self) -> None:
        """Tell the peer that this side reads frames."""
        self._queue_urgent(HEADER_FORMAT.pack(0, len(layout.FRAMES_HEAD) >> 3) + layout.FRAMES_HEAD)

    def exception(
        self, answer: int, kind: int, reason: str, details: str = "", *, release_params: bool, no_finish: bool
    ) -> None:
        """Send a `Return` with an exception."""
        error = _encode_exception(kind, reason, details)
        flags = (0 if release_params else _KEEP_PARAMS_FLAG) | (_NO_FINISH_FLAG if no_finish else 0)
        head = layout.EXCEPTION_RETURN_FORMAT.pack(
            6 + (len(error) >> 3), layout.RETURN_HEAD, answer, flags, 1, 0, layout.POINTER_TO_EXCEPTION
        )
        self._queue_urgent(head + error)

    def return_without_results(self, answer: int, kind: int, other: int) -> None:
        """Send a `Return` that has neither results nor an exception."""
        self._queue_urgent(
            layout.OTHER_RETURN_FORMAT.pack(6, layout.RETURN_HEAD, answer, _KEEP_PARAMS_FLAG, kind, other, 0)
        )

    def finish(self, question: int, *, release_results: bool) -> None:
        """Send a `Finish`."""
        flags = (
            _NO_CANCEL_WORKAROUND_FLAG if release_results else _NO_CANCEL_WORKAROUND_FLAG | _KEEP_RESULTS_FLAG
        )
        self._queue(layout.SHORT_MESSAGE_FORMAT.pack(4, layout.FINISH_HEAD, question, flags))

    def release(self, export: int, count: int) -> None:
        """Send a `Release`."""
        self._queue(layout.SHORT_MESSAGE_FORMAT.pack(4, layout.RELEASE_HEAD, export, count))

    def bootstrap(self, question: int) -> None:
        """Send a `Bootstrap`."""
        self._queue_urgent(
            layout.BOOTSTRAP_MESSAGE_FORMAT.pack(
                0, 5, layout.ROOT_POINTER, layout.BOOTSTRAP, layout.POINTER_TO_BOOTSTRAP, question, 0
            )
        )

    def resolve(self, promise: int, descriptor: Descriptor) -> None:
        """Send a `Resolve` message that resolves a promise to a capability."""
        entry = _encode_capability_table((descriptor,))[8:]  # without the list's tag
        # Resolve: 3 data, 4 its pointer; 5, 6 CapDescriptor
        head = layout.RESOLVE_HEAD_FORMAT.pack(
            0,
            5 + (len(entry) >> 3),
            layout.ROOT_POINTER,
            layout.RESOLVE,
            layout.POINTER_TO_RESOLVE,
            promise,
            0,
            0,
            layout.struct(4, 5, 1, 1),
        )
        self._queue_urgent(head + entry)

    def resolve_broken(self, promise: int, kind: int, reason: str, details: str = "") -> None:
        """Send a `Resolve` message that rejects a promise with an exception."""
        error = _encode_exception(kind, reason, details)
        head = layout.RESOLVE_HEAD_FORMAT.pack(
            0,
            5 + (len(error) >> 3),
            layout.ROOT_POINTER,
            layout.RESOLVE,
            layout.POINTER_TO_RESOLVE,
            promise,
            1,
            0,
            layout.struct(4, 5, 1, 2),
        )
        self._queue_urgent(head + error)

    def disembargo(self, target: Target, embargo: int, *, reply: bool) -> None:
        """Send a `Disembargo`."""
        # Disembargo: 3 data, 4 its target; 5, 6 MessageTarget
        rest = _target(target)
        head = layout.DISEMBARGO_HEAD_FORMAT.pack(
            0,
            5 + (len(rest) >> 3),
            layout.ROOT_POINTER,
            layout.DISEMBARGO,
            layout.POINTER_TO_RESOLVE,
            embargo,
            1 if reply else 0,
            0,
            layout.struct(4, 5, 1, 1),
        )
        self._queue_urgent(head + rest)

    def provide(self, question: int, target: Target, recipient: bytes) -> None:
        """Send a `Provide`."""
        self._send_handoff_message(
            layout.PROVIDE, question, layout.struct(4, 6, 1, 1), _target(target), recipient
        )

    def accept(self, question: int, provision: bytes, embargo: bytes) -> None:
        """Send an `Accept`."""
        pointer = layout.byte_list_pointer(4, 6, len(provision))
        self._send_handoff_message(layout.ACCEPT, question, pointer, _pad_to_word(provision), embargo)

    def disembargo_accept(self, target: Target, embargo: bytes) -> None:
        """Send the `Disembargo` that releases an embargoed `Accept`."""
        context = layout.DISEMBARGO_ACCEPT << 32
        self._send_handoff_message(
            layout.DISEMBARGO, context, layout.struct(4, 6, 1, 1), _target(target), embargo
        )

    def _send_handoff_message(self, kind: int, word: int, pointer: int, first: bytes, second: bytes) -> None:
        """Send a three-party handoff (level 3) message.

        The message's struct has three parts: the data word `word`, the pointer `pointer`, which refers to the
        encoded object `first`, and a `Data` field with the bytes `second`.
        """
        rest = first + _pad_to_word(second)
        to_second = layout.byte_list_pointer(5, 6 + (len(first) >> 3), len(second)) if second else 0
        size = 6 + (len(rest) >> 3)
        self._queue_urgent(
            layout.HANDOFF_HEAD_FORMAT.pack(
                size, layout.ROOT_POINTER, kind, layout.POINTER_TO_HANDOFF, word, pointer, to_second
            )
            + rest
        )

    def abort(self, kind: int, reason: str) -> None:
        """Send an `Abort`."""
        error = _encode_exception(kind, reason)
        self._queue_urgent(
            layout.ABORT_HEAD_FORMAT.pack(
                0, 3 + (len(error) >> 3), layout.ROOT_POINTER, layout.ABORT, layout.struct(2, 3, 1, 2)
            )
            + error
        )

    def ping(self) -> None:
        """Send a ping. The ping is an obsolete `save` message, which every peer echoes as `Unimplemented`."""
        self._queue_urgent(layout.PING_MESSAGE)

    def unimplemented(self, message: MessageReader) -> None:
        """Echo an unknown message as `Unimplemented`."""
        segments = message.segments
        if len(segments) == 1:
            segment: Chunk = segments[0]
        else:
            if (size := sum(map(len, segments))) > _MAX_COPIED_ECHO_BYTES:
                raise ProtocolError(f"an unknown message of {size} bytes is too large to echo")
            # the echo carries no capabilities
            message.caps = [None] * _MAX_ECHOED_CAPABILITIES
            segment = memoryview(_copy_to_single_segment(message).segment)[8:]
        # pointers are relative, so the message stays valid behind a new header
        head = layout.UNIMPLEMENTED_HEAD_FORMAT.pack(
            0, 2 + (len(segment) >> 3), layout.ROOT_POINTER, layout.UNIMPLEMENTED, _unpack_q(segment, 0)[0]
        )
        self._queue_urgent(head + segment[8:])


def _frame_end(size: int, descriptors: Sequence[Descriptor]) -> tuple[int, int, bytes]:
    """Return the words of a frame with so many bytes of content, its pointer, and the bytes that follow."""
    words = size + 7 >> 3
    if not descriptors:
        return _FRAME_HEAD_WORDS + words, 0, _PADDING[size & 7]
    table = _encode_capability_table(descriptors)
    pointer = words << 2 | 1 | 7 << 32 | len(descriptors) << 36
    return _FRAME_HEAD_WORDS + words + (len(table) >> 3), pointer, _PADDING[size & 7] + table


def _copy_to_single_segment(message: MessageReader) -> MessageBuilder:
    """Copy a message into one segment, with its own capability table."""
    copy = MessageBuilder()
    copy.get_root().set(message.get_root())
    return copy


def _encode_capability_table(descriptors: Sequence[Descriptor]) -> bytes:
    """Encode a list of `CapDescriptor`s with its tag word, followed by the objects that they point to."""
    count = len(descriptors)
    if count == 1:
        kind, number, path = descriptors[0]
        if path is None and kind != TRANSFERABLE:
            return layout.ONE_CAPABILITY_FORMAT.pack(layout.ONE_CAPABILITY_TAG, kind, 0, number, 0)
    out = bytearray(_U64.pack(count << 2 | 1 << 32 | 1 << 48))
    later = b""
    for index, (kind, number, path) in enumerate(descriptors):
        if kind == TRANSFERABLE:
            out += _DESCRIPTOR_FORMAT.pack(SENDER_HOSTED, layout.TRANSFERABLE_FLAG, number, 0)
        elif path is None:
            out += _DESCRIPTOR_FORMAT.pack(kind, 0, number, 0)
        else:
            at = 2 + 2 * index  # the word of the descriptor's pointer, the tag being word 0
            to = 1 + 2 * count + (len(later) >> 3)
            out += _DESCRIPTOR_FORMAT.pack(kind, 0, 0, layout.struct(at, to, 1, 1))
            steps = len(path)
            if kind == THIRD_PARTY_HOSTED:
                later += _TWO_U64.pack(number, layout.byte_list_pointer(0, 1, steps)) + _pad_to_word(
                    bytes(path)
                )
            else:
                later += _TWO_U64.pack(
                    number, layout.composite_pointer(0, 1, steps) if steps else 0
                ) + _encode_path(path)
    return bytes(out) + later


def _target(target: Target) -> bytes:
    """Encode a `MessageTarget`, followed by the objects that it points to."""
    number, path = target
    if path is None:
        return _TWO_U64.pack(number, 0)
    answer = _TWO_U64.pack(number, layout.composite_pointer(0, 1, len(path)) if path else 0)
    return _TWO_U64.pack(1 << 32, layout.struct(0, 1, 1, 1)) + answer + _encode_path(path)


def _pad_to_word(data: bytes) -> bytes:
    return data + bytes(-len(data) & 7)


def _encode_path(path: Sequence[int]) -> bytes:
    """Encode a list of `PromisedAnswer.Op` with its tag word. An empty path gives `b""`."""
    if not path:
        return b""
    return _U64.pack(len(path) << 2 | 1 << 32) + b"".join([_U64.pack(1 | step << 16) for step in path])


def _encode_exception(kind: int, reason: str, details: str = "") -> bytes:
    """Encode an `Exception`: its data word, two pointers, and their texts."""
    text, trace = reason[:MAX_REASON_LENGTH].encode("utf-8", "backslashreplace"), details.encode()
    body, to_trace = text + bytes(8 - (len(text) & 7)), 0
    if trace:
        to_trace = layout.byte_list_pointer(2, 3 + (len(body) >> 3), len(trace) + 1)
        body += trace + bytes(8 - (len(trace) & 7))
    to_reason = layout.byte_list_pointer(1, 3, len(text) + 1)
    return layout.EXCEPTION_FORMAT.pack(kind << 32, to_reason, to_trace) + body
