"""Carries a guest's direct calls (`host/direct_calls.py`) between its worker and the node.

Invariants:

1. The worker refuses the calls that the node would refuse, so the guest can repeat them over its connection.
   The node applies its own limits all the same.
2. The two ways use different sockets. To keep the order of calls, the connection gets its socket only after
   `CHANNEL_USED`, and from then on the worker refuses all direct calls.
3. The node takes a reply only when the worker's socket has room. Until then it is charged as unread. A large
   reply counts as unread until the guest has taken it, or a guest could pile them up in its worker.
"""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Final, Protocol

from wetware.wasm.common.event_loop import running_loop
from wetware.wasm.isolation import messages
from wetware.wasm.isolation.messages import U64, MessageError
from wetware.wasm.runtime.caller import ObjectCalls

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Collection

    from wetware.wasm.isolation.streams import Link
    from wetware.wasm.streams.waker import Waker

__all__ = ["CallServer", "NodeCalls", "RelayedCalls"]

MAX_OPEN_CALLS: Final = 64
"""The same as in `host/direct_calls.py`."""
MAX_NAMES: Final = 256
"""A process with more capabilities makes no direct calls, because each task would have to list them."""
_LARGE_REPLY_LENGTH: Final = 16 << 10
"""The worker confirms longer replies with `CALL_CANCEL`. The shorter ones together have at most 1 MiB."""
_RETRY_SECONDS: Final = 0.01
_CALL_HEADER: Final = struct.Struct("<QII")
"""The call's number, and the sizes of the capability's name and of the method's. The arguments come last."""


class NodeCalls(ObjectCalls, Protocol):
    """The node's side of a process's direct calls."""

    def count_as_unread(self, waker: Waker, size: int) -> None:
        """Add to the size of the unread replies, for one that is taken but not read; or subtract."""


class RelayedCalls:
    """The `ObjectCalls` of a worker's guest, which may call the capabilities in `names`."""

    def __init__(self, link: Link, names: Collection[str]) -> None:
        self._link, self._names = link, names
        self._open: set[int] = set()
        self._replies: dict[int, str] = {}
        self.replies_read = 0

    def send(self, _waker: Waker, number: int, name: str, method: str, arguments: bytes) -> bool:
        if self._link.is_channel_used or name not in self._names:
            return False
        if number in self._open or len(self._open) >= MAX_OPEN_CALLS:
            return False
        target, called = name.encode(), method.encode(errors="replace")
        content = _CALL_HEADER.pack(number, len(target), len(called)) + target + called + arguments
        if len(content) > messages.MAX_MESSAGE_BYTES:
            return False
        self._open.add(number)
        self._link.send_in_full(messages.CALL_REQUEST, content)
        return True

    def on_reply(self, content: bytes) -> None:
        """Handle `CALL_REPLY`."""
        if (number := U64.unpack_from(content)[0]) in self._open:  # or else it was cancelled
            self._replies[number] = str(memoryview(content)[U64.size :], errors="surrogatepass")

    def take_reply(self, waker: Waker, number: int) -> str | None:
        reply = self._replies.pop(number, None)
        if reply is None:
            self._link.response_waiter = waker
        else:
            self._open.remove(number)
            self.replies_read += 1
            if len(reply) > _LARGE_REPLY_LENGTH:
                self._link.send_in_full(messages.CALL_CANCEL, U64.pack(number))
        return reply

    def oldest_answered_call(self, waker: Waker) -> int | None:
        if not self._replies:
            self._link.response_waiter = waker
        return next(iter(self._replies), None)

    def cancel(self, _waker: Waker, number: int) -> None:
        if number in self._open:
            self._open.remove(number)
            self._replies.pop(number, None)
            self._link.send_in_full(messages.CALL_CANCEL, U64.pack(number))


class CallServer:
    """Passes a worker's calls to the node's `calls`. `waker` is woken when it can make progress."""

    def __init__(self, calls: NodeCalls, names: Collection[str]) -> None:
        self._calls = calls
        self.names = tuple(names) if len(names) <= MAX_NAMES else ()
        self._retry: asyncio.TimerHandle | None = None
        self._unconfirmed: dict[int, int] = {}  # the sizes of large replies, by call number

    def handle_request(self, waker: Waker, content: bytes) -> bool:
        """Start a call. Return False if it must be offered again. Raises `MessageError`."""
        if len(content) < _CALL_HEADER.size:
            raise MessageError("a call is truncated")
        number, name_size, method_size = _CALL_HEADER.unpack_from(content)
        name_end = _CALL_HEADER.size + name_size
        name, method_end = content[_CALL_HEADER.size : name_end].decode(), name_end + method_size
        if name not in self.names or method_end > len(content):
            raise MessageError("a call is truncated, or its capability was not granted")
        if self._calls.send(waker, number, name, content[name_end:method_end].decode(), content[method_end:]):
            return True
        # A cancelled call keeps its slot for a while, which the worker cannot know.
        self.close()
        self._retry = running_loop().call_later(_RETRY_SECONDS, waker.wake)
        return False

    def cancel(self, waker: Waker, number: int) -> None:
        """Handle `CALL_CANCEL`."""
        if size := self._unconfirmed.pop(number, 0):
            self._calls.count_as_unread(waker, -size)
        self._calls.cancel(waker, number)

    def next_reply(self, waker: Waker) -> bytes | None:
        """Return the payload of the next `CALL_REPLY`, if a call has ended."""
        if (number := self._calls.oldest_answered_call(waker)) is None:
            return None
        reply = self._calls.take_reply(waker, number) or ""
        if len(reply) > _LARGE_REPLY_LENGTH:
            self._unconfirmed[number] = self._unconfirmed.get(number, 0) + len(reply)
            self._calls.count_as_unread(waker, len(reply))
        return U64.pack(number) + reply.encode(errors="surrogatepass")

    def close(self) -> None:
        """Stop offering a call again."""
        if self._retry is not None:
            self._retry.cancel()
