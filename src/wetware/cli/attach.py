"""Attach to remote processes: show their output, forward this command's input, and wait for them to exit."""

from __future__ import annotations

import asyncio
import contextlib
import sys
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from wetware.client.remote import RemoteProcess
    from wetware.process.reasons import ExitReason

__all__ = ["drain", "forward_stdin", "kill", "print_site_address", "stream_output_until_exit"]


async def print_site_address(process: RemoteProcess) -> None:
    """Print a web application's address once it is ready."""
    from wetware.cli.render import note
    from wetware.errors import WetwareError

    if process.site is not None:
        with contextlib.suppress(WetwareError):  # the process has exited, which is reported elsewhere
            await process.site.ready()
            note(f"{process.address}: serving at {await process.site.address()}")


async def drain(process: RemoteProcess) -> None:
    """Let a web application finish its in-flight requests and exit. If that fails, kill it."""
    from wetware.errors import WetwareError

    try:
        if process.site is not None:
            await process.site.drain()
    except WetwareError:
        await kill(process)


async def kill(process: RemoteProcess) -> None:
    """Kill a process, and print an error if that fails."""
    from wetware.errors import WetwareError

    try:
        await process.kill()
    except WetwareError as problem:
        from wetware.cli.render import error

        error(f"{process.address}: {problem}")


async def stream_output_until_exit(process: RemoteProcess, label: str, *, raw: bool) -> ExitReason:
    """Stream a process's output until it has exited and all output has arrived. Return the exit reason."""
    from wetware.cli.streams import Destination
    from wetware.errors import BrokenError
    from wetware.spawn.process import CHUNK_BYTES

    async def show(read: Any, destination: Destination) -> None:
        try:
            while content := await read(CHUNK_BYTES):
                destination.write(content)
        except BrokenError:
            pass  # the process has exited, or its node is lost: `monitor` reports that
        finally:
            destination.close()

    out = Destination(sys.stdout.buffer, raw=raw, label=label)
    err = Destination(sys.stderr.buffer, raw=raw, label=label)
    reason, *_ = await asyncio.gather(
        process.monitor(), show(process.stdout.read, out), show(process.stderr.read, err)
    )
    return reason


@contextlib.contextmanager
def forward_stdin(processes: Sequence[RemoteProcess]) -> Iterator[None]:
    """Copy this command's stdin to each of the processes while the block runs.

    If a read fails, kill the processes, and raise `CommandError` at the end of the block.
    """
    from wetware.admin.command_error import CommandError
    from wetware.cli.local_input import read_chunks
    from wetware.errors import WetwareError

    living = list(processes)
    failures: list[CommandError] = []

    async def pump() -> None:
        async for chunk in read_chunks():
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

    async def pump_or_kill() -> None:
        try:
            await pump()
        except CommandError as failure:
            failures.append(failure)
            await asyncio.gather(*map(kill, living))  # after an EOF, they would take a part for the whole

    pumping = asyncio.create_task(pump_or_kill())
    try:
        yield
    finally:
        pumping.cancel()
    if failures:
        raise failures[0]
