"""Runs `multiprocessing.pool.ThreadPool` on threads that exist only while it needs them.

So a session with an idle pool can be saved (`threads.py`). Process pools are in `multiprocess/`.
"""

from __future__ import annotations

import os
import threading
import weakref
from collections import deque
from functools import partial
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

__all__ = ["Workers", "patch_thread_pool"]

MAX_QUEUED_CALLS: Final = 1000
"""How far a pool reads ahead in an iterable, which may be endless."""


class Workers:
    """Daemon threads that run queued calls, and start on demand.

    Args:
        size: The maximum number of threads.
        name: The prefix of their names.
        initializer: Called in each thread before its first call.
    """

    def __init__(self, size: int, name: str, initializer: Callable[[], object] | None = None) -> None:
        self._size = size
        self._name = name
        self._initializer = initializer
        self.has_initializer = initializer is not None
        lock = threading.RLock()  # the garbage collector may close the pool while the lock is held
        self._has_call = threading.Condition(lock)
        self._has_space = threading.Condition(lock)
        self._calls: deque[Callable[[BaseException | None], object]] = deque()
        self._threads: list[threading.Thread] = []
        self._idle_count = 0
        self._is_ending = False
        self.is_terminated = False

    @property
    def is_idle(self) -> bool:
        """Whether all threads are waiting for a call."""
        return not self._calls and self._idle_count == len(self._threads)

    def submit(self, call: Callable[[BaseException | None], object], *, wait_for_space: bool = False) -> None:
        """Queue a function for a worker thread to call.

        The function gets one argument: the exception that the thread's initializer raised, or None.

        Raises `RuntimeError` if there is no thread, and none can be started.
        """
        with self._has_call:
            while wait_for_space and len(self._calls) >= MAX_QUEUED_CALLS:
                self._has_space.wait()
            if self.is_terminated:
                return
            if len(self._calls) >= self._idle_count and len(self._threads) < self._size:
                self._start_thread()
            self._calls.append(call)
            self._has_call.notify()

    def _start_thread(self) -> None:
        name = f"{self._name}-{len(self._threads) + 1}"
        thread = threading.Thread(target=self._work, name=name, daemon=True)
        try:
            thread.start()
        except RuntimeError:
            if not self._threads:  # otherwise the existing threads do the work
                raise
        else:
            self._threads.append(thread)

    def _work(self) -> None:
        failure: BaseException | None = None
        try:
            if self._initializer is not None:
                self._initializer()
        except BaseException as error:  # noqa: BLE001 - each call of this thread reports it
            failure = error
        while (call := self._next_call()) is not None:
            call(failure)
            del call  # it would keep the pool alive

    def _next_call(self) -> Callable[[BaseException | None], object] | None:
        with self._has_call:
            self._idle_count += 1
            self._has_call.wait_for(lambda: self._calls or self._is_ending)
            self._idle_count -= 1
            self._has_space.notify()
            if self._calls:
                return self._calls.popleft()
            self._threads.remove(threading.current_thread())
            return None

    def close(self, *, discard: bool = False) -> None:
        """Make the threads end once no call is queued. With `discard`, drop queued and later calls."""
        with self._has_call:
            self._is_ending = True
            if discard:
                self.is_terminated = True
                self._calls.clear()
            self._has_call.notify_all()
            self._has_space.notify_all()

    def join(self) -> None:
        """Wait until the threads have ended."""
        for thread in list(self._threads):
            thread.join()

    def end_workers(self) -> None:
        """End the idle threads. Later calls start new ones."""
        was_ending = self._is_ending
        self.close()
        self.join()
        self._is_ending = was_ending


