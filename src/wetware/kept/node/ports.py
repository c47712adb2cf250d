"""Connects to the ports of kept sandboxes, on any node.

Invariants:

1. A connection neither wakes nor restarts a sandbox, and renews neither its timeout nor its idle time.
2. It does not take the sandbox's lock, for which its owner's requests would then wait.

Tests: `tests/gateway/test_sandbox_pages.py`.
"""

from __future__ import annotations

import asyncio
import errno
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError
from wetware.kept.node.ledger import Address
from wetware.kept.records import NoSandboxError
from wetware.sandbox.core.losses import Receipt
from wetware.sandbox.ports import write_part
from wetware.schema.sandbox_capnp import Ports_Server
from wetware.schema.tcp_capnp import Connection_Server

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.kept.node.access import Access
    from wetware.kept.node.awake import AwakeSandbox
    from wetware.schema.sandbox_capnp import Ports, Ports_ConnectResults_Fields
    from wetware.schema.tcp_capnp import ByteSource_PullResults_Fields, Connection

__all__ = ["VisitorPorts", "connect_to_port"]

_REACH_SECONDS: Final = 10.0


async def connect_to_port(
    access: Access, address: Address, port: int, request: memoryview, *, is_visitor: bool
) -> Ports_ConnectResults_Fields:
    """See `Ports.connect`. Raises `NoSandboxError`."""
    keeper = access.keeper()
    entry = await keeper.ledger.get(address)
    box = keeper.awake.get(address)
    if box is not None and box.place.guard.claim.token != entry.token:  # its claim has ended
        box = None
    ports: Ports | None = None
    if entry.record.paused:
        return {"errno": errno.EHOSTDOWN}
    if box is not None:
        ports = box.owner.running.ports if box.owner.is_running else None
    elif entry.holder not in ("", keeper.ledger.me) and not entry.record.name:
        try:
            ports = await asyncio.wait_for(keeper.reach(entry.holder, address, Receipt()), _REACH_SECONDS)
        except TimeoutError:
            raise BrokenError(f"cannot reach the node that runs sandbox {address.id}: try again") from None
    if ports is None:  # no listener outlives a process
        return {"errno": errno.ECONNREFUSED}
    reply = await ports.connect(port=port, request=request, is_visitor=is_visitor)
    access.check()  # the account may have been revoked meanwhile
    if reply.errno:
        return {"errno": reply.errno}
    return {"connection": _RelayedConnection(reply.connection, access.check, box), "reply": reply.reply}


class VisitorPorts(Ports_Server):
    """The ports of the sandbox `access.only`, without its files, its commands or its record."""

    def __init__(self, access: Access) -> None:
        self._access = access

    async def connect(
        self, *, port: int, request: memoryview, is_visitor: bool, context: object
    ) -> Ports_ConnectResults_Fields:
        access = self._access
        if not access.reaches(access.only):
            raise NoSandboxError.of(access.only)
        return await connect_to_port(
            access, Address(access.account, access.only), port, request, is_visitor=True
        )


class _RelayedConnection(Connection_Server):
    """A connection that ends with its holder's access. `box` is its sandbox, if that is awake here."""

    SERIAL_STREAMS = False  # or a blocked write holds back `pull`, and an echo deadlocks

    def __init__(self, inner: Connection, check: Callable[[], None], box: AwakeSandbox | None) -> None:
        self._inner = inner
        self._check = check
        self._box = box

    async def pull(self, *, limit: int, context: object) -> ByteSource_PullResults_Fields:
        reply = await self._inner.pull(limit=limit)
        self._check()
        if not reply.content and self._box is not None and self._box.is_interrupted:
            raise BrokenError("the sandbox was paused or saved, which has ended its servers")
        return {"content": reply.content}

    async def write(self, *, content: memoryview, context: object) -> None:
        self._check()
        await write_part(self._inner, content)

    async def end(self, *, context: object) -> None:
        self._check()
        await self._inner.end()
