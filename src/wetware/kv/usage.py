"""Tracks how many bytes each account has in the key-value store, and enforces its storage limits.

    key in the store     the internal record held/ACCOUNT/HASH, written in the same transaction as KEY
    value                the size of KEY and its value, then KEY

Invariants:

1. A key counts against the account that wrote it last, through any node, until it is deleted.
2. A `CountingEngine` adds up the records itself, and checks the limits in the same transaction. On the other
   engines, each node mirrors the records of the limited accounts that write through it. Concurrent writes
   through other nodes are not visible there yet, so a limit can be exceeded by their size.
3. A record is valid while its key has the record's version. Before a write is rejected, the records of keys
   that another account has since overwritten are deleted, at most once in `STALE_SCAN_SECONDS`.
4. Accounts without a limit are not tracked, so their writes have no overhead.

Tests: `tests/kv/test_store_usage.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
from hashlib import sha256
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol, runtime_checkable

from wetware.base.uninterrupted import shield
from wetware.errors import BrokenError, LimitError, WetwareError
from wetware.kv.core.transaction import (
    MAX_PAGE_ITEMS,
    MAX_TRANSACTION_BYTES,
    MAX_TRANSACTION_KEYS,
    Committed,
    CompactedError,
    Transaction,
    key_size,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from wetware.kv.engine import Engine

__all__ = ["CountingEngine", "Excess", "Usage"]

IDLE_SECONDS: Final = 60.0
"""How long an account's records are still watched after its last write."""
STALE_SCAN_SECONDS: Final = 60.0
"""A scan compares all of an account's records, on the event loop that all accounts share."""
STALE_WAIT_SECONDS: Final = 5.0
"""How long a rejection waits for a scan of the records in a `CountingEngine`. There can be millions."""
_PAUSES_PER_SCAN: Final = 10
"""The time between two such scans, as a multiple of the last one's duration."""
_BLOB_RECORD_PREFIX: Final = ".ww/blobs/"
_RETRY_INTERVAL_SECONDS: Final = 1.0


class Excess(NamedTuple):
    """A limit that a write would exceed: its prefix, the bytes after the write, and the maximum."""

    prefix: str
    used: int
    maximum: int


@runtime_checkable
class CountingEngine(Protocol):
    """An engine that can keep the totals of usage records, so that nodes need no object for each key."""

    @property
    def keeps_usage(self) -> bool:
        """Whether `commit_within` works. An engine that routes requests depends on their destination."""

    async def commit_within(
        self, transaction: Transaction, records: str, limits: Mapping[str, int]
    ) -> Committed | Excess:
        """Commit, unless the usage records below `records` would exceed one of the `limits`."""


class _CountedKey(NamedTuple):
    """A key that counts against the account: its size, and the version of its record."""

    key: str
    size: int
    version: int


