"""The end of what a process has written, as its node keeps it."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Protocol

from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Awaitable

__all__ = ["last_output"]


class _Logged(Protocol):
    def log(self, *, stderr: bool, offset: int) -> Awaitable[tuple[int, bytes, bool]]:
        """The output that is kept, from a position on."""


async def last_output(process: _Logged, most: int) -> str:
    """The last bytes of both streams, `most` of each at most, as text; nothing where the node keeps none."""
    found = b""
    for stderr in (False, True):
        said, at, ended = b"", 0, False
        with contextlib.suppress(WetwareError):
            while not ended:
                start, content, ended = await process.log(stderr=stderr, offset=at)
                said, at = (said + content)[-most:], start + len(content)
                if not content:
                    break
        found += said
    return found.decode(errors="replace")
