"""`poll_oneoff`: the one place where a guest sleeps or waits for a stream.

Subscriptions are 48 bytes (userdata at 0, tag at 8, then by tag: a clock's id at 16, timeout at 24, flags at
40; a stream's descriptor at 16), events 32 (userdata, errno at 8, type at 10, bytes at 16, flags at 24).
"""

from __future__ import annotations

import struct
import time
from typing import TYPE_CHECKING, Final

from wetware.wasm.common import abi

if TYPE_CHECKING:
    from wetware.wasm.runtime.caller import Caller

__all__ = ["EVENT_LAYOUT", "NO_CLOCK", "REPORTED_WRITABLE_BYTES", "parse_subscriptions", "poll_oneoff"]

REPORTED_WRITABLE_BYTES: Final = 4096
"""The size that is reported for a writable stream. A write may still accept fewer bytes."""

NO_CLOCK: Final = -(1 << 80)
"""The marker for a clock without a deadline: a CPU time clock, or an unknown one."""

_SUBSCRIPTION_HEADER: Final = struct.Struct("<QB")
_CLOCK_SUBSCRIPTION_LAYOUT: Final = struct.Struct("<I4xQQH")
EVENT_LAYOUT: Final = struct.Struct("<QHB5xQH6x")

# a subscription: userdata, type, and an absolute deadline (monotonic, ns) or a descriptor
_Subscription = tuple[int, int, int]


def parse_subscriptions(caller: Caller, pointer: int, count: int) -> list[_Subscription]:
    """Read a guest's subscriptions, and make their times absolute."""
    now = time.monotonic_ns()
    subscriptions = []
    raw = caller.memory.read(pointer, 48 * count)
    for offset in range(0, len(raw), 48):
        userdata, tag = _SUBSCRIPTION_HEADER.unpack_from(raw, offset)
        if tag == abi.EVENTTYPE_CLOCK:
            clock, timeout, _precision, flags = _CLOCK_SUBSCRIPTION_LAYOUT.unpack_from(raw, offset + 16)
            if clock not in (abi.CLOCK_REALTIME, abi.CLOCK_MONOTONIC):
                deadline = NO_CLOCK
            elif not flags & abi.SUBCLOCK_ABSTIME:
                deadline = now + timeout
            elif clock == abi.CLOCK_MONOTONIC:
                deadline = caller.clock_base + timeout
            else:
                deadline = now + timeout - time.time_ns()
            subscriptions.append((userdata, tag, deadline))
        else:
            subscriptions.append((userdata, tag, int.from_bytes(raw[offset + 16 : offset + 20], "little")))
    return subscriptions


def _encode_ready_events(caller: Caller, subscriptions: list[_Subscription]) -> list[bytes]:
    now = time.monotonic_ns()
    events = []
    for userdata, tag, target in subscriptions:
        if tag == abi.EVENTTYPE_CLOCK:
            if target == NO_CLOCK:
                events.append(EVENT_LAYOUT.pack(userdata, abi.EINVAL, tag, 0, 0))
            elif target <= now:
                events.append(EVENT_LAYOUT.pack(userdata, abi.SUCCESS, tag, 0, 0))
        elif tag == abi.EVENTTYPE_FD_READ and target in caller.inputs:
            available = caller.inputs[target].available(caller)
            if available is not None:
                hangup = abi.EVENT_HANGUP if available == 0 else 0
                events.append(EVENT_LAYOUT.pack(userdata, abi.SUCCESS, tag, available, hangup))
        elif tag == abi.EVENTTYPE_FD_WRITE and target in caller.outputs:
            try:
                if caller.outputs[target].writable(caller):
                    events.append(EVENT_LAYOUT.pack(userdata, abi.SUCCESS, tag, REPORTED_WRITABLE_BYTES, 0))
            except OSError:
                events.append(
                    EVENT_LAYOUT.pack(userdata, abi.SUCCESS, tag, REPORTED_WRITABLE_BYTES, abi.EVENT_HANGUP)
                )
        elif (
            tag in (abi.EVENTTYPE_FD_READ, abi.EVENTTYPE_FD_WRITE)
            and caller.has_files
            and not caller.is_stream(target)
        ):
            events.append(
                EVENT_LAYOUT.pack(userdata, abi.SUCCESS, tag, REPORTED_WRITABLE_BYTES, 0)
            )  # files are always ready
        else:
            events.append(EVENT_LAYOUT.pack(userdata, abi.EBADF, tag, 0, 0))
    return events


def poll_oneoff(caller: Caller, pointer: int, events_pointer: int, count: int, done: int) -> int | None:
    """Report the subscriptions that are ready. If none is ready, arrange a wake-up and return None."""
    if not 0 < count <= abi.MAX_SUBSCRIPTIONS:
        return abi.EINVAL
    subscriptions = caller.waiting_for
    if subscriptions is None:  # the first attempt converts relative times to absolute ones
        # Even with a zero timeout: these callbacks may deliver the response to an earlier write.
        caller.run_loop_callbacks()
        if caller.should_move_to_loop():
            return None
        subscriptions = caller.waiting_for = parse_subscriptions(caller, pointer, count)
    events = _encode_ready_events(caller, subscriptions)
    if not events:
        deadlines = [target for _, tag, target in subscriptions if tag == abi.EVENTTYPE_CLOCK]
        if deadlines:
            caller.wake_at(min(deadlines))
        return None
    caller.memory.write(events_pointer, b"".join(events))
    caller.memory.write_u32(done, len(events))
    return abi.SUCCESS
