"""A pool's queue: decides which run starts next, on which node, and how lost runs are retried.

    queue = Dispatch()
    queue.seen(nodes, now)                          # periodically
    for order in queue.ask(run, now): ...           # Begin(run, peer): start it on that node
    for order in queue.on_run_ended(run, now): ...         # or `lost`, or `refused`

Invariants:

1. Runs start in submission order, as soon as a node has capacity. A retried run keeps its place ahead of
   later submissions (test_runs_are_dispatched_in_fifo_order).
2. A node has capacity for `RUNS_PER_CPU` runs per CPU. A node that refused a run gets no other until one of
   its runs ends or `FULL_NODE_BACKOFF_SECONDS` seconds pass
   (test_node_that_was_full_gets_runs_again_when_it_has_capacity).
3. A run is started at most `tries` times. An attempt that certainly never started on a lost node does not
   count (test_run_that_never_started_does_not_count_as_an_attempt).
4. A lost node gets no runs until it restarts or `LOST_NODE_BACKOFF_SECONDS` pass, because the cluster needs
   time to detect a frozen node (test_lost_node_gets_no_runs_until_it_restarts_or_a_delay_has_passed).
5. A run fails after `MAX_REJECTIONS_PER_RUN` rejections, counted at most once per second, by nodes that are
   unreachable or are full without any of this pool's runs. It also fails if no node has ever matched, or none
   has for `NO_NODE_TIMEOUT_SECONDS` seconds (test_run_fails_when_no_node_can_take_it).

The named tests are in `tests/pool/test_dispatch.py`.
"""

from __future__ import annotations

import heapq
from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, Literal

from wetware.pool.core.placement import least_loaded

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.pool.core.placement import Candidate

__all__ = ["NO_NODE_TIMEOUT_SECONDS", "FailRun", "Run", "RunDispatcher", "StartRun"]

RUNS_PER_CPU: Final = 2
"""Concurrent runs per CPU: one computes while the other is being transferred."""
DEFAULT_CPU_COUNT: Final = 2
"""The CPU count assumed for a node that does not publish its own."""
FULL_NODE_BACKOFF_SECONDS: Final = 1.0
LOST_NODE_BACKOFF_SECONDS: Final = 6.0
MAX_REJECTIONS_PER_RUN: Final = 15
NO_NODE_TIMEOUT_SECONDS: Final = 15.0


@dataclass(eq=False, slots=True)
class Run:
    """A snippet or program that was submitted to a pool, and its scheduling state.

    Attributes:
        tries: the number of attempts left.
        peer: the node that it is running on; None while it is queued.
    """

    tries: int = 1
    peer: str | None = None
    number: int = field(default=0, repr=False)
    server: int = field(default=0, repr=False)
    rejections: int = field(default=0, repr=False)
    last_rejected_at: float = field(default=0.0, repr=False)


@dataclass(frozen=True, slots=True)
class StartRun:
    """An instruction to start a run on a node."""

    run: Run
    peer: str


@dataclass(frozen=True, slots=True)
class FailRun:
    """An instruction to fail a run, with the reason."""

    run: Run
    why: Literal["lost", "turned away", "nowhere"]


Instruction = StartRun | FailRun


