"""The interpreter session of a durable function."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from wetware.sandbox.interpreter import Interpreter

if TYPE_CHECKING:
    from wetware.process.reasons import ExitReason
    from wetware.sandbox.snapshots.session_store import SessionStore
    from wetware.services.blobs.core.blob_cid import BlobCid

__all__ = ["PRACTICALLY_INFINITE_SECONDS", "SLEEP_MARKER", "Session"]

PRACTICALLY_INFINITE_SECONDS: Final = 1e9
"""A timeout that never expires in practice. The account's and the function's limits still apply."""
SLEEP_MARKER: Final = re.compile(rb"\0place ([^\n]*)\n")  # written by `guest/functions.py`


class Session(Interpreter):
    """The Python interpreter session in which a durable function runs."""

    async def _start_process(self) -> None:
        self.modes = {"keep_modules": True}  # its code must not change while it runs
        await super()._start_process()
        self._is_starting = False  # a step's CPU time need not exclude the start, which saves a snippet
        if self._start is not None:
            self._count = 1  # snippet 1 defined the function, and tracebacks find its source by that number

    async def import_built_ins(self, names: list[str]) -> None:
        """Import the built-in helpers before the function's source runs, so the source can redefine them."""
        await self.run(
            f"from wetware.guest.functions import {', '.join(names)}", timeout=PRACTICALLY_INFINITE_SECONDS
        )
        self._count = 0

    async def save_provisionally(self, sessions: SessionStore, account: str, previous: str) -> BlobCid:
        """Save the session, and protect it from eviction until a record in the key-value store refers to it.

        Raises the errors of `save`.
        """
        # A node of an earlier release may run the next turn.
        return await sessions.store_provisionally(await self._capture_state(), account, previous, packs=False)

    async def kill(self, reason: ExitReason) -> None:
        """End the process without running its cleanup. A running snippet returns its output so far."""
        await self._kill(reason)

    def last_sleep_source_line(self) -> str:
        """Return the source location of the function's latest long `time.sleep` call, or "" if none."""
        found = [] if self._process is None else SLEEP_MARKER.findall(self._streams.errors)
        return found[-1].decode(errors="replace") if found else ""
