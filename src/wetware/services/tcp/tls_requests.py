"""Recognizes a guest's TLS requests (`guest_protocol/tls_protocol.py`). Each announcement is valid once."""

from __future__ import annotations

import asyncio
import re
import threading
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.tls_protocol import ANNOUNCEMENT_SUFFIX, REQUEST, REQUEST_METHOD, WORD_LENGTH

if TYPE_CHECKING:
    from wetware.services.tcp.channel_stream import ChannelStream

__all__ = ["TlsRequests"]

MAX_ANNOUNCEMENTS: Final = 512
_ANNOUNCEMENT_BYTES: Final = 256
_WORD: Final = f"([0-9a-f]{{{WORD_LENGTH}}})"
_ANNOUNCEMENT: Final = re.compile(rf"{_WORD}\.{_WORD}{re.escape(ANNOUNCEMENT_SUFFIX)}")
_REQUEST: Final = re.compile(re.escape(REQUEST) % _WORD.encode())
_REQUEST_BYTES: Final = len(REQUEST % bytes(WORD_LENGTH))
_CERTAIN_BYTES: Final = len(REQUEST_METHOD) + 9
"""The length from which the start of a request has too much of its random word to be other data."""
HOLD_SECONDS: Final = 0.2
"""How long a shorter start of a request waits for the rest, before it counts as data."""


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

    async def read(self, stream: ChannelStream, limit: int) -> tuple[bytes, bytes]:
        """Return the guest's next plain text, and the confirmation of a request that follows it, or b"".

        Both are empty at EOF.
        """
        content = await stream.read(limit)
        while self._confirmations:
            for found in _REQUEST.finditer(content):
                if confirmation := self.confirm(found[1]):
                    stream.unread(content[found.end() :])
                    return content[: found.start()], confirmation
            start = content.rfind(REQUEST[:1], -_REQUEST_BYTES)
            if start < 0 or not self._starts_request(content[start:]):
                break
            if start:  # only the doubtful end has to wait
                stream.unread(content[start:])
                return content[:start], b""
            try:
                async with asyncio.timeout(HOLD_SECONDS if len(content) < _CERTAIN_BYTES else None):
                    more = await stream.read(limit)
            except TimeoutError:
                break
            if not more:
                break
            content += more
        return content, b""

    def _starts_request(self, content: bytes) -> bool:
        with self._lock:
            return any((REQUEST % word).startswith(content) for word in self._confirmations)
