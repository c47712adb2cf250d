"""Finds the cause of a failure in the end of a program's stderr, for listings that have one line for it.

The text is untrusted, and the result is only shown. Tests: `tests/work/test_failure_cause.py`.
"""

from __future__ import annotations

import re
from typing import Final

__all__ = ["failure_cause"]

MAX_SEARCHED_LENGTH: Final = 8000
MAX_SEARCHED_LINES: Final = 100
MAX_MESSAGE_LINES: Final = 30
"""A traceback that is followed by more lines counts as one that the program has survived."""
_GROUP_BORDER: Final = "+----------------"
_GROUP_MARGIN: Final = re.compile(r"^ +(\| ?|\+-.*)")
"""What Python draws around the members of an exception group."""
_OMISSION: Final = " ... "


def failure_cause(stderr: str, *, max_length: int) -> str:
    """Return the exception of the last traceback, with all of its message and hint, or else the last line."""
    lines = stderr[-MAX_SEARCHED_LENGTH:].splitlines()[-MAX_SEARCHED_LINES:]
    if any(_GROUP_BORDER in line for line in lines):
        lines = [_GROUP_MARGIN.sub("", line) for line in lines]
    lines = [line for line in lines if line.strip()]
    frames = [number for number, line in enumerate(lines) if line.startswith('  File "')]
    below = lines[frames[-1] :] if frames else []
    while below and below[0].startswith(" "):  # the last frame and its source
        below.pop(0)
    shown = below if 0 < len(below) <= MAX_MESSAGE_LINES else lines[-1:]
    cause = " ".join(line.strip() for line in shown)
    if len(cause) <= max_length:
        return cause
    # Keep the end too: it is the true cause if the program has only logged the traceback.
    kept = max_length - len(_OMISSION)
    return cause[: kept - kept // 3] + _OMISSION + cause[-(kept // 3) :]
