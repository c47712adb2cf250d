"""Charges a process for what the node's event loop holds for it: calls, replies and network buffers.

Invariants:

1. Buffers beyond `FREE_BYTES` count towards the node's memory and every `total_memory` budget of the process.
2. They may reach the process's `memory` limit, or `MIN_LIMIT_BYTES` if that is more, or `MAX_BACKLOG_BYTES`
   with the replies of other programs (`borrow`). They are counted apart from the guest's own memory, which
   belongs to another thread or to an isolated worker.
3. They are measured after they have grown, so a process that exceeds a limit is ended. What others send to
   it asks for room first (`room_for_messages`).
4. A measurement follows every `MEASURE_AFTER_BYTES` of traffic, and is repeated while anything is charged
   or changing. So a small call costs one addition, and an idle process has no timer.

Tested in `tests/host/test_buffer_charge.py`.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final

from wetware.errors import LimitError
from wetware.process.reasons import Limit
from wetware.process.stimuli import Kill

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.host.process import Process

__all__ = ["BufferCharge"]

FREE_BYTES: Final = 1 << 20
MIN_LIMIT_BYTES: Final = 64 << 20
MAX_BACKLOG_BYTES: Final = 512 << 20
RESERVED_BYTES: Final = 24 << 20
"""What a backlog of messages for a process leaves free, so that its own next calls do not end it."""
_BACKLOG_BYTES: Final = 16 << 20
"""Below this size of the buffers, replies do not wait: a tight budget alone must not slow a process down."""
MAX_ROOM_WAIT_SECONDS = 10.0
"""How long a host function's reply waits for room. It keeps a slot, which other callers may need."""
MEASURE_AFTER_BYTES: Final = 16 << 10
MEASURE_INTERVAL_SECONDS: Final = 0.1


class BufferCharge:
    """The charge for one process's buffers. Use it only on the event loop.

    Attributes:
        charged: the bytes that are currently charged.
    """

    __slots__ = ("_borrowed", "_held", "_is_stalled", "_process", "_sources", "_timer", "_traffic", "charged")

    def __init__(self, process: Process) -> None:
        self._process: Process | None = process
        self._sources: list[Callable[[], int]] = []
        self._timer: asyncio.TimerHandle | None = None
        self._traffic = 0
        self._is_stalled = False
        self._borrowed = 0
        self._held = self.charged = 0

    def add_source(self, held_bytes: Callable[[], int]) -> Callable[[int], None]:
        """Include `held_bytes()` in the charge. Return the function to which the source reports traffic."""
        if self._process is not None:
            self._sources.append(held_bytes)
        return self._count_traffic

    def _count_traffic(self, size: int) -> None:
        self._traffic += size
        if self._traffic >= MEASURE_AFTER_BYTES:
            self._measure()

    @property
    def spare_bytes(self) -> int:
        """By how much the buffers could grow, without exceeding a limit or borrowing from the node."""
        if (process := self._process) is None:
            return 0
        budgets = [each.memory - each.held for each in process.fiber.budgets if each.memory is not None]
        own = max(process.fiber.limits.memory, MIN_LIMIT_BYTES) - self._held
        return min(own, process.executor.memory.free, *budgets)

    def room_for_messages(self) -> int:
        """Return by how much the calls and replies that wait for the process may grow."""
        return self.spare_bytes - RESERVED_BYTES

    def borrow(self, size: int) -> bool:
        """Exceed the process's own limit for another program's reply, if the budgets and the node allow."""
        if (process := self._process) is None:
            return False
        needed = self._held + size + RESERVED_BYTES
        borrowed = needed - max(process.fiber.limits.memory, MIN_LIMIT_BYTES)
        budgets = [each.memory - each.held for each in process.fiber.budgets if each.memory is not None]
        # At most as much as stays free, or the next process to grow would be ended.
        free = min([process.executor.memory.free - max(borrowed, 0), *budgets])
        if needed > MAX_BACKLOG_BYTES or size + RESERVED_BYTES > free:
            return False
        self._borrowed = max(self._borrowed, borrowed)
        return True

    async def wait_for_room(self, size: int) -> None:
        """Wait for a bounded time until the process has read enough for a reply of about `size` bytes."""
        loop = asyncio.get_running_loop()
        deadline = loop.time() + MAX_ROOM_WAIT_SECONDS
        # Twice the size, because the encoded reply is larger.
        while (
            self._process is not None and self._held > _BACKLOG_BYTES and self.room_for_messages() < 2 * size
        ):
            if self._is_stalled or loop.time() >= deadline:
                self._is_stalled = True  # or each further reply would wait as long
                return
            await asyncio.sleep(MEASURE_INTERVAL_SECONDS)
        self._is_stalled = False

    def fits(self) -> bool:
        """Charge for buffers that are still empty. If a limit refuses that, the caller must drop them."""
        return self._update() is None

    def _measure(self) -> None:
        if (over := self._update()) is not None:
            # Later, because the caller may be in the middle of a message, or of the guest's time slice.
            asyncio.get_running_loop().call_soon(self._kill, over)

    def _update(self) -> Limit | None:
        """Charge for what the sources hold. If a limit refuses that, return the limit instead."""
        self._traffic = 0
        process = self._process
        if process is None:
            return None
        held = sum(source() for source in self._sources)
        is_changing, self._held = held != self._held, held  # queued calls can start without further traffic
        allowed = max(process.fiber.limits.memory, MIN_LIMIT_BYTES)
        self._borrowed = min(self._borrowed, max(held + RESERVED_BYTES - allowed, 0))
        allowed += self._borrowed
        free = FREE_BYTES if process.root is None else 0  # once per sandbox
        over = Limit("memory", held, allowed) if held > allowed else self._charge(process, held - free)
        if over is None and (self.charged or is_changing) and self._timer is None:
            self._timer = asyncio.get_running_loop().call_later(MEASURE_INTERVAL_SECONDS, self._on_timer)
        return over

    def _on_timer(self) -> None:
        self._timer = None
        self._measure()

    def _charge(self, process: Process, total: int) -> Limit | None:
        """Change the charge to `total`. If a limit refuses that, return the limit instead."""
        memory, more = process.executor.memory, max(total, 0) - self.charged
        if not more:
            return None
        try:
            if more > 0:
                memory.acquire(more, process.fiber)
        except LimitError as error:
            return Limit(error.limit, error.used, error.allowed)
        try:
            memory.reserve(process.fiber.budgets, more)
        except LimitError as error:
            memory.release(more)
            return Limit(error.limit, error.used, error.allowed)
        memory.release(max(-more, 0))
        self.charged += more
        return None

    def _kill(self, limit: Limit) -> None:
        if self._process is not None:
            self._process.executor.apply(Kill(self._process.entry, limit))

    def close(self) -> None:
        """Release the charge, because the process has ended."""
        process, self._process = self._process, None
        self._sources.clear()
        if self._timer is not None:
            self._timer.cancel()
        if process is not None and self.charged:
            self._charge(process, 0)
