"""A connection to a cluster that a blocking client and sandboxes share, on the background node's loop."""

from __future__ import annotations

import asyncio
import logging
import os
from contextlib import AsyncExitStack, suppress
from typing import TYPE_CHECKING

from wetware.blocking import close_at_exit
from wetware.errors import ClosedError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable
    from contextlib import AbstractAsyncContextManager

    from wetware.cluster_client import ClusterClient

__all__ = ["SharedClient", "close_soon", "wait_for_dropped"]

_log = logging.getLogger("wetware")
_closing: set[asyncio.Task[None]] = set()


def close_soon(loop: asyncio.AbstractEventLoop, close: Callable[[], Awaitable[None]]) -> None:
    """Close a sandbox or a client that its program has dropped. Any thread may call this."""

    async def close_or_warn() -> None:
        try:
            await close()
        except WetwareError as error:
            _log.warning("could not close a sandbox that is no longer used: %s", error)

    def start() -> None:
        _closing.add(task := asyncio.create_task(close_or_warn()))
        task.add_done_callback(_closing.discard)

    with suppress(RuntimeError):  # the event loop is closed, and so is everything on it
        loop.call_soon_threadsafe(start)


async def wait_for_dropped() -> None:
    """Wait for this event loop's `close_soon`, so that the names of dropped sandboxes are free."""
    if tasks := [each for each in [*_closing] if each.get_loop() is asyncio.get_running_loop()]:
        await asyncio.wait(tasks)


class SharedClient:
    """Connects on first use, and again in a forked child. It disconnects when its last user has left."""

    def __init__(self, connect: Callable[[], AbstractAsyncContextManager[ClusterClient]]) -> None:
        self._connect = connect
        self._users: set[object] = set()
        self._reset()

    def _reset(self) -> None:
        self._client: ClusterClient | None = None
        self._loop: asyncio.AbstractEventLoop | None = None
        self._pid, self._stack, self._connecting = os.getpid(), AsyncExitStack(), asyncio.Lock()

    def join(self, user: object) -> None:
        """Keep the connection until `leave`."""
        self._users.add(user)

    async def client(self) -> ClusterClient:
        """Return the client. Raises the errors of `wetware.connect`."""
        if self._pid != os.getpid():
            _inherited.append(self._stack)
            self._reset()
        async with self._connecting:
            if not self._users:
                raise ClosedError("this client is closed: create a new one")
            if (client := self._client) is None:
                client = self._client = await self._stack.enter_async_context(self._connect())
                self._loop = asyncio.get_running_loop()
                self._stack.callback(close_at_exit(self._stack.aclose, last=True))
            return client

    async def leave(self, user: object) -> None:
        """See `join`."""
        self._users.discard(user)
        if self._pid == os.getpid():
            async with self._connecting:
                if not self._users:
                    self._client = None
                    await self._stack.aclose()

    def leave_soon(self, user: object) -> None:
        """Like `leave`, from any thread."""
        self._users.discard(user)
        if self._loop is not None and self._pid == os.getpid():
            close_soon(self._loop, lambda: self.leave(user))


_inherited: list[AsyncExitStack] = []
"""A parent process's connections. Collecting one here could unregister its socket from the parent's loop."""
