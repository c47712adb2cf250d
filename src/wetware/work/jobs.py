"""Jobs: work that a cluster keeps until some node has done it, whatever becomes of whoever has asked.

    jobs = await client.jobs("summaries")                 # node.jobs(…) for an embedder
    await jobs.use(summarise, tries=2)                    # a function, source, or a program's file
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
import inspect
import math
import time
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Final, Literal, NamedTuple, TypeVar, Unpack

from wetware.base import plain_data
from wetware.base.units import parse_duration
from wetware.errors import LimitError, LocalError
from wetware.kv.client import Store
from wetware.kv.core.transaction import MAX_KEYS, CompactedError
from wetware.sandbox.function_source import ITEM, call_of
from wetware.sandbox.result import Result
from wetware.services.blobs.client import Blobs
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.spawn.host_objects import exported
from wetware.work.core.copies import SERVICE
from wetware.work.core.records import DONE, JOB, OLD, PROGRAM, USE, Job, Use, has_later_names
from wetware.work.core.records import ITEM as ITEM_BLOB
from wetware.work.core.timetable import EVERY, Times, begin
from wetware.work.guest_objects import QueueObject
from wetware.work.kept_spec import NamedSpec, blobs_in, kept_spec, seconds_of
from wetware.work.node.names import content_of
from wetware.work.results import unpack

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Iterable, Sequence

    from wetware.capnp.runtime import Server
    from wetware.kv.core.transaction import Item
    from wetware.process.reasons import ExitReason
    from wetware.wasm.limits import Limits
    from wetware.work.access import Access

__all__ = ["JobResult", "JobSpec", "JobState", "Jobs"]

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


class JobSpec(NamedSpec, total=False):
    """The inputs, rights and limits of each job: those of `RunSpec` for which nobody has to be there.

    Attributes:
        stdin: the content of standard input.
        values: variables of source, by name.
        files: files in the memory of source, by name.
        packages: the packages that source may import.
        imports: modules that are imported already.
        limits: the limits of each job.
        env: all environment variables.
        secrets: further environment variables, each with the name of the secret that has its value.
        isolation: "process" for an operating-system process of its own.
    """

    stdin: str | bytes
    values: Mapping[str, object]
    files: Mapping[str, bytes | str]
    packages: Sequence[str]
    imports: Sequence[str]
    limits: Limits | Mapping[str, Any]
    env: Mapping[str, str]
    secrets: Mapping[str, str]
    isolation: Literal["shared", "process"]


@dataclass(frozen=True, slots=True, kw_only=True)
class JobResult(Result):
    """The result of a job: that of its last try.

    Attributes:
        key: the key of the job.
        version: the number of the result: later ones are larger.
        begun: how often the job was begun.
    """

    key: str
    version: int
    begun: int


class JobState(NamedTuple):
    """The state of a job.

    Attributes:
        key: the key of the job.
        state: `waiting`, `running`, `done` or `failed`.
        begun: how often it was begun.
        reason: how its last try has ended; None for a job without a result.
    """

    key: str
    state: Literal["waiting", "running", "done", "failed"]
    begun: int
    reason: ExitReason | None = None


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
        if not name or "/" in name:
            raise LocalError(f"{name!r} is no name of a queue: it has characters, and no slash")
        self.name = name
        self._access = access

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

    async def use(
        self,
        program: str | Path | Callable[[Any], Any],
        *,
        tries: int = 1,
        at_once: int | None = None,
        rate: float | str | None = None,
        keep: float | str | None = None,
        **spec: Unpack[JobSpec],
    ) -> None:
        """Say what is run for each job that begins from now on.

        Args:
            program: Python source, which finds the job's item as `item`; a plain function, which is called
                with the item; or the file of a program, whose arguments are the item: a text, or a list of
                texts.
            tries: how often a job may be begun: again, where it has failed, or its node was lost. What it has
                done until then stays done.
            at_once: the most jobs that run at a time in the whole cluster.
            rate: the most jobs that are begun in a second; or a text such as "10/m".
            keep: the time for which results are kept, such as "7 days"; by default until they are removed.
            **spec: what each job is given: see `JobSpec`.

        Raises:
            LocalError: something cannot be kept for later, or the file cannot be read.
            LimitError: the program is too large.
        """
        kept = kept_spec(spec, JobSpec, "use")
        if tries < 1:
            raise LocalError(f"a job is begun at least once, not {tries} times")
        if at_once is not None and at_once < 1:
            raise LocalError(f"a queue does at least one job at a time, not {at_once}")
        suffix, source = "", program if isinstance(program, str) else b""
        if inspect.isfunction(program):
            source = call_of(program, ITEM, [*(spec.get("values") or ()), *(spec.get("capabilities") or ())])
        elif isinstance(program, Path) or _names_file(program):
            path = Path(str(program))
            suffix, source = path.suffix, await asyncio.to_thread(_read, path)
        elif not isinstance(program, str):
            raise LocalError("jobs run a function, Python source, or the file of a program")
        use = Use(
            source,
            suffix,
            kept,
            tries,
            at_once or 0,
            0.0 if rate is None else rate_of(rate),
            0.0 if keep is None else seconds_of(keep),
            named=has_later_names(kept, "capabilities"),
            grants="grants" in kept,
        )
        content = use.content()
        _check_size("the program of a queue", content, MOST_PROGRAM)
        other = PROGRAM if use.kind == USE else USE
        change = partial(
            Store.commit, expect={SERVICE: 0}, put={use.kind: content}, delete=[other], blobs=blobs_in(kept)
        )
        if not await self._ask(change):
            raise LocalError(f"{self.name!r} is the name of a service: give the queue another one")

    async def add(
        self, jobs: Mapping[str, Any] | Iterable[str], *, priority: int = 0, delay: float | str = 0.0
    ) -> int:
        """Add jobs; returns how many of them are new.

        Args:
            jobs: what each job is given, by its key; or keys alone, each of which is what its job is given. A
                key that has a job or a result already is left as it is.
            priority: jobs with a larger one are begun first.
            delay: the time before which they are not begun: seconds, or a text such as "5m".

        Raises:
            LocalError: an item is no plain data.
            LimitError: an item is too large, or the store is full.
        """
        items = jobs if isinstance(jobs, Mapping) else {key: key for key in jobs}
        due = time.time() + seconds if (seconds := seconds_of(delay)) else 0.0
        contents = {key: Job(item=item, priority=priority, due=due).content() for key, item in items.items()}
        for key, content in contents.items():
            _check_size(f"the item of {key!r}", content, MOST)
        added, some, size = 0, dict[str, bytes](), 0
        for key, content in contents.items():
            if len(content) > INLINE:
                added += await self._add_large(key, items[key], Job(priority=priority, due=due))
                continue
            if some and (len(some) == _AT_ONCE or size + len(content) > MOST_PROGRAM):
                added += await self._add(some)
                some, size = {}, 0
            some[key] = content
            size += len(content) + 3 * len(key)
        return added + (await self._add(some) if some else 0)

    async def _add_large(self, key: str, item: Any, job: Job) -> int:
        """Add a job whose item is a blob; returns how many are new."""
        content = plain_data.encode(item, large_numbers=True)
        cid = str(await self._access.blobs(partial(Blobs.put, content=content, pin=False, name=key)))
        put = {f"{JOB}{key}": replace(job, large=cid).content(), f"{ITEM_BLOB}{key}": cid.encode()}
        expect = {f"{JOB}{key}": 0, f"{DONE}{key}": 0}
        return int(bool(await self._ask(partial(Store.commit, expect=expect, put=put, blobs=[cid]))))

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
            for item in sorted(listed, key=lambda item: item.version):
                after = item.version
                yield await self._whole(item.key, item.version, item.value)
            if not jobs and not follow:
                return
            with contextlib.suppress(CompactedError):
                while jobs or follow:  # the last job's result may come with its end: look again
                    events, begin = await self._ask(partial(Store.changes, prefix="", since=begin))
                    for key, value, version in events:
                        if key.startswith(self._results) and value is not None and version > since:
                            after = version
                            yield await self._whole(key, version, value)
                        elif key.startswith(self._tasks):
                            (jobs.discard if value is None else jobs.add)(key)
                    if len(jobs) > _MANY and len(events) < _MANY:
                        await asyncio.sleep(_GATHER)

    async def _whole(self, key: str, version: int, content: bytes) -> JobResult:
        """A result, with its value and what it has shown."""
        result = _result(key, version, content)
        if cid := unpack(content).get("large"):
            found = plain_data.decode(await self._access.blobs(partial(content_of, cid)))
            return replace(result, value=found["value"], display=found["display"])
        return result

    async def states(self) -> AsyncIterator[JobState]:
        """The jobs and their states, by key: first those without a result."""
        for item in await self._items(JOB):
            job = Job.read(item.value)
            yield JobState(item.key.removeprefix(JOB), "running" if job.holder else "waiting", job.begun)
        for item in await self._items(DONE):
            done = _result(item.key, item.version, item.value)
            yield JobState(done.key, "done" if done.ok else "failed", done.begun, done.reason)

    async def result(self, key: str) -> JobResult | None:
        """The result of a job; None where there is none."""
        item = await self._ask(lambda store: store.get(f"{self._results}{key}"))
        return None if item is None else await self._whole(item.key, item.version, item.value)

    async def retry(self, *keys: str) -> int:
        """Have jobs that have failed done again, as if they were new; returns their number.

        Args:
            *keys: their keys; by default, all that have failed.
        """
        wanted, again = set(keys), 0
        for item in await self._items(DONE):
            done = _result(item.key, item.version, item.value)
            if not done.ok and (not wanted or done.key in wanted):
                job, blobs = {f"{JOB}{done.key}": Job(item=done.item)}, list[str]()
                if isinstance(done.item, BlobCid):
                    blobs = [str(done.item)]
                    job = {f"{JOB}{done.key}": Job(large=blobs[0])}
                put = {key: each.content() for key, each in job.items()}
                put |= {f"{ITEM_BLOB}{done.key}": cid.encode() for cid in blobs}
                expect = {item.key: item.version}
                change = partial(Store.commit, expect=expect, put=put, delete=[item.key], blobs=blobs)
                again += bool(await self._ask(change))
        return again

    async def schedule(
        self,
        key: str,
        item: Any = None,
        *,
        every: float | str | None = None,
        cron: str = "",
        zone: str = "UTC",
        priority: int = 0,
    ) -> None:
        """Have a job added at each time: once in the whole cluster, whichever nodes are there.

        Its key is that of the schedule with the time, such as `nightly 2026-12-23T03:00:00Z`. Of the times
        that have passed while no node was there, the last one alone gets a job.

        Args:
            key: the key of the schedule; one that is there is replaced.
            item: what each job is given.
            every: the time between two jobs, such as "5m"; the first is added after that time.
            cron: the times as a line of cron, such as "0 3 * * mon-fri", in place of `every`.
            zone: the time zone of that line.
            priority: as for `add`.

        Raises:
            LocalError: the line, the zone or the item is none.
        """
        seconds = 0.0 if every is None else seconds_of(every)
        times = begin(Times(every=seconds, cron=cron, zone=zone, item=item, priority=priority), time.time())
        content = times.content()
        _check_size(f"the item of {key!r}", content, INLINE)
        await self._ask(lambda store: store.put(f"{EVERY}{key}", content))

    async def schedules(self) -> dict[str, Times]:
        """The schedules, by key; `due` is the next time of each, in seconds from the epoch."""
        return {item.key.removeprefix(EVERY): Times.read(item.value) for item in await self._items(EVERY)}

    async def unschedule(self, *keys: str) -> None:
        """Remove schedules. The jobs that they have added stay."""
        await self._delete([f"{EVERY}{key}" for key in keys])

    async def remove(self, *keys: str) -> None:
        """Remove jobs and their results; a job that runs goes on, and its result is dropped."""
        await self._delete([f"{kind}{key}" for key in keys for kind in (JOB, DONE, OLD, ITEM_BLOB)])

    async def clear(self) -> None:
        """Remove all jobs, all results, and what is run for them."""
        await self._ask(lambda store: store.delete(USE, PROGRAM))
        await self._delete([item.key for item in await self._items("")])

    async def _delete(self, keys: list[str]) -> None:
        for first in range(0, len(keys), _AT_ONCE):
            await self._ask(partial(_delete, keys[first : first + _AT_ONCE]))


def rate_of(given: float | str) -> float:
    """A rate in a second. Raises `LocalError`."""
    count, slash, unit = str(given).partition("/")
    try:
        rate = float(count) / (parse_duration(f"1{unit}") if slash else 1)
    except ValueError:
        rate = 0.0
    if not 0 < rate < math.inf:
        raise LocalError(f"{given!r} is no rate: give a number in a second, or a text such as '10/m'")
    return rate


async def _delete(keys: list[str], store: Store) -> None:
    await store.delete(*keys)


def _result(key: str, version: int, content: bytes) -> JobResult:
    """A result; a value that is a blob is left out."""
    fields = unpack(content)
    fields.pop("large", "")
    return JobResult(key=key.partition("/")[2], version=version, **fields)


def _names_file(program: object) -> bool:
    """Whether text is the name of a program's file, and no source."""
    return (
        isinstance(program, str)
        and program.endswith((".py", ".wasm", ".wat"))
        and "\n" not in program
        and Path(program).is_file()
    )


def _read(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError as error:
        raise LocalError(f"{path} cannot be read: {error.strerror or error}") from None


def _check_size(what: str, content: bytes, most: int) -> None:
    if len(content) > most:
        raise LimitError(
            f"{what} has {len(content)} bytes, and {most} are kept: send a blob, and give its CID in `dirs`",
            limit="work-bytes",
            used=len(content),
            allowed=most,
        )
