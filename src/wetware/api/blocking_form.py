"""Derives the methods of a blocking class, with their types and docstrings, from those of an async one.

    class BlockingStore(Blocking[Store]):
        get = blocking(Store.get)

The async object lives on the background node's event loop. Any thread may call it, and Ctrl-C cancels a call.
"""

from __future__ import annotations

import inspect
import threading
from functools import partial, wraps
from typing import TYPE_CHECKING, Concatenate, Final, Generic, ParamSpec, TypeVar

from wetware.blocking import run_in_background, with_async_grants
from wetware.errors import LocalError
from wetware.sandbox.call_places import WAITER, BlockedThread

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Iterator

__all__ = ["Blocking", "blocking", "blocking_as", "blocking_iterator", "ready"]

_A = TypeVar("_A")
_A_co = TypeVar("_A_co", covariant=True)
_R = TypeVar("_R")
_B = TypeVar("_B")
_P = ParamSpec("_P")

_CALLBACKS: Final = ("on_output", "on_wait")


class Blocking(Generic[_A_co]):
    """The blocking form of the object that `target` returns."""

    def __init__(self, target: Callable[[], Awaitable[_A_co]]) -> None:
        self._target = target

    def _wait(self, use: Callable[[_A_co], Awaitable[_R]]) -> _R:
        async def work() -> _R:
            return await use(await self._target())

        return run_in_background(work)


def ready(target: _A) -> Callable[[], Awaitable[_A]]:
    """Return the argument of `Blocking` for an object that exists already."""

    async def get() -> _A:
        return target

    return get


def _bound(method: Callable[Concatenate[_A, _P], _R], target: _A, *args: _P.args, **kwargs: _P.kwargs) -> _R:
    """Call a method, or its override. Its callbacks run in the thread that waits, as host functions do."""
    if isinstance(waiter := WAITER.get(), BlockedThread):
        for name in _CALLBACKS:
            if callable(callback := kwargs.get(name)):
                if inspect.iscoroutinefunction(callback):
                    raise LocalError(f"a blocking call cannot await `{name}`: pass a plain function")
                kwargs[name] = partial(_submit, waiter, callback)
    bound: Callable[_P, _R] = getattr(target, method.__name__)
    return bound(*args, **kwargs)


def _submit(waiter: BlockedThread, callback: Callable[[object], None], argument: object) -> None:
    node_thread = threading.get_ident()  # it empties the queue of a caller that was interrupted
    if not waiter.has_left:
        waiter.submit(lambda: None if threading.get_ident() == node_thread else callback(argument))


def blocking_as(
    convert: Callable[[_R], _B], method: Callable[Concatenate[_A, _P], Awaitable[_R]]
) -> Callable[Concatenate[Blocking[_A], _P], _B]:
    """Like `blocking`, for a method whose result needs a blocking form too."""

    @wraps(method, assigned=("__name__", "__doc__"))
    def call(self: Blocking[_A], /, *args: _P.args, **kwargs: _P.kwargs) -> _B:
        async def use(target: _A) -> _R:
            kwargs.update(await with_async_grants(kwargs))
            return await _bound(method, target, *args, **kwargs)

        return convert(self._wait(use))

    return call


def blocking(
    method: Callable[Concatenate[_A, _P], Awaitable[_R]],
) -> Callable[Concatenate[Blocking[_A], _P], _R]:
    """Return the blocking form of an async method."""
    return blocking_as(lambda result: result, method)


def blocking_iterator(
    method: Callable[Concatenate[_A, _P], AsyncIterator[_R]],
) -> Callable[Concatenate[Blocking[_A], _P], Iterator[_R]]:
    """Return the blocking form of a method that yields."""

    @wraps(method, assigned=("__name__", "__doc__"))
    def iterate(self: Blocking[_A], /, *args: _P.args, **kwargs: _P.kwargs) -> Iterator[_R]:
        async def start(target: _A) -> AsyncIterator[_R]:
            return _bound(method, target, *args, **kwargs)

        async def take(_target: _A) -> list[_R]:
            async for item in items:
                return [item]
            return []

        items = self._wait(start)  # the event loop closes it if it is abandoned
        while found := self._wait(take):
            yield found[0]

    return iterate
