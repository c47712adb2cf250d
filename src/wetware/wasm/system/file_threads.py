"""The threads to which wasmtime hands file calls: their CPU time and their privileges.

All processes share these threads, and wasmtime does not say for whom they work. So their time is attributed
only while one caller uses them: no process pays for another. An isolated worker is measured as a whole
instead. Only core modules that are not subprocesses make such calls; all others use `files/file_store.py`.

Any file call may start such a thread, which inherits the caller's Linux capabilities. So every caller goes
without `CAP_FSETID`, with which a guest of root could rewrite a file and leave its setuid bit in place.
"""

from __future__ import annotations

import contextlib
import logging
import os
import threading
import time
from pathlib import Path
from typing import Final

from wetware.wasm.system.linux_capabilities import CapabilitySets, read_capabilities, set_capabilities

__all__ = ["FILE_THREADS", "FileThreads"]

_log: Final = logging.getLogger("wetware.wasm.file_threads")  # its released name

_SEARCH_INTERVAL_NS: Final = 100_000_000
_TASKS: Final = Path("/proc/self/task")
_CAP_FSETID: Final = 1 << 4


class _Caller(threading.local):
    capabilities: CapabilitySets = ()  # to restore
    lacks_fsetid = False

    def drop_fsetid(self) -> None:
        # Our own threads never get it back: that would slow their file calls by a tenth.
        self.lacks_fsetid = threading.current_thread().name.startswith("ww-")
        if (sets := read_capabilities())[0] & _CAP_FSETID:
            set_capabilities((sets[0] & ~_CAP_FSETID, *sets[1:]))
            self.capabilities = () if self.lacks_fsetid else sets


class FileThreads:
    """The engine's threads in this operating-system process. Thread-safe."""

    def __init__(self) -> None:
        self.may_have_fsetid = os.geteuid() == 0
        self._lock, self._caller = threading.Lock(), _Caller()
        self._callers = self._search_at = 0
        self._clocks: list[int] = []
        self._checks: dict[int, int] = {}  # how often each other thread's name was read
        self._start: tuple[int, int] | None = None  # their time and the caller's idle time, if it is alone

    def enter(self) -> None:
        """Note that this thread may make file calls until `leave`."""
        if self.may_have_fsetid and not self._caller.lacks_fsetid:
            try:
                self._caller.drop_fsetid()
            except OSError as error:
                self.may_have_fsetid = False
                _log.warning("cannot drop CAP_FSETID (%s): run without it, or files keep setuid bits", error)
        with self._lock:
            self._callers, self._start = self._callers + 1, None
            if self._callers == 1:
                if (now := time.monotonic_ns()) >= self._search_at:
                    self._search_at = now + _SEARCH_INTERVAL_NS
                    self._search()
                self._start = self._read()

    def leave(self) -> int:
        """Return the nanoseconds that the threads are known to have worked for this one."""
        if sets := self._caller.capabilities:  # the thread belongs to the application
            self._caller.capabilities = ()
            set_capabilities(sets)
        with self._lock:
            self._callers, start, self._start = self._callers - 1, self._start, None
            if start is None or (end := self._read()) is None:
                return 0
        # The caller waits for each call. Any further time is that of another library's threads of this name.
        return max(0, min(end[0] - start[0], end[1] - start[1]))

    def _read(self) -> tuple[int, int] | None:
        try:
            return sum(map(time.clock_gettime_ns, self._clocks)), time.monotonic_ns() - time.thread_time_ns()
        except OSError:  # an idle thread has ended
            self._search_at = 0
            return None

    def _search(self) -> None:
        known, checks, self._clocks, self._checks = self._clocks, self._checks, [], {}
        ours = {each.native_id for each in threading.enumerate()}
        with contextlib.suppress(OSError):  # a worker may not read /proc
            for thread in {int(each.name) for each in _TASKS.iterdir()} - ours:
                clock = ~thread << 3 | 6  # as `pthread_getcpuclockid` computes it
                # A thread names itself after its start, so one look could come too early.
                self._checks[thread] = checks.get(thread, 0) + 1
                if clock in known or (self._checks[thread] <= 2 and _is_engine_thread(thread)):
                    self._clocks.append(clock)


def _is_engine_thread(thread: int) -> bool:
    with contextlib.suppress(OSError):
        return (_TASKS / f"{thread}/comm").read_bytes().startswith(b"tokio-")
    return False


FILE_THREADS: Final = FileThreads()
