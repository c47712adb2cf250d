"""Splits a stream of chunks into lines."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable

__all__ = ["lines"]


async def lines(read: Callable[[], Awaitable[bytes]]) -> AsyncIterator[bytes]:
    r"""Yield the lines of a stream. As in a binary file, every line but the last must end with `\n`.

    Args:
        read: returns the next chunk, or empty bytes at the end of the stream.
    """
    # the chunks of the current line, joined once at its end to avoid quadratic copying
    begun: list[bytes] = []
    while piece := await read():
        first, *rest = piece.split(b"\n")
        begun.append(first)
        for following in rest:
            yield b"".join(begun) + b"\n"
            begun = [following]
    if last := b"".join(begun):
        yield last
