"""The node's access to the stack of one isolated Python guest: on demand, and before a limit on time."""

from __future__ import annotations

import asyncio
import contextlib
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError
from wetware.process.call_stacks import ProcessStack
from wetware.wasm.isolation.messages import U32, MessageError
from wetware.wasm.isolation.stack_requests import decode_stack

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.isolation.stack_requests import StackClient

__all__ = ["GuestStack"]

REPLY_TIMEOUT_SECONDS: Final = 10.0
MIN_REQUEST_INTERVAL_SECONDS: Final = 0.1
"""The guest waits for the GIL during a walk, so readers must not be able to keep the worker busy."""
MAX_WALK_NANOSECONDS: Final = 50_000_000
"""The most CPU time that a worker's report can move from its guest to a reader."""
LAST_SAMPLE_SECONDS: Final = 0.01
"""With less time left than this, a further sample would hardly arrive before the kill."""
_IDLE_CHECK_SECONDS: Final = 0.05


class GuestStack:
    """Requests the stacks of one run from its worker. `discount` gets the CPU time of each reader's walk."""

    def __init__(self, client: StackClient, discount: Callable[[int], None]) -> None:
        self._client = client
        self._discount = discount
        self._turn = asyncio.Lock()
        self._next_request = 0.0
        self._sample = b""
        self._thresholds: dict[object, float] = {}
        self._last_limits: dict[object, tuple[float, float]] = {}

    async def fetch(
        self, pid: int, charge: Callable[[int], None] | None
    ) -> Callable[[], ProcessStack | None]:
        """Wait for the worker's reply, and return a function that decodes it. Both raise `LocalError`."""
        loop = asyncio.get_running_loop()
        replies: asyncio.Queue[bytes] = asyncio.Queue()
        async with self._turn:
            await asyncio.sleep(self._next_request - loop.time())
            self._next_request = loop.time() + MIN_REQUEST_INTERVAL_SECONDS
            self._client.request(pid, replies.put_nowait)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(REPLY_TIMEOUT_SECONDS):
                    if reply := await replies.get():
                        nanoseconds = min(int.from_bytes(reply[: U32.size], "little"), MAX_WALK_NANOSECONDS)
                        self._discount(nanoseconds)
                        if charge is not None:
                            charge(nanoseconds)
                        return partial(_decode, reply[U32.size :])
        raise LocalError("its worker does not answer; try again, or kill the process")

    def sample_if_due(self, limits: dict[object, tuple[float, float]]) -> float:
        """Request a sample if the time that a limit has left has halved.

        Args:
            limits: The seconds that each limit allows, and those that it has left.

        Returns:
            The seconds before the next sample can be due, which may be infinite.
        """
        is_due, delay = False, inf
        for key, (allowed, left) in limits.items():
            threshold = self._thresholds.get(key, allowed / 2)
            if threshold > 0 and left <= threshold:
                is_due = True
                threshold = self._thresholds[key] = left / 2 if left > LAST_SAMPLE_SECONDS else 0
            if threshold > 0:
                # An idle guest gets no closer to its CPU limit, and must not keep the event loop busy.
                is_idle = self._last_limits.get(key) == (allowed, left)
                least = _IDLE_CHECK_SECONDS if is_idle else LAST_SAMPLE_SECONDS / 2
                delay = min(delay, max(left - threshold, threshold / 2, least))
        self._last_limits = limits
        if is_due:
            self._client.request(0, self._keep_sample)
        return delay

    def _keep_sample(self, reply: bytes) -> None:
        self._sample = reply[U32.size :] or self._sample

    def last_sample(self) -> ProcessStack:
        """Return the last sample, or an empty stack if there is no valid one."""
        with contextlib.suppress(MessageError):
            return decode_stack(self._sample) or ProcessStack()
        return ProcessStack()


def _decode(reply: bytes) -> ProcessStack | None:
    try:
        return decode_stack(reply)
    except MessageError as error:
        raise LocalError(f"its worker violated the protocol: {error}; kill the process") from None
