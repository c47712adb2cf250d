"""The workers that wait for an account's next run with the same label (`services/reuse_labels.py`).

Invariants:

1. A worker is given only to a run with the key of its first run, and to one run at a time.
2. An idle worker is stopped with a signal, so it uses no CPU time even if a guest has compromised it. Until
   then, its CPU time is charged to its next run.
3. Its memory is charged to the node. It is retired when a process needs that memory.
4. It counts towards its account's `processes`. If the node has too many, the account with the most loses one.
5. Retiring workers after some use is hygiene, not protection: an attacker would exit cleanly.

Tests: `tests/node/test_reused_workers.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import signal
from collections import Counter
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from wetware.base.system.cpus import usable_cpus
from wetware.wasm.isolation.confinement import MAX_REUSED_CPU_SECONDS

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable

    from wetware.process.owner import Owner
    from wetware.wasm.isolation.worker_handle import Worker
    from wetware.wasm.memory.node_memory import NodeMemory

__all__ = ["IdleWorkers"]

MAX_IDLE_WORKERS: Final = max(16, 4 * usable_cpus())
MAX_RUNS_PER_WORKER: Final = 1000
MAX_IDLE_WORKER_BYTES: Final = 128 << 20
IDLE_SECONDS: Final = 120.0
STOP_AFTER_SECONDS: Final = 0.05
"""Stopping a worker after each run would wake the fork server twice for each."""
_NODE_MEMORY_DIVISOR: Final = 8
"""Idle workers hold at most this fraction of the node's memory limit."""


@dataclass(slots=True, eq=False)
class _Idle:
    worker: Worker
    key: Hashable
    account: Owner | None
    since: float
    is_stopped: bool = False


class IdleWorkers:
    """The idle workers of a node. Use it only from the event loop."""

    def __init__(self, memory: NodeMemory) -> None:
        self._memory = memory
        self._loop = asyncio.get_running_loop()
        self._idle: list[_Idle] = []  # oldest first
        self._timer: asyncio.TimerHandle | None = None

    def take(self, key: Hashable) -> Worker | None:
        """Return a worker for a run with this key. The caller takes over the charge for its `held_bytes`."""
        for idle in reversed(self._idle):  # the newest needs no signal, and lets the others expire
            if idle.key == key:
                self._idle.remove(idle)
                self._memory.charge_idle(-idle.worker.held_bytes, stays_committed=True)
                if idle.is_stopped:
                    idle.worker.signal(signal.SIGCONT)
                return idle.worker
        return None

    def keep(self, worker: Worker, key: Hashable, account: Owner | None) -> None:
        """Keep a worker whose run has ended cleanly, or else retire it."""
        if worker.runs >= MAX_RUNS_PER_WORKER or not 0 < worker.charged_cpu_ns < MAX_REUSED_CPU_SECONDS * 1e9:
            worker.close()
            return
        self._idle.append(_Idle(worker, key, account, self._loop.time()))
        self._memory.charge_idle(worker.held_bytes)
        # Not earlier: a node's further pools keep no workers, and would take this place.
        self._memory.on_shortage = self._on_memory_shortage
        if account is not None and account.max_processes is not None:
            own = [each for each in self._idle if each.account is account]
            running = len(account.entries) - 1  # without the run that has just ended
            for idle in own[: max(0, len(own) + running - account.max_processes)]:
                self._retire(idle)
        self._enforce_bounds()
        self._check_at(self._loop.time() + STOP_AFTER_SECONDS)

    def _enforce_bounds(self) -> None:
        self._retire_if(lambda idle: not 0 < idle.worker.held_bytes <= MAX_IDLE_WORKER_BYTES)
        memory = self._memory
        while self._idle and (
            len(self._idle) > MAX_IDLE_WORKERS
            or memory.idle > memory.allowed // _NODE_MEMORY_DIVISOR
            or memory.committed > memory.allowed
        ):
            [(largest, _)] = Counter(each.account for each in self._idle).most_common(1)
            self._retire(next(each for each in self._idle if each.account is largest))

    def retire_account(self, account: Owner) -> None:
        """Retire the workers of an account."""
        self._retire_if(lambda idle: idle.account is account)

    def on_worker_exited(self, number: int) -> None:
        """Forget a worker that has died."""
        self._retire_if(lambda idle: idle.worker.number == number)

    def retire_all(self) -> None:
        """Retire every worker."""
        self._retire_if(lambda _: True)
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _on_memory_shortage(self) -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(self.retire_all)

    def _retire_if(self, is_due: Callable[[_Idle], bool]) -> None:
        for idle in [each for each in self._idle if is_due(each)]:
            self._retire(idle)

    def _retire(self, idle: _Idle) -> None:
        self._idle.remove(idle)
        self._memory.charge_idle(-idle.worker.held_bytes)
        idle.worker.close()

    def _check_at(self, when: float) -> None:
        if self._timer is None or when < self._timer.when():
            if self._timer is not None:
                self._timer.cancel()
            self._timer = self._loop.call_at(when, self._stop_and_expire)

    def _stop_and_expire(self) -> None:
        self._timer, now = None, self._loop.time()
        self._retire_if(lambda idle: now - idle.since >= IDLE_SECONDS)
        for idle in [each for each in self._idle if not each.is_stopped]:
            if now - idle.since >= STOP_AFTER_SECONDS:
                idle.is_stopped = True
                idle.worker.signal(signal.SIGSTOP)
                before, idle.worker.held_bytes = idle.worker.held_bytes, idle.worker.measure()[0]
                self._memory.charge_idle(idle.worker.held_bytes - before)
        self._enforce_bounds()
        if not all(each.is_stopped for each in self._idle):
            self._check_at(now + STOP_AFTER_SECONDS)
        elif self._idle:
            self._check_at(self._idle[0].since + IDLE_SECONDS)
