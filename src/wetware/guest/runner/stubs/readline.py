"""A `readline` without a terminal: `input()` reads plain lines, and the history functions work."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

backend = "readline"

_history: list[str] = []
_completer: list[Any] = [None]
_delimiters = [" \t\n`~!@#$%^&*()-=+[{]}\\|;:'\",<>/?"]
_length = [-1]


def add_history(line: str) -> None:
    """Add a line to the history."""
    _history.append(line)


def clear_history() -> None:
    """Clear the history."""
    _history.clear()


def get_current_history_length() -> int:
    """Return the number of lines in the history."""
    return len(_history)


def get_history_item(index: int) -> str | None:
    """Return a history line, counting from 1."""
    return _history[index - 1] if 0 < index <= len(_history) else None


def remove_history_item(position: int) -> None:
    """Remove a history line, counting from 0."""
    del _history[position]


def replace_history_item(position: int, line: str) -> None:
    """Replace a history line, counting from 0."""
    _history[position] = line


def read_history_file(filename: Any = "~/.history") -> None:
    """Append the lines of a file to the history."""
    _history.extend(Path(filename).expanduser().read_text().splitlines())


def write_history_file(filename: Any = "~/.history") -> None:
    """Write the history to a file."""
    kept = _history if _length[0] < 0 else _history[len(_history) - _length[0] :]
    Path(filename).expanduser().write_text("".join(f"{line}\n" for line in kept))


def append_history_file(count: int, filename: Any = "~/.history") -> None:
    """Append the last `count` history lines to a file."""
    with Path(filename).expanduser().open("a") as file:
        file.writelines(f"{line}\n" for line in _history[max(0, len(_history) - count) :])


def get_history_length() -> int:
    """Return the maximum number of lines written to a history file; -1 for all."""
    return _length[0]


def set_history_length(length: int) -> None:
    """Set the maximum number of lines written to a history file."""
    _length[0] = length


def get_completer() -> Callable[[str, int], str | None] | None:
    """Return the completer function."""
    found: Callable[[str, int], str | None] | None = _completer[0]
    return found


def set_completer(function: Callable[[str, int], str | None] | None = None) -> None:
    """Store a completer function, which is never called."""
    _completer[0] = function


def get_completer_delims() -> str:
    """Return the word delimiters for completion."""
    return _delimiters[0]


def set_completer_delims(characters: str) -> None:
    """Store the word delimiters for completion."""
    _delimiters[0] = characters


def get_line_buffer() -> str:
    """Return an empty string: no line is being edited."""
    return ""


def get_begidx() -> int:
    """Return 0: no word is being completed."""
    return 0


get_endidx = get_completion_type = get_begidx


def _do_nothing(*_arguments: Any) -> None:
    """Do nothing, because there is no line editing."""


parse_and_bind = read_init_file = insert_text = redisplay = set_auto_history = _do_nothing
set_startup_hook = set_pre_input_hook = set_completion_display_matches_hook = _do_nothing
