"""Takes a durable function's clocks and random bytes from its tape. The runtime's own reads bypass it.

The wall clock and random bytes are replaced at libc's WASI calls (`wasm/python/patches/input_hooks.py`),
which covers SQLite and native modules. The monotonic clock is replaced in `time`: CPython reads it for the
deadlines of its own waits, and no replay could repeat how often. CPU time and the times of files are replaced
in Python too.
"""

from __future__ import annotations

import asyncio
import gc
import os
import struct
import sys
import time
from collections import Counter
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from wetware.guest.runner import cpu_clocks, preload, seeding, time_format
from wetware.guest.runner.time_format import TimeFunction
from wetware.guest.tape.core import Reading
from wetware.guest.tape.events import IN_FUNCTION

if TYPE_CHECKING:
    from collections.abc import Callable
    from contextvars import Token
    from types import FrameType, MemberDescriptorType

    from wetware.guest.tape.link import TapeLink

__all__ = ["advance", "continue_after", "install", "install_in_loop", "use_tape"]

MAX_NUMBERS: Final = 50_000
"""How often a turn can read CPU time and the times of files before its tape stops."""
_NANOSECONDS_PER_SECOND: Final = 10**9
_WALL_TIME: Final = struct.Struct("<QI")
_RUNTIME_MODULES: Final = ("wetware.", "asyncio.", "importlib._bootstrap", "_frozen_importlib", "linecache")
_WRAPPING_MODULES: Final = frozenset({time_format.__name__, cpu_clocks.__name__})
"""They read a clock for their caller."""
_SEEDING_MODULES: Final = frozenset({seeding.__name__, preload.__name__})
_POOL_MODULES: Final = "httpcore"
"""How often they check the expiry of connections depends on the timing of responses, also in a `retry`."""
_RESCHEDULE: Final = asyncio.Timeout.reschedule.__code__


class _State:
    link: TapeLink | None = None
    ahead = 0  # the nanoseconds in which no process of the function has run
    numbers = 0
    real_ns = time.monotonic_ns
    is_installed = False
    before_collection: Token[bool | None] | None = None


def _reader_of(frame: FrameType) -> str:
    """Return the module for which a frame reads a clock or random bytes; "" if that is the function."""
    while (name := str(frame.f_globals.get("__name__"))) in _WRAPPING_MODULES and frame.f_back:
        frame = frame.f_back
    # A function's `to_thread` runs there, without a thread.
    return "" if name in _SEEDING_MODULES or frame.f_code.co_name == "run_in_executor" else name


def _link_for(frame: FrameType) -> TapeLink | None:
    is_runtime = IN_FUNCTION.get() is False or _reader_of(frame).startswith(_RUNTIME_MODULES)
    return None if is_runtime else _State.link


def _on_wall_clock(result: memoryview) -> None:
    if (link := _link_for(sys._getframe(1))) is not None:  # noqa: SLF001 - as `inspect` does
        seconds, nanoseconds = _WALL_TIME.unpack_from(result)
        now = Reading(seconds * _NANOSECONDS_PER_SECOND + nanoseconds, _State.real_ns() + _State.ahead)
        _WALL_TIME.pack_into(result, 0, *divmod(link.tape.read_clock(now).wall, _NANOSECONDS_PER_SECOND))


def _on_random_bytes(result: memoryview) -> None:
    if (link := _link_for(sys._getframe(1))) is not None:  # noqa: SLF001 - as above
        result[:] = link.tape.draw(len(result))


def _read_monotonic(frame: FrameType, *, is_kept: bool = True) -> int:
    if (reader := _reader_of(frame)).startswith("wetware."):  # which may tell the host a deadline
        return _State.real_ns()
    now = _State.real_ns() + _State.ahead
    if (link := _link_for(frame)) is None:
        return now
    is_kept &= not reader.startswith(_POOL_MODULES)
    return link.tape.read_clock(Reading(time.time_ns(), now), is_kept=is_kept).monotonic


def _read_number[Number: (int, float)](frame: FrameType, source: str, number: Number) -> Number:
    if (link := _link_for(frame)) is None:
        return number
    _State.numbers += 1
    if _State.numbers <= MAX_NUMBERS:
        return type(number)(link.tape.read_number(source, repr(number)))
    link.stop(f"CPU time or the times of files over {MAX_NUMBERS} times")
    return number


