"""Finds what the application's code leaves behind at the end of a turn, and whether its process is spent.

Work belongs to the application if its code has started it, or is running in it. So a library's finalisers,
background threads and idle executors do not count. This helps the class's author, and is not a security
check.

Tests: `tests/durable_actors/test_leftovers.py`.
"""
# ruff: noqa: SLF001 - asyncio and `sys` have no public way to list timers, callbacks and frames

from __future__ import annotations

import asyncio
import sys
import threading
from concurrent.futures import Future, ThreadPoolExecutor
from traceback import walk_stack
from types import MethodType
from typing import TYPE_CHECKING, Final
from weakref import WeakKeyDictionary

from wetware.guest.threads import has_other_threads, process_pools
from wetware.guest.turns.effects import TURN

if TYPE_CHECKING:
    from collections.abc import Iterable
    from types import CodeType, FrameType

    from wetware.guest.turns.effects import Effects

__all__ = ["Leftovers", "warn"]

_MONITORING_TOOL: Final = 3
"""`guest/unstarted.py` has 4."""
_STARTERS: Final = (
    asyncio.BaseEventLoop.create_task,
    asyncio.BaseEventLoop.call_at,
    ThreadPoolExecutor.submit,
    threading.Thread.start,
)
_WRAPPERS: Final = frozenset(
    {"create_task", "ensure_future", "gather", "shield", "as_completed", "__init__", "call_later"}
    | {"run_in_executor", "to_thread", "submit", "map", "create_inheriting_task"}
)
"""The functions of `_WRAPPER_MODULES` that call one of `_STARTERS` on behalf of their caller."""
_WRAPPER_MODULES: Final = (
    *("asyncio.tasks", "asyncio.taskgroups", "asyncio.threads", "asyncio.base_events"),
    *("concurrent.futures.", "wetware.guest."),
)
_POOL_WORKER: Final = "Workers._work"
"""In `guest/pools.py`, which most programs never import."""
_THREAD_EXIT_POLLS: Final = 20
"""A thread that has been told to stop, or has delivered its result, needs a moment to end."""
_THREAD_POLL_SECONDS: Final = 0.005


def warn(text: str) -> None:
    """Write a warning to the class's log."""
    print(f"warning: {text}", file=sys.stderr)  # noqa: T201 - as the docstring says


