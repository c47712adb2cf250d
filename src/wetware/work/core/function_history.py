"""The records that say where a durable function's code came from, and what has happened to it. No I/O.

An earlier format may have left such a record behind, so each one identifies the function that it belongs to.
"""

from __future__ import annotations

import contextlib
import json
from dataclasses import dataclass, field, replace
from hashlib import blake2b
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.values import plain_data
from wetware.errors import LocalError
from wetware.work.core.records import Record, ignoring_damage

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.work.core.functions import FunctionDefinition, State

__all__ = [
    "MAX_EVENTS",
    "MAX_TEXT_LENGTH",
    "FunctionEvent",
    "History",
    "Origin",
    "arguments_digest",
    "describe_value",
]

MAX_EVENTS: Final = 50
MAX_TEXT_LENGTH: Final = 200
MAX_NAME_LENGTH: Final = 64
MAX_UNSAVED_OUTPUT_BYTES: Final = 64 * 1024
_LATEST_TIME: Final = 1e11


class FunctionEvent(NamedTuple):
    """An entry in the history of a durable function.

    Attributes:
        time: when it happened, in seconds since the epoch.
        kind: `started`, `turn`, `question`, `answer`, `retried`, `restarted`, `continued` or `warning`.
        text: the question, the answer or the outcome, shortened to 200 characters.
        who: the person who was asked or has answered, as the function named them.
        account: the peer id of the account that answered, if it is known.
    """

    time: float
    kind: str
    text: str = ""
    who: str = ""
    account: str = ""


def describe_value(value: object) -> str:
    """Format plain data as Python would."""
    try:
        return repr(value)
    except ValueError, RecursionError:  # an integer of thousands of digits, or deep nesting
        return "(too large to show)"


def _shortened(text: str, length: int = MAX_NAME_LENGTH) -> str:
    return text if len(text) <= length else f"{text[: length - 1]}…"


@dataclass(frozen=True, slots=True)
class History(Record):
    """The latest events of a function, including those of the executions that it has replaced.

    Attributes:
        started: `Function.started` of the current execution.
        ended: `FunctionOutcome.at`, once it has a result.
        entries: the fields of each `FunctionEvent`.
        omitted: the number of earlier events.
        stdout, stderr: the tail of its output, if that has grown since the last saved state.
    """

    started: float = 0.0
    ended: float = 0.0
    entries: Sequence[object] = field(default_factory=list)
    omitted: int = 0
    stdout: bytes = b""
    stderr: bytes = b""

    @classmethod
    def of(cls, content: bytes | None, *, started: float | None = None, ended: float = 0.0) -> History:
        """Decode the history of the execution that started or ended at the given time, within all bounds."""
        with ignoring_damage():
            found = cls.read(content or b"")
            if found.ended == ended and started in (None, found.started):
                tail = slice(-MAX_UNSAVED_OUTPUT_BYTES, None)
                omitted = min(max(found.omitted, 0), 1 << 62)
                empty = cls(found.started, ended, [], omitted, found.stdout[tail], found.stderr[tail])
                return empty.with_events(*found.events)
        return cls() if started is None else cls(started).with_events(FunctionEvent(started, "started"))

    @property
    def events(self) -> list[FunctionEvent]:
        """The well-formed events, oldest first."""
        found = []
        for entry in self.entries[-MAX_EVENTS:]:
            match entry:
                case [int() | float() as at, str(kind), str(text), str(who), str(account)]:
                    if 0 <= at < _LATEST_TIME:
                        found.append(FunctionEvent(at, kind, text, who, account))
        return found

    @property
    def has_predecessor(self) -> bool:
        """Whether the current execution has replaced another one, as far as the events go back."""
        return any(event.kind in ("restarted", "continued") for event in self.events)

    def with_unsaved_output(self, state: State) -> State:
        """Return a saved state with the output that the function has written since."""
        return replace(state, stdout=self.stdout or state.stdout, stderr=self.stderr or state.stderr)

    def with_events(self, *events: FunctionEvent) -> History:
        """Append the events that a repeated turn has not recorded yet, and drop the oldest ones."""
        entries = list(self.entries)
        for at, kind, text, *names in events:
            entry = [at, kind[:10], _shortened(text, MAX_TEXT_LENGTH), *map(_shortened, names)]
            if not any(isinstance(each, list) and each[:3] == entry[:3] for each in entries):
                entries.append(entry)
        return replace(self, entries=entries[-MAX_EVENTS:], omitted=self.omitted + len(entries[:-MAX_EVENTS]))


def arguments_digest(arguments: Sequence[object], encoded: bytes = b"") -> str:
    """Return a hash of arguments, which may be `encoded` already, that ignores the order of string keys."""
    encoded = encoded or plain_data.encode(arguments, large_numbers=True)
    text = json.dumps(json.loads(encoded), sort_keys=True)
    return blake2b(text.encode(), digest_size=16).hexdigest()


@dataclass(frozen=True, slots=True)
class Origin(Record):
    """Where a function's code came from, and how the function was first started.

    Attributes:
        function: the name under which its code is registered, or else its name in the source.
        registered: True if it was started by that registered name.
        code: `FunctionDefinition.code_version`.
        file: the name of the source file, for tracebacks.
        offset: the number of lines in that file that precede the source.
        arguments: the `arguments_digest` of the first start.
        digest: the value of the function's `digest/` record.
    """

    function: str = ""
    registered: bool = False
    code: str = ""
    file: str = ""
    offset: int = 0
    arguments: str = ""
    digest: bytes = b""

    @classmethod
    def of(cls, content: bytes | None, digest: bytes | None) -> Origin | None:
        """Decode a record. Return None unless it belongs to the function with this digest."""
        with contextlib.suppress(LocalError):
            found = cls.read(content or b"")
            if found.digest == (digest or b"") and abs(found.offset) < 1 << 31:
                return replace(found, file=found.file[-MAX_TEXT_LENGTH:])
        return None

    @classmethod
    def inferred(cls, given: FunctionDefinition, digest: bytes | None) -> Origin:
        """Return what is known about a function that an older version has started."""
        arguments = arguments_digest(given.arguments)
        return cls(given.name, code=given.code_version, arguments=arguments, digest=digest or b"")
