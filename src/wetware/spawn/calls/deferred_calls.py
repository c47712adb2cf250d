"""Encodes a guest's large call only when it is sent, because a burst of encoded ones might not fit in memory.

The callee must get the arguments as they were when the call was made. So only plain data is deferred, and its
containers are copied. The copy shares the texts and bytes, which are what makes a call large.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, cast

from wetware.capnp.client import hook_of
from wetware.capnp.rpc.core.capability import Cap
from wetware.capnp.rpc.core.payload import DeferredContent
from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.schema.host_object_capnp import HostObject, HostObject_CallResults_Promise
from wetware.spawn.calls.call_errors import not_an_object
from wetware.spawn.calls.exports import TAKES_PARTS, encode_for
from wetware.spawn.calls.object_server import MAX_ARGUMENT_BYTES

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.capnp.client import Client
    from wetware.capnp.wire.message import MessageBuilder
    from wetware.spawn.calls.exports import Reply
    from wetware.spawn.calls.handles import Conventions

__all__ = ["defer_call", "send_deferred"]

_MIN_DEFERRED_BYTES: Final = 16 << 10
_MAX_DEPTH: Final = 32
_SMALL_TYPES: Final = frozenset({int, float, bool, type(None)})


class _NotPlainError(Exception):
    """A value could change in ways that a copy of its containers would not hide."""


class _Copier:
    """Copies plain data, and estimates the encoded size of its texts and bytes in `size`."""

    def __init__(self) -> None:
        self.size = 0

    def copy(self, value: object, depth: int = 0) -> object:
        if type(value) in _SMALL_TYPES:
            return value
        if type(value) is str or type(value) is bytes:
            self.size += len(value) if type(value) is str else len(value) * 4 // 3
            return value
        if depth < _MAX_DEPTH:
            if type(value) is list or type(value) is tuple:
                return type(value)([self.copy(each, depth + 1) for each in value])
            if type(value) is dict:
                return {self.copy(key, depth + 1): self.copy(each, depth + 1) for key, each in value.items()}
        raise _NotPlainError


def defer_call(
    hook: object,
    method: str,
    args: Sequence[object],
    named: Mapping[str, object],
    conventions: Conventions,
) -> DeferredContent | None:
    """Return the params of a call without encoding them, or None if they are small or not plain data."""
    copier = _Copier()
    try:
        copied_args = cast("Sequence[object]", copier.copy(args))
        copied_named = cast("Mapping[str, object]", copier.copy(named))
    except _NotPlainError:
        return None

    def build() -> MessageBuilder:
        call = encode_for(hook, copied_args, copied_named, conventions)
        params = HostObject.CallParams.new(
            method=method,
            arguments=call.arguments,
            secret=conventions.secret,
            parts=call.parts or None,
            accepts_parts=True,
        )
        return cast("MessageBuilder", params._m)  # noqa: SLF001 - of the wire layer

    # A call that may fit only with parts needs the fallback of `call_over_rpc`, unless they will work.
    may_be_refused = copier.size > MAX_ARGUMENT_BYTES and not (
        isinstance(hook, Cap) and TAKES_PARTS.get(hook)
    )
    if copier.size < _MIN_DEFERRED_BYTES or may_be_refused:
        return None
    return DeferredContent(build, copier.size)


async def send_deferred(target: Client, params: DeferredContent) -> Reply:
    """Like `call_over_rpc`, for the result of `defer_call`."""
    hook = hook_of(target)
    try:
        if hook is None:
            return await HostObject(hook).call()  # raises the usual error
        return await HostObject_CallResults_Promise(hook.send(HostObject._id, 0, params))  # noqa: SLF001 - of a generated class
    except UnimplementedError as error:
        raise not_an_object(error) from None
