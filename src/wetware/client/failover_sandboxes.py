"""A handle for kept sandboxes that keeps working when a client fails over to another node."""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.kept.client import KeptSandboxes

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.client.remote import RemoteNode
    from wetware.schema.kept_capnp import Sandboxes

__all__ = ["FailoverSandboxes"]


class FailoverSandboxes(KeptSandboxes):
    """Sends each call to the node that `current` then returns."""

    def __init__(self, current: Callable[[], RemoteNode]) -> None:
        self._current = current
        self._wait = current().await_slow_request
        _ = self.capability  # raises now if they were not granted

    @property
    def capability(self) -> Sandboxes:  # type: ignore[override]  # read-only here
        """The capability on the current connection."""
        node = self._current()
        self._wait = node.await_slow_request
        return node.sandboxes.capability
