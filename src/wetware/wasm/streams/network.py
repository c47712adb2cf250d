"""The interface of a process's network, which its host implements."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from wetware.wasm.streams.channel import Channel
    from wetware.wasm.streams.waker import Waker

__all__ = ["ConnectionAttempt", "Network"]


class ConnectionAttempt(Protocol):
    """A connection attempt, pending or finished.

    Attributes:
        channel: The stream, once connected.
        problem: The `wasi:sockets` error code of a failure; otherwise empty.
    """

    channel: Channel | None
    problem: str

    def ready(self, waker: Waker) -> bool:
        """Return whether the attempt has finished. If not, the process is woken when it finishes."""

    def close(self) -> None:
        """Close the connection, because the process has closed its socket or ended. Thread-safe."""


class Network(Protocol):
    """The network that a process's sockets reach. Its methods may be called from any thread."""

    def lookup(self, name: str) -> list[str]:
        """Resolve a name to addresses for `connect`.

        The list is empty if the name is invalid, or if too many names have been looked up.
        """

    def connect(self, address: str, port: int, *, own_loopback: bool = False) -> ConnectionAttempt:
        """Start connecting to an address, which may come from `lookup`.

        With `own_loopback`, the sandbox may be polling for its own server, so no proxy stands in for a port.
        """

    def open_http_exchange(self) -> ConnectionAttempt:
        """Start opening a stream for one request through the HTTP grant (`http/exchange_records.py`)."""

    def poll_activity(self, waker: Waker) -> bool:
        """Return whether any socket has had activity since the last call of this method.

        If not, the process will be woken.
        """
