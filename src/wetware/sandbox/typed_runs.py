"""Makes the values of a snippet's request and its result keep their types, for `guest/typed_snippets.py`.

The request's source only raises an error, and the real one is among its values. So a node of any version
passes it on, and an interpreter can tell it from the plain request of a client of 0.5.0.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.snippet_request import TYPED_SOURCE, TYPED_VARIABLE
from wetware.base.typed_values.envelope import KEY, is_envelope, opened
from wetware.base.typed_values.packing import pack
from wetware.sandbox.result import replaced
from wetware.sandbox.result_values import TypedValue, unread_field

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.base.guest_protocol.snippet_request import Request
    from wetware.base.typed_values.envelope import Typed
    from wetware.sandbox.result import Result

__all__ = ["real_source", "sealed_values", "typed_request", "typed_result", "with_classes"]
__all__ += ["BY_DEFAULT", "source_without_values"]

BY_DEFAULT: Final = "$wetware.by_default"
"""Marks the envelope of a request whose user has not passed `typed` (`old_guests.py`). Guests ignore it."""
_NOTHING_BY_DEFAULT: Final[dict[str, object]] = {KEY: None, "value": {}, BY_DEFAULT: True}


def sealed_values(values: Mapping[str, object] | None) -> object:
    """Return variables as plain data with their shape. Raises `TypedValueError`."""
    return pack(dict(values)).sealed() if values else {}


def typed_request(request: Request, *, by_default: bool = False) -> Request:
    """Return the typed form of a snippet's request."""
    if request["source"] in ("%restart", TYPED_SOURCE):  # the host runs the former itself
        return request
    if not (values := request.get("values")):
        sent: object = _NOTHING_BY_DEFAULT if by_default else {}
    elif by_default:
        packed = pack(dict(values))
        sent = {KEY: packed.shape, "value": packed.plain, BY_DEFAULT: True}
    else:
        sent = sealed_values(values)
    return {**request, "source": TYPED_SOURCE, "values": {TYPED_VARIABLE: [request["source"], sent]}}


def source_without_values(request: Request) -> str | None:
    """Return the real source of a typed request that has no values, or else None."""
    match request["source"] == TYPED_SOURCE and request.get("values", {}).get(TYPED_VARIABLE):
        case [str(source), sent] if sent in ({}, _NOTHING_BY_DEFAULT):
            return source
    return None


def real_source(request: Request) -> str:
    """Return the source that a request runs. A kept sandbox's request comes from any client."""
    match request["source"] == TYPED_SOURCE and request.get("values", {}).get(TYPED_VARIABLE):
        case [str(source), _]:
            return source
    return request["source"]


def typed_result(result: Result, typed: Typed, memory_limit: int | None = None) -> Result:
    """Return the result of a typed request, whose value is built on first use."""
    sent = unread_field(result)
    if not is_envelope(sent):
        return result
    return replaced(result, value=TypedValue(opened(sent), typed, memory_limit))


def with_classes(result: Result, typed: Typed) -> Result:
    """Return a result whose value, which has not been read, is built with these classes."""
    held = unread_field(result)
    return replaced(result, value=replace(held, typed=typed)) if isinstance(held, TypedValue) else result
