"""Reads a snapshot of a store in PostgreSQL, and restores a backup into one.

A restore fills a table of its own, which replaces the empty store in one transaction. So an interrupted
restore leaves the store as it was, and the next one takes over.

Tests: `tests/kv/test_backup.py` and `test_postgres.py`.
"""

from __future__ import annotations

import secrets
import weakref
from typing import TYPE_CHECKING, Final, Self

from wetware.errors import LimitError, RemoteError
from wetware.kv.core.transaction import MAX_PAGE_ITEMS
from wetware.kv.postgres.connection import Connection
from wetware.kv.postgres.keys import Found, encode_key, key_range

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from wetware.kv.core.transaction import Item
    from wetware.kv.postgres.connection import Database
    from wetware.kv.postgres.writes import Writer

__all__ = ["PostgresRestore", "Snapshot"]

MAX_COMMIT_ATTEMPTS: Final = 10


class Snapshot:
    """Iterates over the pages of the store at one moment. It has a connection until it ends or is dropped."""

    def __init__(self, database: Database) -> None:
        self._connection = Connection(database)
        self._close = weakref.finalize(self, self._connection.close)
        self._close.atexit = False
        self._after = ""

    async def begin(self, writer: Writer) -> tuple[int, int]:
        """Fix the moment, and return its revision and its number of keys."""
        try:
            await self._connection.begin_snapshot()
            revision, keys = await self._connection.row(
                "select revision, keys from @.totals order by revision desc limit 1"
            )
            await writer.write([])  # the moment is durable after any later write
        except BaseException:
            self._close()
            raise
        return revision, keys

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Sequence[Item]:
        if not self._close.alive:
            raise StopAsyncIteration
        rows = await self._connection.rows(
            "select * from @.page($1, $2, $3, 0, 0, true)", *key_range("", self._after), MAX_PAGE_ITEMS
        )
        items, is_cut, _, _ = Found.of(rows)
        if is_cut:
            self._after = items[-1].key
        else:
            self._close()
        return items


class PostgresRestore:
    """A `RestoreTarget` that restores one backup of at most `max_bytes`, or of any size if that is 0."""

    def __init__(self, connection: Connection, max_bytes: int, on_write: Callable[[int], None]) -> None:
        self._connection = connection
        self._max_bytes = max_bytes
        self._on_write = on_write
        self._token = secrets.token_hex(8)
        self._keys = self._size = 0

    async def start(self, check_empty: Callable[[], Awaitable[None]]) -> None:
        """See `RestoreTarget.start`."""
        self._check_empty = check_empty
        await check_empty()
        await self._connection.row("select @.begin_restore($1)", self._token, is_write=True)

    async def add(self, items: Sequence[Item]) -> None:
        """See `RestoreTarget.add`."""
        rows = [(encode_key(item.key), item.version, item.created, item.value) for item in items]
        self._keys += len(rows)
        self._size += sum(len(key) + len(value) for key, _, _, value in rows)
        if 0 < self._max_bytes < self._size:
            raise LimitError(
                f"the backup exceeds the store's limit of {self._max_bytes} bytes: raise quota= in --store",
                limit="store",
                used=self._size,
                allowed=self._max_bytes,
            )
        if rows:
            await self._connection.row(
                "select @.add_restored($1, $2, $3, $4, $5)",
                self._token,
                *zip(*rows, strict=True),
                is_write=True,
            )

    async def commit(self, floor: int) -> None:
        """See `RestoreTarget.commit`."""
        for _ in range(MAX_COMMIT_ATTEMPTS):
            (checked,) = await self._connection.row("select @.durable()")
            await self._check_empty()  # the store has accepted writes during the upload
            (is_done,) = await self._connection.row(
                "call @.finish_restore($1, $2, $3, $4, $5, null)",
                *(self._token, checked, floor, self._keys, self._size),
                is_write=True,
            )
            if is_done:
                self._on_write(floor)
                return
        raise RemoteError("another client writes to the store: stop that client, and restore again")

    async def abort(self) -> None:
        """See `RestoreTarget.abort`."""
        await self._connection.row("select @.abort_restore($1)", self._token, is_write=True)
