"""What a node does when it is short of memory: it reclaims, then waits, and only then kills.

Invariants:

1. Growth beyond the node's limit is accepted only while memory may become free (`NodeMemory.on_overdraft`).
2. A process that has borrowed more than `SMALL_GROWTH_BYTES` is held until the node is within its limit
   again. If all wait for each other, one continues, as far as the node has credit.
3. Processes are killed one at a time, and only those that have borrowed. Single runs go first.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections import Counter
from typing import TYPE_CHECKING, Final, Protocol
from weakref import WeakKeyDictionary

from wetware.host.process import Process
from wetware.process.reasons import Limit
from wetware.process.stimuli import Kill
from wetware.wasm.memory.node_memory import NODE_MEMORY_LIMIT_NAME

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.memory.node_memory import NodeMemory

__all__ = ["POLL_SECONDS", "MemoryPressure", "Reclaimer"]

MAX_WAIT_SECONDS: Final = 10.0
"""How long held processes wait for other runs to end, if nothing can be reclaimed."""
POLL_SECONDS: Final = 0.02
SMALL_GROWTH_BYTES: Final = 4 << 20
"""An interpreter grows a little while it is being saved. If that stopped it, nothing could be reclaimed."""
_SAVE_SECONDS: Final = 60.0
_MAX_OVERDRAFT_SECONDS: Final = 120.0
"""Without it, a guest that keeps taking and freeing memory could hold the others for ever."""
_MAX_HEADROOM_BYTES: Final = 1 << 30

_log: Final = logging.getLogger(__name__)


class Reclaimer(Protocol):
    """The owner of processes that can give up their memory while they are idle."""

    def has_processes(self) -> bool:
        """Return whether it has any. This is called on any thread."""

    def has_idle_processes(self) -> bool:
        """Return whether any is idle, even if `reclaim` cannot take it just now."""

    def reclaim(self) -> asyncio.Task[None] | None:
        """Start to free the memory of one, if any is idle."""


class MemoryPressure:
    """Keeps a part of a node's memory free.

    `active` returns the processes that will end or become idle, and `runs` those of them without any state.
    """

    reclaimer: Reclaimer | None = None

    def __init__(
        self, memory: NodeMemory, active: Callable[[], list[Process]], runs: Callable[[], list[Process]]
    ) -> None:
        self._runs = runs
        self._memory, self._active, self._loop = memory, active, asyncio.get_running_loop()
        self._debts: Counter[Process] = Counter()
        self._favoured: WeakKeyDictionary[Process, int] = WeakKeyDictionary()  # with their debts then
        self._task: asyncio.Task[None] | None = None
        self._reclaiming: asyncio.Task[None] | None = None
        self.within_limit = asyncio.Event()
        self.within_limit.set()
        memory.on_overdraft = self._may_borrow

    @property
    def is_short(self) -> bool:
        """Whether the running processes have little room to grow."""
        return self._memory.free < min(self._memory.allowed // 4, _MAX_HEADROOM_BYTES)

    @property
    def expects_memory(self) -> bool:
        """Whether `reclaim` will soon find something."""
        return self.reclaimer is not None and self.reclaimer.has_idle_processes()

    def _may_borrow(self, process: object, size: int) -> bool:
        has_hope = self._active() or (self.reclaimer is not None and self.reclaimer.has_processes())
        if has_hope and isinstance(process, Process) and hasattr(process, "entry"):  # or it is being spawned
            if size > SMALL_GROWTH_BYTES:  # or it would keep growing until the event loop has time for it
                process.executor.hold(process, held=True)
            with contextlib.suppress(RuntimeError):  # the loop is closed
                self._loop.call_soon_threadsafe(self._add_debt, process, size)
                return True
        return False

    def _add_debt(self, process: Process, size: int) -> None:
        self._debts[process] += size
        is_favoured, debt = process in self._favoured, self._debts[process] - self._favoured.get(process, 0)
        if held := debt > SMALL_GROWTH_BYTES and not (is_favoured and self._memory.has_credit):
            self._favoured.pop(process, None)
        process.executor.hold(process, held=held)
        if self.within_limit.is_set():
            self.within_limit.clear()
            self._task = asyncio.create_task(self._repay(), name="memory pressure")

    def reclaim(self) -> bool:
        """Start to free some memory, unless that is under way. Return False if nothing is idle."""
        self._memory.on_shortage()
        if self._reclaiming is None or self._reclaiming.done():  # one at a time, since a save takes memory
            self._reclaiming = None if self.reclaimer is None else self.reclaimer.reclaim()
        return self._reclaiming is not None

    def let_run(self, process: Process) -> None:
        """Stop holding a process for a while, because only its progress can free memory."""
        self._favoured[process] = self._debts[process]
        process.executor.hold(process, held=False)

    async def _repay(self) -> None:
        memory, until = self._memory, self._loop.time() + _MAX_OVERDRAFT_SECONDS
        since, lowest = self._loop.time(), memory.free
        try:
            while (free := memory.free) < 0 and (
                debtors := [each for each in self._debts if each.reason is None]
            ):
                if free > (lowest := min(lowest, free)) + SMALL_GROWTH_BYTES:
                    since, lowest = self._loop.time(), free
                patience = _SAVE_SECONDS if (is_saving := self.reclaim()) else MAX_WAIT_SECONDS
                if not is_saving and all(each.is_held for each in self._active()):  # they wait for each other
                    if not memory.has_credit:
                        patience = MAX_WAIT_SECONDS if self.expects_memory else 0
                    elif (held := [each for each in debtors if each.is_held]) and not any(
                        each.wants_core for each in debtors if each in self._favoured
                    ):
                        self.let_run(held[0])
                if self._loop.time() >= min(since + patience, until):
                    runs = {each for each in self._runs() if self._debts[each] > SMALL_GROWTH_BYTES}
                    if sum(each.fiber.committed for each in runs) < -free:  # their end would spare no other
                        runs.clear()
                    victim = max(debtors, key=lambda each: (each in runs, self._debts[each]))
                    reason = Limit(NODE_MEMORY_LIMIT_NAME, memory.allowed - free, memory.allowed)
                    _log.warning("process %d %s: raise --max-memory, or add nodes", victim.pid, reason)
                    victim.executor.apply(Kill(victim.entry, reason))
                    await victim.monitor()
                    lowest = memory.free  # or each further victim would hold up the node as long
                await asyncio.sleep(POLL_SECONDS)
        finally:
            self.within_limit.set()
            self._favoured.clear()
            while self._debts:
                process, _ = self._debts.popitem()
                process.executor.hold(process, held=False)
