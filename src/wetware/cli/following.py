"""Processes on other nodes, as if they ran here: their output, this command's input, and their end."""

from __future__ import annotations

import asyncio
import contextlib
import sys
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.client.remote import RemoteProcess
    from wetware.process.reasons import ExitReason

__all__ = ["drain", "feed", "follow", "kill", "tell_of"]


async def tell_of(process: RemoteProcess) -> None:
    """Print the address at which a program serves, once it does."""
    from wetware.cli.render import note
    from wetware.errors import WetwareError

    if process.site is not None:
        with contextlib.suppress(WetwareError):  # the process has ended, which is reported elsewhere
            await process.site.ready()
            note(f"{process.address}: serving at {await process.site.address()}")


async def drain(process: RemoteProcess) -> None:
    """Have a program that serves answer the requests that it has begun, and end."""
    from wetware.errors import WetwareError

    try:
        if process.site is not None:
            await process.site.drain()
    except WetwareError:
        await kill(process)


async def kill(process: RemoteProcess) -> None:
    """End a process; print an error where that fails."""
    from wetware.errors import WetwareError

    try:
        await process.kill()
    except WetwareError as problem:
        from wetware.cli.render import error

        error(f"{process.address}: {problem}")


async def follow(process: RemoteProcess, label: str, *, raw: bool) -> ExitReason:
    """Show the output of a process until it has ended, and all of its output is here."""
    from wetware.cli.streams import Destination
    from wetware.errors import BrokenError
    from wetware.spawn.process import CHUNK_BYTES

    async def show(read: Any, destination: Destination) -> None:
        try:
            while content := await read(CHUNK_BYTES):
                destination.write(content)
        except BrokenError:
            pass  # the process has ended, or its node is lost: `monitor` reports that
        finally:
            destination.close()

    out = Destination(sys.stdout.buffer, raw=raw, label=label)
    err = Destination(sys.stderr.buffer, raw=raw, label=label)
    reason, *_ = await asyncio.gather(
        process.monitor(), show(process.stdout.read, out), show(process.stderr.read, err)
    )
    return reason


def feed(processes: Sequence[RemoteProcess]) -> asyncio.Task[None]:
    """Copy this command's input to the process; of several processes, each gets all of it."""
    from wetware.cli.local_input import chunks
    from wetware.errors import WetwareError

    living = list(processes)

    async def pump() -> None:
        async for chunk in chunks():
            for process in list(living):
                try:
                    await process.stdin.write(chunk)
                except WetwareError:
                    living.remove(process)  # the process has closed its stdin, or has ended
            if not living:
                return
        for process in list(living):
            try:
                await process.stdin.write_eof()
            except WetwareError:
                continue

    return asyncio.create_task(pump())
