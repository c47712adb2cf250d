"""The extension that adds blobs and the node's other core capabilities to the sessions of accounts."""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.host.cluster_peers import PEERING_GRANT
from wetware.host.extension import Extension
from wetware.services.blobs.rights import BLOBS_GRANT

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from wetware.capnp.client import Client
    from wetware.capnp.runtime import Server
    from wetware.cluster.core.policy import Grant
    from wetware.cluster.keys.identity import PeerId
    from wetware.services.blobs.server import NodeBlobs

__all__ = ["ClusterServices"]


class ClusterServices(Extension):
    """The extension that gives sessions access to blobs and to the capabilities in `Cluster.extras`.

    Args:
        extras: a factory for each capability, by grant name. Each takes the account.
        blobs: the node's blobs.
        revokers: the functions that revoke the capabilities in `extras`.
    """

    for_programs = frozenset({BLOBS_GRANT, "channels", "pubsub", "http", "tcp", "volume:"})

    def __init__(
        self,
        extras: Mapping[str, Callable[[PeerId], Client | Server]],
        blobs: NodeBlobs[PeerId],
        revokers: Sequence[Callable[[PeerId, str], None]],
    ) -> None:
        self._extras = extras
        self._blobs = blobs
        self._revokers = revokers

    def capabilities(
        self, account: PeerId, grant: Grant, *, introduced: bool
    ) -> Mapping[str, Client | Server]:
        # With `peering`, the holder of an introduced session could act as any account.
        held = {
            name: make(account)
            for name, make in self._extras.items()
            if name in grant and not (introduced and name == PEERING_GRANT)
        }
        if (blobs := self._blobs.create_handle_for_grant(account, grant)) is not None:
            held[BLOBS_GRANT] = blobs
        return held

    def revoke(self, account: PeerId, reason: str) -> None:
        for revoke in self._revokers:
            revoke(account, reason)