class RunDispatcher:
    """The state machine that assigns a pool's runs to nodes, and queues runs while all nodes are busy.

    Args:
        each: the maximum number of concurrent runs per node; by default derived from its CPU count.
    """

    def __init__(self, each: int | None = None) -> None:
        self._per_node_concurrency = each
        self._count = 0
        self._waiting: dict[Run, None] = {}
        self._order: list[tuple[int, Run]] = []  # a heap; may contain runs that are no longer queued
        self._nodes: dict[str, Candidate] = {}
        self._running: Counter[str] = Counter()
        self._full_until: dict[str, float] = {}
        self._lost: dict[str, tuple[int, float]] = {}
        self._last_match_time: float | None = None  # when a matching node was last seen

    @property
    def is_idle(self) -> bool:
        """Whether the pool has no active or queued runs."""
        return not (self._waiting or +self._running)

    @property
    def queued_count(self) -> int:
        """The number of queued runs."""
        return len(self._waiting)

    @property
    def running_count(self) -> int:
        """The number of runs that are currently assigned to nodes."""
        return self._running.total()

    @property
    def peers(self) -> set[str]:
        """The matching nodes."""
        return set(self._nodes)

    def queue_positions(self) -> dict[Run, int]:
        """Return the queue position of each waiting run, starting at 1."""
        return {run: place for place, run in enumerate(sorted(self._waiting, key=_run_number), 1)}

    # --- what happens
    def submit(self, run: Run, now: float) -> list[Instruction]:
        """Submit a new run."""
        self._count += 1
        run.number = self._count
        return self._enqueue(run, now)

    def update_nodes(self, nodes: Sequence[Candidate], now: float) -> list[Instruction]:
        """Update the list of matching nodes. Call this about once a second while not `is_idle`."""
        self._nodes = {node.peer: node for node in nodes}
        self._full_until = {peer: until for peer, until in self._full_until.items() if until > now}
        self._lost = {
            peer: (server, until)
            for peer, (server, until) in self._lost.items()
            if until > now and (peer not in self._nodes or self._nodes[peer].server == server)
        }
        hopeless = self._last_match_time is None or now - self._last_match_time > NO_NODE_TIMEOUT_SECONDS
        if nodes:
            self._last_match_time = now
        elif hopeless:
            given_up, self._waiting = list(self._waiting), {}
            return [FailRun(run, "nowhere") for run in given_up]
        return self._start_queued_runs(now)

    def on_run_ended(self, run: Run, now: float) -> list[Instruction]:
        """Report that a run has finished or was cancelled."""
        self._waiting.pop(run, None)
        if run.peer is not None:
            self._full_until.pop(run.peer, None)
            self._unassign(run)
        return self._start_queued_runs(now)

    def on_node_lost(self, run: Run, now: float, *, begun: bool) -> list[Instruction]:
        """Report that a run's node was lost.

        Args:
            run: the run.
            now: the time in seconds.
            begun: whether the run may have started on that node.
        """
        peer = self._unassign(run)
        # otherwise it has already restarted
        if peer in self._nodes and self._nodes[peer].server == run.server:
            self._lost[peer] = (run.server, now + LOST_NODE_BACKOFF_SECONDS)
        if not begun:
            return self._count_rejection(run, now)
        run.tries -= 1
        return (
            self._enqueue(run, now)
            if run.tries > 0
            else [FailRun(run, "lost"), *self._start_queued_runs(now)]
        )

    def on_run_refused(self, run: Run, now: float) -> list[Instruction]:
        """Report that a node refused a run for lack of capacity."""
        peer = self._unassign(run)
        self._full_until[peer] = now + FULL_NODE_BACKOFF_SECONDS
        if self._running[peer]:  # there will be capacity once those runs finish
            return self._enqueue(run, now)
        return self._count_rejection(run, now)

    # --- what follows
    def _enqueue(self, run: Run, now: float) -> list[Instruction]:
        self._waiting[run] = None
        heapq.heappush(self._order, (run.number, run))
        return self._start_queued_runs(now)

    def _count_rejection(self, run: Run, now: float) -> list[Instruction]:
        if not run.rejections or now - run.last_rejected_at >= 1.0:
            run.rejections, run.last_rejected_at = run.rejections + 1, now
        return (
            self._enqueue(run, now)
            if run.rejections <= MAX_REJECTIONS_PER_RUN
            else [FailRun(run, "turned away"), *self._start_queued_runs(now)]
        )

    def _unassign(self, run: Run) -> str:
        peer, run.peer = run.peer, None
        assert peer is not None, "it was on a node"
        self._running[peer] -= 1
        return peer

    def _start_queued_runs(self, now: float) -> list[Instruction]:
        orders: list[Instruction] = []
        while self._waiting and (free := self._nodes_with_capacity(now)):
            _, run = heapq.heappop(self._order)
            if run not in self._waiting:
                continue
            del self._waiting[run]
            shares = {node.peer: self._running[node.peer] / _cpu_count(node) for node in free}
            chosen = least_loaded(free, shares)
            run.peer, run.server = chosen.peer, chosen.server
            self._running[run.peer] += 1
            orders.append(StartRun(run, run.peer))
        return orders

    def _nodes_with_capacity(self, now: float) -> list[Candidate]:
        """Return the nodes that have capacity."""
        return [
            node
            for peer, node in self._nodes.items()
            if self._running[peer] < (self._per_node_concurrency or RUNS_PER_CPU * _cpu_count(node))
            and self._full_until.get(peer, now) <= now
            and self._lost.get(peer, (0, now))[1] <= now
        ]


def _run_number(run: Run) -> int:
    return run.number


def _cpu_count(node: Candidate) -> int:
    return node.processors or DEFAULT_CPU_COUNT
