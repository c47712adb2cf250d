"""Host functions: callbacks that record a guest's request, and suspend its fiber until it is handled.

Invariants:

1. The callback runs on the fiber's own stack. It records the request and returns, and never blocks.
2. The thread that polls the fiber performs the request, off the fiber's stack: `attempt` returns an errno, or
   None for "would block". The event that unblocks the request wakes the fiber, and the attempt is retried. No
   other thread touches the guest.
3. An attempt reaches the guest's memory only through `Caller.memory`, so a bad pointer gives EFAULT.
4. In an isolated worker, where the guest has the thread to itself, the first attempt is made inside the
   callback. A call that does not block then needs no stack switch.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from threading import get_ident
from typing import TYPE_CHECKING, Final

from wetware.wasm.common import abi
from wetware.wasm.unsafe.store import CoreCallback

if TYPE_CHECKING:
    from wetware.wasm.runtime.caller import Caller, Guest
    from wetware.wasm.unsafe.store import Store

__all__ = ["CURRENT_FIBERS", "Attempt", "host_function", "raise_off_the_stack"]

CURRENT_FIBERS: Final[dict[int, Guest]] = {}
"""The fiber that each thread is polling, by thread id.

One linker's callbacks serve every process, so a callback finds its process by the thread that it runs on.
"""

Attempt = Callable[..., int | None]


def raise_off_the_stack(error: BaseException) -> None:
    """Make the current host call raise an exception that its callback has caught."""

    def attempt(_caller: Caller, *_arguments: object) -> int | None:
        raise error

    CURRENT_FIBERS[get_ident()].attempt = attempt


def host_function(
    name: str,
    attempt: Attempt,
    *,
    inline: bool,
    shortcut: Attempt | None = None,
    table: Mapping[str, tuple[str, ...]] = abi.PARAMETERS,
) -> CoreCallback:
    """Create a function that core modules import. It is never freed, so create each function once.

    Args:
        name: The function of `table` whose type it has.
        attempt: Performs the call, given the fiber and the arguments as unsigned integers. Returns an errno,
            or None for "would block; the fiber will be woken".
        inline: Whether the first attempt is made inside the callback (invariant 4).
        shortcut: Like `attempt`, but always tried inside the callback. It returns None for other cases.
        table: The kinds of each function's parameters.
    """
    current, ident = CURRENT_FIBERS, get_ident
    limits = [(at, abi.LIMITS[kind]) for at, kind in enumerate(table[name]) if kind in abi.LIMITS]

    def on_call(store: Store, arguments: tuple[int, ...]) -> None:
        caller = current[ident()]
        if caller.gathered is not None:
            caller.gathered.stop()
        for at, limit in limits:
            if arguments[at] > limit:
                arguments = (*arguments[:at], limit, *arguments[at + 1 :])
        caller.memory, caller.arguments, caller.attempt = store.memory, arguments, attempt
        errno = None if shortcut is None else shortcut(caller, *arguments)
        if errno is None and inline:
            errno = attempt(caller, *arguments)
        # Leave EAGAIN to the scheduler, so that a guest that polls in a loop lets others run.
        if errno is not None and errno != abi.EAGAIN:
            caller.complete_call(errno)

    return CoreCallback(abi.signature(table[name]), on_call, raise_off_the_stack, returns=name != "proc_exit")
