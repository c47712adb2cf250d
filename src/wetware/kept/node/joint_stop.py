"""Keeps a stopping node in the store's quorum while other nodes that stop with it save their sandboxes."""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final

from wetware.capnp.runtime import Server
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.cluster.keys.identity import PeerId
    from wetware.host.cluster_peers import ClusterPeers
    from wetware.schema.peering_capnp import Peering_SavingResults_Fields

__all__ = ["SHUTDOWN_SECONDS", "SavingServer", "wait_for_saving_nodes"]

SHUTDOWN_SECONDS: Final = 60.0
"""How long a stopping node saves. `ww start`, `ww stop` and the files in `deploy/` allow for it."""
_SIGNAL_DELAY_SECONDS: Final = 1.0
_RESPONSE_SECONDS: Final = 10.0
_POLL_SECONDS: Final = 0.1


class SavingServer(Server):
    """Serves `Peering.saving`."""

    def __init__(self, is_saving: Callable[[], bool], has_sandboxes: Callable[[], bool]) -> None:
        self._is_saving, self._has_sandboxes = is_saving, has_sandboxes

    async def saving(self, *, context: object) -> Peering_SavingResults_Fields:
        if self._has_sandboxes():  # this node's own signal may be on its way
            await asyncio.sleep(_SIGNAL_DELAY_SECONDS)
        return {"saving": self._is_saving()}


async def wait_for_saving_nodes(peers: ClusterPeers | None) -> None:
    """Wait until no other node saves for its stop. Unreachable nodes do not count."""
    if peers is None:
        return

    async def wait_for(peer: PeerId) -> None:
        with contextlib.suppress(WetwareError, TimeoutError):
            while True:
                async with asyncio.timeout(_RESPONSE_SECONDS):
                    if not (await (await peers.peering(peer)).saving()).saving:
                        return
                await asyncio.sleep(_POLL_SECONDS)

    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(SHUTDOWN_SECONDS):
            await asyncio.gather(*map(wait_for, peers.peer_ids()))
