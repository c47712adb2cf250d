"""The call `events()` of a granted key, which works with or without `await`, as a client's handle does."""

from __future__ import annotations

from collections.abc import Coroutine
from typing import TYPE_CHECKING, Self, cast

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Generator

__all__ = ["StreamCall"]


class StreamCall(Coroutine[object, object, object]):
    """A call that can be awaited like any other, or be iterated as the stream that it returns."""

    __slots__ = ("_call", "_stream")

    def __init__(self, call: Coroutine[object, object, object]) -> None:
        self._call = call
        self._stream: AsyncGenerator[object, None] | None = None

    def __await__(self) -> Generator[object, None, object]:
        return self._call.__await__()

    def send(self, value: object) -> object:
        return self._call.send(value)

    def throw(self, error: BaseException) -> object:  # type: ignore[override]  # the other form is deprecated
        return self._call.throw(error)

    def close(self) -> None:
        self._call.close()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> object:
        if self._stream is None:
            self._stream = cast("AsyncGenerator[object, None]", await self._call)
        return await anext(self._stream)

    async def aclose(self) -> None:
        """Stop reading."""
        if self._stream is None:
            self._call.close()
        else:
            await self._stream.aclose()
