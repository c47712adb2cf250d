"""`ww:guest/threads`: the host functions behind an interpreter's threads (`guest/runner/guest.wit`).

Only Python interpreters may import this interface. `wasm/runtime/threads.py` schedules the threads.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Any, Final

from wetware.wasm.runtime.typed_hostcall import (
    BLOCKED,
    ComponentFunction,
    HostFunction,
    MemoryFunction,
    NoArgumentFunction,
)
from wetware.wasm.wasi2.clocks import FAR_FUTURE_NS
from wetware.wasm.wasi2.memory_calls import confirm_memory_calls, perform_memory_call

if TYPE_CHECKING:
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.runtime.threads import Thread

__all__ = ["THREAD_FUNCTIONS"]

MAX_NAMES_LENGTH: Final = 120
"""The maximum length of the guest's description of its threads, in characters."""
INTERRUPT_RETRY_NS: Final = 5_000_000
"""How soon a main thread that parks despite a pending interrupt is woken again."""


def _spawn(caller: Caller, identifier: int, table_elements: int, *addresses: Any) -> Any:
    caller.yield_now = True  # a worker watches its guest from the next slice on (`isolation/guest_watch.py`)
    return BLOCKED if caller.get_or_create_threads().spawn(identifier, table_elements, addresses) else False


def _finish_spawn(caller: Caller, *_arguments: int) -> Any:
    thread = caller.get_or_create_threads().current
    assert thread.child is not None
    if thread.child.started is None:
        return BLOCKED
    started, thread.child = thread.child.started, None
    return started


def _park(caller: Caller, address: int, deadline: int, is_wall_clock: bool) -> Any:
    threads = caller.get_or_create_threads()
    if deadline >= 0:
        offset = time.monotonic_ns() - time.time_ns() if is_wall_clock else caller.clock_base
        caller.waiting_for = [(0, 0, min(deadline + offset, FAR_FUTURE_NS))]
    threads.park(address)
    _set_park_deadline(caller, threads.current)
    if caller.interrupt_if_requested():  # nothing else would wake the fiber: the request has already arrived
        caller.wake_at(time.monotonic_ns() + INTERRUPT_RETRY_NS)
    return BLOCKED


def _finish_park(caller: Caller, *_arguments: int) -> Any:
    threads = caller.get_or_create_threads()
    thread = threads.current
    if thread.parked_at is None:
        return True
    timed_out = _set_park_deadline(caller, thread)
    # CPython runs its signal handlers after a spurious wakeup.
    if timed_out or caller.interrupt_if_requested():
        threads.remove_from_wait_queue(thread)
        return not timed_out
    return BLOCKED


def _set_park_deadline(caller: Caller, thread: Thread) -> bool:
    """Set the deadline at which a parked thread times out. Return True if that time has already passed."""
    thread.deadline = caller.waiting_for[0][2] if caller.waiting_for else None
    return thread.deadline is not None and thread.deadline <= time.monotonic_ns()


def _unpark(caller: Caller, address: int, count: int) -> None:
    if not count:  # the interpreter's C library asks whether the host has `memory-call`
        confirm_memory_calls(caller, address)
    elif caller.threads is not None:
        caller.threads.unpark(address, count)


def _yield_to_other_threads(caller: Caller) -> None:
    if caller.threads is not None:
        caller.threads.yield_to_other_threads()


def _drop_handle(caller: Caller, number: int) -> None:
    caller.handles.close_now(number)


def _wake_loop(caller: Caller, identifier: int) -> None:
    if caller.threads is not None:
        caller.threads.notify(identifier)


def _set_exclusive_thread(caller: Caller, alone: bool) -> None:
    if caller.threads is not None:
        caller.threads.exclusive = caller.threads.current if alone else None


def _thread_count(caller: Caller) -> int:
    return 0 if caller.threads is None else caller.threads.count


def _set_thread_names(caller: Caller, names: str) -> None:
    if caller.threads is not None:
        caller.threads.may_be_left_out = names == "\0"  # saved interpreters could not import a new function
        caller.threads.names = "".join(filter(str.isprintable, names[:MAX_NAMES_LENGTH]))


THREAD_FUNCTIONS: Final[dict[str, HostFunction]] = {
    "spawn": ComponentFunction(_spawn, again=_finish_spawn),
    "park": ComponentFunction(_park, again=_finish_park),
    "unpark": ComponentFunction(_unpark, inline=True),
    "yield-turn": ComponentFunction(_yield_to_other_threads),
    "memory-call": MemoryFunction(perform_memory_call),
    "drop-handle": ComponentFunction(_drop_handle, inline=True),
    "wake-loop": ComponentFunction(_wake_loop, inline=True),
    "run-alone": ComponentFunction(_set_exclusive_thread, inline=True),
    "count": NoArgumentFunction(_thread_count),
    "describe": ComponentFunction(_set_thread_names, inline=True),
}
