"""Copies from buffers that host calls resize."""

from __future__ import annotations

__all__ = ["copy_range"]


def copy_range(buffer: bytes | bytearray | memoryview, start: int, stop: int) -> bytes:
    """Return `buffer[start:stop]` as bytes, with one copy, and leave the buffer resizable.

    `bytes(memoryview(buffer)[start:stop])` is not enough. A component's host calls run on wasmtime's stack,
    which Python 3.14 mistakes for a nearly exhausted one, so it postpones freeing the views. Until they are
    freed, resizing the buffer raises `BufferError`.
    """
    if start >= len(buffer):
        return b""
    if not start and stop >= len(buffer):
        return bytes(buffer)
    with memoryview(buffer) as whole, whole[start:stop] as part:
        return bytes(part)
