"""The `Engine` interface on PostgreSQL. `schema.sql` states the server's invariants.

A node has five connections: for writes, for reads of keys, for pages and events, for the feed of its watches,
and for slow work. Each statement visits a bounded number of rows, so requests that share one take turns.

Tests: `tests/kv/test_engines.py`, `test_postgres.py` and `test_postgres_faults.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from typing import TYPE_CHECKING, Final

from wetware.errors import LimitError, RemoteError, WetwareError
from wetware.kv.core import keyspace
from wetware.kv.core.reserve import size_warnings
from wetware.kv.core.transaction import Committed, Space
from wetware.kv.external import StoreSize
from wetware.kv.postgres.backups import PostgresRestore, Snapshot
from wetware.kv.postgres.batches import Batches
from wetware.kv.postgres.connection import Connection, Database
from wetware.kv.postgres.keys import MAX_NUMBER, Found, encode_key, key_range
from wetware.kv.postgres.leases import Leases
from wetware.kv.postgres.setup import MAX_READ_BYTES
from wetware.kv.postgres.status import probe_servers, setting_problems
from wetware.kv.postgres.watches import Watches
from wetware.kv.postgres.writes import Step, Writer
from wetware.kv.usage import Excess

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence

    from wetware.kv.core.transaction import Event, Item, Lease, Transaction
    from wetware.kv.external import ServerStatus
    from wetware.kv.postgres.address import PostgresAddress

__all__ = ["PostgresEngine"]

HISTORY_SECONDS: Final = 3600.0
"""How long changes are retained. The last `keyspace.MAX_EVENTS` stay longer, as in the embedded store."""
MAX_HISTORY_BYTES: Final = 256 << 20
TRIM_INTERVAL_SECONDS: Final = 5.0
REPORT_TIMEOUT_SECONDS: Final = 2.0
MAX_QUIET_PREFIXES: Final = 256
_SETTLED: Final = "select *, @.settle(case when key is null then version end) from"
_GET: Final = f"{_SETTLED} @.get($1)"
_PAGE: Final = f"{_SETTLED} @.page($1, $2, $3, $4, $5, $6)"
_IDENTITY: Final = """select concat_ws(' ', name, '@.gate'::regclass::oid,
    (select oid from pg_database where datname = current_database()),
    (select system_identifier from pg_control_system())) from @.store where @.durable() >= 0"""

log: Final = logging.getLogger("wetware.store")


class PostgresEngine:
    """An `ExternalEngine` that keeps the store of the namespace `ns` in one schema of a database."""

    keeps_usage = True

    def __init__(self, address: PostgresAddress, ns: str) -> None:
        self.database = Database(address, ns)
        self._reader, self._lister, self._worker = (Connection(self.database) for _ in range(3))
        self._watches = Watches(self.database, self._lister)
        self._writer = Writer(self.database, self._watches.on_write)
        self._leases = Leases(self._writer)
        self._reads = Batches(self._read_batch)
        self._quiet: dict[str, tuple[int, int]] = {}  # by prefix, two revisions without an item between them
        self._tasks = [
            asyncio.create_task(self._watches.run(), name="feed of PostgreSQL's changes"),
            asyncio.create_task(self._leases.run(), name="leases in PostgreSQL"),
            asyncio.create_task(self._trim_periodically(), name="trimming of PostgreSQL's changes"),
        ]

    async def close(self) -> None:
        """Close the connections. Leases granted through this node expire."""
        for task in self._tasks:
            task.cancel()
        await self.database.close()
        await asyncio.wait(self._tasks)
        await self._writer.batches.wait_until_idle()
        await self._reads.wait_until_idle()

    # --- reads
    async def get(self, keys: Sequence[str]) -> tuple[list[Item], int]:
        """See `Engine.get`."""
        found = await self._reads.ask(keys, len(keys) + 1)
        if found is None:  # the batch was too large, which must fail only the request that caused it
            (found,) = await self._read_batch([keys])
        if found is None:
            raise LimitError(
                f"these {len(keys)} keys have more than {MAX_READ_BYTES} bytes: request fewer keys",
                limit="bytes of an answer",
                allowed=MAX_READ_BYTES,
            )
        return found

    async def _read_batch(self, requests: Sequence[Sequence[str]]) -> list[tuple[list[Item], int] | None]:
        wanted = list({encode_key(key) for keys in requests for key in keys})
        items, is_cut, revision, _ = Found.of(await self._reader.rows(_GET, wanted))
        if is_cut:
            return [None] * len(requests)
        found = {item.key: item for item in items}
        return [([found[key] for key in keys if key in found], revision) for keys in requests]

    async def page(
        self, prefix: str, after: str, limit: int, since: int = 0, *, values: bool = True
    ) -> tuple[list[Item], bool, int]:
        """See `Engine.page`."""
        # A caller who polls a quiet prefix keeps its old revision, which the changes soon cease to cover.
        low, high = self._quiet.get(prefix, (0, 0))
        since, quiet = min(since, MAX_NUMBER), high if low <= since <= high else 0
        (first, stop), revision = key_range(prefix, after), None
        while True:
            found = Found.of(await self._lister.rows(_PAGE, first, stop, limit, since, quiet, values))
            revision = found.revision if revision is None else revision
            if found.items or found.resume is None:
                break
            first = found.resume + b"\0"
        if since and not after and not found.items:
            self._quiet.pop(prefix, None)
            self._quiet[prefix] = since, revision
            if len(self._quiet) > MAX_QUIET_PREFIXES:
                del self._quiet[next(iter(self._quiet))]
        return found.items, found.is_cut or found.resume is not None, revision

    async def measure(self, prefix: str) -> tuple[int, int]:
        """See `Engine.measure`."""
        (first, stop), keys, size = key_range(prefix), 0, 0
        while True:
            row = await self._worker.row("select * from @.measure($1, $2)", first, stop)
            keys, size = keys + row["keys"], size + row["bytes"]
            if row["resume"] is None:
                return keys, size
            first = row["resume"] + b"\0"

    async def events(
        self, prefix: str | tuple[str, ...], since: int, *, values: bool = True
    ) -> tuple[list[Event], int]:
        """See `Engine.events`."""
        prefixes = (prefix,) if isinstance(prefix, str) else prefix
        return await self._watches.events(prefixes, min(since, MAX_NUMBER), values=values)

    # --- writes
    async def commit(self, transaction: Transaction) -> Committed:
        """See `Engine.commit`."""
        outcome = await self.commit_within(transaction, "", {})
        assert isinstance(outcome, Committed), "there is no limit to exceed"
        return outcome

    async def commit_within(
        self, transaction: Transaction, records: str, limits: Mapping[str, int]
    ) -> Committed | Excess:
        """See `CountingEngine.commit_within`."""
        expected, puts, deletes, lease, space = transaction
        lease = min(lease, MAX_NUMBER)
        steps = [Step("expect", encode_key(key), min(each, MAX_NUMBER)) for key, each in expected.items()]
        if lease:
            steps.append(Step("lease", number=lease))
        prefixes = {
            Step("limit", encode_key(records), min(maximum, MAX_NUMBER), encode_key(prefix)): prefix
            for prefix, maximum in limits.items()
        }
        steps += prefixes
        if puts and self.database.address.quota:
            steps.append(Step("quota", number=self._size_limit(space)))
        steps += [Step("put", encode_key(key), lease, value) for key, value in puts.items()]
        steps += [Step("delete", encode_key(key)) for key in deletes]
        while True:
            refusal, number = await self._writer.write(steps, sum(map(len, puts.values())))
            if refusal is None:
                return Committed(done=True, revision=number)
            if refusal.kind == "lease":
                raise RemoteError(f"lease {lease} has ended: its keys may now belong to another holder")
            if refusal.kind == "quota":
                raise LimitError(
                    f"the store is full (limit: {refusal.number} bytes): delete keys or the results of jobs, "
                    "or raise quota= in --store",
                    limit="store",
                    used=number,
                    allowed=refusal.number,
                )
            if refusal.kind == "limit" and number >= 0:
                return Excess(prefixes[refusal], number, refusal.number)
            if refusal.kind == "limit":
                await self._writer.write([refusal._replace(kind="count")])
                continue
            # The items are read separately, to keep large results away from the gate.
            items, revision = await self.get(list(expected))
            if dict.fromkeys(expected, 0) | {item.key: item.version for item in items} != dict(expected):
                return Committed(done=False, revision=revision, found=tuple(items))

    def _size_limit(self, space: int) -> int:
        """Return how far writes with a `Space` may fill the store. The reserve is as in the embedded one."""
        limit = self.database.address.quota * keyspace.size_limit(space) // keyspace.MAX_STORE_BYTES
        return min(limit, MAX_NUMBER)

    async def grant_lease(self, lease: Lease) -> int:
        """See `Engine.grant_lease`."""
        return await self._leases.grant(lease.seconds)

    async def revoke_leases(self, leases: Iterable[int]) -> None:
        """See `Engine.revoke_leases`."""
        await self._leases.revoke(leases)

    async def trim(self) -> None:
        """Drop the changes that exceed the bounds of the history."""
        is_due = True
        while is_due:
            (is_due,) = await self._worker.row(
                "select @.trim($1, $2, $3)", HISTORY_SECONDS, keyspace.MAX_EVENTS, MAX_HISTORY_BYTES
            )

    async def _trim_periodically(self) -> None:
        while True:
            await asyncio.sleep(TRIM_INTERVAL_SECONDS)
            try:
                await self.trim()
            except WetwareError as error:
                log.debug("cannot trim the store's changes: %s", error)

    # --- the rest of `ExternalEngine`
    async def identity(self) -> str:
        """See `ExternalEngine.identity`. A dump's copy differs by its numbers, and any other by its name."""
        return str((await self._worker.row(_IDENTITY))[0])

    async def snapshot(self) -> tuple[int, int, AsyncIterator[Sequence[Item]]]:
        """See `ExternalEngine.snapshot`."""
        pages = Snapshot(self.database)
        return *await pages.begin(self._writer), pages

    def hold_history(self) -> Callable[[], None]:
        """See `ExternalEngine.hold_history`. PostgreSQL itself keeps what a snapshot needs."""
        return lambda: None

    def restore_target(self) -> PostgresRestore:
        """See `ExternalEngine.restore_target`."""
        return PostgresRestore(self._worker, self._size_limit(Space.FINISH), self._watches.on_write)

    async def size(self) -> StoreSize | None:
        """See `ExternalEngine.size`."""
        with contextlib.suppress(WetwareError, TimeoutError):
            async with asyncio.timeout(REPORT_TIMEOUT_SECONDS):
                keys, size = await self._worker.row(
                    "select keys, bytes from @.totals order by revision desc limit 1"
                )
                return StoreSize(size, self.database.address.quota or None, keys)
        return None

    async def status(self) -> tuple[list[ServerStatus], list[str]]:
        """See `ExternalEngine.status`."""
        problems, size, servers = await asyncio.gather(
            self._setting_problems(), self.size(), probe_servers(self.database)
        )
        if size is not None and size.limit is not None:
            problems += size_warnings(size.bytes, size.limit)
        if len(primaries := [each.name for each in servers if each.role == "primary"]) > 1:
            problems.append(
                f"{' and '.join(primaries)} all accept writes: unless they lead to the same server, stop "
                "the former primary, or nodes may use different stores"
            )
        return servers, problems

    async def _setting_problems(self) -> list[str]:
        try:
            async with asyncio.timeout(REPORT_TIMEOUT_SECONDS):
                return await setting_problems(self._worker)
        except (WetwareError, TimeoutError) as error:
            return [str(error) or "PostgreSQL has no primary that responds"]
