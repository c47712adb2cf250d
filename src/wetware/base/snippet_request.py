"""A fast encoding for the common first request to a snippet interpreter, which has only source code.

The request is plain data like any other, but a fresh interpreter takes as long to parse it as to compile
several lines of source. The constant part of the request therefore comes last, so that the decoder can
compare that part instead of parsing it.
"""

from __future__ import annotations

from json.decoder import scanstring  # type: ignore[attr-defined]  # the stubs leave it out
from typing import Any, Final

from wetware.base import plain_data

__all__ = ["MAX_FILE_BYTES", "MAX_VALUE", "NAME", "decode", "encode", "usual"]

NAME: Final = "<snippet>"
"""The name of a snippet in its tracebacks."""
MAX_VALUE: Final = 4 << 20
"""The maximum size of a snippet's value, encoded as plain data."""
MAX_FILE_BYTES: Final = 16 << 20
"""The maximum total size of a run's files."""

_BEGIN: Final = '{"token":"'
_BETWEEN: Final = '","source":"'
_DIGITS: Final = 32
"""The length of the token that marks the reply."""


def usual() -> dict[str, Any]:
    """Return the default fields of a request, which are all fields except the token and the source."""
    return {
        "name": NAME,
        "values": {},
        "files": {},
        "max_files": MAX_FILE_BYTES,
        "max_value": MAX_VALUE,
        "large_numbers": True,
        "granted": [],
        "capabilities": [],
    }


_USUAL: Final = usual()
_END: Final = "," + plain_data.encode(_USUAL)[1:].decode()
_TOKEN_AT: Final = len(_BEGIN)
_TOKEN_END: Final = _TOKEN_AT + _DIGITS
_SOURCE_AT: Final = _TOKEN_END + len(_BETWEEN)


def encode(token: str, source: str) -> bytes:
    """Encode a request. Raises `LocalError` if the source text cannot be sent."""
    return b"".join(
        (_BEGIN.encode(), token.encode(), b'","source":', plain_data.encode(source), _END.encode())
    )


def decode(content: str) -> dict[str, Any] | None:
    """Decode a request in this encoding. Return None for any other request."""
    if not content.endswith(_END) or not content.startswith(_BETWEEN, _TOKEN_END):
        return None
    source, end = scanstring(content, _SOURCE_AT)
    if end != len(content) - len(_END):
        return None
    return {"token": content[_TOKEN_AT:_TOKEN_END], "source": source, **_USUAL}
