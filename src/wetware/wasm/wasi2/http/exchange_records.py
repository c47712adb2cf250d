"""The records of one outgoing request, between a guest's thread and `services/http/component_requests.py`.

Each direction has a `HEAD`, any number of `DATA` and an `END`. The node can send an `ERROR` in place of any
of them. A direction that stops before its `END` has failed.
"""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterable

HEAD: Final = 0
"""`REQUEST_HEAD` and the words method and URL, or `RESPONSE_HEAD`; then two words for each header."""
DATA: Final = 1
END: Final = 2
"""The last bytes of a body."""
ERROR: Final = 3
"""The name of a case of wasi:http's `error-code` that needs no value."""

RECORD_HEADER: Final = struct.Struct("<BI")
"""The kind of a record, and the size of its payload."""
MAX_RECORD_BYTES: Final = 128 << 10
REQUEST_HEAD: Final = struct.Struct("<QQQ")
"""The timeouts for the connection, the first byte and each further byte, in nanoseconds."""
NO_TIMEOUT: Final = (1 << 64) - 1
RESPONSE_HEAD: Final = struct.Struct("<H")
"""The status."""
_WORD_SIZE: Final = struct.Struct("<I")


def encode_record(kind: int, payload: bytes) -> bytes:
    """Return a record."""
    return RECORD_HEADER.pack(kind, len(payload)) + payload


def encode_words(words: Iterable[bytes]) -> bytes:
    """Join byte strings, each after its size."""
    return b"".join([_WORD_SIZE.pack(len(word)) + word for word in words])


def decode_words(payload: bytes, at: int = 0) -> list[bytes]:
    """Undo `encode_words`, from an offset on. Raises `struct.error`."""
    words = []
    while at < len(payload):
        start = at + _WORD_SIZE.size
        at = start + _WORD_SIZE.unpack_from(payload, at)[0]
        words.append(payload[start:at])
    return words
