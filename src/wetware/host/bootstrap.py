"""Holds the capability that a program exports, which any caller with a handle to its process can obtain.

Invariants:

1. A wait completes exactly once: with the capability, or when the process ends. If either has already
   happened, it completes immediately.
2. Waits count toward the process's limit on monitors.
3. The offer is withdrawn when the program's connection closes.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from wetware.errors import BrokenError, LocalError
from wetware.process.reasons import ExitReason
from wetware.process.stimuli import CancelMonitor, Monitor

if TYPE_CHECKING:
    from wetware.capnp.client import Client
    from wetware.host.process import Process

__all__ = ["NothingOfferedError", "Offer"]


class NothingOfferedError(BrokenError):
    """A capability was requested from a process that has ended, and so no longer exports one.

    Attributes:
        reason: the exit reason of the process.
    """

    def __init__(self, pid: int, reason: ExitReason) -> None:
        super().__init__(f"process {pid} has ended ({reason}) and offers no capability")
        self.reason = reason


class Offer:
    """Holds the capability that a process exports, and the callers that are waiting to receive it.

    Attributes:
        capability: the offered capability, or None if there is none yet.
    """

    __slots__ = ("_waiting", "capability")

    def __init__(self) -> None:
        self.capability: Client | None = None
        self._waiting: list[asyncio.Future[Client | ExitReason]] = []

    def set_capability(self, capability: Client | None) -> None:
        """Set the capability that the process exports, or withdraw it by passing None."""
        self.capability = capability
        if capability is not None:
            for answer in self._waiting:
                if not answer.done():
                    answer.set_result(capability)

    async def wait_for_capability(self, process: Process) -> Client:
        """Wait until the process exports a capability, and return it. See `Process.capability`."""
        if self.capability is not None and process.entry.live:
            return self.capability
        if process.reason is not None:
            raise NothingOfferedError(process.pid, process.reason)
        channel = process.channel
        if channel is None:
            raise LocalError(
                "this process cannot offer a capability: it was spawned without an RPC channel to its host"
            )
        if channel.has_receiver and process.connection is None:
            raise LocalError(
                "this process cannot offer a capability: it was spawned with a raw channel instead of RPC"
            )
        answer: asyncio.Future[Client | ExitReason] = asyncio.get_running_loop().create_future()
        process.executor.apply(Monitor(process.entry, answer))
        self._waiting.append(answer)
        try:
            found = await answer
        finally:
            self._waiting.remove(answer)
            process.executor.apply(CancelMonitor(process.entry, answer))
        if isinstance(found, ExitReason):
            raise NothingOfferedError(process.pid, found)
        return found
