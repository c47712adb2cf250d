"""Decodes RPC messages and dispatches them to the connection.

Invariants:

1. Any valid layout and number of segments is accepted. The most common layouts are recognised by their
   pointers and take a fast path.
2. Every offset is checked before use: a malformed message raises only `DecodeError` or `ProtocolError`
   (`tests/capnp/test_core_fuzz.py`).
3. Lists in the protocol's own structs (capability tables, pipeline paths) are bounded by the connection's
   limits.
4. Missing structs, and fields beyond a struct's end, read as their defaults.
"""

from __future__ import annotations

from struct import Struct
from typing import TYPE_CHECKING, Any, Final

from wetware.capnp.errors import DecodeError
from wetware.capnp.hooks import NO_PIPELINING
from wetware.capnp.rpc.core import layout
from wetware.capnp.rpc.core.frames import (
    ADAPTER,
    TABLE_POINTER_OFFSET,
    CallFrame,
    Frame,
    NameFrame,
    ReplyFrame,
)
from wetware.capnp.rpc.core.local import LocalCap
from wetware.capnp.rpc.core.wire import (
    CALLER,
    EXCEPTION,
    RECEIVER_ANSWER,
    RECEIVER_HOSTED,
    RESULTS,
    SENDER_HOSTED,
    THIRD_PARTY_HOSTED,
    TRANSFERABLE,
    YOURSELF,
    Descriptor,
    Target,
)
from wetware.capnp.rpc.exceptions import (
    MAX_DETAILS_BYTES,
    MAX_REASON_LENGTH,
    UNTRUSTED_DETAILS,
    ProtocolError,
    call_error,
)
from wetware.capnp.wire.message import traversal_limit_error
from wetware.capnp.wire.reader import blob_at, follow

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp.rpc.core.connection import Connection
    from wetware.capnp.rpc.core.encode import Encoder
    from wetware.capnp.rpc.core.payload import RpcMessage
    from wetware.capnp.wire.message import Segment

__all__ = ["Decoder"]

_pointer: Final = Struct("<iI").unpack_from
_UNPACK_U32_U16_U16: Final = Struct("<IHH").unpack_from
_UNPACK_U16_U16_U32: Final = Struct("<HHI").unpack_from
_UNPACK_TWO_U16: Final = Struct("<HH").unpack_from
_UNPACK_TWO_U32: Final = Struct("<II").unpack_from
_UNPACK_CALL_DATA: Final = Struct("<IHHQ").unpack_from

# Fast paths for the layouts that this library writes (and, for results, the C++ implementation). They read
# the fields from byte 24 on, after the pointers have been compared.
_UNPACK_IMPORT_CALL: Final = Struct("<IHHQQ24xIH18xQ").unpack_from
_UNPACK_CALL_ON_RESULT_FIELD: Final = Struct("<IHHQQ40xI20xHH12xQ").unpack_from
_UNPACK_RESULTS: Final = Struct("<IHH8xQ8xQ").unpack_from
_UNPACK_ONE_CAPABILITY: Final = Struct("<8sHHIQ").unpack_from

StructLocation = tuple["Segment", int, int, int]
"""A struct: its segment, and the byte offsets of its data, its pointers and its end."""

_NULL_STRUCT: StructLocation = (bytes(64), 0, 0, 0)

MAX_HANDOFF_ID_BYTES: Final = 256


def _struct(m: RpcMessage, s: Segment, p: int) -> StructLocation:
    """Follow the struct pointer at byte `p`."""
    lo, hi = _pointer(s, p)
    if lo & 3:
        s, lo, hi, o = follow(m, s, p)
        if lo & 3:
            raise DecodeError("expected a struct, but the message contains a list or a capability")
    elif lo or hi:
        o = p + 8 + lo + lo
    else:
        return _NULL_STRUCT
    q = o + ((hi & 0xFFFF) << 3)
    e = q + (hi >> 16 << 3)
    if o < 0 or e > len(s):
        raise DecodeError("struct pointer is out of bounds")
    return s, o, q, e


