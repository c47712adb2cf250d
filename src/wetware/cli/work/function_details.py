"""The part of `ww function show` that gives a function's arguments, code, history and completed calls."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Final

from wetware.base.values import plain_data
from wetware.cli.ps import format_timestamp
from wetware.cli.results import Block, Fields, Table
from wetware.work.core.function_history import describe_value

if TYPE_CHECKING:
    from wetware.work.functions import FunctionDetails

__all__ = ["details_blocks", "details_json"]

MAX_ARGUMENTS_LENGTH: Final = 2000


def details_blocks(details: FunctionDetails) -> list[Block]:
    """Return the details for the terminal."""
    arguments = "" if details.arguments is None else describe_value(details.arguments)
    if len(arguments) > MAX_ARGUMENTS_LENGTH:
        arguments = f"{arguments[:MAX_ARGUMENTS_LENGTH]}… (--json has all of them)"
    fields = [
        ("function", " in ".join(filter(None, [details.function, details.file]))),
        ("arguments", arguments),
        ("code", details.describe_code()),
        ("times out", format_timestamp(details.expires) if details.expires else ""),
        ("missing", details.missing),
    ]
    rows = [
        (format_timestamp(each.time), each.kind, each.who or each.account, each.text)
        for each in details.history
    ]
    omitted = [("", "", "", f"({details.omitted} earlier events are not kept)")] if details.omitted else []
    history = Table("history", ("time", "event", "who", "what"), [*omitted, *rows])
    outcomes = [
        (format_timestamp(each.time), each.call, f"raised {each.raised}" if each.raised else "returned")
        for each in details.calls
    ]
    calls = Table("calls", ("time", "completed call of this turn", "outcome"), outcomes)
    return [
        Fields([each for each in fields if each[1]]),
        *([history] if rows else []),
        *([calls] if outcomes else []),
    ]


def details_json(details: FunctionDetails) -> dict[str, object]:
    """Return the details as JSON. Bytes in the arguments become `{"$bytes": BASE64}`."""
    plain = (
        "function",
        "file",
        "code",
        "registered_code",
        "old_code",
        "expires",
        "omitted",
        "can_retry",
        "missing",
    )
    return {
        **{name: getattr(details, name) for name in plain},
        "arguments": json.loads(plain_data.encode(details.arguments, large_numbers=True), parse_constant=str),
        "history": [each._asdict() for each in details.history],
        "calls": [each._asdict() for each in details.calls],
    }
