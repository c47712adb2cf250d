"""Lets a session be saved despite its threads and subprocesses, which a snapshot cannot hold.

A snapshot may *leave out* a thread, as `fork` does: the thread continues only in the original process.

Invariants:

1. Unless the save is forced, only idle daemon threads of libraries are left out, and none of them is ended.
2. A forced save first raises an exception in each thread, because a thread that is left out keeps its locks.
3. The host sends this file to interpreters of formats 5 to 7, so it uses only names that they have.
"""
# ruff: noqa: SLF001 - the standard library does this after `fork`, but has no public functions for it

from __future__ import annotations

import _thread
import contextlib
import gc
import linecache
import os
import subprocess
import sys
import threading
import time
from traceback import walk_stack
from typing import TYPE_CHECKING, Final

from wetware.guest import host, threads

if TYPE_CHECKING:
    from types import CodeType, FrameType

__all__ = ["after_resume", "end_all", "prepare_snapshot"]

UNWIND_TURNS: Final = 20
TURN_SECONDS: Final = 0.01
_MAY_BE_LEFT_OUT: Final = "\0"
"""The description of threads with which the host takes a snapshot (`wasm/wasi2/threads.py`)."""
_MONITORING_TOOL: Final = 3
_SIGKILL: Final = 9
_WAIT_CODE: Final = threading.Condition.wait.__code__
_POOL_MODULES: Final = ("concurrent.futures.thread", "wetware.guest.pools")
_UNINTERRUPTIBLE_MODULES: Final = ("wetware.", "threading", "concurrent.")
_WORKING_MODULES: Final = ("__main__", "wetware.guest.pools", "multiprocessing.", "logging.")
"""A thread that waits inside one of these has work of the session's own to do."""

_count_with_absent: Final = _thread._count
_end_pools_and_name_threads: Final = threads.prepare_snapshot
_absent: Final[set[int]] = set()
"""The threads that earlier snapshots left out. CPython still has their frames."""
_forced: Final[list[list[str]]] = []
"""Has an entry from `end_all` to the next snapshot: the work that was running."""
_ended: Final[list[str]] = []
"""The work that the last snapshot lacks."""


class ThreadEnded(BaseException):
    """Ends a thread. A future that passed on `SystemExit` would end the session instead."""

    def __str__(self) -> str:
        return "the thread was ended to save the session"


def _other_frames() -> dict[int, FrameType]:
    skipped = {_thread.get_ident(), *_absent}
    return {ident: frame for ident, frame in sys._current_frames().items() if ident not in skipped}


def _module_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))


def _is_waiting(frame: FrameType) -> bool:
    """Return whether a thread waits for a condition, as events and queues do, and has not been notified."""
    return frame.f_code is _WAIT_CODE and frame.f_locals.get("waiter") in frame.f_locals["self"]._waiters


def _stop_waiting(frame: FrameType) -> None:
    if _is_waiting(frame):
        frame.f_locals["self"]._waiters.remove(frame.f_locals["waiter"])
        frame.f_locals["waiter"].release()


def _is_idle_daemon(thread: threading.Thread, frame: FrameType) -> bool:
    return (
        thread.daemon
        and not isinstance(thread, threading.Timer)
        and not any(_module_of(each).startswith(_WORKING_MODULES) for each, _ in walk_stack(frame))
        and (
            _is_waiting(frame)
            or "sleep(" in linecache.getline(frame.f_code.co_filename, frame.f_lineno, frame.f_globals)
        )
    )


def _describe_threads() -> list[str]:
    names = threads.busy_thread_names() + ["unnamed"] * (_thread._count() - len(threads._idle_pools()))
    return [f"the thread {name}" for name in names]


def prepare_snapshot() -> None:
    """Tell the host whether it may leave out the threads that remain."""
    is_forced = bool(_forced)
    _ended[:] = _forced.pop() if is_forced else ()
    _end_pools_and_name_threads()
    if not host.thread_count():
        return
    if not is_forced:
        frames, pools = _other_frames(), threads._idle_pools()
        others = [each for each, pool in pools.items() if pool is None]
        if busy := [each.name for each in others if not _is_idle_daemon(each, frames[each.ident or 0])]:
            host.describe_threads(", ".join(busy))
        if busy or _thread._count() > len(pools) or threads._executors_have_work():
            return
        _ended[:] = _describe_threads()
        _end_idle_pools()
    host.describe_threads(_MAY_BE_LEFT_OUT)


def _end_idle_pools() -> None:
    if not threads._executors_have_work():
        for pool in filter(None, threads._idle_pools().values()):
            pool.end_workers()


