"""Has a session's node link new native modules into a snapshot, which can take longer than a snippet waits.

Invariants:

1. A session has at most one link in progress. It outlasts its snippet's wait, but not the process.
2. A link that outlasts its wait only fills the node's caches, because its snapshot is outdated.
3. After an expired or cancelled wait, only a snippet with an import statement waits for the compiler again.
4. The guest asks for each link, so their number is bounded.
"""

from __future__ import annotations

import asyncio
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from wetware.base.uninterrupted import uninterrupted
from wetware.errors import BrokenError, ClosedError, LimitError, SandboxBusyError, WetwareError
from wetware.process.reasons import Exited

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.sandbox.session.place import Place
    from wetware.sandbox.session.requests import Requests
    from wetware.sandbox.session.running_interpreter import RunningInterpreter
    from wetware.sandbox.snapshots.saved import SavedSession

__all__ = ["Link", "LinkWait", "LinkedSession", "ModuleLinks", "StillCompilingError", "link_modules"]

MAX_LINKS: Final = 100
NOTICE_SECONDS: Final = 1.0
_MAX_ATTEMPTS: Final = 3
_REPEAT_SECONDS: Final = 10.0
"""The least wait for a link whose code is cached by now. With a short timeout, none would ever succeed."""


class StillCompilingError(Exception):
    """A snippet has stopped waiting for a link. No user sees this."""


@dataclass
class LinkWait:
    """How a paused snippet waits.

    Attributes:
        deadline: The monotonic time at which it stops waiting.
        has_import: Whether its next part has an import statement.
        on_slow: Called whenever it has waited for `NOTICE_SECONDS`.
    """

    deadline: float
    has_import: bool
    on_slow: Callable[[], None]

    async def until_done(self, task: asyncio.Task[SavedSession | None]) -> None:
        """Wait for a task without cancelling it. Raises `StillCompilingError`."""
        timer = asyncio.get_running_loop().call_later(NOTICE_SECONDS, self.on_slow)
        try:
            await asyncio.wait([task], timeout=max(self.deadline - time.monotonic(), 0))
        finally:
            timer.cancel()
        if not task.done():
            raise StillCompilingError
        if task.cancelled():
            raise ClosedError("the interpreter has ended meanwhile")


class Link(NamedTuple):
    """A snapshot without and with the new modules, and the process's `connections_made` at that time."""

    before: SavedSession
    linked: SavedSession
    connections: int


class ModuleLinks:
    """The links of one interpreter, in all the processes that keep its variables."""

    def __init__(self) -> None:
        self._count = 0
        self._is_overdue = False

    async def link(self, running: RunningInterpreter, wait: LinkWait) -> Link | None:
        """Link the modules that a process lacks, if any. Raises `StillCompilingError` or `WetwareError`."""
        if running.linking is not None:
            if not wait.has_import:
                raise StillCompilingError
            await wait.until_done(running.linking)
        if self._is_overdue:
            wait.deadline = max(wait.deadline, time.monotonic() + _REPEAT_SECONDS)
        if self._count >= MAX_LINKS:
            problem = f"it has tried to link modules {MAX_LINKS} times in this interpreter"
            raise LimitError(problem, limit="links", allowed=MAX_LINKS)
        async with running.undisturbed():
            before = await running.snapshot()
            connections = running.connections_made
        task = running.begin_link(before)
        self._count += 1
        self._is_overdue = True
        await wait.until_done(task)
        self._is_overdue = False
        if (linked := task.result()) is None:
            self._count -= 1
            return None
        return Link(before, linked, connections)


class LinkedSession(Protocol):
    """The part of `SessionOwner` that linking needs. Only the owner replaces the process."""

    links: ModuleLinks
    lock: asyncio.Lock
    place: Place
    requests: Requests

    @property
    def running(self) -> RunningInterpreter:
        """The current process, which may have died. Raises `ClosedError` if there is none."""

    @property
    def is_running(self) -> bool:
        """Whether the session has a live process."""

    async def move_to_linked(self, link: Link, /) -> None:
        """Replace the process by one with the modules; or else by one without them, and raise."""


async def link_modules(session: LinkedSession, wait: LinkWait) -> None:
    """Continue a session in a process that has the newly installed native modules. The caller has the turn.

    If that is impossible, the session keeps its state, and usually still runs. This then raises
    `StillCompilingError`, `WetwareError` or `OSError`.
    """
    running = session.running
    limits = running.limits.whole
    if {limits.total_cpu, limits.deadline} != {None}:
        raise BrokenError("a new process would reset the session's limits `total_cpu` and `deadline`")
    for _ in range(_MAX_ATTEMPTS):
        for command in session.requests.commands():
            raise SandboxBusyError(
                f"the command with pid {command.pid} is still running: wait for it, or stop it"
            )
        link = await session.links.link(running, wait)  # this can take a minute, and delays no request
        if link is None:
            return
        async with session.lock, running.undisturbed():
            if not session.is_running or session.running is not running:
                raise ClosedError("the interpreter has ended meanwhile")
            if running.connections_made == link.connections:  # otherwise the files may have changed
                await _confirm(session.place)
                await uninterrupted(session.move_to_linked(link))
                return
    raise SandboxBusyError("commands or file transfers keep using its files: wait for them")


async def _confirm(place: Place) -> None:
    """Raise if the place would neither let a new process start, nor store the variables."""
    try:
        await place.confirm(Exited(0))
    except WetwareError as error:
        raise SandboxBusyError(f"it cannot be saved now ({error}): wait for its store") from None
