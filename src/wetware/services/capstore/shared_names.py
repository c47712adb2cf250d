"""The interface between a node's capability store and the names that its whole cluster knows."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

if TYPE_CHECKING:
    from wetware.base.quota import Quota
    from wetware.capnp.client import Client

__all__ = ["SHARED", "Elsewhere", "SharedNames", "is_shared"]

SHARED: Final = "cluster/"
"""The beginning of the names that the whole cluster knows."""


_SHARED_NAME: Final = re.compile(rf"(tenants/\w{{46,}}/)?{SHARED}")


def is_shared(name: str) -> bool:
    """Return True if the whole cluster knows a name: it starts with `SHARED`, also in a tenant's prefix."""
    return _SHARED_NAME.match(name) is not None


class Elsewhere(NamedTuple):
    """The place of a capability that another node keeps.

    Attributes:
        home: the peer id and the start of that node.
        number: the capability's number there.
    """

    home: str
    number: int


class SharedNames(Protocol):
    """The names that the whole cluster knows, as one node takes part in them."""

    async def set(self, name: str, capability: Client, quota: Quota, expected: int | None = None) -> int:
        """Keep a capability for the cluster; the version of its entry.

        Args:
            name: the name, which begins with `SHARED`.
            capability: the capability, which this node keeps.
            quota: that of the account for which it is kept.
            expected: the version that the entry has to have; 0: there is none, or it is lost. Where it has
                another one, nothing is done, and 0 returned. To be called after `refresh`.
        """

    async def delete(self, name: str, version: int) -> bool:
        """Delete an entry everywhere, if it has this version or 0 is given."""

    async def refresh(self, prefix: str) -> None:
        """Bring the entries whose names begin with `prefix` up to date."""

    async def fetch(self, place: Elsewhere) -> Client:
        """Get a capability from the node that keeps it. Raises a `BrokenError` where it is gone."""

    def changed(self, name: str) -> None:
        """An entry was lost or deleted at this node: tell the others, if it was kept here."""

    async def close(self) -> None:
        """End this node's part."""
