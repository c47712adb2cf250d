"""Lets a handler read a large call in steps (`base/steps.py`), as if it had read the call at once.

Invariants:

1. While a call is being read, it holds a `Place` for its sender. The sender's exit, and the end of its
   connection, wait for that.
2. A cancellation does not overtake the reading, or a call that is sent and not awaited would be lost only if
   it is large. `force_cancel` does, and so does any cancellation once the work far exceeds the call's size.

Tested in `tests/host/test_large_calls.py`.
"""

from __future__ import annotations

import asyncio
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final, TypeVar

from wetware.base.steps import POLL_INTERVAL_SECONDS, Place, in_steps
from wetware.capnp.rpc.core.local import LocalCall

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.base.steps import Steps
    from wetware.capnp.wire.message_reader import Sender

__all__ = ["in_steps_for", "postponing_cancellation"]

_T = TypeVar("_T")
_MAX_UNCANCELLABLE_NS_PER_BYTE: Final = 100_000


@contextmanager
def postponing_cancellation(call: object) -> Iterator[None]:
    """During a block, postpone the cancellation of `call` as long as its sender holds a `Place`."""
    if isinstance(call, LocalCall):
        call.postpones_cancel = _postpones_cancel
    try:
        yield
    finally:
        if isinstance(call, LocalCall):
            call.postpones_cancel = None


def _postpones_cancel(call: LocalCall) -> bool:
    if is_busy := Place.is_taken(call.sender):
        asyncio.get_running_loop().call_later(POLL_INTERVAL_SECONDS, call.cancel)
    return is_busy


async def in_steps_for(call: object, steps: Steps[_T], size: int) -> _T:
    """Like `in_steps`, at the cost of the sender of `call`, which is a handler's context or a message."""
    sender: Sender | None = getattr(call, "sender", None)
    left = size * _MAX_UNCANCELLABLE_NS_PER_BYTE

    def charge(nanoseconds: int) -> None:
        nonlocal left
        if (left := left - nanoseconds) < 0 and isinstance(call, LocalCall):
            call.postpones_cancel = None  # a check against nested unions can take exponential time
        if sender is not None and sender.on_cpu is not None:
            sender.on_cpu(nanoseconds)

    return await in_steps(steps, size, charge, None if sender is None else sender.account)
