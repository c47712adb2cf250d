"""Frames: the compact form of a call of a Python object (`HostObject.call`), and of its reply.

A frame takes the place of a `Call` or a `Return` on a connection whose peer has asked for frames. It uses the
connection's tables, so it has the same order, limits and flow control, and is cancelled by a `Finish`. Its
values are MessagePack, and are forwarded without being decoded. Numbers are little-endian:

    call    kind, takes arrays, question, export id, secret, 2 sizes, pointer;  method, arguments
    reply   kind, has failure, question, 4 sizes, pointer;  raised, message, traceback, result
    name    kind, export id, size;  the name of a granted capability, which then has that id

The pointer leads to a capability table as in a `Payload`, which follows the last word of the content.

Invariants:

1. In the stream, a frame is a message of one segment, whose first byte no root pointer can have.
2. A call travels as a frame only towards a capability that `takes_frames`. Before any other, it becomes a
   message with JSON (`ADAPTER`). So a reply never needs converting: it returns by the way of its call.
3. A frame may be answered by an ordinary `Return`. Only a frame may be answered by a frame.

Tests: `tests/capnp/test_frames.py`.
"""

from __future__ import annotations

from struct import Struct
from struct import error as StructError  # noqa: N812 - it is a class
from typing import TYPE_CHECKING, Final, NoReturn

from wetware.base.native import mypyc_attr
from wetware.base.steps import finish
from wetware.capnp.client import Client
from wetware.capnp.errors import DecodeError
from wetware.capnp.rpc.core.payload import RpcMessage
from wetware.errors import InternalError

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.base.steps import Steps
    from wetware.capnp.hooks import Hook
    from wetware.capnp.wire.message import Limits, MessageReader, Segment
    from wetware.capnp.wire.message_reader import Sender

__all__ = ["ADAPTER", "FIRST_NAMED_ID", "MAX_ARGUMENT_BYTES", "NOT_GRANTED", "OBJECT_INTERFACE"]
__all__ += ["TABLE_POINTER_OFFSET", "CallFrame", "Frame", "NameFrame", "ReplyFrame", "read_message_or_frame"]
__all__ += ["CALL_FORMAT", "CALL_KIND", "NAME_FORMAT", "NAME_KIND", "REPLY_FORMAT", "REPLY_KIND"]

OBJECT_INTERFACE: Final = 0xA708_0844_B48E_BFB6
"""The id of `HostObject`, whose method 0 a call frame stands for."""
MAX_ARGUMENT_BYTES: Final = 4 << 20
"""The maximum size in bytes of one call's arguments, encoded as plain data."""
FIRST_NAMED_ID: Final = 1 << 31
"""From this export id on, the peer chooses the ids, with name frames. They are never released."""
NOT_GRANTED: Final = "no-such-grant"
"""The code of the error for a call of a name that was not granted."""

CALL_KIND: Final = 0xF3
REPLY_KIND: Final = 0xF7
NAME_KIND: Final = 0xFB
_CALL_FIELDS: Final = "B?6xIIQIIQ"
_REPLY_FIELDS: Final = "B?6xIIIII4xQ"
_NAME_FIELDS: Final = "B7xII"
_SEGMENT_TABLE: Final = "<4xI"
CALL_FORMAT: Final = Struct(_SEGMENT_TABLE + _CALL_FIELDS)
REPLY_FORMAT: Final = Struct(_SEGMENT_TABLE + _REPLY_FIELDS)
NAME_FORMAT: Final = Struct(_SEGMENT_TABLE + _NAME_FIELDS)
_unpack_call: Final = Struct("<" + _CALL_FIELDS).unpack_from
_unpack_reply: Final = Struct("<" + _REPLY_FIELDS).unpack_from
_unpack_name: Final = Struct("<" + _NAME_FIELDS).unpack_from
_HEAD_BYTES: Final = CALL_FORMAT.size - 8
_NAME_HEAD_BYTES: Final = NAME_FORMAT.size - 8
TABLE_POINTER_OFFSET: Final = _HEAD_BYTES - 8
assert REPLY_FORMAT.size == CALL_FORMAT.size

ADAPTER: Final[list[Callable[[CallFrame, int], Steps[RpcMessage]]]] = []
"""Converts a call with so many handles to its message. It needs the schema (`spawn/calls/json_calls.py`)."""


@mypyc_attr(allow_interpreted_subclasses=True, serializable=True)
class Frame:
    """The base of frames. They are `Content`, and once received also take the place of an `RpcMessage`.

    Attributes:
        size: The bytes that count towards the limits of a connection.
        number: In a received frame, its question id or export id.
        table: In a received frame with capabilities, a reader of their table.
    """

    segments: Final = ()
    size: int
    caps: list[Hook | None]
    number = 0
    table: RpcMessage | None = None

    @property
    def handles(self) -> list[Client]:
        """Its capabilities."""
        return [*map(Client, self.caps)]

    def reader(self) -> MessageReader:
        raise InternalError("a frame was read as a message")

    def segments_for_sending(self) -> list[bytes | bytearray | memoryview]:
        return self.reader().segments_for_sending()

    def cap_index(self, _path: tuple[int, ...]) -> int | None:
        return None  # its capabilities are in a list, to which no path leads


