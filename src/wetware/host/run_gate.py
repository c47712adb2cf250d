"""Admits the runs of gateways and kept sandboxes by the node's free cores and memory. The others wait.

Invariants:

1. Accounts take turns. Each one's requests of one kind start in their order.
2. A process that sleeps takes no core. After `LONG_SECONDS`, a run holds up only its own account's runs.
3. While memory is short, new processes start one at a time, behind the saves that reclaim it. While it is
   overdrawn, none starts.

Tests: `tests/host/test_run_gate.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import defaultdict, deque
from dataclasses import dataclass
from enum import Enum, auto
from functools import partial
from typing import TYPE_CHECKING, Final, TypeVar

from wetware.base.system.cpus import usable_cpus
from wetware.errors import LimitError, NodeStoppingError
from wetware.host.memory_pressure import POLL_SECONDS, MemoryPressure
from wetware.wasm.memory.node_memory import NODE_MEMORY_LIMIT_NAME
from wetware.wasm.runtime.concurrency import CONCURRENT_RUNS

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable

    from wetware.host.executor import Executor
    from wetware.host.process import Process

__all__ = ["Kind", "RunGate", "Turn"]

_T = TypeVar("_T")

SHORT_SECONDS: Final = 0.05
LONG_SECONDS: Final = 1.0
MEMORY_WAIT_SECONDS: Final = 60.0
_SHORT_RUNS_PER_CORE: Final = max(1, CONCURRENT_RUNS / usable_cpus())
"""Most of a short run's time goes to its start and its messages, so several are needed to fill a core."""
_LONG_RUNS_PER_CORE: Final = 4
"""With one, a few endless loops would hold up their account's short runs until their timeouts."""
_MAX_START_INTERVAL_SECONDS: Final = 3.0
"""While memory is only short, neither a slow save nor a sleeping run stops new processes for longer."""
_PROBES_PER_SECOND: Final = 1000


class Kind(Enum):
    """What a turn is for."""

    RUN = auto()
    """A new process that ends with its turn."""
    START = auto()
    """The start of a sandbox's process."""
    STEP = auto()
    """A snippet or a command in a process that exists."""


@dataclass(eq=False, slots=True)
class Turn:
    """A request's place. Its holder sets `process` as soon as there is one."""

    account: str
    kind: Kind
    process: Process | None = None
    began: float = 0.0
    is_busy: bool | None = None  # None until it is probed


