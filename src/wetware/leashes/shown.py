"""Leashes that their user sees, with what is done on them, and takes back: `ww ui` shows them."""

from __future__ import annotations

import secrets
from collections import deque
from typing import TYPE_CHECKING, Any, Final

from wetware.schema.program_capnp import Leashes_Server

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from wetware.leashes.calls import LeashedCall

__all__ = ["LeashesServer", "Shown"]

KEPT: Final = 50
"""Calls of one leash that are shown."""
LONGEST: Final = 500
"""Characters of one of them."""


class Shown:
    """The visible state of one leash.

    Args:
        name: what was handed over.
        by: the program that has handed it over.

    Attributes:
        id: its name for `LeashesServer`.
        count: the number of calls so far.
        calls: the last ones, as lines.
        revoke: takes everything back.
        revoked: whether that has happened.
    """

    def __init__(self, name: str, by: str) -> None:
        self.id = secrets.token_hex(4)
        self.name = name
        self.by = by
        self.count = 0
        self.calls: deque[str] = deque(maxlen=KEPT)
        self.revoke: Callable[[], object] = lambda: None
        self.revoked: Callable[[], bool] = lambda: False

    def record(self, call: LeashedCall) -> None:
        """Show a call that has ended."""
        line = str(call)
        self.count += 1
        self.calls.append(line if len(line) <= LONGEST else f"{line[:LONGEST]} …")


class LeashesServer(Leashes_Server):
    """The leashes of a program, for its user.

    Args:
        shown: gives them.
    """

    def __init__(self, shown: Callable[[], Iterable[Shown]]) -> None:
        self._shown = shown

    async def list(self, *, context: Any) -> Any:
        """The leashes that are to be seen."""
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
        """Take back one, or all."""
        for each in self._shown():
            if id in ("", each.id):
                each.revoke()
