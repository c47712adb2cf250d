"""Reads the records of one queue: the part that jobs and durable functions have in common."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import re
from functools import partial
from itertools import batched
from typing import TYPE_CHECKING, ClassVar, Final, TypeVar

from wetware.base.keyword_arguments import to_seconds
from wetware.base.values import plain_data
from wetware.errors import LocalError
from wetware.kv.client import Store, item_from_message
from wetware.kv.core.transaction import MAX_PAGE_ITEMS, MAX_TRANSACTION_BYTES, CompactedError, Item
from wetware.sandbox.result import replaced
from wetware.sandbox.result_values import unread_field
from wetware.work.core.records import ATTEMPT_HISTORY_PREFIX, DONE_PREFIX, JOB_PREFIX
from wetware.work.core.waiting import WAITING_REASON_PREFIX, WaitingReason
from wetware.work.job_records import read_attempts, read_result_and_blob
from wetware.work.node.names import read_single_file_blob
from wetware.work.results import read_value

if TYPE_CHECKING:
    import datetime as dt
    from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Sequence

    from wetware.kv.core.transaction import Event
    from wetware.work.access import Access
    from wetware.work.job_types import Attempt, JobResult

__all__ = ["QueueRecords"]

T = TypeVar("T")

_BATCHING_THRESHOLD_JOBS: Final = 32
"""The number of unfinished jobs above which `results` fetches changes in batches."""
_MAX_LISTED_TASKS: Final = 100
"""How much of a backlog `results` reads at a time. It only needs to know whether any task is left."""
_RECORDS_PER_READ: Final = 250
MAX_KEPT_RESULT_BYTES: Final = 4 << 20
"""How much of its listing `results` keeps, so that it need not read those results twice."""
BATCHING_INTERVAL_SECONDS: Final = 0.05
"""The time between two requests for changes. One response per change would slow the node down."""

_log: Final = logging.getLogger("wetware.jobs")


class QueueRecords:
    """The records under `work/ACCOUNT/NAME/`.

    Args:
        access: the connection to the account's work.
        name: the name of the queue.
    """

    # The key prefixes of unfinished tasks, results and attempts. Durable functions override them.
    _tasks: ClassVar[str] = JOB_PREFIX
    _results: ClassVar[str] = DONE_PREFIX
    _attempts: ClassVar[str] = ATTEMPT_HISTORY_PREFIX

    def __init__(self, access: Access, name: str) -> None:
        self.name = name
        self._access = access
        self._warned: set[str] = set()

    async def _send_request(self, request: Callable[[Store], Awaitable[T]]) -> T:
        return await self._access.call_with_record_store(lambda work: request(work.narrowed(f"{self.name}/")))

    async def _pages(self, prefix: str, since: int = 0) -> AsyncIterator[list[Item]]:
        """Yield the records with a prefix whose version is above `since`, one page at a time."""

        async def listed(store: Store) -> tuple[list[Item], bool]:
            page = await store.capability.list(prefix=prefix, after=after, since=max(since, 0))
            return [*map(item_from_message, page.items)], page.more

        after, more = "", True
        while more:
            items, more = await self._send_request(listed)
            if items:
                after = items[-1].key
                yield items

    async def _list_records(self, prefix: str) -> list[Item]:
        return [item async for page in self._pages(prefix) for item in page]

    async def _with_attempts(self, items: Sequence[Item]) -> AsyncIterator[tuple[Item, Item | None]]:
        """Pair tasks or results with the records of their attempts."""
        for batch in batched(items, _RECORDS_PER_READ, strict=False):
            keys = [self._attempts + item.key.partition("/")[2] for item in batch]
            found = await self._get(*keys)
            for item, key in zip(batch, keys, strict=True):
                yield item, found.get(key)

    async def _results_by_key(self) -> AsyncIterator[tuple[Item, Item | None]]:
        """Yield each result with its attempts."""
        async for page in self._pages(self._results):
            async for pair in self._with_attempts(page):
                yield pair

    async def _results_by_version(self, after: int, until: int) -> AsyncIterator[tuple[Item, Item | None]]:
        """Yield the results in a range of versions with their attempts, oldest first.

        The store lists by key, so this sorts the keys. Beyond a small listing, it reads the values again.
        """
        listed: list[tuple[int, str, int]] = []
        kept: dict[str, Item] = {}
        size = 0
        async for page in self._pages(self._results, after):
            listed += [(item.version, item.key, len(item.value)) for item in page if item.version <= until]
            if (size := size + sum(len(item.value) for item in page)) <= MAX_KEPT_RESULT_BYTES:
                kept |= {item.key: item for item in page}
        listed.sort(reverse=True)
        while listed:
            batch, size = dict[str, int](), 0
            while listed and len(batch) < _RECORDS_PER_READ and size < MAX_TRANSACTION_BYTES:
                version, key, length = listed.pop()
                batch[key], size = version, size + length
            found = {key: kept.pop(key) for key in batch if key in kept}
            if missing := batch.keys() - found.keys():
                found |= await self._get(*missing)
            # A result that has changed since the listing is left to the watch.
            unchanged = [found[key] for key in batch if key in found and found[key].version == batch[key]]
            async for pair in self._with_attempts(unchanged):
                yield pair

    async def _some_unfinished(self) -> tuple[set[str], bool]:
        """Return the keys of some unfinished tasks, and whether there are more."""

        async def listed(store: Store) -> tuple[set[str], bool]:
            page = await store.capability.list(prefix=self._tasks, limit=_MAX_LISTED_TASKS)
            return {item.key for item in page.items}, page.more

        return await self._send_request(listed)

    async def _get(self, *keys: str) -> dict[str, Item]:
        """Read the given keys at a single revision, and return the existing records by key."""

        async def get(store: Store) -> dict[str, Item]:
            return {
                each.key: item_from_message(each) for each in (await store.capability.get(keys=keys)).items
            }

        return await self._send_request(get)

    async def _records_by_key(self, kind: str) -> dict[str, Item]:
        return {item.key.removeprefix(kind): item for item in await self._list_records(kind)}

    async def waiting(self) -> list[WaitingReason]:
        """Return the reasons that nodes have reported for not starting this queue's jobs or schedules."""
        found = []
        for item in await self._list_records(WAITING_REASON_PREFIX):
            with contextlib.suppress(LocalError):
                found.append(WaitingReason.read(item.value))
        return found

    async def warn_if_waiting(self) -> None:
        """Log a warning for each newly reported reason why this queue's work cannot start."""
        for each in await self.waiting():
            if not each.is_routine:
                self.warn(str(each))

    def warn(self, reason: str) -> None:
        """Log why this queue's work cannot start. Each reason is logged once, and an empty one is ignored."""
        kind = re.sub(r"\b\d+\b", "", reason)  # a pid or an amount changes from job to job
        if reason and kind not in self._warned:
            self._warned.add(kind)
            _log.warning("work in the queue %r has to wait or run elsewhere: %s", self.name, reason)

    async def result(self, key: str, *, wait: float | str | dt.timedelta = 0.0) -> JobResult | None:
        """Return the result of a job, or None if it has none (`state` explains why) after the time `wait`."""
        if seconds := to_seconds("wait", wait):
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._wait_until_ended(key), seconds)
        found = await self._get(f"{self._results}{key}", f"{self._attempts}{key}")
        done = found.get(f"{self._results}{key}")
        return (
            None
            if done is None
            else await self._load_result_with_attempts(done, found.get(f"{self._attempts}{key}"))
        )

    async def _wait_until_ended(self, key: str) -> None:
        while True:
            since = await self._send_request(Store.revision)
            if not await self._get(task := f"{self._tasks}{key}"):
                return
            await self.warn_if_waiting()
            with contextlib.suppress(CompactedError):
                await self._send_request(partial(Store.changes, prefix=task, since=since))

    async def results(self, after: int = 0, *, follow: bool = False) -> AsyncGenerator[JobResult, None]:
        """Yield the stored results, oldest first, and then each new one as its job finishes.

        Args:
            after: a cursor: the `version` of the last result that the caller has processed.
            follow: keep waiting when no job is left. By default, iteration ends with the last job.
        """
        loop, revision = asyncio.get_running_loop(), await self._send_request(Store.revision)
        while True:
            unfinished, more = await self._some_unfinished()
            # A listing is not a snapshot: it could include a new result and miss an older one, which a caller
            # that resumes from the newer version would never see. So results after `since` are left to the
            # watch.
            since = await self._send_request(Store.revision)
            listed, runs = False, dict[str, Item]()
            async for item, its_runs in self._results_by_version(after, since):
                listed, after = True, item.version
                yield await self._load_result_with_attempts(item, its_runs)
            if unfinished:
                await self.warn_if_waiting()
            if not (unfinished or follow or listed):  # after a yield, `unfinished` may be out of date
                return
            with contextlib.suppress(CompactedError):
                while unfinished or follow:
                    requested = loop.time()
                    events, revision = await self._send_request(
                        partial(Store.changes, prefix="", since=revision)
                    )
                    for key, value, version in events:
                        if key.startswith(self._attempts) and value is not None:  # it precedes its result
                            runs = {key.removeprefix(self._attempts): Item(key, value, version, 0)}
                        elif key.startswith(WAITING_REASON_PREFIX) and value is not None:
                            await self.warn_if_waiting()
                        elif key.startswith(self._results) and value is not None and version > since:
                            after, its_runs = version, runs.get(key.partition("/")[2])
                            yield await self._load_result_with_attempts(
                                Item(key, value, version, 0), its_runs
                            )
                        elif key.startswith(self._tasks):
                            (unfinished.discard if value is None else unfinished.add)(key)
                    if more and not unfinished:
                        unfinished, more = await self._some_unfinished()
                    if (more or len(unfinished) > _BATCHING_THRESHOLD_JOBS) and not _may_be_full_page(events):
                        await asyncio.sleep(requested + BATCHING_INTERVAL_SECONDS - loop.time())
            # The caller may have added jobs while it handled a result, so list again after any change.
            watched, revision = revision, await self._send_request(Store.revision)
            if watched == revision and not unfinished and not follow:
                return

    async def _load_result(
        self, key: str, version: int, content: bytes, attempts: tuple[Attempt, ...] = ()
    ) -> JobResult:
        """Decode a result, and fetch its value, images and files if they are stored as a blob."""
        result, cid = read_result_and_blob(key, version, content, attempts)
        if cid:
            found = plain_data.decode(await self._access.blobs(partial(read_single_file_blob, cid)))
            value = unread_field(result) if found["value"] is None else read_value(found["value"])
            return replaced(result, value=value, display=found["display"], files=found.get("files", {}))
        return result

    async def _load_result_with_attempts(self, done: Item, runs: Item | None) -> JobResult:
        return await self._load_result(done.key, done.version, done.value, read_attempts(runs, done.version))


def _may_be_full_page(events: list[Event]) -> bool:
    """Return whether a watch response is so large that more changes may already be waiting."""
    size = sum(len(event.value) for event in events if event.value)
    return len(events) > MAX_PAGE_ITEMS // 2 or size > MAX_TRANSACTION_BYTES // 2
