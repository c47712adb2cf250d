"""The response to a `Bootstrap` request. Its results consist of a single capability."""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.capnp.rpc.core.capability import Answer, BrokenCap
from wetware.capnp.rpc.exceptions import FailedError
from wetware.capnp.wire.message import MessageReader

if TYPE_CHECKING:
    from wetware.capnp.hooks import Hook
    from wetware.capnp.rpc.core.capability import Cap

__all__ = ["BootstrapAnswer", "SettledContent"]


class SettledContent:
    """The results of a `Bootstrap`: one capability as the root."""

    __slots__ = ("caps",)

    def __init__(self, cap: Cap) -> None:
        self.caps: list[Hook | None] = [cap]

    def segments_for_sending(self) -> list[bytes | bytearray | memoryview]:
        """Return a segment with one capability pointer."""
        return [b"\3\0\0\0\0\0\0\0"]

    def reader(self) -> MessageReader:
        """Return a reader for a message whose root pointer is the capability."""
        return MessageReader(self.segments_for_sending(), self.caps)

    def cap_index(self, path: tuple[int, ...]) -> int | None:
        """Return 0 for the empty path and None for any other, because the root is the only capability."""
        return None if path else 0


class BootstrapAnswer(Answer):
    """The response to a `Bootstrap` request."""

    __slots__ = ("_cap",)

    def __init__(self, cap: Cap) -> None:
        super().__init__()
        self._cap = cap
        self.settle(SettledContent(cap), None)

    def _create_pipelined_cap(self, path: tuple[int, ...]) -> Cap:
        return self._cap if not path else BrokenCap(FailedError("the bootstrap capability has no fields"))

    def _try_cancel(self, *, after_delivery: bool) -> Answer | None:
        raise NotImplementedError  # never called on a settled answer
