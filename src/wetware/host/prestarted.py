"""Processes that are started in advance, and block on their standard input until a spawn uses them.

Invariants:

1. Only programs that declare `Program.reads_first` are pre-started. Until their first read, they behave the
   same for every caller.
2. A pre-started process is invisible. It gets a pid, a parent and capabilities only when it is adopted. The
   spawn must match how it was started: the same name, no other arguments, and the same memory limit.
3. `DEFAULT_STANDBY_PROCESSES` processes are kept ready, until `IDLE_TIMEOUT_SECONDS` after the last adoption.
   If the node has a `standby` count, that many are kept ready for as long as it runs.
4. Pre-starting happens only when the runner threads are idle.

Pre-starting saves no CPU time, but it reduces a snippet's latency: from 2.4 to 0.5 ms at best, and from 13 to
5 ms at the median for runs 10 ms apart (720 interleaved runs of each, on a busy machine, December 2026).
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final

from wetware.process.reasons import Shutdown
from wetware.wasm.limits import Limits
from wetware.wasm.runtime.fiber import Fiber
from wetware.wasm.runtime.wasi_setup import WasiSetup
from wetware.wasm.streams.outputs import NULL_OUTPUT

if TYPE_CHECKING:
    from wetware.host.process import Process
    from wetware.wasm.runtime.program import Program
    from wetware.wasm.scheduling.scheduler import Scheduler
    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.outputs import Output
    from wetware.wasm.streams.waker import Waker

__all__ = ["PrestartedProcesses"]

DEFAULT_STANDBY_PROCESSES: Final = 2
IDLE_TIMEOUT_SECONDS: Final = 10.0


class _BlockingInput:
    """A standard input that always blocks."""

    filetype = 0

    def read(self, _waker: Waker, _limit: int) -> bytes | None:
        return None

    def available(self, _waker: Waker) -> int | None:
        return None

    def close(self) -> None:
        """Do nothing: there is nothing to release."""


class PrestartedProcesses:
    """The pre-started processes of one scheduler.

    Args:
        scheduler: runs the processes.
        standby: the number of processes to keep ready once the first one has been requested; 0 selects the
            default behaviour.
    """

    def __init__(self, scheduler: Scheduler, standby: int = 0) -> None:
        self._scheduler = scheduler
        self._standby = standby
        self._prestarted: list[Fiber] = []  # oldest first
        self._ending: set[Fiber] = set()
        self._last_request: tuple[Program, int, str] | None = None
        self._idle_timer: asyncio.TimerHandle | None = None
        self._last_requested_at = 0.0  # when a process was last requested
        self._all_ended: asyncio.Event | None = None

    def take_or_create_fiber(
        self,
        program: Program,
        limits: Limits,
        streams: tuple[Input, Output, Output],
        wasi: WasiSetup | None,
        process: Process,
    ) -> Fiber:
        """Return the execution context (fiber) for a new process, using a pre-started one if one matches."""
        if program.reads_first and wasi is not None and wasi.has_only_program_name(process.name):
            wanted = program, limits.memory, process.name
            if wanted == self._last_request:
                found = next((fiber for fiber in self._prestarted if fiber.state == "waiting"), None)
                if found is not None:
                    self._prestarted.remove(found)
            else:
                found = None
                self._end_all()
            if wanted == self._last_request or self._standby:  # a single request does not predict another
                # Refill only after the snippet has started, or the refilling thread would delay it. Use a
                # timer: `call_soon` would make the loop look busy, which sends the snippet to another thread.
                asyncio.get_running_loop().call_later(0, self._refill, *wanted)
            self._last_request = wanted
            if found is not None:
                found.assign_to_process(limits, *streams, wasi, process)
                return found
        return Fiber(self._scheduler, program, limits, *streams, wasi, process)

    @property
    def ready_count(self) -> int:
        """The number of pre-started processes that have finished starting and are waiting to be used."""
        return sum(fiber.state == "waiting" for fiber in self._prestarted)

    def discard(self, process: Process | None) -> None:
        """End the fiber that was assigned to a process, because the spawn of that process has failed."""
        fiber = getattr(process, "fiber", None)
        if isinstance(fiber, Fiber) and fiber.store:
            fiber.owner = None
            self._ending.add(fiber)
            self._scheduler.end(fiber, Shutdown())

    def _refill(self, program: Program, memory: int, name: str) -> None:
        # The node is closing, or a different program was requested meanwhile.
        if self._all_ended is not None or (program, memory, name) != self._last_request:
            return
        loop = asyncio.get_running_loop()
        self._last_requested_at = loop.time()
        if self._idle_timer is None and not self._standby:
            self._idle_timer = loop.call_later(IDLE_TIMEOUT_SECONDS, self._expire_idle)
        missing = max(DEFAULT_STANDBY_PROCESSES, self._standby) - len(self._prestarted)
        for _ in range(missing if self._standby else min(missing, 1)):
            nothing = _BlockingInput(), NULL_OUTPUT, NULL_OUTPUT
            begun = Fiber(self._scheduler, program, Limits(memory=memory), *nothing, WasiSetup((name,)), None)
            self._prestarted.append(begun)
            self._scheduler.prestart(begun)

    def _expire_idle(self) -> None:
        """End the pre-started processes if none was requested for `IDLE_TIMEOUT_SECONDS`."""
        loop = asyncio.get_running_loop()
        self._idle_timer = None
        if (until := self._last_requested_at + IDLE_TIMEOUT_SECONDS) > loop.time():
            self._idle_timer = loop.call_at(until, self._expire_idle)
            return
        self._last_request = None
        self._end_all()

    def _end(self, fiber: Fiber) -> None:
        self._prestarted.remove(fiber)
        self._ending.add(fiber)
        self._scheduler.end(fiber, Shutdown())

    def _end_all(self) -> None:
        for fiber in list(self._prestarted):
            self._end(fiber)

    def ended(self, fiber: Fiber) -> None:
        """Forget a pre-started process that ended before any spawn used it."""
        if fiber in self._prestarted:  # it ended by itself, because it failed to start
            self._prestarted.remove(fiber)
        self._ending.discard(fiber)
        if self._all_ended is not None and not self._ending:
            self._all_ended.set()

    async def close(self) -> None:
        """End the pre-started processes, and wait until they have ended."""
        if self._idle_timer is not None:
            self._idle_timer.cancel()
        self._all_ended = asyncio.Event()
        self._end_all()
        if self._ending:
            await self._all_ended.wait()
