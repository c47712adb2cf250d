"""Lets a snippet's other threads call granted objects, by relaying the calls to the snippet's event loop.

The call runs as a task on that loop. If the main thread is not running the loop, for example because it is
waiting in `ThreadPoolExecutor.map`, the calling threads take turns to run it. If the loop is
running but stuck in a callback, for example in a task that joins the calling thread, the calling thread runs
only the relayed calls and the RPC connection. The snippet's other tasks keep waiting, as asyncio promises.

Any program may have several loops, of which one has the connection (`link.py`). `forward` relays the calls of
the others in the same way, but never runs that loop, because its owner may start or close it at any time.
"""

from __future__ import annotations

import asyncio
import contextlib
import sys
import threading
from asyncio.events import Handle
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from wetware.base.steps import Place
from wetware.guest import host, threads
from wetware.spawn.calls.actor_role import IN_ACTOR
from wetware.spawn.calls.object_server import has_started_method

if TYPE_CHECKING:
    from collections.abc import Callable, Container, Coroutine, Iterator

    from wetware.guest.loop import GuestLoop

__all__ = ["ACTIVE_RELAYS", "Relay", "forward", "is_relayed"]

LOOP_TIME_SLICE_SECONDS: Final = 0.02
"""The longest that a thread runs the loop, or waits, before it lets another thread take the loop."""
FIRST_POLL_INTERVAL_SECONDS: Final = 0.001
"""How long a thread first waits for its call. The interval doubles, up to `LOOP_TIME_SLICE_SECONDS`."""

_RPC_MODULE_PREFIXES: Final = (
    "wetware.capnp.",
    "wetware.spawn.calls.exports",
    *(f"wetware.guest.{name}" for name in ("host_objects", "host_selector", "link", "relay", "session")),
    "wetware.guest.blocking_calls",
)
"""The modules whose code changes the state of the RPC connection, or of a relayed call."""


class Relay:
    """Runs coroutines from other threads on the snippet's event loop.

    Args:
        open_loop: Returns that loop, creating it if necessary.

    Attributes:
        lock: Held by the thread that runs the loop.
        tasks: The relayed calls in progress. They must outlive the main thread's `asyncio.run`.
    """

    def __init__(self, open_loop: Callable[[], GuestLoop]) -> None:
        self._open_loop = open_loop
        self._opening = threading.Lock()
        self._is_borrowed = False
        self.lock = threading.RLock()
        self.tasks: set[asyncio.Task[Any]] = set()

    def is_needed(self) -> bool:
        """Return whether the running coroutine must be relayed to the snippet's event loop.

        That is the case if it runs in another thread and is not already being relayed.
        """
        # `is_relayed` comes before `_loop`, whose lock would let paused threads run.
        return not (threads.is_main() or is_relayed()) and asyncio.get_running_loop() is not self._loop()

    def _loop(self) -> GuestLoop:
        with self._opening:
            return self._open_loop()

    def run(self, work: Coroutine[Any, Any, Any]) -> Any:
        """Run a coroutine on the snippet's event loop, and return its result.

        This blocks the calling thread, and any event loop that runs in that thread.
        """
        loop, is_done, finished = self._loop(), threading.Event(), []

        def finish(task: asyncio.Task[Any]) -> None:
            self.tasks.discard(task)
            finished.append(task)
            is_done.set()
            if self._is_borrowed:
                loop.stop()

        def start() -> None:
            self.tasks.add(task := loop.create_task(work))
            task.add_done_callback(finish)

        if not self._advance_calls_if_loop_is_stuck(loop, start):
            loop.call_soon_threadsafe(start)
        interval = FIRST_POLL_INTERVAL_SECONDS
        while not is_done.is_set():
            if not self._run_loop_briefly(loop) and not is_done.wait(interval):
                self._advance_calls_if_loop_is_stuck(loop)
                interval = min(2 * interval, LOOP_TIME_SLICE_SECONDS)
        return finished[0].result()

    def _run_loop_briefly(self, loop: GuestLoop) -> bool:
        """Run the snippet's event loop briefly.

        Return False if another thread is already running the loop.
        """
        if loop.is_running() or not self.lock.acquire(blocking=False):
            return False
        timer = loop.call_later(LOOP_TIME_SLICE_SECONDS, loop.stop)
        self._is_borrowed = True
        try:
            with _replace_running_loop(None):
                loop.run_forever()
        finally:
            self._is_borrowed = False
            timer.cancel()
            self.lock.release()
        return True

    def _advance_calls_if_loop_is_stuck(
        self, loop: GuestLoop, start: Callable[[], None] | None = None
    ) -> bool:
        """Call `start`, and advance the relayed calls as far as possible without waiting.

        Return False, and do nothing, unless the loop's thread is in the middle of the snippet's own code.
        """
        if not _is_in_user_callback(loop):
            return False
        # The loop's thread holds no lock for the connection, and may wake up and use it at any time.
        host.set_thread_exclusive(alone=True)
        try:
            if not _is_in_user_callback(loop):  # it may have moved on before it was paused
                return False
            with _replace_running_loop(loop):
                loop.run_selected_callbacks(partial(_serves_calls, self.tasks), start)
        finally:
            host.set_thread_exclusive(alone=False)
        return True


