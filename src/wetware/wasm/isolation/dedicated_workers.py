"""Further fork servers, each for one often used Python interpreter that is not the standard one.

Loading the native modules of pandas takes a worker longer than all the rest of a short run.

Invariants:

1. A server loads one interpreter in its life, and its workers run only guests of that interpreter. So a
   worker inherits nothing that its own task would not have brought.
2. Its workers are single-use. Reused ones load an interpreter only once anyway.
3. There are at most `MAX_SERVERS`. One that has had no guest for `PERIOD_SECONDS` is stopped.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from typing import TYPE_CHECKING, Final, Protocol

from wetware.wasm.isolation.messages import MAX_DESCRIPTORS

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.isolation.code import WorkerCode
    from wetware.wasm.isolation.guest import IsolatedGuest

__all__ = ["DedicatedWorkers"]

MAX_SERVERS: Final = 2
MIN_GUESTS: Final = 8
"""The number of guests in one period from which a server saves more time than its start takes."""
PERIOD_SECONDS: Final = 60.0


class _Pool(Protocol):
    """See `Workers`."""

    has_forked: bool

    @property
    def has_guests(self) -> bool: ...
    def guests(self) -> list[IsolatedGuest]: ...
    def start(self, guest: IsolatedGuest) -> None: ...
    async def close(self) -> None: ...


class DedicatedWorkers:
    """The further pools of one executor. `create` starts one for the interpreter of a program."""

    def __init__(self, create: Callable[[WorkerCode], _Pool]) -> None:
        self._create = create
        self._pools: dict[bytes, _Pool] = {}
        self._guests = Counter[bytes]()  # in this period, by the CID of their interpreter
        self._timer: asyncio.TimerHandle | None = None
        self._closing: set[asyncio.Task[None]] = set()

    def start(self, guest: IsolatedGuest, code: WorkerCode) -> bool:
        """Run a guest in a pool for its interpreter. Return False if there is none that is ready."""
        if (
            code.interpreter is None
            or code.standard_interpreter is not None
            or guest.reuse_key is not None
            or len(code.files) >= MAX_DESCRIPTORS  # they go to the server in one message
        ):
            return False
        cid = code.interpreter.cid
        self._guests[cid] += 1
        self._timer = self._timer or asyncio.get_running_loop().call_later(PERIOD_SECONDS, self._end_period)
        if cid not in self._pools and self._guests[cid] >= MIN_GUESTS and len(self._pools) < MAX_SERVERS:
            self._pools[cid] = self._create(code)
        if (pool := self._pools.get(cid)) is None or not pool.has_forked:
            return False
        pool.start(guest)
        return True

    def guests(self) -> list[IsolatedGuest]:
        return [guest for pool in self._pools.values() for guest in pool.guests()]

    def _end_period(self) -> None:
        for cid, pool in list(self._pools.items()):
            if not self._guests[cid] and not pool.has_guests:
                self._closing.add(task := asyncio.create_task(self._pools.pop(cid).close()))
                task.add_done_callback(self._closing.discard)
        self._guests.clear()
        loop = asyncio.get_running_loop()
        self._timer = loop.call_later(PERIOD_SECONDS, self._end_period) if self._pools else None

    async def close(self) -> None:
        """Stop the servers. Every guest must already have ended."""
        if self._timer is not None:
            self._timer.cancel()
        pools, self._pools = self._pools, {}
        await asyncio.gather(*self._closing, *(pool.close() for pool in pools.values()))
