"""Saves results in the key-value store, so that a new supervisor continues where the last one stopped."""

import asyncio
from typing import Any

from collatz_capnp import Results

BATCH_SIZE = 50


class Progress(Results.Server):
    def __init__(self, store: Any) -> None:
        self._store = store
        self._reported: asyncio.Queue[tuple[int, int]] = asyncio.Queue()

    async def record(self, *, number: int, steps: int, context: object) -> None:
        """Accept a worker's result. If we die before it is saved, our successor finds it missing."""
        self._reported.put_nowait((number, steps))

    async def missing(self, numbers: range) -> list[int]:
        """Return the numbers that have no saved result."""
        saved, after = set(), ""
        while page := await self._store.items("", after):
            saved.update(item["key"] for item in page)
            after = page[-1]["key"]
        return [number for number in numbers if str(number) not in saved]

    async def save(self, numbers: list[int]) -> None:
        """Save the reported results in batches, until each of the numbers has one."""
        waiting, batch = set(numbers), {}
        while waiting:
            number, steps = await self._reported.get()
            waiting.discard(number)
            batch[str(number)] = str(steps)
            if len(batch) == BATCH_SIZE or not waiting:
                await self._store.commit(put=batch)
                batch = {}
