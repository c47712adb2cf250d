"""Accumulates the resource usage of processes.

    usage = Usage()
    await node.run(source, usage=usage)
    process = await there.spawn("plugin.py", serve="127.0.0.1:0", usage=usage)
    await usage.refresh()
    print(usage.cpu, usage.memory, usage.calls, usage.requests, usage.bytes)

Invariants:

1. A process counts towards its own `Usage`, those of its ancestors, and the one that it was spawned with,
   even after any of these processes has ended.
2. CPU time and memory are sampled on request, and when a process ends. A process's memory never shrinks, so
   the total can only peak just before one of them ends.
3. A remote process counts as far as its node has reported: when it ends, and on `refresh`; a guest's child
   also periodically (`host/remote_children.py`). Usage that a lost node had not reported is missing.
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

__all__ = ["RemoteUsage", "ResourceCounters", "Usage", "UsageTotals"]


@record(frozen=True, slots=True)
class UsageTotals:
    """A snapshot of a `Usage`, with the same attributes."""

    cpu: float = 0.0
    memory: int = 0
    calls: int = 0
    requests: int = 0
    bytes: int = 0


class ResourceCounters(Protocol):
    """The engine's resource counters for a process.

    Attributes:
        cpu_ns: The CPU time used, in nanoseconds.
        memory_bytes: The current memory size; 0 if the engine does not report it.
        size: The initial memory size in bytes. If it is isolated, the memory in use, with its subprocesses'.
        total_bytes: If it is isolated, its memory size with the shared pages; otherwise 0.
    """

    @property
    def cpu_ns(self) -> int: ...
    @property
    def memory_bytes(self) -> int: ...
    @property
    def size(self) -> int: ...
    @property
    def total_bytes(self) -> int: ...


class Usage:
    """The resources used by all processes spawned with this object, and by their descendants.

    Attributes:
        calls: The number of calls to granted capabilities, excluding HTTP.
        requests: The number of HTTP requests sent.
        bytes: The bytes sent and received through capabilities and sockets.
    """

    __slots__ = ("__weakref__", "_ended_ns", "_live", "_peak_memory", "bytes", "calls", "requests")

    def __init__(self) -> None:
        self._live: dict[ResourceCounters, int] = {}  # with the CPU time that each has inherited
        self._ended_ns = 0
        self._peak_memory = 0
        self.calls = 0
        self.requests = 0
        self.bytes = 0

    @property
    def cpu(self) -> float:
        """The CPU time in seconds."""
        return (self._ended_ns + sum(map(self._own_cpu_ns, self._live))) / 1e9

    def _own_cpu_ns(self, process: ResourceCounters) -> int:
        return max(0, process.cpu_ns - self._live[process])  # an isolated one reports 0 until it has started

    @property
    def memory(self) -> int:
        """The peak combined memory of the processes, in bytes."""
        now = sum([max(each.memory_bytes, each.size, each.total_bytes) for each in self._live])
        self._peak_memory = max(self._peak_memory, now)
        return self._peak_memory

    @property
    def totals(self) -> UsageTotals:
        """A snapshot of the current values."""
        return UsageTotals(self.cpu, self.memory, self.calls, self.requests, self.bytes)

    async def refresh(self) -> None:
        """Fetch the current usage of remote processes from their nodes."""
        shares = [process for process in self._live if isinstance(process, RemoteUsage)]
        await asyncio.gather(*(share.refresh() for share in shares))

    # --- called by the executor
    def begun(self, process: ResourceCounters, inherited_ns: int = 0) -> None:
        """Start counting the resources that a process uses.

        Args:
            process: Its counters.
            inherited_ns: The CPU time of the saved session that it resumes, which was counted back then.
        """
        self._live[process] = inherited_ns

    def ended(self, process: ResourceCounters) -> None:
        """Record the final usage of a process, and drop the reference to it."""
        if process in self._live:
            # Sample the peak while this process still counts towards it.
            _ = self.memory
            self._ended_ns += self._own_cpu_ns(process)
            del self._live[process]


class RemoteUsage:
    """The usage of a remote process and its descendants, as last reported by its node.

    Args:
        usage: The accumulator to update.
        ask: The process's method that queries the node and passes the result to `apply_totals`. It is
            referenced weakly, so it does not keep the process alive.
    """

    __slots__ = ("_query", "_reported", "_usage", "cpu_ns", "memory_bytes", "size")
    total_bytes = 0

    def __init__(self, usage: Usage, ask: Callable[[], Awaitable[object]]) -> None:
        self._usage = usage
        self._query = WeakMethod(ask)
        self._reported = UsageTotals()
        self.cpu_ns = self.memory_bytes = self.size = 0
        usage.begun(self)

    def apply_totals(self, totals: UsageTotals | None) -> None:
        """Apply the totals that the node reported, unless they are invalid."""
        if totals is None or not 0 <= totals.cpu < math.inf:
            return
        usage, before, self._reported = self._usage, self._reported, totals
        self.cpu_ns, self.memory_bytes = round(totals.cpu * 1e9), totals.memory
        usage.calls += totals.calls - before.calls
        usage.requests += totals.requests - before.requests
        usage.bytes += totals.bytes - before.bytes

    async def refresh(self) -> None:
        """Fetch the current usage from the node.

        If the process handle or the node is gone, the last reported usage becomes final.
        """
        ask = self._query()
        try:
            if ask is not None:
                await ask()
                return
        except WetwareError:
            pass
        self.close()

    def close(self) -> None:
        """Make the last reported usage final."""
        self._usage.ended(self)

    async def end(self) -> None:
        """Query the node one last time, after the process has ended."""
        await self.refresh()
        self.close()
