"""Serves a generator to the holder of a `Stream`, which requests each item with one call.

So the generator never runs ahead of its reader, and its items are results like any other.
"""

from __future__ import annotations

import enum
from types import AsyncGeneratorType, GeneratorType
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Callable, Generator

    from wetware.spawn.calls.reply_forms import ResultHint

__all__ = ["CLOSE", "GENERATOR_TYPES", "NEXT_ITEM", "GeneratorSource"]

# No other object can offer a method with such a name (`offered_methods.py`), so leashes can let these pass.
NEXT_ITEM: Final = "__anext__"
"""The method that returns a list with the next item, or an empty one at the end."""
CLOSE: Final = "__aclose__"
GENERATOR_TYPES: Final = (GeneratorType, AsyncGeneratorType)


class _State(enum.Enum):
    OPEN = enum.auto()
    ENDED = enum.auto()
    BROKEN = enum.auto()
    """It has raised, or was cancelled or closed. To another holder, that must not look like its end."""


class GeneratorSource:
    """The methods behind a stream.

    Attributes:
        declared: What the type hint of the generator's function declares. It applies to a list of items.
        must_close: Whether its last holder's release must still close the generator.
    """

    __slots__ = ("_generator", "_state", "declared", "must_close")

    def __init__(self, generator: object, declared: ResultHint | None) -> None:
        self._generator = generator
        self.declared = declared
        self.must_close = True
        self._state = _State.OPEN

    def methods(self) -> dict[str, Callable[[], object]]:
        """Return the methods by name. A plain generator gets plain functions, which `call_in` can move."""
        if isinstance(self._generator, GeneratorType):
            return {NEXT_ITEM: self._next, CLOSE: self._close}
        return {NEXT_ITEM: self._next_async, CLOSE: self._close_async}

    def _plain(self) -> Generator[object, None, object]:
        assert isinstance(self._generator, GeneratorType)
        return self._generator

    def _async(self) -> AsyncGenerator[object, None]:
        assert isinstance(self._generator, AsyncGeneratorType)
        return self._generator

    def _next(self) -> list[object]:
        self._begin_read()
        for item in self._plain():
            return self._end_read([item])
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

    def _close(self) -> None:
        self._begin_close()
        self._plain().close()

    async def _close_async(self) -> None:
        self._begin_close()
        await self._async().aclose()

    def _begin_close(self) -> None:
        self.must_close = False
        if self._state is _State.OPEN:
            self._state = _State.BROKEN
