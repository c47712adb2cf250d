"""Turns a snippet's output and result into the events of E2B's code interpreter."""

from __future__ import annotations

import base64
import codecs
import contextlib
import json
import re
import time
from typing import TYPE_CHECKING, Final, TypeAlias

from wetware.agents.answers import as_shown, format_value
from wetware.sandbox.result import ExceptionInfo
from wetware.sandbox.result_values import plain_field

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from wetware.sandbox.result import Result

__all__ = ["Event", "Events", "error_event", "text_event"]

Event: TypeAlias = dict[str, object]

_FORMATS: Final = {
    "text/plain": "text",
    "text/html": "html",
    "text/markdown": "markdown",
    "text/latex": "latex",
    "image/svg+xml": "svg",
    "image/png": "png",
    "image/jpeg": "jpeg",
    "application/pdf": "pdf",
    "application/javascript": "javascript",
}
# A syntax error has no heading, and its frame names no function.
_TRACEBACK: Final = re.compile(
    r'(?:  \+ Exception Group )?Traceback \(most recent call last\):\n|  File "<[^>\n]{1,40}>", line \d+\n'
)
_EXCEPTION: Final = re.compile(r"^(?:  \| )?([\w.<>]{1,200})(?:: |$)", re.MULTILINE)
_CHAINED: Final = ("exception occurred:\n\n", "following exception:\n\n", "| ")


def text_event(stream: str, text: str) -> Event:
    """Return the event for text on "stdout" or "stderr"."""
    return {"type": stream, "text": text, "timestamp": time.time_ns()}


def error_event(name: str, value: str, traceback: str = "") -> Event:
    """Return the event for a failure."""
    return {"type": "error", "name": name, "value": value, "traceback": traceback}


class Events:
    """The events of one snippet."""

    def __init__(self) -> None:
        self._decoders = {
            name: codecs.getincrementaldecoder("utf-8")("replace") for name in ("stdout", "stderr")
        }

    def of_output(self, stream: str, content: bytes) -> Iterator[Event]:
        """Yield the events for the next bytes of a stream, which are empty at its end."""
        if text := self._decoders[stream].decode(content, final=not content):
            yield text_event(stream, text)

    def of_result(self, result: Result) -> Iterator[Event]:
        """Yield the remaining events."""
        printed, result = len(result.stderr_bytes), as_shown(result)
        if note := result.stderr_bytes[printed:]:
            yield from self.of_output("stderr", note)
        for stream in self._decoders:
            yield from self.of_output(stream, b"")
        yield from _results(result)
        if not result.ok:
            yield _failure(result)


def _failure(result: Result) -> Event:
    error = _parse_traceback(result.stderr) if result.error == ExceptionInfo() else result.error
    if result.exit_code is None:
        return error_event("ExecutionStopped", str(result.reason), error.traceback if error else "")
    if result.exit_code != 1 or error is None:
        return error_event("SystemExit", str(result.exit_code))
    return error_event(error.name, error.message, error.traceback)


def _parse_traceback(text: str) -> ExceptionInfo | None:
    """Find the last exception in stderr. Interpreters of formats 6 to 9 do not describe it."""
    start, last = len(text), None
    for found in _TRACEBACK.finditer(text):
        if not text.endswith(_CHAINED, 0, found.start()):
            start = found.start()
        if not text.endswith("| ", 0, found.start()):  # a member of an exception group
            last = found
    if last is None or not (line := _EXCEPTION.search(text, last.end())):
        return None
    value = text[line.end() :].partition("\nhint: ")[0].removesuffix("\n")
    return ExceptionInfo(line[1].rpartition(".")[2], value, text[start:])


def _results(result: Result) -> list[Event]:
    events = [_display_event(each) for each in result.display]
    value = plain_field(result)
    # E2B gives a string without its quotes.
    text = value if isinstance(value, str) and not result.value_repr else format_value(result)
    if text:
        # A value with a rich form, such as a table, has also been displayed.
        if not (events and value is None):
            events.append({"type": "result"})
        events[-1].update(text=text, is_main_result=True)
        if isinstance(value, dict | list):
            with contextlib.suppress(ValueError, TypeError, RecursionError):  # the text remains
                events[-1]["json"] = _strict_json(value)
    return events


def _strict_json(value: object) -> object:
    return json.loads(json.dumps(value, allow_nan=False))


def _display_event(shown: Mapping[str, str | bytes]) -> Event:
    texts = {
        kind: each if isinstance(each, str) else base64.b64encode(each).decode()
        for kind, each in shown.items()
    }
    known: Event = {name: texts.pop(kind) for kind, name in _FORMATS.items() if kind in texts}
    with contextlib.suppress(KeyError, ValueError, RecursionError):  # the text remains among the extras
        known["json"] = _strict_json(json.loads(texts["application/json"]))
        del texts["application/json"]
    return {"type": "result", "is_main_result": False, **known, "extra": texts}
