"""Serves a generator to the holder of a `Stream`, which requests each item with one call.

Its items are results like any other. Only `sandbox/place_streams.py` reads a generator ahead of its reader.
"""

from __future__ import annotations

import asyncio
import contextlib
import enum
import inspect
import threading
from types import AsyncGeneratorType, GeneratorType
from typing import TYPE_CHECKING, Final, TypeGuard

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterable
    from concurrent.futures import Executor
    from types import CodeType

    from wetware.spawn.calls.reply_forms import ResultHint

__all__ = ["CLOSE", "GENERATOR_TYPES", "NEXT_ITEM", "GeneratorSource", "is_plain_generator"]

# No other object can offer a method with such a name (`offered_methods.py`), so leashes can let these pass.
NEXT_ITEM: Final = "__anext__"
"""The method that returns a list with the next item, or an empty one at the end."""
CLOSE: Final = "__aclose__"
GENERATOR_TYPES: Final = (GeneratorType, AsyncGeneratorType)

_pinned: Final[dict[int, tuple[object, Executor]]] = {}
"""The generator and the thread of each source that keeps one, by its `id`.

If only a source in a reference cycle held them, the garbage collector would close the generator anywhere.
"""


def is_plain_generator(value: object) -> TypeGuard[Generator[object, None, object]]:
    """Return whether a value is a generator that is neither async nor a coroutine in the old style."""
    return type(value) is GeneratorType and not inspect.isawaitable(value)


class _State(enum.Enum):
    OPEN = enum.auto()
    ENDED = enum.auto()
    BROKEN = enum.auto()
    """It has raised, or was cancelled or closed. To another holder, that must not look like its end."""


class GeneratorSource:
    """The methods behind a stream.

    Attributes:
        declared: What the type hint of the generator's function declares. It applies to a list of items.
        code: The code of that function.
        is_counted: Whether the limits on open streams have admitted it (`open_streams.py`).
        is_inert: Whether it runs none of the user's code, and so can be read in any thread.
        must_close: Whether its last holder's release must still close the generator.
        thread: The thread that it keeps, if any (`call_threads.py`).
        loop: The event loop on which a run or a session reads an async generator.
        slot: Held while a read or a close is in that thread, even a cancelled one (`ThreadCaller`).
        uncharged_bytes: The size of a replay, until its caller is charged for it.
        on_released: Closes it after that release, if a call cannot (`sandbox/place_streams.py`).
        on_finished: Each is called once, on the event loop, after the generator has ended in any way.
    """

    def __init__(self, generator: object, declared: ResultHint | None = None) -> None:
        self._generator = generator
        self.declared = declared
        self.code: CodeType = getattr(generator, "gi_code", None) or self._async().ag_code
        self.is_counted = False
        self.is_inert = False
        self.must_close = True
        self.thread: Executor | None = None
        self.loop: asyncio.AbstractEventLoop | None = None
        self.slot = asyncio.Semaphore(1)
        self.on_released: Callable[[GeneratorSource], None] | None = None
        self.on_finished: list[Callable[[GeneratorSource], object]] = []
        self._state = _State.OPEN
        self._is_replay = False
        self.uncharged_bytes = 0

    @property
    def is_finished(self) -> bool:
        """Whether the generator has returned, raised, or been closed."""
        if isinstance(self._generator, GeneratorType):
            return not self._generator.gi_running and self._generator.gi_frame is None
        return self._async().ag_frame is None

    @property
    def is_plain(self) -> bool:
        """Whether the generator is not async."""
        return isinstance(self._generator, GeneratorType)

    def replay(self, reads: Iterable[object], failure: Exception | None) -> None:
        """Replace the finished generator by the converted results of its reads, and then its exception."""

        def replaying() -> Generator[object]:
            yield from reads
            if failure is not None:
                raise failure

        self._generator = replaying()
        self.is_inert = self._is_replay = True

    def note_if_finished(self) -> None:
        """Call the functions in `on_finished`, if the generator has ended."""
        while self.on_finished and self.is_finished:
            self.on_finished.pop()(self)

    def keep_thread(self, thread: Executor) -> None:
        """Run the generator only in this thread, even to close it if this object is dropped."""
        self.thread = thread
        self._loop = asyncio.get_running_loop()
        _pinned[id(self)] = self._generator, thread
        self.on_finished.append(lambda source: _pinned.pop(id(source), None))

    def __del__(self) -> None:
        if _pinned.pop(id(self), None) and (thread := self.thread) and not self.is_finished:
            close = self.plain().close

            def submit() -> None:  # not here: the collector may have interrupted another `submit`
                with contextlib.suppress(RuntimeError):  # the program is exiting
                    thread.submit(close)

            with contextlib.suppress(RuntimeError):  # likewise
                if not self._loop.is_closed():
                    self._loop.call_soon_threadsafe(submit)
                elif threading.main_thread().is_alive():
                    threading.Thread(target=submit).start()

    def methods(self) -> dict[str, Callable[[], object]]:
        """Return the methods by name. A plain generator gets plain functions, which `call_in` can move."""
        if isinstance(self._generator, GeneratorType):
            return {NEXT_ITEM: self._next, CLOSE: self.close}
        return {NEXT_ITEM: self._next_async, CLOSE: self._close_async}

    def plain(self) -> Generator[object, None, object]:
        """Return the generator, which must not be async."""
        assert isinstance(self._generator, GeneratorType)
        return self._generator

    def _async(self) -> AsyncGeneratorType[object, None]:
        assert isinstance(self._generator, AsyncGeneratorType)
        return self._generator

    def _next(self) -> object:
        self._begin_read()
        for item in self.plain():
            items = self._end_read([item])
            return item if self._is_replay else items
        return self._end_read([])

    async def _next_async(self) -> list[object]:
        self._begin_read()
        async for item in self._async():
            return self._end_read([item])
        return self._end_read([])

    def _begin_read(self) -> None:
        if self._state is _State.BROKEN:
            raise ValueError("the stream's generator has failed, or another reader has closed it")
        self._state = _State.BROKEN  # unless the read succeeds

    def _end_read(self, items: list[object]) -> list[object]:
        self._state = _State.OPEN if items else _State.ENDED
        self.must_close = bool(items)
        return items

    def close(self) -> None:
        """Close a plain generator."""
        self._begin_close()
        self.plain().close()

    async def _close_async(self) -> None:
        self._begin_close()
        await self._async().aclose()

    def _begin_close(self) -> None:
        self.must_close = False
        if self._state is _State.OPEN:
            self._state = _State.BROKEN
