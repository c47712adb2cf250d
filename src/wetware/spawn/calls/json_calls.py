"""Converts a call frame (`capnp/rpc/core/frames.py`) to a message with JSON, for the receivers that need one.

Those are components, saved interpreters, older nodes and clients, stored work, and the servers and membranes
that read `HostObject.call` by its schema.

Invariant: the JSON has the same bytes as if the caller had encoded it. Idempotency keys derive from them.
The exception is an array that the frame has as bytes (`with_raw_arrays`). It stays raw, which format 13 and
earlier refuse.

Tests: `tests/spawn/test_call_frames.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, cast

from wetware.base.values import plain_data
from wetware.base.values.message_pack import unpacking
from wetware.base.values.plain_steps import SMALL_BYTES, encoding
from wetware.base.values.raw_parts import split_call
from wetware.capnp.rpc.core.capability import BrokenCap
from wetware.capnp.rpc.core.frames import ADAPTER, MAX_ARGUMENT_BYTES
from wetware.capnp.rpc.core.payload import RpcMessage
from wetware.capnp.wire.segments import DEFAULT_LIMITS
from wetware.errors import InternalError, LocalError
from wetware.schema.host_object_capnp import HostObject
from wetware.spawn.calls.decoded_arguments import measuring

if TYPE_CHECKING:
    from wetware.base.steps import Steps
    from wetware.capnp.rpc.core.frames import CallFrame
    from wetware.capnp.wire.message import MessageBuilder, Segment
    from wetware.capnp.wire.message_reader import Sender

__all__ = ["converting_to_json"]

_MAX_UNCHARGED_BYTES: Final = 64 << 10
"""A connection converts one frame at a time, and the value of one this size takes at most a few megabytes."""


def converting_to_json(packed: Segment, sender: Sender | None) -> Steps[tuple[bytes, bytes]]:
    """Return a call's `arguments` and `parts`. Malformed arguments become empty, which any callee refuses."""
    charge, held = None if sender is None else sender.charge, 0
    try:
        sent = yield from unpacking(packed, MAX_ARGUMENT_BYTES, charge)
        if len(packed) <= SMALL_BYTES:
            return plain_data.encode(sent), b""
        if charge is not None and len(packed) > _MAX_UNCHARGED_BYTES:
            held = yield from measuring(sent)
            charge(held)
        return (yield from _encoding_call(sent))
    except ValueError, LocalError:
        return b"", b""
    finally:
        if charge is not None and held:
            charge(-held)


def _encoding_call(sent: object) -> Steps[tuple[bytes, bytes]]:
    arguments = yield from encoding(sent, large_numbers=False)
    match sent:
        case [list(), dict()] if len(arguments) > MAX_ARGUMENT_BYTES:  # raw, its bytes may fit
            plain, parts = split_call(sent)
            if parts:
                return (yield from encoding(plain, large_numbers=False)), parts
    return arguments, b""


def _converting_to_message(call: CallFrame, handles: int) -> Steps[RpcMessage]:
    arguments, parts = yield from converting_to_json(call.arguments, call.sender)
    params = HostObject.CallParams.new(
        method=call.method, arguments=arguments, secret=call.secret, accepts_parts=call.accepts_parts
    )
    if parts:
        params.parts = parts
    if handles:  # only their places count: the message gets the frame's capabilities
        params.handles = [HostObject(BrokenCap(InternalError("a handle is missing"))) for _ in range(handles)]
    message = cast("MessageBuilder", params._m)  # noqa: SLF001 - of the wire layer
    return RpcMessage(message.reader().segments, None, DEFAULT_LIMITS)


ADAPTER.append(_converting_to_message)
