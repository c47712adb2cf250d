"""The node's side of `keep=` on a remote node: a lease on a name, and fenced saves under it."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.capnp.client import release
from wetware.capnp.rpc.vat import local
from wetware.errors import BrokenError, LocalError, RemoteError, WetwareError
from wetware.host.process_capability import ProcessFacade
from wetware.kept.node.access import NAMED_MARK
from wetware.kept.node.held_checkpoints import Checkpoints
from wetware.kept.node.last_snapshot import last_snapshot
from wetware.kept.node.ledger import Address, Claim, Entry, FencedError, Record
from wetware.kept.records import NoSandboxError, new_id, timeout_from_wire
from wetware.kv.client import HeldLease
from wetware.kv.named_blobs import NOT_REPLICATED
from wetware.sandbox.core.losses import Loss, Losses, LossKind, Receipt
from wetware.sandbox.snapshots.saved import NameInUseError, kept_in
from wetware.schema import kept_capnp as wire
from wetware.work.node.node_lease import LEASE_SECONDS

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.host.process import Process
    from wetware.kept.node.access import Access
    from wetware.kept.node.keeper import Keeper
    from wetware.sandbox.snapshots.saved import SavedSession
    from wetware.schema import process_capnp
    from wetware.schema.core_capnp import State

__all__ = ["hold_session"]

_THAW_WAIT_SECONDS: Final = 5.0
_LAST_SAVE_WAIT_SECONDS: Final = 20.0
_BUCKET_RETRY_SECONDS: Final = 5.0

_log = logging.getLogger("wetware.kept")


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
    if (last_save := access.state.last_saves.get(address.id)) is not None:
        await asyncio.wait([last_save], timeout=_LAST_SAVE_WAIT_SECONDS)
    found = await keeper.ledger.find_or_clear(address) or Entry(
        address, Record(name=name, created=time.time(), volumes={})
    )
    await keeper.lease.take()  # both leases end in the same outage, and only the node's is monitored
    lease, entry = await _lease_of(access), None
    try:
        if not found.holder:
            async with contextlib.nullcontext() if found.version else keeper.room_for(address, found.record):
                entry = await keeper.ledger.claim(found, lease)
    finally:
        if entry is None:
            release(lease.capability)
    if entry is None:
        raise NameInUseError(
            f"the session {name!r} is in use by another interpreter: close that one, or, if its node was "
            "lost or its last save waits for a bucket, try again later"
        )
    session = _HeldSession(access, entry, lease)
    return {"session": session, "cid": entry.cid, "losses": entry.record.losses.encode()}


async def _lease_of(access: Access) -> HeldLease:
    """Return a lease that counts for the account, and ends with its access."""
    assert access.get_leases is not None, "`hold_session` has checked it"
    if access.state.revoked:
        raise FencedError(access.state.revoked)
    granted = await access.get_leases().capability.lease(seconds=LEASE_SECONDS)
    return HeldLease(granted.lease, granted.number)


def _snapshot_of(state: State) -> Callable[[], Awaitable[SavedSession]]:
    wait: Callable[[], Awaitable[SavedSession]] | None = getattr(local(state), "wait_for_snapshot", None)
    if wait is None:
        raise LocalError("cannot keep the session: its `State` must come from this node, without a leash")
    return wait


class _HeldSession(wire.HeldSession_Server):
    def __init__(self, access: Access, entry: Entry, lease: HeldLease) -> None:
        self._access, self._keeper, self._lease = access, access.keeper(), lease
        self._claim = Claim(entry.address, entry.token, self._renew_lease)
        self._saving, self._last_cid = asyncio.Lock(), ""
        self._process: Process | None = None
        self._files: Callable[[], Awaitable[SavedSession]] | None = None
        self._checkpoints: Checkpoints | None = None
        self._postponed: SavedSession | None = None  # a last save that waits for the bucket
        self._timeout = entry.record.timeout
        self._record = entry.record
        self._is_confirmed, self._stopping = False, asyncio.Event()
        self._receipt = Receipt.of(entry.record.losses.pending)  # its client has them from `hold`
        self._guard = self._keeper.new_guard(self._claim, lambda: self._process, self._on_lost)
        self._keeper.guard(self._guard, self._on_stop)

    def released(self) -> None:
        saves, key = self._access.state.last_saves, self._claim.address.id
        if self._process is None or self._stopping.is_set() or self._claim.new_lease is None:
            self._end_lease()
        else:
            self._process.kill()
            saves[key] = asyncio.create_task(self._save_for_lost_client(), name="kept sandboxes")
            saves[key].add_done_callback(lambda _: saves.pop(key, None))

    async def _save_for_lost_client(self) -> None:
        try:
            await self._guard.thawed.wait()  # one outage may have cut off both the client and the store
            await self._retry_postponed()
            async with self._saving:
                if self._files is not None and not self._stopping.is_set():
                    files = await asyncio.wait_for(self._files(), _LAST_SAVE_WAIT_SECONDS)
                    await self._save_and_release(files, Loss(LossKind.CRASH, kept_in(files)))
                    self._files = None
        except (WetwareError, TimeoutError) as error:  # the record stays `running`, which reports the loss
            _log.warning("cannot save session %s of %s: %r", *reversed(self._claim.address), error)
            with contextlib.suppress(WetwareError):
                if not self._stopping.is_set():
                    await self._keeper.ledger.update_claimed(self._claim, lambda each: each, release=True)
        finally:
            self._end_lease()

    async def _retry_postponed(self) -> None:
        while self._postponed is not None and not self._stopping.is_set():
            try:
                async with self._saving:
                    if self._postponed is not None:
                        await self._save_and_release(self._postponed)
            except FencedError:
                raise
            except BrokenError:  # also of the store, which the same outage may have cut off
                with contextlib.suppress(TimeoutError):
                    await asyncio.wait_for(self._stopping.wait(), _BUCKET_RETRY_SECONDS)

    def _end_lease(self) -> None:
        if not self._stopping.is_set():  # the last save needs the lease, which ends with the node
            self._keeper.unguard(self._guard)
            self._process = self._files = self._postponed = None
            self._end_checkpoints()
            release(self._lease.capability)

    async def _renew_lease(self) -> HeldLease:
        former, self._lease = self._lease, await _lease_of(self._access)
        release(former.capability)
        return self._lease

    async def _on_lost(self) -> None:
        if self._process is not None:
            self._process.kill()
        self._keeper.unguard(self._guard)

    def _open_keeper(self) -> Keeper:
        """Like `Access.keeper`, but a stopping node refuses only once it saves the session itself."""
        self._access.check()
        return self._access.keeper() if self._stopping.is_set() else self._keeper

    async def confirm(
        self, *, process: process_capnp.Process, files: State, timeout: float, context: object
    ) -> wire.HeldSession_ConfirmResults_Fields:
        keeper, guard = self._open_keeper(), self._guard
        # A stop would copy another account's memory into this session.
        if not isinstance(found := local(process), ProcessFacade) or not found.is_of(self._access.account):
            raise LocalError("cannot keep the session: use a process of this account on this node")
        warnings = Losses() if found.process is self._process else await self._bind(found.process)
        if found.process is not self._process:
            self._end_checkpoints()
        self._process, self._files = found.process, _snapshot_of(files) if files else None
        if files and self._checkpoints is None:
            store = partial(self._store_checkpoint, found.process)
            self._checkpoints = Checkpoints(found.process, local(files).running_files, store)
        self._timeout, self._is_confirmed = timeout_from_wire(timeout), True
        if not (keeper.lease.is_confirmed and guard.thawed.is_set()):
            guard.freeze()
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(guard.thawed.wait(), _THAW_WAIT_SECONDS)
        if self._claim.new_lease is None:  # it is no longer guarded, and the store has the reason
            found.process.kill()
            await self._open_keeper().ledger.check(self._claim)
        return {"frozen": not guard.thawed.is_set(), "warnings": warnings.encode()}

    async def _bind(self, process: Process) -> Losses:
        """Check and store the directories of a new process, before its first snippet. Return any warning."""
        try:
            bound = await self._keeper.launcher.bind_process(process, replace(self._record, losses=Losses()))
            if bound.volumes and bound.volumes != self._record.volumes:
                await self._keeper.ledger.update_claimed(
                    self._claim, lambda each: replace(each, volumes=bound.volumes)
                )
                self._record = bound
        except WetwareError:
            process.kill()
            self._receipt = Receipt()  # the client that opens it on the right node must get its losses
            raise
        return bound.losses

    async def save(
        self, *, state: State, timeout: float, last: bool, context: object
    ) -> wire.HeldSession_SaveResults_Fields:
        seconds, wait_for_snapshot = timeout_from_wire(timeout), _snapshot_of(state)
        self._overtake_checkpoint()
        async with self._saving:
            if self._last_cid:  # the stopping node has saved the process, and ended it
                return {"cid": self._last_cid}
            ledger = self._open_keeper().ledger
            # After a failure, a client offers only the files, which the postponed state includes.
            snapshot = self._postponed or await wait_for_snapshot()
            try:
                cid = await ledger.save(self._claim, snapshot, lambda each: each.with_timeout(seconds))
            except WetwareError as error:
                is_outage = ledger.sessions.bucket is not None and error.error_code == NOT_REPLICATED
                if not (last and is_outage and self._files is not None):
                    raise
                self._postponed = snapshot
                raise BrokenError(
                    f"{error}. The node keeps the session, and saves it when the bucket is back"
                ).with_code(NOT_REPLICATED) from None
            self._process = self._files = self._postponed = None  # its process ends
            self._end_checkpoints()
            return {"cid": cid}

    async def checkpoint(self, *, state: State, context: object) -> None:
        has_bucket = self._open_keeper().ledger.sessions.bucket is not None
        snapshot = await _snapshot_of(state)() if state else None
        if self._checkpoints is not None:
            await self._checkpoints.save(snapshot, has_bucket=has_bucket)

    async def _store_checkpoint(self, process: Process, snapshot: SavedSession) -> None:
        def change(record: Record) -> Record:
            return replace(record, files_saved=record.saved) if snapshot.files_are_newer else record

        async with self._saving:
            is_outdated = process is not self._process or self._postponed is not None or self._last_cid
            if not is_outdated:
                await self._open_keeper().ledger.save(
                    self._claim, snapshot, lambda each: change(each.with_timeout(self._timeout))
                )

    def _overtake_checkpoint(self) -> None:
        if self._checkpoints is not None:
            self._checkpoints.give_way()

    def _end_checkpoints(self) -> None:
        if self._checkpoints is not None:
            self._checkpoints.release()
            self._checkpoints = None

    async def end(self, *, delete: bool = False, context: object) -> wire.HeldSession_EndResults_Fields:
        ledger = self._open_keeper().ledger
        async with self._saving:
            if delete:
                while not await ledger.delete(await ledger.check(self._claim)):
                    pass
                self._keeper.unguard(self._guard)
            elif self._postponed is None:
                await self._release()
        return {"deleted": delete}

    async def _release(self) -> None:
        ledger = self._keeper.ledger
        entry = await ledger.check(self._claim)
        if self._files is not None:  # its client could not save them, and the next one must learn that
            why = "its last save failed"
            await ledger.update_claimed(
                self._claim,
                lambda each: each.with_timeout(self._timeout).back_at_last_save(why),
                release=True,
            )
        elif entry.cid:
            await ledger.update_claimed(
                self._claim,
                lambda record: replace(record.acknowledged(self._receipt), running=False),
                release=True,
            )
        else:
            await ledger.delete(entry)
        self._keeper.unguard(self._guard)

    async def _on_stop(self) -> str:
        self._stopping.set()
        if not self._is_confirmed:
            return "its client was still starting it"
        self._overtake_checkpoint()
        async with self._saving:
            try:
                return await self._save_for_stop()
            except WetwareError as error:
                return "" if self._files is None or isinstance(error, NoSandboxError) else str(error)

    async def _save_for_stop(self) -> str:
        ledger, process, files = self._keeper.ledger, self._process, self._files
        if self._postponed is not None:
            await self._save_and_release(self._postponed)
            return ""
        # Until its files are kept, a process has run no code, and may still lack the saved files.
        if process is None or files is None:
            await self._release()
            return ""
        was_live = process.entry.live
        snapshot = await last_snapshot(process, ledger.sessions)
        if snapshot is not None:
            with contextlib.suppress(WetwareError):  # the process lacks the limits that its client enforces
                last = await files()
                snapshot.limits, snapshot.step_limits = last.limits, last.step_limits
        await self._save_and_release(snapshot or await files())
        return "its code did not stop, so only its files were saved" if was_live and snapshot is None else ""

    async def _save_and_release(self, snapshot: SavedSession, *losses: Loss) -> None:
        def change(record: Record) -> Record:
            record = record.with_timeout(self._timeout).acknowledged(self._receipt)
            return replace(record.with_losses(*losses), running=False)

        self._last_cid = await self._keeper.ledger.save(self._claim, snapshot, change, release=True)
        if snapshot is self._postponed:
            self._postponed = self._files = None
