"""The place of a kept sandbox: its record and its saved state in the ledger, under this node's claim.

Invariants:

1. The claim is checked after each snippet, so a node that has lost its lease gives no answer.
2. With a bucket, a save on a timer releases the owner's lock while it uploads, so a slow bucket delays no
   request. Such a save never ends the process, and other saves wait for it.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from dataclasses import replace
from typing import TYPE_CHECKING, Final, cast

from wetware.errors import BrokenError, WetwareError
from wetware.kept.node.ledger import FencedError, Ledger, Record, saving
from wetware.kept.records import NoSandboxError
from wetware.sandbox.core.lifecycle import BUSY_WAIT_SECONDS, Activity, Lifecycle, Save, Saving
from wetware.sandbox.core.losses import Kept, Loss, LossKind
from wetware.sandbox.session.place import Place, Then
from wetware.sandbox.snapshots.save_charge import SaveCharge

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Sequence

    from wetware.host.process import Process
    from wetware.kept.node.claim_guard import ClaimGuard
    from wetware.sandbox.session.running_interpreter import RunningInterpreter
    from wetware.sandbox.snapshots.saved import SavedSession
    from wetware.sandbox.snapshots.session_store import LoadedSession
    from wetware.services.tcp.guest_network import GuestNetwork

__all__ = ["LedgerPlace"]

_LOW_MEMORY_IDLE_SECONDS: Final = 1.0


def _unix_time(monotonic: float | None) -> float:
    return 0.0 if monotonic is None else max(time.time() - time.monotonic() + monotonic, 0.0)


class LedgerPlace(Place):
    """One stay of a sandbox on this node, from a wake-up until it sleeps.

    Args:
        ledger, guard: The records, and the guard of the claim.
        life: The sandbox's state machine, whose losses go into the record.
        record: The sandbox's record.
        on_fenced: Ends the sandbox, because its claim has ended.
        on_release: Called when the stay is over.

    Attributes:
        process: The sandbox's current process.
        record: Its record, as of the last snippet or loss.
        unsaved: What it could not save at the end of its stay; usually empty.
    """

    saving = Saving.CHECKPOINTS
    has_record = True
    process: Process

    def __init__(
        self,
        ledger: Ledger,
        guard: ClaimGuard,
        life: Lifecycle,
        record: Record,
        *,
        on_fenced: Callable[[], Awaitable[None]],
        on_release: Callable[[], None],
    ) -> None:
        self.ledger = ledger
        self.guard = guard
        self.record = record
        self.unsaved = ""
        self._life = life
        self._on_fenced = on_fenced
        self._on_release = on_release
        self._charge: SaveCharge | None = None
        self._uploading = asyncio.Lock()
        self._is_round_waiting = False
        self._unlock: Callable[[], None] | None = None  # set during a round that may release the lock

    def __str__(self) -> str:
        return f"sandbox {self.guard.claim.address.id} of {self.guard.claim.address.account}"

    # --- its process
    async def attach(self, running: RunningInterpreter, losses: Sequence[Loss]) -> Sequence[Loss]:
        await self.record_losses(losses)
        self._release_charge()
        self.process = cast("Process", running.steps.meter.local)
        self._charge = SaveCharge(self.process)
        if not self.guard.thawed.is_set():  # the guard has frozen only its predecessor
            self.guard.freeze()
        return ()

    def _release_charge(self) -> None:
        if self._charge is not None:
            self._charge.release()
            self._charge = None

    async def release(self, then: Then) -> None:
        losses = self._losses_to_store()
        self._life.acknowledge(losses)

        def change(record: Record) -> Record:
            if losses[-1].kept is Kept.LAST_SAVE:  # the record knows better what that has
                return record.back_at_last_save(losses[-1].detail)
            return replace(record.as_paused() if then is Then.PAUSE else record, running=False).with_losses(
                *losses
            )

        try:
            if losses and not losses[-1].is_warning:  # otherwise a save, or another node, has ended the claim
                cause = losses[-1].detail
                self.unsaved = cause if then is Then.RESET else f"only its files were saved: {cause}"
                # If the store refuses, the next holder finds `Record.running`, and reports this loss.
                self.record = self.record.back_at_last_save(cause)
                with contextlib.suppress(WetwareError):
                    former = await self.ledger.update_claimed(self.guard.claim, change, release=True)
                    self.record = change(former.record)
        finally:
            self._release_charge()
            self._on_release()

    # --- its claim
    async def check(self) -> Record:
        """Return the record. If the claim has ended, end the sandbox, and raise like `Ledger.check`."""
        async with self._fencing():
            return (await self.ledger.check(self.guard.claim)).record

    @contextlib.asynccontextmanager
    async def _fencing(self) -> AsyncIterator[None]:
        try:
            yield
        except FencedError, NoSandboxError:
            await self._on_fenced()
            raise

    async def confirm(self, _outcome: object) -> None:
        self.record = await self.check()

    async def wait_until_thawed(self, _interruption: object) -> None:
        await self.guard.thawed.wait()

    # --- its record
    async def record_losses(self, losses: Sequence[Loss]) -> None:
        """Move losses into the record, from which any node can report them."""
        if losses:
            former = await self.ledger.update_claimed(
                self.guard.claim, lambda each: each.with_losses(*losses)
            )
            self.record = former.record.with_losses(*losses)
            self._life.acknowledge(losses)

    def _losses_to_store(self) -> list[Loss]:
        return [each for each in self._life.losses.pending if each.kind is not LossKind.FAILING_SAVES]

    async def publish(self) -> None:
        since = _unix_time(self._life.changed_at)
        await self.ledger.update_claimed(
            self.guard.claim,
            lambda each: replace(each, unsaved_since=since, save_error=self._life.save_error),
        )

    async def store(self, snapshot: SavedSession | None, then: Then, save: Save | None) -> None:
        is_last = then is not Then.RUN
        snippets = self._life.snippets  # later ones can run during the upload
        ended_work = [] if save is None else self._losses_to_store()

        def change(record: Record) -> Record:
            if save is None:
                return replace(record, files_saved=record.saved)
            return replace(
                record.as_paused() if then is Then.PAUSE else record,
                running=not is_last,
                snippets=snippets,
                unsaved_since=_unix_time(None if is_last else self._life.changed_after(save)),
                save_error="",
            ).with_losses(*ended_work)

        if snapshot is None:
            await self.ledger.update_claimed(self.guard.claim, change, release=is_last)
        else:
            if self._unlock is not None and not is_last:
                self._unlock()
            await self.ledger.save(self.guard.claim, self.charged(snapshot), change, release=is_last)
        self._life.acknowledge(ended_work)

    def charged(self, snapshot: SavedSession) -> SavedSession:
        """Charge the sandbox for a snapshot, which stays in memory as the base of the next. Return it."""
        if self._charge is not None and not self._charge.update(cast("LoadedSession", snapshot)):
            self._life.set_idle(min(self._life.idle, _LOW_MEMORY_IDLE_SECONDS))  # sleeping frees the copy
        return snapshot

    # --- taking turns with other sandboxes
    def refine(self, activity: Activity) -> Activity:
        network = cast("GuestNetwork | None", None if self._charge is None else self.process.fiber.network)
        return activity._replace(
            connections=network is not None and network.open > 0,
            overlaps=self._unlock is not None,
            is_frozen=not self.guard.is_certain,
        )

    @contextlib.asynccontextmanager
    async def slot(self) -> AsyncIterator[None]:
        slots = self.ledger.save_slots(self.guard.claim.address.account)
        async with self._fencing(), contextlib.nullcontext() if self._unlock else slots:
            with saving():
                yield

    @property
    def upload_slots(self) -> asyncio.Semaphore:
        """Bounds the account's rounds of saves that go to a bucket."""
        return self.ledger.upload_slots(self.guard.claim.address.account)

    async def run_round(self, saves: Callable[[], Awaitable[None]], lock: asyncio.Lock) -> None:
        if self.ledger.sessions.bucket is None:
            await super().run_round(saves, lock)
        elif not self._is_round_waiting:  # which then also does what this round would
            self._is_round_waiting = True
            await self.wait_for_upload()
            async with self.upload_slots:
                self._is_round_waiting = False
                await self.upload(saves, lock, on_unlock=lambda: None)

    async def upload(
        self, saves: Callable[[], Awaitable[None]], lock: asyncio.Lock, *, on_unlock: Callable[[], None]
    ) -> None:
        """Run a round of saves, and release `lock` once it has its snapshot. Skip it if another one runs."""
        with contextlib.ExitStack() as locked:
            locked.callback(on_unlock)
            await lock.acquire()
            locked.callback(lock.release)
            if not self._uploading.locked():
                async with self._uploading:
                    self._unlock = locked.close
                    try:
                        await saves()
                    finally:
                        self._unlock = None

    async def wait_for_upload(self, *, to_the_end: bool = True) -> None:
        """See `Place`. Without `to_the_end`, raise `BrokenError` rather than stall the requests."""
        while self._uploading.locked():
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(BUSY_WAIT_SECONDS), self._uploading:
                    return
            bucket = self.ledger.sessions.bucket
            if not to_the_end and bucket is not None and bucket.problem:
                raise BrokenError(f"the last save still waits for the bucket, because {bucket.problem}")
