"""Gives a durable function's tasks, futures and calls the same order in every attempt.

asyncio keeps them in sets, and so orders them by their addresses: in `wait`, `as_completed` and task groups.
"""

from __future__ import annotations

import asyncio
import itertools
from typing import TYPE_CHECKING, Final

from wetware.guest.attempt import passing_on_handled_error
from wetware.guest.tape.events import IN_FUNCTION
from wetware.guest.unstarted import Call

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Coroutine, Iterable

__all__ = ["install"]

_numbers: Final = itertools.count(1)


def _next_number() -> int:
    return next(_numbers) if IN_FUNCTION.get() else 0


def _number_of(future: object) -> int:
    return getattr(future, "_number", 0) or object.__hash__(future)


def _numbered(base: type) -> type:
    """Return a subclass with the same name, whose hashes count its instances."""

    def initialize(self: object, *args: object, **options: object) -> None:
        setattr(self, "_number", _next_number())  # noqa: B010 - the class has no annotations
        base.__init__(self, *args, **options)  # type: ignore[misc]  # it is that of a future

    return type(
        base.__name__, (base,), {"__slots__": ("_number",), "__init__": initialize, "__hash__": _number_of}
    )


_Future: Final = _numbered(asyncio.Future)
_Task: Final = _numbered(asyncio.Task)


def _create_task(
    loop: asyncio.AbstractEventLoop, work: Coroutine[object, object, object], **options: object
) -> object:
    if not IN_FUNCTION.get():
        return asyncio.Task(work, loop=loop, **options)  # type: ignore[arg-type]  # asyncio's own options
    options["name"] = options.get("name") or f"Task-{next(_numbers)}"  # the runtime's tasks count otherwise
    with passing_on_handled_error():
        return _Task(work, loop=loop, **options)


def _number_calls() -> None:
    initialize: Callable[..., None] = Call.__init__
    numbers = itertools.count(1)  # that of futures can differ in a `retry`

    def initialize_numbered(self: object, call: object) -> None:
        initialize(self, call)
        setattr(self, "_number", next(numbers) if IN_FUNCTION.get() else 0)  # noqa: B010 - as above

    for name, method in ("__init__", initialize_numbered), ("__hash__", _number_of):
        setattr(Call, name, method)


def install(loop: asyncio.AbstractEventLoop) -> None:
    """Number the tasks, futures and calls that the function creates from now on."""
    _number_calls()
    loop.set_task_factory(_create_task)  # type: ignore[arg-type]  # its protocol is generic
    vars(loop)["create_future"] = lambda: (_Future if IN_FUNCTION.get() else asyncio.Future)(loop=loop)
    # Replacing `gather` and `as_completed` would miss earlier imports of them.
    gathering, completing = (
        vars(asyncio.tasks)[name] for name in ("_GatheringFuture", "_AsCompletedIterator")
    )
    gathering.__hash__ = _number_of
    gather: Callable[..., None] = gathering.__init__
    complete: Callable[..., None] = completing.__init__

    def gather_numbered(self: object, children: object, *, loop: object) -> None:
        setattr(self, "_number", _next_number())  # noqa: B010 - as above
        gather(self, children, loop=loop)

    def complete_in_order(self: object, awaitables: Iterable[Awaitable[object]], timeout: object) -> None:
        complete(self, list(map(asyncio.ensure_future, dict.fromkeys(awaitables))), timeout)

    gathering.__init__, completing.__init__ = gather_numbered, complete_in_order
