"""The threads in which plain functions run, and which their generators keep.

Database connections, transactions and locks belong to a thread. In an ordinary pool, a generator would open
its transaction in one thread, in which other calls would then run, and close it in another.

Invariants:

1. A generator keeps the thread of the call that has made it, or else that of its first read, until it ends.
   Nothing else runs there meanwhile.
2. At most `MAX_STREAM_THREADS` are kept. The caller of `submit` bounds the others.

Tests: `tests/spawn/test_stream_threads.py`.
"""

from __future__ import annotations

import asyncio
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import TYPE_CHECKING, Final
from weakref import WeakSet

from wetware.spawn.calls.callers import run_and_report
from wetware.spawn.calls.generators import GeneratorSource, is_plain_generator

if TYPE_CHECKING:
    from collections.abc import Callable
    from concurrent.futures import Executor

    from wetware.spawn.calls.callers import OnDone

__all__ = ["CallThreads"]

MAX_STREAM_THREADS: Final = 512
_MAX_IDLE_THREADS: Final = 64


class CallThreads:
    """A pool of executors with one thread each. Only its event loop uses it.

    Args:
        name: The name of its threads.
        streams: The generators that keep a thread, if other pools count towards the same limit.
        executor: Stands in for every thread, and decides by itself where functions run.
    """

    def __init__(
        self, name: str, *, streams: WeakSet[GeneratorSource] | None = None, executor: Executor | None = None
    ) -> None:
        self._name = name
        self._streams: WeakSet[GeneratorSource] = WeakSet() if streams is None else streams
        self._executor = executor
        self._idle: list[Executor] = []
        self._max_idle = _MAX_IDLE_THREADS

    def submit(self, function: Callable[[], object], source: GeneratorSource | None, on_done: OnDone) -> None:
        """Start a function, and later pass its result or its exception to `on_done`, on the event loop.

        Args:
            function: A plain function. A generator that it returns arrives as a `GeneratorSource`.
            source: The generator that the function reads or closes, if any.
            on_done: Called exactly once, also if the function cannot start.
        """
        loop = asyncio.get_running_loop()
        thread = (source and source.thread) or self._take()

        def finish(result: object, error: BaseException | None) -> None:
            if source is not None:
                source.note_if_finished()
            elif is_plain_generator(result):
                result = GeneratorSource(result)
                error = self._keep(result, thread)
            else:
                self._give_back(thread)
            on_done(None if error else result, error)

        try:
            if source is not None and source.thread is None and (refusal := self._keep(source, thread)):
                source.thread = None  # it has not started
                raise refusal
            thread.submit(run_and_report, function, loop, finish)
        except (PermissionError, RuntimeError) as error:  # the system may refuse a thread too
            on_done(None, error)

    def close(self) -> None:
        """Let the idle threads exit, and each other one after its call or its generator."""
        self._max_idle = 0
        self._idle.clear()

    def _take(self) -> Executor:
        return self._executor or (self._idle.pop() if self._idle else ThreadPoolExecutor(1, self._name))

    def _give_back(self, thread: Executor) -> None:
        if len(self._idle) < self._max_idle:
            self._idle.append(thread)

    def _keep(self, source: GeneratorSource, thread: Executor) -> PermissionError | None:
        """Give a generator its thread. Return an error if that is one too many; dropping it closes it."""
        source.keep_thread(thread)
        if len(self._streams) >= MAX_STREAM_THREADS and not source.is_finished:
            return PermissionError(
                f"{MAX_STREAM_THREADS} open streams have a thread each, which is the maximum: read one to "
                "its end, or close it"
            )
        self._streams.add(source)
        source.on_finished += [self._streams.discard, partial(self._free, thread)]
        return None

    def _free(self, thread: Executor, source: GeneratorSource) -> None:
        source.thread = None
        self._give_back(thread)
