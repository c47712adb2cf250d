"""Reads a key's rows for one run of a method, and tells the runs that are reading about this node's commits.

Invariants:

1. A read returns the rows as of the run's start, or ends the run like a crash. The method never gets that
   error: its handlers could undo calls that the next run takes for done.
2. The node chooses the prefix of the records, so a process reaches only the rows of its running turn.

Tests: `tests/durable_actors/test_rows.py` and `test_durable_simulation.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.turns import MAX_ROW_KEY_BYTES
from wetware.durable_actors.core.row_view import RowView
from wetware.errors import BrokenError, ClosedError, LimitError, LocalError
from wetware.kv.core.transaction import MAX_PAGE_ITEMS
from wetware.schema.actors_capnp import Rows_Server

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Iterator

    from wetware.durable_actors.core.turn import Outcome, Seen
    from wetware.durable_actors.node.account_records import AccountRecords
    from wetware.kv.core.transaction import Committed
    from wetware.schema.actors_capnp import Rows_GetResults_Fields, Rows_ScanResults_Fields

__all__ = ["RowReader", "RowViews", "RowsServer", "StaleRowsError", "checked_row_key"]

_MAX_CONCURRENT_READS: Final = 16


class StaleRowsError(LocalError):
    """The rows of a run's start are no longer available."""


def checked_row_key(key: str) -> str:
    """Return an encoded key that a process has sent, or the start of one. Raises `LocalError`."""
    if len(key) > MAX_ROW_KEY_BYTES or len(key.encode()) > MAX_ROW_KEY_BYTES:
        raise LocalError(f"the key of a row can have {MAX_ROW_KEY_BYTES} bytes: use a shorter one")
    return key


class RowViews:
    """The views of one class's running read-only methods on this node."""

    def __init__(self, records: AccountRecords) -> None:
        self._records = records
        self._views: dict[str, set[RowView]] = {}  # by key
        self._commits: dict[str, asyncio.Event] = {}  # by key: the end of the one in flight

    @contextlib.contextmanager
    def following(self, key: str) -> Iterator[RowView]:
        """Yield a view that learns of the commits that begin from now on."""
        views = self._views.setdefault(key, set())
        views.add(view := RowView())
        try:
            yield view
        finally:
            views.remove(view)
            if not views:
                del self._views[key]

    async def wait_for_commit(self, key: str) -> None:
        """Wait for the outcome of the commit that this node has in flight, if any."""
        if (ended := self._commits.get(key)) is not None:
            await ended.wait()

    async def commit(
        self, key: str, seen: Seen, outcome: Outcome, commit: Callable[[], Awaitable[Committed]]
    ) -> Committed:
        """Make a turn's commit, and give the views what it replaces."""
        if not (seen.head.has_rows and outcome.changes_key) or outcome.is_deleted:
            return await commit()
        ended = self._commits[key] = asyncio.Event()
        try:
            views = list(self._views.get(key, ()))
            replaced = dict.fromkeys([seen.rows(key) + row for row in outcome.rows], b"") if views else {}
            try:
                found = (await self._records.get(replaced))[0] if replaced else {}
            except LimitError:  # no view could keep that much
                return await commit()
            replaced |= {record: item.value for record, item in found.items()}
            if committed := await commit():
                for view in views:
                    view.on_commit(seen.version(seen.keys.head(key)), committed.revision, replaced)
            return committed
        finally:
            ended.set()
            if self._commits.get(key) is ended:
                del self._commits[key]


class RowReader:
    """The stored rows of one run, by their encoded keys. They can be read during `running`."""

    def __init__(self, records: AccountRecords, views: RowViews, key: str, seen: Seen, view: RowView) -> None:
        self._failure: StaleRowsError | BrokenError | ClosedError | None = None
        self._records = records
        self._views = views
        self._key = key
        self._head = seen.keys.head(key)
        self._prefix = seen.rows(key)
        self._revision = seen.revision
        self._view = view
        self._slots = asyncio.Semaphore(_MAX_CONCURRENT_READS)
        self._run = asyncio.timeout(None)
        self._ended = asyncio.Event()

    @contextlib.asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Cancel the block if a read fails. Raises `StaleRowsError`, `BrokenError` or `ClosedError` then."""
        try:
            async with self._run:
                yield
        except TimeoutError:
            if self._failure is None:
                raise
        finally:
            self._ended.set()
        if self._failure is not None:
            raise self._failure

    async def get(self, row: str) -> bytes:
        """Return a row's value; empty if it does not exist."""
        record = self._prefix + checked_row_key(row)
        async with self._reading():
            item = (await self._records.get([record]))[0].get(record)
            if item is not None and item.version <= self._revision:  # it has not changed since
                return item.value
            await self._check_view()
        return self._view.replaced.get(record, b"" if item is None else item.value)

    async def scan(
        self, prefix: str, after: str, limit: int, *, reverse: bool
    ) -> tuple[dict[str, bytes], str]:
        """Return a page of rows in any order, and the `after` of the next page; empty if there is none."""
        start = self._prefix + checked_row_key(prefix)
        position = after and self._prefix + checked_row_key(after)
        read = self._records.page_back if reverse else self._records.page
        async with self._reading():
            items, more = await read(start, position, min(max(limit, 1), MAX_PAGE_ITEMS))
            await self._check_view()
        end = next(reversed(items)) if more else ""
        rows = {record: item.value for record, item in items.items()}
        low, high = (end, position) if reverse else (position, end)
        for record, value in self._view.replaced.items():
            is_in_page = low <= record and (not high or record <= high) and record != position
            if is_in_page and record.startswith(start):
                rows[record] = value
        found = {record.removeprefix(self._prefix): value for record, value in rows.items() if value}
        return found, end.removeprefix(self._prefix)

    @contextlib.asynccontextmanager
    async def _reading(self) -> AsyncIterator[None]:
        async with self._slots:
            if self._ended.is_set():
                raise LocalError("rows can be read only while their key's method runs")
            try:
                yield
            except (StaleRowsError, BrokenError, ClosedError) as error:
                if self._failure is None and not self._ended.is_set():
                    self._failure = error
                    self._run.reschedule(0.0)
                await self._ended.wait()
                raise

    async def _check_view(self) -> None:
        heads, _ = await self._records.page(self._head, limit=1, values=False)
        version = heads[self._head].version if heads else 0
        if not self._view.covers(version):
            await self._views.wait_for_commit(self._key)  # the store may have applied it already
        if not self._view.covers(version):
            raise StaleRowsError("the rows have changed since this call began, so it runs again")


class RowsServer(Rows_Server):
    """Offers a `RowReader` to a process."""

    __slots__ = ("_reader",)

    def __init__(self, reader: RowReader) -> None:
        self._reader = reader

    async def get(self, *, key: str, context: object) -> Rows_GetResults_Fields:
        return {"value": await self._reader.get(key)}

    async def scan(
        self, *, prefix: str, after: str, limit: int, reverse: bool, context: object
    ) -> Rows_ScanResults_Fields:
        rows, following = await self._reader.scan(prefix, after, limit, reverse=reverse)
        return {"keys": list(rows), "values": list(rows.values()), "next": following}
