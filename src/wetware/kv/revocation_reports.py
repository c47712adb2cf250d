"""Reports a node's revocations to the other nodes, which end the stores that were granted through it.

Tests: `tests/kv/test_granted_stores.py`.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from wetware.base.backoff import ExponentialBackoff
from wetware.errors import BrokenError, LimitError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from wetware.cluster.keys.identity import PeerId
    from wetware.host.cluster_peers import ClusterPeers

__all__ = ["RevocationReports"]


class RevocationReports:
    """Sends each revocation to each other node, and retries for as long as that node is a member.

    Args:
        peers: the other nodes.
        start_task: runs a coroutine until this node stops.
    """

    def __init__(
        self, peers: ClusterPeers, start_task: Callable[[Coroutine[None, None, None]], object]
    ) -> None:
        self._peers = peers
        self._start_task = start_task
        self._unsent: dict[PeerId, dict[PeerId, str]] = {}  # the reasons, by node and account

    def report(self, account: PeerId, reason: str) -> None:
        """Report in the background that this node has revoked an account."""
        for peer in self._peers.peer_ids():
            if peer not in self._unsent:
                self._unsent[peer] = {}
                self._start_task(self._send_to(peer))
            self._unsent[peer][account] = reason

    async def _send_to(self, peer: PeerId) -> None:
        unsent = self._unsent[peer]
        retry = ExponentialBackoff(0.1, 2.0)
        while unsent and peer in self._peers.peer_ids():
            account, reason = unsent.popitem()
            try:
                member = (await (await self._peers.peering(peer)).store()).member
                await member.revoked(peer=self._peers.me.text, account=account.binary, reason=reason)
            except BrokenError, LimitError:  # it is unreachable or overloaded
                unsent.setdefault(account, reason)
                await asyncio.sleep(retry.wait())
            except WetwareError:  # a node without a store, which has remade none
                break
        del self._unsent[peer]
