"""The main function of an actor's program, which `spawn/actors.py` builds and calls.

The process first offers a loader. That returns the constructor, whose call replaces the offer by the object.
Before that call, the creator gets its secret from the constructor (`spawn/calls/actor_role.py`).
"""

from __future__ import annotations

import asyncio
import atexit
import importlib
import inspect
import os
import sys
from types import MethodType
from typing import TYPE_CHECKING, Final

from wetware.base.typed_values.calls import RUNS_PLAIN
from wetware.guest import unstarted
from wetware.guest.actor_stop import StopGate
from wetware.guest.failed_tasks import watch_tasks
from wetware.guest.runner.ending import exit_code, flush_files
from wetware.guest.runner.output import flush_output
from wetware.guest.session import connect
from wetware.spawn.calls.actor_role import IMPORTS_VARIABLE, IN_ACTOR, THIS_ACTOR
from wetware.spawn.calls.error_replies import traceback_of
from wetware.spawn.calls.host_objects import exported
from wetware.spawn.calls.typed import bind

if TYPE_CHECKING:
    from wetware.guest.session import Host

__all__ = ["draw_secret", "main", "serve"]

LOAD_TIMEOUT_SECONDS: Final = 300.0
"""How long a process waits for its creator's first call. A detached one could otherwise wait forever."""
_MAX_SUMMARY_LENGTH: Final = 1000


class _Loader:
    """Imports the actor's class, once.

    Attributes:
        stopped: Set once the program should end.
    """

    def __init__(self, host: Host) -> None:
        self._host = host
        self.is_loaded = asyncio.Event()
        self.stopped = asyncio.Event()

    def load(self, names: list[list[str]]) -> object:
        """Import the class and the listed exceptions. Return the constructor, or a failure."""
        if self.is_loaded.is_set():
            raise LookupError("this actor is still starting: request its capability again")
        self.is_loaded.set()
        try:
            # A node that cannot preload them for an isolated process only logs that.
            for module in getattr(sys.modules["__main__"], IMPORTS_VARIABLE, ()):
                importlib.import_module(module)
            kind, *errors = [getattr(importlib.import_module(at), name) for at, name in names]
        except Exception as error:  # noqa: BLE001 - a module may raise anything
            return _failure(error)
        return exported(_Constructor(self._host, kind, errors, self.stopped), errors=errors)


class _Constructor:
    """Creates the actor's object when it is called. Only the creator holds it."""

    def __init__(self, host: Host, kind: type, errors: list[type[Exception]], stopped: asyncio.Event) -> None:
        self._host = host
        self._kind = kind
        self._errors = errors
        self._stopped = stopped

    def configure(self, *, is_typed: bool, can_stop: bool) -> int:  # noqa: ARG002 - 0.5.0 sends it
        """Apply the creator's options, and return its secret."""
        THIS_ACTOR.is_typed = is_typed
        RUNS_PLAIN[0] |= not is_typed  # as a client of 0.5.0 can ask
        THIS_ACTOR.gate = StopGate(self._stopped)
        THIS_ACTOR.secret = draw_secret()
        return THIS_ACTOR.secret

    async def __call__(self, /, *args: object, **named: object) -> list[str] | None:
        try:
            if inspect.isfunction(initialize := inspect.getattr_static(self._kind, "__init__")):
                bound = bind(MethodType(initialize, self._kind), list(args), named)
                args = bound.args
                named = bound.kwargs
            await self._host.provide(exported(self._kind(*args, **named), errors=self._errors))
        except Exception as error:
            if isinstance(error, tuple(self._errors)):
                raise
            return _failure(error)
        return None


def draw_secret() -> int:
    """Return a new secret for a creator's calls."""
    return int.from_bytes(os.urandom(8)) or 1  # a call without a secret has 0


def _failure(error: Exception) -> list[str]:
    """Describe an error of the start, in the form that a creator of any version reads."""
    base = next(kind.__name__ for kind in type(error).__mro__ if kind.__module__ == "builtins")
    summary = f"{type(error).__name__}: {error}"[:_MAX_SUMMARY_LENGTH]
    return [base, summary.encode(errors="backslashreplace").decode(), traceback_of(error)]


class _MethodExit(SystemExit):
    """Leaves the event loop after a method has called `sys.exit`."""


async def _exit_from_method(end: SystemExit) -> None:
    """End the process without answering a call, and without waiting for any task."""
    if not atexit._ncallbacks():  # noqa: SLF001 - there is no other way
        _exit(end)

    def leave_loop() -> None:  # `atexit` functions cannot use `asyncio.run` inside it
        raise _MethodExit(end.code)

    THIS_ACTOR.is_ending = True
    asyncio.get_running_loop().call_soon(leave_loop)
    try:
        await asyncio.Event().wait()
    finally:
        THIS_ACTOR.check_not_ending()


def _exit_unreachable(_closed: object) -> None:
    _exit(SystemExit("the actor has ended, because its connection has closed and no call can reach it"))


def _exit(end: SystemExit) -> None:
    """Run the `atexit` functions, and end the process. The usual end would first wait for all threads."""
    code = exit_code(end)
    atexit._run_exitfuncs()  # noqa: SLF001 - as `end_program` does
    flush_files()
    flush_output()
    os._exit(code)


async def serve() -> None:
    """Offer the loader, and wait until the creator stops the actor."""
    async with connect() as host:
        loader = _Loader(host)
        await host.provide(loader.load)
        try:
            await asyncio.wait_for(loader.is_loaded.wait(), LOAD_TIMEOUT_SECONDS)
        except TimeoutError:
            sys.exit("the creator of this actor has not started it")
        closed = host.connection.link.closed  # as when a call did not fit into the memory
        closed.add_done_callback(_exit_unreachable)
        await loader.stopped.wait()
        closed.remove_done_callback(_exit_unreachable)
        host._offers = False  # noqa: SLF001 - withdrawing them before the exit would take two round trips


def main() -> None:
    """Serve the actor until its process is killed, or its creator stops it."""
    IN_ACTOR[0] = True
    unstarted.ignore()
    THIS_ACTOR.exit = _exit_from_method
    with asyncio.Runner() as runner:
        watch_tasks(runner.get_loop())
        try:
            runner.run(serve())
        except _MethodExit as end:
            runner.get_loop().close()
            _exit(end)
    if stoppers := sys.modules.get("wetware.spawn.actor_stopper"):  # few actors start others
        atexit._run_exitfuncs()  # noqa: SLF001 - they may still call those
        flush_files()
        asyncio.run(stoppers.stop_actors_of(THIS_ACTOR))
    _exit(SystemExit(0))
