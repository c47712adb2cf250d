"""The packed encoding: zero bytes are left out.

Each word becomes a tag byte, whose bits say which of the word's bytes are not zero, and those bytes. A zero
tag is followed by a count of further zero words. A tag of 255 and its word are followed by a count of words
that are copied verbatim. Source: https://capnproto.org/encoding.html#packing

Invariants:

1. `Unpacker` accepts chunks of any size. Two bytes can expand to 2 KiB of zeros, so it yields its output in
   bounded chunks; `PackedFramer` hands them to a `Framer`, whose limits stop a message that is too large.
2. `pack` produces the same bytes as the C++ implementation.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.capnp.errors import DecodeError, EncodeError
from wetware.capnp.wire.framing import Framer
from wetware.capnp.wire.segments import DEFAULT_LIMITS, Limits

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.capnp.wire.reader import MessageReader

__all__ = ["PackedFramer", "Unpacker", "pack", "unpack"]

# every byte that is not zero becomes one
NONZERO_TO_ONE_TABLE = bytes([0]) + bytes([1]) * 255
# gathers the lowest bits of eight bytes into the highest byte
BIT_GATHER_MULTIPLIER = 0x0102040810204080
UINT64_MASK = (1 << 64) - 1
# for each tag, the positions of the non-zero bytes
NONZERO_POSITIONS_BY_TAG = tuple(tuple(i for i in range(8) if tag >> i & 1) for tag in range(256))
# the output size at which `Unpacker` yields a chunk
CHUNK_BYTES = 64 << 10


def pack(data: bytes | bytearray | memoryview) -> bytes:
    """Compress whole 8-byte words with Cap'n Proto's packed encoding.

    Raises:
        EncodeError: the data are not whole words.
    """
    data = bytes(data)
    size = len(data)
    if size & 7:
        raise EncodeError(f"cannot pack {size} bytes: not a multiple of the word size")
    out = bytearray()
    at = 0
    while at < size:
        word = data[at : at + 8]
        at += 8
        kept = word.translate(None, b"\0")
        count = len(kept)
        if count == 8:
            start = at
            end = min(size, at + 255 * 8)
            while at < end and data.count(0, at, at + 8) < 2:
                at += 8
            out.append(255)
            out += kept
            out.append((at - start) >> 3)
            out += data[start:at]
        elif count:
            out.append(
                (
                    int.from_bytes(word.translate(NONZERO_TO_ONE_TABLE), "little") * BIT_GATHER_MULTIPLIER
                    & UINT64_MASK
                )
                >> 56
            )
            out += kept
        else:
            start = at
            end = min(size, at + 255 * 8)
            while at < end and not any(data[at : at + 8]):
                at += 8
            out.append(0)
            out.append((at - start) >> 3)
    return bytes(out)


class Unpacker:
    """Unpacks a stream incrementally."""

    __slots__ = ("_buffer", "_verbatim")

    def __init__(self) -> None:
        self._buffer = b""
        # the number of verbatim bytes still expected
        self._verbatim = 0

    @property
    def at_word_boundary(self) -> bool:
        """Whether all input has been unpacked, so that the stream may end here."""
        return not self._buffer and not self._verbatim

    def feed(self, data: bytes) -> Iterator[bytes]:
        """Consume packed bytes and yield the unpacked data in chunks of at most about 64 KiB.

        The iterator must be exhausted before the next call.
        """
        data = self._buffer + data
        self._buffer = b""
        size = len(data)
        at = 0
        out = bytearray()
        while at < size:
            if self._verbatim:
                n = min(self._verbatim, size - at)
                out += data[at : at + n]
                at += n
                self._verbatim -= n
            else:
                tag = data[at]
                places = NONZERO_POSITIONS_BY_TAG[tag]
                need = 1 + len(places) + (tag in (0, 255))
                if at + need > size:
                    self._buffer = data[at:]
                    break
                if tag == 0:
                    out += bytes((data[at + 1] + 1) << 3)
                elif tag == 255:
                    out += data[at + 1 : at + 9]
                    self._verbatim = data[at + 9] << 3
                else:
                    word = bytearray(8)
                    source = at
                    for place in places:
                        source += 1
                        word[place] = data[source]
                    out += word
                at += need
            if len(out) >= CHUNK_BYTES:
                yield bytes(out)
                out.clear()
        if out:
            yield bytes(out)


def unpack(data: bytes, *, limits: Limits = DEFAULT_LIMITS) -> bytes:
    """Unpack a complete buffer.

    Raises:
        DecodeError: the data ends in the middle of a word, or expands beyond the maximum message size.
    """
    unpacker = Unpacker()
    out = bytearray()
    for piece in unpacker.feed(bytes(data)):
        out += piece
        if len(out) > limits.message_bytes + 8 * limits.segments:
            raise DecodeError(f"the packed data expands to more than {limits.message_bytes} bytes")
    if not unpacker.at_word_boundary:
        raise DecodeError("the packed data ends in the middle of a word")
    return bytes(out)


class PackedFramer:
    """A `Framer` for a packed stream."""

    __slots__ = ("_framer", "_unpacker")

    def __init__(self, limits: Limits = DEFAULT_LIMITS) -> None:
        self._framer: Framer[MessageReader] = Framer(limits)
        self._unpacker = Unpacker()

    @property
    def pending(self) -> int:
        """The number of unpacked bytes that belong to an incomplete message."""
        return self._framer.pending

    @property
    def at_word_boundary(self) -> bool:
        """Whether all input has been unpacked, so that the packed stream may end here."""
        return self._unpacker.at_word_boundary

    def feed(self, data: bytes) -> list[MessageReader]:
        """Consume the next packed bytes of the stream and return the messages that they complete."""
        out: list[MessageReader] = []
        for piece in self._unpacker.feed(data):
            out += self._framer.feed(piece)
        return out
