"""Connections to the other workers, and the reports that they have backed up with this one.

Invariants:

1. A worker that is unreachable for `_GRACE_SECONDS` counts as lost. A shorter interruption is ignored.
2. A worker's backed-up reports are committed as soon as its connection breaks, well before its loss is
   reported. Otherwise those pages would be fetched again. Committing them together with the loss would not
   suffice: after an interruption two workers can hold backups, and either may report the loss first.
"""

import asyncio
import contextlib
from collections import defaultdict
from collections.abc import Callable
from typing import Final

from frontier import Frontier
from worker_capnp import Peer

from wetware.errors import BrokenError, WetwareError
from wetware.schema.raft_capnp import Raft

__all__ = ["PeerWorkers"]

_GRACE_SECONDS: Final = 1.0
_RETRY_SECONDS: Final = 0.2
"""Seconds between attempts to reach a worker."""
_INTRODUCTION_TIMEOUT_SECONDS: Final = 600.0
"""Seconds to wait for the workers to be introduced to each other, which depends on the slowest node."""
_SHUTDOWN_TIMEOUT_SECONDS: Final = 30.0
"""Seconds to wait for the others to learn that the crawl is complete."""


class PeerWorkers:
    """All other workers.

    Args:
        number: this worker's number.
        frontier: the replicated state, which records lost workers.

    Attributes:
        finished: set when this worker has nothing left to do.
        on_disconnected: called with a disconnected worker and the reports that it backed up with this one.
        on_lost: called with a worker that stays unreachable.
    """

    def __init__(self, number: int, frontier: Frontier) -> None:
        self._frontier = frontier
        workers = len(frontier.members)
        # backup workers, preferred first
        self._next = [(number + step) % workers + 1 for step in range(workers - 1)]
        self._peers: dict[int, Peer] = {}
        self._watches: dict[int, asyncio.Task[None]] = {}
        self._met_all = asyncio.Event()
        self._entrusted: defaultdict[int, list[tuple[int, bytes]]] = defaultdict(list)
        self._disconnected: set[int] = set()
        self.finished = asyncio.Event()
        self.on_disconnected: Callable[[int, list[bytes]], None] = lambda *_: None
        self.on_lost: Callable[[int], None] = lambda _: None

    # --- membership ---
    def meet(self, number: int, peer: Peer) -> None:
        """Record the capability through which another worker is reached."""
        self._peers[number] = peer
        self._watches[number] = asyncio.create_task(self._watch(number, peer))
        if len(self._peers) == len(self._next):
            self._met_all.set()

    async def wait_for_all(self) -> None:
        """Wait until all workers have been introduced."""
        try:
            async with asyncio.timeout(_INTRODUCTION_TIMEOUT_SECONDS):
                await (self._met_all.wait() if self._next else asyncio.sleep(0))
        except TimeoutError:
            raise BrokenError("the other workers were not introduced to this one") from None

    async def announce_completion(self) -> None:
        """Notify the others that the crawl is complete, and wait until they know."""
        self.finished.set()
        members = self._frontier.members
        if living := [watch for number, watch in self._watches.items() if members[number].lost_at is None]:
            await asyncio.wait(living, timeout=_SHUTDOWN_TIMEOUT_SECONDS)

    async def _watch(self, number: int, peer: Peer) -> None:
        """Wait until another worker has finished, and report each time that it is lost."""
        while not self.finished.is_set():
            with contextlib.suppress(WetwareError):
                await peer.finished()
                return
            self._disconnected.add(number)
            backups = [report for _, report in self._entrusted.pop(number, ())]
            self.on_disconnected(number, backups)
            if not await _is_responsive(peer, _GRACE_SECONDS):
                if not backups:
                    # If the lost worker was the Raft leader, its backups wait for an election. Their holder
                    # goes first, because it reports the loss only after them.
                    await asyncio.sleep(_GRACE_SECONDS)
                # A committed backup counts as a sign of life, so its holder reports the loss in any case.
                if backups or self._frontier.members[number].lost_at is None:
                    self.on_lost(number)
                await _is_responsive(peer)
            self._disconnected.discard(number)

    # --- services between workers ---
    async def raft(self, number: int) -> Raft | None:
        """Return a worker's Raft member, or None if it is unknown."""
        peer = self._peers.get(number)
        if peer is None:
            return None
        raft = (await peer.raft()).raft
        await raft.id()  # fails if the member has ended, so that it is not returned
        return raft

    async def entrust(self, begun: int, report: bytes) -> None:
        """Back up a report with another worker, on behalf of `Crawling`."""
        while True:
            for number in self._next:
                if self._frontier.members[number].lost_at is None:
                    with contextlib.suppress(WetwareError):
                        await self._peers[number].keep(begun=begun, report=report)
                        return
            await asyncio.sleep(_RETRY_SECONDS)

    def keep(self, number: int, begun: int, report: bytes) -> None:
        """Store a backup for a worker that has started `begun` reports, all but the last committed."""
        if number in self._disconnected:
            # The worker is back, but may die before `_watch` notices and could commit this backup.
            self.on_disconnected(number, [report])
            return
        needed = [(when, one) for when, one in self._entrusted[number] if when > begun - 2]
        self._entrusted[number] = [*needed, (begun, report)]


async def _is_responsive(peer: Peer, seconds: float | None = None) -> bool:
    """Wait for a worker to respond. Return False on timeout."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            while True:
                with contextlib.suppress(WetwareError):
                    await peer.raft()
                    return True
                await asyncio.sleep(_RETRY_SECONDS)
    return False
