"""Encodes a guest's large call only when it is sent, because a burst of encoded ones might not fit in memory.

The callee must get the arguments as they were when the call was made. So only plain data is deferred, and its
containers are copied. The copy shares the texts and bytes, which are what makes a call large.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, cast

from wetware.capnp.rpc.core.payload import DeferredContent
from wetware.spawn.calls.exports import EncodedCall, content_of, encode_for

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.capnp.hooks import Content, Hook
    from wetware.spawn.calls.handles import Conventions

__all__ = ["defer_call"]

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
            self.size += len(value)
            return value
        if depth < _MAX_DEPTH:
            if type(value) is list or type(value) is tuple:
                return type(value)([self.copy(each, depth + 1) for each in value])
            if type(value) is dict:
                return {self.copy(key, depth + 1): self.copy(each, depth + 1) for key, each in value.items()}
        raise _NotPlainError


def defer_call(
    hook: Hook | None,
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

    def build() -> Content:
        call = encode_for(hook, method, copied_args, copied_named, conventions)
        return content_of(call, (), conventions) if isinstance(call, EncodedCall) else call

    return DeferredContent(build, copier.size) if copier.size >= _MIN_DEFERRED_BYTES else None