@mypyc_attr(allow_interpreted_subclasses=True, serializable=True)
class CallFrame(Frame):
    """A call. Its attributes have the names of `HostObject.call`'s parameters.

    Attributes:
        accepts_parts: Whether the result may have raw arrays, and any size.
        sender, tag: As in a message's reader.
        target: In a received frame, the export id.
        converted: Its message, if that was prepared in steps.
        outcome: What its method has given if `answer_frame` has run that, but has returned no reply.
    """

    parts: Final = b""
    sender: Sender | None = None
    tag: object = None
    target = 0
    converted: RpcMessage | None = None
    outcome: object = None

    def __init__(self, method: str, arguments: Segment, secret: int, accepts_parts: bool) -> None:
        self.method = method
        self.arguments = arguments
        self.secret = secret
        self.accepts_parts = accepts_parts
        self.caps = []
        self.size = len(arguments) + len(method)

    def converting(self, handles: int) -> Steps[None]:
        """Do the work of `reader` in advance, in steps, before the capabilities are received."""
        self.converted = yield from ADAPTER[0](self, handles)

    def reader(self) -> MessageReader:
        """Return the call as a message, whose list `handles` has an element for each of `caps`."""
        message, self.converted = self.converted or finish(ADAPTER[0](self, len(self.caps))), None
        message.caps, message.sender, message.tag = self.caps, self.sender, self.tag
        return message


@mypyc_attr(allow_interpreted_subclasses=True, serializable=True)
class ReplyFrame(Frame):
    """A reply. Its attributes have the names of `HostObject.call`'s results.

    Attributes:
        origin: As in an `RpcMessage`.
    """

    parts: Final = b""
    raised = ""
    message = ""
    traceback = ""
    origin: object = None

    def __init__(self, result: Segment) -> None:
        self.result = result
        self.caps = []
        self.size = len(result)

    def set_failure(self, raised: str, message: str, traceback: str) -> None:
        """Make it the reply of a failed call, or an extended one."""
        self.raised, self.message, self.traceback = raised, message, traceback
        self.size += len(raised) + len(message) + len(traceback)


@mypyc_attr(allow_interpreted_subclasses=True, serializable=True)
class NameFrame(Frame):
    """A received request to give a granted capability the export id `number`."""

    def __init__(self, number: int, name: str) -> None:
        self.number = number
        self.name = name
        self.size = len(name)


def read_message_or_frame(segments: list[Segment], _caps: None, limits: Limits) -> RpcMessage | Frame:
    """The factory of a `Framer` whose stream may have frames. Raises `DecodeError`."""
    segment = segments[0]
    kind = segment[0] if segment else 0
    frame: CallFrame | ReplyFrame
    try:
        if kind == CALL_KIND:
            _, accepts_parts, number, target, secret, start, size, pointer = _unpack_call(segment)
            start += _HEAD_BYTES
            if size > MAX_ARGUMENT_BYTES:
                _refuse(f"has {size} bytes of arguments (maximum {MAX_ARGUMENT_BYTES})")
            method = str(segment[_HEAD_BYTES:start], "utf-8")
            frame = CallFrame(method, segment[start : start + size], secret, accepts_parts)
            frame.target = target
        elif kind == REPLY_KIND:
            _, has_failure, number, raised, message, traceback, size, pointer = _unpack_reply(segment)
            start = _HEAD_BYTES + raised + message + traceback
            frame = ReplyFrame(segment[start : start + size])
            if has_failure:
                texts = _HEAD_BYTES, _HEAD_BYTES + raised, start - traceback, start
                frame.set_failure(*(str(segment[texts[at] : texts[at + 1]], "utf-8") for at in range(3)))
        elif kind == NAME_KIND:
            _, number, size = _unpack_name(segment)
            if _NAME_HEAD_BYTES + size > len(segment) or len(segments) > 1:
                _refuse("does not have its declared size")
            return NameFrame(number, str(segment[_NAME_HEAD_BYTES : _NAME_HEAD_BYTES + size], "utf-8"))
        else:
            return RpcMessage(segments, None, limits)
    except StructError, UnicodeDecodeError:
        _refuse("is truncated, or has invalid text")
    frame.number = number
    frame.size = len(segment)  # all of which a view of its content keeps alive
    if start + size > frame.size or len(segments) > 1:
        _refuse("does not have its declared size")
    if pointer:
        frame.table = RpcMessage(segments, None, limits)
    return frame


def _refuse(problem: str) -> NoReturn:
    raise DecodeError(f"a frame {problem}") from None
