"""The main function of an actor's program, which `spawn/actors.py` builds and calls.

The process first offers a loader. That returns the constructor, whose call replaces the offer by the object.
"""

from __future__ import annotations

import asyncio
import atexit
import importlib
import inspect
import os
import sys
import traceback
import weakref
from types import MethodType
from typing import TYPE_CHECKING, Final, TypeVar

from wetware.guest.runner.ending import exit_code, flush_files
from wetware.guest.runner.output import flush_output
from wetware.guest.session import connect
from wetware.spawn.actors import IN_ACTOR
from wetware.spawn.calls.error_replies import EXIT_HANDLERS
from wetware.spawn.calls.host_objects import exported
from wetware.spawn.calls.typed import bind

if TYPE_CHECKING:
    from collections.abc import Coroutine, Generator

    from wetware.guest.session import Host

__all__ = ["main"]

LOAD_TIMEOUT_SECONDS: Final = 300.0
"""How long a process waits for its creator's first call. A detached one could otherwise wait forever."""
UNAWAITED_FAILURE_SECONDS: Final = 1.0
"""How long the exception of a task may wait for an `await`, before it is printed."""
_MAX_TRACEBACK_LENGTH: Final = 8000
_MAX_SUMMARY_LENGTH: Final = 1000

_T = TypeVar("_T")


class _Starter:
    """Creates the actor's object."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self._kind: type = object
        self._errors: list[type[Exception]] = []
        self.is_loaded = asyncio.Event()

    def load(self, names: list[list[str]]) -> object:
        """Import the class and the listed exceptions. Return the constructor, or a failure."""
        if self.is_loaded.is_set():
            raise LookupError("this actor is still starting: request its capability again")
        self.is_loaded.set()
        try:
            self._kind, *self._errors = [getattr(importlib.import_module(at), name) for at, name in names]
        except Exception as error:  # noqa: BLE001 - a module may raise anything
            return _failure(error)
        return exported(self._construct, errors=self._errors)

    async def _construct(self, /, *args: object, **named: object) -> list[str] | None:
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


def _failure(error: Exception) -> list[str]:
    """Describe an error in full: unlike a method's caller, the creator has written the code."""
    base = next(kind.__name__ for kind in type(error).__mro__ if kind.__module__ == "builtins")
    described = traceback.TracebackException.from_exception(error)
    described.stack[:] = [each for each in described.stack if "wetware/" not in each.filename]
    summary = f"{type(error).__name__}: {error}"[:_MAX_SUMMARY_LENGTH]
    texts = [base, summary, "".join(described.format())[-_MAX_TRACEBACK_LENGTH:]]
    return [text.encode(errors="backslashreplace").decode() for text in texts]


def _exit(end: SystemExit) -> None:
    """End the process in the middle of a call. An orderly end of the loop would answer it as cancelled."""
    code = exit_code(end)
    atexit._run_exitfuncs()  # noqa: SLF001 - as `end_program` does
    flush_files()
    flush_output()
    os._exit(code)


def _watched_task(
    loop: asyncio.AbstractEventLoop,
    work: Coroutine[object, object, _T] | Generator[object, None, _T],
    **options: object,
) -> asyncio.Task[_T]:
    """Create a task whose failure is reported even if the actor keeps it, as in `self.task = ...`.

    asyncio reports a failure only when the task is collected, which for such a task is never.
    """
    task: asyncio.Task[_T] = asyncio.Task(work, loop=loop, **options)  # type: ignore[arg-type]  # asyncio's own options
    task.add_done_callback(_expect_await)
    return task


def _has_unread_exception(task: asyncio.Future[_T]) -> bool:
    return task._log_traceback  # noqa: SLF001 - `exception()` would mark it as read


def _expect_await(task: asyncio.Future[_T]) -> None:
    if _has_unread_exception(task):
        # A strong reference would delay asyncio's own report of a task that nothing keeps.
        task.get_loop().call_later(UNAWAITED_FAILURE_SECONDS, _report_unless_awaited, weakref.ref(task))


def _report_unless_awaited(reference: weakref.ref[asyncio.Future[_T]]) -> None:
    if (task := reference()) is not None and _has_unread_exception(task):
        message = "a task of this actor has failed, and nothing has awaited it so far"
        task.get_loop().call_exception_handler({"message": message, "exception": task.exception()})


async def _serve() -> None:
    asyncio.get_running_loop().set_task_factory(_watched_task)
    async with connect() as host:
        starter = _Starter(host)
        await host.provide(starter.load)
        try:
            await asyncio.wait_for(starter.is_loaded.wait(), LOAD_TIMEOUT_SECONDS)
        except TimeoutError:
            sys.exit("the creator of this actor has not started it")
        await asyncio.Event().wait()


def main() -> None:
    """Serve the actor until its process is ended."""
    IN_ACTOR[0] = True
    EXIT_HANDLERS.append(_exit)
    asyncio.run(_serve())
