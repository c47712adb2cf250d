"""The bytes that accounts hold in a store, and their limits.

    key of the store     held/ACCOUNT/HASH, among wetware's own records; written together with KEY
    value                the bytes of KEY and of its value, and KEY

Rules that hold here:

1. A key counts for the account that wrote it last, through whichever node, until it is deleted; so each node
   follows the records of the limited accounts that write through it (test_a_limit_holds_at_all_nodes).
2. What is under way through other nodes at the same moment is not seen: a limit can be passed by that much.
3. A record holds as long as its key has the record's version. Before a write is refused, the records of keys
   that somebody else has written since are deleted (test_what_others_write_over_frees_room).
4. Accounts without a limit are not counted: their writes cost nothing more.

The named tests are in `tests/kv/test_store_usage.py`.
"""

from __future__ import annotations

import asyncio
from hashlib import sha256
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.errors import BrokenError, LimitError, WetwareError
from wetware.kv.core.transaction import (
    MAX_KEYS,
    MAX_TRANSACTION,
    Committed,
    CompactedError,
    Transaction,
    key_size,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from wetware.kv.engine import Engine

__all__ = ["Usage"]

IDLE: Final = 60.0
"""Seconds after an account's last write in which its records are still followed."""
_NAMED_BLOBS: Final = ".ww/blobs/"
_PAUSE: Final = 1.0
"""Seconds before the store is asked again after a failure."""


class _Held(NamedTuple):
    """A key that counts for the account: its bytes, and the version of its record."""

    key: str
    size: int
    version: int


class Usage:
    """The bytes that an account holds.

    Args:
        engine: returns the engine.
        account: the name of the account.
        records: the beginning of the keys of its records.
        over: called when the account has not written for `IDLE` seconds.
    """

    def __init__(
        self, engine: Callable[[], Engine], account: str, records: str, over: Callable[[], object]
    ) -> None:
        self._engine = engine
        self._account = account
        self._records = records
        self._over = over
        self._held: dict[str, _Held] = {}  # by the name of the record
        self._totals: dict[str, int] = {}  # by the prefix of a limit; with what is under way
        self._known: asyncio.Future[int] | None = None
        self._following: asyncio.Task[None] | None = None
        self._written = 0.0

    def close(self) -> None:
        """Stop following the records."""
        if self._following is not None:
            self._following.cancel()

    # --- writing
    async def commit(self, transaction: Transaction, limits: Mapping[str, int], more: int) -> Committed:
        """Commit a transaction of the account, if it stays within its limits.

        Args:
            transaction: the transaction.
            limits: the most bytes of the account's keys, by the prefix with which these begin.
            more: the number of writes in the transaction that are not the account's, which come last.

        Raises:
            LimitError: a limit would be passed.
        """
        puts, deletes = transaction.puts, transaction.deletes
        own = list(puts)[: len(puts) - more]
        if 2 * (len(own) + len(deletes)) + more > MAX_KEYS:
            raise LimitError(
                f"an account with a limit on its bytes in the store writes at most {MAX_KEYS // 2} keys "
                f"together, and not {len(own) + len(deletes)}: make several transactions",
                limit="keys of a transaction",
            )
        await self._follow()
        sizes = {key: key_size(key) + len(puts[key]) for key in own} | dict.fromkeys(deletes, 0)
        for key in own if more else ():  # the record of the blobs that a value names counts with its key
            sizes[key] += len(puts.get(_NAMED_BLOBS + key, b""))
        if self._excess(sizes, limits) is not None:
            await self._drop_stale()
            if (excess := self._excess(sizes, limits)) is not None:
                raise self._refusal(*excess)
        growth = {key: max(size - self._size(key), 0) for key, size in sizes.items()}
        records = {self._record(key): f"{sizes[key]} {key}".encode() for key in own}
        gone = tuple(map(self._record, deletes))
        self._add(growth)  # so that writes at the same time do not use the same room
        try:
            committed = await self._engine().commit(
                transaction._replace(puts={**puts, **records}, deletes=(*deletes, *gone))
            )
        finally:
            self._add({key: -size for key, size in growth.items()})
        if committed:
            for record, value in records.items():
                self._take(record, value, committed.revision)
            for record in self._held.keys() & gone:
                self._take(record, b"", committed.revision)
        return committed

    def _record(self, key: str) -> str:
        """The key of a record: of one length, as that of the longest key has to fit."""
        return self._records + sha256(key.encode()).hexdigest()[:32]

    def _size(self, key: str) -> int:
        held = self._held.get(self._record(key))
        return 0 if held is None else held.size

    def _excess(self, sizes: Mapping[str, int], limits: Mapping[str, int]) -> tuple[str, int, int] | None:
        """The limit that new sizes of keys would pass: its prefix, the bytes then, the most bytes."""
        for prefix, most in limits.items():
            if prefix not in self._totals:
                self._totals[prefix] = sum(
                    held.size for held in self._held.values() if held.key.startswith(prefix)
                )
            growth = sum(size - self._size(key) for key, size in sizes.items() if key.startswith(prefix))
            if growth > 0 and self._totals[prefix] + growth > most:
                return prefix, self._totals[prefix] + growth, most
        return None

    def _refusal(self, prefix: str, used: int, most: int) -> LimitError:
        where = f" below {prefix!r}" if prefix else ""
        name = f"store:{prefix}" if prefix else "store"
        return LimitError(
            f"the account {self._account} may hold {most} bytes of the store{where}, and would hold {used}: "
            f"delete keys that it has written, keep large values as blobs, or have who runs this node raise "
            f"the limit {name!r} in its policy",
            limit=name,
            used=used,
            allowed=most,
        )

    def _add(self, sizes: Mapping[str, int]) -> None:
        for prefix in self._totals:
            self._totals[prefix] += sum(size for key, size in sizes.items() if key.startswith(prefix))

    async def _drop_stale(self) -> None:
        """Delete the records of keys that somebody else has written, or deleted, since (rule 3)."""
        left = sorted(self._held.items())
        while left:
            some, size = dict[str, _Held](), 0
            while left and len(some) < MAX_KEYS and size < MAX_TRANSACTION:
                some.update([left.pop()])
                size += next(reversed(some.values())).size
            expected = {held.key: held.version for held in some.values() if held.size}
            outcome = await self._engine().commit(Transaction(expected))  # which changes nothing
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
                if deleted or not deleted.found:  # it may have ended with its lease
                    self._take(record, b"", deleted.revision)

    # --- what all nodes have written
    async def _follow(self) -> None:
        """Wait until the records are known, and have them followed from now on."""
        loop = asyncio.get_running_loop()
        self._written = loop.time()
        if self._following is None or self._following.done():
            self._known = loop.create_future()
            self._following = loop.create_task(self._keep_up(self._known), name="an account's bytes")
        assert self._known is not None, "it is made with the task"
        await asyncio.shield(self._known)

    async def _keep_up(self, known: asyncio.Future[int]) -> None:
        loop = asyncio.get_running_loop()
        since = None
        try:
            while True:
                try:
                    if since is None:
                        since = await self._read()
                        if not known.done():
                            known.set_result(since)
                    async with asyncio.timeout(IDLE):
                        events, since = await self._engine().events(self._records, since)
                except CompactedError:
                    since = None
                except TimeoutError:
                    if loop.time() - self._written >= IDLE:
                        return
                except WetwareError as error:
                    if not known.done():
                        known.set_exception(error)
                        return
                    await asyncio.sleep(_PAUSE)
                else:
                    for record, value, version in events:
                        self._take(record, value or b"", version, told=True)
        finally:
            if not known.done():
                known.set_exception(BrokenError("this node has stopped"))
                known.exception()  # asyncio would log it where nobody waits
            self._over()

    async def _read(self) -> int:
        """Read all records; returns the revision from which on changes are to be followed."""
        since, after, more = None, "", True
        found = {}
        while more:
            items, more, revision = await self._engine().page(self._records, after, 1000)
            since = revision if since is None else since
            for item in items:
                after = item.key
                found[after] = item
        for record in self._held.keys() - found.keys():
            self._take(record, b"", self._held[record].version, told=True)
        for record, item in found.items():
            self._take(record, item.value, item.version, told=True)
        assert since is not None, "there is a first page"
        return since

    def _take(self, record: str, value: bytes, version: int, *, told: bool = False) -> None:
        """Note a record; empty: it was deleted.

        Until the change itself is told, a deletion is remembered: an earlier change may be told after it.
        """
        old = self._held.get(record)
        if old is not None and old.version > version:
            return
        if old is not None:
            self._add({old.key: -old.size})
        size, _, key = value.decode(errors="replace").partition(" ")
        if size.isdigit():
            self._held[record] = _Held(key, int(size), version)
            self._add({key: int(size)})
        elif told:
            self._held.pop(record, None)
        else:
            self._held[record] = _Held("", 0, version)
