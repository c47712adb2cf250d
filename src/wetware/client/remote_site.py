"""The client's handle for a web application that it has spawned on a remote node."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from wetware.capnp.client import release

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.schema.serve_capnp import Site
    from wetware.schema.tcp_capnp import Connection

__all__ = ["RemoteSite", "SiteStream"]


class RemoteSite:
    """A handle for a web application that runs on a remote node.

    Args:
        capability: the site.
        ask: awaits the response to a request that the node is expected to answer immediately.
    """

    def __init__(self, capability: Site, ask: Callable[[Any], Any]) -> None:
        self._capability = capability
        self._ask = ask

    async def address(self) -> str:
        """Return the URL of the site."""
        return str((await self._ask(self._capability.url())).url)

    async def ready(self) -> None:
        """Wait until the program has started. Raises `RemoteError` if it failed to start."""
        await self._capability.ready()

    async def drain(self, seconds: float | None = None) -> None:
        """Stop accepting requests, wait up to `seconds` for those in progress, and end the program."""
        from wetware.serving.settings import (
            DRAIN_GRACE_SECONDS,  # not at the top: the core must load no feature
        )

        seconds = DRAIN_GRACE_SECONDS if seconds is None else seconds
        await self._capability.drain(seconds=seconds)

    async def connect(self) -> SiteStream:
        """Open a connection to the site, relayed through its node.

        Raises:
            BrokenError: the site or its node is gone.
        """
        return SiteStream((await self._ask(self._capability.connect())).connection)


class SiteStream:
    """A connection to a remote web application, relayed through the application's node."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    async def read(self) -> bytes:
        """Return the next bytes, or b"" at EOF."""
        return bytes((await self._connection.pull()).content)

    async def write(self, content: bytes) -> None:
        """Send bytes to the application, at most 1 MiB per call."""
        await self._connection.write(content=content)

    async def write_eof(self) -> None:
        """Send EOF."""
        await self._connection.end()

    def close(self) -> None:
        """Close the connection at once."""
        release(self._connection)
