"""Moves a client away from a node that cannot serve the store, if another node can.

Watches and streams on such a node get no error, so a client that has used the store reads from it regularly.

Invariants:

1. Only the node's own error starts a search. Slowness may be due to the client's load, which would follow it
   to each node. `frozen_nodes.py` handles silence.
2. The client moves only to a node that has just served a read, and only if its own node still serves none. So
   it stays where it is while the whole cluster has no quorum, and when that returns.
3. The old connection stays open, for its processes and for the responses to its writes.

Tests: `tests/client/test_lost_quorum.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
from typing import TYPE_CHECKING, Final

from wetware.base.backoff import ExponentialBackoff
from wetware.errors import BrokenError, LocalError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.client.connections import FailoverClient
    from wetware.client.node_search import NodeLogin, NodeSearch
    from wetware.schema.core_capnp import Session

__all__ = ["GRANTS_IN_STORE", "QuorumWatch"]

GRANTS_IN_STORE: Final = frozenset({"jobs", "durableActors"})
"""The capabilities besides `store` whose records are in the store."""
CHECK_SECONDS: Final = 2.0
SEARCH_SECONDS: Final = 3.0
LAST_CHANCE_SECONDS: Final = 1.0
"""How long the client's node gets to serve a read after another node has."""
MAX_SEARCH_PAUSE_SECONDS: Final = 8.0


class QuorumWatch:
    """Checks the quorum of a client's node. `move` makes the client use another login."""

    def __init__(self, client: FailoverClient, search: NodeSearch, move: Callable[[NodeLogin], None]) -> None:
        self._client = client
        self._search = search
        self._move = move
        self._revision = 0
        self._backoff = ExponentialBackoff(CHECK_SECONDS, MAX_SEARCH_PAUSE_SECONDS)
        self._checked = client.connection
        self._checking: asyncio.Task[None] | None = None
        self._is_started = False
        self._context = contextvars.copy_context()  # a new connection must not inherit a caller's locks
        self._ticking = asyncio.create_task(self._check_regularly(), name="watch the node's quorum")

    def start(self) -> None:
        """Note that the client uses the store. Until then, a read could create a store that nobody needs."""
        if not self._is_started:  # this creates no task, because any thread may fetch a capability
            self._is_started = True
            self._search.remember_members()

    @property
    def tasks(self) -> list[asyncio.Task[None]]:
        """The tasks that a closing client cancels."""
        return [task for task in (self._ticking, self._checking) if task is not None]

    async def check(self) -> None:
        """Return once the client has moved, or has to stay."""
        if self._is_started:
            await asyncio.wait([self._start_check()])

    async def _check_regularly(self) -> None:
        while True:
            await asyncio.sleep(CHECK_SECONDS)
            if self._is_started:
                self._start_check()

    def _start_check(self) -> asyncio.Task[None]:
        if self._checking is None or self._checking.done() or self._checked is not self._client.connection:
            if self._checking is not None:
                self._checking.cancel()  # a node that the client has left may never answer
            self._checked = self._client.connection
            self._checking = asyncio.create_task(
                self._leave_without_quorum(), name="check the node's quorum", context=self._context.copy()
            )
        return self._checking

    async def _leave_without_quorum(self) -> None:
        session, connection = self._client.session, self._client.connection
        loop = asyncio.get_running_loop()
        if not self._backoff.is_due(loop.time()) or await self._may_stay(session) or connection.is_closed:
            return
        found = await self._search.find_other(self._client.node, self._check_candidate, SEARCH_SECONDS)
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(LAST_CHANCE_SECONDS):
                    if found is None or await self._may_stay(session):
                        self._backoff.start_attempt_if_due(loop.time())
                        return
            if found is not None and connection is self._client.connection:
                self._move(found)
        finally:
            if found is not None and found.connection is not self._client.connection:
                found.connection.kill()

    async def _may_stay(self, session: Session) -> bool:
        try:
            self._revision = await _read_revision(session)
        except BrokenError:
            return False
        except WetwareError:  # another node would refuse the account too
            pass
        self._search.remember_members()
        self._backoff.reset()
        return True

    async def _check_candidate(self, session: Session) -> None:
        if await _read_revision(session) < self._revision:
            raise BrokenError("it has another store")


async def _read_revision(session: Session) -> int:
    """Read through a capability that has no leash, whose rules would count the call or ask about it."""
    from wetware.kv.client import Store

    granted = {extra.name: extra.client for extra in session.extra}
    if session.local.store_origin:
        return await Store(granted["store"]).revision()
    if granted.keys() >= GRANTS_IN_STORE:  # an account has no durable actors if its `jobs` has a leash
        return await Store(granted["jobs"]).revision()
    raise LocalError("this account cannot read the store without a leash")
