"""A filter that makes guest output safe for a terminal.

Escape sequences can move the cursor, rename the window, write to the clipboard, or inject input as if the
user had typed it. A guest was granted none of this, so the filter removes them.

Invariants:

1. The output contains no control characters except newline, carriage return, tab and backspace. In particular
   it has no ESC and no C1 controls (as code points U+0080 to U+009F or as raw bytes), however the input is
   split into chunks.
2. A well-formed escape sequence is removed entirely. The printable text of a malformed one is kept.
3. Memory is bounded: an unterminated sequence is abandoned after `MAX_SEQUENCE_LENGTH` characters, or at the
   end of its line.

Sources: ECMA-48 (5th edition), sections 5.3 to 5.6; for error recovery, Paul Williams' parser for the DEC VT
family.
"""

from __future__ import annotations

import codecs
import re

__all__ = ["MAX_SEQUENCE_LENGTH", "EscapeFilter"]

MAX_SEQUENCE_LENGTH = 4096  # characters; the longest sequences in use are clipboard and hyperlink strings

_CONTROL_CHARACTER_PATTERN = re.compile(r"[\x00-\x07\x0b\x0c\x0e-\x1f\x7f-\x9f]")
_ESCAPE_SEQUENCE_PATTERN = re.compile(
    r"""
      (?:\x1b\[|\x9b) [0-?]* [\ -/]* [@-~]                          # CSI … final
    | (?:\x1b[\]PX^_]|[\x90\x98\x9d-\x9f])                          # a string and its end (OSC, DCS …)
      [^\x07\x18\x1a\x1b\x9c\n]* (?:\x07|\x1b\\|\x9c|\x18|\x1a|(?=\x1b|\n))
    | \x1b [\ -/]* [0-OQ-WYZ\\`-~]                                  # any other escape, with a final
    """,
    re.VERBOSE,
)
_INCOMPLETE_SEQUENCE_PATTERN = re.compile(
    r"""
      (?:\x1b\[|\x9b) [0-?]* [\ -/]*
    | (?:\x1b[\]PX^_]|[\x90\x98\x9d-\x9f]) [^\x07\x18\x1a\x1b\x9c\n]* \x1b?
    | \x1b [\ -/]*
    """,
    re.VERBOSE,
)


class EscapeFilter:
    """Incrementally filters one byte stream on its way to a terminal.

    The module's invariants hold for any input and chunking; see tests/cli/test_cli_terminal.py.
    """

    def __init__(self, encoding: str = "utf-8") -> None:
        """Create a filter for a terminal that uses `encoding`.

        Unless that is UTF-8, non-ASCII characters become `?`, because their bytes could be control codes.
        """
        self._decoder = codecs.getincrementaldecoder("utf-8")("replace")
        self._encoding = "utf-8" if codecs.lookup(encoding).name == "utf-8" else "ascii"
        self._held = ""  # an incomplete escape sequence

    def feed(self, data: bytes) -> bytes:
        """Filter the next chunk, and return the text that is safe to write so far."""
        return self._filter(self._decoder.decode(data), final=False)

    def close(self) -> bytes:
        """Return any buffered text at the end of the stream."""
        return self._filter(self._decoder.decode(b"", final=True), final=True)

    def _filter(self, text: str, *, final: bool) -> bytes:
        text = self._held + text
        self._held = ""
        if _CONTROL_CHARACTER_PATTERN.search(text):
            text = self._strip(text, final=final)
        return text.encode(self._encoding, "replace")

    def _strip(self, text: str, *, final: bool) -> str:
        kept: list[str] = []
        at = 0
        while found := _CONTROL_CHARACTER_PATTERN.search(text, at):
            start = found.start()
            kept.append(text[at:start])
            if whole := _ESCAPE_SEQUENCE_PATTERN.match(text, start):
                at = whole.end()
                continue
            unfinished = _INCOMPLETE_SEQUENCE_PATTERN.match(text, start)
            if (
                unfinished
                and unfinished.end() == len(text)
                and not final
                and len(text) - start <= MAX_SEQUENCE_LENGTH
            ):
                self._held = text[start:]
                return "".join(kept)
            at = start + 1  # a lone control or a malformed sequence: remove only this character
        kept.append(text[at:])
        return "".join(kept)
