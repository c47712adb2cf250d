"""Lists the calls that a failed step has made, so that a model does not repeat their effects.

The host lists the calls of tools, and a guest those of its granted objects. Arguments are untrusted, so the
text of a call and the number of different texts are bounded.
"""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

__all__ = ["CallLog"]

_MAX_DETAILED_CALLS: Final = 20
_MAX_ARGUMENTS: Final = 4
_MAX_ARGUMENT_LENGTH: Final = 40
_REFUSALS: Final = ("PermissionError", "TypeError", "AttributeError", "RefusedHandleError", "NotGrantedError")
"""What a guest gets for a refused call. A function's own error is the first, or has `_has_run`."""
_DISCONNECTION: Final = "DisconnectedError"
"""What a guest gets if a capability is revoked, whether before a call or during it."""


class _Call:
    """Counts a call as failed or refused if its block raises."""

    __slots__ = ("_log", "_text")

    def __init__(self, text: str, log: CallLog) -> None:
        self._text = text
        self._log = log

    def __enter__(self) -> str:
        return self._text

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        if error is not None:
            self._log.count_error(self._text, error)


class CallLog:
    """The calls of one step. `refusals` names the exception classes of a call that was refused."""

    def __init__(self, refusals: Sequence[str] = _REFUSALS) -> None:
        self._refusals = refusals
        # `Counter` and `contextmanager` are slow in a guest, which has a log for each snippet.
        self._calls: dict[str, int] = {}
        self._failures: dict[str, int] = {}
        self._refused: dict[str, int] = {}
        self._disconnected: dict[str, int] = {}

    def call(self, name: str, args: Sequence[object], named: Mapping[str, object]) -> _Call:
        """Record a call that runs during the block."""
        text = f"{name}(...)"
        if len(self._calls) < _MAX_DETAILED_CALLS:
            shown = [
                *map(_abbreviate, islice(args, _MAX_ARGUMENTS + 1)),
                *(
                    f"{key[:_MAX_ARGUMENT_LENGTH]}={_abbreviate(value)}"
                    for key, value in islice(named.items(), _MAX_ARGUMENTS + 1)
                ),
            ]
            shown[_MAX_ARGUMENTS:] = ["..."] * (len(shown) > _MAX_ARGUMENTS)
            text = f"{name}({', '.join(shown)})"
        self._calls[text] = self._calls.get(text, 0) + 1
        return _Call(text, self)

    def count_error(self, text: str, error: BaseException) -> None:
        """Record that a call has raised an exception."""
        kind = "" if "_has_run" in vars(error) else type(error).__name__
        counts = self._failures
        if kind in self._refusals:
            counts = self._refused
        elif kind == _DISCONNECTION:
            counts = self._disconnected
        counts[text] = counts.get(text, 0) + 1

    def report(self) -> str:
        """Return lines that name the calls, or empty text if there were none."""
        calls, refused, disconnected = [], [], []
        for text, total in list(self._calls.items()):  # another thread may add one
            if refusals := self._refused.get(text, 0):
                refused.append(text + f" {refusals} times" * (refusals > 1))
            if lost := self._disconnected.get(text, 0):
                disconnected.append(text + f" {lost} times" * (lost > 1))
            if not (count := total - refusals - lost):
                continue
            times, failed = f" {count} times" * (count > 1), self._failures.get(text, 0)
            share = f"{failed} " * (count > 1)
            calls.append(f"{text}{times}{f' [{share}did not return]' if failed else ''}")
        notes = (
            ("have already run, and their effects remain", calls),
            ("were refused, or have failed with a PermissionError", refused),
            ("have lost their capability, and may not have run", disconnected),
        )
        return "".join(f"note: these calls {what}: {'; '.join(texts)}\n" for what, texts in notes if texts)


def _abbreviate(value: object) -> str:
    if type(value) is str:
        return repr(value[:_MAX_ARGUMENT_LENGTH] + "..." * (len(value) > _MAX_ARGUMENT_LENGTH))
    is_short = type(value) in (bool, float, type(None)) or (type(value) is int and value.bit_length() <= 64)
    return repr(value) if is_short else "..."
