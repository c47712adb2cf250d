"""A key-value store in virtual time, with latency and lost responses."""

import asyncio

from wetware.errors import BrokenError, LimitError, OutcomeUnknownError
from wetware.kv.core.keyspace import Keyspace
from wetware.kv.engine import measure_by_listing


class SimulatedStore:
    """The shared engine, or one node's view of it from `node_view`, which can be partitioned.

    Attributes:
        written: the written keys, in order.
        leases: the active leases.
        cut: whether the store is unreachable through this view.
        full: whether the disk is full, so that only deletions succeed.
    """

    def __init__(self, chance, trouble, keyspace=None):
        self.keyspace, self.written, self.leases = Keyspace() if keyspace is None else keyspace, [], set()
        self.cut = self.full = False
        self._chance, self._trouble = chance, trouble
        self._changed = [asyncio.Event()]

    def node_view(self):
        """Return one node's view of the same store."""
        seen = SimulatedStore(self._chance, self._trouble, self.keyspace)
        seen.written, seen._changed = self.written, self._changed
        return seen

    async def _wait(self):
        await asyncio.sleep(self._chance.uniform(0.001, 0.02))
        self._reach()
        if self._chance.random() < self._trouble:
            raise BrokenError("the store is out of reach")

    def _reach(self):
        if self.cut:
            raise BrokenError("the store is cut off")

    async def get(self, keys):
        await self._wait()
        return [item for key in keys if (item := self.keyspace.get(key))], self.keyspace.revision

    async def page(self, prefix, after, limit, since=0, *, values=True):
        await self._wait()
        return *self.keyspace.page(prefix, after, limit, values=values), self.keyspace.revision

    async def measure(self, prefix):
        return await measure_by_listing(self, prefix)

    async def commit(self, transaction):
        await self._wait()
        if self.full and transaction.puts:
            raise LimitError("the disk is full", limit="store")
        committed = self.keyspace.commit(transaction)
        if committed:
            self.written += transaction.puts
        self._notify_watchers()
        if self._chance.random() < self._trouble:
            raise OutcomeUnknownError("the answer was lost")
        return committed

    async def events(self, prefix, since, *, values=True):
        while True:
            self._reach()
            found, revision = self.keyspace.events(prefix, since)
            if found:
                await asyncio.sleep(self._chance.uniform(0.001, 0.02))
                self._reach()
                return found, revision
            await self._changed[0].wait()

    async def grant_lease(self, lease):
        await self._wait()
        number = self.keyspace.grant_lease(lease)
        self.leases.add(number)
        return number

    async def revoke_leases(self, leases):
        self.leases -= set(leases)
        self.keyspace.revoke_leases(leases)
        self._notify_watchers()

    def _notify_watchers(self):
        changed, self._changed[0] = self._changed[0], asyncio.Event()
        changed.set()
