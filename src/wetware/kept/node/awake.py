"""A sandbox that is awake on this node: when it is saved, and how it ends.

Invariants:

1. Requests begin under `lock`, and a save holds it, so nothing changes between the last save and the end.
2. The claim is checked after each request, so a node that has lost its lease gives no answer.
3. A sandbox that cannot be saved stays awake, and is tried again at growing intervals.
4. Its files are saved on time, whatever runs. A due save of its variables takes the next snippet's turn.
5. With a bucket, a save on a timer releases `lock` while it uploads, so a slow bucket delays no request. Such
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
from wetware.kept.node.ledger import FencedError
from wetware.kept.records import NoSandboxError, SandboxBusyError, StateLostError
from wetware.process.reasons import Killed
from wetware.sandbox.background_work import notice_of
from wetware.sandbox.named_interpreter import kept_state

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine

    from wetware.kept.node.commands import SharedCommand
    from wetware.kept.node.interpreter import KeptInterpreter
    from wetware.kept.node.ledger import Claim, Ledger, Record
    from wetware.sandbox.snapshots.saved import SavedSession

__all__ = ["AwakeSandbox"]

CHECKPOINT_SECONDS: Final = 45.0
"""How long changes stay unsaved in a sandbox that does not sleep. The rest of a minute is for saving."""
PUBLISH_SECONDS: Final = 5.0
"""How long changes stay unsaved before the record says so, which costs a write."""
BUSY_WAIT_SECONDS: Final = 2.0
"""How long a requested save waits for the requests in progress."""
MAX_WAITING_SNIPPETS: Final = 32
_ABANDONED_WAIT_SECONDS: Final = 10.0
_MAX_ERROR_LENGTH: Final = 300

_log = logging.getLogger("wetware.kept")


def _unix_time(monotonic: float | None) -> float:
    return 0.0 if monotonic is None else max(time.time() - time.monotonic() + monotonic, 0.0)


class AwakeSandbox:
    """A claimed sandbox and its process.

    Args:
        ledger, claim, python: The records, the claim, and the process.
        lock: The node's lock for this sandbox.
        background: Starts a task.
        on_end: Called once it no longer takes requests.
        restart: Replaces it with a new process that starts from a snapshot, given why.

    Attributes:
        commands: Its running commands, by pid.
        uses: The number of requests and commands in progress.
        last_used: When the last of them ended, by the monotonic clock.
        has_notice: Whether its record may have a loss that is not yet reported.
        save_error: Why its saves fail; usually empty.
    """

    def __init__(
        self,
        ledger: Ledger,
        claim: Claim,
        python: KeptInterpreter,
        lock: asyncio.Lock,
        background: Callable[[Coroutine[object, None, None]], object],
        on_end: Callable[[], object],
        restart: Callable[[SavedSession, str], Awaitable[None]],
    ) -> None:
        self.claim, self.python, self.lock, self.background = claim, python, lock, background
        self._ledger, self._on_end, self._restart = ledger, on_end, restart
        self.commands: dict[int, SharedCommand] = {}
        self.uses = self._snippets = 0
        self.has_ended = self.has_notice = False
        self.last_used = time.monotonic()
        self._changed_at: float | None = None
        self._retry_seconds = self._retry_at = 0.0
        self._unused, self._turn = asyncio.Event(), asyncio.Lock()
        self._unused.set()
        self._stopping = self._unsaved = self.save_error = ""
        self._files_due, self._publish_at = self.last_used + CHECKPOINT_SECONDS, math.inf
        self._has_captured = self._has_warned = self._overtakes_requests = False
        self._interruption: asyncio.Timeout | None = None
        self._running: asyncio.Task[object] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._waits_for_slot, self._uploading = False, asyncio.Lock()
        self._unlock: Callable[[], None] | None = None  # set during a save that may release `lock`
        self._set_timer()
        python.on_exit(lambda: self.has_ended or background(self._on_exit()))

    # --- requests
    def begin_use(self) -> None:
        """Keep it awake until `end_use`. The caller holds `lock`, or has another use in progress."""
        self.uses += 1
        self._unused.clear()
        self._note_change()

    def _note_change(self) -> None:
        if self._changed_at is None:
            self._changed_at = now = time.monotonic()
            self._files_due = min(self._files_due, now + CHECKPOINT_SECONDS)
            self._publish_at = now + PUBLISH_SECONDS
            self._set_timer()

    def end_use(self) -> None:
        """See `begin_use`."""
        self.uses -= 1
        if not self.uses:
            self.last_used = time.monotonic()
            self._unused.set()
            self._set_timer()

    @contextlib.asynccontextmanager
    async def turn(self) -> AsyncIterator[None]:
        """Wait until the earlier snippets have run. Raises `LimitError` if too many wait."""
        if self._snippets > MAX_WAITING_SNIPPETS:
            raise LimitError(
                f"{MAX_WAITING_SNIPPETS} snippets are waiting for this sandbox: wait for their results",
                limit="waiting snippets",
                allowed=MAX_WAITING_SNIPPETS,
            )
        self._snippets += 1
        try:
            async with self._turn:
                if not self._stopping and self._is_due(self._variables_due()):
                    await uninterrupted(self._save_if_due(has_turn=True))
                if self.has_ended or self._stopping or not self.python.alive:
                    await self._ledger.get(self.claim.address)
                    raise BrokenError("the sandbox was restarted before this snippet ran: send it again")
                self._running = asyncio.current_task()
                try:
                    async with asyncio.timeout(None) as self._interruption:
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

    async def notice_after_snippet(self) -> str:
        """Check the claim, and return any loss that is not yet reported. The caller has the turn."""
        record = await self.check()
        if not self.python.alive:
            async with self.lock:
                await uninterrupted(self._pass_on_files())
            if (notice := (await self._ledger.get(self.claim.address)).record.notice) != record.notice:
                return notice
            return record.after_loss(self._why_ended()).notice  # the store has refused it
        return (await self.record_warnings() or record).report

    async def record_warnings(self) -> Record | None:
        """Add ended work and a failure of saves to the record. Return that, if there was any to add."""
        ended, failure = self.python.notice, ""
        if self.save_error and not self._has_warned:
            failure = f"The sandbox cannot be saved, so a crash would lose its changes: {self.save_error}"

        def change(record: Record) -> Record:
            return record.with_warning(ended).with_warning(failure)

        if ended or failure:
            with contextlib.suppress(WetwareError):  # the request has run, and the next one tries again
                former = await self._ledger.update_claimed(self.claim, change)
                self.python.notice = self.python.notice.removeprefix(ended).lstrip()
                self._has_warned |= bool(failure)
                return change(former.record)
        return None

    async def report_loss(self, known: str = "") -> None:
        """Raise `StateLostError` for a loss that is not yet reported, unless its notice is `known`."""
        if self.has_notice and not known.startswith(notice := (await self.check()).notice):
            raise StateLostError.of(notice)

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

    async def sleep_if_unused(self) -> None:
        """Put it to sleep, so that it wakes in a new process, unless that would end or delay anything."""
        if not self.uses and not self.python.has_connections and self._is_due(self._retry_at):
            try:
                await self.save(sleep=True)
            except WetwareError:
                self._retry_at = self._next_attempt()

    async def save_without_waiting(self) -> bool:
        """Take `lock`, and save it, or only its files if it is busy. Return whether nothing is left out."""
        if (bucket := self._ledger.sessions.bucket) and bucket.problem:  # an upload would stall its requests
            return self._changed_at is None
        async with self.lock:
            await self._wait_for_upload()
            if self.has_ended:
                return not self._unsaved
            if self._changed_at is not None and not self.uses:
                with contextlib.suppress(SandboxBusyError):
                    await self._save_all()
                    return True
            await self._save_files()
            return self._changed_at is None

    async def _end_requests(self) -> None:
        if self._interruption is not None and not self._interruption.expired():
            self._interruption.reschedule(0)
        for command in list(self.commands.values()):
            self.python.notice = notice_of("all subprocesses")
            with contextlib.suppress(WetwareError):  # it may just have ended
                await command.kill()
        with contextlib.suppress(SandboxBusyError):  # a request may wait for its client, or for `lock`
            await self._wait_until_unused()

    async def _save_all(self, *, sleep: bool = False, pause: bool = False) -> None:
        begun, uses, snippets = time.monotonic(), self.uses, self.python.snippets

        def changed_at() -> float | None:
            # A request that is in progress, or starts during an upload, makes changes after the snapshot.
            return begun if (uses or self.uses or self.last_used > begun) and not sleep else None

        def change(record: Record) -> Record:
            record = replace(
                record,
                running=not sleep,
                snippets=snippets if self._unlock else self.python.snippets,
                unsaved_since=_unix_time(changed_at()),
                save_error="",
            ).with_warning(notice)
            return record.as_paused() if pause else record

        async with self._saving():
            self._has_captured = False
            if self._changed_at is None and await self.python.snapshot_files() is not None:
                self._note_change()  # tasks and threads also write between requests
            force = bool(self._stopping)
            snapshot = None if self._changed_at is None else await self.python.snapshot(force=force)
            self._has_captured, notice = True, self.python.notice
            await self._store(snapshot, change, release=sleep)
        self._changed_at, self._retry_seconds, self._retry_at, self.save_error = changed_at(), 0.0, 0.0, ""
        self._files_due, self._publish_at = begun + CHECKPOINT_SECONDS, math.inf
        if self._changed_at is not None and not uses:  # the record may be from before those changes
            self._publish_at = time.monotonic() + PUBLISH_SECONDS
        self._has_warned, self.python.notice = False, self.python.notice.removeprefix(notice).lstrip()
        if sleep:
            await self.end()

    async def _save_files(self) -> None:
        """Save its files with the variables of the last save, whatever its code is doing."""
        begun = time.monotonic()
        async with self._saving():
            if (snapshot := await self.python.snapshot_files()) is not None:
                self._note_change()
                await self._store(snapshot, lambda each: replace(each, files_saved=each.saved))
        self._files_due = begun + CHECKPOINT_SECONDS

    async def _end_with_files(self, why: str, *, pause: bool = False) -> None:
        """Save its files, and end it with a notice. If that fails, raise, and leave it awake."""
        await self._save_files()
        self._unsaved = f"only its files were saved: {why}"
        state = kept_state(variables=self.python.has_saved_variables)
        await self._release(lambda each: (each.as_paused() if pause else each).after_loss(why, state))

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
                if not self.save_error:
                    _log.warning(
                        "cannot save sandbox %s of %s: %r", *reversed(self.claim.address), str(error)
                    )
                self._set_save_error(str(error)[:_MAX_ERROR_LENGTH])
            raise

    def _set_save_error(self, text: str) -> None:
        if text != self.save_error:
            self.save_error, self._publish_at = text, 0.0
            self._has_warned &= bool(text)
            self._set_timer()

    async def force_sleep(self, why: str) -> str:
        """End its process in any case, and return what could not be saved."""
        try:
            await self.save(sleep=True, force=why)
        except NoSandboxError:
            pass
        except WetwareError as error:
            await self._give_up(f"{why}, and the save failed ({error})")
        return "" if self._changed_at is None else self._unsaved

    async def _give_up(self, why: str) -> None:
        self._unsaved = why
        if not self.has_ended:
            try:
                await self._end_with_files(why)  # they may fit where its memory did not
            except WetwareError:
                await self._release(lambda each: each.after_loss(why))

    # --- saving on time
    def _variables_due(self) -> float:
        """Return when it should next be saved whole, once no snippet runs."""
        due = math.inf if self.uses else self.last_used + self.python.sleeps_after
        if self._changed_at is not None and not self.commands:
            due = min(due, self._changed_at + CHECKPOINT_SECONDS)
        return max(due, self._retry_at)

    def _set_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        due = min(self._files_due, self._publish_at, math.inf if self._snippets else self._variables_due())
        if not (self.has_ended or self._waits_for_slot or self._unlock) and due < math.inf:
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
        elif has_turn and (not slots.locked() or self._is_due(self._variables_due() + CHECKPOINT_SECONDS)):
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
                    self._set_timer()

    async def _make_due_saves(self, *, has_turn: bool) -> None:
        has_failed = False
        if self._is_due(self._variables_due()) and (has_turn or not self._snippets):
            try:
                await self._save_or_sleep()
            except WetwareError as error:
                has_failed = not isinstance(error, SandboxBusyError)
                self._retry_at, self._files_due = self._next_attempt(), 0.0
        if self._is_due(self._files_due):
            try:
                await self._save_files()
            except WetwareError:
                self._files_due = self._retry_at = self._retry_at if has_failed else self._next_attempt()
            else:
                if not has_failed:
                    self._set_save_error("")
        if self._is_due(self._publish_at):
            await self._publish()
        self._set_timer()

    def _is_due(self, when: float) -> bool:
        return not self.has_ended and time.monotonic() >= when

    def _next_attempt(self) -> float:
        self._retry_seconds = min(2 * self._retry_seconds or 1.0, CHECKPOINT_SECONDS)
        return time.monotonic() + self._retry_seconds

    async def _save_or_sleep(self) -> None:
        is_idle = not self.uses and self._is_due(self.last_used + self.python.sleeps_after)
        if self._unlock and self._changed_at is not None:
            await self._save_all()  # if it is still idle afterwards, it sleeps without another upload
            return
        if (sleep := is_idle and not self.python.has_connections) or self._changed_at is not None:
            await self._save_all(sleep=sleep)
        if is_idle:  # look at its connections again later
            self._retry_at = time.monotonic() + min(max(self.python.sleeps_after, 1.0), CHECKPOINT_SECONDS)

    async def _publish(self) -> None:
        """Show clients and operators what is unsaved, and why."""
        since, error = _unix_time(self._changed_at), self.save_error
        try:
            await self._store(None, lambda each: replace(each, unsaved_since=since, save_error=error))
            self._publish_at = math.inf
        except WetwareError:
            self._publish_at = time.monotonic() + PUBLISH_SECONDS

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
        why = self._why_ended()
        await self._wait_for_upload(to_the_end=True)
        if not self.has_ended:
            with contextlib.suppress(WetwareError):
                await self._end_with_files(why)
        # Only a running sandbox could remove the files that do not fit into the store.
        if not self.has_ended and (snapshot := await self.python.snapshot_files()) is not None:
            await self._restart(snapshot, why)

    async def _release(self, change: Callable[[Record], Record]) -> None:
        try:
            with contextlib.suppress(WetwareError):  # the next holder then finds `Record.running`
                await self._ledger.update_claimed(self.claim, change, release=True)
        finally:
            await self.end()

    async def end(self) -> None:
        """End its process, without saving."""
        if not self.has_ended:
            self.has_ended = True
            self._set_timer()
            self._on_end()
            await self.python.stop()
