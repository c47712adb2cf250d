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
from contextlib import closing, contextmanager
from typing import TYPE_CHECKING, Final, TypeVar

from wetware.base.steps import BRIEF_VALUES, POLL_INTERVAL_SECONDS, Place, in_steps
from wetware.capnp.rpc.core.local import LocalCall

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

    from wetware.base.steps import Steps
    from wetware.capnp.wire.message_reader import Sender

__all__ = ["build_for", "in_steps_for", "postponing_cancellation", "read_for"]

_T = TypeVar("_T")
_MAX_UNCANCELLABLE_NS_PER_BYTE: Final = 100_000
_ELEMENT_BYTES: Final = 8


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


async def read_for(call: object, elements: Iterable[_T], count: int) -> list[_T]:
    """Collect the `count` elements that a lazy iterable reads from `call`, in steps if they are many."""
    if count < BRIEF_VALUES:
        return list(elements)

    def reading() -> Steps[list[_T]]:
        found = []
        for element in elements:
            found.append(element)
            yield 1
        return found

    with closing(Place(getattr(call, "sender", None))), postponing_cancellation(call):
        return await in_steps_for(call, reading(), count * _ELEMENT_BYTES)


async def build_for(call: object, struct: _T, fields: Mapping[str, object], count: int) -> _T:
    """Set fields of a struct builder in steps, and return it. Their lists have about `count` elements."""
    await in_steps_for(call, _building(struct, fields), count * _ELEMENT_BYTES)
    return struct


def _building(struct: object, fields: Mapping[str, object]) -> Steps[None]:
    for name, value in fields.items():
        if isinstance(value, dict) and not {list, dict}.isdisjoint(map(type, value.values())):
            yield from _building(getattr(struct, f"init_{name}")(), value)
        elif isinstance(value, list):
            elements = getattr(struct, f"init_{name}")(len(value))
            for index, element in enumerate(value):
                if isinstance(element, dict):
                    yield from _building(elements[index], element)
                else:
                    elements[index] = element
                yield 1
        else:
            setattr(struct, name, value)
    yield len(fields)
