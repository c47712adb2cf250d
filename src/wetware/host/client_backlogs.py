"""Charges the node for the replies that its clients leave unread, because a paused client stays connected.

The first `send_bytes` of each connection are not charged. Tests: `tests/host/test_client_backlogs.py`.
"""

from __future__ import annotations

import asyncio
import sys
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.wasm.memory.node_memory import SharedCharge

if TYPE_CHECKING:
    from wetware.capnp.rpc.core.connection import Connection
    from wetware.wasm.memory.node_memory import NodeMemory

__all__ = ["ClientBacklogs"]

MEASURE_INTERVAL_SECONDS: Final = 0.25


def _excess_bytes(connection: Connection) -> int:
    return 0 if connection.error is not None else connection.wire.queued_bytes - connection.limits.send_bytes


class ClientBacklogs:
    """Bounds the unsent bytes of all clients' connections together, by the node's free memory.

    One account gets half of that, or it could make the others lose their replies.
    """

    def __init__(self, memory: NodeMemory) -> None:
        self._charge = SharedCharge(memory)
        self._behind: dict[Connection, str] = {}  # with their accounts
        self._timer: asyncio.TimerHandle | None = None

    def include(self, connection: Connection, account: str) -> None:
        """Apply the bound to a connection of an account."""
        connection.spare_bytes = partial(self._spare_bytes, connection, account)

    def _spare_bytes(self, connection: Connection, account: str) -> int:
        if _excess_bytes(connection) <= 0:
            return sys.maxsize
        self._behind[connection] = account
        total = self._measure()
        own = sum(_excess_bytes(each) for each, owner in self._behind.items() if owner == account)
        return min(self._charge.limit - total, self._charge.limit // 2 - own)

    def _measure(self) -> int:
        """Charge for the current backlogs, and return their size. Repeated until they are gone."""
        self._behind = {each: owner for each, owner in self._behind.items() if _excess_bytes(each) > 0}
        total = sum(map(_excess_bytes, self._behind))
        self._charge.resize(total)
        if self._behind and self._timer is None:
            self._timer = asyncio.get_running_loop().call_later(MEASURE_INTERVAL_SECONDS, self._on_timer)
        return total

    def _on_timer(self) -> None:
        self._timer = None
        self._measure()
