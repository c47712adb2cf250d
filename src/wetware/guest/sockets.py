"""Socket and pipe readiness for the guest's event loop."""

from __future__ import annotations

import selectors
from collections.abc import Mapping
from typing import Any

__all__ = ["Sockets"]


class Sockets:
    """The sockets and pipes that the loop waits for."""

    def __init__(self) -> None:
        self._masks: dict[int, int] = {}
        self._poll: Any = None

    def __bool__(self) -> bool:
        return bool(self._masks)

    @property
    def masks(self) -> Mapping[int, int]:
        """The `selectors` events that are watched, by descriptor."""
        return self._masks

    def register(self, descriptor: int, events: int) -> None:
        """Watch a socket or pipe for `selectors` events. Raises `ValueError` for other descriptors."""
        import os
        import select
        import stat

        if stat.S_IFMT(os.fstat(descriptor).st_mode) not in (stat.S_IFSOCK, stat.S_IFIFO):
            raise ValueError(f"a guest cannot wait for I/O on file descriptor {descriptor}")
        if self._poll is None:
            self._poll = select.poll()
        wanted = select.POLLIN if events & selectors.EVENT_READ else 0
        wanted |= select.POLLOUT if events & selectors.EVENT_WRITE else 0
        self._poll.register(descriptor, wanted)
        self._masks[descriptor] = events

    def unregister(self, descriptor: int) -> None:
        """Stop watching a socket. Does nothing for other descriptors."""
        if self._masks.pop(descriptor, None) is not None:
            self._poll.unregister(descriptor)

    def clear(self) -> None:
        """Stop watching all sockets."""
        for descriptor in list(self._masks):
            self.unregister(descriptor)

    def ready_sockets(self) -> list[tuple[int, int]]:
        """Return the ready sockets, each with its ready events."""
        import select

        found = []
        for descriptor, happened in self._poll.poll(0):
            mask = selectors.EVENT_READ if happened & ~select.POLLOUT else 0
            mask |= selectors.EVENT_WRITE if happened & ~select.POLLIN else 0
            found.append((descriptor, mask & self._masks[descriptor]))
        return found
