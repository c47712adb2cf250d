"""Detects frozen nodes and dead paths, whose connections stay open but do not respond.

Invariants:

1. A silent node counts as lost once another node reports that the cluster has removed it. If there is no
   other node, the connection's own timeout applies
   (test_client_drops_a_frozen_node_when_the_cluster_declares_it_dead).
2. Silence alone does not close a connection: the node may be overloaded, and only the cluster knows its
   published lag.
3. A connection that carries a lease stays open for the lease's duration, while the client sends its requests
   to another node (test_lock_outlasts_a_freeze_of_its_node_while_the_client_fails_over).
4. If a connection loses its packets while another one works, requests move away from it. It stays open,
   because the outage may end (`tests/cluster/test_moves.py`).

The named tests are in `tests/client/test_lost_nodes.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final, Protocol

from wetware.cluster.net.connection_checks import abort_if_address_is_replaced, is_losing_packets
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
        """Return a logged-in connection to any responsive node (preferably not `silent`), or None."""

    def abandon(self, connection: Connection) -> None:
        """Stop using a connection without closing it, and retry its idempotent requests elsewhere."""


async def disconnect_frozen_nodes(client: LoggedInClient) -> None:
    """Close the client's connections to nodes that the cluster has removed. Runs until cancelled."""
    silent: dict[Connection, PeerId] = {}  # includes abandoned connections, which `logins` omits
    removed: set[Connection] = set()
    spare: list[tuple[Session, Connection]] = []
    while True:
        await asyncio.sleep(POLL_INTERVAL_SECONDS)
        silent |= {connection: peer for peer, (_, connection) in client.logins().items()}
        silent = {connection: peer for connection, peer in silent.items() if _is_silent(connection)}
        removed.intersection_update(silent)
        for connection in silent:
            abort_if_address_is_replaced(connection)
        for connection, peer in silent.items():
            if connection in removed or not _is_silent(connection):
                continue
            logins = [*client.logins().values(), *spare]
            witness = next((session for session, by in logins if not (by.is_closed or _is_silent(by))), None)
            if witness is None:
                if (reached := await client.another(peer)) is None:
                    continue
                # `logins` omits a second connection to the same node, so each poll would open a new one.
                witness, spare = reached.session, [(reached.session, reached.connection)]
            with contextlib.suppress(TimeoutError):  # the whole network may be down
                if await _was_removed(witness, peer):
                    removed.add(connection)
                elif is_losing_packets(connection):
                    client.abandon(connection)
        for connection in filter(_is_silent, removed):
            if connection.is_outage_tolerated:
                client.abandon(connection)
            else:
                connection.kill(f"node {silent[connection]} is unresponsive and was removed from the cluster")


def _is_silent(connection: Connection) -> bool:
    return not connection.is_closed and connection.seconds_since_last_received >= SUSPECT_AFTER_SECONDS


async def _was_removed(witness: Session, peer: PeerId) -> bool:
    """Return whether the node `witness` no longer lists `peer` as a member, or raise `TimeoutError`."""
    with contextlib.suppress(WetwareError):  # `view` may not be granted
        async with asyncio.timeout(QUERY_TIMEOUT_SECONDS):
            found = await witness.view.lookup(selector={"match": {"peer": str(peer)}}, constraints=[])
            return bool(found.result.which == "nothing")
    return False