def _monotonic_clocks(name: str) -> dict[str, Callable[..., object]]:
    def seconds() -> float:
        return _read_monotonic(sys._getframe(1)) / _NANOSECONDS_PER_SECOND  # noqa: SLF001 - as above

    def nanoseconds() -> int:
        return _read_monotonic(sys._getframe(1))  # noqa: SLF001 - as above

    return {name: seconds, f"{name}_ns": nanoseconds}


def _recorded_clock(read: Callable[..., int]) -> Callable[..., int]:
    ahead = Counter[tuple[int, ...]]()  # a replay can take less CPU time, and the clock must not go back

    def nanoseconds(*clock: int) -> int:
        now = read(*clock) + ahead[clock]
        seen = _read_number(sys._getframe(1), f"{read.__name__}{clock}", now)  # noqa: SLF001 - as above
        ahead[clock] += max(seen - now, 0)
        return seen

    return nanoseconds


def _recorded_file_time(field: MemberDescriptorType) -> property:
    def read(status: os.stat_result) -> object:
        value, frame = field.__get__(status), sys._getframe(1)  # noqa: SLF001 - as above
        return _read_number(frame, field.__name__, value) if type(value) in (int, float) else value

    return property(read)


def _loop_time() -> float:
    if IN_FUNCTION.get() and _State.link is not None:
        frame = sys._getframe(1)  # noqa: SLF001 - as above
        if frame.f_code is _RESCHEDULE:
            return float("-inf")  # or a timeout whose deadline has just passed would bypass its timer
        if _link_for(frame) is not None:
            # Libraries make deadlines of it, which would have passed if a `retry` kept it.
            return _read_monotonic(frame, is_kept=False) / _NANOSECONDS_PER_SECOND
    return (_State.real_ns() + _State.ahead) / _NANOSECONDS_PER_SECOND


def _on_collection(phase: str, _details: object) -> None:
    """Count finalizers, and their tasks, as the runtime's. They run at other points in each attempt."""
    if phase == "start":
        _State.before_collection = IN_FUNCTION.set(False)
    elif _State.before_collection is not None:
        IN_FUNCTION.reset(_State.before_collection)
        _State.before_collection = None


def _replace_in_preloaded_modules(replacements: dict[int, object]) -> None:
    """Replace the clocks that modules have imported by name. `replacements` has them by the old ones' ids."""
    for name, module in list(sys.modules.items()) if vars(preload)["_imported"] else ():
        if not name.startswith(_RUNTIME_MODULES):
            with suppress(AttributeError):
                names = object.__getattribute__(module, "__dict__")  # `vars` would load a lazy module
                names |= {
                    key: replacements[id(each)] for key, each in names.items() if id(each) in replacements
                }


def install() -> None:
    """Replace the clocks of `time` and `os`, before the function's source can import them by name."""
    if _State.is_installed:
        return
    _State.is_installed, _State.real_ns = True, time.monotonic_ns
    gc.callbacks.append(_on_collection)
    clocks = _monotonic_clocks("monotonic") | _monotonic_clocks("perf_counter")
    for name in "process_time_ns", "thread_time_ns", "clock_gettime_ns":  # the others there call these
        clocks[name] = vars(cpu_clocks)[name] = _recorded_clock(getattr(cpu_clocks, name))
    old = {name: getattr(time, name) for name in clocks}
    for name, clock in clocks.items():
        clock.__name__ = name
        setattr(time, name, TimeFunction(clock))
    _replace_in_preloaded_modules({id(each): getattr(time, name) for name, each in old.items()})
    for name in (f"st_{kind}time{unit}" for kind in "amc" for unit in ("", "_ns")):
        setattr(os.stat_result, name, _recorded_file_time(vars(os.stat_result)[name]))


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


def use_tape(link: TapeLink | None) -> None:
    """Take the clocks and random bytes from a tape, or with None from the host."""
    _State.link, _State.numbers = link, 0
    seeding.set_input_hooks(*(() if link is None else (_on_wall_clock, _on_random_bytes)))
