"""Finds out what a suspended method waits for, and at which line, for `running_calls.py`.

asyncio's futures do not say what they stand for, so this file reads the chain of suspended coroutines.
"""

from __future__ import annotations

import enum
import gc
import sys
from types import AsyncGeneratorType, CoroutineType, GeneratorType
from typing import TYPE_CHECKING, Final

from wetware.spawn.calls.distributions import is_installed, package_of

if TYPE_CHECKING:
    from collections.abc import Iterator
    from types import FrameType

__all__ = ["Wait", "line_of", "wait_of"]


class Wait(enum.Enum):
    """What a method waits for."""

    RECEIVE = enum.auto()
    LOCK = enum.auto()
    OTHER = enum.auto()


_CHANNELS: Final = "wetware.services.channels.channel"
_WAITS: Final = {
    ("asyncio.queues", "Queue.get"): Wait.RECEIVE,
    ("asyncio.locks", "Event.wait"): Wait.RECEIVE,
    ("asyncio.locks", "Condition.wait"): Wait.RECEIVE,
    ("asyncio.locks", "Condition.wait_for"): Wait.RECEIVE,
    (_CHANNELS, "Channel.receive"): Wait.RECEIVE,
    (_CHANNELS, "Channel.processing"): Wait.RECEIVE,
    (_CHANNELS, "select"): Wait.RECEIVE,
    ("asyncio.locks", "Lock.acquire"): Wait.LOCK,
    ("asyncio.locks", "Semaphore.acquire"): Wait.LOCK,
    ("asyncio.locks", "_ContextManagerMixin.__aenter__"): Wait.LOCK,
}
_RELAYING_MODULES: Final = frozenset({"asyncio.tasks", "contextlib", _CHANNELS})
"""Their functions, such as `wait_for`, wait on behalf of their callers."""
_WRAPPER_TYPES: Final = frozenset({"anext_awaitable", "async_generator_asend", "coroutine_wrapper"})


def wait_of(suspended: object, function: object) -> Wait:
    """Return what the coroutine of a call of `function` waits for."""
    caller: FrameType | None = None
    for frame in _frames_of(suspended):
        module, code = _module_of(frame), frame.f_code
        if code.co_name == "__aexit__":  # as when `processing` acknowledges its value
            break
        if (wait := _WAITS.get((module, code.co_qualname))) is not None:
            sends = code.co_name == "select" and tuple in map(type, frame.f_locals["cases"])
            # A library's own event or queue, such as a pool of connections, is a part of its I/O.
            return wait if not sends and (caller is None or _is_own(caller, function)) else Wait.OTHER
        if module not in _RELAYING_MODULES:
            caller = frame
    return Wait.OTHER


def line_of(suspended: object, function: object) -> str:
    """Return the innermost line of the application's code at which a call of `function` waits."""
    own = [frame for frame in _frames_of(suspended) if _is_own(frame, function)]
    return f"{own[-1].f_code.co_filename}, line {own[-1].f_lineno}" if own else "the awaitable of its result"


def _frames_of(awaited: object) -> Iterator[FrameType]:
    """Yield the frames of a suspended coroutine, starting with its own."""
    while True:
        if type(awaited).__name__ in _WRAPPER_TYPES:
            awaited = gc.get_referents(awaited)[0]  # it has no attribute for its generator
        elif isinstance(awaited, CoroutineType) and awaited.cr_frame:
            yield awaited.cr_frame
            awaited = awaited.cr_await
        elif isinstance(awaited, AsyncGeneratorType) and awaited.ag_frame:
            yield awaited.ag_frame
            awaited = awaited.ag_await
        elif isinstance(awaited, GeneratorType) and awaited.gi_frame:
            yield awaited.gi_frame
            awaited = awaited.gi_yieldfrom
        else:
            return


def _module_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))


def _is_own(frame: FrameType, function: object) -> bool:
    """Return whether a frame is the application's. That may be installed, like a library."""
    module = _module_of(frame)
    package = package_of(module)
    if package in ("__main__", package_of(getattr(function, "__module__", ""))):
        return package != "wetware"
    return package != "wetware" and package not in sys.stdlib_module_names and not is_installed(module)