def end_all() -> str:
    """End all threads and subprocesses, and describe them. The next snapshot leaves out any that remain."""
    threads.pause_others()
    _forced[:] = [running := _describe_threads()]
    if pools := sys.modules.get("wetware.guest.multiprocess.process_pools"):
        pools.stop_all()
    if running:
        _unwind_threads()  # first, or a pool would replace its killed workers
    children = [
        each
        for each in gc.get_objects()
        if issubclass(type(each), subprocess.Popen) and vars(each).get("pid") and each.poll() is None
    ]
    with contextlib.suppress(OSError, AttributeError):  # there are none, or format 5 has no `kill`
        os.kill(-1, _SIGKILL)
        running.insert(0, "all subprocesses")
    for child in children:  # a resumed process would find no such child, and report success
        child.returncode = -_SIGKILL
    return ", ".join(running)


def _unwind_threads() -> None:
    """Raise `ThreadEnded` where a thread repeats a loop or has waited. Elsewhere it could skip a cleanup."""
    monitoring, hook = vars(sys)["monitoring"], threading.excepthook
    marked: set[FrameType] = set()

    def end_if_marked(frame: FrameType) -> None:
        if frame in marked:
            marked.remove(frame)
            raise ThreadEnded

    def after_wait(*_place: object) -> None:
        end_if_marked(sys._getframe(1))

    def at_jump(_code: CodeType, source: int, target: int) -> None:
        if target > source or threads.is_main() or isinstance(sys.exception(), ThreadEnded):
            return
        if (frame := sys._getframe(1)) in marked:  # the loop makes no call
            end_if_marked(frame)
        elif not _module_of(frame).startswith(_UNINTERRUPTIBLE_MODULES):
            marked.add(frame)  # an exception at the jump itself can bypass an enclosing `with`

    def at_call(code: CodeType, _offset: int, function: object, _argument: object) -> None:
        if code is not _WAIT_CODE and getattr(function, "__name__", "") not in ("__exit__", "release"):
            end_if_marked(sys._getframe(1))

    if monitoring.get_tool(_MONITORING_TOOL) is not None:
        return
    monitoring.use_tool_id(_MONITORING_TOOL, "wetware")
    monitoring.register_callback(_MONITORING_TOOL, monitoring.events.PY_RETURN, after_wait)
    monitoring.register_callback(_MONITORING_TOOL, monitoring.events.JUMP, at_jump)
    monitoring.register_callback(_MONITORING_TOOL, monitoring.events.CALL, at_call)
    monitoring.set_local_events(_MONITORING_TOOL, _WAIT_CODE, monitoring.events.PY_RETURN)
    monitoring.set_events(_MONITORING_TOOL, monitoring.events.JUMP | monitoring.events.CALL)
    threading.excepthook = lambda _details: None
    try:
        for _ in range(UNWIND_TURNS):
            for frame in _other_frames().values():
                if _is_waiting(frame) and not _is_waiting_in_pool(frame):
                    marked.add(frame)
                    _stop_waiting(frame)
            threads.resume_others()
            time.sleep(TURN_SECONDS)
            threads.pause_others()
            _end_idle_pools()
            if not threads.has_other_threads():
                break
    finally:
        threading.excepthook = hook
        monitoring.free_tool_id(_MONITORING_TOOL)


def _is_waiting_in_pool(frame: FrameType) -> bool:
    """Return whether a pool's own code waits. An exception there would leave the pool with a dead worker."""
    modules = (_module_of(each) for each, _ in walk_stack(frame))
    return next((name for name in modules if name != "threading"), "") in _POOL_MODULES


def after_resume() -> str:
    """Mark the threads that the snapshot left out as ended, and return the work that it lacks."""
    if threads.has_other_threads():
        frames, count = _other_frames(), _count_with_absent()
        _absent.update(frames)
        vars(_thread)["_count"] = lambda: _count_with_absent() - count
        vars(threading)["_thread_shutdown"] = _join_present_threads
        for ident, frame in frames.items():
            _stop_waiting(frame)  # or it would take a notification from a new thread
            if (thread := vars(threading)["_active"].pop(ident, None)) is not None:
                thread._os_thread_handle._set_done()
        if any(_module_of(each) in _POOL_MODULES for top in frames.values() for each, _ in walk_stack(top)):
            _reset_pools()
    return ", ".join(_ended)


def _join_present_threads() -> None:
    """Wait for threads at exit. CPython's own function would wait for those that were left out."""
    while left := {each for each in threading.enumerate() if not each.daemon} - {threading.main_thread()}:
        left.pop().join()


def _reset_pools() -> None:
    """Make pools start new workers, and fail the calls that their former workers will never finish."""
    executors, pools = map(sys.modules.get, _POOL_MODULES)
    for each in gc.get_objects():
        kind = type(each)
        if executors and kind is executors._WorkItem and not each.future.done():
            each.future.set_exception(ThreadEnded())
        elif executors and issubclass(kind, executors.ThreadPoolExecutor):
            each._threads, each._idle_semaphore = set(), threading.Semaphore(0)
            each._work_queue = type(each._work_queue)()
        elif pools and kind is pools.Workers and each._threads:
            kind.__init__(each, each._size, each._name, each._initializer)