class RunGate:
    """The queue in front of a node's cores and memory.

    Attributes:
        cores: The cores that it fills.
        closed: Set when the node begins to stop.
    """

    def __init__(self, executor: Executor, cores: int) -> None:
        self.executor, self.cores, self.closed = executor, cores, asyncio.Event()
        self.memory = MemoryPressure(executor.memory, self._processes, partial(self._processes, Kind.RUN))
        self._loop = asyncio.get_running_loop()
        self._active: set[Turn] = set()
        self._queues: dict[tuple[str, Kind], deque[tuple[Turn, asyncio.Future[None]]]] = {}
        self._timer: asyncio.TimerHandle | None = None
        self._next_probe = self._last_start = 0.0
        self._lacking_memory = 0

    @property
    def waiting(self) -> int:
        """The number of requests in the queue."""
        return sum(map(len, self._queues.values()))

    def _processes(self, kind: Kind | None = None) -> list[Process]:
        turns = self._active.copy()  # this runs on any thread
        return [each.process for each in turns if each.process is not None and kind in (None, each.kind)]

    def check_open(self) -> None:
        """Raise `NodeStoppingError` if the node is stopping."""
        if self.closed.is_set():
            raise NodeStoppingError

    @contextlib.asynccontextmanager
    async def turn(
        self, account: str, kind: Kind, process: Process | None = None, max_wait: float | None = None
    ) -> AsyncIterator[Turn]:
        """Wait for a turn, which lasts for the block. Raises `LimitError` after `max_wait` seconds."""
        self.check_open()
        turn = Turn(account, kind, process)
        try:
            if self._queues or len(self._active) >= self.cores or self.memory.is_short:
                await self._wait(turn, max_wait)
            else:
                self._begin(turn)
            yield turn
        finally:
            self._active.discard(turn)
            if self._queues:
                self._admit()

    async def _wait(self, turn: Turn, seconds: float | None) -> None:
        key, admitted = (turn.account, turn.kind), self._loop.create_future()
        (queue := self._queues.setdefault(key, deque())).append((turn, admitted))
        self._admit()
        try:
            async with asyncio.timeout(seconds):
                await admitted
        except TimeoutError:
            raise LimitError("the node has had no free core or memory in time: retry, or add nodes") from None
        finally:
            if turn not in self._active:
                queue.remove((turn, admitted))
                if not queue:
                    del self._queues[key]
        self.check_open()

    def _begin(self, turn: Turn) -> None:
        turn.began = self._loop.time()
        self._active.add(turn)
        if turn.kind is not Kind.STEP:
            self._last_start = turn.began

    def _admit(self) -> None:
        while self._queues and (key := self._next()) is not None:
            turn, admitted = (queue := self._queues.pop(key)).popleft()
            if queue:
                self._queues[key] = queue  # behind the other accounts
            self._begin(turn)
            if not admitted.done():  # or its task was cancelled, and is about to give the turn back
                admitted.set_result(None)
        if self._queues and self._timer is None:  # nothing reports that a process has fallen asleep
            self._timer = self._loop.call_later(POLL_SECONDS, self._on_timer)

    def _on_timer(self) -> None:
        self._timer = None
        self._admit()

    def _next(self) -> tuple[str, Kind] | None:
        """Return the first queue whose next request can start."""
        if self.closed.is_set():
            return next(iter(self._queues))  # to be refused
        if not self.memory.within_limit.is_set():
            if self.memory.reclaim() or any(not each.is_held for each in self._processes()):
                return None
            # A waiting step keeps its sandbox awake, so only its end can free anything.
            return next((key for key in self._queues if key[1] is Kind.STEP), None)
        self._probe(now := self._loop.time())
        recent = [each for each in self._active if now - each.began < LONG_SECONDS]
        long_runs: defaultdict[str, float] = defaultdict(float)
        for each in self._active.difference(recent):
            if each.kind is Kind.RUN and each.process is not None:
                long_runs[each.account] += bool(each.is_busy) / _LONG_RUNS_PER_CORE
        load: float = sum(each.is_busy is not False for each in recent)
        if not any(each.is_busy for each in recent):  # else the new ones will probably compute too
            load /= _SHORT_RUNS_PER_CORE
        is_short = self.memory.is_short
        no_starts = is_short and (self.memory.reclaim() or any(each.kind is not Kind.STEP for each in recent))
        if now - self._last_start > _MAX_START_INTERVAL_SECONDS:
            is_short = no_starts = False
        for account, kind in self._queues:
            has_long_runs = kind is Kind.RUN and account in long_runs
            lacks_memory = kind is not Kind.STEP and (no_starts or (is_short and has_long_runs))
            if not lacks_memory and load + (long_runs[account] if has_long_runs else 0) < self.cores:
                return account, kind
        return None

    def _probe(self, now: float) -> None:
        if now >= self._next_probe:
            self._next_probe = now + max(POLL_SECONDS / 2, len(self._active) / _PROBES_PER_SECOND)
            for each in self._active:
                if each.process is not None and now - each.began >= SHORT_SECONDS:
                    each.is_busy = each.process.wants_core if each.process.has_started else None

    async def wait_for_lull(self, seconds: float) -> None:
        """Wait until no run or sandbox has started for `seconds`, and no request waits or needs a core."""
        while True:
            last_start = self._last_start
            await asyncio.sleep(seconds)
            self._probe(self._loop.time())
            all_sleep = all(each.is_busy is False for each in self._active)
            if all_sleep and not self._queues and self._last_start == last_start:
                return

    async def with_memory(self, start: Callable[[], Awaitable[_T]], max_wait: float | None = None) -> _T:
        """Call `start`, and again if the node lacks memory for a new process, while some may become free."""
        until = self._loop.time() + (MEMORY_WAIT_SECONDS if max_wait is None else max_wait)
        memory = self.executor.memory
        while True:
            try:
                return await start()
            except LimitError as error:
                if error.limit != NODE_MEMORY_LIMIT_NAME:
                    raise
                before = memory.committed
                while memory.committed >= before:
                    if self._loop.time() > until or not await self._pause_for_memory():
                        raise

    async def _pause_for_memory(self) -> bool:
        """Wait briefly. Return False instead if nothing is idle, and every other turn lacks memory too."""
        self._lacking_memory += 1
        try:
            if (
                has_hope := self.memory.reclaim()
                or self.memory.expects_memory
                or len(self._active) > self._lacking_memory
            ):
                self.check_open()
                await asyncio.sleep(POLL_SECONDS)
            return has_hope
        finally:
            self._lacking_memory -= 1

    async def close(self, grace: float) -> None:
        """Refuse the waiting and all later requests. Let each running one reach an age of `grace` seconds."""
        self.closed.set()
        self._admit()
        while any(self._loop.time() - each.began < grace for each in self._active):  # noqa: ASYNC110 - rare
            await asyncio.sleep(POLL_SECONDS)
