"""Copies large values into and out of channels in steps (`capnp/rpc/large_calls.py`)."""

# ruff: noqa: SLF001 - of the wire layer

from __future__ import annotations

from contextlib import closing, suppress
from copy import copy
from typing import TYPE_CHECKING, Final, TypeVar

from wetware.base.steps import QUEUES, Place, UnfinishedError, briefly
from wetware.capnp.rpc.large_calls import in_steps_for, postponing_cancellation
from wetware.capnp.wire.copying import copying_untrusted
from wetware.capnp.wire.message_reader import MessageReader

if TYPE_CHECKING:
    from wetware.base.steps import Steps
    from wetware.capnp.wire.message_reader import AnyPointerReader
    from wetware.capnp.wire.struct_builder import StructBuilder

__all__ = ["SMALL_VALUE_BYTES", "copying_value", "in_order", "wait_for_earlier_calls"]

_T = TypeVar("_T")
_B = TypeVar("_B", bound="StructBuilder")
SMALL_VALUE_BYTES: Final = 8 << 10


def copying_value(results: _B, value: AnyPointerReader) -> Steps[_B]:
    """Copy a value from a read-only message to the first pointer of `results`, and return those."""
    source = copy(value._m)
    assert isinstance(source, MessageReader)
    yield from copying_untrusted(results._m, results._s, results._p, source, value._s, value._p, value._d)
    return results


async def in_order(call: object, steps: Steps[_T], size: int) -> _T:
    """Return the result of `steps`, after the earlier channel calls of the same sender have got theirs."""
    sender = getattr(call, "sender", None)
    if not (QUEUES and Place.is_taken((sender, "channels"))):
        with suppress(UnfinishedError):
            return briefly(steps)
    with closing(Place(sender)), closing(Place((sender, "channels"))) as place, postponing_cancellation(call):
        await place.wait()
        return await in_steps_for(call, steps, size)


async def wait_for_earlier_calls(call: object) -> None:
    """Keep a call from overtaking a value that its sender has sent before."""
    await in_order(call, (0 for _ in range(0)), 0)
