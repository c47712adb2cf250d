"""Measures the decoded arguments of suspended calls, and charges them to the calls' senders.

Decoding can multiply the size of a call by 40, so the charge for its message is not enough.

Tested in `tests/host/test_decoded_arguments.py`.
"""

from __future__ import annotations

import asyncio
import sys
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.capnp.wire.message_reader import Sender

__all__ = ["DecodedArguments"]

_MAX_MEASURED_BYTES: Final = 256 << 20
"""More than 4 MiB of arguments can decode to. It ends the measurement if a function has made them cyclic."""
_MAX_SHARED_INTEGER: Final = 256
_CONTAINER_TYPES: Final = (list, tuple)


class DecodedArguments:
    """The decoded arguments that one host object or leash holds.

    Attributes:
        size: their memory in bytes.
    """

    __slots__ = ("_queue", "_released", "size")

    def __init__(self) -> None:
        self.size = 0
        self._queue = asyncio.Lock()  # keeps the calls in order
        self._released = asyncio.Event()

    async def wait_until_at_most(self, size: int, *, own_turn: bool) -> None:
        """Wait until no more than `size` bytes are held, and optionally for a new iteration of the loop."""
        async with self._queue:
            if own_turn:
                await asyncio.sleep(0)
            while self.size > size:
                self._released.clear()
                await self._released.wait()

    @contextmanager
    def holding(self, arguments: object, sender: Sender | None, encoded_bytes: int = 0) -> Iterator[None]:
        """Count `arguments` during a block, except for `encoded_bytes`, which their message pays for."""
        size = max(0, _memory_of(arguments) - encoded_bytes)
        del arguments  # the caller may keep only a converted copy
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


def _memory_of(decoded: object) -> int:
    """Estimate the bytes of a tree of lists, tuples and dictionaries."""
    size, pending = 0, [decoded]
    while pending and size < _MAX_MEASURED_BYTES:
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
