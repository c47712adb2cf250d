"""`wasi:clocks`: time and sleep.

Source: `wasi:clocks@0.2.9` (github.com/WebAssembly/WASI, `wasip2`).
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Final

from wetware.wasm.component.hostcall import ComponentFunction, NoArgumentFunction
from wetware.wasm.component.values import owned_resource_encoder, record, u32, u64
from wetware.wasm.wasi2.io import Deadline
from wetware.wasm.wasi2.resources import POLLABLE

if TYPE_CHECKING:
    from wetware.wasm.caller import Caller

__all__ = ["MONOTONIC_CLOCK_FUNCTIONS", "WALL_CLOCK_FUNCTIONS"]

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


def _wall_clock_now(_caller: Caller) -> tuple[int, int]:
    return divmod(time.time_ns(), NANOSECONDS_PER_SECOND)


def _wall_resolution(_caller: Caller) -> tuple[int, int]:
    return 0, 1


_datetime_shape = record(seconds=u64, nanoseconds=u32)

MONOTONIC_CLOCK_FUNCTIONS: Final[dict[str, ComponentFunction | NoArgumentFunction]] = {
    "now": NoArgumentFunction(_now, u64),
    "resolution": NoArgumentFunction(_resolution, u64),
    "subscribe-instant": ComponentFunction(_subscribe_instant, owned_resource_encoder(POLLABLE)),
    "subscribe-duration": ComponentFunction(_subscribe_duration, owned_resource_encoder(POLLABLE)),
}
WALL_CLOCK_FUNCTIONS: Final = {
    "now": ComponentFunction(_wall_clock_now, _datetime_shape),
    "resolution": ComponentFunction(_wall_resolution, _datetime_shape),
}
