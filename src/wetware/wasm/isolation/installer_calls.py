"""Forwards the calls that a worker's subprocesses make to the installer, which is their only capability.

The node passes them to a `DirectCalls` of the sandbox, which bounds them and charges them to its root.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.base.guest_protocol.installation import INSTALLER_NAME
from wetware.wasm.posix.sandbox_access import CHUNK_BYTES

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.streams.waker import Waker

__all__ = ["InstallerCalls"]


class InstallerCalls:
    """The `ObjectCalls` of one subprocess. It has one call at a time, until the node has answered that."""

    def __init__(self, forward: Callable[[bytes], None]) -> None:
        self._forward = forward
        self._number: int | None = None  # None also after a cancellation
        self._reply: str | None = None
        self._is_asking = False
        self.replies_read = 0

    def send(self, _waker: Waker, number: int, name: str, method: str, arguments: bytes) -> bool:
        is_busy = self._is_asking or self._number is not None
        if is_busy or name != INSTALLER_NAME or len(method) + len(arguments) > CHUNK_BYTES:
            return False
        self._number, self._reply, self._is_asking = number, None, True
        self._forward(method.encode(errors="replace") + b"\0" + arguments)
        return True

    def on_reply(self, reply: str) -> None:
        """Take the node's reply. The caller wakes the process."""
        self._reply, self._is_asking = reply, False

    def take_reply(self, _waker: Waker, number: int) -> str | None:
        if number != self._number or (reply := self._reply) is None:
            return None
        self._number = self._reply = None
        self.replies_read += 1
        return reply

    def oldest_answered_call(self, _waker: Waker) -> int | None:
        return None if self._reply is None else self._number

    def cancel(self, _waker: Waker, number: int) -> None:
        if number == self._number:
            self._number = self._reply = None
