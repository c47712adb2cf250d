"""Finds out whether this node can be dialled, keeps links to relays if it cannot, and publishes both.

Tests: `tests/cluster/test_relaying.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import random
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.base.backoff import ExponentialBackoff
from wetware.cluster.core.heartbeat import MAX_RELAYS, Reach
from wetware.cluster.core.messages import Joined, Updated
from wetware.cluster.core.reachability import MAX_DISTANCE, verdict
from wetware.cluster.net.dialer import STEP_TIMEOUT_SECONDS
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.cluster.keys.identity import PeerId
    from wetware.cluster.net.addresses import Address
    from wetware.cluster.net.gossip_codec import KeyGossipSigner
    from wetware.cluster.net.membership import Event
    from wetware.cluster.net.relaying import Relaying

__all__ = ["ReachMonitor"]

RECHECK_SECONDS: Final = 300.0
"""The interval between dial-backs to a reachable node. A firewall may appear without any other sign."""
_MAX_RETRY_SECONDS: Final = 30.0
_MAX_HELPERS_PER_CHECK: Final = 2

log: Final = logging.getLogger("wetware.cluster")


def _is_local_only(addresses: Iterable[Address]) -> bool:
    """Return whether no router can be between a node with these addresses and its peers."""
    return all(address.is_loopback for address in addresses)


class ReachMonitor:
    """Keeps the `reach` and the `relays` of a node's heartbeat current."""

    def __init__(self, relaying: Relaying, signer: KeyGossipSigner) -> None:
        self._relaying = relaying
        self._membership = relaying.membership
        self._signer = signer
        self._interval = self._membership.core.settings.interval
        self._due = asyncio.Event()
        self._checked_distance = -1
        self._is_undecided = False
        self._last_helpers: list[PeerId] = []
        self._upkeep: asyncio.Task[None] | None = None

    def start(self, addresses: Iterable[Address]) -> None:
        """Start to use relays and to check, unless a node with these addresses needs neither."""
        relaying = self._relaying
        if _is_local_only(addresses):
            self._signer.reach = Reach.DIRECT
            self._membership.relay = partial(relaying.deliver, may_open=False)
            return
        self._signer.reach = Reach.CHECKING
        self._membership.relay, relaying.peers.open_stream = relaying.send_datagram, relaying.open_stream
        relaying.links.run_in_background(self._run())

    def on_own_address_changed(self) -> None:
        """Publish the new addresses, and test all paths and connections."""
        self._membership.announce()
        self._membership.retest_paths()
        self._relaying.peers.check_connections()
        self._relaying.links.on_own_address_changed()
        self._due.set()

    def _on_membership_event(self, event: Event) -> None:
        if not isinstance(event, Joined | Updated) or self._checked_distance == MAX_DISTANCE:
            return
        if self._is_undecided and event.peer not in self._relaying.seeds():
            return  # otherwise a node that every member refuses would dial them at each event
        if self._signer.reach is Reach.CHECKING or (
            self._relaying.is_helper(event.peer)
            and self._relaying.distance_to(event.peer) > self._checked_distance
        ):
            self._due.set()

    async def _run(self) -> None:
        """Check at the start, when a more distant helper appears, and periodically."""
        self._membership.subscribe(self._on_membership_event)
        retry = ExponentialBackoff(self._interval / 4, _MAX_RETRY_SECONDS)
        while True:
            self._due.clear()
            if len(self._membership.core.table) > 1:
                await self._check()
            if self._signer.reach is Reach.RELAYED or self._is_undecided:
                delay = retry.wait()
            else:
                retry.reset()
                delay = RECHECK_SECONDS * random.SystemRandom().uniform(0.5, 1.0)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(delay):
                    await self._due.wait()
            if self._last_helpers or self._is_undecided:
                await asyncio.sleep(self._interval / 4)  # members often join in bursts

    async def _check(self) -> None:
        relaying, reach = self._relaying, self._signer.reach
        helpers = relaying.helpers()[:_MAX_HELPERS_PER_CHECK]
        if not helpers and reach is Reach.RELAYED:
            # Otherwise two nodes that have once failed to dial each other would never try again.
            helpers = [peer for peer in self._last_helpers if relaying.member(peer)]
        reports: dict[PeerId, tuple[int, bool]] = {}
        for peer in helpers:
            distance = relaying.distance_to(peer)
            if reports and max(reports.values()) >= (distance, True):
                continue  # its report could not change the verdict
            with contextlib.suppress(WetwareError, TimeoutError):
                async with asyncio.timeout(3 * STEP_TIMEOUT_SECONDS):
                    link = await relaying.links.open(peer)
                    reports[peer] = distance, (await link.remote.dial_back()).reached
        is_retry, self._is_undecided = self._is_undecided, bool(helpers and not reports)
        if reports:
            self._checked_distance, self._last_helpers = max(reports.values())[0], list(reports)
            found = verdict(reports.values())
            # A stalled helper or two lost packets fail one dial-back, which must not cost a node its vote.
            self._is_undecided = reach is Reach.DIRECT and found is Reach.RELAYED and not is_retry
            reach = reach if self._is_undecided else found
        elif reach is Reach.CHECKING and not helpers:
            reach = Reach.DIRECT  # the members are refused, or need this node as their relay
        self._publish(reach)
        if reach is Reach.RELAYED and (self._upkeep is None or self._upkeep.done()):
            log.info("other nodes cannot dial this node, and will reach it through relays")
            self._upkeep = relaying.links.run_in_background(self._keep_relays())

    async def _keep_relays(self) -> None:
        while self._signer.reach is Reach.RELAYED:
            self._publish(Reach.RELAYED)
            await asyncio.sleep(self._interval / 2)

    def _choose_relays(self) -> tuple[PeerId, ...]:
        relaying, links = self._relaying, self._relaying.links
        kept = [peer for peer in self._signer.relays if relaying.is_helper(peer) and links.get(peer)]
        if missing := MAX_RELAYS - len(kept):
            others = [peer for peer in relaying.helpers() if peer not in kept]
            # Members that have failed take turns, or one that never works would block the rest.
            others.sort(key=lambda peer: links.failing[peer].next if peer in links.failing else 0.0)
            kept += filter(links.get_or_request, others[:missing])
        return tuple(kept)

    def _publish(self, reach: Reach) -> None:
        relays = self._choose_relays() if reach is Reach.RELAYED else ()
        if (reach, relays) != (self._signer.reach, self._signer.relays):
            self._signer.reach, self._signer.relays = reach, relays
            self._membership.announce()
