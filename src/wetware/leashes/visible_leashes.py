"""Lets `ww ui` list a program's revocable proxies (leashes), show their recent calls, and revoke them."""

from __future__ import annotations

import secrets
from collections import deque
from typing import TYPE_CHECKING, Any, Final

from wetware.schema.program_capnp import Leashes_Server

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from wetware.leashes.calls import LeashedCall

__all__ = ["LeashStatus", "LeashesServer"]

MAX_RECENT_CALLS: Final = 50
"""The number of recent calls shown per leash."""
MAX_LINE_LENGTH: Final = 500
"""The maximum number of characters shown per call."""


class LeashStatus:
    """The state and recent calls of one revocable proxy (leash), as `ww ui` shows them.

    Args:
        name: The name of the leashed object.
        by: The program that granted it.

    Attributes:
        id: Its identifier for `LeashesServer`.
        count: The number of calls so far.
        calls: The most recent calls, one line each.
        revoke: Revokes the leash.
        revoked: Returns whether it has been revoked.
    """

    def __init__(self, name: str, by: str) -> None:
        self.id = secrets.token_hex(4)
        self.name = name
        self.by = by
        self.count = 0
        self.calls: deque[str] = deque(maxlen=MAX_RECENT_CALLS)
        self.revoke: Callable[[], object] = lambda: None
        self.revoked: Callable[[], bool] = lambda: False

    def record_call(self, call: LeashedCall) -> None:
        """Add a finished call to the history."""
        line = str(call)
        self.count += 1
        self.calls.append(line if len(line) <= MAX_LINE_LENGTH else f"{line[:MAX_LINE_LENGTH]} …")


class LeashesServer(Leashes_Server):
    """Lets the user who runs a program list and revoke the program's capability proxies (leashes).

    Args:
        shown: Returns the visible leashes.
    """

    def __init__(self, shown: Callable[[], Iterable[LeashStatus]]) -> None:
        self._shown = shown

    async def list(self, *, context: Any) -> Any:
        """Return the capability proxies (leashes) that the user may see."""
        return {
            "leashes": [
                {
                    "id": each.id,
                    "by": each.by,
                    "name": each.name,
                    "calls": [*each.calls],
                    "count": each.count,
                    "revoked": each.revoked(),
                }
                for each in self._shown()
            ]
        }

    async def revoke(self, *, id: str, context: Any) -> Any:  # noqa: A002 - the schema's
        """Revoke one capability proxy (leash), or all of them if `id` is empty."""
        for each in self._shown():
            if id in ("", each.id):
                each.revoke()
