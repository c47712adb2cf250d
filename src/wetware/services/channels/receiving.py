"""Receives from a channel in another process, acknowledging values by sequence number.

Invariants:

1. `next` accepts a value once it is decoded. The acknowledgements of one event loop iteration are sent
   together, or with the next request for a value.
2. If a receive is cancelled, its value is put back, even if it was already in flight.

Tested in `tests/services/test_channels.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Any

from wetware.capnp.client import Client, hook_of
from wetware.capnp.rpc.runner import Runner
from wetware.schema.channel_capnp import Receivable

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable

    from wetware.capnp.runtime import AnyPointerReader
    from wetware.schema.channel_capnp import Receiving

__all__ = ["Receiver"]


class Receiver:
    """Receives from one channel.

    Args:
        capability: the `Receiving` that the channel has given to this receiver.
    """

    __slots__ = ("_accepted", "_capability", "_number", "_turns")

    def __init__(self, capability: Receiving) -> None:
        self._capability = capability
        self._turns = Runner.current().turns
        self._number = 0
        self._accepted: list[int] = []

    @classmethod
    async def attach(cls, channel: Client) -> Receiver:
        """Create a receiver for a channel. Raises `UnimplementedError` if its host does not support that."""
        return cls((await Receivable(hook_of(channel)).receiving()).receiving)

    async def next(self, read: Callable[[AnyPointerReader], Any]) -> tuple[Any] | None:
        """Return the next value, decoded by `read`, or None if the channel has no more values.

        The value is wrapped in a 1-tuple, because it may itself be None.
        """
        self._number = number = self._number + 1
        accepted, self._accepted = self._accepted, []
        try:
            answer = await self._capability.next(number=number, accepted=accepted)
            if not answer.open:
                return None
            value = read(answer.value)
        except asyncio.CancelledError, Exception:
            self._capability.settle(accepted=accepted, rejected=[number])
            raise
        # Defer the acknowledgement, so that it can ride on the next request of the task that gets this value.
        if not self._accepted:
            self._turns.call_soon(self._send_acknowledgements)
        self._accepted.append(number)
        return (value,)

    @contextlib.asynccontextmanager
    async def provisionally(self) -> AsyncIterator[AnyPointerReader | None]:
        """Yield the next value, or None at the end. Accept it after the block, unless that raises."""
        self._number = number = self._number + 1
        try:
            answer = await self._capability.next(number=number)
            yield answer.value if answer.open else None
        except BaseException:
            self._capability.settle(rejected=[number])
            raise
        await self._capability.settle(accepted=[number])

    def _send_acknowledgements(self) -> None:
        accepted, self._accepted = self._accepted, []
        if accepted:
            self._capability.settle(accepted=accepted)
