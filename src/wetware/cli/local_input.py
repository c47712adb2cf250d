"""Reads this command's stdin in chunks, without blocking the event loop or delaying the exit."""

from __future__ import annotations

import asyncio
import os
import stat
import threading
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

__all__ = ["read_chunks"]

CHUNK_BYTES: Final = 64 << 10


async def read_chunks(descriptor: int = 0) -> AsyncIterator[bytes]:
    """Yield a file descriptor's content in chunks until EOF. The descriptor stays in blocking mode."""
    if stat.S_ISREG(os.fstat(descriptor).st_mode):
        while chunk := await asyncio.to_thread(os.read, descriptor, CHUNK_BYTES):
            yield chunk
        return
    loop = asyncio.get_running_loop()
    queue: asyncio.Queue[bytes] = asyncio.Queue(1)
    may_read = threading.Semaphore(1)

    def read() -> None:
        # This runs in a daemon thread. A read from a terminal cannot be interrupted, so any other thread
        # would keep the command from exiting.
        while True:
            # Backpressure: read ahead by one chunk at most, or a fast producer would fill the memory.
            may_read.acquire()
            try:
                chunk = os.read(descriptor, CHUNK_BYTES)
            except OSError:
                chunk = b""
            try:
                loop.call_soon_threadsafe(queue.put_nowait, chunk)
            except RuntimeError:
                return
            if not chunk:
                return

    threading.Thread(target=read, name="stdin", daemon=True).start()
    while chunk := await queue.get():
        yield chunk
        may_read.release()
