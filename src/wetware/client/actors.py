"""Starts actors on other nodes."""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.sandbox.packages import bundle_with_packages
from wetware.spawn.actors import process_of, start_actor, stopper_of
from wetware.spawn.options import Kind

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence

    from wetware.client.remote_process import RemoteProcess
    from wetware.spawn.actors import Actor
    from wetware.spawn.calls.handles import Conventions

__all__ = ["start_remote_actor"]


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
    # The node kills a process whose capability is dropped, but the actor's handles may still be in use.
    stopper_of(actor).hold_for(process_of(actor).node.output_owner)
    return actor
