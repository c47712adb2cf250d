"""Buffers that host calls resize, and copies from them."""

from __future__ import annotations

from typing import Final

__all__ = ["CHUNK_BYTES", "Chunks", "copy_range"]

CHUNK_BYTES: Final = 64 << 10
_ZEROS: Final = bytes(CHUNK_BYTES)


class Chunks:
    """The content of a large file. Unlike a `bytearray`, it grows without copying what it already has.

    Invariants:

    1. All chunks but the last have `CHUNK_BYTES`, and none is empty.
    2. A chunk of type `bytes` may be shared, with saved files or other trees. A write replaces it by a copy.
    """

    __slots__ = ("_chunks", "_size")

    def __init__(self, content: bytes | bytearray = b"") -> None:
        self._chunks: list[bytes | bytearray] = []
        self._size = 0
        self.write(0, content)

    def __len__(self) -> int:
        return self._size

    def __bytes__(self) -> bytes:
        return b"".join(self._chunks)

    def read(self, start: int, stop: int) -> bytes:
        """Return a range. If that is exactly one chunk, the result shares its memory."""
        stop = min(stop, self._size)
        if start >= stop:
            return b""
        first, head = divmod(start, CHUNK_BYTES)
        last, tail = divmod(stop - 1, CHUNK_BYTES)
        if first == last:
            chunk = self._chunks[first]
            part = copy_range(chunk, head, tail + 1)
            if len(part) == len(chunk):
                self._chunks[first] = part
            return part
        parts = self._chunks[first : last + 1]
        parts[0] = copy_range(parts[0], head, CHUNK_BYTES)
        parts[-1] = copy_range(parts[-1], 0, tail + 1)
        return b"".join(parts)

    def write(self, offset: int, content: bytes | bytearray) -> None:
        """Replace or append bytes. The offset must not lie beyond the end."""
        chunks = self._chunks
        index, head = divmod(offset, CHUNK_BYTES)
        done = 0
        while done < len(content):
            part = copy_range(content, done, done + CHUNK_BYTES - head)
            if index == len(chunks):
                chunks.append(part)
            elif not head and len(part) >= len(chunks[index]):
                chunks[index] = part
            else:
                self._edit(index, head, part)
            done += len(part)
            index += 1
            head = 0
        self._size = max(self._size, offset + done)

    def _edit(self, index: int, head: int, part: bytes) -> None:
        chunk = self._chunks[index]
        if isinstance(chunk, bytes):
            chunk = self._chunks[index] = bytearray(chunk)
        grows = head + len(part) > len(chunk)
        chunk[head : head + len(part)] = part
        if grows and len(chunk) == CHUNK_BYTES:  # or it would keep spare capacity, which is not charged
            self._chunks[index] = bytes(chunk)

    def resize(self, size: int) -> None:
        """Truncate the content, or extend it with zeros."""
        if size < self._size:
            index, tail = divmod(size, CHUNK_BYTES)
            self._chunks[index:] = [copy_range(self._chunks[index], 0, tail)] if tail else []
            self._size = size
        while self._size < size:
            room = CHUNK_BYTES - self._size % CHUNK_BYTES
            self.write(self._size, _ZEROS[: min(room, size - self._size)])


def copy_range(buffer: bytes | bytearray | memoryview | Chunks, start: int, stop: int) -> bytes:
    """Return `buffer[start:stop]` as bytes, with one copy, and leave the buffer resizable.

    `bytes(memoryview(buffer)[start:stop])` is not enough. A component's host calls run on wasmtime's stack,
    which Python 3.14 mistakes for a nearly exhausted one, so it postpones freeing the views. Until they are
    freed, resizing the buffer raises `BufferError`.
    """
    if isinstance(buffer, bytes):
        return buffer[start:stop]
    if isinstance(buffer, Chunks):
        return buffer.read(start, stop)
    if start >= len(buffer):
        return b""
    if not start and stop >= len(buffer):
        return bytes(buffer)
    with memoryview(buffer) as whole, whole[start:stop] as part:
        return bytes(part)