def _follow_list_pointer(m: RpcMessage, s: Segment, p: int, limit: int) -> tuple[Segment, int, int, int, int]:
    """Follow a list pointer; return segment, start, count, and each element's data and pointer bytes."""
    lo, hi = _pointer(s, p)
    if lo == 0 and hi == 0:
        return s, 0, 0, 0, 0
    s, lo, hi, o = follow(m, s, p)
    if lo & 3 != 1 or hi & 7 != 7:
        raise DecodeError("expected a list of structs, but the message contains another type")
    words = hi >> 3
    if o < 0 or o + 8 + (words << 3) > len(s):
        raise DecodeError("list pointer is out of bounds")
    tag, size = _pointer(s, o)
    count = (tag & 0xFFFFFFFF) >> 2
    data, pointers = size & 0xFFFF, size >> 16
    if tag & 3 or count * (data + pointers) > words:
        raise DecodeError("a list's elements exceed its declared size")
    if count > limit:
        raise ProtocolError(f"list is too long: {count} elements (maximum {limit})")
    return s, o + 8, count, data << 3, pointers << 3


def _read_handoff_id(m: RpcMessage, s: Segment, p: int, e: int) -> bytes:
    """Read a handoff identifier from the pointer at byte `p` of a struct that ends at byte `e`.

    Return empty bytes unless the identifier is a short `Data` value. Each network defines its own format, so
    an unknown format is not an error.
    """
    if p >= e:
        return b""
    try:
        s, start, end = blob_at(m, s, p, 8)
    except DecodeError:
        return b""
    return bytes(s[start:end]) if 0 <= end <= start + MAX_HANDOFF_ID_BYTES else b""


def _read_text(m: RpcMessage, s: Segment, p: int, e: int, max_bytes: int) -> str:
    """Read the start of the text at pointer `p` of a struct that ends at byte `e`."""
    if p >= e:
        return ""
    s, start, end = blob_at(m, s, p, 8)
    text = b"" if end < 0 else bytes(s[start : min(end, start + max_bytes)])
    return text.split(b"\0", 1)[0].decode("utf-8", "replace")


