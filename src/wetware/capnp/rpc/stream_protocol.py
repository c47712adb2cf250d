"""An asyncio protocol that forwards to a compiled class, which cannot extend `asyncio.Protocol` itself."""

from __future__ import annotations

import asyncio
from typing import Any

__all__ = ["StreamProtocol"]


class StreamProtocol(asyncio.BufferedProtocol):
    """A protocol that delegates to the methods of a link, such as `transport.StreamLink`.

    asyncio reads into a buffer only for subclasses of `BufferedProtocol`, which compiled classes cannot
    extend (`compiled_modules.py`). Storing the link's bound methods avoids an extra call.
    """

    __slots__ = (
        "buffer_updated",
        "connection_lost",
        "connection_made",
        "eof_received",
        "get_buffer",
        "link",
        "pause_writing",
        "resume_writing",
    )

    def __init__(self, link: Any) -> None:
        self.link = link
        mine: Any = self
        mine.buffer_updated = link.buffer_updated
        mine.connection_lost = link.connection_lost
        mine.connection_made = link.connection_made
        mine.eof_received = link.eof_received
        mine.get_buffer = link.get_buffer
        mine.pause_writing = link.pause_writing
        mine.resume_writing = link.resume_writing
