"""Resumption: programs of two nodes keep the capabilities of each other when the nodes' connection was lost.

Rules that hold here:

1. When a connection to another node ends, this node keeps the capabilities that its own programs had given
   over it, for `KEPT` seconds. Other capabilities, such as a process that was held there, end with the
   connection.
2. The node that held them connects again, with growing pauses, asks for those that are still in use, and lets
   them lead to the kept ones (test_a_program_is_found_again).
3. A call that was under way fails, and says that it may have happened; nothing is sent twice. Until the nodes
   are connected again, further calls fail at once (test_a_call_under_way).
4. Capabilities of a program that has ended are reported as ended (test_a_program_that_has_ended).
5. Only the node that had the capabilities gets them: the connection's name counts together with the node's
   key (test_only_the_other_node_gets_it).

The named tests are in `tests/host/test_resumption.py`.
"""

from __future__ import annotations

import asyncio
from functools import partial
from typing import TYPE_CHECKING, Any, Final, cast

from wetware.base.backoff import ExponentialBackoff
from wetware.capnp.client import Client, hook_of
from wetware.capnp.rpc.core.capability import BrokenCap, Cap
from wetware.capnp.rpc.core.remote import ImportCap
from wetware.capnp.rpc.exceptions import DisconnectedError
from wetware.errors import BrokenError, WetwareError
from wetware.services.capstore.liveness import end_of, is_lost

if TYPE_CHECKING:
    import weakref
    from collections.abc import Iterable, Sequence

    from wetware.capnp.rpc.core.connection import Connection as Tables
    from wetware.capnp.rpc.vat import Connection, Vat
    from wetware.cluster.keys.identity import PeerId
    from wetware.host.cluster_peers import ClusterPeers
    from wetware.host.guest_sessions import Runs
    from wetware.host.handoffs import NodeHandoffs

__all__ = ["KEPT", "Resumption"]

KEPT: Final = 300.0
"""Seconds for which two nodes may be apart."""
LEFT: Final = 30.0
"""Seconds for which capabilities are kept once they were given again: the answer may have been lost, too."""
SWEEP: Final = 5.0
"""Seconds between two sweeps for capabilities that are not needed any more."""
MOST: Final = 8
"""The most lost connections to one node for which capabilities are kept."""


class _Given:
    """The capabilities that programs had given over a connection that has ended.

    Attributes:
        held: the capabilities by export id; None where the program has ended since.
        until: the loop's time at which they are forgotten.
    """

    __slots__ = ("held", "until")

    def __init__(self, held: dict[int, Client | None], until: float) -> None:
        self.held = held
        self.until = until


