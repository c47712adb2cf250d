"""Reads the end of a process's stderr, for a report of its crash. Used by clients and by guests."""

from __future__ import annotations

import asyncio
from typing import Final, Protocol, runtime_checkable

from wetware.errors import WetwareError

__all__ = ["END_OFFSET", "last_stderr_lines"]

END_OFFSET: Final = (1 << 64) - 1
"""An offset beyond any output. `log` responds to it with the stream's current length."""
MAX_LINES: Final = 20
MAX_BYTES: Final = 4096
TIMEOUT_SECONDS: Final = 2.0
"""How long an unresponsive node can delay a report."""


@runtime_checkable
class _ProcessWithLog(Protocol):
    async def log(self, *, stderr: bool, offset: int) -> tuple[int, bytes, bool]: ...


async def last_stderr_lines(process: object) -> str:
    """Return the last lines of a process's stderr, without control characters. This consumes no output.

    The result is empty if the stream is not retained, or if the process's node does not respond.
    """
    if not isinstance(process, _ProcessWithLog):
        return ""
    try:
        async with asyncio.timeout(TIMEOUT_SECONDS):
            end, _, _ = await process.log(stderr=True, offset=END_OFFSET)
            _, content, _ = await process.log(stderr=True, offset=max(end - MAX_BYTES, 0))
    except WetwareError, TimeoutError:
        return ""
    lines = content[-MAX_BYTES:].decode(errors="replace").rstrip().splitlines()[-MAX_LINES:]
    return "\n".join("".join(c if c.isprintable() else " " for c in line) for line in lines)
