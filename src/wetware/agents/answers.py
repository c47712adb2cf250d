"""What a language model is told about a result.

Invariants:

1. A result is untrusted. No value makes these functions raise, and all their text can be encoded as UTF-8.
2. Text is bounded, and says where it was cut.
"""

from __future__ import annotations

import math
import mimetypes
from dataclasses import dataclass
from itertools import islice
from pathlib import PurePosixPath
from typing import TYPE_CHECKING, Final, cast

from wetware.base.guest_protocol.snippet_request import MAX_VALUE_BYTES
from wetware.base.units import format_size
from wetware.process.reasons import Exited, Limit
from wetware.sandbox.result import replaced
from wetware.sandbox.result_values import LazyField, plain_field, unread_field, unread_files

if TYPE_CHECKING:
    from collections.abc import Sequence, Sized

    from wetware.sandbox.result import Result

__all__ = [
    "MAX_PROMPT_CHARACTERS",
    "Attachment",
    "as_shown",
    "attachments_of",
    "describe_attachments",
    "describe_failure",
    "encodable",
    "fit_texts",
    "format_result",
    "format_value",
    "join_texts",
    "printable",
    "truncate_middle",
]

MAX_PROMPT_CHARACTERS: Final = 50_000
_MAX_INTEGER_BITS: Final = 14_000
"""Python refuses to print integers of more than 4,300 digits."""
_MAX_NAMED_ATTACHMENTS: Final = 50
MAX_ATTACHMENTS: Final = 10_000
"""For files and for displayed values. A reply can list a million, which would occupy the host for seconds."""
_MAX_DEPTH: Final = 100
_UNREPORTED_DIRECTORIES: Final = frozenset(
    {"__pycache__", ".pytest_cache", ".mypy_cache", ".hypothesis", ".cache", ".git"}
)
_UNKNOWN_TYPE: Final = "application/octet-stream"
_DISPLAY_SUFFIXES: Final = {
    "image/png": ".png",
    "image/jpeg": ".jpg",
    "image/gif": ".gif",
    "image/webp": ".webp",
    "image/svg+xml": ".svg",
    "application/pdf": ".pdf",
    "text/html": ".html",
    "text/markdown": ".md",
    "text/latex": ".tex",
    "application/json": ".json",
}
"""The formats of a displayed value, in order of preference."""


@dataclass(frozen=True, slots=True)
class Attachment:
    """A file that a step wrote, or a value that it displayed. The name is unique within the step."""

    name: str
    media_type: str
    content: bytes
    is_displayed: bool = False

    @property
    def size(self) -> int:
        """The length of `content`. A file's content is built only when it is read."""
        return len(cast("Sized", unread_field(self, "content")))


setattr(Attachment, "content", LazyField(vars(Attachment)["content"]))  # noqa: B010 - it keeps its type


class _LargeInteger(int):
    """An integer that prints its magnitude, where `int` would raise `ValueError`."""

    __slots__ = ()

    def __repr__(self) -> str:
        fraction, exponent = math.modf(math.log10(abs(self)))
        return f"<integer too long to print: about {'-' * (self < 0)}{10**fraction:.6f}e+{exponent:.0f}>"


def encodable(text: str) -> str:
    """Escape lone surrogates, on which any writer of UTF-8 fails."""
    return text.encode(errors="backslashreplace").decode()


def printable(value: object, depth: int = _MAX_DEPTH) -> object:
    """Return a copy of plain data that can be printed. Other objects are returned as they are."""
    if type(value) is str:
        return encodable(value)
    if type(value) is int and value.bit_length() > _MAX_INTEGER_BITS:
        return _LargeInteger(value)
    if not depth and isinstance(value, list | tuple | dict):
        return "[... nested too deeply ...]"
    if type(value) is list:
        return [printable(item, depth - 1) for item in value]
    if type(value) is tuple:
        return tuple(printable(item, depth - 1) for item in value)
    if type(value) is dict:
        return {printable(key, depth - 1): printable(item, depth - 1) for key, item in value.items()}
    return value


def as_shown(result: Result) -> Result:
    """Return a result for a reader of its text, to whom a value that is too large to return is not a failure.

    The code has run to its end, and a model that is told otherwise would repeat its effects.
    """
    if not isinstance(result.reason, Limit) or result.reason.which != "value":
        return result
    note = f"ww: a value above {format_size(MAX_VALUE_BYTES)} is not shown in full: write it to a file\n"
    reason = Exited(int(result.error is not None))
    return replaced(result, reason=reason, stderr_bytes=result.stderr_bytes + note.encode())


