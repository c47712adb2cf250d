"""A sandbox that is awake on this node: when it is saved, and how it ends.

Invariants:

1. Requests begin under `lock`, and a save holds it, so nothing changes between the last save and the end.
2. The claim is checked after each request, so a node that has lost its lease gives no answer.
3. A sandbox that cannot be saved stays awake, and is tried again at growing intervals.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError, LimitError, WetwareError
from wetware.kept.node.ledger import FencedError
from wetware.kept.records import NoSandboxError, SandboxBusyError, StateLostError

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Coroutine

    from wetware.kept.node.commands import SharedCommand
    from wetware.kept.node.interpreter import KeptInterpreter
    from wetware.kept.node.ledger import Claim, Ledger, Record
    from wetware.sandbox.snapshots.saved import SavedSession

__all__ = ["AwakeSandbox"]

CHECKPOINT_SECONDS: Final = 60.0
"""How long changes stay unsaved in a sandbox that is used too often to sleep."""
BUSY_WAIT_SECONDS: Final = 2.0
"""How long a requested save waits for the requests in progress."""
MAX_RETRY_SECONDS: Final = 60.0
MAX_WAITING_SNIPPETS: Final = 32

_log = logging.getLogger("wetware.kept")


class AwakeSandbox:
    """A claimed sandbox and its process.

    Args:
        ledger, claim, python: The records, the claim, and the process.
        lock: The node's lock for this sandbox.
        background: Starts a task.
        on_end: Called once it no longer takes requests.

    Attributes:
        commands: Its running commands, by pid.
        uses: The number of requests and commands in progress.
        last_used: When the last of them ended, by the monotonic clock.
        has_notice: Whether its record may have a loss that is not yet reported.
    """

    def __init__(
        self,
        ledger: Ledger,
        claim: Claim,
        python: KeptInterpreter,
        lock: asyncio.Lock,
        background: Callable[[Coroutine[object, None, None]], object],
        on_end: Callable[[], object],
    ) -> None:
        self.claim, self.python, self.lock, self.background = claim, python, lock, background
        self._ledger, self._on_end = ledger, on_end
        self.commands: dict[int, SharedCommand] = {}
        self.uses = self._snippets = 0
        self.has_ended = self.has_notice = False
        self.last_used = time.monotonic()
        self._changed_at: float | None = None
        self._retry_seconds = self._retry_at = 0.0
        self._unused, self._turn = asyncio.Event(), asyncio.Lock()
        self._unused.set()
        self._stopping = ""
        self._interruption: asyncio.Timeout | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._set_timer()
        python.on_exit(lambda: self.has_ended or background(self.report_exit()))

    # --- requests
    def begin_use(self) -> None:
        """Keep it awake until `end_use`. The caller holds `lock`, or has another use in progress."""
        self.uses += 1
        self._unused.clear()
        self._changed_at = self._changed_at or time.monotonic()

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
                if self.has_ended or self._stopping or not self.python.alive:
                    await self._ledger.get(self.claim.address)
                    raise BrokenError("the sandbox was restarted before this snippet ran: send it again")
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
                    self._interruption = None
        finally:
            self._snippets -= 1

    async def check(self) -> Record:
        """Return its record. If the claim has ended, end the process, and raise like `Ledger.check`."""
        try:
            return (await self._ledger.check(self.claim)).record
        except (FencedError, NoSandboxError):
            await self.end()
            raise

    async def notice_after_snippet(self) -> str:
        """Check the claim, and return any loss that is not yet reported. The caller has the turn."""
        record = await self.check()
        if not self.python.alive:
            why = f"it {self.python.ended}"
            async with self.lock:
                await self._release(lambda each: each.after_loss(why))
            return record.after_loss(why).notice
        return record.notice

    async def report_loss(self, known: str = "") -> None:
        """Raise `StateLostError` for a loss that is not yet reported, unless its notice is `known`."""
        if self.has_notice and (notice := (await self.check()).notice) not in ("", known):
            raise StateLostError.of(notice)

    # --- saving; the callers of these methods hold `lock`
    async def snapshot(self) -> SavedSession:
        """Capture its state, once no request is in progress. Raises `SandboxBusyError` if it stays busy."""
        await self._wait_until_unused()
        return await self.python.snapshot()

    async def _wait_until_unused(self) -> None:
        try:
            async with asyncio.timeout(BUSY_WAIT_SECONDS):
                await self._unused.wait()
        except TimeoutError:
            what = f"the command with pid {min(self.commands)}" if self.commands else "code"
            raise SandboxBusyError(
                f"{SandboxBusyError.PREFIX}{what} is still running; wait for it, or stop it"
            ) from None

    async def save(self, *, sleep: bool = False, pause: bool = False) -> None:
        """Save it. With `sleep`, also end its process and its claim; with `pause`, also stop its timeout."""

        def change(record: Record) -> Record:
            record = replace(record, running=not sleep, snippets=self.python.snippets)
            return record.as_paused() if pause else record

        try:
            if self._changed_at is not None:
                await self._wait_until_unused()
                async with self._ledger.save_slots(self.claim.address.account):
                    await self._ledger.save(self.claim, await self.snapshot(), change, release=sleep)
            else:
                await self._ledger.update_claimed(self.claim, change, release=sleep)
        except (FencedError, NoSandboxError):
            await self.end()
            raise
        self._changed_at, self._retry_seconds, self._retry_at = None, 0.0, 0.0
        if sleep:
            await self.end()

    async def force_sleep(self, why: str, *, pause: bool = False) -> str:
        """Interrupt its code, kill its commands, and end its process. Return why the save failed, or ""."""
        self._stopping = why
        if self._interruption is not None and not self._interruption.expired():
            self._interruption.reschedule(0)
        try:
            for command in list(self.commands.values()):
                with contextlib.suppress(WetwareError):  # it may just have ended
                    await command.kill()
            await self.save(sleep=True, pause=pause)
        except WetwareError as error:
            lost = f"{why}, and the save failed ({error})"
            await self._release(lambda each: (each.as_paused() if pause else each).after_loss(lost))
            return "" if self._changed_at is None or isinstance(error, NoSandboxError) else str(error)
        return ""

    def _next_save(self) -> float:
        due = self.last_used + self.python.sleeps_after
        if self._changed_at is not None:
            due = min(due, self._changed_at + CHECKPOINT_SECONDS)
        return max(due, self._retry_at)

    def _set_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        if not self.has_ended:
            self._timer = asyncio.get_running_loop().call_later(
                self._next_save() - time.monotonic(), lambda: self.background(self._save_if_due())
            )

    async def _save_if_due(self) -> None:
        async with self.lock:
            if self.has_ended or self.uses:  # the end of the use sets the timer again
                return
            try:
                if (now := time.monotonic()) >= self._next_save():
                    is_idle = now >= self.last_used + self.python.sleeps_after
                    if (sleep := is_idle and not self.python.has_connections) or self._changed_at is not None:
                        await self.save(sleep=sleep)
                    if is_idle:  # look at its connections again later
                        self._retry_at = now + min(max(self.python.sleeps_after, 1.0), CHECKPOINT_SECONDS)
            except WetwareError as error:
                if not self._retry_seconds and not isinstance(error, NoSandboxError):
                    _log.warning(
                        "cannot save sandbox %s of %s: %r", *reversed(self.claim.address), str(error)
                    )
                self._retry_seconds = min(2 * self._retry_seconds or 1.0, MAX_RETRY_SECONDS)
                self._retry_at = time.monotonic() + self._retry_seconds
            self._set_timer()

    # --- ending
    async def report_exit(self) -> None:
        """Give up the claim of a process that has ended, unless its last snippet does so."""
        async with self._turn, self.lock:
            if not self.has_ended:
                await self._release(lambda record: record.after_loss(f"it {self.python.ended}"))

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
