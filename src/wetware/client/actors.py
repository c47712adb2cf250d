"""Starts actors on other nodes."""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final

from wetware.errors import WetwareError
from wetware.sandbox.packages import bundle_with_packages
from wetware.spawn.actors import process_of, start_actor
from wetware.spawn.options import Kind

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence

    from wetware.client.remote_process import RemoteProcess
    from wetware.spawn.actors import Actor
    from wetware.spawn.calls.handles import Conventions

__all__ = ["start_remote_actor"]

_holds: Final[set[asyncio.Task[None]]] = set()


async def start_remote_actor(
    spawn: Callable[..., Awaitable[RemoteProcess]],
    factory: object,
    args: Sequence[object],
    options: Mapping[str, object],
    conventions: Conventions | None = None,
) -> Actor[RemoteProcess]:
    """Like `start_actor`. Unless the actor is detached, inherit its output, and hold it until it ends."""
    if options.get("detached"):
        return await start_actor(
            spawn, factory, args, options, Kind.REMOTE_SPAWN, bundle_with_packages, conventions
        )

    async def spawn_with_output(program: bytes, **spec: object) -> RemoteProcess:
        return await spawn(program, **{"stdout": "inherit", "stderr": "inherit", **spec})

    actor = await start_actor(
        spawn_with_output, factory, args, options, Kind.REMOTE_SPAWN, bundle_with_packages, conventions
    )
    hold = asyncio.create_task(_hold(process_of(actor)), name="hold an actor")
    _holds.add(hold)
    hold.add_done_callback(_holds.discard)
    return actor


async def _hold(process: RemoteProcess) -> None:
    """Keep the node from killing a process whose proxy was dropped, but whose handles may be in use."""
    with contextlib.suppress(WetwareError):
        await process.monitor()
