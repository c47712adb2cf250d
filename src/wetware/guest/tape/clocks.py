"""Takes a durable function's clocks and random bytes from its tape. The runtime's own reads bypass it.

The wall clock and random bytes are replaced at libc's WASI calls (`wasm/python/patches/input_hooks.py`),
which covers SQLite and native modules. The monotonic clock is replaced in `time`: CPython reads it for the
deadlines of its own waits, and no replay could repeat how often.
"""

from __future__ import annotations

import asyncio
import gc
import struct
import sys
import time
from typing import TYPE_CHECKING, Final

from wetware.guest.runner import seeding
from wetware.guest.runner.time_format import TimeFunction
from wetware.guest.tape.core import Reading
from wetware.guest.tape.events import IN_FUNCTION

if TYPE_CHECKING:
    from types import FrameType

    from wetware.guest.tape.core import Tape

__all__ = ["advance", "continue_after", "install", "install_in_loop", "use_tape"]

_NANOSECONDS_PER_SECOND: Final = 10**9
_WALL_TIME: Final = struct.Struct("<QI")
_RUNTIME_MODULES: Final = ("wetware.", "asyncio.")
_SEEDING_MODULES: Final = (seeding.__name__, "wetware.guest.runner.preload")
_RESCHEDULE: Final = asyncio.Timeout.reschedule.__code__


class _State:
    tape: Tape | None = None
    ahead = 0  # the nanoseconds in which no process of the function has run
    real_ns = time.monotonic_ns
    is_installed = False
    is_collecting = False  # finalizers run at other points in each attempt


def _tape_for(frame: FrameType) -> Tape | None:
    name = str(frame.f_globals.get("__name__"))
    is_runtime = name.startswith(_RUNTIME_MODULES) and name not in _SEEDING_MODULES
    return None if is_runtime or _State.is_collecting or IN_FUNCTION.get() is False else _State.tape


def _on_wall_clock(result: memoryview) -> None:
    if (tape := _tape_for(sys._getframe(1))) is not None:  # noqa: SLF001 - as `inspect` does
        seconds, nanoseconds = _WALL_TIME.unpack_from(result)
        now = Reading(seconds * _NANOSECONDS_PER_SECOND + nanoseconds, _State.real_ns() + _State.ahead)
        _WALL_TIME.pack_into(result, 0, *divmod(tape.read_clock(now).wall, _NANOSECONDS_PER_SECOND))


def _on_random_bytes(result: memoryview) -> None:
    if (tape := _tape_for(sys._getframe(1))) is not None:  # noqa: SLF001 - as above
        result[:] = tape.draw(len(result))


def _read_monotonic(frame: FrameType, *, is_kept: bool = True) -> int:
    if str(frame.f_globals.get("__name__")).startswith("wetware."):  # which may tell the host a deadline
        return _State.real_ns()
    now = _State.real_ns() + _State.ahead
    tape = _tape_for(frame)
    return now if tape is None else tape.read_clock(Reading(time.time_ns(), now), is_kept=is_kept).monotonic


def _replace_clock(name: str) -> None:
    def seconds() -> float:
        return _read_monotonic(sys._getframe(1)) / _NANOSECONDS_PER_SECOND  # noqa: SLF001 - as above

    def nanoseconds() -> int:
        return _read_monotonic(sys._getframe(1))  # noqa: SLF001 - as above

    seconds.__name__, nanoseconds.__name__ = name, f"{name}_ns"
    vars(time).update({each.__name__: TimeFunction(each) for each in (seconds, nanoseconds)})


def _loop_time() -> float:
    frame = sys._getframe(1)  # noqa: SLF001 - as above
    if _tape_for(frame) is not None:
        # Libraries make deadlines of it, which would have passed if a `retry` kept it.
        return _read_monotonic(frame, is_kept=False) / _NANOSECONDS_PER_SECOND
    if _State.tape is not None and frame.f_code is _RESCHEDULE:
        return float("-inf")  # or a timeout whose deadline has just passed would bypass its timer
    return time.monotonic() + _State.ahead / _NANOSECONDS_PER_SECOND


def install() -> None:
    """Replace the monotonic clocks of `time`, before the function's source can import them by name."""
    if not _State.is_installed:
        _State.is_installed, _State.real_ns = True, time.monotonic_ns
        gc.callbacks.append(lambda phase, _: setattr(_State, "is_collecting", phase == "start"))
        _replace_clock("monotonic")
        _replace_clock("perf_counter")


def install_in_loop(loop: asyncio.AbstractEventLoop) -> None:
    """Give the function's loop a clock that `advance` moves. Other loops pay nothing."""
    vars(loop)["time"] = _loop_time


def advance(seconds: float) -> None:
    """Move the function's monotonic clock ahead, unless `seconds` is negative."""
    _State.ahead += max(int(seconds * _NANOSECONDS_PER_SECOND), 0)


def continue_after(reading: Reading) -> None:
    """Make the monotonic clock follow on a reading of another process."""
    expected = reading.monotonic + max(time.time_ns() - reading.wall, 0)
    advance((expected - _State.real_ns() - _State.ahead) / _NANOSECONDS_PER_SECOND)


def use_tape(tape: Tape | None) -> None:
    """Take the clocks and random bytes from a tape, or with None from the host."""
    _State.tape = tape
    seeding.set_input_hooks(*(() if tape is None else (_on_wall_clock, _on_random_bytes)))
