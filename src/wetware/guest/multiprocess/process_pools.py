"""Lets the standard library's process pools outlive snippets, saves and forks.

Invariants:

1. A pool that has been stopped, such as for a save, starts new workers and threads at its next call.
2. The workers of one start have the same copy of `__main__`. If it is outdated, the pool is stopped.
3. Nothing here keeps a pool alive, because dropping a pool ends its workers.

Tests: `tests/sandbox/test_pool_workers.py`.
"""
# ruff: noqa: SLF001 - pools have no public interface for their threads and queues

from __future__ import annotations

import contextlib
import sys
import threading
import time
import weakref
from abc import ABC, abstractmethod
from multiprocessing import reduction
from typing import TYPE_CHECKING, Any, Final

from wetware.base.wrapping import wrap_method
from wetware.guest import host
from wetware.guest.multiprocess.main_module import LOAD_FAILURE, Call, PoolCopy

if TYPE_CHECKING:
    from collections.abc import Callable
    from types import ModuleType

__all__ = ["patch_executor", "patch_pool", "pool_of", "stop_all", "stop_snippets_calls"]

MAX_EXIT_SECONDS: Final = 3.0
"""How long idle workers get to flush their files and exit, before they are killed."""
MAX_STOP_SECONDS: Final = 1.0
"""How long a busy pool gets to stop. Its thread may be stuck in the program's iterator or callback."""

_KEEPER: Final = "_wetware_keeper"

_keepers: Final[weakref.WeakSet[_Keeper]] = weakref.WeakSet()


class _Keeper(ABC):
    """Stops and restarts one pool."""

    copy: PoolCopy

    def __init__(self, pool: object) -> None:
        self.pool: Callable[[], Any] = weakref.ref(pool)
        self.used_in_snippet = host.SNIPPET_NUMBER[0]
        self.lock = threading.Lock()
        vars(pool)[_KEEPER] = self
        _keepers.add(self)

    @abstractmethod
    def threads(self) -> list[threading.Thread]:
        """Return the threads that serve the workers."""

    @abstractmethod
    def has_calls(self) -> bool:
        """Return whether a call is unfinished."""

    @abstractmethod
    def stop(self) -> None:
        """End the threads and the workers, and discard the unfinished calls."""

    def end_workers(self) -> None:
        """Stop the pool in bounded time. Waiting for a thread also lets the pool's paused threads run."""
        seconds = MAX_STOP_SECONDS if self.has_calls() else 2 * MAX_EXIT_SECONDS
        with contextlib.suppress(RuntimeError):  # there is no memory for a thread
            (thread := threading.Thread(target=self.stop, daemon=True)).start()
            thread.join(seconds)

    def prepare_call(self, call: object) -> None:
        """Stop the workers if their `__main__` is outdated. Raises `RuntimeError` if they are also busy."""
        snippet = host.SNIPPET_NUMBER[0]
        if name := self.copy.outdated_name(call, with_variables=snippet != self.used_in_snippet):
            if self.has_calls():
                raise RuntimeError(
                    f"{name!r} has changed since this pool's workers started, and they are busy: wait for "
                    "the pool's unfinished calls, or use a new pool"
                )
            self.stop()
        self.used_in_snippet = snippet


class _PoolKeeper(_Keeper):
    """The keeper of a `multiprocessing.Pool`."""

    def threads(self) -> list[threading.Thread]:
        names = "_worker_handler", "_task_handler", "_result_handler"
        return [thread for name in names if (thread := getattr(self.pool(), name, None))]

    def _is_started(self) -> bool:
        return hasattr(pool := self.pool(), "_terminate") and pool._terminate.still_active()

    def has_calls(self) -> bool:
        # A result wakes its caller before it leaves the cache. The result of `imap` has no `ready`.
        results = list(self.pool()._cache.values()) if self._is_started() else []
        return not all(hasattr(each, "ready") and each.ready() for each in results)

    def stop(self) -> None:
        if not self._is_started():
            return
        pool = self.pool()
        if not self.has_calls():  # like `close`, but the pool stays open
            pool._worker_handler._state = "CLOSE"
            pool._change_notifier.put(None)
            deadline = time.monotonic() + MAX_EXIT_SECONDS
            for worker in list(pool._pool):
                worker.join(max(0, deadline - time.monotonic()))
        pool._terminate()

    def prepare_call(self, call: object) -> None:
        super().prepare_call(call)
        if not self._is_started() and (pool := self.pool())._state == "RUN":
            settings = pool._processes, pool._initializer, pool._initargs, pool._maxtasksperchild, pool._ctx
            try:
                sys.modules["multiprocessing.pool"].Pool.__init__(pool, *settings)
            finally:  # after a failure, the next call tries again
                pool._state = "RUN"


