"""A kept sandbox that is awake on this node: the front through which its requests reach its `SessionOwner`.

Requests begin under `lock`, and the claim is checked after each of them.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.base.uninterrupted import uninterrupted
from wetware.errors import BrokenError, LimitError, WetwareError
from wetware.host.run_gate import Kind, RunGate
from wetware.kept.node.ledger import Ledger, Record, saving
from wetware.kept.node.ledger_place import LedgerPlace
from wetware.kept.records import NoSandboxError, SandboxBusyError
from wetware.sandbox.core.lifecycle import Lifecycle, State
from wetware.sandbox.session.owner import SessionOwner
from wetware.sandbox.session.place import Then

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine

    from wetware.kept.node.claim_guard import ClaimGuard
    from wetware.kept.node.commands import SharedCommand
    from wetware.kept.node.interpreter import Terms
    from wetware.sandbox.core.losses import Losses, Receipt
    from wetware.sandbox.session.launcher import Launched, Origin
    from wetware.sandbox.snapshots.saved import SavedSession

__all__ = ["AwakeSandbox"]

MAX_WAITING_SNIPPETS: Final = 32
_ABANDONED_WAIT_SECONDS: Final = 10.0


class AwakeSandbox:
    """A sandbox from its wake-up on this node until it sleeps.

    Args:
        ledger, guard, record: See `LedgerPlace`.
        launch: Starts a process.
        lock: The node's lock for this sandbox.
        background: Starts a task.
        on_end: Called once it no longer takes requests.

    Attributes:
        owner, life, place: Its owner, its state machine and its place.
        terms: What its template has set for its current process.
        commands: Its running commands, by pid.
    """

    terms: Terms

    def __init__(
        self,
        ledger: Ledger,
        guard: ClaimGuard,
        record: Record,
        *,
        launch: Callable[[Origin], Awaitable[tuple[Launched, Terms]]],
        lock: asyncio.Lock,
        background: Callable[[Coroutine[object, None, None]], object],
        on_end: Callable[[], None],
    ) -> None:
        self.lock = lock
        self.background = background
        self.commands: dict[int, SharedCommand] = {}
        self.life = Lifecycle(LedgerPlace.saving, 0.0, survives_crashes=True, snippets=record.snippets)
        self.place = LedgerPlace(ledger, guard, self.life, record, on_fenced=self.end, on_release=on_end)
        self.owner = SessionOwner(
            self.life,
            self.place,
            launch=partial(self._launch, launch),
            commands=lambda: [each for each in self.commands.values() if not each.has_exited],
            lock=lock,
            background=background,
        )
        self._is_stopping = self._overtakes_requests = False  # the two phases of a forced save
        self._snippet: asyncio.Task[object] | None = None

    async def _launch(
        self, launch: Callable[[Origin], Awaitable[tuple[Launched, Terms]]], origin: Origin
    ) -> Launched:
        if self.life.state is not State.NEW:  # saved state runs only under a claim
            await self.place.check()
        launched, self.terms = await launch(origin)
        self.life.set_idle(self.terms.idle)
        return launched

    @property
    def has_ended(self) -> bool:
        """Whether it takes no more requests."""
        return self.life.state is not State.AWAKE

    @property
    def is_interrupted(self) -> bool:
        """Whether its commands are being killed for a save, or have ended with it."""
        return self._is_stopping or self.has_ended

    async def end(self) -> None:
        """End its process, without saving."""
        if not self.has_ended:
            await self.owner.abandon()

    # --- requests
    @contextlib.asynccontextmanager
    async def turn(self, gate: RunGate) -> AsyncIterator[None]:
        """Wait until the earlier snippets have run, and for a core. Raises `LimitError` if too many wait."""
        owner = self.owner
        if owner.requests.snippets > MAX_WAITING_SNIPPETS:
            raise LimitError(
                f"{MAX_WAITING_SNIPPETS} snippets are waiting for this sandbox: wait for their results",
                limit="waiting snippets",
                allowed=MAX_WAITING_SNIPPETS,
            )
        async with owner.requests:
            if not self._is_stopping and self.life.is_save_due(time.monotonic(), owner.activity()):
                await uninterrupted(self._give_turn_to_save())
            if self._is_stopping or not owner.is_running:
                gate.check_open()
                await self.place.ledger.get(self.place.guard.claim.address)
                raise BrokenError("the sandbox was restarted before this snippet ran: send it again")
            self._snippet = asyncio.current_task()
            try:
                async with owner.requests.interruptible(), self.core(gate):
                    yield
            finally:
                self._snippet = None

    async def _give_turn_to_save(self) -> None:
        saves = partial(self.owner.make_due_saves, has_turn=True)
        slots = self.place.upload_slots
        captured = asyncio.Event()

        async def upload() -> None:
            async with contextlib.nullcontext() if slots.locked() else slots:
                await self.place.upload(saves, self.lock, on_unlock=captured.set)

        if self.place.ledger.sessions.bucket is None:
            await self.place.run_round(saves, self.lock)
        # A snippet waits for no slot. If none is free for long, it goes ahead, or it would never be saved.
        elif not slots.locked() or self.life.is_save_due(
            time.monotonic(), self.owner.activity(), overdue=True
        ):
            self.background(upload())
            await captured.wait()

    def core(self, gate: RunGate) -> contextlib.AbstractAsyncContextManager[object]:
        """Wait until the node has room for one of its steps."""
        return gate.turn(self.place.guard.claim.address.account, Kind.STEP, self.place.process)

    async def wait_for_abandoned_snippet(self) -> None:
        """Wait while a cancelled snippet is being interrupted, because that may end the process."""
        if self._snippet is not None and self._snippet.cancelling():
            await asyncio.wait([self._snippet], timeout=_ABANDONED_WAIT_SECONDS)

    async def check(self) -> Record:
        """Return its record. If the claim has ended, end the process, and raise like `Ledger.check`."""
        if self._overtakes_requests:  # a change that the last save lacks must not be confirmed
            async with self.lock:
                pass
        return await self.place.check()

    async def record_warnings(self) -> Losses:
        """Add ended work and a failure of saves to the record. Return all unreported losses."""
        with contextlib.suppress(WetwareError):  # the request has run, and the next one tries again
            await self.place.record_losses(self.life.losses.pending)
        return self.place.record.losses

    async def report_loss(self, known: Receipt) -> None:
        """Raise `StateLostError` for a loss that is not yet reported, unless it is `known`."""
        if self.place.record.losses.pending:  # only the holder adds losses
            (await self.check()).check_losses(known)

    # --- requested saves; the callers of these methods hold `lock`
    async def snapshot(self) -> SavedSession:
        """Capture its state, once no request is in progress. Raises `SandboxBusyError` if it stays busy."""
        await self.place.wait_for_upload(to_the_end=False)
        await self.owner.requests.wait_until_unused()
        with saving():
            return self.place.charged(await self.owner.running.snapshot())

    async def save(self, then: Then = Then.RUN, *, force: str = "") -> None:
        """Save it, once no request is in progress. Unless `then` is `RUN`, end its process and its claim.

        With `force`, which gives the reason, running work is ended first. If its variables still cannot be
        captured, its files are saved, and its process ends.
        """
        await self.place.wait_for_upload(to_the_end=bool(force))
        self._is_stopping = bool(force)
        try:
            # A request that outlasts `force` may be waiting for its client, or for `lock`.
            with contextlib.suppress(SandboxBusyError) if force else contextlib.nullcontext():
                await self.owner.requests.wait_until_unused(force=force)
            self._overtakes_requests = bool(force)
            await self.owner.save(then, force=bool(force), or_files=force)
        finally:
            self._is_stopping = self._overtakes_requests = False

    async def sleep_if_unused(self) -> None:
        """Put it to sleep, unless that would end or delay anything."""
        if self.owner.may_sleep:
            with contextlib.suppress(BrokenError):
                await self.place.wait_for_upload(to_the_end=False)
                await self.owner.sleep_if_unused()

    async def save_without_waiting(self) -> bool:
        """Take `lock`, and save it, or only its files if it is busy. Return whether nothing is left out."""
        bucket = self.place.ledger.sessions.bucket
        if bucket is not None and bucket.problem:  # an upload would stall its requests
            return self.life.changed_at is None
        async with self.lock:
            await self.place.wait_for_upload(to_the_end=False)
            if self.has_ended:
                return not self.place.unsaved
            if self.life.changed_at is not None and not self.life.uses:
                with contextlib.suppress(SandboxBusyError):
                    await self.owner.save(Then.RUN)
                    return True
            await self.owner.save_files()
            return self.life.changed_at is None

    async def force_sleep(self, why: str) -> str:
        """End its process in any case, and return what could not be saved."""
        try:
            await self.save(Then.SLEEP, force=why)
        except NoSandboxError:
            pass
        except WetwareError as error:
            self.place.unsaved = f"{why}, and the save failed ({error})"
            if not self.has_ended:
                await self.owner.give_up(self.place.unsaved)
        return "" if self.life.changed_at is None else self.place.unsaved
