"""A sandbox that is awake on this node: carries out the saves, and the end, that its `Lifecycle` decides.

Invariants:

1. Requests begin under `lock`, and a save holds it, so nothing changes between the last save and the end.
2. The claim is checked after each request, so a node that has lost its lease gives no answer.
3. A sandbox that cannot be saved stays awake.
4. With a bucket, a save on a timer releases `lock` while it uploads, so a slow bucket delays no request. Such
   a save never ends the process, and other saves wait for it.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import math
import time
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from wetware.base.uninterrupted import uninterrupted
from wetware.errors import BrokenError, ClosedError, LimitError, WetwareError
from wetware.host.run_gate import Kind, RunGate
from wetware.kept.node.ledger import FencedError
from wetware.kept.records import NoSandboxError, SandboxBusyError
from wetware.process.reasons import Killed
from wetware.sandbox.core.lifecycle import BUSY_WAIT_SECONDS, Action, Activity, Rescue, State
from wetware.sandbox.core.losses import Loss, LossKind

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine

    from wetware.kept.node.commands import SharedCommand
    from wetware.kept.node.interpreter import KeptInterpreter
    from wetware.kept.node.ledger import Claim, Ledger, Record
    from wetware.sandbox.core.lifecycle import Lifecycle
    from wetware.sandbox.core.losses import Losses, Receipt
    from wetware.sandbox.snapshots.saved import SavedSession

__all__ = ["AwakeSandbox"]

MAX_WAITING_SNIPPETS: Final = 32
_ABANDONED_WAIT_SECONDS: Final = 10.0
_MAX_ERROR_LENGTH: Final = 300

_log = logging.getLogger("wetware.kept")


def _unix_time(monotonic: float | None) -> float:
    return 0.0 if monotonic is None else max(time.time() - time.monotonic() + monotonic, 0.0)


class AwakeSandbox:
    """A claimed sandbox and its process.

    Args:
        ledger, claim, python, life: The records, the claim, the process, and its state machine.
        lock: The node's lock for this sandbox.
        background: Starts a task.
        on_end: Called once it no longer takes requests.
        restart: Replaces it with a new process that starts from a snapshot, given the loss.

    Attributes:
        commands: Its running commands, by pid.
        may_have_losses: Whether its record may have a loss of state that is not yet reported.
    """

    def __init__(
        self,
        ledger: Ledger,
        claim: Claim,
        python: KeptInterpreter,
        life: Lifecycle,
        lock: asyncio.Lock,
        background: Callable[[Coroutine[object, None, None]], object],
        on_end: Callable[[], object],
        restart: Callable[[SavedSession, Loss], Awaitable[None]],
    ) -> None:
        self.claim, self.python, self.life, self.lock = claim, python, life, lock
        self.background, self._ledger, self._on_end, self._restart = background, ledger, on_end, restart
        self.commands: dict[int, SharedCommand] = {}
        self._snippets = 0
        self.may_have_losses = False
        self._unused, self._turn = asyncio.Event(), asyncio.Lock()
        self._unused.set()
        self._stopping = self._unsaved = ""
        self._has_captured = self._overtakes_requests = False
        self._interruption: asyncio.Timeout | None = None
        self._running: asyncio.Task[object] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._waits_for_slot, self._uploading = False, asyncio.Lock()
        self._unlock: Callable[[], None] | None = None  # set during a save that may release `lock`
        self.set_timer()
        python.on_exit(lambda: self.has_ended or background(self._on_exit()))

    @property
    def has_ended(self) -> bool:
        """Whether it takes no more requests."""
        return self.life.state is State.CLOSED

    # --- requests
    def begin_use(self) -> None:
        """Keep it awake until `end_use`. The caller holds `lock`, or has another use in progress."""
        was_saved = self.life.changed_at is None
        self.life.begin_use(time.monotonic())
        self._unused.clear()
        if was_saved:
            self.set_timer()

    def end_use(self) -> None:
        """See `begin_use`."""
        self.life.end_use(time.monotonic())
        if not self.life.uses:
            self._unused.set()
            self.set_timer()

    @contextlib.asynccontextmanager
    async def turn(self, gate: RunGate) -> AsyncIterator[None]:
        """Wait until the earlier snippets have run, and for a core. Raises `LimitError` if too many wait."""
        if self._snippets > MAX_WAITING_SNIPPETS:
            raise LimitError(
                f"{MAX_WAITING_SNIPPETS} snippets are waiting for this sandbox: wait for their results",
                limit="waiting snippets",
                allowed=MAX_WAITING_SNIPPETS,
            )
        self._snippets += 1
        try:
            async with self._turn:
                if not self._stopping and self.life.is_save_due(time.monotonic(), self._activity()):
                    await uninterrupted(self._save_if_due(has_turn=True))
                if self.has_ended or self._stopping or not self.python.alive:
                    gate.check_open()
                    await self._ledger.get(self.claim.address)
                    raise BrokenError("the sandbox was restarted before this snippet ran: send it again")
                self._running = asyncio.current_task()
                try:
                    async with asyncio.timeout(None) as self._interruption, self.core(gate):
                        yield
                except TimeoutError:
                    if not self._stopping:
                        raise
                    raise BrokenError(
                        f"the sandbox's code was interrupted, because {self._stopping}"
                    ) from None
                finally:
                    self._interruption = self._running = None
        finally:
            self._snippets -= 1

    def core(self, gate: RunGate) -> contextlib.AbstractAsyncContextManager[object]:
        """Wait until the node has room for one of its steps."""
        return gate.turn(self.claim.address.account, Kind.STEP, self.python.process())

    async def wait_for_abandoned_snippet(self) -> None:
        """Wait while a cancelled snippet is being interrupted, because that may end the process."""
        if self._running is not None and self._running.cancelling():
            await asyncio.wait([self._running], timeout=_ABANDONED_WAIT_SECONDS)

    async def check(self) -> Record:
        """Return its record. If the claim has ended, end the process, and raise like `Ledger.check`."""
        if self._overtakes_requests:  # a change that the last save lacks must not be confirmed
            async with self.lock:
                pass
        try:
            return (await self._ledger.check(self.claim)).record
        except (FencedError, NoSandboxError):
            await self.end()
            raise

    async def losses_after_snippet(self) -> Losses:
        """Check the claim, and return the losses that are not yet reported. The caller has the turn."""
        record = await self.check()
        if not self.python.alive:
            async with self.lock:
                await uninterrupted(self._pass_on_files())
            if (
                losses := (await self._ledger.get(self.claim.address)).record.losses
            ).last != record.losses.last:
                return losses
            return record.back_at_last_save(self._why_ended()).losses  # the store has refused it
        return (await self.record_warnings() or record).losses

    async def record_warnings(self) -> Record | None:
        """Add ended work and a failure of saves to the record. Return that, if there was any to add."""
        ended, failure = self.python.losses, self.life.losses.pending
        if ended or failure:
            with contextlib.suppress(WetwareError):  # the request has run, and the next one tries again
                former = await self._ledger.update_claimed(
                    self.claim, lambda each: each.with_losses(*ended, *failure)
                )
                self.python.life.acknowledge(ended)
                self.life.acknowledge(failure)
                return former.record.with_losses(*ended, *failure)
        return None

    async def report_loss(self, known: Receipt) -> None:
        """Raise `StateLostError` for a loss that is not yet reported, unless it is `known`."""
        if self.may_have_losses:
            (await self.check()).check_losses(known)

    # --- saving; the callers of these methods hold `lock`
    async def snapshot(self) -> SavedSession:
        """Capture its state, once no request is in progress. Raises `SandboxBusyError` if it stays busy."""
        await self._wait_for_upload()
        await self._wait_until_unused()
        return await self.python.snapshot()

    async def _wait_for_upload(self, *, to_the_end: bool = False) -> None:
        """Wait for a save that has released `lock`. Raises `BrokenError` rather than stall the requests."""
        while self._uploading.locked():
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(BUSY_WAIT_SECONDS), self._uploading:
                    return
            if not to_the_end and (bucket := self._ledger.sessions.bucket) and bucket.problem:
                raise BrokenError(f"the last save still waits for the bucket, because {bucket.problem}")

    async def _wait_until_unused(self) -> None:
        try:
            async with asyncio.timeout(BUSY_WAIT_SECONDS):
                await self._unused.wait()
        except TimeoutError:
            what = f"the command with pid {min(self.commands)}" if self.commands else "code"
            raise SandboxBusyError(
                f"{SandboxBusyError.PREFIX}{what} is still running; wait for it, or stop it"
            ) from None

    async def save(self, *, sleep: bool = False, pause: bool = False, force: str = "") -> None:
        """Save it. With `sleep`, also end its process and its claim; with `pause`, also stop its timeout.

        With `force`, which gives the reason, running work is ended first. If its variables still cannot be
        captured, its files are saved, and its process ends.
        """
        await self._wait_for_upload(to_the_end=bool(force))
        if not force:
            await self._wait_until_unused()
            await self._save_all(sleep=sleep, pause=pause)
            return
        self._stopping = force
        try:
            await self._end_requests()
            self._overtakes_requests = True
            await self._save_all(sleep=sleep, pause=pause)
        except WetwareError as error:
            if self.has_ended or self._has_captured:  # a failure of the store must not cost the variables
                raise
            problem = "its code could not be interrupted" if not self.python.alive else str(error)
            await self._end_with_files(f"{force}, and {problem}", pause=pause)
        finally:
            self._stopping, self._overtakes_requests = "", False

    @property
    def may_sleep(self) -> bool:
        """Whether sleeping now would neither end nor delay anything."""
        return self.life.may_sleep(time.monotonic(), self._activity())

    async def sleep_if_unused(self) -> None:
        """Put it to sleep if it `may_sleep`. It then wakes in a new process."""
        if self.may_sleep:
            try:
                await self.save(sleep=True)
            except WetwareError:
                self.life.failed(Action.SLEEP, time.monotonic())
                self.set_timer()

    async def save_without_waiting(self) -> bool:
        """Take `lock`, and save it, or only its files if it is busy. Return whether nothing is left out."""
        if (bucket := self._ledger.sessions.bucket) and bucket.problem:  # an upload would stall its requests
            return self.life.changed_at is None
        async with self.lock:
            await self._wait_for_upload()
            if self.has_ended:
                return not self._unsaved
            if self.life.changed_at is not None and not self.life.uses:
                with contextlib.suppress(SandboxBusyError):
                    await self._save_all()
                    return True
            await self._save_files()
            return self.life.changed_at is None

    async def _end_requests(self) -> None:
        if self._interruption is not None and not self._interruption.expired():
            self._interruption.reschedule(0)
        for command in [each for each in self.commands.values() if not each.has_exited]:
            self.python.life.report(Loss(LossKind.ENDED_WORK, detail="all subprocesses"))
            with contextlib.suppress(WetwareError):  # it may just have ended
                await command.kill()
        with contextlib.suppress(SandboxBusyError):  # a request may wait for its client, or for `lock`
            await self._wait_until_unused()

    async def _save_all(self, *, sleep: bool = False, pause: bool = False) -> None:
        life, snippets = self.life, self.python.snippets
        save = life.begin_save(time.monotonic())

        def change(record: Record) -> Record:
            record = replace(
                record,
                running=not sleep,
                snippets=snippets if self._unlock else self.python.snippets,
                unsaved_since=_unix_time(None if sleep else life.changed_after(save)),
                save_error="",
            ).with_losses(*ended)
            return record.as_paused() if pause else record

        async with self._saving():
            self._has_captured = False
            if life.changed_at is None and await self.python.snapshot_files() is not None:
                life.note_change(save.begun)  # tasks and threads also write between requests
            force = bool(self._stopping)
            snapshot = None if life.changed_at is None else await self.python.snapshot(force=force)
            self._has_captured, ended = True, self.python.losses
            await self._store(snapshot, change, release=sleep)
            life.saved(save, time.monotonic(), is_last=sleep)
        self.python.life.acknowledge(ended)
        if sleep:
            await self.end()

    async def _save_files(self) -> None:
        """Save its files with the variables of the last save, whatever its code is doing."""
        begun = time.monotonic()
        async with self._saving():
            if (snapshot := await self.python.snapshot_files()) is not None:
                self.life.note_change(begun)
                await self._store(snapshot, lambda each: replace(each, files_saved=each.saved))
        self.life.files_saved(begun)

    async def _end_with_files(self, why: str, *, pause: bool = False) -> None:
        """Save its files, and end it with a loss. If that fails, raise, and leave it awake."""
        await self._save_files()
        await self._recover(why, None, pause=pause)

    async def _recover(self, why: str, unstored: SavedSession | None, *, pause: bool = False) -> None:
        """Give its files to the next process. They are in the last save, or else `unstored`."""
        loss, restarts_now = self.life.recovery(
            Rescue.KEPT if unstored is None else Rescue.UNSTORED,
            why,
            has_saved_variables=self.python.has_saved_variables if unstored is None else unstored.has_memory,
        )
        if restarts_now and unstored is not None:
            await self._restart(unstored, loss)
            return
        self._unsaved = f"only its files were saved: {why}"
        await self._release(
            lambda each: replace(each.as_paused() if pause else each, running=False).with_losses(loss)
        )

    async def _store(
        self, snapshot: SavedSession | None, change: Callable[[Record], Record], *, release: bool = False
    ) -> None:
        if snapshot is None:
            await self._ledger.update_claimed(self.claim, change, release=release)
        else:
            if self._unlock is not None and not release:
                self._unlock()
            await self._ledger.save(self.claim, snapshot, change, release=release)
            self.python.mark_saved(snapshot)

    @contextlib.asynccontextmanager
    async def _saving(self) -> AsyncIterator[None]:
        """Wait for the account's turn to save, and make a failure known."""
        slots = self._ledger.save_slots(self.claim.address.account)
        try:
            async with contextlib.nullcontext() if self._unlock else slots:
                yield
        except (FencedError, NoSandboxError):
            await self.end()
            raise
        except WetwareError as error:
            if not isinstance(error, SandboxBusyError | ClosedError):
                if not self.life.save_error:
                    _log.warning(
                        "cannot save sandbox %s of %s: %r", *reversed(self.claim.address), str(error)
                    )
                self.life.set_save_error(str(error)[:_MAX_ERROR_LENGTH])
            raise
        finally:
            self.set_timer()

    async def force_sleep(self, why: str) -> str:
        """End its process in any case, and return what could not be saved."""
        try:
            await self.save(sleep=True, force=why)
        except NoSandboxError:
            pass
        except WetwareError as error:
            await self._give_up(f"{why}, and the save failed ({error})")
        return "" if self.life.changed_at is None else self._unsaved

    async def _give_up(self, why: str) -> None:
        self._unsaved = why
        if not self.has_ended:
            try:
                await self._end_with_files(why)  # they may fit where its memory did not
            except WetwareError:
                await self._release(lambda each: each.back_at_last_save(why))

    # --- saving on time
    def _activity(self, *, has_turn: bool = False) -> Activity:
        self.life.idle = self.python.sleeps_after  # a lack of memory shortens it
        return Activity(
            snippets=bool(self._snippets) and not has_turn,
            commands=bool(self.commands),
            connections=self.python.has_connections,
            overlaps=self._unlock is not None,
        )

    def set_timer(self) -> None:
        """Plan the next round of saves, after an event of its `life`."""
        if self._timer is not None:
            self._timer.cancel()
        due = self.life.next_deadline(self._activity())
        if not (self._waits_for_slot or self._unlock) and due < math.inf:
            self._timer = asyncio.get_running_loop().call_later(
                due - time.monotonic(), lambda: self.background(self._save_if_due())
            )

    async def _save_if_due(self, *, has_turn: bool = False) -> None:
        if self._ledger.sessions.bucket is None:
            async with self.lock:
                await self._make_due_saves(has_turn=has_turn)
            return
        slots, captured = self._ledger.upload_slots(self.claim.address.account), asyncio.Event()
        if not has_turn and not self._waits_for_slot:
            self._waits_for_slot = True
            async with slots:
                self._waits_for_slot = False
                await self._upload_due_saves(None, captured, has_turn=False)
        # A snippet waits for no slot. If none is free for long, it goes ahead, or it would never be saved.
        elif has_turn and (
            not slots.locked() or self.life.is_save_due(time.monotonic(), self._activity(), overdue=True)
        ):
            self.background(self._upload_due_saves(slots, captured, has_turn=True))
            await captured.wait()

    async def _upload_due_saves(
        self, slots: asyncio.Semaphore | None, captured: asyncio.Event, *, has_turn: bool
    ) -> None:
        async with contextlib.AsyncExitStack() as held:
            locked = held.enter_context(contextlib.ExitStack())
            locked.callback(captured.set)
            if slots is not None and not slots.locked():
                await held.enter_async_context(slots)
            await self.lock.acquire()
            locked.callback(self.lock.release)
            if not self._uploading.locked():
                try:
                    async with self._uploading:
                        self._unlock = locked.close
                        await self._make_due_saves(has_turn=has_turn)
                finally:
                    self._unlock = None
                    self.set_timer()

    async def _make_due_saves(self, *, has_turn: bool) -> None:
        life, action = self.life, None
        while action := life.next_action(time.monotonic(), self._activity(has_turn=has_turn), action):
            try:
                if action is Action.PUBLISH:
                    await self._publish()
                elif action is Action.SAVE_FILES:
                    await self._save_files()
                else:
                    await self._save_all(sleep=action is Action.SLEEP)
            except WetwareError as error:
                life.failed(action, time.monotonic(), is_busy=isinstance(error, SandboxBusyError))
            else:
                life.succeeded(action)
        self.set_timer()

    async def _publish(self) -> None:
        """Show clients and operators what is unsaved, and why."""
        since, error = _unix_time(self.life.changed_at), self.life.save_error
        await self._store(None, lambda each: replace(each, unsaved_since=since, save_error=error))

    # --- ending
    async def report_exit(self) -> None:
        """Give up the claim of a process that has ended, unless its last snippet does so."""
        async with self._turn, self.lock:
            await uninterrupted(self._pass_on_files())

    async def _on_exit(self) -> None:
        with contextlib.suppress(WetwareError):  # it keeps its files, and the next request tries again
            await self.report_exit()

    def _why_ended(self) -> str:
        reason = self.python.ended
        return f"its interpreter was {reason}" if isinstance(reason, Killed) else f"it {reason}"

    async def _pass_on_files(self) -> None:
        """Give the files of a process that has ended to the next one. Raises `WetwareError`."""
        why, unstored = self._why_ended(), None
        await self._wait_for_upload(to_the_end=True)
        try:
            if not self.has_ended:
                await self._save_files()
        except WetwareError:
            unstored = None if self.has_ended else await self.python.snapshot_files()
        if not self.has_ended:
            await self._recover(why, unstored)

    async def _release(self, change: Callable[[Record], Record]) -> None:
        try:
            with contextlib.suppress(WetwareError):  # the next holder then finds `Record.running`
                await self._ledger.update_claimed(self.claim, change, release=True)
        finally:
            await self.end()

    async def end(self) -> None:
        """End its process, without saving."""
        if not self.has_ended:
            self.life.close()
            self.set_timer()
            self._on_end()
            await self.python.stop()
