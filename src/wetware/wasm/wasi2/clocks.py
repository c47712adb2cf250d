"""`wasi:clocks`: time and sleep.

Source: `wasi:clocks@0.2.9` (github.com/WebAssembly/WASI, `wasip2`).
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Final

from wetware.wasm.runtime.typed_hostcall import ComponentFunction, NoArgumentFunction
from wetware.wasm.wasi2.io import Deadline

if TYPE_CHECKING:
    from wetware.wasm.runtime.caller import Caller

__all__ = ["MONOTONIC_CLOCK_FUNCTIONS", "WALL_CLOCK_FUNCTIONS", "wall_clock_now"]

NANOSECONDS_PER_SECOND: Final = 1_000_000_000
FAR_FUTURE_NS: Final = 1 << 62
"""A time that is never reached. Later times are clamped to it."""


# --- the monotonic clock starts at zero with the process ---
def _now(caller: Caller) -> int:
    return max(0, time.monotonic_ns() - caller.clock_base)


def _resolution(_caller: Caller) -> int:
    return 1


def _subscribe_instant(caller: Caller, instant: int) -> Deadline:
    return Deadline(min(caller.clock_base + instant, FAR_FUTURE_NS))


def _subscribe_duration(_caller: Caller, duration: int) -> Deadline:
    return Deadline(min(time.monotonic_ns() + duration, FAR_FUTURE_NS))


def wall_clock_now(_caller: Caller) -> tuple[int, int]:
    """Return the time since 1970 in seconds and nanoseconds."""
    return divmod(time.time_ns(), NANOSECONDS_PER_SECOND)


def _wall_resolution(_caller: Caller) -> tuple[int, int]:
    return 0, 1


MONOTONIC_CLOCK_FUNCTIONS: Final[dict[str, ComponentFunction | NoArgumentFunction]] = {
    "now": NoArgumentFunction(_now),
    "resolution": NoArgumentFunction(_resolution),
    "subscribe-instant": ComponentFunction(_subscribe_instant),
    "subscribe-duration": ComponentFunction(_subscribe_duration),
}
WALL_CLOCK_FUNCTIONS: Final = {
    "now": ComponentFunction(wall_clock_now),
    "resolution": ComponentFunction(_wall_resolution),
}
