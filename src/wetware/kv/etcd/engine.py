"""The `Engine` interface on etcd.

Invariants:

1. All keys are below `wetware/NAMESPACE/`, so an etcd user needs rights to that prefix only.
2. A lease's number is the version of a write of its own, and is also its id in etcd. So numbers grow.
3. This node renews the leases of its holders. If the node dies, they expire after their seconds.

Tests: `tests/kv/test_engines.py`, `test_etcd_access.py` and `test_etcd_cluster.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from functools import partial
from itertools import accumulate
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import LimitError, RemoteError, WetwareError
from wetware.kv.core.lease_times import etcd_renewal_interval, etcd_time_to_live
from wetware.kv.core.transaction import (
    MAX_PAGE_ITEMS,
    MAX_TRANSACTION_BYTES,
    MAX_TRANSACTION_KEYS,
    Committed,
    CompactedError,
)
from wetware.kv.engine import measure_by_listing
from wetware.kv.etcd.compaction import Compactor
from wetware.kv.etcd.keyspace import EtcdKeyspace
from wetware.kv.etcd.member import LeaseExistsError
from wetware.kv.etcd.numbering import INTERNAL_PREFIX, LEASE_COUNTER_KEY
from wetware.kv.etcd.quota import EtcdQuota
from wetware.kv.etcd.restore import EtcdRestore
from wetware.kv.etcd.watches import Watches
from wetware.kv.external import ServerStatus, StoreSize

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence

    from wetware.kv.core.transaction import Event, Item, Lease, Transaction
    from wetware.kv.etcd.address import EtcdAddress
    from wetware.kv.etcd.member import Member
    from wetware.kv.etcd.numbering import VersionNumbering

__all__ = ["EtcdEngine"]

RENEW_RETRY_SECONDS: Final = 0.25
ASSUMED_QUOTA_BYTES: Final = 2 << 30
"""etcd's default. It decides when nodes compact, if the address states no quota."""
_SAMPLE_ITEMS: Final = 16
_NO_REVISION: Final = -1
"""A revision that never matches in a comparison, even for a missing key."""
_MAX_REVISION: Final = (1 << 63) - 1

log: Final = logging.getLogger("wetware.store")


