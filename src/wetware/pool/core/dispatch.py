"""The queue of a pool: which run begins next, on which node, and what becomes of runs that are lost.

    queue = Dispatch()
    queue.seen(nodes, now)                          # again and again
    for order in queue.ask(run, now): ...           # Begin(run, peer): do it there
    for order in queue.ended(run, now): ...         # or `lost`, or `refused`

Rules that hold here:

1. Runs begin in the order in which they were asked for, as soon as a node has room. One that begins again
   goes before all that were asked for later (test_first_come_first_served).
2. A node has room for `PER_PROCESSOR` runs a processor. One that has refused a run gets no other until one of
   its runs has ended, or `CLOSED` seconds have passed (test_a_full_node).
3. A run is begun `tries` times at most. What a lost node had certainly not begun is no try
   (test_only_what_may_have_begun_is_a_try).
4. A lost node gets no run until it was started anew, or `SHUNNED` seconds have passed: the cluster needs some
   to find out that a node is frozen (test_a_lost_node_is_shunned).
5. A run is given up when it was turned away in `TURNS` different seconds, by nodes that had no room for it
   although none of the pool's runs took any, or that could not be reached; and when no node has fitted for
   `PATIENCE` seconds, or ever (test_nowhere_to_go).

The named tests are in `tests/pool/test_dispatch.py`.
"""

from __future__ import annotations

import heapq
from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, Literal

from wetware.client.core.placement import least_loaded

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.client.core.placement import Candidate

__all__ = ["PATIENCE", "Begin", "Dispatch", "GiveUp", "Run"]

PER_PROCESSOR: Final = 2
"""Runs that a node is given for each of its processors: one computes while the other is on its way."""
PROCESSORS: Final = 2
"""The processors of a node that does not tell its number."""
CLOSED: Final = 1.0
SHUNNED: Final = 6.0
TURNS: Final = 15
PATIENCE: Final = 15.0


@dataclass(eq=False, slots=True)
class Run:
    """A run that was asked for.

    Attributes:
        tries: how often it may still be begun.
        peer: the node that it is on; None while it waits.
    """

    tries: int = 1
    peer: str | None = None
    number: int = field(default=0, repr=False)
    server: int = field(default=0, repr=False)
    turns: int = field(default=0, repr=False)
    turned: float = field(default=0.0, repr=False)


@dataclass(frozen=True, slots=True)
class Begin:
    """An order to begin a run on a node."""

    run: Run
    peer: str


@dataclass(frozen=True, slots=True)
class GiveUp:
    """An order to tell whoever has asked for a run that it will not be done, and why."""

    run: Run
    why: Literal["lost", "turned away", "nowhere"]


Order = Begin | GiveUp


class Dispatch:
    """The runs of a pool, and the nodes that they are on.

    Args:
        each: the most runs that a node has at a time; by default, its processors decide.
    """

    def __init__(self, each: int | None = None) -> None:
        self._each = each
        self._count = 0
        self._waiting: dict[Run, None] = {}
        self._order: list[tuple[int, Run]] = []  # a heap; it may name runs that wait no more
        self._nodes: dict[str, Candidate] = {}
        self._running: Counter[str] = Counter()
        self._closed: dict[str, float] = {}
        self._lost: dict[str, tuple[int, float]] = {}
        self._fitted: float | None = None  # when a node has fitted last

    @property
    def idle(self) -> bool:
        """Whether nothing runs or waits."""
        return not (self._waiting or +self._running)

    @property
    def waiting(self) -> int:
        """The number of runs that wait."""
        return len(self._waiting)

    @property
    def running(self) -> int:
        """The number of runs that are on nodes."""
        return self._running.total()

    def places(self) -> dict[Run, int]:
        """The place of each run that waits: 1 for the one that begins next."""
        return {run: place for place, run in enumerate(sorted(self._waiting, key=_number), 1)}

    # --- what happens
    def ask(self, run: Run, now: float) -> list[Order]:
        """Take a new run."""
        self._count += 1
        run.number = self._count
        return self._wait(run, now)

    def seen(self, nodes: Sequence[Candidate], now: float) -> list[Order]:
        """Take note of the nodes that fit; to be called every second or so while `idle` is false."""
        self._nodes = {node.peer: node for node in nodes}
        self._closed = {peer: until for peer, until in self._closed.items() if until > now}
        self._lost = {
            peer: (server, until)
            for peer, (server, until) in self._lost.items()
            if until > now and (peer not in self._nodes or self._nodes[peer].server == server)
        }
        hopeless = self._fitted is None or now - self._fitted > PATIENCE
        if nodes:
            self._fitted = now
        elif hopeless:
            given_up, self._waiting = list(self._waiting), {}
            return [GiveUp(run, "nowhere") for run in given_up]
        return self._begin(now)

    def ended(self, run: Run, now: float) -> list[Order]:
        """Take note that a run has ended by itself, or that nobody wants it any more."""
        self._waiting.pop(run, None)
        if run.peer is not None:
            self._closed.pop(run.peer, None)
            self._leave(run)
        return self._begin(now)

    def lost(self, run: Run, now: float, *, begun: bool) -> list[Order]:
        """Take note that the node of a run is lost.

        Args:
            run: the run.
            now: the time in seconds.
            begun: whether the run may have begun there.
        """
        peer = self._leave(run)
        if peer in self._nodes and self._nodes[peer].server == run.server:  # else it was started anew already
            self._lost[peer] = (run.server, now + SHUNNED)
        if not begun:
            return self._turn_away(run, now)
        run.tries -= 1
        return self._wait(run, now) if run.tries > 0 else [GiveUp(run, "lost"), *self._begin(now)]

    def refused(self, run: Run, now: float) -> list[Order]:
        """Take note that the node of a run has no room for it."""
        peer = self._leave(run)
        self._closed[peer] = now + CLOSED
        if self._running[peer]:  # there will be room when they have ended
            return self._wait(run, now)
        return self._turn_away(run, now)

    # --- what follows
    def _wait(self, run: Run, now: float) -> list[Order]:
        self._waiting[run] = None
        heapq.heappush(self._order, (run.number, run))
        return self._begin(now)

    def _turn_away(self, run: Run, now: float) -> list[Order]:
        if not run.turns or now - run.turned >= 1.0:
            run.turns, run.turned = run.turns + 1, now
        return self._wait(run, now) if run.turns <= TURNS else [GiveUp(run, "turned away"), *self._begin(now)]

    def _leave(self, run: Run) -> str:
        peer, run.peer = run.peer, None
        assert peer is not None, "it was on a node"
        self._running[peer] -= 1
        return peer

    def _begin(self, now: float) -> list[Order]:
        orders: list[Order] = []
        while self._waiting and (free := self._free(now)):
            _, run = heapq.heappop(self._order)
            if run not in self._waiting:
                continue
            del self._waiting[run]
            shares = {node.peer: self._running[node.peer] / _processors(node) for node in free}
            chosen = least_loaded(free, shares)
            run.peer, run.server = chosen.peer, chosen.server
            self._running[run.peer] += 1
            orders.append(Begin(run, run.peer))
        return orders

    def _free(self, now: float) -> list[Candidate]:
        """The nodes that have room."""
        return [
            node
            for peer, node in self._nodes.items()
            if self._running[peer] < (self._each or PER_PROCESSOR * _processors(node))
            and self._closed.get(peer, now) <= now
            and self._lost.get(peer, (0, now))[1] <= now
        ]


def _number(run: Run) -> int:
    return run.number


def _processors(node: Candidate) -> int:
    return node.processors or PROCESSORS