class Decoder:
    """Decodes each message and calls the connection's handler for it.

    Args:
        connection: the connection, or an object with the same methods (see `trace`).
        encoder: echoes unknown messages; may also be such a stand-in.
        error_details: see `Limits`.

    Attributes:
        on_frames_wanted: called when the peer asks for frames. Without it, that request is a ping.
    """

    __slots__ = (
        *("_answers", "_connection", "_details", "_encoder", "_fast_paths", "_handlers", "_questions"),
        "on_frames_wanted",
    )

    def __init__(
        self, connection: Connection | Any, encoder: Encoder | Any, *, error_details: bool = True
    ) -> None:
        self._details = error_details
        self._connection = connection
        self._encoder = encoder
        self.on_frames_wanted: Callable[[], None] | None = None
        self._answers = connection.answers
        self._questions = connection.questions
        self._fast_paths: dict[Segment, Callable[[RpcMessage, Segment, int], bool]] = {
            layout.CALL_HEAD: self._fast_call,
            layout.RETURN_HEAD: self._fast_return,
            layout.FINISH_HEAD: self._fast_finish,
            layout.RELEASE_HEAD: self._fast_release,
            layout.FRAMES_HEAD: self._frames_wanted,
        }
        self._handlers: dict[int, Callable[[RpcMessage, Segment, int], None]] = {
            0: self._unimplemented,
            1: self._abort,
            2: self._call,
            3: self._return,
            4: self._finish,
            5: self._resolve,
            6: self._release,
            8: self._bootstrap,
            13: self._disembargo,
        }

    def handle(self, message: RpcMessage) -> None:
        """Handle one message.

        Raises:
            DecodeError: the message is malformed.
            ProtocolError: the message is not allowed in the current state.
        """
        s = message.segment
        if len(message.segments) == 1:
            plain = self._fast_paths.get(s[:24] if s.__class__ is bytes else bytes(s[:24]))
            if plain is not None and plain(message, s, message.size):
                return
        size = len(s)
        if size < 8:
            raise DecodeError("the message has no root pointer")
        s, o, q, e = _struct(message, s, 0)
        which = s[o] | s[o + 1] << 8 if q > o else 0
        handler = self._handlers.get(which)
        # Not in the table, which would outgrow its allocation in every connection and for every traced line.
        if handler is None and which in (layout.PROVIDE, layout.ACCEPT):
            handler = self._provide if which == layout.PROVIDE else self._accept
        if handler is None or q >= e:
            self._encoder.unimplemented(message)
            return
        handler(message, s, q)
        if message.budget < 0:
            raise traversal_limit_error()

    def handle_frame(self, frame: Frame) -> None:
        """Handle one frame. Raises like `handle`."""
        descriptors = () if frame.table is None else self.capabilities_of(frame.table)
        frame.table = None  # or it would keep the arguments alive
        if frame.__class__ is CallFrame:
            self._answers.on_call_frame(frame, descriptors)
        elif frame.__class__ is ReplyFrame:
            self._questions.on_reply_frame(frame, descriptors)
        elif isinstance(frame, NameFrame):
            self._connection.exports.on_name(frame.number, frame.name)

    def capabilities_of(self, table: RpcMessage) -> tuple[Descriptor, ...]:
        """Read the capability table of a frame. Raises like `handle`."""
        return self._read_capability_table(table, table.segment, TABLE_POINTER_OFFSET)

    def find_forwarded_content(self, m: RpcMessage) -> int:
        """Locate content that may go to another connection, and return its number of capabilities, or -1.

        Raises like `handle`.
        """
        if len(m.segment) < 8:
            return -1
        s, o, q, e = _struct(m, m.segment, 0)
        which = s[o] | s[o + 1] << 8 if o < q < e else 0
        s, o, q, e = _struct(m, s, q) if which in (2, 3) else _NULL_STRUCT
        if which == 2 and e - q >= 16:
            target = self._answers.target(self._target(m, s, q)).resolved().unwrapped()
            return -1 if isinstance(target, LocalCap) else len(self._payload(m, s, q + 8))
        if which == 3 and o < q < e:
            number, _, kind = _UNPACK_U32_U16_U16(s, o)
            question = self._questions.entries.get(number)
            if kind == RESULTS and question is not None and question.is_forwarded:
                return len(self._payload(m, s, q))
        return -1

    # --- fast paths: each returns whether the message had the expected layout

    def _fast_call(self, m: RpcMessage, s: Segment, size: int) -> bool:
        target: Target
        if size >= 104 and s[48:72] == layout.POINTER_TO_IMPORT:
            number, method, send_to, interface, flags, cap, kind, table = _UNPACK_IMPORT_CALL(s, 24)
            if kind or send_to:
                return False
            m.pointer = 88
            target = (cap, None)
        elif (
            size >= 136 and s[48:88] == layout.POINTER_TO_FIELD and s[96:112] == layout.SINGLE_FIELD_TRANSFORM
        ):
            number, method, send_to, interface, flags, question, kind, field, table = (
                _UNPACK_CALL_ON_RESULT_FIELD(s, 24)
            )
            if kind != 1 or send_to:
                return False
            m.pointer = 120
            target = (question, (field,))
        else:
            return False
        self._answers.on_call(
            number,
            target,
            interface,
            method,
            m,
            self._read_capability_table(m, s, m.pointer + 8) if table else (),
            NO_PIPELINING if flags & 2 else 0,
            CALLER,
            size,
        )
        return True

    def _fast_return(self, m: RpcMessage, s: Segment, size: int) -> bool:
        if size < 64:
            return False
        number, bits, kind, payload, table = _UNPACK_RESULTS(s, 24)
        if kind != RESULTS or payload != layout.POINTER_TO_RETURN_PAYLOAD:
            return False
        descriptors: tuple[Descriptor, ...] = ()
        if table:
            if self._questions.drop_unreferenced(number, release_params=not bits & 1):
                return True
            descriptors = self._read_capability_table(m, s, 56)
        m.pointer = 48
        self._questions.on_results(
            number, m, descriptors, release_params=not bits & 1, no_finish=bits & 2 != 0
        )
        return True

    def _fast_finish(self, _: RpcMessage, s: Segment, size: int) -> bool:
        if size < 32:
            return False
        number, bits = _UNPACK_TWO_U32(s, 24)
        self._answers.on_finish(number, release_results=not bits & 1, after_delivery=not bits & 2)
        return True

    def _fast_release(self, _: RpcMessage, s: Segment, size: int) -> bool:
        if size < 32:
            return False
        number, count = _UNPACK_TWO_U32(s, 24)
        self._connection.on_release(number, count)
        return True

    def _frames_wanted(self, _m: RpcMessage, _s: Segment, _size: int) -> bool:
        on_wanted = self.on_frames_wanted
        if on_wanted is None or not ADAPTER:
            return False
        on_wanted()
        return True

    # --- shared parts

    def _path(self, m: RpcMessage, s: Segment, p: int) -> tuple[int, tuple[int, ...]]:
        """Read a `PromisedAnswer`; return its question id and path."""
        s, o, q, e = _struct(m, s, p)
        number = _UNPACK_TWO_U32(s, o)[0] if q > o else 0
        if q >= e:
            return number, ()
        s, at, count, data, pointers = _follow_list_pointer(m, s, q, self._connection.limits.path)
        path = []
        for _ in range(count):
            kind, index = _UNPACK_TWO_U16(s, at) if data else (0, 0)
            if kind == 1:
                path.append(index)
            elif kind:
                raise ProtocolError(f"unknown pipeline operation {kind}")
            at += data + pointers
        return number, tuple(path)

    def _target(self, m: RpcMessage, s: Segment, p: int) -> Target:
        s, o, q, e = _struct(m, s, p)
        number, kind = _UNPACK_TWO_U32(s, o) if q > o else (0, 0)
        kind &= 0xFFFF
        if kind == 0:
            return number, None
        if kind == 1 and q < e:
            return self._path(m, s, q)
        raise ProtocolError("unknown message target type")

    def _descriptor(self, m: RpcMessage, s: Segment, o: int, q: int, e: int) -> Descriptor:
        kind, flags, number = _UNPACK_U16_U16_U32(s, o) if q > o else (0, 0, 0)
        if kind == RECEIVER_ANSWER:
            if q >= e:
                raise DecodeError("a capability descriptor is missing its promised answer")
            number, path = self._path(m, s, q)
            return kind, number, path
        if kind == THIRD_PARTY_HOSTED:
            s, o, q, e = _struct(m, s, q) if q < e else _NULL_STRUCT
            return kind, _UNPACK_TWO_U32(s, o)[0] if q > o else 0, tuple(_read_handoff_id(m, s, q, e))
        if kind > THIRD_PARTY_HOSTED:
            raise ProtocolError(f"unknown capability descriptor type {kind}")
        if kind == SENDER_HOSTED and flags & layout.TRANSFERABLE_FLAG:
            kind = TRANSFERABLE
        return kind, number, None

    def _payload(self, m: RpcMessage, s: Segment, p: int) -> tuple[Descriptor, ...]:
        """Read a `Payload`: record the position of its content in `m`, and return its capability table."""
        s, _, q, e = _struct(m, s, p)
        if q >= e:
            m.segment, m.pointer = _NULL_STRUCT[0], 0
            return ()
        m.segment = s
        m.pointer = q
        q += 8
        if q >= e or s[q : q + 8] == b"\0\0\0\0\0\0\0\0":
            return ()
        return self._read_capability_table(m, s, q)

    def _read_capability_table(self, m: RpcMessage, s: Segment, p: int) -> tuple[Descriptor, ...]:
        """Read the capability table that the pointer at byte `p` points to."""
        lo, hi = _pointer(s, p)
        at = p + 8 + (lo >> 2 << 3)
        if lo & 3 == 1 and hi == 2 << 3 | 7 and 0 <= at <= len(s) - 24:
            tag, kind, flags, number, path = _UNPACK_ONE_CAPABILITY(s, at)
            if tag == layout.ONE_CAPABILITY_TAG and not (path or flags) and kind <= RECEIVER_HOSTED:
                return ((kind, number, None),)
        s, at, count, data, pointers = _follow_list_pointer(m, s, p, self._connection.limits.caps_in_message)
        out = []
        for _ in range(count):
            q = at + data
            e = q + pointers
            out.append(self._descriptor(m, s, at, q, e))
            at = e
        return tuple(out)

    def _exception(self, m: RpcMessage, s: Segment, p: int) -> tuple[int, str, str]:
        s, o, q, e = _struct(m, s, p)
        kind = s[o + 4] | s[o + 5] << 8 if q > o else 0
        details = _read_text(m, s, q + 8, e, MAX_DETAILS_BYTES) if self._details else UNTRUSTED_DETAILS
        return kind, _read_text(m, s, q, e, 4 * MAX_REASON_LENGTH), details

    # --- the messages

    def _call(self, m: RpcMessage, s: Segment, p: int) -> None:
        s, o, q, e = _struct(m, s, p)
        if q - o < 16 or e - q < 16:
            raise DecodeError("Call message has no target or params")
        number, method, send_to, interface = _UNPACK_CALL_DATA(s, o)
        if send_to not in (CALLER, YOURSELF):
            self._encoder.unimplemented(m)
            return
        hints = NO_PIPELINING if q - o >= 24 and s[o + 16] & 2 else 0
        target = self._target(m, s, q)
        descriptors = self._payload(m, s, q + 8)
        self._connection.answers.on_call(
            number, target, interface, method, m, descriptors, hints, send_to, m.size
        )

    def _return(self, m: RpcMessage, s: Segment, p: int) -> None:
        s, o, q, e = _struct(m, s, p)
        if q <= o:
            raise DecodeError("Return message has no answer id")
        number, flags, kind = _UNPACK_U32_U16_U16(s, o)
        release = not flags & 1
        no_finish = flags & 2 != 0
        questions = self._connection.questions
        if kind == RESULTS:
            if q >= e:
                raise DecodeError("Return message has no results")
            descriptors = self._payload(m, s, q)
            if descriptors and questions.drop_unreferenced(number, release_params=release):
                return
            questions.on_results(number, m, descriptors, release_params=release, no_finish=no_finish)
        elif kind == EXCEPTION:
            error = call_error(*self._exception(m, s, q)) if q < e else call_error(0, "")
            questions.on_exception(number, error, release_params=release, no_finish=no_finish)
        else:
            other = _UNPACK_TWO_U32(s, o + 8)[0] if q - o >= 16 else 0
            questions.on_other_return(number, kind, other, release_params=release, no_finish=no_finish)

    def _finish(self, m: RpcMessage, s: Segment, p: int) -> None:
        s, o, q, _ = _struct(m, s, p)
        number, flags = _UNPACK_TWO_U32(s, o) if q > o else (0, 0)
        self._connection.answers.on_finish(
            number, release_results=not flags & 1, after_delivery=not flags & 2
        )

    def _release(self, m: RpcMessage, s: Segment, p: int) -> None:
        s, o, q, _ = _struct(m, s, p)
        number, count = _UNPACK_TWO_U32(s, o) if q > o else (0, 0)
        self._connection.on_release(number, count)

    def _bootstrap(self, m: RpcMessage, s: Segment, p: int) -> None:
        s, o, q, _ = _struct(m, s, p)
        self._connection.answers.on_bootstrap(_UNPACK_TWO_U32(s, o)[0] if q > o else 0)

    def _resolve(self, m: RpcMessage, s: Segment, p: int) -> None:
        s, o, q, e = _struct(m, s, p)
        promise, kind = _UNPACK_TWO_U32(s, o) if q > o else (0, 0)
        kind &= 0xFFFF
        if kind == 0 and q < e:
            s, o, q, e = _struct(m, s, q)
            self._connection.on_resolve(promise, self._descriptor(m, s, o, q, e))
        elif kind == 1 and q < e:
            self._connection.imports.on_resolve_broken(promise, call_error(*self._exception(m, s, q)))
        else:
            self._encoder.unimplemented(m)

    def _disembargo(self, m: RpcMessage, s: Segment, p: int) -> None:
        s, o, q, e = _struct(m, s, p)
        number, kind = _UNPACK_TWO_U32(s, o) if q > o else (0, 0)
        kind &= 0xFFFF
        if q >= e:
            raise DecodeError("Disembargo message has no target")
        handoff = self._connection.handoff
        if kind <= 1:
            self._connection.on_disembargo(self._target(m, s, q), number, reply=kind == 1)
        elif kind == layout.DISEMBARGO_ACCEPT and handoff is not None:
            handoff.on_disembargo_accept(self._target(m, s, q), _read_handoff_id(m, s, q + 8, e))
        else:
            self._encoder.unimplemented(m)

    def _provide(self, m: RpcMessage, s: Segment, p: int) -> None:
        handoff = self._connection.handoff
        if handoff is None:
            self._encoder.unimplemented(m)
            return
        s, o, q, e = _struct(m, s, p)
        if q <= o or q >= e:
            raise DecodeError("Provide message has no question id or target")
        handoff.on_provide(_UNPACK_TWO_U32(s, o)[0], self._target(m, s, q), _read_handoff_id(m, s, q + 8, e))

    def _accept(self, m: RpcMessage, s: Segment, p: int) -> None:
        handoff = self._connection.handoff
        if handoff is None:
            self._encoder.unimplemented(m)
            return
        s, o, q, e = _struct(m, s, p)
        if q <= o:
            raise DecodeError("Accept message has no question id")
        handoff.on_accept(
            _UNPACK_TWO_U32(s, o)[0], _read_handoff_id(m, s, q, e), _read_handoff_id(m, s, q + 8, e)
        )

    def _abort(self, m: RpcMessage, s: Segment, p: int) -> None:
        self._connection.on_abort(self._exception(m, s, p)[1])

    def _unimplemented(self, m: RpcMessage, s: Segment, p: int) -> None:
        """Handle an `Unimplemented` message, with which the peer echoes a message that it cannot handle."""
        s, o, q, e = _struct(m, s, p)
        which = s[o] | s[o + 1] << 8 if q > o else 0
        connection = self._connection
        if which == 7:
            return  # the echo of a ping
        if q >= e:
            raise ProtocolError("the peer sent an empty Unimplemented message")
        s, o, q, e = _struct(m, s, q)
        if which == 2 and q - o >= 8:
            number, _, send_to = _UNPACK_U32_U16_U16(s, o)
            connection.on_unimplemented_call(number, elsewhere=send_to == YOURSELF)
        elif which in (8, 10, 11) and q > o:  # Bootstrap, Provide, Accept
            connection.on_unimplemented_call(_UNPACK_TWO_U32(s, o)[0], elsewhere=False)
        elif which == 5 and q < e:
            if _UNPACK_TWO_U32(s, o)[1] & 0xFFFF == 0:
                s, o, q, e = _struct(m, s, q)
                connection.on_unimplemented_resolve(self._descriptor(m, s, o, q, e))
        elif which == 3:
            connection.tail_calls = False
        elif which == 13 and q > o and _UNPACK_TWO_U32(s, o)[1] & 0xFFFF == layout.DISEMBARGO_ACCEPT:
            pass  # the Accept fails or times out, and the vine is used
        else:
            raise ProtocolError(f"the peer does not implement the required message type {which}")
