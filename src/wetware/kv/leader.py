"""The duties of the member that leads a store's group: to change the group's members, and to end leases.

Rules that hold here:

1. Each step is an entry of the log: a leader that was replaced, and does not know it yet, changes nothing.
2. A lease lasts as long as its home, the node that serves its holder. The leader holds a question at each
   home that the home answers when it stops. A home whose connection is lost, and which refuses a new one, has
   ended; one that cannot be reached keeps each lease for its seconds (test_leases_of_a_lost_node).
3. A new leader begins to count those seconds anew: it does not know when the home was last heard.

The named tests are in `tests/kv/test_cluster_store.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from functools import partial
from typing import TYPE_CHECKING, Final, Protocol

from wetware.errors import WetwareError
from wetware.kv.core import group
from wetware.kv.core.group import Copy, next_change

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from wetware.kv.core.history import History
    from wetware.kv.embedded import EmbeddedEngine
    from wetware.schema.store_capnp import Member

__all__ = ["Leader", "Neighbours"]

_LOOK: Final = 0.5
"""Seconds between two looks at the group and at the leases."""
_QUICK: Final = 0.5
"""Seconds within which the machine of a node whose process has ended refuses a connection."""
REPLACE_AFTER_SECONDS: Final = 5.0
"""Silence after which a member is replaced by a node that arrived when it fell silent, or later."""
_DETECTION_SECONDS: Final = 15.0
"""How long a dead node may still appear alive, while its replacement has already arrived."""
_JOIN_BACKOFF_SECONDS: Final = 3.0

log: Final = logging.getLogger("wetware.store")


class Neighbours(Protocol):
    """The other nodes of the cluster."""

    def copies(self) -> Mapping[str, Copy]:
        """The copies of all living nodes with a data directory, by peer id, this node included."""

    def zones(self) -> Mapping[str, str]:
        """The zones of the nodes that name one, by peer id."""

    def heard(self, peer: str, copy: Copy) -> None:
        """Note a node's new copy, before its heartbeats tell of it."""

    async def member(self, peer: str) -> Member:
        """Another node's part in the store. Raises a `BrokenError` where the node cannot be reached."""

    def was_reached(self, peer: str) -> bool:
        """Whether `member` has ever succeeded for a node."""


class Leader:
    """The task that does the duties while this member leads.

    Args:
        store: the identity of the store.
        engine: this member.
        neighbours: the other nodes.
        history: returns the lineages of the members, which name their nodes.
    """

    def __init__(
        self, store: str, engine: EmbeddedEngine, neighbours: Neighbours, history: Callable[[], History]
    ) -> None:
        self._history = history
        self._arrived: dict[str, float] = {}
        self._refused: dict[str, float] = {}
        self._store = store
        self._engine = engine
        self._neighbours = neighbours
        self._silent_since: dict[int, float] = {}
        self._homes: dict[str, asyncio.Task[None]] = {}

    async def run(self) -> None:
        """Do the duties whenever this member leads; ends when it is cancelled."""
        try:
            while True:
                now = asyncio.get_running_loop().time()
                self._arrived = {peer: self._arrived.get(peer, now) for peer in self._neighbours.copies()}
                if self._engine.node.member.leads():
                    self._watch_homes()
                    try:
                        await self._change_group()
                    except WetwareError as error:
                        log.info("the group of the store could not be changed: %s", error)
                else:
                    self._silent_since.clear()
                    self._let_go()
                await asyncio.sleep(_LOOK)
        finally:
            self._let_go()

    def _let_go(self) -> None:
        for task in self._homes.values():
            task.cancel()
        self._homes.clear()

    # --- the group
    async def _change_group(self) -> None:
        status, copies = self._engine.node.status(), self._neighbours.copies()
        now = asyncio.get_running_loop().time()
        living = {copy.member for copy in copies.values() if copy.store == self._store}
        members = {*status.voters, *status.learners}
        self._silent_since = {m: self._silent_since.get(m, now) for m in members - living}
        silent = {member: now - since for member, since in self._silent_since.items()}
        free = [peer for peer, copy in copies.items() if copy.member not in status.voters]
        newest = max((self._arrived.get(peer, now) for peer in free), default=None)
        for member, since in self._silent_since.items():
            replaceable = newest is not None and newest > since - _DETECTION_SECONDS
            if (replaceable and now - since >= REPLACE_AFTER_SECONDS) or await self._was_wiped(
                member, copies
            ):
                silent[member] = group.LOST
                self._silent_since[member] = now - group.LOST  # still lost once its replacement votes
        # A node that refuses to join must not block the others.
        self._refused = {peer: at for peer, at in self._refused.items() if now - at < _JOIN_BACKOFF_SECONDS}
        copies = {peer: copy for peer, copy in copies.items() if peer not in self._refused}
        zones = self._neighbours.zones()
        change = next_change(self._store, status.voters, status.learners, copies, silent, zones)
        if change is None:
            return
        if change.goal == "learner":
            self._refused[change.peer] = now
            joining = await self._neighbours.member(change.peer)
            number = (await joining.join(store=self._store)).member
            del self._refused[change.peer]
            self._neighbours.heard(change.peer, Copy(self._store, number, self._engine.empty))
            await self._engine.node.add(number, voter=False)
        elif change.goal == "voter":
            await self._engine.node.add(change.member)
        else:
            await self._engine.node.remove(change.member)
        log.info("node %s is now a %s of the store", change.peer or f"{change.member:x}", change.goal)

    async def _was_wiped(self, member: int, copies: Mapping[str, Copy]) -> bool:
        """Return whether a silent member's node is back without that member's replica."""
        lineage = self._history().get(member)
        if lineage is None or lineage.peer not in copies:
            return False
        # Its heartbeat may be stale, so ask it.
        return (await (await self._neighbours.member(lineage.peer)).copy()).member != member

    # --- leases
    def _watch_homes(self) -> None:
        homes = {lease.home for lease in self._engine.keyspace.leases.values()}
        for home in homes - self._homes.keys():
            task = asyncio.create_task(self._watch(home), name=f"leases of {home}")
            self._homes[home] = task
            task.add_done_callback(partial(self._not_watched, home))

    def _not_watched(self, home: str, _task: asyncio.Task[None]) -> None:
        self._homes.pop(home, None)

    async def _watch(self, home: str) -> None:
        """End the leases of a home when it has ended (rule 2)."""
        loop = asyncio.get_running_loop()
        peer, _, start = home.partition("/")
        lost = loop.time()
        while leases := {n: lease for n, lease in self._engine.keyspace.leases.items() if lease.home == home}:
            began, reached = loop.time(), self._neighbours.was_reached(peer)
            over = list(leases)
            try:
                member = await self._neighbours.member(peer)
            except WetwareError:
                now = loop.time()
                if not reached or now - began >= _QUICK:  # no sign that the home has ended: it may be cut off
                    over = [number for number, lease in leases.items() if now - lost >= lease.seconds]
            else:
                try:
                    await member.alive(start=int(start or "0", 16))
                except WetwareError:
                    lost = loop.time()
                    continue
            if over:
                with contextlib.suppress(WetwareError):
                    await self._engine.end(over)
            else:
                await asyncio.sleep(_QUICK)
