"""The one open call of a process that has no connection to its node: a component, or a subprocess.

A component calls its own imports (`component/import_calls.py`), and a subprocess the installer
(`wasi2/object_calls.py`). The node carries both out in `host/import_calls.py`, which bounds and charges them.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.streams.waker import Waker

    StartCall = Callable[[bytes, Callable[[str], None]], None]
    """Starts a request on the node's event loop, and passes its reply to the function."""

__all__ = ["MAX_REQUEST_BYTES", "ImportCall"]

MAX_REQUEST_BYTES: Final = 256 << 10


class ImportCall:
    """Passes one call at a time to the node, and keeps its reply. Only `on_reply` may be in another thread.

    Args:
        forward: Sends a request: the capability's name, NUL, the method, NUL, and the arguments as JSON.
        max_bytes: The size of the largest request that it can send.

    Attributes:
        replies_read: The number of replies that the guest has taken.
    """

    def __init__(self, forward: Callable[[Waker, bytes], None], max_bytes: int = MAX_REQUEST_BYTES) -> None:
        self._forward = forward
        self._max_bytes = max_bytes
        self._number: int | None = None  # None also after a cancellation
        self._reply: str | None = None
        self._waiting: Waker | None = None  # set until the node has answered
        self.replies_read = 0

    def send(self, waker: Waker, number: int, name: str, method: str, arguments: bytes) -> bool:
        """Start a call under a number that the guest has chosen. Return False if it is not accepted."""
        request = f"{name}\0{method}\0".encode(errors="replace") + arguments
        if self._waiting is not None or self._number is not None or len(request) > self._max_bytes:
            return False
        self._number, self._reply, self._waiting = number, None, waker
        self._forward(waker, request)
        return True

    def on_reply(self, reply: str) -> None:
        """Take the node's reply, in the form that `guest.wit` has for `call-object`, and wake the process."""
        waiting, self._waiting = self._waiting, None
        self._reply = reply
        if waiting is not None:
            waiting.wake()

    def take_reply(self, number: int) -> str | None:
        """Remove and return a call's reply, if that has arrived."""
        if number != self._number or (reply := self._reply) is None:
            return None
        self._number = self._reply = None
        self.replies_read += 1
        return reply

    def answered_call(self) -> int | None:
        """Return the call's number if its reply has arrived."""
        return None if self._reply is None else self._number

    def cancel(self, number: int) -> None:
        """Discard a call's reply. The next call is accepted once that has arrived."""
        if number == self._number:
            self._number = self._reply = None
