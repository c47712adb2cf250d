"""Makes the tracebacks of a durable function name the user's file, and removes wetware's own frames.

The node edits the text, because a suspended function keeps the interpreter of the release that started it.
"""

from __future__ import annotations

import re
from typing import Final

__all__ = ["with_user_frames"]

_FRAME: Final = re.compile(
    rb'^(?P<margin>[ |]{2,40})File "(?P<file>[^"\n]{1,300})", line (?P<line>\d{1,9})'
    rb"(?P<rest>[^\n]*+\n(?:(?P=margin)  [^\n]*+\n)*+)",
    re.MULTILINE,
)
_OWN_FILE: Final = re.compile(rb"(^|/)wetware/|^<snippet \d+>$")
_SOURCE_FILE: Final = b"<snippet 1>"


def with_user_frames(stderr: bytes, file: str, offset: int) -> bytes:
    """Rewrite the tracebacks in `stderr`. `offset` lines of `file` precede the function's source."""

    def rewritten(frame: re.Match[bytes]) -> bytes:
        if frame["file"] == _SOURCE_FILE:
            place = f'File "{file}", line {int(frame["line"]) + offset}'
            return frame["margin"] + place.encode(errors="replace") + frame["rest"]
        return b"" if _OWN_FILE.search(frame["file"]) else frame[0]

    return _FRAME.sub(rewritten, stderr)