class _ExecutorKeeper(_Keeper):
    """The keeper of a `ProcessPoolExecutor`. Its thread can outlive the executor, and holds this object."""

    manager: Callable[[], Any] = staticmethod(lambda: None)

    def threads(self) -> list[threading.Thread]:
        return [manager, manager.call_queue._thread] if (manager := self.manager()) else []

    def has_calls(self) -> bool:
        return bool((manager := self.manager()) and manager.pending_work_items)

    def stop(self) -> None:
        executor, manager = self.pool(), self.manager()
        is_open = executor is not None and not executor._shutdown_thread
        if manager is not None and manager.is_alive():
            if not self.has_calls():
                manager.is_shutting_down = lambda: True
                manager.thread_wakeup.wakeup()
                manager.join(MAX_EXIT_SECONDS)
            for worker in list(manager.processes.values()):
                worker.kill()
            manager.join()  # it fails the futures
        if is_open:
            settings = executor._max_workers, executor._mp_context, executor._initializer, executor._initargs
            sys.modules["concurrent.futures.process"].ProcessPoolExecutor.__init__(
                executor, *settings, max_tasks_per_child=executor._max_tasks_per_child
            )


def pool_of(thread: threading.Thread) -> _Keeper | None:
    """Return the keeper of the process pool that a thread serves, if any."""
    return next((each for each in _keepers if thread in each.threads()), None)


def stop_all() -> None:
    """Stop all pools, and discard their unfinished calls."""
    for keeper in list(_keepers):
        keeper.end_workers()


def stop_snippets_calls() -> None:
    """Discard the unfinished calls of the pools that the current snippet has used."""
    for keeper in list(_keepers):
        if keeper.has_calls() and keeper.used_in_snippet == host.SNIPPET_NUMBER[0]:
            keeper.end_workers()


def _call(original: Callable[..., object], pool: object, /, *given: object, **named: object) -> object:
    keeper = vars(pool).get(_KEEPER)  # a `ThreadPool` has none
    if keeper and threading.current_thread() not in keeper.threads():  # a callback continues an earlier call
        with keeper.lock:
            keeper.prepare_call((given, named))
    return original(*given, **named)


def _load_task(job: int, index: int, content: bytes) -> object:
    """Unpickle a task of a `Pool`. An error would end the worker, and its caller would wait for ever."""
    fail = sys.modules["multiprocessing.pool"]._helper_reraises_exception
    if LOAD_FAILURE:
        return job, index, fail, (RuntimeError(LOAD_FAILURE[0]),), {}
    try:
        return reduction.ForkingPickler.loads(content)
    except Exception as error:  # noqa: BLE001 - the caller receives it
        return job, index, fail, (error,), {}


def patch_pool(module: ModuleType) -> None:
    """Adapt `multiprocessing.pool`."""
    from wetware.guest.pools import patch_thread_pool

    def setup_queues(original: Callable[[], None], pool: Any) -> None:
        original()
        keeper, send = vars(pool).get(_KEEPER) or _PoolKeeper(pool), pool._quick_put
        keeper.copy = pool._inqueue.wetware_copy = PoolCopy(replaces_workers=True)

        def put(task: tuple[object, ...] | None) -> None:
            send(task and Call(_load_task, *task[:2], bytes(reduction.ForkingPickler.dumps(task))))

        pool._quick_put = put

    wrap_method(module.Pool, "_setup_queues", setup_queues)
    for name in ("apply_async", "_map_async", "imap", "imap_unordered"):
        wrap_method(module.Pool, name, _call)
    patch_thread_pool(module.ThreadPool)


def patch_executor(module: ModuleType) -> None:
    """Adapt `concurrent.futures.process`."""

    def initialize(original: Callable[..., None], executor: Any, /, *given: object, **named: object) -> None:
        original(*given, **named)
        keeper = vars(executor).get(_KEEPER) or _ExecutorKeeper(executor)
        keeper.copy = executor._call_queue.wetware_copy = PoolCopy()
        if executor._max_tasks_per_child:  # CPython 3.14.0 counts a retired worker as idle, and hangs
            executor._idle_worker_semaphore.release = lambda: None

    def start_manager(original: Callable[[], None], executor: Any) -> None:
        original()
        keeper, manager = vars(executor)[_KEEPER], executor._executor_manager_thread
        keeper.manager, vars(manager)[_KEEPER] = weakref.ref(manager), keeper

    wrap_method(module.ProcessPoolExecutor, "__init__", initialize)
    wrap_method(module.ProcessPoolExecutor, "_start_executor_manager_thread", start_manager)
    wrap_method(module.ProcessPoolExecutor, "submit", _call)
