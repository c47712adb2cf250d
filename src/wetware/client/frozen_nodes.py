"""Frozen nodes: their connections stand, and nothing is answered.

Rules that hold here:

1. A node that is silent is lost as soon as another node says that the cluster has dropped it. Without another
   node to ask, it is lost after the connection's own patience (test_a_frozen_node_is_lost_with_the_cluster).
2. Silence alone ends nothing: a node may be busy, and the cluster knows how much patience it asks for.

The named test is in `tests/client/test_lost_nodes.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final, Protocol

from wetware.errors import WetwareError

if TYPE_CHECKING:
    from wetware.capnp.rpc.vat import Connection
    from wetware.client.node_search import Reached
    from wetware.cluster.keys.identity import PeerId
    from wetware.schema.core_capnp import Session

__all__ = ["KEEP_ALIVE", "Logins", "cut_frozen"]

KEEP_ALIVE: Final = 1.5
"""Seconds of silence after which a node is asked whether it is there."""
SILENCE: Final = 2.5
"""Seconds of silence after which other nodes are asked about it: more than one that lives ever shows."""
LOOK: Final = 0.5
"""Seconds between two looks."""
ANSWER: Final = 1.0
"""Seconds that the other node has for its answer."""


class Logins(Protocol):
    """A client with a login at each of some nodes."""

    def logins(self) -> dict[PeerId, tuple[Session, Connection]]:
        """The sessions, with their connections that stand."""

    async def another(self, silent: PeerId) -> Reached | None:
        """A login at a node that answers; None where there is none."""


async def cut_frozen(client: Logins) -> None:
    """Cut the connections of a client to nodes that the cluster has dropped, for as long as this runs."""
    while True:
        await asyncio.sleep(LOOK)
        logins = client.logins()
        silent = [peer for peer, (_, connection) in logins.items() if connection.silence >= SILENCE]
        for peer in silent:
            witness = next((session for other, (session, _) in logins.items() if other not in silent), None)
            if witness is None:
                reached = await client.another(peer)
                if reached is None:
                    continue
                witness = reached.session
            if await _has_dropped(witness, peer):
                logins[peer][1].kill("it is unresponsive and was removed from the cluster")


async def _has_dropped(witness: Session, peer: PeerId) -> bool:
    """Whether a node, as another one sees the cluster, is no member any more."""
    with contextlib.suppress(WetwareError, TimeoutError):
        async with asyncio.timeout(ANSWER):
            found = await witness.view.lookup(selector={"match": {"peer": str(peer)}}, constraints=[])
            return bool(found.result.which == "nothing")
    return False
