"""Freezes the processes of a sandbox or named session while another node may have taken it over.

Tests: `tests/kept/test_cut_off.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final

from wetware.errors import WetwareError
from wetware.host.process import Process
from wetware.kept.node.ledger import FencedError
from wetware.kept.records import NoSandboxError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.kept.node.ledger import Claim, Ledger, Record
    from wetware.work.node.node_lease import NodeLease

__all__ = ["ClaimGuard"]

_RETRY_SECONDS: Final = 0.5


class ClaimGuard:
    """Lets a process run only while its claim is certain.

    `on_lost` must end the process. `on_confirmed` gets the record after each check that the claim has passed.

    Attributes:
        claim: The claim.
        process: Returns the current process, if there is one.
        thawed: Set unless the process is frozen.
    """

    def __init__(
        self,
        ledger: Ledger,
        lease: NodeLease,
        claim: Claim,
        process: Callable[[], Process | None],
        on_lost: Callable[[], Awaitable[object]],
        on_confirmed: Callable[[Record], object],
    ) -> None:
        self.claim, self.process, self.thawed = claim, process, asyncio.Event()
        self.thawed.set()
        self._ledger, self._lease = ledger, lease
        self._is_closed = False
        self._doubts = 0  # an answer of the store that was asked for before the last doubt may be outdated
        self._on_lost, self._on_confirmed = on_lost, on_confirmed
        self._frozen: list[Process] = []
        self._checking: asyncio.Task[None] | None = None

    @property
    def is_certain(self) -> bool:
        """Whether the claim is neither in doubt nor lost."""
        return self.thawed.is_set() and not self._is_closed

    def freeze(self) -> None:
        """Suspend the process and its descendants until the store has confirmed the claim."""
        if not self._is_closed:
            self.thawed.clear()
            self._suspend()
            self.check()

    def _suspend(self) -> None:
        found: list[object] = [self.process()]
        while found:
            if isinstance(process := found.pop(), Process):
                found += (child.what for child in (process.entry.children or {}).values())
                if process.entry.live and not process.entry.suspended:  # an operator's pause must last
                    process.pause(force=True)
                    self._frozen.append(process)

    def check(self) -> None:
        """Check the claim in the background, until the store responds."""
        self._doubts += 1
        if self._checking is None or self._checking.done():
            self._checking = asyncio.create_task(self._check(), name="kept sandboxes")

    async def _check(self) -> None:
        while not self._is_closed:
            check = self._doubts
            with contextlib.suppress(WetwareError):
                try:
                    await self._lease.take()
                    entry = await self._ledger.check(self.claim)
                except FencedError, NoSandboxError:
                    self.close()  # `on_lost` may wait for a save, which would wait for the frozen process
                    await self._on_lost()
                    return
                if self._lease.is_confirmed and check == self._doubts and not self._is_closed:
                    while self._frozen:
                        self._frozen.pop().resume()
                    self.thawed.set()
                    self._on_confirmed(entry.record)
                    return
            await asyncio.sleep(_RETRY_SECONDS if self._doubts == check else 0)

    def close(self) -> None:
        """Stop guarding, because the process is being ended. What is frozen never continues."""
        self._is_closed = True
        self.claim.new_lease = None
        while self._frozen:
            self._frozen.pop().kill()
        self.thawed.set()
        if self._checking is not None and self._checking is not asyncio.current_task():
            self._checking.cancel()
