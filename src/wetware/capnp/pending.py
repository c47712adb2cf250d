"""The return value of a generated client method: pending results that can be awaited or pipelined on.

Invariants:

1. Awaiting returns the reader of the results or raises the call's error. Awaiting again does the same.
2. Cancelling an awaiting task also cancels the call at the callee. Dropping a pending call without awaiting
   it does not: the call runs, and its results are released on arrival.
3. Awaiting a streaming call waits for space in the flow control window, not for completion. An error of an
   earlier call in the stream is raised by the next call, and by `finish`.

The streaming model follows
https://capnproto.org/news/2020-04-23-capnproto-0.8.html#multi-stream-flow-control.
"""

from __future__ import annotations

import asyncio
import types
from typing import TYPE_CHECKING, Any, ClassVar, Generic, TypeVar

from wetware.capnp.rpc.core.agenda import foreign_thread_error
from wetware.capnp.wire.reader import StructReader

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from wetware.capnp import hooks

__all__ = ["PendingCall", "Pipeline", "await_or_undo", "future_unless_done", "set_inline_waiter", "when_done"]

P = TypeVar("P", bound="Pipeline")
R_co = TypeVar("R_co", covariant=True, bound=StructReader)


_before_wait_hook: list[Callable[[hooks.Answer], object]] = []


def set_inline_waiter(wait: Callable[[hooks.Answer], object] | None) -> None:
    """Set a function that is called before a task waits for the answer to a call.

    A guest's event loop uses this function to get the answer without another loop iteration. The default
    function (in `rpc/runner.py`) writes a call immediately if there is nothing to batch it with.
    """
    _before_wait_hook[:] = [] if wait is None else [wait]


def future_unless_done(answer: hooks.Answer) -> asyncio.Future[None] | None:
    """Return the future on which a task waits for an answer. A cancelled task must cancel the answer."""
    if _before_wait_hook and not answer.done:
        _before_wait_hook[0](answer)
    if answer.done:
        return None
    if answer.is_foreign_thread():
        raise foreign_thread_error()
    future = asyncio.get_running_loop().create_future()
    answer.listen(lambda _: None if future.done() else future.set_result(None))
    return future


class Pipeline:
    """The base of the generated classes for structs that have not arrived yet.

    The capabilities in such a struct can already be called (promise pipelining).

    Args:
        answer: the call whose results contain the struct.
        path: the struct's position in the results, as pointer indices from the root.
    """

    __slots__ = ("_answer", "_path")

    def __init__(self, answer: hooks.Answer, path: tuple[int, ...] = ()) -> None:
        self._answer = answer
        self._path = path

    def _pipeline(self, *path: int) -> hooks.Hook:
        """Return the capability that will be at `path` in the struct."""
        return self._answer.pipeline((*self._path, *path))

    def _inside(self, kind: type[P], *path: int) -> P:
        """Return a pipeline for the nested struct that will be at `path` once this struct arrives."""
        return kind(self._answer, (*self._path, *path))


class PendingCall(Pipeline, Generic[R_co]):
    """The base of the classes that are generated for each method with results.

    A subclass has a property, based on `_pipeline`, for each capability in the results and for each struct
    that contains capabilities.
    """

    __slots__ = ()

    _results: ClassVar[type[StructReader]] = StructReader
    """The reader class, taken from the subclass's type argument."""

    # Modules have hundreds of subclasses, and subclassing typing's generics takes three times as long.
    __class_getitem__: Any = classmethod(types.GenericAlias)

    def __init_subclass__(cls) -> None:
        if "_results" not in vars(cls):
            cls._results = cls.__orig_bases__[-1].__args__[0]  # type: ignore[attr-defined]  # type argument

    def __await__(self) -> Generator[Any, None, R_co]:
        answer = self._answer
        if (future := future_unless_done(answer)) is not None:
            try:
                yield from future
            except asyncio.CancelledError:
                answer.cancel()
                raise
        return answer.take().reader().root(self._results)  # type: ignore[return-value]  # as generated

    @property
    def done(self) -> bool:
        """Whether awaiting would return immediately."""
        return self._answer.done

    def cancel(self) -> None:
        """Cancel the call, including the callee's handler."""
        if self._answer.is_foreign_thread():
            raise foreign_thread_error()
        self._answer.cancel()


@types.coroutine
def await_or_undo(call: PendingCall[R_co], undo: Callable[[], object]) -> Generator[Any, None, R_co]:
    """Await a call that creates a resource, and call `undo` if this task is cancelled in the meantime.

    `undo` runs before the call is cancelled. Any calls that `undo` pipelines on the pending results therefore
    still reach the callee.
    """
    steps = call.__await__()
    try:
        while True:
            waits_for = next(steps)
            try:
                yield waits_for
            except asyncio.CancelledError as cancelled:
                undo()
                steps.throw(cancelled)
    except StopIteration as stop:
        return stop.value  # type: ignore[no-any-return]  # the call's results


def when_done(call: PendingCall[Any], see: Callable[[Any, BaseException | None], object]) -> None:
    """Call the callback `see` when a call completes.

    The callback receives the call's results and None on success, or None and the error on failure.

    `see` runs while the connection is processing messages, so it must not block or raise.
    """

    def listener(answer: hooks.Answer) -> None:
        if answer.failure is None:
            see(answer.take().reader().root(call._results), None)  # noqa: SLF001 - this file's own
        else:
            see(None, answer.failure)

    call._answer.listen(listener)  # noqa: SLF001 - as above
