"""Takes a named session's process from its client, to save it before the node stops."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final

from wetware.errors import WetwareError
from wetware.kept.records import SandboxBusyError
from wetware.sandbox import old_guests
from wetware.sandbox.core.lifecycle import END_SECONDS
from wetware.sandbox.replies import encode_request
from wetware.sandbox.snapshots.saved import SessionLimits

if TYPE_CHECKING:
    from wetware.base.guest_protocol.snippet_request import Request
    from wetware.host.process import Process
    from wetware.sandbox.snapshots.session_store import LoadedSession, SessionStore

__all__ = ["last_snapshot"]

_CAPTURE_SECONDS: Final = 20.0


async def last_snapshot(process: Process, sessions: SessionStore) -> LoadedSession | None:
    """Interrupt a process, capture it, and kill it. Return None if it has ended or does not react."""
    stdin, process.stdin = process.stdin, None  # or its client could run code after the snapshot
    end_all: Request = {"action": "end_all", "name": "<stop>", "values": {}, "files": {}}
    end_all = old_guests.translate(end_all, old_guests.background_work_source())
    try:
        for seconds in (0.0, 0.5, END_SECONDS):
            if stdin is None or not process.entry.live:
                break
            try:
                async with asyncio.timeout(_CAPTURE_SECONDS):
                    if seconds:  # the reply goes to the client, and an earlier request would interrupt this
                        await stdin.write(encode_request(end_all))
                        await asyncio.sleep(seconds)
                    prepare = stdin.write(encode_request({"rest": True}))  # it interrupts a snippet
                    capture = await sessions.capture_when_idle(process, prepare)
                process.kill()  # at once, or its client could still write files
                return await sessions.snapshot_from_capture(capture, SessionLimits(process.fiber.limits))
            except (WetwareError, OSError) as error:
                if getattr(error, "error_code", "") != SandboxBusyError.error_code:
                    break
    finally:
        process.kill()
    return None
