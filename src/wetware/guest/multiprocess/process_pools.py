"""Lets the standard library's process pools outlive snippets, saves and forks.

Invariants:

1. A save ends only the threads with which an idle pool serves its workers. The workers continue, with their
   state, and the snapshot leaves them out. The pool's next use starts the threads again.
2. A pool that has lost its workers, such as in a resumed session, starts new ones at its next use.
3. Nothing here keeps a pool alive, because dropping a pool ends its workers.

Tests: `tests/sandbox/test_pool_workers.py`.
"""
# ruff: noqa: SLF001 - pools have no public interface for their threads and queues

from __future__ import annotations

import contextlib
import signal
import sys
import threading
import weakref
from abc import ABC, abstractmethod
from functools import partial
from multiprocessing import reduction, util
from typing import TYPE_CHECKING, Any, Final, NoReturn

from wetware.base.guest_protocol.process_calls import Operation
from wetware.base.wrapping import wrap_method
from wetware.guest import host
from wetware.guest.multiprocess.main_module import Call, Updates

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from multiprocessing.process import BaseProcess
    from types import ModuleType

__all__ = ["forget_workers", "patch_executor", "patch_pool", "pool_of", "stop_all", "stop_snippets_calls"]

MAX_STOP_SECONDS: Final = 1.0
"""How long a pool gets to stop. Its thread may be stuck in the program's iterator or callback."""

_KEEPER: Final = "_wetware_keeper"
_EXIT_PRIORITY: Final = 15
"""That of `Pool`: before `multiprocessing` waits for its children."""

_keepers: Final[weakref.WeakSet[_Keeper]] = weakref.WeakSet()


def _kill(workers: Iterable[BaseProcess]) -> None:
    for worker in workers:
        worker.kill()
        worker.join()


class _Keeper(ABC):
    """Ends and restarts the threads and workers of one pool."""

    updates: Updates

    def __init__(self, pool: object) -> None:
        self.pool = weakref.ref(pool)
        self.used_in_snippet = host.SNIPPET_NUMBER[0]
        self.left_out: list[Any] = []
        self._finalizer: util.Finalize | None = None
        vars(pool)[_KEEPER] = self
        _keepers.add(self)

    @abstractmethod
    def threads(self) -> list[threading.Thread]:
        """Return the threads that serve the workers."""

    @abstractmethod
    def has_calls(self) -> bool:
        """Return whether a call is unfinished."""

    @abstractmethod
    def end_workers(self) -> None:
        """End the threads of an idle pool. `guest/threads.py` calls this once for each thread."""

    @abstractmethod
    def stop(self) -> None:
        """End the threads and the workers, even if they are busy."""

    @abstractmethod
    def renew(self) -> None:
        """Make a pool without threads and workers start afresh."""

    def leave_out(self, workers: Iterable[BaseProcess]) -> util.Finalize:
        """Let snapshots omit the workers. Return the finalizer that ends them in place of the threads."""
        self.left_out = list(workers)
        for worker in self.left_out:
            host.control_process(Operation.LEAVE_OUT, worker.pid, True)
        self._finalizer = util.Finalize(self.pool(), _kill, (self.left_out,), exitpriority=_EXIT_PRIORITY)
        return self._finalizer

    def take_back(self) -> bool:
        """Undo `leave_out`. Return False if there was nothing to undo."""
        finalizer, self._finalizer = self._finalizer, None
        if finalizer is None or not finalizer.still_active():
            return False
        finalizer.cancel()
        while self.left_out:
            if (worker := self.left_out.pop()).exitcode is None:
                host.control_process(Operation.LEAVE_OUT, worker.pid, False)
        return True

    def prepare_call(self) -> None:
        """Bring the workers' `__main__` up to date for a new call."""
        self.used_in_snippet = host.SNIPPET_NUMBER[0]
        self.updates.record()


