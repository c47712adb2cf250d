"""The node's side of `keep=` on a remote node: a lease on a name, and fenced saves under it."""

from __future__ import annotations

import asyncio
import contextlib
import time
from dataclasses import replace
from typing import TYPE_CHECKING

from wetware.capnp.client import release
from wetware.capnp.rpc.vat import local
from wetware.errors import LocalError, RemoteError
from wetware.kept.node.access import NAMED_MARK
from wetware.kept.node.ledger import Address, Claim, Entry, Record
from wetware.kept.records import new_id, timeout_from_wire
from wetware.kv.client import HeldLease
from wetware.schema import kept_capnp as wire
from wetware.work.node.node_lease import LEASE_SECONDS

if TYPE_CHECKING:
    from wetware.kept.node.access import Access
    from wetware.schema.core_capnp import State

__all__ = ["hold_session"]


async def hold_session(access: Access, name: str) -> wire.Sandboxes_HoldResults_Fields:
    """Serve `Sandboxes.hold`. Raises `LocalError` if the name is in use."""
    keeper, account = access.keeper(manage=True), access.account
    if access.get_leases is None:
        raise RemoteError("a token cannot use named sessions: create a sandbox from a template")
    if keeper.launcher.is_leashed(account):  # or only its first save would fail, and lose the work
        raise RemoteError("`keep` is not supported with a leash on 'exec': use `node.sandboxes`")
    if not name:
        raise LocalError("`keep` is empty: give the session a name")
    address = Address(account, NAMED_MARK + new_id(account, "keep", name)[1:])
    found = await keeper.ledger.find_or_clear(address) or Entry(
        address, Record(name=name, created=time.time())
    )
    granted = await access.get_leases().capability.lease(seconds=LEASE_SECONDS)
    lease, entry = HeldLease(granted.lease, granted.number), None
    try:
        if not found.holder:
            async with contextlib.nullcontext() if found.version else keeper.room_for(address, found.record):
                entry = await keeper.ledger.claim(found, lease)
    finally:
        if entry is None:
            release(lease.capability)
    if entry is None:
        raise LocalError(
            f"the session {name!r} is in use by another interpreter: close that one, or, if its node was "
            "lost, try again in a few seconds"
        )
    session = _HeldSession(access, Claim(address, entry.token), lease)
    return {"session": session, "cid": entry.cid, "notice": entry.record.notice}


class _HeldSession(wire.HeldSession_Server):
    def __init__(self, access: Access, claim: Claim, lease: HeldLease) -> None:
        self._access, self._claim, self._lease = access, claim, lease
        self._saving = asyncio.Lock()

    def released(self) -> None:
        release(self._lease.capability)

    async def save(
        self, *, state: State, timeout: float, context: object
    ) -> wire.HeldSession_SaveResults_Fields:
        ledger, seconds = self._access.keeper().ledger, timeout_from_wire(timeout)
        if (wait_for_snapshot := getattr(local(state), "wait_for_snapshot", None)) is None:
            raise LocalError("cannot keep the session: its `State` must come from this node, without a leash")
        async with self._saving:
            snapshot = await wait_for_snapshot()
            return {"cid": await ledger.save(self._claim, snapshot, lambda each: each.with_timeout(seconds))}

    async def end(self, *, context: object) -> None:
        ledger = self._access.keeper().ledger
        async with self._saving:
            if (entry := await ledger.check(self._claim)).cid:
                await ledger.update_claimed(
                    self._claim, lambda record: replace(record, running=False, notice=""), release=True
                )
            else:
                await ledger.delete(entry)