class _Dispatcher:
    """Replaces the task queue and the handler threads of a `multiprocessing` pool.

    Args:
        results: The pool's unfinished result objects, by job number.
        workers: The threads that run the calls.
    """

    def __init__(self, results: dict[int, Any], workers: Workers) -> None:
        self._results = results
        self._workers = workers
        self._feeder = Workers(1, "PoolFeeder")
        self._result_lock = threading.Lock()  # result objects and callbacks expect one thread at a time

    def put(self, job: tuple[Iterable[Any], Callable[[int], object] | None]) -> None:
        """Queue a job.

        A job is a pair: the calls to run, and a callback that receives the number of calls.
        """
        self._feeder.submit(lambda _failure: self._submit_calls(*job))

    def _submit_calls(self, calls: Iterable[Any], set_length: Callable[[int], object] | None) -> None:
        index = -1
        for job, index, function, arguments, named in calls:
            if self._workers.is_terminated:
                return
            try:
                run = partial(self._run, job, index, partial(function, *arguments, **named))
                self._workers.submit(run, wait_for_space=True)
            except Exception as error:  # noqa: BLE001 - the caller receives it
                self._deliver_result(job, index, (False, error))
        if set_length is not None:
            set_length(index + 1)

    def _run(self, job: int, index: int, call: Callable[[], object], failure: BaseException | None) -> None:
        try:
            outcome = (True, call()) if failure is None else (False, failure)
        except BaseException as error:  # noqa: BLE001 - the caller receives it
            outcome = False, error
        self._deliver_result(job, index, outcome)

    def _deliver_result(self, job: int, index: int, outcome: tuple[bool, object]) -> None:
        with self._result_lock:
            result = self._results.get(job)
            if result is None or self._workers.is_terminated:
                return
            try:
                result._set(index, outcome)  # noqa: SLF001 - as `Pool` does
            except Exception as error:  # noqa: BLE001 - a failing callback must not end the worker
                details = type(error), error, error.__traceback__, threading.current_thread()
                threading.excepthook(threading.ExceptHookArgs(details))

    def close(self, *, discard: bool = False) -> None:
        """Make all threads end once their work is done. With `discard`, they end after their current call."""
        if discard or self._feeder.is_idle:
            self._workers.close(discard=discard)
        else:  # or workers would end between two calls, and their successors would run the initializer again
            self._feeder.submit(lambda _failure: self._workers.close())
        self._feeder.close(discard=discard)

    def join(self) -> None:
        """Wait until all queued calls have finished, unless they were discarded."""
        if not self._workers.is_terminated:
            self._feeder.join()
            self._workers.join()


class _PoolMethods:
    """The methods of `ThreadPool` that manage its threads."""

    def __init__(
        self,
        processes: int | None = None,
        initializer: Callable[..., object] | None = None,
        initargs: Iterable[Any] = (),
    ) -> None:
        self._state = "INIT"
        self._processes = size = (os.cpu_count() or 1) if processes is None else processes
        self._pool = [None] * size  # `map` computes its chunk size from this
        if size < 1:
            raise ValueError("Number of processes must be at least 1")
        if initializer is not None and not callable(initializer):
            raise TypeError("initializer must be a callable")
        workers = Workers(
            size, "PoolWorker", None if initializer is None else partial(initializer, *initargs)
        )
        self._cache: dict[int, Any] = {}
        self._taskqueue = _Dispatcher(self._cache, workers)
        weakref.finalize(self, self._taskqueue.close).atexit = False
        self._state = "RUN"

    def close(self) -> None:
        """Accept no more work."""
        if self._state == "RUN":
            self._state = "CLOSE"
            self._taskqueue.close()

    def terminate(self) -> None:
        """Discard the work that has not started."""
        self._state = "TERMINATE"
        self._taskqueue.close(discard=True)

    def join(self) -> None:
        """Wait until the work of a closed pool is done."""
        if self._state == "RUN":
            raise ValueError("Pool is still running")
        self._taskqueue.join()


def patch_thread_pool(thread_pool: type) -> None:
    """Replace the methods of `ThreadPool` that start and end threads."""
    for name in ("__init__", "close", "terminate", "join"):
        setattr(thread_pool, name, getattr(_PoolMethods, name))
