"""Reads this command's stdin in chunks, without blocking the event loop or delaying the exit."""

from __future__ import annotations

import asyncio
import fcntl
import os
import select
import termios
import threading
from typing import TYPE_CHECKING, Final

from wetware.admin.command_error import CommandError
from wetware.cli.blocking_streams import read_blocking

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator

__all__ = ["read_chunks", "unused_input_hint"]

CHUNK_BYTES: Final = 64 << 10


def unused_input_hint(*, was_wanted: bool) -> str:
    """Return a hint if stdin is a pipe or file with data or, with `was_wanted`, a pipe that may get some."""
    try:
        has_data = any(fcntl.ioctl(0, termios.FIONREAD, bytes(4)))
    except OSError:  # such as /dev/null
        return ""
    if os.isatty(0) or not (has_data or (was_wanted and not select.select([0], [], [], 0)[0])):
        return ""
    return "the program did not get this command's input: add --stdin, or else < /dev/null"


async def read_chunks(descriptor: int = 0) -> AsyncGenerator[bytes, None]:
    """Yield a file descriptor's content in chunks until EOF. Raises `CommandError` if a read fails."""
    loop = asyncio.get_running_loop()
    queue: asyncio.Queue[bytes | OSError] = asyncio.Queue(1)
    may_read = threading.Semaphore(1)

    def read() -> None:
        # This runs in a daemon thread. A read from a terminal cannot be interrupted, so any other thread
        # would keep the command from exiting.
        while True:
            # Backpressure: read ahead by one chunk at most, or a fast producer would fill the memory.
            may_read.acquire()
            try:
                chunk: bytes | OSError = read_blocking(descriptor, CHUNK_BYTES)
            except OSError as error:
                chunk = error
            try:
                loop.call_soon_threadsafe(queue.put_nowait, chunk)
            except RuntimeError:
                return
            if not chunk or isinstance(chunk, OSError):
                return

    threading.Thread(target=read, name="stdin", daemon=True).start()
    while chunk := await queue.get():
        if isinstance(chunk, OSError):
            raise CommandError(
                f"cannot read stdin: {chunk.strerror}", hint="redirect it from a file or a pipe"
            )
        yield chunk
        may_read.release()