class _PoolKeeper(_Keeper):
    """The keeper of a `multiprocessing.Pool`."""

    def __init__(self, pool: Any) -> None:
        super().__init__(pool)
        self._restart: Callable[[Any], object] | None = None
        self._lock = threading.Lock()

    def threads(self) -> list[threading.Thread]:
        names = "_worker_handler", "_task_handler", "_result_handler"
        return [thread for name in names if (thread := getattr(self.pool(), name, None))]

    def has_calls(self) -> bool:
        pool: Any = self.pool()
        return bool(self._restart is None and pool and pool._state != "TERMINATE" and pool._cache)

    def end_workers(self) -> None:
        pool: Any = self.pool()
        if not any(thread.is_alive() for thread in self.threads()):
            return
        if pool._state != "RUN":
            pool.join()
        else:
            handlers = [(thread, vars(thread)["_target"], vars(thread)["_args"]) for thread in self.threads()]
            pool._taskqueue.put(((), sys.exit))  # in an orderly end, this thread would dismiss the workers
            pool._worker_handler._state = "CLOSE"
            pool._change_notifier.put(None)
            pool._outqueue.put(None)
            for thread in self.threads():
                thread.join()
            pool._taskqueue.get()  # the request for that orderly end
            standard = pool._terminate
            self._restart = partial(_restart_handlers, handlers, standard._callback, standard._args)
            standard.cancel()
            pool._terminate = self.leave_out(pool._pool)

    def stop(self) -> None:
        pool: Any = self.pool()
        state = pool._state
        pool.terminate()
        if state == "RUN":
            pool._state = state
            self.renew()

    def renew(self) -> None:
        self._restart = _initialize_pool

    def wake(self) -> None:
        """Start the threads again, if they have been ended."""
        pool: Any = self.pool()
        with self._lock:
            if self._restart is not None and pool._state == "RUN":
                self.take_back()
                try:
                    self._restart(pool)
                finally:  # after a failure, the next use tries again
                    pool._state = "RUN"
                self._restart = None


def _initialize_pool(pool: Any) -> None:
    settings = pool._processes, pool._initializer, pool._initargs, pool._maxtasksperchild, pool._ctx
    sys.modules["multiprocessing.pool"].Pool.__init__(pool, *settings)


def _restart_handlers(
    handlers: list[tuple[Any, Callable[..., None], tuple[object, ...]]],
    terminate: Callable[..., None],
    parts: tuple[object, ...],
    pool: Any,
) -> None:
    for thread, target, arguments in handlers:  # the same objects, because `parts` has them
        threading.Thread.__init__(thread, target=target, args=arguments, daemon=True)
        thread._state = "RUN"
        thread.start()
    pool._terminate = util.Finalize(pool, terminate, parts, exitpriority=_EXIT_PRIORITY)


class _EndsFeeder:
    """Ends the thread that pickles the items of a queue, without closing the queue."""

    def __reduce__(self) -> NoReturn:
        raise SystemExit


class _ExecutorKeeper(_Keeper):
    """The keeper of a `ProcessPoolExecutor`. Its thread can outlive the executor, and holds this object."""

    def __init__(self, executor: Any) -> None:
        super().__init__(executor)
        self.updates = Updates(executor._call_queue)
        self.manager: Callable[[], Any] = lambda: None

    def threads(self) -> list[threading.Thread]:
        return [manager, manager.call_queue._thread] if (manager := self.manager()) else []

    def has_calls(self) -> bool:
        return bool((manager := self.manager()) and manager.pending_work_items)

    def end_workers(self) -> None:
        executor: Any = self.pool()
        if (manager := self.manager()) is None or not manager.is_alive():
            return
        if manager.is_shutting_down():
            manager.join()
            return
        manager.is_shutting_down = sys.exit  # in an orderly end, it would dismiss the workers
        manager.thread_wakeup.wakeup()
        manager.join()
        if executor._broken:  # a worker had died
            return
        executor._executor_manager_thread = None
        if (calls := manager.call_queue)._thread is not None:
            calls.put(_EndsFeeder())
            calls._thread.join()
            calls._sem.release()
            calls._close.cancel()
            calls._jointhread.cancel()
            calls._thread = None
        self.leave_out(manager.processes.values())

    def stop(self) -> None:
        manager = self.manager()
        was_open = not manager.is_shutting_down()
        for worker in list(manager.processes.values()):
            worker.kill()
        manager.join()  # it fails the futures
        if was_open:
            self.renew()

    def renew(self) -> None:
        executor: Any = self.pool()
        if executor is not None:
            settings = executor._max_workers, executor._mp_context, executor._initializer, executor._initargs
            sys.modules["concurrent.futures.process"].ProcessPoolExecutor.__init__(
                executor, *settings, max_tasks_per_child=executor._max_tasks_per_child
            )


