"""The interface between a node's capability store and the cluster-wide names."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

if TYPE_CHECKING:
    from wetware.base.quota import Quota
    from wetware.capnp.client import Client

__all__ = ["SHARED_PREFIX", "RemoteLocation", "SharedNames", "is_shared"]
__all__ += ["LOOKUP_TO_CALL_SECONDS", "WORKER_INFIX", "WORKER_STOPPING", "worker_prefix"]

SHARED_PREFIX: Final = "cluster/"
"""The prefix of cluster-wide names."""
WORKER_INFIX: Final = "#worker-"
"""Follows a name in its workers' entries. With a slash, the holder of a namespace could serve its parent."""
WORKER_STOPPING: Final = "worker-stopping"
"""The error code of a call that a worker has refused without running it."""
LOOKUP_TO_CALL_SECONDS: Final = 0.5
"""How long a stopping worker or node expects calls from those who have just looked it up."""


_SHARED_NAME_PATTERN: Final = re.compile(rf"(tenants/\w{{46,}}/)?{SHARED_PREFIX}")


def is_shared(name: str) -> bool:
    """Return whether a name is cluster-wide, that is, starts with `SHARED_PREFIX`.

    A leading tenant prefix is ignored.
    """
    return _SHARED_NAME_PATTERN.match(name) is not None


def worker_prefix(name: str, account: object) -> str:
    """Return the start of the entries with which an account's workers serve a name."""
    return f"{name}{WORKER_INFIX}{str(account)[-12:]}-"


class RemoteLocation(NamedTuple):
    """The location of a capability that another node holds.

    Attributes:
        home: that node's peer id and boot id.
        number: the capability's number on that node.
    """

    home: str
    number: int


class SharedNames(Protocol):
    """One node's access to the cluster-wide names."""

    async def set(self, name: str, capability: Client, quota: Quota, expected: int | None = None) -> int:
        """Publish a capability to the cluster, and return the entry's version.

        Args:
            name: the name, which starts with `SHARED_PREFIX`.
            capability: the capability, which this node holds.
            quota: the quota of the account that sets it.
            expected: the version that the entry must have, or 0 if it must be missing or lost. On a mismatch,
                nothing changes and 0 is returned. Call `refresh` first.
        """

    async def delete(self, name: str, version: int) -> bool:
        """Delete an entry on all nodes if it has this version. Version 0 matches any version."""

    async def refresh(self, prefix: str) -> None:
        """Bring the entries whose names start with `prefix` up to date."""

    async def fetch(self, location: RemoteLocation, *, for_call: bool) -> Client:
        """Get a capability from the node that holds it. Raises a `BrokenError` if it is gone.

        With `for_call`, that node lets the capability's calls finish before it stops.
        """

    def is_leaving(self, name: str) -> bool:
        """Return whether the node that holds an entry is stopping."""

    def is_silent(self, name: str) -> bool:
        """Return whether an entry's worker has stopped answering its node."""

    def announce_silence(self, name: str) -> None:
        """Tell the other nodes if a worker on this node has gone silent, or answers again."""

    def announce_state(self) -> None:
        """Mark this node's entries as leaving if it is stopping, or else unmark them. They keep working."""

    async def finish_calls(self) -> None:
        """Wait for the calls that other nodes make through this one, and then refuse further lookups."""

    def announce_change(self, name: str) -> None:
        """Notify the other nodes that one of this node's own entries was lost or deleted."""

    async def close(self) -> None:
        """Stop synchronizing the cluster-wide names."""
