"""Decides whether a large call uses raw parts and raw arrays (`base/values/raw_parts.py`), and encodes it.

A saved interpreter of format 13 or earlier takes no parts. So the first large call of a capability is encoded
without them, and a *probe* goes along with it. Later calls use parts if the probe has passed. The probe has
two steps, since a leash of such a version can be anywhere on the way. It refuses the first step, an unknown
interface, if it has rules, and counts nothing. If it only records, it refuses the second step, an empty call
with the shape of parts.

Invariants:

1. No call waits for a probe, so calls keep their order.
2. A call that fits its limit in the old form is sent once, in a form that its receiver takes.
3. A larger one is sent with parts at once, if that makes it fit. If those are refused, the old form follows,
   to which the receiver applies its own limit.

Tests: `tests/spawn/test_raw_parts.py`.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final, cast
from weakref import ref

from wetware.base.typed_values.calls import explained, typed_call_data
from wetware.base.typed_values.packing import with_raw_arrays
from wetware.base.values import plain_data
from wetware.base.values.raw_parts import PROBE_ARGUMENTS, PROBE_INTERFACE_ID, split_call
from wetware.capnp.rpc.core.capability import Cap
from wetware.capnp.rpc.exceptions import FailedError
from wetware.capnp.wire.message import MessageBuilder
from wetware.errors import LocalError, WetwareError
from wetware.schema.host_object_capnp import HostObject, HostObject_CallResults
from wetware.spawn.calls.exports import TAKES_PARTS, EncodedCall, call_over_rpc, data_with_handles
from wetware.spawn.calls.generators import CLOSE
from wetware.spawn.calls.object_server import MAX_ARGUMENT_BYTES

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.capnp.client import Client
    from wetware.capnp.hooks import Answer
    from wetware.spawn.calls.exports import Reply
    from wetware.spawn.calls.handles import Conventions

__all__ = ["call_with_fallback", "encode_if_it_fits", "probe"]

_UNREAD_BY_LEASH: Final = "a leash cannot read the arguments"
_REFUSALS: Final = ("its shape is unknown", "does not have its declared dimensions", "takes only plain data")
"""What format 13 says about the shape of parts and about a raw array. Its errors have no codes."""


def encode_if_it_fits(
    args: Sequence[object], named: Mapping[str, object], conventions: Conventions
) -> EncodedCall | None:
    """Encode a call with raw parts and arrays. Return None if it cannot be sent so."""
    try:
        call = with_raw_arrays(partial(_encode, args, named, conventions))
    except LocalError:  # the old form reports that
        return None
    return call if len(call.arguments) + len(call.parts) <= MAX_ARGUMENT_BYTES else None


def _encode(args: Sequence[object], named: Mapping[str, object], conventions: Conventions) -> EncodedCall:
    with suppress(LocalError):  # only then is it worth looking for handles
        plain, parts = split_call(typed_call_data(args, named) if conventions.is_typed else [args, named])
        encode = plain_data.encode if conventions.is_typed else plain_data.encode_converted
        return EncodedCall(encode(plain), (), parts)
    sent, handles = data_with_handles(args, named, conventions)
    plain, parts = split_call(sent)
    return EncodedCall(plain_data.encode(plain), handles, parts)


def probe(target: object) -> None:
    """Find out, once and in the background, whether a capability takes parts."""
    if isinstance(target, Cap) and target not in TAKES_PARTS:
        TAKES_PARTS[target] = False
        # A strong reference would keep a callback or a stream open for as long as its owner is busy.
        target.send(PROBE_INTERFACE_ID, 0, MessageBuilder()).listen(partial(_after_first_step, ref(target)))


def _after_first_step(weak: ref[Cap], answer: Answer) -> None:
    if answer.failure is None and (target := weak()) is not None:
        # A leash of 0.4 counts any other method, also for an object that was obtained through it.
        params = HostObject.CallParams.new(method=CLOSE, arguments=PROBE_ARGUMENTS)
        message = cast("MessageBuilder", params._m)  # noqa: SLF001 - of the wire layer
        target.send(HostObject._id, 0, message).listen(partial(_after_second_step, weak))  # noqa: SLF001 - of a generated class


def _after_second_step(weak: ref[Cap], answer: Answer) -> None:
    if answer.failure is None and (target := weak()) is not None:
        with suppress(WetwareError):  # a malformed reply
            TAKES_PARTS[target] = not answer.take().reader().root(HostObject_CallResults).raised


async def call_with_fallback(
    target: Client, method: str, call: EncodedCall, conventions: Conventions
) -> Reply:
    """Like `call_over_rpc`, for a call that fits its limit only with parts, which may be refused."""
    fallback = call.fallback
    try:
        reply = await call_over_rpc(target, method, call._replace(fallback=None), conventions)
    except FailedError as error:
        if not (str(error).startswith(_UNREAD_BY_LEASH) and _refuses_form(str(error))):
            raise
    else:
        if reply.raised != "TypeError" or reply.result or not _refuses_form(reply.message):
            return reply
    if not isinstance(fallback, bytes):
        raise cast("LocalError", fallback)
    return await call_over_rpc(target, method, EncodedCall(fallback, call.handles), conventions)


def _refuses_form(message: str) -> bool:
    """Return whether a receiver or a leash does not know parts or raw arrays. It has had no effect then."""
    return any(each in message for each in _REFUSALS) or explained(message) != message
