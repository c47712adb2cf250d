"""Applies the option `typed` to a snippet's request and its result, for `guest/typed_snippets.py`.

The request's source only raises an error, and the real one is among its values. So an interpreter before 0.4
refuses the option, and a node of any version passes it on.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.base.guest_protocol.installation import mentions_pip
from wetware.base.guest_protocol.snippet_request import TYPED_SOURCE, TYPED_VARIABLE
from wetware.base.typed_values.envelope import is_envelope, opened
from wetware.base.typed_values.packing import pack
from wetware.sandbox.result import replaced
from wetware.sandbox.result_values import TypedValue, plain_field

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.base.guest_protocol.snippet_request import Request
    from wetware.base.typed_values.envelope import Typed
    from wetware.sandbox.result import Result

__all__ = ["prepare_leashes", "sealed_values", "typed_request", "typed_result"]


def prepare_leashes(capabilities: Mapping[str, object] | None) -> None:
    """Tell the leashes of a typed run, or its code could pass a rule on dates with an untyped call."""
    for each in (capabilities or {}).values():
        if expect := getattr(type(each), "_expect_typed_calls", None):  # this layer cannot import leashes
            expect(each)


def sealed_values(values: Mapping[str, object] | None) -> object:
    """Return variables as plain data with their shape. Raises `TypedValueError`."""
    return pack(dict(values)).sealed() if values else {}


def typed_request(request: Request) -> Request:
    """Return the typed form of a snippet's request."""
    if request["source"] == "%restart":  # which the host runs itself
        return request
    values = {TYPED_VARIABLE: [request["source"], sealed_values(request.get("values"))]}
    if mentions_pip(request["source"]):  # which the session could no longer see
        request = {**request, "may_link": True}
    return {**request, "source": TYPED_SOURCE, "values": values}


def typed_result(result: Result, typed: Typed, memory_limit: int | None = None) -> Result:
    """Return the result of a typed request, whose value is built on first use."""
    sent = plain_field(result)
    if not is_envelope(sent):
        return result
    return replaced(result, value=TypedValue(opened(sent), typed, memory_limit))