class EtcdEngine:
    """An `ExternalEngine` that keeps the key-value store in etcd.

    Args:
        address: the address of the etcd cluster.
        ns: the namespace of the wetware cluster.

    Attributes:
        keys: the namespace's keys in etcd.
        compactor: limits etcd's history.
        quota: keeps a reserve below etcd's quota; None if the address states none.
    """

    def __init__(self, address: EtcdAddress, ns: str) -> None:
        self.keys = EtcdKeyspace(address, ns)
        self._watches = Watches(self.keys)
        self._renewal_tasks: dict[int, asyncio.Task[None]] = {}
        space = EtcdQuota(self.keys, address.quota or ASSUMED_QUOTA_BYTES)
        self.quota = space if address.quota else None
        self.compactor = Compactor(self.keys, address.retention, space)
        self._compaction_task = asyncio.create_task(self.compactor.run(), name="compaction of etcd")

    async def close(self) -> None:
        """Close the connection. Leases granted through this node expire after their TTL."""
        for task in (self._compaction_task, *self._renewal_tasks.values()):
            task.cancel()
        self._watches.close()
        await self.keys.connection.close()

    async def identity(self) -> str:
        """See `ExternalEngine.identity`."""
        return await self.keys.identity()

    def hold_history(self) -> Callable[[], None]:
        """See `ExternalEngine.hold_history`."""
        return self.compactor.hold()

    def restore_target(self) -> EtcdRestore:
        """See `ExternalEngine.restore_target`."""
        return EtcdRestore(self.keys)

    async def size(self) -> StoreSize | None:
        """See `ExternalEngine.size`. It is known only if the address states a quota."""
        if self.quota is None:
            return None
        await self.quota.refresh()
        return StoreSize(self.quota.size, self.quota.limit)

    async def status(self) -> tuple[list[ServerStatus], list[str]]:
        """See `ExternalEngine.status`."""
        problems: list[str] = []
        try:
            problems += filter(None, [await self.compactor.history_growth_warning()])
            problems += [] if self.quota is None else await self.quota.problems()
        except WetwareError as error:
            problems.append(str(error))
        health, current = await self.keys.connection.health(), self.keys.connection.current
        return [
            ServerStatus(each.endpoint, "in use" if each is current else "standby", error)
            for each, error in health.items()
        ], problems

    # --- reads
    async def get(self, keys: Sequence[str]) -> tuple[list[Item], int]:
        """See `Engine.get`."""
        response, numbering = await self.keys.run(
            [self.keys.read(key) for key in keys[:MAX_TRANSACTION_KEYS]]
        )
        found, revision = _key_values(response.responses), response.header.revision
        for start in range(MAX_TRANSACTION_KEYS, len(keys), MAX_TRANSACTION_KEYS):
            reads = [
                self.keys.read(key, revision=revision) for key in keys[start : start + MAX_TRANSACTION_KEYS]
            ]
            found += _key_values((await self.keys.run(reads))[0].responses)
        return await self.keys.items(found, numbering), revision + numbering.offset

    async def page(
        self, prefix: str, after: str, limit: int, since: int = 0, *, values: bool = True
    ) -> tuple[list[Item], bool, int]:
        """See `Engine.page`."""
        oldest = 0
        if since and not after:  # to filter, etcd reads the whole range: for every page, that is quadratic
            numbering = await self.keys.current_numbering()
            if since > numbering.version_at_restore:
                oldest = min(since - numbering.offset + 1, _MAX_REVISION)
        if values and not oldest:
            return await self._read_values(prefix, after, limit)
        return await self._read_page(prefix, after, limit, oldest=oldest, values=values)

    async def page_back(self, prefix: str, before: str, limit: int) -> tuple[list[Item], bool]:
        """See `Engine.page_back`."""
        end = self.keys.prefix_range_end(prefix)
        end = min(self.keys.key(before), end) if before else end
        # To sort, etcd reads the whole range. So it returns only keys, whose values are read in steps.
        read = self.keys.read(prefix, range_end=end, limit=limit, keys_only=True, sort_order="DESCEND")
        response, _ = await self.keys.run([read])
        page, items = response.responses[0].response_range, list["Item"]()
        keys = [self.keys.name(each) for each in page.kvs]
        while keys and sum(len(item.value) for item in items) <= MAX_TRANSACTION_BYTES:
            items += (await self.get(keys[:_SAMPLE_ITEMS]))[0]
            del keys[:_SAMPLE_ITEMS]
        sizes = accumulate(len(item.value) for item in items)
        count = max(sum(size <= MAX_TRANSACTION_BYTES for size in sizes), 1)
        if page.more and not items:  # they were deleted meanwhile
            return await self.page_back(prefix, before, limit)
        return items[:count], page.more or bool(keys) or count < len(items)

    async def measure(self, prefix: str) -> tuple[int, int]:
        """See `Engine.measure`."""
        return await measure_by_listing(self, prefix)

    async def _read_values(
        self, prefix: str, after: str, limit: int, at: int = 0
    ) -> tuple[list[Item], bool, int]:
        """Read a page in two requests: etcd limits only the count, and the first items show their size."""
        first, more, version = await self._read_page(prefix, after, min(limit, _SAMPLE_ITEMS), at)
        size = sum(len(item.value) for item in first)
        count = min(limit, len(first) * MAX_TRANSACTION_BYTES // (size + 1)) - len(first)
        if not more or count <= 0:
            return first, more, version
        try:
            rest, more, _ = await self._read_page(
                prefix, first[-1].key, count, at or version - self.keys.numbering.offset
            )
        except CompactedError:
            if at:
                raise
            return await self._read_page(prefix, after, len(first) + count)
        return first + rest, more, version

    async def _read_page(
        self, prefix: str, after: str, limit: int, at: int = 0, oldest: int = 0, *, values: bool = True
    ) -> tuple[list[Item], bool, int]:
        start, end = f"{after}\0" if after and after >= prefix else prefix, self.keys.prefix_range_end(prefix)
        while True:
            try:
                read = self.keys.read(
                    start,
                    range_end=end,
                    limit=limit,
                    revision=at,
                    min_mod_revision=oldest,
                    keys_only=not values,
                )
                response, numbering = await self.keys.run([read])
            except LimitError:  # the response is too large
                if limit == 1:
                    raise
                limit = max(limit // 16, 1)
                continue
            page = response.responses[0].response_range
            visible = [kv for kv in page.kvs if not self.keys.name(kv).startswith(INTERNAL_PREFIX)]
            if visible or not page.more:
                items = await self.keys.items(visible, numbering)
                return items, page.more, response.header.revision + numbering.offset
            start = f"{INTERNAL_PREFIX}\U0010ffff"

    async def snapshot(self) -> tuple[int, int, AsyncIterator[Sequence[Item]]]:
        """Return the store's version, the approximate item count, and an iterator over a snapshot's pages."""
        count = self.keys.read("", range_end=self.keys.prefix_range_end(""), count_only=True)
        response, numbering = await self.keys.run([count])
        revision = response.header.revision

        async def pages() -> AsyncIterator[Sequence[Item]]:
            after, more = "", True
            while more:
                items, more, _ = await self._read_values("", after, MAX_PAGE_ITEMS, revision)
                after = items[-1].key if items else after
                yield items

        return revision + numbering.offset, response.responses[0].response_range.count, pages()

    async def events(
        self, prefix: str | tuple[str, ...], since: int, *, values: bool = True
    ) -> tuple[list[Event], int]:
        """See `Engine.events`."""
        del values  # etcd always sends them
        prefixes = (prefix,) if isinstance(prefix, str) else prefix
        return await self._watches.events(prefixes, min(since, _MAX_REVISION - 1))

    # --- writes
    async def commit(self, transaction: Transaction) -> Committed:
        """See `Engine.commit`."""
        expected, puts, deletes, lease, _ = transaction
        if self.quota is not None:
            try:
                await self.quota.admit(transaction)
            except LimitError:
                await self.compactor.make_room()
                await self.quota.admit(transaction)
        if deletes and not puts:
            self.compactor.on_deletion()
        keys = self.keys
        writes = [*(keys.put(key, value, lease) for key, value in puts.items()), *map(keys.delete, deletes)]
        if not writes:  # with the marker, 128 comparisons would exceed etcd's limit
            items, version = await self.get(list(expected))
            if dict.fromkeys(expected, 0) | {item.key: item.version for item in items} == dict(expected):
                return Committed(done=True, revision=version)
            return Committed(done=False, revision=version, found=tuple(items))
        response = None
        while response is None:
            numbering = await keys.current_numbering()
            compare = [
                keys.compare_revision(*each)
                for each in (await self._versions_to_revisions(expected, numbering)).items()
            ]
            reads = [keys.read(key) for key in expected]
            response = await keys.txn_if_numbering_unchanged(
                numbering, writes, compare, reads, idempotent=False
            )
        version = response.header.revision + numbering.offset
        if response.succeeded:
            return Committed(done=True, revision=version)
        found = await keys.items(_key_values(response.responses[:-1]), numbering)
        return Committed(done=False, revision=version, found=tuple(found))

    async def _versions_to_revisions(
        self, expected: Mapping[str, int], numbering: VersionNumbering
    ) -> dict[str, int]:
        """Convert expected store versions to etcd revisions.

        Keys restored from a backup need an extra read.
        """
        revisions = {
            key: min(version - numbering.offset, _MAX_REVISION) if version else 0
            for key, version in expected.items()
        }
        if restored := [
            key for key, version in expected.items() if 0 < version <= numbering.version_at_restore
        ]:
            revisions |= dict.fromkeys(restored, _NO_REVISION)
            response, _ = await self.keys.run([self.keys.read(key, keys_only=True) for key in restored])
            found = _key_values(response.responses)
            for kv, item in zip(found, await self.keys.items(found, numbering), strict=True):
                if item.version == expected[item.key]:
                    revisions[item.key] = kv.mod_revision
        return revisions

    # --- leases
    async def grant_lease(self, lease: Lease) -> int:
        """See `Engine.grant_lease`."""
        while True:
            response, numbering = await self.keys.run([self.keys.put(LEASE_COUNTER_KEY, b"")])
            number: int = response.header.revision + numbering.offset
            request = self.keys.rpc.LeaseGrantRequest(TTL=etcd_time_to_live(lease.seconds), ID=number)
            with contextlib.suppress(LeaseExistsError):  # from a retried request, or of another namespace
                await self.keys.connection.call(partial(_call_lease_method, "LeaseGrant", request))
                break
        self._renewal_tasks[number] = asyncio.create_task(
            self._renew_lease(number, lease.seconds), name=f"lease {number}"
        )
        return number

    async def _renew_lease(self, number: int, seconds: float) -> None:
        request = self.keys.rpc.LeaseKeepAliveRequest(ID=number)
        pause = interval = etcd_renewal_interval(seconds)
        while True:
            await asyncio.sleep(pause)
            try:
                remaining = await self.keys.connection.call(partial(_keep_alive, request))
            except WetwareError as error:
                log.debug("cannot renew lease %d: %s", number, error)
                remaining = None
            if remaining is not None and remaining <= 0:
                log.warning("lease %d expired in etcd before this node could renew it", number)
                self._renewal_tasks.pop(number, None)
                return
            pause = RENEW_RETRY_SECONDS if remaining is None else interval

    async def revoke_leases(self, leases: Iterable[int]) -> None:
        """See `Engine.revoke_leases`."""
        numbers = list(leases)
        for number in numbers:  # all of them first: they must expire even if a revocation fails
            if (task := self._renewal_tasks.pop(number, None)) is not None:
                task.cancel()
        for number in numbers:
            request = self.keys.rpc.LeaseRevokeRequest(ID=number)
            with contextlib.suppress(RemoteError):  # the lease has ended already
                await self.keys.connection.call(partial(_call_lease_method, "LeaseRevoke", request))


def _key_values(responses: Iterable[Any]) -> list[Any]:
    return [kv for response in responses for kv in response.response_range.kvs]


async def _call_lease_method(method: str, request: Any, member: Member) -> None:
    await getattr(member.leases, method)(request, metadata=member.metadata)


async def _keep_alive(request: Any, member: Member) -> int | None:
    """Renew a lease. Return its remaining seconds; None if the stream ended without a response."""
    stream = member.leases.LeaseKeepAlive(metadata=member.metadata)
    try:
        with contextlib.suppress(asyncio.InvalidStateError):  # the read reports the cause
            await stream.write(request)
        return getattr(await stream.read(), "TTL", None)
    finally:
        stream.cancel()
