"""The part of greenlet that SQLAlchemy's asyncio layer uses. Each greenlet is a thread.

A greenlet switches only to its driver, which is the task that has started it. One waits while the other runs.
No other package can import this module as `greenlet` (`package_patches.py`).
"""

from __future__ import annotations

import asyncio
import contextvars
import threading
from queue import SimpleQueue
from types import SimpleNamespace
from typing import TYPE_CHECKING, Final, TypeAlias
from weakref import WeakValueDictionary

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

__all__ = ["getcurrent", "greenlet", "spawn_in_turn"]

_Outcome: TypeAlias = tuple[object, BaseException | None]
_MAIN: Final = SimpleNamespace(gr_context=None)
_running: Final = threading.local()
_MAX_CONNECTING: Final = 32
_turns: Final[WeakValueDictionary[object, asyncio.Semaphore]] = WeakValueDictionary()


async def spawn_in_turn(spawn: Callable[..., Awaitable[object]], /, *args: object, **named: object) -> object:
    """Call `greenlet_spawn`, but let few operations wait in threads for one engine's connections.

    Otherwise, they would leave no thread for the operations that return a connection.
    """
    owner = getattr(args[0], "__self__", args[1] if args[1:] else None)  # `run_sync` passes its session
    engine = getattr(owner, "bind", owner)
    if not hasattr(engine, "pool") or getattr(getattr(owner, "_transaction", None), "_connections", None):
        return await spawn(*args, **named)
    async with _turns.setdefault((engine, asyncio.get_running_loop()), asyncio.Semaphore(_MAX_CONNECTING)):
        return await spawn(*args, **named)


def getcurrent() -> object:
    """Return the running greenlet."""
    return getattr(_running, "greenlet", _MAIN)


def _value_of(outcome: _Outcome) -> object:
    value, error = outcome
    if error is not None:
        raise error
    return value


class _Driver:
    """The parent of one greenlet. With shared queues, an abandoned greenlet's result could reach another."""

    def __init__(self) -> None:
        self.requests: SimpleQueue[_Outcome] = SimpleQueue()
        self.replies: SimpleQueue[_Outcome] = SimpleQueue()
        self.is_gone = False

    def switch(self, awaitable: object) -> object:
        """Have the task await something, and return the result."""
        if self.is_gone:
            raise asyncio.CancelledError
        self.requests.put((awaitable, None))
        return _value_of(self.replies.get())


class greenlet:  # noqa: N801 - its name in greenlet
    """A function that can wait for its driver."""

    def __init__(self, run: Callable[..., object], _parent: object) -> None:
        self.parent = _Driver()
        self.dead = False
        self._run = run
        self._context = contextvars.copy_context()
        self._thread: threading.Thread | None = None

    def switch(self, /, *args: object, **named: object) -> object:
        """Start the function, or resume it with a value. Return what it awaits next, or its result."""
        if self._thread is None:
            main = self._main, asyncio.current_task(), lambda: self._run(*args, **named)
            self._thread = threading.Thread(
                target=self._context.run, args=main, name="SQLAlchemy", daemon=True
            )
            return self._take_turn(self._thread.start)
        return self._take_turn(lambda: self.parent.replies.put((args[0], None)))

    def throw(self, _kind: object, error: BaseException, _traceback: object) -> object:
        """Like `switch`, but resume the function with an exception, such as a cancellation."""
        return self._take_turn(lambda: self.parent.replies.put((None, error)))

    def _take_turn(self, resume: Callable[[], None]) -> object:
        try:
            resume()
            outcome = self.parent.requests.get()
        except BaseException:  # an interrupt: the thread would wait forever, and prevent saving the session
            self.parent.is_gone = True
            self.parent.replies.put((None, asyncio.CancelledError()))
            raise
        if self.dead and self._thread is not None:
            self._thread.join()
            for variable, value in self._context.items():  # a real greenlet shares the task's context
                variable.set(value)
        return _value_of(outcome)

    def _main(self, task: asyncio.Task[object], run: Callable[[], object]) -> None:
        _running.greenlet = self
        try:
            asyncio._set_running_loop(task.get_loop())  # noqa: SLF001 - for extensions of asyncio
            asyncio._enter_task(task.get_loop(), task)  # noqa: SLF001 - as above
            outcome: _Outcome = run(), None
        except BaseException as error:  # noqa: BLE001 - the driver raises it
            outcome = None, error
        self.dead = True
        self.parent.requests.put(outcome)
