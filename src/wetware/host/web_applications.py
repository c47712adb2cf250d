"""The interfaces through which the core refers to web applications. `serving/` implements them."""

from __future__ import annotations

from typing import Protocol

__all__ = ["RunningSite", "ServeSettings"]


class ServeSettings(Protocol):
    """The settings of a web application: a `Serve`."""

    @property
    def address(self) -> str:
        """The `HOST:PORT` to listen on."""

    @property
    def app(self) -> str:
        """The name of the ASGI application."""


class RunningSite(Protocol):
    """A running web application, as the holder of its process sees it."""

    @property
    def address(self) -> str:
        """The URL of the site."""

    @property
    def host_and_port(self) -> tuple[str, int]:
        """The host and port at which this machine reaches the site."""

    async def ready(self) -> bool:
        """Wait until a process has started. Return False if the site ends first."""

    async def drain(self, grace: float = ...) -> None:
        """Stop accepting requests, wait `grace` seconds for those in progress, and stop the processes."""

    async def close(self) -> None:
        """Kill all processes and abort all connections immediately."""