class Usage:
    """Tracks and limits the number of bytes that one account stores in the key-value store.

    Args:
        engine: returns the engine.
        account: the account's name.
        records: the key prefix of the account's usage records.
        on_idle: called once the account has not written for `IDLE_SECONDS`.
    """

    def __init__(
        self, engine: Callable[[], Engine], account: str, records: str, on_idle: Callable[[], object]
    ) -> None:
        self._engine = engine
        self._counter = each if isinstance(each := engine(), CountingEngine) and each.keeps_usage else None
        self._account = account
        self._records = records
        self._on_idle = on_idle
        self._counted_keys: dict[str, _CountedKey] = {}  # by the key of the record
        self._totals: dict[str, int] = {}  # by the prefix of a limit, including writes in progress
        self._loaded: asyncio.Future[int] | None = None
        self._following: asyncio.Task[None] | None = None
        self._scan: asyncio.Task[None] | None = None
        self._last_write_at = 0.0
        self._next_scan_at = -math.inf

    def close(self) -> None:
        """Stop watching the account's usage records."""
        for task in filter(None, (self._following, self._scan)):
            task.cancel()

    # --- writing
    async def commit(self, transaction: Transaction, limits: Mapping[str, int], internal: int) -> Committed:
        """Commit a transaction of the account, if it stays within the account's limits.

        Args:
            transaction: the transaction.
            limits: the maximum bytes of the account's keys, by key prefix.
            internal: the number of internal records at the end of the transaction's writes.

        Raises:
            LimitError: a limit would be exceeded.
        """
        puts, deletes = transaction.puts, transaction.deletes
        own = list(puts)[: len(puts) - internal]
        if 2 * (len(own) + len(deletes)) + internal > MAX_TRANSACTION_KEYS:
            raise LimitError(
                f"an account with a store limit can write at most {MAX_TRANSACTION_KEYS // 2} keys "
                "in a transaction, "
                f"but this one has {len(own) + len(deletes)}: split it",
                limit="keys of a transaction",
            )
        sizes = {key: key_size(key) + len(puts[key]) for key in own} | dict.fromkeys(deletes, 0)
        for key in own if internal else ():  # a value's blob record counts with its key
            sizes[key] += len(puts.get(_BLOB_RECORD_PREFIX + key, b""))
        records = {self._usage_record_key(key): f"{sizes[key]} {key}".encode() for key in own}
        gone = tuple(map(self._usage_record_key, deletes))
        whole = transaction._replace(puts={**puts, **records}, deletes=(*deletes, *gone))
        if self._counter is not None:
            return await self._commit_in_counter(self._counter, whole, limits)
        await self._ensure_records_are_watched()
        if self._exceeded_limit(sizes, limits) is not None:
            await self._delete_stale_records()
            if (excess := self._exceeded_limit(sizes, limits)) is not None:
                raise self._limit_error(*excess)
        growth = {key: max(size - self._counted_size(key), 0) for key, size in sizes.items()}
        self._add(growth)  # reserve the space, or concurrent writes would all count on it
        try:
            committed = await self._engine().commit(whole)
        finally:
            self._add({key: -size for key, size in growth.items()})
        if committed:
            for record, value in records.items():
                self._apply_record_change(record, value, committed.revision)
            for record in self._counted_keys.keys() & gone:
                self._apply_record_change(record, b"", committed.revision)
        return committed

    def _usage_record_key(self, key: str) -> str:
        """Return the key of the usage record for `key`. Hashing keeps it within the maximum key length."""
        return self._records + sha256(key.encode()).hexdigest()[:32]

    def _counted_size(self, key: str) -> int:
        held = self._counted_keys.get(self._usage_record_key(key))
        return 0 if held is None else held.size

    def _exceeded_limit(self, sizes: Mapping[str, int], limits: Mapping[str, int]) -> Excess | None:
        """Return the first limit that these writes would exceed, or None."""
        for prefix, maximum in limits.items():
            if prefix not in self._totals:
                self._totals[prefix] = sum(
                    held.size for held in self._counted_keys.values() if held.key.startswith(prefix)
                )
            growth = sum(
                size - self._counted_size(key) for key, size in sizes.items() if key.startswith(prefix)
            )
            if growth > 0 and self._totals[prefix] + growth > maximum:
                return Excess(prefix, self._totals[prefix] + growth, maximum)
        return None

    def _limit_error(self, prefix: str, used: int, maximum: int) -> LimitError:
        where = f" below {prefix!r}" if prefix else ""
        name = f"store:{prefix}" if prefix else "store"
        return LimitError(
            f"the account {self._account} may hold {maximum} bytes in the store{where}, "
            f"but would hold {used}: "
            f"delete keys that it has written, store large values as blobs, or ask the operator to raise "
            f"the limit {name!r} in the policy",
            limit=name,
            used=used,
            allowed=maximum,
        )

    def _add(self, sizes: Mapping[str, int]) -> None:
        for prefix in self._totals:
            self._totals[prefix] += sum(size for key, size in sizes.items() if key.startswith(prefix))

    async def _delete_stale_records(self) -> None:
        """Delete the usage records of keys that another account has overwritten or deleted."""
        if self._last_write_at < self._next_scan_at:
            return
        self._next_scan_at = self._last_write_at + STALE_SCAN_SECONDS
        await self._delete_stale_among(self._counted_keys)

    async def _delete_stale_among(self, counted: Mapping[str, _CountedKey]) -> None:
        left = sorted(counted.items())
        while left:
            some, size = dict[str, _CountedKey](), 0
            while left and len(some) < MAX_TRANSACTION_KEYS and size < MAX_TRANSACTION_BYTES:
                some.update([left.pop()])
                size += next(reversed(some.values())).size
            expected = {held.key: held.version for held in some.values() if held.size}
            outcome = await self._engine().commit(Transaction(expected))  # only compares versions
            if outcome:
                continue
            versions = {item.key: item.version for item in outcome.found}
            stale = {
                record: held.version
                for record, held in some.items()
                if held.size and versions.get(held.key) != held.version
            }
            for record, version in stale.items():
                deleted = await self._engine().commit(Transaction({record: version}, {}, (record,)))
                if self._counter is None and (deleted or not deleted.found):  # its lease may have ended
                    self._apply_record_change(record, b"", deleted.revision)

    # --- totals in the engine
    async def _commit_in_counter(
        self, counter: CountingEngine, transaction: Transaction, limits: Mapping[str, int]
    ) -> Committed:
        loop = asyncio.get_running_loop()
        self._last_write_at = loop.time()
        if self._following is None:
            self._following = loop.create_task(self._end_when_idle(), name="store usage of an account")
        outcome = await counter.commit_within(transaction, self._records, limits)
        if isinstance(outcome, Excess) and loop.time() >= self._next_scan_at:
            self._next_scan_at = math.inf
            self._scan = loop.create_task(self._scan_stored_records(), name="stale usage records")
            await asyncio.wait([self._scan], timeout=STALE_WAIT_SECONDS)
            outcome = await counter.commit_within(transaction, self._records, limits)
        if isinstance(outcome, Excess):
            raise self._limit_error(*outcome)
        return outcome

    async def _scan_stored_records(self) -> None:
        clock, after, more = asyncio.get_running_loop().time, "", True
        started = clock()
        with contextlib.suppress(WetwareError):  # the next scan begins again
            while more:
                items, more, _ = await self._engine().page(self._records, after, MAX_PAGE_ITEMS)
                counted = {item.key: _parse_record(item.value, item.version) for item in items}
                await self._delete_stale_among(counted)
                after = items[-1].key if items else after
        self._next_scan_at = clock() + max(STALE_SCAN_SECONDS, _PAUSES_PER_SCAN * (clock() - started))

    async def _end_when_idle(self) -> None:
        clock = asyncio.get_running_loop().time
        while clock() < max(self._last_write_at + IDLE_SECONDS, self._next_scan_at):  # noqa: ASYNC110
            await asyncio.sleep(IDLE_SECONDS)
        self._on_idle()

    # --- the mirror of the writes through all nodes
    async def _ensure_records_are_watched(self) -> None:
        """Start watching the account's usage records if necessary, and wait until they are loaded."""
        loop = asyncio.get_running_loop()
        self._last_write_at = loop.time()
        if self._following is None or self._following.done():
            self._loaded = loop.create_future()
            self._following = loop.create_task(
                self._watch_usage_records(self._loaded), name="store usage of an account"
            )
        assert self._loaded is not None, "it is made with the task"
        await shield(self._loaded)

    async def _watch_usage_records(self, loaded: asyncio.Future[int]) -> None:
        loop = asyncio.get_running_loop()
        since = None
        try:
            while True:
                try:
                    if since is None:
                        since = await self._read_usage_records()
                        if not loaded.done():
                            loaded.set_result(since)
                    async with asyncio.timeout(IDLE_SECONDS):
                        events, since = await self._engine().events(self._records, since)
                except CompactedError:
                    since = None
                except TimeoutError:
                    if loop.time() - self._last_write_at >= IDLE_SECONDS:
                        return
                except WetwareError as error:
                    if not loaded.done():
                        loaded.set_exception(error)
                        return
                    await asyncio.sleep(_RETRY_INTERVAL_SECONDS)
                else:
                    for record, value, version in events:
                        self._apply_record_change(record, value or b"", version, from_watch=True)
        finally:
            if not loaded.done():
                loaded.set_exception(BrokenError("this node has stopped"))
                loaded.exception()  # otherwise asyncio logs it if no caller is waiting
            self._on_idle()

    async def _read_usage_records(self) -> int:
        """Read all of the account's usage records, and return the revision from which to watch them."""
        since, after, more = None, "", True
        found = {}
        while more:
            items, more, revision = await self._engine().page(self._records, after, 1000)
            since = revision if since is None else since
            for item in items:
                after = item.key
                found[after] = item
        for record in self._counted_keys.keys() - found.keys():
            self._apply_record_change(record, b"", self._counted_keys[record].version, from_watch=True)
        for record, item in found.items():
            self._apply_record_change(record, item.value, item.version, from_watch=True)
        assert since is not None, "there is a first page"
        return since

    def _apply_record_change(
        self, record: str, value: bytes, version: int, *, from_watch: bool = False
    ) -> None:
        """Apply a change of a record; an empty value is a deletion.

        A deleted record is kept as a tombstone until the watch reports the deletion, because the watch may
        deliver older writes first.
        """
        old = self._counted_keys.get(record)
        if old is not None and old.version > version:
            return
        if old is not None:
            self._add({old.key: -old.size})
        counted = _parse_record(value, version)
        if counted.key:
            self._counted_keys[record] = counted
            self._add({counted.key: counted.size})
        elif from_watch:
            self._counted_keys.pop(record, None)
        else:
            self._counted_keys[record] = counted


def _parse_record(value: bytes, version: int) -> _CountedKey:
    """Return what a record counts. An empty or invalid one counts nothing, for the empty key."""
    size, _, key = value.decode(errors="replace").partition(" ")
    return _CountedKey(key, int(size), version) if size.isdigit() else _CountedKey("", 0, version)
