"""Orders the concurrent deployments of one application.

    work/ACCOUNT/applications/~owner/lock/NAME       held while a deployment plans and writes, or prunes
    work/ACCOUNT/applications/~owner/pruning/NAME    names the latest deployment, if that one will prune

The lock is not held while a deployment waits for its services, so that a fix can overtake a stuck release.
The overtaken one must then prune nothing: the newer file may declare those parts again.

Tests: `tests/cli/test_cli_apply.py`.
"""

from __future__ import annotations

import contextlib
import secrets
from typing import TYPE_CHECKING

from wetware.cli.render import note
from wetware.errors import BrokenError, LimitError
from wetware.kv.tenure import LeaseLostError
from wetware.work.ownership import OWNERSHIP_PREFIX

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from wetware.work.access import Access

__all__ = ["Turns"]


class Turns:
    """One deployment's place among the deployments of an application."""

    def __init__(self, access: Access, application: str) -> None:
        self._call = access.call_with_record_store
        self._application = application
        self._lock = f"{OWNERSHIP_PREFIX}lock/{application}"
        self._pruning = f"{OWNERSHIP_PREFIX}pruning/{application}"
        self._id = secrets.token_hex(16).encode()
        self._has_announced = False

    @contextlib.asynccontextmanager
    async def turn(self) -> AsyncIterator[None]:
        """Wait until no other deployment changes the application, and keep others waiting."""
        if await self._call(lambda store: store.get(self._lock)):
            note(f"waiting for another `ww apply` of {self._application!r}")
        try:
            async with contextlib.AsyncExitStack() as held:
                # A full store must not prevent the pruning that frees it.
                with contextlib.suppress(LimitError):
                    await self._call(lambda store: held.enter_async_context(store.lock(self._lock)))
                yield
        except LeaseLostError as error:
            raise BrokenError(
                f"this deployment has lost its lock on {self._application!r}, and may be incomplete: "
                "run `ww apply` again"
            ) from error

    async def announce(self, *, will_prune: bool) -> None:
        """Become the latest deployment, which stops earlier ones from pruning."""
        if await self._call(lambda store: store.get(self._pruning)):
            await self._call(lambda store: store.delete(self._pruning))
        if will_prune:
            with contextlib.suppress(LimitError):  # as for the lock
                await self._call(lambda store: store.put(self._pruning, self._id))
                self._has_announced = True

    async def finish(self) -> bool:
        """Withdraw the announcement. Return False if another deployment has started since."""
        if not self._has_announced:
            return True
        latest = await self._call(lambda store: store.get(self._pruning))
        if latest is None or latest.value != self._id:
            return False
        await self._call(lambda store: store.delete(self._pruning))
        return True
