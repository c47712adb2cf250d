"""Jobs: work that a cluster keeps until some node has done it, whatever becomes of whoever has asked.

    jobs = await client.jobs("summaries")                 # node.jobs(…) for an embedder
    await jobs.use(summarise, max_attempts=2)                   # a function, source, or a program's file
    await jobs.add({"ada": ["/data", "ada"], …})          # a key twice is one job
    async for done in jobs.results(after=last): ...       # from any machine, at any time

Rules that hold here:

1. All of it lies in the cluster's store: there is no driver (`work/core/records.py`).
2. A result is told once to whoever goes on from the version of the last one (test_results_go_on).
3. What outlives its caller cannot call the caller: jobs are given names and data, never functions or objects
   (test_what_jobs_are_not_given).

The named tests are in `tests/work/test_jobs.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Final, TypeVar, Unpack

from wetware.base import plain_data
from wetware.base.renamed import renamed_keywords
from wetware.errors import LocalError, WetwareError
from wetware.kv.client import Store, item_of
from wetware.kv.core.transaction import MAX_KEYS, CompactedError, Item
from wetware.process.reasons import Killed
from wetware.services.blobs.client import Blobs
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.spawn.host_objects import exported
from wetware.work.core.records import (
    DONE,
    JOB,
    OLD,
    PROGRAM,
    RUNS,
    TURN,
    USE,
    Job,
    Runs,
    Task,
    Use,
    has_later_names,
)
from wetware.work.core.records import ITEM as ITEM_BLOB
from wetware.work.core.replicas import SERVICE
from wetware.work.core.timetable import EVERY, Times, begin, standard_cron
from wetware.work.core.waiting import WAITING, Waiting
from wetware.work.guest_objects import QueueObject
from wetware.work.job_checks import (
    check_integer,
    check_key,
    check_size,
    check_types,
    distinct_keys,
    files_of,
    items_of,
    rate_of,
    source_of,
)
from wetware.work.job_records import read_attempts, read_keep, read_result, read_runs, read_state
from wetware.work.job_types import Attempt, JobResult, JobSpec, JobState
from wetware.work.node.names import content_of
from wetware.work.results import pack, unpack
from wetware.work.stored_spec import blobs_in, seconds_of, stored_spec

if TYPE_CHECKING:
    import datetime as dt
    from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Iterable
    from zoneinfo import ZoneInfo

    from wetware.capnp.runtime import Server
    from wetware.work.access import Access

__all__ = ["Attempt", "JobResult", "JobSpec", "JobState", "Jobs"]

T = TypeVar("T")

MOST_PROGRAM: Final = 512 * 1024
"""The most bytes of a program."""
INLINE: Final = 256 * 1024
"""The most bytes of an item that the store itself keeps; a larger one is a blob."""
MOST: Final = 16 * 1024 * 1024
"""The most bytes of what a job is given."""
_MANY: Final = 32
"""Jobs that are left, beyond which changes gather."""
_GATHER: Final = 0.02
"""Seconds in which changes gather while many jobs are left: an answer for each would slow the node."""
_AT_ONCE: Final = MAX_KEYS // 4
"""Jobs of one transaction, which names two keys of each to compare and writes one, or deletes four."""


_ORDER_STEP: Final = 1e-6
"""Seconds between the due times of jobs that are added together, which stores their order."""
_TIME_IN_KEY: Final = len(" 2026-12-23T03:00:00Z")
_KINDS_OF_A_JOB: Final = (JOB, DONE, OLD, ITEM_BLOB, RUNS)

_log: Final = logging.getLogger("wetware.jobs")


class Jobs:
    """A queue of jobs.

    Args:
        access: the ways to the account's work.
        name: the name of the queue.
    """

    _tasks: ClassVar[str] = JOB
    _results: ClassVar[str] = DONE
    """The beginnings of the keys of what is to be done, and of results; `functions.py` has others."""

    def __init__(self, access: Access, name: str) -> None:
        check_types(str, name=name)
        if not name or "/" in name:
            raise LocalError(f"invalid queue name {name!r}: use a non-empty string without a slash")
        check_key("", name, reserve=1)
        self.name = name
        self._access = access
        self._warned: set[str] = set()
        self._used = False

    @property
    def capability(self) -> Server:
        """The object that a program gets where this is among its `capabilities`: see `QueueObject`."""
        return exported(QueueObject(self))

    async def _ask(self, question: Callable[[Store], Awaitable[T]]) -> T:
        return await self._access.work(lambda work: question(work.narrowed(f"{self.name}/")))

    async def _items(self, prefix: str) -> list[Item]:
        async def listed(store: Store) -> list[Item]:
            return [item async for item in store.items(prefix)]

        return await self._ask(listed)

    @renamed_keywords(tries="max_attempts", at_once="concurrency")
    async def use(
        self,
        program: str | Path | Callable[[Any], Any],
        *,
        max_attempts: int = 1,
        concurrency: int | None = None,
        rate: float | str | None = None,
        keep: float | str | dt.timedelta | None = None,
        **spec: Unpack[JobSpec],
    ) -> None:
        """Set the program and the settings of the queue. They apply to waiting jobs and stored results, too.

        Args:
            program: Python source, which finds the job's item as `item`; a plain function, which is called
                with the item; or the file of a program, whose arguments are the item: a text, or a list of
                texts.
            max_attempts: how often a job may start: it is retried if it fails or its node is lost.
            concurrency: the maximum number of jobs that run at a time in the whole cluster.
            rate: the most jobs that are begun in a second; or a text such as "10/m".
            keep: the time for which results are kept, such as "7 days"; by default until they are removed.
            **spec: what each job is given: see `JobSpec`.

        Raises:
            LocalError: something cannot be kept for later, or the file cannot be read.
            LimitError: the program is too large.
        """
        kept = stored_spec(spec, JobSpec, "use")
        check_integer("max_attempts", max_attempts, 1)
        if concurrency is not None:
            check_integer("concurrency", concurrency, 1)
        files_of(kept.get("files") or {})
        source, suffix = await source_of(program, kept)
        use = Use(
            source,
            suffix,
            kept,
            max_attempts,
            concurrency or 0,
            0.0 if rate is None else rate_of(rate),
            0.0 if keep is None else seconds_of(keep),
            named=has_later_names(kept, "capabilities"),
            grants="grants" in kept,
        )
        content = use.content()
        check_size("the program of a queue", content, MOST_PROGRAM)
        before = await self._get(USE, PROGRAM)
        self._used = True
        if [item.value for item in before.values()] == [content]:
            return
        other = PROGRAM if use.kind == USE else USE
        # The results go first: if this call is interrupted, repeating it finds the old setting and goes on.
        if use.keep != next((read_keep(item) for item in before.values()), None):
            await self._set_expiry(use.keep)
        change = partial(
            Store.commit, expect={SERVICE: 0}, put={use.kind: content}, delete=[other], blobs=blobs_in(kept)
        )
        if not await self._ask(change):
            raise LocalError(f"{self.name!r} is the name of a service: give the queue another one")

    async def _set_expiry(self, keep: float) -> None:
        """Make the stored results expire `keep` seconds after their end; with 0, never."""
        if not keep:
            await self._delete([item.key for item in await self._items(OLD)])
            return
        runs, done = await self._by_key(RUNS), list((await self._by_key(DONE)).items())
        for first in range(0, len(done), _AT_ONCE):
            some = dict(done[first : first + _AT_ONCE])
            while some:
                put = {}
                for key, item in some.items():
                    ends = [attempt.ended for attempt in read_attempts(runs.get(key), item.version)]
                    put[f"{OLD}{key}"] = Task(due=((ends and ends[-1]) or time.time()) + keep).content()
                expect = {item.key: item.version for item in some.values()}
                if outcome := await self._ask(partial(Store.commit, expect=expect, put=put)):
                    break
                some = {item.key.removeprefix(DONE): item for item in outcome.found}

    async def add(
        self,
        jobs: Mapping[str, Any] | Iterable[str],
        *,
        priority: int = 0,
        delay: float | str | dt.timedelta = 0.0,
        files: Mapping[str, Mapping[str, bytes | str]] | None = None,
    ) -> int:
        """Add jobs, which start in this order. Return how many of them are new.

        Args:
            jobs: the item of each job, by key; or keys alone, each of which is its job's item. A key that
                already has a job or a result is ignored.
            priority: jobs with a higher priority start first.
            delay: how long the jobs wait before they may start.
            files: the files of single jobs, by key and file name, in addition to those of the queue.

        Raises:
            LocalError: an argument is invalid; no job was added.
            LimitError: an item is too large, or the store is full. Jobs are added in batches; the message
                says how many were added before the store filled up.
        """
        items = items_of(self.name, jobs)
        check_integer("priority", priority)
        due = time.time() + seconds if (seconds := seconds_of(delay)) else 0.0
        check_types(Mapping, files=files or {})
        if (files or {}).keys() - items.keys():
            raise LocalError("invalid files: use files={KEY: {NAME: CONTENT}} with the keys of these jobs")
        own = {key: files_of(each) for key, each in (files or {}).items()}
        records = {
            key: Job(item=item, priority=priority, due=due + position * _ORDER_STEP)
            for position, (key, item) in enumerate(items.items())
        }
        contents = {key: job.content() for key, job in records.items()}
        for key, content in contents.items():
            check_size(f"the item of {key!r}", content, MOST)
        added, some, size = 0, dict[str, bytes](), 0
        try:
            for key, content in contents.items():
                alone = len(content) > INLINE or bool(own.get(key))
                if some and (alone or len(some) == _AT_ONCE or size + len(content) > MOST_PROGRAM):
                    added += await self._add(some)
                    some, size = {}, 0
                if alone:
                    added += await self._add_with_blobs(
                        key, records[key], own.get(key), large=len(content) > INLINE
                    )
                else:
                    some[key] = content
                    size += len(content) + 3 * len(key)
            added += await self._add(some) if some else 0
        except WetwareError as error:
            # Each batch is a transaction of its own, so the caller must not assume that nothing happened.
            if added:
                error.args = (
                    f"{error} (the first {added} new jobs were added; adding them again is harmless)",
                )
            raise
        if self._used:  # only once after `use`, since it costs a read
            self._used = False
            await self.warn_if_waiting()
        return added

    async def _add_with_blobs(
        self, key: str, job: Job, files: Mapping[str, bytes] | None, *, large: bool
    ) -> int:
        """Add a job whose item or files are blobs. Return 1 if it is new."""

        async def stored(data: object) -> str:
            content = plain_data.encode(data, large_numbers=True)
            return str(await self._access.blobs(partial(Blobs.put, content=content, pin=False, name=key)))

        if large:
            job = replace(job, item=None, large=await stored(job.item))
        if files:
            job = replace(job, files=await stored(files))
        return int(await self._put_job(key, job, {f"{JOB}{key}": 0, f"{DONE}{key}": 0}, []))

    async def _put_job(self, key: str, job: Job, expect: dict[str, int], delete: list[str]) -> bool:
        put, blobs = {f"{JOB}{key}": job.content()}, [cid for cid in (job.large, job.files) if cid]
        if blobs:  # the job's own record is rewritten at each claim, which would release its blobs
            put[f"{ITEM_BLOB}{key}"] = blobs[0].encode()
        return bool(
            await self._ask(partial(Store.commit, expect=expect, put=put, delete=delete, blobs=blobs))
        )

    async def waiting(self) -> list[Waiting]:
        """Return the nodes that do not start jobs or schedules of this queue, with why and since when."""
        found = []
        for item in await self._items(WAITING):
            with contextlib.suppress(LocalError):
                found.append(Waiting.read(item.value))
        return found

    async def warn_if_waiting(self) -> None:
        """Log a warning for each new entry of `waiting`."""
        for each in await self.waiting():
            if str(each) not in self._warned:
                self._warned.add(str(each))
                _log.warning("work of %r has to wait or run elsewhere: %s", self.name, each)

    async def _add(self, contents: dict[str, bytes]) -> int:
        while contents:
            absent = {f"{kind}{key}": 0 for key in contents for kind in (JOB, DONE)}
            puts = {f"{JOB}{key}": content for key, content in contents.items()}
            outcome = await self._ask(partial(Store.commit, expect=absent, put=puts))
            if outcome:
                break
            known = {item.key.partition("/")[2] for item in outcome.found}
            contents = {key: content for key, content in contents.items() if key not in known}
        return len(contents)

    async def results(self, after: int = 0, *, follow: bool = False) -> AsyncGenerator[JobResult, None]:
        """The results, oldest first: those that are there, and then each one as it comes.

        Args:
            after: the version of the last result that was seen.
            follow: whether to go on when no job is left; if not, the end of the last one is the end.
        """
        while True:
            begin = await self._ask(Store.revision)
            jobs = {item.key for item in await self._items(self._tasks)}
            # Results come in the order of their versions: a later one than this could be listed before an
            # earlier one is, which would be lost to whoever goes on from there.
            since = await self._ask(Store.revision)
            listed = [item for item in await self._items(self._results) if after < item.version <= since]
            runs = await self._by_key(RUNS) if listed else {}
            for item in sorted(listed, key=lambda item: item.version):
                after = item.version
                yield await self._with_attempts(item, runs.get(item.key.partition("/")[2]))
            if jobs:
                await self.warn_if_waiting()
            if not jobs and not follow:
                return
            with contextlib.suppress(CompactedError):
                while jobs or follow:  # the last job's result may come with its end: look again
                    events, begin = await self._ask(partial(Store.changes, prefix="", since=begin))
                    for key, value, version in events:
                        if key.startswith(RUNS) and value is not None:  # it comes right before the result
                            runs = {key.removeprefix(RUNS): Item(key, value, version, 0)}
                        elif key.startswith(WAITING) and value is not None:
                            await self.warn_if_waiting()
                        elif key.startswith(self._results) and value is not None and version > since:
                            after, its_runs = version, runs.get(key.partition("/")[2])
                            yield await self._with_attempts(Item(key, value, version, 0), its_runs)
                        elif key.startswith(self._tasks):
                            (jobs.discard if value is None else jobs.add)(key)
                    if len(jobs) > _MANY and len(events) < _MANY:
                        await asyncio.sleep(_GATHER)

    async def _whole(self, key: str, version: int, content: bytes) -> JobResult:
        """A result, with its value and what it has shown."""
        result = read_result(key, version, content)
        if result.begun and (cid := unpack(content).get("large")):
            found = plain_data.decode(await self._access.blobs(partial(content_of, cid)))
            return replace(
                result, value=found["value"], display=found["display"], files=found.get("files", {})
            )
        return result

    async def _with_attempts(self, done: Item, runs: Item | None) -> JobResult:
        result = await self._whole(done.key, done.version, done.value)
        attempts = read_attempts(runs, done.version)
        return replace(result, attempts=attempts) if attempts else result

    async def _get(self, *keys: str) -> dict[str, Item]:
        """Return the records of those keys that exist, all from one revision."""

        async def get(store: Store) -> dict[str, Item]:
            return {each.key: item_of(each) for each in (await store.capability.get(keys=keys)).items}

        return await self._ask(get)

    async def _by_key(self, kind: str) -> dict[str, Item]:
        return {item.key.removeprefix(kind): item for item in await self._items(kind)}

    async def states(self) -> AsyncIterator[JobState]:
        """Yield each job's state once, by key: first the jobs without a result."""
        # Jobs are listed before results, so that one that ends meanwhile is in both lists, not in neither.
        jobs, results, runs = await self._by_key(JOB), await self._by_key(DONE), await self._by_key(RUNS)
        reasons = await self._reasons() if jobs else []
        for key, item in (*(each for each in jobs.items() if each[0] not in results), *results.items()):
            yield read_state(item, runs.get(key), reasons)

    async def state(self, key: str) -> JobState | None:
        """Return the state of a job; None if there is no such job."""
        found = await self._get(f"{JOB}{key}", f"{DONE}{key}", f"{RUNS}{key}")
        item = found.get(f"{DONE}{key}") or found.get(f"{JOB}{key}")
        return None if item is None else read_state(item, found.get(f"{RUNS}{key}"), await self._reasons())

    async def _reasons(self) -> list[Waiting]:
        if await self._get(USE, PROGRAM):
            return await self.waiting()
        return [Waiting(JOB, "", "the queue has no program: set one with `use`")]

    async def result(self, key: str) -> JobResult | None:
        """Return the result of a job; None if there is none (`state` says why)."""
        found = await self._get(f"{self._results}{key}", f"{RUNS}{key}")
        done = found.get(f"{self._results}{key}")
        return None if done is None else await self._with_attempts(done, found.get(f"{RUNS}{key}"))

    async def retry(self, *keys: str) -> int:
        """Add failed jobs again, with their priority and files. Return their number.

        Args:
            *keys: their keys; by default, all failed jobs.
        """
        wanted, again, runs = set(distinct_keys(keys)), 0, await self._by_key(RUNS)
        for key, item in (await self._by_key(DONE)).items():
            if (not wanted or key in wanted) and not (
                done := read_result(item.key, item.version, item.value)
            ).ok:
                before = read_runs(runs.get(key), item.version)
                job = Job(item=done.item, priority=before.priority, files=before.files)
                if isinstance(done.item, BlobCid):
                    job = replace(job, item=None, large=str(done.item))
                gone = [f"{kind}{key}" for kind in (DONE, OLD, RUNS)]
                again += await self._put_job(key, job, {item.key: item.version}, gone)
        return again

    async def cancel(self, *keys: str) -> int:
        """Cancel waiting or running jobs: each fails with the reason `Killed`. Return their number."""
        return sum([await self._cancel(key) for key in distinct_keys(keys)])

    async def _cancel(self, key: str) -> bool:
        while item := (found := await self._get(f"{JOB}{key}", f"{RUNS}{key}", USE, PROGRAM)).get(
            f"{JOB}{key}"
        ):
            job = Job.read(item.value)
            attempts = [
                [*each[:3], each.ended or time.time(), each.error or "cancelled"]
                for each in read_attempts(found.get(f"{RUNS}{key}"))[: job.begun]
            ]
            put = {
                f"{RUNS}{key}": Runs(attempts, job.priority, job.files).content(),
                f"{DONE}{key}": pack(
                    Killed(), BlobCid.parse(job.large) if job.large else job.item, begun=job.begun
                ),
            }
            if keep := read_keep(found.get(USE) or found.get(PROGRAM)):
                put[f"{OLD}{key}"] = Task(due=time.time() + keep).content()
            blobs, gone = [cid for cid in (job.large, job.files) if cid], [item.key, f"{ITEM_BLOB}{key}"]
            if await self._ask(
                partial(Store.commit, expect={item.key: item.version}, put=put, delete=gone, blobs=blobs)
            ):
                return True
        return False

    async def schedule(
        self,
        key: str,
        item: Any = None,
        *,
        every: float | str | dt.timedelta | None = None,
        cron: str = "",
        zone: str | ZoneInfo = "UTC",
        priority: int = 0,
        skip_if_running: bool = False,
    ) -> None:
        """Have a job added at each time: once in the whole cluster, whichever nodes are there.

        Its key is that of the schedule with the time, such as `nightly 2026-12-23T03:00:00Z`. Of the times
        that have passed while no node was there, the last one alone gets a job.

        Args:
            key: the key of the schedule; an existing one is replaced; with the same times, it stays due.
            item: what each job is given.
            every: the time between two jobs, such as "5m"; the first is added after that time.
            cron: the times as a line of cron, such as "0 3 * * mon-fri" or "@daily", in place of `every`.
            zone: the time zone of that line.
            priority: as for `add`.
            skip_if_running: add no job while the schedule's previous one is waiting or running.

        Raises:
            LocalError: the line, the zone or the item is none.
        """
        check_key(self.name, key, reserve=_TIME_IN_KEY)
        check_integer("priority", priority)
        zone_name: Any = getattr(zone, "key", zone)
        check_types(str, cron=cron, zone=zone_name)
        seconds = 0.0 if every is None else seconds_of(every)
        wanted = Times(every=seconds, cron=standard_cron(cron), zone=zone_name, item=item, priority=priority)
        times = begin(replace(wanted, skip_if_running=bool(skip_if_running)), time.time())
        check_size(f"the item of {key!r}", times.content(), INLINE)
        at = f"{EVERY}{key}"
        while True:
            found = (await self._get(at)).get(at)
            content = times.content()
            with contextlib.suppress(LocalError):  # a record that cannot be read is replaced
                content = times.continuing(Times.read(found.value)).content() if found else content
            if found and found.value == content:
                return
            expect = {at: found.version if found else 0}
            if await self._ask(partial(Store.commit, expect=expect, put={at: content})):
                return

    async def schedules(self) -> dict[str, Times]:
        """Return the schedules, by key; `due` is the next time of each, in seconds since the epoch."""
        found = {}
        for key, item in (await self._by_key(EVERY)).items():
            try:
                found[key] = Times.read(item.value)
            except LocalError as error:
                _log.warning("cannot read the schedule %r of %r: %s", key, self.name, error)
        return found

    async def unschedule(self, *keys: str) -> None:
        """Remove schedules. The jobs that they have added stay."""
        await self._delete([f"{EVERY}{key}" for key in distinct_keys(keys)])

    async def remove(self, *keys: str) -> None:
        """Remove jobs and their results. A running job is stopped."""
        await self._delete([f"{kind}{key}" for key in distinct_keys(keys) for kind in _KINDS_OF_A_JOB])

    async def clear(self) -> None:
        """Remove the queue: its program, schedules, jobs and results. A service of the same name stays."""
        await self._ask(lambda store: store.delete(USE, PROGRAM, TURN))
        for kind in (EVERY, *_KINDS_OF_A_JOB):
            await self._delete([item.key for item in await self._items(kind)])

    async def _delete(self, keys: list[str]) -> None:
        step = _AT_ONCE * 3 // len(_KINDS_OF_A_JOB) * len(_KINDS_OF_A_JOB)  # a job's records go together
        for first in range(0, len(keys), step):
            await self._ask(partial(_delete, keys[first : first + step]))


async def _delete(keys: list[str], store: Store) -> None:
    await store.delete(*keys)
