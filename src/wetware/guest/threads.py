"""Coordinates a guest's threads with the end of a snippet, the end of the program, and saving a session.

`threading` itself is CPython's own, over the host's threads (`wasm/runtime/threads.py`).

Invariants:

1. A process without threads makes no host call here.
2. While a reply is written, other threads are paused. Their output would otherwise land inside it.
3. A thread cannot be saved. Idle workers of pools are ended instead, and start again when there is work.
   Leaving them out instead would cost the memory of their stacks for good, each time a session resumes.
"""

from __future__ import annotations

import _thread
import gc
import sys
import threading
from typing import TYPE_CHECKING, Any, Final

from wetware.guest import host

if TYPE_CHECKING:
    from types import CodeType, ModuleType

__all__ = [
    "busy_thread_names",
    "end_idle_workers",
    "has_busy_threads",
    "has_other_threads",
    "install",
    "is_main",
    "join_all",
    "pause_others",
    "prepare_snapshot",
    "process_pools",
    "refuse_checkpoint",
    "resume_others",
]

MAX_YIELDS_FOR_THREAD_EXIT: Final = 10
"""The maximum number of turns that threads get to leave the host, after their Python code has ended."""

_EXECUTOR_MODULE: Final = "concurrent.futures.thread"
_MAIN_IDENT: Final = _thread.get_ident()
_pauses: Final[list[None]] = []
"""Has an entry while other threads are paused."""


def install() -> None:
    """Provide native thread ids, which CPython omits on WASI. Each equals the thread's `ident`."""
    for module in (_thread, threading):
        vars(module)["get_native_id"] = _thread.get_ident
    thread: Any = threading.Thread
    thread.native_id = thread.ident


def has_other_threads() -> bool:
    """Return whether the process has threads besides the main thread."""
    return _thread._count() > 0  # noqa: SLF001 - unlike `threading`, it includes those of `_thread`


def is_main() -> bool:
    """Return whether the caller runs in the main thread."""
    return _thread.get_ident() == _MAIN_IDENT


def join_all() -> None:
    """Wait for all threads that are not daemons, as Python does at exit."""
    if has_other_threads():
        threading._shutdown()  # type: ignore[attr-defined]  # noqa: SLF001 - the interpreter itself does not end


def pause_others(*, last_turn: bool = False) -> None:
    """Pause the other threads, except while the calling thread is waiting for a lock.

    With `last_turn`, the other threads first get one more chance to run, so that a thread that was just told
    to stop can end.
    """
    if has_other_threads():
        if last_turn:
            host.yield_to_other_threads()
        host.set_thread_exclusive(alone=True)
        _pauses[:] = [None]


def resume_others() -> None:
    """Undo `pause_others`."""
    if _pauses:
        host.set_thread_exclusive(alone=False)
        _pauses.clear()


def busy_thread_names() -> list[str]:
    """Return the names of the threads that prevent saving the session. Idle pool workers are excluded."""
    return [thread.name for thread, pool in _idle_pools().items() if pool is None]


def has_busy_threads() -> bool:
    """Return whether any other thread is not an idle pool worker. This is faster than naming them."""
    pools = _pools_by_thread()
    return None in pools.values() or _thread._count() > len(pools)  # noqa: SLF001 - see `has_other_threads`


def end_idle_workers() -> bool:
    """End all pool workers if they are idle and there are no other threads besides the main thread.

    Return True if any worker ended.
    """
    pools = list(_idle_pools().values())
    if None in pools:
        return False
    for pool in dict.fromkeys(pools):
        pool.end_workers()
    return bool(pools)


def prepare_snapshot() -> None:
    """End idle pool workers. If other threads remain, report them to the host, which refuses the snapshot."""
    if not host.thread_count():
        return
    end_idle_workers()
    names = busy_thread_names()
    host.describe_threads(", ".join(names))
    if not names and not has_other_threads():
        resume_others()
        for _ in range(MAX_YIELDS_FOR_THREAD_EXIT):
            if host.thread_count():
                host.yield_to_other_threads()


