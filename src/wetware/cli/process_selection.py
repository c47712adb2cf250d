"""The processes that `ww ps` shows, and the form of each line: `--filter` and `--format`.

Rules that hold here:

1. Both know a process by the keys that `ww ps --json` gives it (docs/cluster.md); any other key is an error.
2. Values of one key are alternatives, those of several keys all have to hold.
3. Text that others have written, such as arguments, stays on its line, with its control characters escaped.

Without I/O; the tests are in `tests/cli/test_cli_process_selection.py`.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, get_args

import click

from wetware.process.states import EXITED, Shown

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping

    from wetware.cli.nodes import NodeRow

__all__ = ["KEYS", "Filter", "Template", "is_called"]

KEYS: Final = (
    *("process", "node", "server", "host", "pid", "ppid", "state", "created", "cid", "name", "args"),
    *("cpu", "memory", "output", "reason", "exit_code"),
)
"""Of each process, in the order of the JSON."""

_STATES: Final = get_args(Shown)
_PLACE: Final = re.compile(r"\{\{|\}\}|\{([^{}]*)\}|\\([tn\\])")
_ESCAPES: Final = {"t": "\t", "n": "\n", "\\": "\\"}


class Filter:
    """The conditions of `--filter`.

    Raises `click.UsageError` for an invalid condition.

    Attributes:
        wants_ended: whether it asks for processes that have ended.
    """

    def __init__(self, conditions: Iterable[str]) -> None:
        self._wanted: dict[str, list[str]] = {}
        for text in conditions:
            key, equals, value = text.partition("=")
            if not equals:
                raise click.UsageError(f"invalid filter {text!r}: use KEY=VALUE, such as state=paused")
            _check(key)
            if key == "state" and not any(_fits(state, value) for state in _STATES):
                raise click.UsageError(f"unknown state {value!r}: use one of {', '.join(_STATES)}")
            self._wanted.setdefault(key, []).append(value)
        self.wants_ended = any(_fits(EXITED, value) for value in self._wanted.get("state", ()))

    def holds(self, facts: Mapping[str, object], row: NodeRow) -> bool:
        """Whether a process matches the filter.

        Args:
            facts: the process as `ww ps --json` shows it.
            row: the node of the process, which may be named as in `--on`.
        """
        return all(
            any(
                _fits(as_text(facts[key]), value) or (key == "node" and is_called(row, value))
                for value in values
            )
            for key, values in self._wanted.items()
        )


class Template:
    r"""The line that `--format` makes of a process: `{KEY}`, `{{` for a brace, `\t` and `\n`.

    Raises `click.UsageError` for an unknown key.
    """

    def __init__(self, text: str) -> None:
        for place in _PLACE.finditer(text):
            if place[1] is not None:
                _check(place[1])
        self._text = text

    def line(self, facts: Mapping[str, object], visible: Callable[[str], str]) -> str:
        """The line of one process.

        Args:
            facts: the process as `ww ps --json` shows it.
            visible: escapes control characters.
        """

        def value(place: re.Match[str]) -> str:
            if place[1] is not None:
                return visible(as_text(facts[place[1]])).replace("\n", "\\n")
            return _ESCAPES[place[2]] if place[2] else place[0][0]

        return _PLACE.sub(value, self._text)


def is_called(row: NodeRow, name: str) -> bool:
    """Whether a node may be named so: by its host, its meta name, or the beginning of its id."""
    return name != "" and (
        name in (row.host, *row.candidate.values("name"))
        or row.tail.startswith(name)
        or row.peer.startswith(name)
        or f"{row.server:016x}".startswith(name)
    )


def as_text(value: object) -> str:
    """A value of the JSON as plain text: nothing for null, words separated by blanks for a list."""
    if isinstance(value, list):
        return " ".join(map(str, value))
    if isinstance(value, dict):
        return str(value["text"])
    return "" if value is None else str(value)


def _fits(text: str, value: str) -> bool:
    return text.startswith(value[:-1]) if value.endswith("*") else text == value


def _check(key: str) -> None:
    if key not in KEYS:
        raise click.UsageError(f"unknown key {key!r}: use one of {', '.join(KEYS)}")
