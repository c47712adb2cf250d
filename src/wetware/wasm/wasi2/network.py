"""The interface of a process's network, which its host implements."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from wetware.wasm.streams.channel import Channel
    from wetware.wasm.streams.waker import Waker

__all__ = ["Connecting", "Network"]


class Connecting(Protocol):
    """A connection attempt, pending or finished.

    Attributes:
        channel: The stream, once connected.
        problem: The `wasi:sockets` error code of a failure; otherwise empty.
    """

    channel: Channel | None
    problem: str

    def ready(self, waker: Waker) -> bool:
        """Return whether the attempt has finished. If not, the process will be woken."""

    def close(self) -> None:
        """Close the connection, because the process has closed its socket or ended. Thread-safe."""


class Network(Protocol):
    """The network that a process's sockets reach. Its methods may be called from any thread."""

    def lookup(self, name: str) -> list[str]:
        """Return the addresses for `connect` to reach a name; none for an invalid name, or too many names."""

    def connect(self, address: str, port: int) -> Connecting:
        """Connect to an address, which may be one that `lookup` has given."""

    def stirred(self, waker: Waker) -> bool:
        """Return whether any socket has had activity since the last call.

        If not, the process will be woken.
        """
