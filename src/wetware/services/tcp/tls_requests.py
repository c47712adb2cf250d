"""Recognizes a guest's requests for TLS (`base/tls_protocol.py`). Each announcement is valid once."""

from __future__ import annotations

import re
import threading
from typing import Final

from wetware.base.tls_protocol import ANNOUNCEMENT_SUFFIX, WORD_LENGTH

__all__ = ["TlsRequests"]

MAX_ANNOUNCEMENTS: Final = 512
_ANNOUNCEMENT_BYTES: Final = 256
_WORD: Final = f"([0-9a-f]{{{WORD_LENGTH}}})"
_ANNOUNCEMENT: Final = re.compile(rf"{_WORD}\.{_WORD}{re.escape(ANNOUNCEMENT_SUFFIX)}")


class TlsRequests:
    """The requests that the processes of one sandbox have announced, but not yet sent."""

    __slots__ = ("_confirmations", "_lock")

    def __init__(self) -> None:
        self._confirmations: dict[bytes, bytes] = {}
        self._lock = threading.Lock()

    @property
    def held_bytes(self) -> int:
        """The memory of the announcements."""
        return len(self._confirmations) * _ANNOUNCEMENT_BYTES

    def announce(self, name: str) -> bool:
        """Record a looked-up name if it is an announcement, and return whether it is. Thread-safe."""
        found = _ANNOUNCEMENT.fullmatch(name)
        if found is None:
            return False
        with self._lock:
            if len(self._confirmations) >= MAX_ANNOUNCEMENTS:  # abandoned handshakes must not block new ones
                del self._confirmations[next(iter(self._confirmations))]
            self._confirmations[found[1].encode()] = found[2].encode()
        return True

    def confirm(self, word: bytes) -> bytes:
        """Return the reply to the request with this word, or b"" if it was not announced."""
        with self._lock:
            return self._confirmations.pop(word, b"")
