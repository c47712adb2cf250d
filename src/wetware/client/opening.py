"""The result of `wetware.connect`, which can be awaited or entered, and the lifetime of its client.

No async generator holds a client's resources, because the garbage collector would close it.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from typing import TYPE_CHECKING, Final, Generic, TypeVar

from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Generator

__all__ = ["ClientLifetime", "Opening"]

_Client = TypeVar("_Client")

_log: Final = logging.getLogger("wetware")
_keepers: Final[set[asyncio.Task[None]]] = set()


class ClientLifetime:
    """Holds what a client must close.

    Attributes:
        resources: Its connections and tasks.
    """

    def __init__(self) -> None:
        self.resources = contextlib.AsyncExitStack()
        self._closing = asyncio.Lock()

    async def close(self) -> None:
        """Close the resources, or wait until another task has."""
        async with self._closing:
            await self.resources.aclose()

    def keep_until_loop_ends(self) -> None:
        """Keep the client open without a reference, and close it when `asyncio.run` cancels all tasks."""
        closed = asyncio.Event()
        self.resources.callback(closed.set)
        keeper = asyncio.create_task(self._keep(closed), name="keep a client open")
        _keepers.add(keeper)
        keeper.add_done_callback(_keepers.discard)

    async def _keep(self, closed: asyncio.Event) -> None:
        try:
            await closed.wait()
        except asyncio.CancelledError:
            if not self._closing.locked() and not closed.is_set():
                _log.warning(
                    "a client was still open when its event loop ended, so the last output of its processes "
                    "may be missing: use `async with wetware.connect()`, or `await client.close()`"
                )
                await self.close()
            raise


class Opening(contextlib.AsyncContextDecorator, Generic[_Client]):
    """Opens a client. `async with` also closes it, and otherwise its method `close` does.

    Args:
        open_client: Returns a client, and puts its resources into the lifetime that it is given.
    """

    def __init__(self, open_client: Callable[[ClientLifetime], Awaitable[_Client]]) -> None:
        self._open_client = open_client
        self._lifetime: ClientLifetime | None = None

    def _recreate_cm(self) -> Opening[_Client]:
        """Return the context manager for one call of a decorated function."""
        return Opening(self._open_client)

    def __await__(self) -> Generator[object, None, _Client]:
        client = yield from self.__aenter__().__await__()
        assert self._lifetime is not None, "it was entered"
        self._lifetime.keep_until_loop_ends()
        return client

    async def __aenter__(self) -> _Client:
        if self._lifetime is not None:
            raise LocalError("this result of `connect` has already been used: call `connect` again")
        self._lifetime = ClientLifetime()
        try:
            return await self._open_client(self._lifetime)
        except BaseException:
            await self._lifetime.close()
            raise

    async def __aexit__(self, *_error: object) -> None:
        if self._lifetime is not None:
            await self._lifetime.close()
