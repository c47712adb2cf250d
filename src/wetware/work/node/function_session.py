"""The interpreter session of a durable function."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, Self

from wetware.sandbox.guest_protocol import request_of
from wetware.sandbox.session.launcher import Launcher, Origin
from wetware.sandbox.typed_runs import typed_request, typed_result

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.process.reasons import ExitReason
    from wetware.sandbox.result import Result
    from wetware.sandbox.snapshots.session_store import SessionStore
    from wetware.sandbox.spawner import Spawner
    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.spawn.options import Options

__all__ = ["PRACTICALLY_INFINITE_SECONDS", "SLEEP_MARKER", "Session"]

PRACTICALLY_INFINITE_SECONDS: Final = 1e9
"""A timeout that never expires in practice. The account's and the function's limits still apply."""
SLEEP_MARKER: Final = re.compile(rb"\0place ([^\n]*)\n")  # written by `guest/functions.py`


class Session:
    """The interpreter of one turn of a durable function. The function's runner saves and restarts it.

    Args:
        node, options: See `Interpreter`.
        start: The CID of the function's saved state; None for its first turn.
    """

    def __init__(self, node: Spawner, options: Options, start: str | None = None) -> None:
        self._launcher = Launcher(node, options)
        self._launcher.modes = {"keep_modules": True}  # its code must not change while it runs
        self._start = start
        # Snippet 1 defines the function, and tracebacks find its source by that number.
        self._count = 0 if start is None else 1

    async def __aenter__(self) -> Self:
        self._running, _ = await self._launcher.launch(Origin(self._start, takes_inputs=True))
        self._running.is_ready = True  # a turn's CPU time need not exclude the start, which saves a snippet
        return self

    async def __aexit__(self, *_error: object) -> None:
        await self._running.close()

    @property
    def ended(self) -> ExitReason | None:
        """The exit reason of the process, or None while it runs."""
        return self._running.steps.ended

    async def run(self, source: str, *, values: Mapping[str, object] | None = None, timeout: float) -> Result:  # noqa: ASYNC109 - it interrupts the snippet
        """Run a snippet, like `Interpreter.run`."""
        self._running.check_alive()
        self._count += 1
        request = await request_of(source, values=values)
        request["name"] = f"<snippet {self._count}>"
        if (typed := self._launcher.options.typed) is not False:
            return typed_result(await self._running.run(typed_request(request), timeout), typed)
        return await self._running.run(request, timeout)

    async def import_built_ins(self, names: list[str]) -> None:
        """Import the built-in helpers before the function's source runs, so the source can redefine them."""
        await self.prepare(f"from wetware.guest.functions import {', '.join(names)}")
        self._count = 0

    async def prepare(self, source: str) -> Result:
        """Run a snippet that runs none of the function's code, and takes no number from those that do."""
        result = await self.run(source, timeout=PRACTICALLY_INFINITE_SECONDS)
        self._count -= 1
        return result

    async def save_provisionally(self, sessions: SessionStore, account: str, previous: str) -> BlobCid:
        """Save the session, and protect it from eviction until a record in the key-value store refers to it.

        Raises the errors of `Interpreter.save`.
        """
        return await sessions.store_provisionally(await self._running.snapshot(), account, previous)

    async def kill(self, reason: ExitReason) -> None:
        """End the process without running its cleanup. A running snippet returns its output so far."""
        await self._running.steps.end(reason)

    def last_sleep_source_line(self) -> str:
        """Return the source location of the function's latest long `time.sleep` call, or "" if none."""
        found = SLEEP_MARKER.findall(self._running.steps.streams.errors)
        return found[-1].decode(errors="replace") if found else ""