async def forward(loop: GuestLoop, work: Coroutine[object, object, object]) -> object:
    """Run a call on the event loop that has the connection. The caller's own loop continues meanwhile."""
    own, tasks = asyncio.get_running_loop(), list[asyncio.Task[object]]()
    finished = own.create_future()

    def start() -> None:
        tasks.append(task := loop.create_task(work))
        asyncio._unregister_task(task)  # noqa: SLF001 - or the end of that loop's `asyncio.run` would cancel it
        _FORWARDED.add(task)
        task.add_done_callback(finish)

    def finish(task: asyncio.Task[object]) -> None:
        _FORWARDED.discard(task)
        with contextlib.suppress(RuntimeError):  # the caller has left, and closed its loop
            own.call_soon_threadsafe(finished.set_result, None)

    def cancel() -> None:
        tasks[0].cancel()

    interval = FIRST_POLL_INTERVAL_SECONDS
    try:
        _advance_forwarded_calls(loop, start)
        while not (tasks and tasks[0].done()):
            if not (await asyncio.wait([finished], timeout=interval))[0]:
                _advance_forwarded_calls(loop, None)
                interval = min(2 * interval, LOOP_TIME_SLICE_SECONDS)
    except asyncio.CancelledError:
        _advance_forwarded_calls(loop, cancel)
        raise
    return tasks[0].result()


def _advance_forwarded_calls(loop: GuestLoop, callback: Callable[[], None] | None) -> None:
    """Schedule a callback, and advance the forwarded calls unless the loop is about to do that itself."""
    host.set_thread_exclusive(alone=True)
    try:
        with loop.accepting_callbacks():
            if callback is not None:
                loop.call_soon_threadsafe(callback)
            if not loop.is_running() or _is_in_user_callback(loop):
                with _replace_running_loop(loop):
                    if loop.is_running() and IN_ACTOR[0]:
                        _hold_incoming_calls(loop)
                    loop.run_selected_callbacks(partial(_serves_calls, _FORWARDED), None)
    finally:
        host.set_thread_exclusive(alone=False)


def _hold_incoming_calls(loop: GuestLoop) -> None:
    """Let calls wait, in order, until the loop continues. They would run in the middle of another method."""
    sender = None if loop.link is None else loop.link.peer.connection.answers.sender
    if not Place.is_taken(sender):
        loop.call_soon_threadsafe(Place(sender).close)


def _serves_calls(tasks: Container[object], callback: object) -> bool:
    """Return whether a callback belongs to one of these relayed calls, or to the RPC connection."""
    if isinstance(owner := getattr(callback, "__self__", None), asyncio.Task):
        return owner in tasks
    return str(getattr(callback, "__module__", "")).startswith(_RPC_MODULE_PREFIXES)


def is_relayed() -> bool:
    """Return whether the current task makes a call for another thread.

    Such a task must not wait for the snippet's tasks, which may be waiting for that thread.
    """
    task = asyncio.current_task()
    return task in _FORWARDED or (bool(ACTIVE_RELAYS) and task in ACTIVE_RELAYS[0].tasks)


@contextlib.contextmanager
def _replace_running_loop(loop: GuestLoop | None) -> Iterator[None]:
    """Set this thread's loop and task aside, because a thread can run only one of each at a time."""
    own_loop, own_task = asyncio.get_running_loop(), asyncio.current_task()
    assert own_task is not None
    asyncio._leave_task(own_loop, own_task)  # noqa: SLF001 - for extensions of asyncio
    asyncio._set_running_loop(loop)  # noqa: SLF001 - as above
    try:
        yield
    finally:
        asyncio._set_running_loop(own_loop)  # noqa: SLF001 - as above
        asyncio._enter_task(own_loop, own_task)  # noqa: SLF001 - as above


def _is_in_user_callback(loop: Any) -> bool:
    """Return whether the thread that runs the loop is in a callback, but not inside asyncio or RPC code."""
    frame = innermost = sys._current_frames().get(loop._thread_id)  # noqa: SLF001 - there is no other way
    while frame is not None:
        module = str(frame.f_globals.get("__name__"))
        if module.startswith(_RPC_MODULE_PREFIXES) or (frame is innermost and module.startswith("asyncio.")):
            return False
        if has_started_method(frame) or frame.f_code is Handle._run.__code__:  # noqa: SLF001 - as above
            return True
        frame = frame.f_back
    return False


ACTIVE_RELAYS: Final[list[Relay]] = []
"""The relay of this process, if it runs snippets."""
_FORWARDED: Final[set[asyncio.Task[object]]] = set()