class Leftovers:
    """Watches the turns of this process.

    Args:
        modules: The names of the application's modules.
        classes: Its classes.

    Attributes:
        is_spent: Whether the process must be replaced. It has run out of memory, which it never gets back, or
            has a thread or a class attribute that would affect the next key.
    """

    def __init__(self, modules: Iterable[str], classes: Iterable[type]) -> None:
        self.is_spent = False
        self._modules = frozenset(modules)
        self._classes = list(classes)
        self._attributes = [vars(kind) for kind in self._classes]  # live views
        self._known_attributes: list[dict[str, object]] = []
        self._started = WeakKeyDictionary[object, str]()  # each with the line that has started it
        self._earlier_tasks: set[asyncio.Task[object]] = set()
        self._earlier_threads: dict[int, str] = {}
        monitoring, events = sys.monitoring, sys.monitoring.events
        monitoring.use_tool_id(_MONITORING_TOOL, "wetware")
        # Replacing these functions would miss earlier imports of them.
        monitoring.register_callback(_MONITORING_TOOL, events.PY_RETURN, self._on_started)
        for function in _STARTERS:
            monitoring.set_local_events(_MONITORING_TOOL, function.__code__, events.PY_RETURN)
        # Any code may catch a `MemoryError`, or report it as another error.
        monitoring.register_callback(_MONITORING_TOOL, events.RAISE, self._on_exception)
        monitoring.set_events(_MONITORING_TOOL, events.RAISE)

    def _on_exception(self, _code: CodeType, _offset: int, error: BaseException) -> None:
        if isinstance(error, MemoryError):
            self.is_spent = True

    def _on_started(self, _code: CodeType, _offset: int, work: object) -> None:
        starter = sys._getframe(1)
        caller = starter.f_back
        while (
            caller and caller.f_code.co_name in _WRAPPERS and _module_of(caller).startswith(_WRAPPER_MODULES)
        ):
            caller = caller.f_back
        if caller and _module_of(caller) in self._modules:
            place = f"line {caller.f_lineno} of {caller.f_code.co_qualname}"
            self._started[starter.f_locals["self"] if work is None else work] = place

    def begin_turn(self) -> None:
        """Note the work that is already running."""
        if self._started:
            self._started.clear()
        self._earlier_tasks = asyncio.all_tasks()
        self._earlier_threads = self._working_threads() if has_other_threads() else {}

    async def end_turn(self, turn: Effects) -> list[str]:
        """Cancel the turn's tasks and timers, and describe the application's unfinished work."""
        left = await self._cancel_all(turn)
        if has_other_threads():
            left += await self._threads_left()
            await asyncio.sleep(0)  # a thread that has just ended may have submitted a task
            left += await self._cancel_all(turn)
        if self._callbacks_of(turn):  # from `call_soon`, or to finalise a generator
            await asyncio.sleep(0)
            left += self._cancel("callback", filter(self._is_own, self._callbacks_of(turn)))
            left += await self._cancel_all(turn)
        return left

    # --- the event loop
    async def _cancel_all(self, turn: Effects) -> list[str]:
        """Cancel timers and tasks, and wait for the latter. The node kills a process that hangs here."""
        left: list[str] = []
        while True:
            if timers := vars(asyncio.get_running_loop())["_scheduled"]:
                left += self._cancel("timer", filter(self._is_own, _of_turn(timers, turn)))
            if not (tasks := asyncio.all_tasks() - self._earlier_tasks):
                return left
            if finalisers := [each for each in tasks if self._is_finaliser(each)]:
                await asyncio.wait(finalisers)  # cancelling one would cut its generator's `finally` short
                continue
            for task in tasks:
                name = "" if task.cancelling() else getattr(task.get_coro(), "__qualname__", "without a name")
                if name and self._awaits_own_code(task.get_coro()):
                    left.append(f"the task {name}")
                elif name and task in self._started:
                    left.append(f"a task from {self._started[task]}")
                elif name:
                    warn(f"a library's task {name} has outlasted {turn.method}, and is cancelled")
                task.cancel()
            await asyncio.wait(tasks)

    def _is_finaliser(self, task: asyncio.Task[object]) -> bool:
        return type(task.get_coro()).__name__ == "async_generator_athrow" and task not in self._started

    @staticmethod
    def _callbacks_of(turn: Effects) -> list[asyncio.Handle]:
        return _of_turn(vars(asyncio.get_running_loop())["_ready"], turn)

    @staticmethod
    def _cancel(what: str, handles: Iterable[asyncio.Handle]) -> list[str]:
        left = []
        for handle in handles:
            left.append(f"a {what} for {getattr(_callback_of(handle), '__qualname__', 'a function')}")
            handle.cancel()
        return left

    def _is_own(self, handle: asyncio.Handle) -> bool:
        return handle in self._started or getattr(_callback_of(handle), "__module__", "") in self._modules

    def _awaits_own_code(self, call: object) -> bool:
        while (frame := getattr(call, "cr_frame", None)) is not None:
            if _module_of(frame) in self._modules:
                return True
            call = getattr(call, "cr_await", None)
        return False

    # --- threads
    async def _threads_left(self) -> list[str]:
        for _ in range(_THREAD_EXIT_POLLS):
            if not self._unfinished_threads():
                return []
            await asyncio.sleep(_THREAD_POLL_SECONDS)
        left = self._unfinished_threads()
        self.is_spent |= bool(left)
        return left

    def _unfinished_threads(self) -> list[str]:
        running = self._working_threads()
        return [running[ident] for ident in running.keys() - self._earlier_threads.keys()] or [
            f"a thread from {place}"
            for work, place in list(self._started.items())
            if (isinstance(work, threading.Thread) and work.is_alive())
            or (isinstance(work, Future) and not work.done())
        ]

    def _working_threads(self) -> dict[int, str]:
        """Describe the other threads that run the application's code, or a pool of `multiprocessing`."""
        found: dict[int, str] = {}
        for ident, innermost in sys._current_frames().items():
            for frame, _ in walk_stack(innermost) if ident != threading.get_ident() else ():
                if _module_of(frame) in self._modules:
                    found[ident] = f"a thread in {frame.f_code.co_qualname}"
        pools = process_pools()
        for thread in threading.enumerate():
            # By its target, because a worker that has just started has no frame of its pool yet.
            target = getattr(thread, "_target", None)
            is_worker = isinstance(target, MethodType) and getattr(target, "__qualname__", "") == _POOL_WORKER
            if is_worker and not getattr(getattr(target, "__self__", None), "is_idle", True):
                found.setdefault(thread.ident or 0, "a call in a pool")
            elif pools and (keeper := pools.pool_of(thread)) and keeper.has_calls():
                found.setdefault(keeper.threads()[0].ident, "a call in a pool")
        return found

    # --- class attributes
    def accept_process(self) -> None:
        """Take the threads and class attributes that exist now as part of the application's start."""
        self._known_attributes = [dict(each) for each in self._attributes]
        self.is_spent = False

    def assigned_attributes(self) -> list[str]:
        """Return the names of the class attributes that the application has changed."""
        try:
            if self._attributes == self._known_attributes:
                return []
        except Exception:  # noqa: BLE001, S110 - a new value, such as an array, may refuse the comparison
            pass
        assigned = [
            f"{kind.__name__}.{name}"
            for kind, now, known in zip(self._classes, self._attributes, self._known_attributes, strict=True)
            for name in sorted(now.keys() | known.keys())
            if now.get(name, self) is not known.get(name, self) and not _is_of_library(name, now.get(name))
        ]
        self._known_attributes = [dict(each) for each in self._attributes]
        self.is_spent |= bool(assigned)
        return assigned


def _is_of_library(name: str, value: object) -> bool:
    """Return whether an attribute is one that Python or a library adds to a class at its first use."""
    is_descriptor = hasattr(type(value), "__get__") and not callable(value)
    return is_descriptor or (name.startswith("_") and name.endswith("_"))


def _module_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))


def _callback_of(handle: asyncio.Handle) -> object:
    callback: object = handle._callback  # type: ignore[attr-defined]  # private to asyncio
    return getattr(callback, "func", callback)  # of a `partial`


def _of_turn(handles: Iterable[asyncio.Handle], turn: Effects) -> list[asyncio.Handle]:
    return [each for each in handles if not each.cancelled() and each.get_context().get(TURN) is turn]
