"""Lets other tasks run while a node decodes many large records."""

from __future__ import annotations

import asyncio
from contextlib import closing
from typing import Final

from wetware.base.steps import Place

__all__ = ["Pacer"]

_BYTES_PER_STEP: Final = 64 << 10


class Pacer:
    """Counts the bytes of the records that one task decodes."""

    _bytes = _version = 0

    async def before(self, value: bytes | None, version: int) -> None:
        """Pause if it is time, but not within a transaction: claims that saw half could exceed a limit."""
        self._bytes += (size := len(value or b""))
        if self._bytes > _BYTES_PER_STEP and version != self._version:
            self._bytes = size
            with closing(Place(self)):  # or a connection could resume this task in the same loop iteration
                await asyncio.sleep(0)
        self._version = version
