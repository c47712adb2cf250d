"""The running event loop, for modules that workers import too.

A worker has no event loop, and asyncio would add a sixth to the start of the fork server.
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop, Event

__all__ = ["is_running", "new_event", "running_loop"]


def running_loop() -> AbstractEventLoop:
    """Return the running event loop. Only a node may call this."""
    import asyncio

    return asyncio.get_running_loop()


def new_event() -> Event:
    """Return an `asyncio.Event`. Only a node may call this."""
    import asyncio

    return asyncio.Event()


def is_running(loop: AbstractEventLoop) -> bool:
    """Return whether this thread is running an event loop's callback. A confined worker may call this."""
    asyncio = sys.modules.get("asyncio")
    return asyncio is not None and asyncio._get_running_loop() is loop  # noqa: SLF001 - documented
