"""Reads the tail of the output that a node has captured from a process."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Protocol

from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Awaitable

__all__ = ["last_output"]


class _ProcessWithLog(Protocol):
    def log(self, *, stderr: bool, offset: int) -> Awaitable[tuple[int, bytes, bool]]:
        """Return a process's captured output, starting at an offset."""


async def last_output(process: _ProcessWithLog, max_bytes: int) -> str:
    """Return the last `max_bytes` of stdout and of stderr as text; empty if the node has captured none."""
    found = b""
    for stderr in (False, True):
        tail, offset, ended = b"", 0, False
        with contextlib.suppress(WetwareError):
            while not ended:
                start, content, ended = await process.log(stderr=stderr, offset=offset)
                tail, offset = (tail + content)[-max_bytes:], start + len(content)
                if not content:
                    break
        found += tail
    return found.decode(errors="replace")
