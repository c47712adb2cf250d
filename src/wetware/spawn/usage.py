"""The usage of programs, added up over processes.

    usage = Usage()
    await node.run(source, usage=usage)
    process = await there.spawn("plugin.py", serve="127.0.0.1:0", usage=usage)
    await usage.refresh()
    print(usage.cpu, usage.memory, usage.calls, usage.requests, usage.bytes)

Rules that hold here:

1. A process counts in its own `Usage`, in those of the processes above it, and in the one that it was spawned
   with; also after the end of any of these processes (test_who_ends_first).
2. Processor time and memory are read from the processes when somebody asks, and when a process ends. The
   memory of a process never shrinks, so that of all together is highest when one of them ends.
3. A process on another node counts as far as that node has told: at its end, and after `refresh`. What a lost
   node has not told is missing.

The named test is in `tests/spawn/test_usage.py`.
"""

from __future__ import annotations

import asyncio
import math
from typing import TYPE_CHECKING, Protocol
from weakref import WeakMethod

from wetware.base.records import record
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

__all__ = ["Metered", "RemoteShare", "Usage", "UsageTotals"]


@record(frozen=True, slots=True)
class UsageTotals:
    """A snapshot of a `Usage`, with the same attributes."""

    cpu: float = 0.0
    memory: int = 0
    calls: int = 0
    requests: int = 0
    bytes: int = 0


class Metered(Protocol):
    """The engine's half of a process.

    Attributes:
        cpu_ns: nanoseconds of processor time used.
        memory_bytes: bytes of memory used; 0 where the engine does not tell.
        size: bytes of memory at the start.
    """

    @property
    def cpu_ns(self) -> int: ...
    @property
    def memory_bytes(self) -> int: ...
    @property
    def size(self) -> int: ...


class Usage:
    """The resources that processes have used: all that were spawned with this object, and all below them.

    Attributes:
        calls: calls of the capabilities that they were handed, but for HTTP.
        requests: HTTP requests that they have sent.
        bytes: bytes that went in and out through capabilities and sockets.
    """

    __slots__ = ("__weakref__", "_ended_ns", "_highest", "_live", "bytes", "calls", "requests")

    def __init__(self) -> None:
        self._live: set[Metered] = set()
        self._ended_ns = 0
        self._highest = 0
        self.calls = 0
        self.requests = 0
        self.bytes = 0

    @property
    def cpu(self) -> float:
        """Seconds of processor time."""
        return (self._ended_ns + sum([process.cpu_ns for process in self._live])) / 1e9

    @property
    def memory(self) -> int:
        """The most bytes of memory that the processes had at one time."""
        now = sum([process.memory_bytes or process.size for process in self._live])
        self._highest = max(self._highest, now)
        return self._highest

    @property
    def totals(self) -> UsageTotals:
        """A snapshot."""
        return UsageTotals(self.cpu, self.memory, self.calls, self.requests, self.bytes)

    async def refresh(self) -> None:
        """Ask the other nodes what the processes there have used until now."""
        shares = [process for process in self._live if isinstance(process, RemoteShare)]
        await asyncio.gather(*(share.refresh() for share in shares))

    # --- for whoever runs the processes
    def begun(self, process: Metered) -> None:
        """Count a process from now on."""
        self._live.add(process)

    def ended(self, process: Metered) -> None:
        """Keep what an ended process has used, and let go of it."""
        if process in self._live:
            _ = self.memory
            self._live.remove(process)
            self._ended_ns += process.cpu_ns


class RemoteShare:
    """The usage of a process on another node, and of all below it, as far as that node has told.

    Args:
        usage: counts it.
        ask: the process's method that asks the node and passes the answer to `told`. It holds no process.
    """

    __slots__ = ("_ask", "_told", "_usage", "cpu_ns", "memory_bytes", "size")

    def __init__(self, usage: Usage, ask: Callable[[], Awaitable[object]]) -> None:
        self._usage = usage
        self._ask = WeakMethod(ask)
        self._told = UsageTotals()
        self.cpu_ns = self.memory_bytes = self.size = 0
        usage.begun(self)

    def told(self, totals: UsageTotals | None) -> None:
        """Take the node's word for it, as far as it can be."""
        if totals is None or not 0 <= totals.cpu < math.inf:
            return
        usage, before, self._told = self._usage, self._told, totals
        self.cpu_ns, self.memory_bytes = round(totals.cpu * 1e9), totals.memory
        usage.calls += totals.calls - before.calls
        usage.requests += totals.requests - before.requests
        usage.bytes += totals.bytes - before.bytes

    async def refresh(self) -> None:
        """Ask the node, if the process is still held here; a lost one has told all that will be known."""
        ask = self._ask()
        try:
            if ask is not None:
                await ask()
                return
        except WetwareError:
            pass
        self._usage.ended(self)

    async def end(self) -> None:
        """Ask a last time: the process has ended."""
        await self.refresh()
        self._usage.ended(self)
