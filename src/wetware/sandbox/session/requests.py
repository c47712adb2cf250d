"""A session's requests in progress: whose turn it is, and how a save waits for them or ends them."""

from __future__ import annotations

import asyncio
import contextlib
import time
from typing import TYPE_CHECKING, Protocol

from wetware.errors import BrokenError, SandboxBusyError, WetwareError
from wetware.sandbox.core.lifecycle import BUSY_WAIT_SECONDS, Lifecycle
from wetware.sandbox.core.losses import Loss, LossKind

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Sequence

__all__ = ["Requests", "RunningCommand"]


class RunningCommand(Protocol):
    """A command that has not exited."""

    pid: int

    async def kill(self) -> None: ...


class Requests:
    """The requests of one session. `async with` takes a snippet's turn.

    Args:
        life: The session's state machine.
        commands: Returns its running commands.
        set_timer: Called if its next save may have become due earlier.

    Attributes:
        turn: Held by the current snippet. Take it before the owner's lock, never after.
        snippets: The number of snippets that have the turn, or wait for it.
    """

    def __init__(
        self, life: Lifecycle, commands: Callable[[], Sequence[RunningCommand]], set_timer: Callable[[], None]
    ) -> None:
        self.turn = asyncio.Lock()
        self.snippets = 0
        self.commands = commands
        self._life = life
        self._set_timer = set_timer
        self._interruptions: dict[asyncio.Timeout, str] = {}  # each with the reason, once it is interrupted
        self._one_has_ended = asyncio.Event()

    async def __aenter__(self) -> None:
        self.snippets += 1
        try:
            await self.turn.acquire()
        except asyncio.CancelledError:
            self.snippets -= 1
            self._set_timer()
            raise

    async def __aexit__(self, *_error: object) -> None:
        self.snippets -= 1
        self.turn.release()
        self._life.touch(time.monotonic())
        self._set_timer()

    def begin_use(self) -> None:
        """Keep the session awake until `end_use`. No save that ends its process may be in progress."""
        self._life.begin_use(time.monotonic())
        self._set_timer()

    def end_use(self) -> None:
        """See `begin_use`."""
        self._life.end_use(time.monotonic())
        self._one_has_ended.set()
        self._set_timer()

    @contextlib.asynccontextmanager
    async def interruptible(self) -> AsyncIterator[None]:
        """Let `interrupt` cancel the snippet in the block, which then raises `BrokenError`."""
        interruption = asyncio.timeout(None)
        self._interruptions[interruption] = ""
        try:
            async with interruption:
                yield
        except TimeoutError:
            if not interruption.expired():
                raise
            why = self._interruptions[interruption]
            raise BrokenError(f"the sandbox's code was interrupted, because {why}") from None
        finally:
            del self._interruptions[interruption]
            self._one_has_ended.set()

    def interrupt(self, why: str) -> None:
        """Interrupt the snippets."""
        for interruption in self._interruptions:
            if not interruption.expired():
                self._interruptions[interruption] = why
                interruption.reschedule(0)

    async def kill_commands(self) -> None:
        """Kill the running commands."""
        for command in self.commands():
            with contextlib.suppress(WetwareError):  # it may just have ended
                await command.kill()

    async def wait_until_unused(self, *, force: str = "", patience: int = 1) -> None:
        """Wait `patience` times `BUSY_WAIT_SECONDS` for all requests, or raise `SandboxBusyError`.

        With `force`, which gives the reason, the snippets and commands are ended first.
        """
        if force:
            self.interrupt(force)
            if self.commands():
                self._life.report(Loss(LossKind.ENDED_WORK, detail="all subprocesses"))
            await self.kill_commands()
        try:
            async with asyncio.timeout(patience * BUSY_WAIT_SECONDS):
                while self._life.uses or self._interruptions:
                    self._one_has_ended.clear()
                    await self._one_has_ended.wait()
        except TimeoutError:
            what = next((f"the command with pid {each.pid}" for each in self.commands()), "code")
            raise SandboxBusyError(
                f"{SandboxBusyError.PREFIX}{what} is still running; wait for it, or stop it"
            ) from None
