"""Measures the decoded arguments of suspended calls, and charges them to the calls' senders.

Decoding can multiply the size of a call by 40, so the charge for its message is not enough.

Tested in `tests/host/test_decoded_arguments.py`.
"""

from __future__ import annotations

import asyncio
import sys
from contextlib import asynccontextmanager, contextmanager
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterator

    from wetware.base.steps import Place, Steps
    from wetware.capnp.wire.message_reader import Sender

__all__ = ["DecodedArguments", "measuring"]

_MAX_SHARED_INTEGER: Final = 256
_CONTAINER_TYPES: Final = (list, tuple)


class DecodedArguments:
    """The decoded arguments that one host object or leash holds.

    Attributes:
        size: their memory in bytes.
        waiting: the places of the calls that have their `turn`, or wait for it.
    """

    __slots__ = ("_queue", "_released", "size", "waiting")

    def __init__(self) -> None:
        self.size = 0
        self.waiting: set[Place] = set()
        self._queue = asyncio.Lock()  # keeps the calls in order
        self._released = asyncio.Event()

    @property
    def is_holding(self) -> bool:
        """Whether any arguments are held, or are being read."""
        return bool(self.size or self.waiting)

    @asynccontextmanager
    async def turn(self, max_size: int, place: Place) -> AsyncIterator[None]:
        """Wait for the sender's earlier calls, the object's, and until at most `max_size` bytes are held."""
        await place.wait()
        self.waiting.add(place)
        try:
            if self.size > max_size:
                place.close()  # the running calls may be waiting for the sender's next call to another object
            async with self._queue:
                while self.size > max_size:
                    for each in self.waiting:
                        each.close()
                    self._released.clear()
                    await self._released.wait()
                yield
        finally:
            self.waiting.remove(place)

    @contextmanager
    def holding(self, size: int, sender: Sender | None) -> Iterator[None]:
        """Count `size` bytes during a block."""
        self.size += size
        if sender is not None:
            sender.charge(size)
        try:
            yield
        finally:
            self.size -= size
            if sender is not None:
                sender.charge(-size)
            self._released.set()


def measuring(decoded: object) -> Steps[int]:
    """Estimate the bytes of a tree of lists, tuples and dictionaries."""
    size, count, pending = 0, 0, [decoded]
    while pending:
        if not (count := (count + 1) % 256):
            yield 32  # measuring a value is much cheaper than converting it
        value = pending.pop()
        if value is None or (isinstance(value, int) and 0 <= value <= _MAX_SHARED_INTEGER):
            continue  # the interpreter has only one of each
        size += sys.getsizeof(value)
        if isinstance(value, _CONTAINER_TYPES):
            pending += value
        elif isinstance(value, dict) and value:
            pending += value
            pending += value.values()
    return size
