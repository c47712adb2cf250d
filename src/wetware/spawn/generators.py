"""Serves a generator to the holder of a `Stream`, which requests each item with one call.

So the generator never runs ahead of its reader, and its items are results like any other.
"""

from __future__ import annotations

from types import AsyncGeneratorType, GeneratorType
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Callable, Generator

    from wetware.base.declared_fields import Declared

__all__ = ["CLOSE", "GENERATOR_TYPES", "NEXT_ITEM", "GeneratorSource"]

# No other object can offer a method with such a name (`offered_methods.py`), so leashes can let these pass.
NEXT_ITEM: Final = "__anext__"
"""The method that returns a list with the next item, or an empty one at the end."""
CLOSE: Final = "__aclose__"
GENERATOR_TYPES: Final = (GeneratorType, AsyncGeneratorType)


class GeneratorSource:
    """The methods behind a stream.

    Attributes:
        declared: What the type hint of the generator's function declares. It applies to a list of items.
        is_open: Whether the generator must still be closed.
    """

    __slots__ = ("_generator", "declared", "is_open")

    def __init__(self, generator: object, declared: Declared | None) -> None:
        self._generator = generator
        self.declared = declared
        self.is_open = True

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
        for item in self._plain():
            return [item]
        self.is_open = False
        return []

    async def _next_async(self) -> list[object]:
        async for item in self._async():
            return [item]
        self.is_open = False
        return []

    def _close(self) -> None:
        self.is_open = False
        self._plain().close()

    async def _close_async(self) -> None:
        self.is_open = False
        await self._async().aclose()
