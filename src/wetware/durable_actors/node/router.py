"""Takes an attempt to the node that owns its key.

Invariants:

1. An attempt is sent once, to one node. Only its caller repeats it, since only that can number the attempts.
2. A forwarded attempt waits for as long as the owner holds its lease, even if the key has moved meanwhile: a
   replica finishes its turns before it stops.
3. Forwarded calls share a connection with the store's own messages. So they are bounded, for each account and
   for the node, and further ones wait in order. Each depth has its own bounds, as in `core/turn_queue.py`.
4. One key gets a bounded share of its account's, or the holder of a slow key could stall all others. Awaited
   calls are exempt: only at the owner does their wait end with a timeout.
5. Attempts are sent in order, also while the way to their node is being opened.

Tests: `tests/durable_actors/test_router.py` and `test_cluster.py`.
"""

from __future__ import annotations

import asyncio
from contextlib import nullcontext
from typing import TYPE_CHECKING, Final
from weakref import WeakValueDictionary

from wetware.base.uninterrupted import shield
from wetware.durable_actors.core.turn import Reply, Response, Status
from wetware.durable_actors.core.turn_queue import MAX_DEPTH
from wetware.durable_actors.wire import origin_fields, read_response, request_fields
from wetware.errors import BrokenError, ClosedError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.durable_actors.core.turn import Request
    from wetware.durable_actors.node.class_host import ClassHost
    from wetware.schema import actors_capnp as wire
    from wetware.work.core.replicas import ReadyReplica

__all__ = ["Router"]

MAX_FORWARDED: Final = 4096
MAX_FORWARDED_PER_ACCOUNT: Final = 1024
MAX_FORWARDED_PER_KEY: Final = 256
_AWAITED_SHARE: Final = 16
"""Each further depth has this fraction of the first two bounds."""
_LEASE_POLL_SECONDS: Final = 0.25


class Router:
    """The way from this node to all replicas.

    Args:
        me: this node's peer id.
        reach: returns an account's actors on another node, by that node's peer id and the account.

    Attributes:
        holds_lease: returns whether the node lease with this number still exists.
    """

    def __init__(self, me: str, reach: Callable[[str, str], Awaitable[wire.ActorHost]]) -> None:
        self.holds_lease: Callable[[int], bool] = lambda _number: False
        self._me = me
        self._reach = reach
        self._hosts: dict[tuple[str, str], asyncio.Future[wire.ActorHost]] = {}
        self._slots: WeakValueDictionary[tuple[str, int], asyncio.Semaphore] = WeakValueDictionary()
        self._forwarded: dict[asyncio.Timeout, int] = {}  # each with the owner's lease
        self._poll: asyncio.TimerHandle | None = None

    async def send(self, host: ClassHost, request: Request) -> Response | None:
        """Run an attempt on the key's owner. Return None if the class has no ready replica."""
        depth = request.origin.depth
        if depth > MAX_DEPTH:
            message = f"calls of durable actors are nested more than {MAX_DEPTH} deep: use `keyed.send`"
            return Response(Status.DONE, Reply(raised="RecursionError", message=message))
        if (owner := host.routes.owner(request.key)) is None:
            return None if host.replica_to_run(request) is None else await host.call(request)
        if owner.peer == self._me:
            return await host.call(request)
        account = host.keys.account
        async with (
            nullcontext() if depth else self._slot(f"{account}/{request.address}", 0, MAX_FORWARDED_PER_KEY),
            self._slot(account, depth, MAX_FORWARDED_PER_ACCOUNT),
            self._slot("", depth, MAX_FORWARDED),
        ):
            return await self._forward(account, owner, request)

    def _slot(self, scope: str, depth: int, bound: int) -> asyncio.Semaphore:
        if (slots := self._slots.get((scope, depth))) is None:
            slots = self._slots[scope, depth] = asyncio.Semaphore(bound // _AWAITED_SHARE if depth else bound)
        return slots

    async def _forward(self, account: str, owner: ReadyReplica, request: Request) -> Response:
        lost = f"its replica's node {owner.peer} does not respond"
        if not self.holds_lease(owner.holder):
            return Response(Status.NOT_RUN, reason=lost)
        status = Status.NOT_RUN
        waiting = asyncio.timeout(None)  # only `_check_leases` lets it expire
        try:
            async with waiting:
                self._forwarded[waiting] = owner.holder
                self._poll = self._poll or self._check_later()
                host = await self._host_in_order(owner.peer, account)
                status = Status.UNKNOWN
                if request.is_durable:
                    sent = host.call(request=request_fields(request), origin=origin_fields(request.origin))
                else:
                    sent = host.call(request=request_fields(request))
                return read_response((await sent).response)
        except (WetwareError, TimeoutError) as error:
            self._hosts.pop((owner.peer, account), None)
            if isinstance(error, TimeoutError | BrokenError | ClosedError):
                return Response(status, reason=str(error) or lost)
            raise
        finally:
            self._forwarded.pop(waiting, None)

    async def _host_in_order(self, peer: str, account: str) -> wire.ActorHost:
        if (reaching := self._hosts.get((peer, account))) is None:
            reaching = self._hosts[peer, account] = asyncio.ensure_future(self._reach(peer, account))
            # Or asyncio would log its error, if all callers have left.
            reaching.add_done_callback(lambda done: done.cancelled() or done.exception())
        async with self._slot(f"{account}@{peer}", 0, 1):
            return await shield(reaching)

    def _check_later(self) -> asyncio.TimerHandle:
        return asyncio.get_running_loop().call_later(_LEASE_POLL_SECONDS, self._check_leases)

    def _check_leases(self) -> None:
        for waiting, holder in self._forwarded.items():
            if not self.holds_lease(holder) and not waiting.expired():
                waiting.reschedule(0.0)
        self._poll = self._check_later() if self._forwarded else None

    def forget(self, account: str) -> None:
        """Release an account's capabilities on other nodes, because the replicas of a class have changed."""
        self._hosts = {key: host for key, host in self._hosts.items() if key[1] != account}

    def close(self) -> None:
        """Release everything."""
        self._hosts.clear()
        if self._poll is not None:
            self._poll.cancel()