def pool_of(thread: threading.Thread) -> _Keeper | None:
    """Return the keeper of the process pool that a thread serves, if any."""
    return next((each for each in _keepers if thread in each.threads()), None)


def _try_briefly(work: Callable[[], None]) -> None:
    with contextlib.suppress(RuntimeError):  # there is no memory for a thread
        (thread := threading.Thread(target=work, daemon=True)).start()
        thread.join(MAX_STOP_SECONDS)


def stop_all() -> None:
    """End the threads of all pools, and discard their unfinished calls."""
    for keeper in list(_keepers):
        _try_briefly(keeper.stop if keeper.has_calls() else keeper.end_workers)


def stop_snippets_calls() -> None:
    """Discard the unfinished calls of the pools that the current snippet has used."""
    for keeper in list(_keepers):
        if keeper.has_calls() and keeper.used_in_snippet == host.SNIPPET_NUMBER[0]:
            _try_briefly(keeper.stop)


def forget_workers() -> None:
    """Renew the pools whose workers are gone: they were killed, or this session has been resumed."""
    for keeper in list(_keepers):
        for worker in keeper.left_out:
            worker._popen.returncode = -signal.SIGKILL  # a new process can get its pid
        if keeper.take_back():
            keeper.renew()


def _load_task(job: int, index: int, content: bytes) -> object:
    """Unpickle a task of a `Pool`. An error would end the worker, and its caller would wait for ever."""
    try:
        return reduction.ForkingPickler.loads(content)
    except Exception as error:  # noqa: BLE001 - the caller receives it
        return job, index, sys.modules["multiprocessing.pool"]._helper_reraises_exception, (error,), {}


def patch_pool(module: ModuleType) -> None:
    """Adapt `multiprocessing.pool`."""
    from wetware.guest.pools import patch_thread_pool

    def setup_queues(original: Callable[[], None], pool: Any) -> None:
        original()
        keeper, send = vars(pool).get(_KEEPER) or _PoolKeeper(pool), pool._quick_put
        keeper.updates = updates = Updates(pool._inqueue)

        def put(task: tuple[object, ...] | None) -> None:
            if task is None:
                send(task)
            else:
                content = bytes(reduction.ForkingPickler.dumps(updates.before(task)))
                send(Call(_load_task, *task[:2], content))

        pool._quick_put = put

    def check_running(original: Callable[[], None], pool: object) -> None:
        original()
        if _KEEPER in vars(pool):  # a `ThreadPool` has none
            vars(pool)[_KEEPER].wake()
            vars(pool)[_KEEPER].prepare_call()

    def close(original: Callable[[], None], pool: object) -> None:
        if _KEEPER in vars(pool):
            vars(pool)[_KEEPER].wake()
        original()

    wrap_method(module.Pool, "_setup_queues", setup_queues)
    wrap_method(module.Pool, "_check_running", check_running)
    wrap_method(module.Pool, "close", close)
    patch_thread_pool(module.ThreadPool)


def patch_executor(module: ModuleType) -> None:
    """Adapt `concurrent.futures.process`."""

    def initialize(
        original: Callable[..., None], executor: object, /, *given: object, **named: object
    ) -> None:
        original(*given, **named)
        _ExecutorKeeper(executor)

    def start_manager(original: Callable[[], None], executor: Any) -> None:
        original()
        keeper, manager = vars(executor)[_KEEPER], executor._executor_manager_thread
        keeper.manager, vars(manager)[_KEEPER] = weakref.ref(manager), keeper

    def submit(
        original: Callable[..., object],
        executor: object,
        function: object,
        /,
        *given: object,
        **named: object,
    ) -> object:
        (keeper := vars(executor)[_KEEPER]).take_back()
        keeper.prepare_call()
        return original(keeper.updates.before(function), *given, **named)

    def shutdown(original: Callable[..., None], executor: Any, /, *given: object, **named: object) -> None:
        if vars(executor)[_KEEPER].take_back():
            executor._start_executor_manager_thread()
        original(*given, **named)

    wrap_method(module.ProcessPoolExecutor, "__init__", initialize)
    wrap_method(module.ProcessPoolExecutor, "_start_executor_manager_thread", start_manager)
    wrap_method(module.ProcessPoolExecutor, "submit", submit)
    wrap_method(module.ProcessPoolExecutor, "shutdown", shutdown)
