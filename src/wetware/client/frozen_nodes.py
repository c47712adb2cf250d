"""Detects frozen nodes, whose connections stay open but do not respond.

Invariants:

1. A silent node counts as lost once another node reports that the cluster has removed it. If there is no
   other node, the connection's own timeout applies
   (test_client_drops_a_frozen_node_when_the_cluster_declares_it_dead).
2. Silence alone does not close a connection: the node may be overloaded, and only the cluster knows its
   published lag.

The named test is in `tests/client/test_lost_nodes.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final, Protocol

from wetware.errors import WetwareError

if TYPE_CHECKING:
    from wetware.capnp.rpc.vat import Connection
    from wetware.client.node_search import NodeLogin
    from wetware.cluster.keys.identity import PeerId
    from wetware.schema.core_capnp import Session

__all__ = ["KEEP_ALIVE_SECONDS", "LoggedInClient", "disconnect_frozen_nodes"]

KEEP_ALIVE_SECONDS: Final = 1.5
"""Seconds of silence after which a node is pinged."""
SUSPECT_AFTER_SECONDS: Final = 2.5
"""Seconds of silence after which other nodes are asked about a node. A healthy node answers a ping sooner."""
POLL_INTERVAL_SECONDS: Final = 0.5
"""The time between two checks."""
QUERY_TIMEOUT_SECONDS: Final = 1.0
"""The timeout for querying another node."""


class LoggedInClient(Protocol):
    """A client that is logged in at one or more nodes."""

    def logins(self) -> dict[PeerId, tuple[Session, Connection]]:
        """Return the sessions and their open connections, by peer id."""

    async def another(self, silent: PeerId) -> NodeLogin | None:
        """Return a logged-in connection to any responsive node except `silent`, or None if there is none."""


async def disconnect_frozen_nodes(client: LoggedInClient) -> None:
    """Close the client's connections to nodes that the cluster has removed. Runs until cancelled."""
    while True:
        await asyncio.sleep(POLL_INTERVAL_SECONDS)
        logins = client.logins()
        silent = [
            peer
            for peer, (_, connection) in logins.items()
            if connection.seconds_since_last_received >= SUSPECT_AFTER_SECONDS
        ]
        for peer in silent:
            witness = next((session for other, (session, _) in logins.items() if other not in silent), None)
            if witness is None:
                reached = await client.another(peer)
                if reached is None:
                    continue
                witness = reached.session
            if await _was_removed(witness, peer):
                logins[peer][1].kill(f"node {peer} is unresponsive and was removed from the cluster")


async def _was_removed(witness: Session, peer: PeerId) -> bool:
    """Return whether the node `witness` no longer lists `peer` as a member of the cluster."""
    with contextlib.suppress(WetwareError, TimeoutError):
        async with asyncio.timeout(QUERY_TIMEOUT_SECONDS):
            found = await witness.view.lookup(selector={"match": {"peer": str(peer)}}, constraints=[])
            return bool(found.result.which == "nothing")
    return False
