"""The interface that handles of local and remote processes share."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Awaitable

    from wetware.process.reasons import ExitReason

__all__ = ["ProcessHandle"]


class ProcessHandle(Protocol):
    """The methods that `Process`, `RemoteProcess` and the result of `ClusterClient.process` share."""

    def kill(self) -> Awaitable[None]:
        """Kill the process and its descendants."""

    def pause(self, *, force: bool = False) -> Awaitable[None]:
        """Pause the process."""

    def resume(self) -> Awaitable[None]:
        """Resume the process."""

    def link(self, other: ProcessHandle) -> Awaitable[None]:
        """Link two processes: if either one exits, the other is killed."""

    def unlink(self, other: ProcessHandle) -> Awaitable[None]:
        """Remove a link."""

    async def wait(self) -> int:
        """Wait until the process exits, and return its exit code."""

    async def monitor(self) -> ExitReason:
        """Wait until the process exits, and return the reason."""