class Resumption:
    """Resumption at both ends, for the connections to all other nodes.

    Args:
        programs: the vat with the connections of this node's programs.
        run: runs a task of the node.
    """

    def __init__(self, programs: Vat, run: Runs) -> None:
        self.handoffs: NodeHandoffs | None = None
        self._programs = programs
        self._run = run
        self._cluster_peers: ClusterPeers | None = None
        self._open: dict[tuple[PeerId, bytes], Connection] = {}  # by the other node and the connection's name
        self._given: dict[tuple[PeerId, bytes], _Given] = {}  # the oldest first
        self._timer: asyncio.TimerHandle | None = None

    def join(self, cluster_peers: ClusterPeers | None) -> None:
        """Note that this node has joined a cluster, or with None that it has left it."""
        self._cluster_peers = cluster_peers
        if cluster_peers is None:
            self._given.clear()
            if self._timer is not None:
                self._timer.cancel()
                self._timer = None

    def watch(self, peer: PeerId, name: bytes, connection: Connection) -> None:
        """Note a new connection to another node."""
        self._open[peer, name] = connection
        connection.link.peer.connection.ending = partial(self._ended, peer, name)

    def _ended(self, peer: PeerId, name: bytes, tables: Tables) -> None:
        """Keep the capabilities of a connection that has just ended, while its tables are still there."""
        del self._open[peer, name]
        if self._cluster_peers is None:
            return
        exported = {number: export.cap for number, export in tables.exports.entries.items()}
        if given := self._of_programs(exported):
            for old in [known for known in self._given if known[0] == peer][: 1 - MOST]:
                del self._given[old]
            self._given[peer, name] = _Given(given, asyncio.get_running_loop().time() + KEPT)
            self._sweep_later()
        held = {
            number: cast("weakref.ref[ImportCap]", entry.cap)
            for number, entry in tables.imports.entries.items()
            if entry.cap is not None and isinstance(entry.cap(), ImportCap)
        }
        if held:
            self._run(partial(self._find, peer, name, held))

    def _of_programs(self, exported: dict[int, Cap]) -> dict[int, Client | None]:
        """The exported capabilities that programs of this node offer."""
        limits = self._programs.options.limits  # the same object marks connections of programs, also ended
        clients = {number: Client(cap) for number, cap in exported.items()}
        return {
            number: None if is_lost(client) else client
            for number, client in clients.items()
            if (
                isinstance(end := end_of(client), ImportCap)
                and getattr(end.connection, "limits", None) is limits
            )
            or (self.handoffs is not None and self.handoffs.is_resumable(exported[number]))
        }

    # --- the node that holds ---
    async def _find(self, peer: PeerId, name: bytes, held: dict[int, weakref.ref[ImportCap]]) -> None:
        """Connect again, and ask for the capabilities that are still in use here."""
        loop = asyncio.get_running_loop()
        end, backoff = loop.time() + KEPT, ExponentialBackoff(0.05, 5.0)
        while loop.time() < end:
            await asyncio.sleep(backoff.wait())
            wanted = [number for number, cap in held.items() if cap() is not None]
            if not wanted or self._cluster_peers is None:
                return
            try:
                peering = await self._cluster_peers.peering(peer)
                found = (await peering.resume(connection=name, held=wanted)).found
            except BrokenError:
                continue
            except WetwareError:  # the node does not know this, or does not let this one in
                return
            for number, one in zip(wanted, found, strict=False):
                cap = held[number]()
                if cap is None or cap.target is not None:  # a capability that was revoked stays broken
                    continue
                if one.which == "capability" and one.capability:
                    cap.resume(cast("Cap", hook_of(one.capability)))
                    if self.handoffs is not None:
                        self.handoffs.resumed(cap)
                elif one.which == "ended":
                    cap.resume(BrokenCap(DisconnectedError("the program that offered this has ended")))
            return

    # --- the node whose programs have given ---
    def give(self, peer: PeerId, name: bytes, numbers: Iterable[int]) -> Sequence[Any]:
        """The capabilities that another node had over a lost connection, in the form of `Peering.resume`."""
        connection = self._open.get((peer, name))
        if connection is not None:  # this end has not noticed the loss yet
            connection.kill("the other node has lost this connection")
        given = self._given.get((peer, name))
        if given is None:
            return [{"unknown": True} for _ in numbers]
        self._sweep()
        wanted = list(numbers)
        given.held = {number: given.held[number] for number in wanted if number in given.held}
        given.until = min(given.until, asyncio.get_running_loop().time() + LEFT)
        return [self._told(given.held, number) for number in wanted]

    def _told(self, held: dict[int, Client | None], number: int) -> dict[str, Any]:
        if number not in held:
            return {"unknown": True}
        client = held[number]
        return {"ended": True} if client is None else {"capability": client}

    def _sweep_later(self) -> None:
        if self._timer is None and self._given:
            self._timer = asyncio.get_running_loop().call_later(SWEEP, self._tick)

    def _tick(self) -> None:
        self._timer = None
        self._sweep()
        self._sweep_later()

    def _sweep(self) -> None:
        """Forget capabilities that were not asked for in time, and mark those of ended programs."""
        now = asyncio.get_running_loop().time()
        for name, given in list(self._given.items()):
            if now >= given.until:
                del self._given[name]
                continue
            for number, client in given.held.items():
                if client is not None and is_lost(client):
                    given.held[number] = None