def format_value(result: Result) -> str:
    """Return the value of a result as text, which is empty if there is none."""
    value = plain_field(result)
    if value is None or result.value_repr:
        return encodable(result.value_repr)
    try:
        return repr(value)
    except ValueError, RecursionError:
        try:
            return repr(printable(value))
        except ValueError:  # the program has lowered `sys.set_int_max_str_digits`
            return "<value with an integer too long to print>"


def truncate_middle(text: str, max_length: int = MAX_PROMPT_CHARACTERS) -> str:
    """Cut the middle out of a text that is too long for a prompt, and say how much is missing."""
    if len(text) <= max_length:
        return text
    half = max_length // 2
    return f"{text[:half]}\n[... {len(text) - 2 * half} characters omitted ...]\n{text[len(text) - half :]}"


def fit_texts(*texts: str, max_length: int = MAX_PROMPT_CHARACTERS) -> list[str]:
    """Cut the longest texts, so that together they have about `max_length` characters."""
    fitted = [encodable(text) for text in texts]
    for done, index in enumerate(sorted(range(len(fitted)), key=lambda index: len(fitted[index]))):
        share = max_length // (len(fitted) - done)
        max_length -= min(share, len(fitted[index]))
        fitted[index] = truncate_middle(fitted[index], share)
    return fitted


def join_texts(*texts: str, max_length: int = MAX_PROMPT_CHARACTERS) -> str:
    """Join the texts that are not empty, cut to about `max_length` characters."""
    return "\n".join(fit_texts(*filter(None, texts), max_length=max_length))


def attachments_of(result: Result) -> list[Attachment]:
    """Return what a step displayed and wrote, except the caches of Python's tools, and git's own files."""
    files: dict[str, Attachment] = {}
    written = unread_files(result)
    for given, content in islice(written.items(), MAX_ATTACHMENTS):
        path = PurePosixPath(name := encodable(given))
        if _UNREPORTED_DIRECTORIES.isdisjoint(path.parts[:-1]):
            while name in files:  # escaping can make two names equal
                name += f"~{len(files)}"
            # Not `guess_type(name)`, which parses a URL and can raise.
            media_type, _ = mimetypes.guess_type(f"file{path.suffix if path.suffix[1:].isalnum() else ''}")
            files[name] = Attachment(name, media_type or _UNKNOWN_TYPE, cast("bytes", content))
    displayed = []
    for number, forms in enumerate(filter(None, result.display[:MAX_ATTACHMENTS]), 1):
        media_type = next((each for each in _DISPLAY_SUFFIXES if each in forms), _UNKNOWN_TYPE)
        form = forms.get(media_type, next(iter(forms.values())))
        name = f"display-{number}{_DISPLAY_SUFFIXES.get(media_type, '')}"
        while name in files:
            name = f"_{name}"
        content = form if isinstance(form, bytes) else encodable(form).encode()
        displayed.append(Attachment(name, media_type, content, is_displayed=True))
    if omitted := sum(max(0, len(each) - MAX_ATTACHMENTS) for each in (written, result.display)):
        text = f"A step returns at most {MAX_ATTACHMENTS} files and as many pictures: put more in an archive."
        # No file's name begins with a slash.
        notice = Attachment(f"/{omitted} more were omitted", "text/plain", text.encode())
        displayed.insert(0, notice)
    return [*displayed, *files.values()]


def describe_attachments(attachments: Sequence[Attachment]) -> str:
    """Name the first attachments, each on a line of its own. A cloned repository would fill the answer."""
    lines = [
        f"{'Displayed' if each.is_displayed else 'Wrote'} {each.name} ({format_size(each.size)})"
        for each in attachments[:_MAX_NAMED_ATTACHMENTS]
    ]
    if more := len(attachments) - len(lines):
        lines.append(f"… and {more:,} more")
    return "\n".join(lines)


def describe_failure(result: Result) -> str:
    """Return the result's standard error, plus the exit reason if no traceback explains the failure."""
    explained = result.ok or (result.exit_code == 1 and result.stderr)
    return encodable(f"{result.stderr.rstrip()}\n{'' if explained else result.reason}".strip())


def format_result(result: Result, max_length: int = MAX_PROMPT_CHARACTERS) -> str:
    """Describe a result for a model in about `max_length` characters: output, files, errors and value."""
    result = as_shown(result)
    return join_texts(
        result.stdout.rstrip(),
        describe_attachments(attachments_of(result)),
        describe_failure(result),
        format_value(result).rstrip(),
        max_length=max_length,
    )
