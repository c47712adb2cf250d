"""Tests whether the store's future voters can dial each other, and remembers those that cannot.

An open connection proves nothing: it may be relayed, or only one of its ends may be able to open it again.

Tests: `tests/kv/test_voter_choice.py`.
"""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from wetware.kv.store_neighbours import StoreNeighbours

__all__ = ["VoterPaths"]

RETEST_INTERVAL_SECONDS: Final = 2.0
MAX_RETESTED_PATHS: Final = 8
"""The number of broken paths that are tested again in each interval, and that are reported."""

log: Final = logging.getLogger("wetware.store")


class VoterPaths:
    """The leader's knowledge of the paths between voters and candidates.

    Attributes:
        broken: the (caller, callee) pairs that have failed, least recently tested first. The value is a
            warning, which is empty after the first failure because a node may just be restarting.
    """

    def __init__(self, neighbours: StoreNeighbours) -> None:
        self._neighbours = neighbours
        self.broken: dict[tuple[str, str], str] = {}

    async def test_candidate(self, candidate: str, others: Collection[str]) -> bool:
        """Test the paths between a candidate and the `others`. Return False if that finds a new fault."""
        me, votes = self._neighbours.me, self._neighbours.votes()
        paths = {(me, candidate), *((me, other) for other in others)}
        paths |= {path for other in others for path in ((candidate, other), (other, candidate))}
        new = [(a, b) for a, b in sorted(paths - self.broken.keys()) if a != b and votes.get(b) != "yes"]
        failed = [path for path, problem in (await self._test(new)).items() if problem]
        self.broken |= dict.fromkeys(failed, "")
        return not failed

    async def dialled_by_all(self, callees: Collection[str], voters: Collection[str]) -> set[str]:
        """Return those of `callees` that every other voter can dial. A lone voter is not among them."""
        problems = await self._test([(a, b) for a in sorted(voters) for b in sorted(callees) if a != b])
        return {b for _, b in problems} - {b for (_, b), problem in problems.items() if problem}

    async def _test(self, paths: Sequence[tuple[str, str]]) -> dict[tuple[str, str], str]:
        problems = await asyncio.gather(*(self._neighbours.dial_problem(*path) for path in paths))
        return dict(zip(paths, problems, strict=True))

    def retain(self, peers: Collection[str]) -> None:
        """Forget all faults but those between `peers` that still matter."""
        votes = self._neighbours.votes() if self.broken else {}
        # A callee with --vote need not be dialled, and neither does a leader that is to give up its vote.
        self.broken = {
            (a, b): warning
            for (a, b), warning in self.broken.items()
            if a in peers and b in peers and b not in votes
        }

    async def retest_periodically(self) -> None:
        """Forget the paths that work again, and warn once about each of the others."""
        while True:
            await asyncio.sleep(RETEST_INTERVAL_SECONDS)
            for path, problem in (await self._test([*self.broken][:MAX_RETESTED_PATHS])).items():
                if (previous := self.broken.pop(path, None)) is not None and problem:
                    caller, callee = (self._neighbours.name(peer) or peer for peer in path)
                    self.broken[path] = (
                        f"the store needs another replica, but {caller} cannot dial {callee} over TCP "
                        f"({problem}): check the firewall and --advertise, or use --vote or --no-vote"
                    )
                    if not previous:
                        log.warning("%s", self.broken[path])

    def warnings(self) -> list[str]:
        """Return the warnings about paths that have failed repeatedly."""
        return sorted(filter(None, self.broken.values()))[:MAX_RETESTED_PATHS]
