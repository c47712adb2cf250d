"""Records a node's thread names, code locations and event loop delays during a measurement.

Invariants:

1. Thread states are read from outside (`thread_states.py`), at no cost to the node. Information that is only
   available inside is sampled every `SAMPLE_INTERVAL_SECONDS` seconds by a lightweight thread.
2. The file is rewritten every second, because a node exits without notice.
3. Event loop callbacks are measured in CPU time, so that other load on the machine has little effect.
"""

from __future__ import annotations

import asyncio
import json
import sys
import threading
import time
from collections import Counter
from pathlib import Path
from types import FrameType
from typing import Any, Final

from wetware.base.system.atomic_files import write_atomically

__all__ = ["SAMPLE_INTERVAL_SECONDS", "Observer"]

SAMPLE_INTERVAL_SECONDS: Final = 0.05
_PACKAGE_PATH_PREFIX: Final = f"{Path(__file__).resolve().parents[1]}/"


class Observer:
    """Samples the threads of this process, and writes the observations to a file."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._seen: Counter[tuple[int, str]] = Counter()
        self._names: dict[int, str] = {}
        self._late: list[float] = []
        self._loop: asyncio.AbstractEventLoop | None = None
        self._turns: dict[str, list[float]] = {}

    def start(self) -> None:
        """Start sampling in a separate thread."""
        self._write()
        self._watch_turns()
        threading.Thread(target=self._run, name="observer", daemon=True).start()

    def _watch_turns(self) -> None:
        """Record the count, total duration and maximum duration of the event loop's iterations."""
        handles: Any = asyncio.Handle
        run = handles._run  # noqa: SLF001 - what runs every callback

        def timed(handle: Any) -> None:
            began = time.thread_time()
            run(handle)
            took = time.thread_time() - began
            noted = self._turns.setdefault(_callback_name(handle._callback), [0, 0.0, 0.0])  # noqa: SLF001 - as above
            noted[:] = noted[0] + 1, noted[1] + took, max(noted[2], took)

        handles._run = timed  # noqa: SLF001 - as above

    def _run(self) -> None:
        written = time.monotonic()
        while True:
            time.sleep(SAMPLE_INTERVAL_SECONDS)
            self._sample()
            if time.monotonic() > written + 1:
                written = time.monotonic()
                self._write()

    def _sample(self) -> None:
        threads = {thread.ident: thread for thread in threading.enumerate()}
        for ident, frame in sys._current_frames().items():  # noqa: SLF001 - documented for debugging
            thread = threads.get(ident)
            if thread is None or thread.native_id is None:
                continue
            self._names[thread.native_id] = thread.name
            if thread is threading.current_thread():
                continue
            self._seen[thread.native_id, _code_location(frame)] += 1
            if self._loop is None and thread is threading.main_thread():
                self._loop = _find_loop_in_stack(frame)
        if self._loop is not None:
            asked = time.perf_counter()
            self._loop.call_soon_threadsafe(lambda: self._late.append(time.perf_counter() - asked))

    def _write(self) -> None:
        seen = [[thread, place, count] for (thread, place), count in self._seen.items()]
        content = {"threads": self._names, "seen": seen, "late": self._late, "turns": dict(self._turns)}
        write_atomically(self._path, json.dumps(content).encode())


def _callback_name(callback: Any) -> str:
    """Return the name of a callback, or of a task's coroutine."""
    task = getattr(callback, "__self__", None)
    coroutine = task.get_coro() if isinstance(task, asyncio.Task) else callback
    return str(getattr(coroutine, "__qualname__", type(coroutine).__name__))


def _code_location(frame: FrameType) -> str:
    """Return the innermost wetware function in the call stack of `frame`, with its file.

    If there is no such function, or the thread is in `select`, return the name of the running function.
    """
    inner = frame.f_code.co_name
    caller: FrameType | None = frame
    while caller is not None and not caller.f_code.co_filename.startswith(_PACKAGE_PATH_PREFIX):
        caller = caller.f_back
    if caller is None or inner == "select":
        return inner
    path = caller.f_code.co_filename.removeprefix(_PACKAGE_PATH_PREFIX)
    return f"{path}: {caller.f_code.co_qualname}"


def _find_loop_in_stack(frame: FrameType) -> asyncio.AbstractEventLoop | None:
    """Return the event loop in this frame's call stack, if any."""
    below: FrameType | None = frame
    while below is not None:
        if below.f_code.co_name == "run_forever":
            loop = below.f_locals.get("self")
            return loop if isinstance(loop, asyncio.AbstractEventLoop) else None
        below = below.f_back
    return None
