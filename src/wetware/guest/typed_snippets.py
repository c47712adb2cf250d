"""The guest's end of a typed request (`sandbox/typed_runs.py`)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, cast

from wetware.base.guest_protocol.snippet_request import TYPED_SOURCE, TYPED_VARIABLE
from wetware.base.typed_values.calls import RUNS_PLAIN
from wetware.base.typed_values.envelope import opened
from wetware.spawn.calls.received_values import received

if TYPE_CHECKING:
    from wetware.base.guest_protocol.snippet_request import Request

__all__ = ["PENDING_VALUES", "open_request"]

PENDING_VALUES: Final[list[object]] = []
"""A session's first values wait for its first snippet, whose result can report a missing library."""


def open_request(request: Request, variables: dict[str, object]) -> None:
    """Give a typed request its real source, and define its variables. Raises `TypedValueError`."""
    if "action" in request or not request["source"]:  # the host's own
        return
    RUNS_PLAIN[0] = (
        request["source"] != TYPED_SOURCE and "script" not in request and "is_typed" not in request
    )
    if request["source"] == TYPED_SOURCE:
        source, sent = cast("dict[str, tuple[str, object]]", request["values"]).pop(TYPED_VARIABLE)
        request["source"] = source
        PENDING_VALUES.append(sent)
    elif not PENDING_VALUES:
        return
    try:
        for sent in PENDING_VALUES:
            variables.update(cast("dict[str, object]", received(opened(sent))))
    finally:
        PENDING_VALUES.clear()