def refuse_checkpoint() -> bool:
    """If ending a thread pool's workers would lose state, make the host refuse the save, and return True."""
    found = _pools_by_thread() if has_other_threads() else {}
    pools = {each: pool for each, pool in found.items() if hasattr(pool, "has_initializer")}
    if not pools or not (any(each.has_initializer for each in pools.values()) or _others_have_local_values()):
        return False
    host.describe_threads(", ".join(each.name for each in pools))
    return True


def _others_have_local_values() -> bool:
    """Return whether a `threading.local` has values of another thread. It keeps a dictionary for each."""

    def tables(local: object) -> list[dict[object, object]]:
        return [each for each in gc.get_referents(local) if type(each) is dict]

    [[own]] = tables(threading.local())
    instances = (each for each in gc.get_objects() if issubclass(type(each), threading.local))
    entries = (entry for local in instances for table in tables(local) for entry in table.items())
    return any(type(key) is type(own) and key is not own and values for key, values in entries)


def process_pools() -> ModuleType | None:
    """Return `multiprocess/process_pools.py`, if the program has imported a kind of process pool."""
    return sys.modules.get("wetware.guest.multiprocess.process_pools")


def _idle_pools() -> dict[threading.Thread, Any]:
    """Return a mapping from each thread, except the main thread, to its pool.

    The value is None if the thread is not an idle pool worker.

    Each returned pool has an `end_workers` method.
    """
    pools = _pools_by_thread()
    if pools and None not in pools.values() and _executors_have_work():
        return {each: None if isinstance(pool, _IdleExecutor) else pool for each, pool in pools.items()}
    return pools


def _pools_by_thread() -> dict[threading.Thread, Any]:
    frames = sys._current_frames()  # noqa: SLF001 - there is no other way
    # A thread of `_thread` that has called `current_thread` stays listed after its end, but has no frame.
    others = [each for each in threading.enumerate() if each.ident != _MAIN_IDENT and each.ident in frames]
    return {each: _idle_pool_of(each, frames[each.ident or 0].f_code) for each in others}


def _idle_pool_of(thread: Any, running: CodeType) -> Any:
    """Return a thread's pool if the thread is a worker that is waiting for a call, or else None.

    `running` is the code object of the thread's innermost frame.
    """
    target = getattr(thread, "_target", None)
    pools: Any = sys.modules.get("wetware.guest.pools")
    if pools is not None and isinstance(workers := getattr(target, "__self__", None), pools.Workers):
        return workers if workers.is_idle else None
    if (keepers := process_pools()) and (keeper := keepers.pool_of(thread)):
        return None if keeper.has_calls() else keeper
    executors: Any = sys.modules.get(_EXECUTOR_MODULE)
    if executors is None or running is not executors._worker.__code__:  # noqa: SLF001 - it has no API for this
        return None
    reference, context, _queue = thread._args  # noqa: SLF001 - as above
    return None if (executor := reference()) is None else _IdleExecutor(executor, context)


def _executors_have_work() -> bool:
    """Return whether any executor has an unfinished call.

    Checking the executors' queues is not enough, because a queue hands a call directly to a waiting worker.
    """
    executors: Any = sys.modules.get(_EXECUTOR_MODULE)
    if executors is None:
        return False
    item = executors._WorkItem  # noqa: SLF001 - as above
    return any(type(each) is item and not each.future.done() for each in gc.get_referrers(item))


class _IdleExecutor:
    """A `ThreadPoolExecutor` whose workers are all waiting for work."""

    def __init__(self, executor: Any, context: object) -> None:
        self._executor = executor
        self.has_initializer = getattr(context, "initializer", None) is not None

    def end_workers(self) -> None:
        """End the workers, and leave the executor as it was before its first call."""
        state = vars(self._executor)
        if state["_threads"]:  # there is one of these objects for each worker
            was_shut_down = state["_shutdown"]
            sys.modules[_EXECUTOR_MODULE].ThreadPoolExecutor.shutdown(
                self._executor
            )  # not a subclass's method
            state.update(_shutdown=was_shut_down, _threads=set(), _idle_semaphore=threading.Semaphore(0))
            state["_work_queue"] = type(state["_work_queue"])()  # the old one holds the request to end
