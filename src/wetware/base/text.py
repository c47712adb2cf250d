"""Decodes text files in the encodings that editors commonly use. No other module decodes file content.

Invariants:

1. `json.detect_encoding` tells UTF-8, UTF-16 and UTF-32 apart, with or without a byte-order mark. The mark
   is stripped.
2. Any other encoding is refused, usually with the line and the byte. Guessing would silently corrupt names.
3. All line endings are normalized to line feeds.
4. In Python source, a comment in the first two lines may declare the encoding (PEP 263).
5. If a word processor's curly quotes or special spaces make TOML invalid, the error points them out.

This module does no I/O. The tests are in `tests/cli/test_saved_text.py`.
"""

from __future__ import annotations

import io
import re
from typing import Any, Final

from wetware.errors import LocalError

__all__ = [
    "NotTextError",
    "decode_text",
    "normalize_pem",
    "numbered_lines",
    "parse_toml",
    "to_utf8",
]

_WASM_MAGIC: Final = b"\0asm"
"""The start of a binary module, which would pass for UTF-16."""
_TYPOGRAPHIC_CHARACTERS: Final = re.compile("[\u201c-\u201f\u2018-\u201b\xa0\u2000-\u200b\u202f\u3000]")
"""Curly quotes, and spaces that parsers do not treat as whitespace."""


class NotTextError(LocalError):
    """The content is not text in a declared or default encoding."""


def decode_text(content: bytes, called: str, *, python: bool = False) -> str:
    """Decode a file's content.

    Args:
        content: its bytes.
        called: the file's name as the user knows it, for error messages.
        python: whether it is Python source, in which a comment may name the encoding.

    Raises:
        NotTextError: the content is not text, or uses an undeclared encoding.
    """
    if content.startswith(_WASM_MAGIC):
        raise NotTextError(f"{called} is a WebAssembly program: give a text file here")
    from json import detect_encoding  # imported lazily: running a WebAssembly program does not need it

    encoding = detect_encoding(content)
    try:
        if python and encoding == "utf-8":
            from importlib.util import decode_source

            return decode_source(content)
        return io.TextIOWrapper(io.BytesIO(content), encoding).read()
    except UnicodeDecodeError as error:
        line = error.object.count(b"\n", 0, error.start) + 1
        raise NotTextError(
            f"{called} is not valid {error.encoding.upper()}: line {line} has the byte "
            f"0x{error.object[error.start]:02x}; save it as UTF-8"
        ) from None
    except (SyntaxError, LookupError, UnicodeError) as error:  # these concern the declaration
        raise NotTextError(f"{called} cannot be decoded: {error}; save it as UTF-8") from None


def to_utf8(content: bytes) -> bytes:
    """Convert Unicode text to UTF-8 without a byte-order mark. Other content is returned unchanged."""
    if content.startswith(_WASM_MAGIC):
        return content
    from json import detect_encoding  # imported lazily, as above

    if (encoding := detect_encoding(content)) == "utf-8":
        return content
    try:
        return content.decode(encoding, "surrogateescape").encode(errors="surrogateescape")
    except UnicodeError:
        return content


def normalize_pem(content: bytes, called: str) -> bytes:
    """Normalize PEM keys and certificates so that OpenSSL can read them. Comments may use any encoding.

    Raises:
        NotTextError: the content is not PEM, or is protected by a password.
    """
    text = to_utf8(content).replace(b"\r\n", b"\n").replace(b"\r", b"\n")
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
