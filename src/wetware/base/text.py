"""Decodes text files in the encodings that editors commonly use. No other module decodes file content.

Invariants:

1. A byte-order mark selects UTF-8, UTF-16 or UTF-32, and is stripped. Without one, the text is UTF-8, unless
   its first two characters look like UTF-16, as some editors write it.
2. Any other encoding is refused, with the line and the offending byte. Guessing would silently corrupt names.
3. All line endings are normalized to line feeds.
4. In files where Python allows it, a comment in the first two lines may declare the encoding (PEP 263).
5. If a word processor's curly quotes or special spaces make TOML invalid, the error points them out.

This module does no I/O. The tests are in `tests/cli/test_saved_text.py`.
"""

from __future__ import annotations

import codecs
import re
from typing import Any, Final

from wetware.errors import LocalError

__all__ = [
    "BomDecoder",
    "NotTextError",
    "decode_text",
    "normalize_pem",
    "numbered_lines",
    "parse_toml",
    "strip_bom",
]

# UTF-32's little-endian mark begins with UTF-16's
_BYTE_ORDER_MARKS: Final = (
    (codecs.BOM_UTF8, "utf-8"),
    (codecs.BOM_UTF32_LE, "utf-32-le"),
    (codecs.BOM_UTF32_BE, "utf-32-be"),
    (codecs.BOM_UTF16_LE, "utf-16-le"),
    (codecs.BOM_UTF16_BE, "utf-16-be"),
)
_UTF16_ZERO_PATTERN: Final = (False, True, False, True)
"""The positions of the zero bytes when two ASCII characters are encoded in UTF-16.

UTF-8 text has no zero bytes.
"""
_TYPOGRAPHIC_CHARACTERS: Final = re.compile("[\u201c-\u201f\u2018-\u201b\xa0\u2000-\u200b\u202f\u3000]")
"""Curly quotes, and spaces that parsers do not treat as whitespace."""
_ENCODING_DECLARATION: Final = re.compile(
    rb"\A(?:[ \t\f]*#[^\r\n]*\r?\n)?[ \t\f]*#.*?coding[:=][ \t]*([-\w.]+)"
)


class NotTextError(LocalError):
    """The content is not text in a declared or default encoding."""


def decode_text(content: bytes, called: str, *, python: bool = False) -> str:
    """Decode a file's content.

    Args:
        content: its bytes.
        called: the file's name as the user knows it, for error messages.
        python: whether a comment may name the encoding, as in Python and in requirements files.

    Raises:
        NotTextError: the content is not text, or uses an undeclared encoding.
    """
    encoding, content = _detect_encoding(content)
    named = _ENCODING_DECLARATION.match(content) if python and encoding == "utf-8" else None
    if named is not None:
        encoding = named[1].decode("ascii")
    try:
        text = content.decode(encoding)
    except LookupError:
        raise NotTextError(f"{called} declares an unknown encoding: {encoding}") from None
    except UnicodeDecodeError as error:
        line = content.count(b"\n", 0, error.start) + 1
        raise NotTextError(
            f"{called} is not valid {encoding.upper()}: line {line} has the byte "
            f"0x{content[error.start]:02x}; save it as UTF-8"
        ) from None
    return text.replace("\r\n", "\n").replace("\r", "\n")


def strip_bom(content: bytes) -> bytes:
    """Convert content with a byte-order mark to plain UTF-8. Other content is returned unchanged."""
    encoding, rest = _detect_encoding(content)
    if encoding == "utf-8":
        return rest
    try:
        return rest.decode(encoding).encode()
    except UnicodeError:
        return content


def normalize_pem(content: bytes, called: str) -> bytes:
    """Normalize PEM keys and certificates so that OpenSSL can read them. Comments may use any encoding.

    Raises:
        NotTextError: the content is not PEM, or is protected by a password.
    """
    text = strip_bom(content).replace(b"\r\n", b"\n").replace(b"\r", b"\n")
    if b"-----BEGIN " not in text:
        raise NotTextError(
            f"{called} is not in PEM format (text with a -----BEGIN …----- line): convert it with `openssl "
            "x509` or `openssl pkey`"
        )
    if b"ENCRYPTED" in text:
        raise NotTextError(
            f"{called} is protected by a password, which is not supported: remove the password "
            "with `openssl pkey -in FILE -out NEW`"
        )
    return text


def parse_toml(text: str) -> dict[str, Any]:
    """Parse TOML. Raises `NotTextError` with the line number if it is invalid."""
    import tomllib  # imported lazily: it takes 2 ms, and most commands do not need it

    try:
        return tomllib.loads(text)
    except (tomllib.TOMLDecodeError, RecursionError) as error:
        said = str(error)
    for number, line in enumerate(text.split("\n"), 1):
        typed = _TYPOGRAPHIC_CHARACTERS.search(line.partition("#")[0])
        if typed is not None:
            instead = "a quote" if "\u2018" <= typed[0] <= "\u201f" else "a blank"
            said += f"; line {number} has {typed[0]!a} instead of {instead}"
            break
    raise NotTextError(f"invalid TOML: {said}")


def numbered_lines(text: str, comment: str = "#") -> list[tuple[int, str]]:
    """Return the stripped lines with their 1-based numbers, omitting blank lines and comments."""
    found = [(number, line.strip()) for number, line in enumerate(text.split("\n"), 1)]
    return [(number, line) for number, line in found if line and not line.startswith(comment)]


class BomDecoder:
    """Incrementally converts a stream with a byte-order mark to plain UTF-8. Other streams are unchanged."""

    __slots__ = ("_decoder", "_head")

    def __init__(self) -> None:
        self._head: bytes | None = b""
        self._decoder: codecs.IncrementalDecoder | None = None

    def feed(self, piece: bytes, *, final: bool = False) -> bytes:
        """Convert the next chunk.

        Bytes that could be the start of a byte-order mark are held back until enough data has arrived to
        tell.
        """
        if self._head is not None:
            piece = self._head + piece
            if not final and any(mark.startswith(piece) and mark != piece for mark, _ in _BYTE_ORDER_MARKS):
                self._head = piece
                return b""
            self._head = None
            mark, encoding = next(
                (each for each in _BYTE_ORDER_MARKS if piece.startswith(each[0])), (b"", "utf-8")
            )
            piece = piece[len(mark) :]
            if encoding != "utf-8":
                self._decoder = codecs.getincrementaldecoder(encoding)(errors="replace")
        return piece if self._decoder is None else self._decoder.decode(piece, final).encode()


def _detect_encoding(content: bytes) -> tuple[str, bytes]:
    """Return the encoding, and the content after the byte-order mark."""
    for mark, encoding in _BYTE_ORDER_MARKS:
        if content.startswith(mark):
            return encoding, content[len(mark) :]
    if len(content) % 2 == 0 and len(content) >= len(_UTF16_ZERO_PATTERN):
        zeros = tuple(byte == 0 for byte in content[: len(_UTF16_ZERO_PATTERN)])
        if zeros == _UTF16_ZERO_PATTERN:
            return "utf-16-le", content
        if zeros == _UTF16_ZERO_PATTERN[::-1]:
            return "utf-16-be", content
    return "utf-8", content
