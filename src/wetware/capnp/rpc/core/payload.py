"""A received message, and the position of its params or results.

Params and results are read in place, under the message's limits. They are copied only when forwarded, so that
the rest of the message is not sent along.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from wetware.base.native import mypyc_attr
from wetware.capnp.wire.anypointer import AnyPointerReader
from wetware.capnp.wire.copying import copy_untrusted, copying_untrusted
from wetware.capnp.wire.message import MessageBuilder, MessageReader, capability_index
from wetware.capnp.wire.reader import struct_at
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Sequence

    from wetware.capnp.hooks import Content, Hook
    from wetware.capnp.wire.message import Limits, R, Segment

__all__ = ["CAPABILITY_BYTES", "DeferredContent", "RpcMessage", "size_of"]

CAPABILITY_BYTES: Final = 512
"""The memory of one capability in params, or of one pipelined promise. Its encoding is far smaller."""


def size_of(content: Content | None) -> int:
    """Return the size of the message that holds `content`, in bytes."""
    if content is None:
        return 0
    if isinstance(size := getattr(content, "size", None), int):  # a frame, or a message that knows it
        return size
    return sum([len(segment) for segment in content.segments_for_sending()])


class DeferredContent:
    """Params without capabilities that are built when first needed, so that a waiting call costs little.

    Args:
        build: returns a message or a frame. It may raise a `WetwareError`, with which the call then fails.
        size: an estimate of the message's size, which becomes exact once the message is built.
    """

    __slots__ = ("_build", "_message", "caps", "size")

    def __init__(self, build: Callable[[], Content], size: int) -> None:
        self._build = build
        self._message: Content | None = None
        self.caps: list[Hook | None] = []
        self.size = size

    def _built(self) -> Content:
        if self._message is None:
            self._message = self._build()
        return self._message

    def take_message(self) -> Content:
        """Return the message for sending, and forget it: the caller holds this object until the reply."""
        message = self._built()
        self._message = None
        self.size = size_of(message)
        return message

    def segments_for_sending(self) -> list[bytes | bytearray | memoryview]:
        return self._built().segments_for_sending()

    def reader(self) -> MessageReader:
        return self._built().reader()

    def cap_index(self, path: tuple[int, ...]) -> int | None:
        return self._built().cap_index(path)


@mypyc_attr(allow_interpreted_subclasses=True, serializable=True)
class RpcMessage(MessageReader):
    """A received RPC message.

    Attributes:
        origin: the connection from which these results have come, if they are to be forwarded.
        segment: the segment that contains the pointer to the content, once the message has been decoded.
        pointer: the byte offset of that pointer in the segment.
        size: the size of the message in bytes.
    """

    __slots__ = ("_prepared", "origin", "pointer", "segment", "size")

    def __init__(self, segments: Sequence[Segment], caps: list[Any] | None, limits: Limits) -> None:
        # the base initializer, inlined for speed; the framer's segments are whole words
        self.segments = segments
        self.caps = [] if caps is None else caps
        self.segment = segment = segments[0]
        self.size = size = len(segment) if len(segments) == 1 else sum(map(len, segments))
        self.nesting = limits.nesting
        self.max_copied_pointers = limits.copied_pointers
        budget = limits.traversal_words
        self.budget = budget if budget >= size >> 2 else size >> 2  # noqa: FURB136 - twice as fast as max()
        self._seen = None
        self.sender = self.tag = None
        self.origin: object = None
        self.elements = 0
        self.pointer = 0
        self._prepared: list[MessageBuilder | WetwareError] | None = None

    def get_root(self) -> AnyPointerReader:
        return AnyPointerReader(self, self.segment, self.pointer, self.nesting)

    def root(self, kind: type[R]) -> R:
        return struct_at(kind, self, self.segment, self.pointer, self.nesting)

    def cap_index(self, path: tuple[int, ...]) -> int | None:
        return capability_index(self, path, self.segment, self.pointer)

    def preparing_copy(self, source: RpcMessage, caps: int) -> Generator[int, None, None]:
        """Do the work of `copied` in advance, in steps. `source` is another reader for this content."""
        copy = MessageBuilder()
        source.caps = list(range(caps))  # indices, because a membrane may still replace the capabilities
        try:
            yield from copying_untrusted(
                copy, copy.segment, copy.base, source, source.segment, source.pointer, source.nesting
            )
        except WetwareError as error:
            self._prepared = [error.with_traceback(None)]
        else:
            self._prepared = [copy]  # a list, so that a membrane's shallow copy of this message can empty it

    def copied(self) -> MessageBuilder:
        """Copy the content into a separate message, with its own capability table."""
        if self._prepared:
            prepared = self._prepared.pop()
            if isinstance(prepared, WetwareError):
                raise prepared
            prepared.caps = [self.caps[index] for index in prepared.caps]
            return prepared
        copy = MessageBuilder()
        copy_untrusted(copy, copy.segment, copy.base, self, self.segment, self.pointer, self.nesting)
        return copy
