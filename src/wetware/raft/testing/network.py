"""A simulated network that loses, duplicates, delays and reorders messages, with one-way partitions.

It stores no messages. It only decides when each copy arrives, and whether a link is open at that time.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import random
    from collections.abc import Iterable

__all__ = ["Network"]


class Network:
    """The links between nodes.

    Args:
        rng: the source of randomness.
        loss: the fraction of messages that never arrive.
        duplication: the fraction that arrive twice.
        delay: the minimum and maximum latency. A wide range reorders messages.

    Attributes:
        cut: the blocked links, as (from, to).
    """

    def __init__(
        self,
        rng: random.Random,
        *,
        loss: float = 0.0,
        duplication: float = 0.0,
        delay: tuple[int, int] = (1, 30),
    ) -> None:
        self._rng = rng
        self.loss = loss
        self.duplication = duplication
        self.delay = delay
        self.cut: set[tuple[int, int]] = set()

    def delays(self) -> list[int]:
        """Return the latency of each copy of a message; empty if it is lost."""
        rng = self._rng
        low, high = self.delay
        if rng.random() < self.loss:
            return []
        found = [low + int(rng.random() * (high - low))]
        if rng.random() < self.duplication:
            found.append(low + int(rng.random() * 4 * (high - low)))
        return found

    def delivers_messages(self, sender: int, receiver: int) -> bool:
        """Whether messages from one node to the other arrive."""
        return (sender, receiver) not in self.cut

    def partition(self, one: Iterable[int], other: Iterable[int], *, both_ways: bool = True) -> None:
        """Cut the links from one group to the other."""
        other = list(other)
        for left in one:
            for right in other:
                self.cut.add((left, right))
                if both_ways:
                    self.cut.add((right, left))

    def heal(self) -> None:
        """Restore all links, and stop losing and duplicating messages."""
        self.cut.clear()
        self.loss = self.duplication = 0.0
