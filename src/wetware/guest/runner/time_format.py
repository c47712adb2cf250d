"""`time.strftime` with the directives and flags of glibc.

The C library of WASI returns an empty string for the whole format if it does not know one directive.
`datetime` and pandas format through `time.strftime`, so they get this behaviour, too.
"""

from __future__ import annotations

import re
import time
from functools import partial
from typing import Any, Final

__all__ = ["TimeFunction", "install"]

_strftime: Final = time.strftime
_DIRECTIVE_PATTERN: Final = re.compile(r"%([-_0^#]*)([0-9]{0,4})[EO]?(.?)", re.DOTALL)
_PORTABLE_FORMAT_PATTERN: Final = re.compile(r"(?:[^%]|%[aAbBcdDeFHIjmMpSTuUVwWxXyYz%])*+")
"""Formats that the C library handles as glibc does."""
_TEXT_DIRECTIVES: Final = "aAbBcDFhnpPrRtTxXzZ%"
_NUMERIC_DIRECTIVES: Final = {
    **dict.fromkeys("CdgHImMSUVWy", (2, "0")),
    **dict.fromkeys("ekl", (2, " ")),
    **dict.fromkeys("GuwY", (1, "0")),
    "j": (3, "0"),
    "s": (1, " "),
}
"""The default width and padding of each numeric directive."""
_SUBSTITUTE_DIRECTIVES: Final = {"k": "H", "l": "I", "P": "p"}


class TimeFunction(staticmethod):  # type: ignore[type-arg]  # it wraps any function
    """Wraps a function of `time` to act like a built-in: it never becomes a method, and pickles by name."""

    def __init__(self, function: Any) -> None:
        super().__init__(function)
        self.__module__ = "time"

    def __reduce__(self) -> str:
        return self.__func__.__name__


def _expand_directive(moment: Any, match: re.Match[str]) -> str:
    flags, digits, letter = match.groups()
    width = int(digits or 0)
    padding = flags.replace("^", "").replace("#", "")[-1:]
    if not letter or (letter not in _NUMERIC_DIRECTIVES and letter not in _TEXT_DIRECTIVES):
        return match[0]  # glibc copies unknown directives
    text = _strftime(f"%{_SUBSTITUTE_DIRECTIVES.get(letter, letter)}", moment)
    if letter == "s":
        text = str(int(time.mktime(moment)))
    elif letter == "Z":  # libc prints only the names of its own zones
        text = getattr(moment, "tm_zone", None) or ("" if moment[8] < 0 else time.tzname[moment[8] > 0])
    if letter in _NUMERIC_DIRECTIVES:
        digit_count, fill = _NUMERIC_DIRECTIVES[letter]
        text = str(int(text))
        if padding == "-":
            return text.rjust(width)
        return text.rjust(max(width, digit_count), {"_": " ", "0": "0"}.get(padding, fill))
    if letter == "P" or ("#" in flags and letter in "pZ"):
        text = text.lower()
    elif "^" in flags or ("#" in flags and letter in "aAbBh"):
        text = text.upper()
    return text.rjust(width, "0" if padding == "0" else " ")


def strftime(format_: Any, /, *moment: Any) -> str:
    """Format a time tuple, by default the local time."""
    if not isinstance(format_, str) or len(moment) > 1 or _PORTABLE_FORMAT_PATTERN.fullmatch(format_):
        return _strftime(format_, *moment)
    return _DIRECTIVE_PATTERN.sub(
        partial(_expand_directive, moment[0] if moment else time.localtime()), format_
    )


def install() -> None:
    """Replace `time.strftime`."""
    time.strftime = TimeFunction(strftime)
