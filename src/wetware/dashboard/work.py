"""The detail pages and actions of `ww ui` for jobs, services, functions and schedules."""

from __future__ import annotations

import datetime as dt
import json
import pprint
import time
from collections import Counter
from pathlib import PurePosixPath
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.admin.accounts import AccountWork
from wetware.admin.durable_actors import query_classes
from wetware.base.typed_values.envelope import opened
from wetware.dashboard.seen import SeenAccess, changed_error, read_mark
from wetware.dashboard.service import describe_service
from wetware.errors import LocalError
from wetware.process.reasons import Killed, Limit
from wetware.sandbox.result_values import plain_field
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.work.access import ClientAccess
from wetware.work.core.functions import (
    ANSWER_PREFIX,
    FUNCTION_PREFIX,
    FUNCTIONS_QUEUE,
    RESULT_PREFIX,
    Function,
    awaited_answers,
    functions_prefix,
)
from wetware.work.core.records import DONE_PREFIX, JOB_PREFIX, Job, RecordKey
from wetware.work.functions import Functions
from wetware.work.jobs import Jobs
from wetware.work.monitor.ordering import has_words

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping

    from wetware.admin.health import ClusterHealth
    from wetware.kv.client import Store
    from wetware.kv.core.transaction import Item
    from wetware.work.access import Access
    from wetware.work.core.timetable import Timetable
    from wetware.work.core.waiting import WaitingReason
    from wetware.work.job_types import Attempt
    from wetware.work.jobs import JobResult

__all__ = ["WORK_ACTIONS", "NotFoundError", "WorkItemRef", "WorkViews"]

WORK_ACTIONS: Final = (
    "retry",
    "restart",
    "cancel",
    "remove",
    "run now",
    "pause work",
    "resume work",
)
_MARKED_KINDS: Final = ("job", "function")
MAX_VALUE_LENGTH: Final = 20_000
MAX_COUNTED_JOBS: Final = 1000
MAX_LISTED_ATTACHMENTS: Final = 200
"""The maximum number of files, and of pictures, that the view of a result lists."""
_IMAGE_TYPES: Final = ("image/png", "image/jpeg", "image/gif")
_SCRIPTABLE_MEDIA_TYPES: Final = ("image/svg+xml", "text/html")
"""Types that can contain scripts. The page shows them only in a sandboxed frame."""
_MEDIA_TYPE_BY_SUFFIX: Final = dict(
    zip(
        (".png", ".jpg", ".gif", ".svg", ".html", ".jpeg"),
        (*_IMAGE_TYPES, *_SCRIPTABLE_MEDIA_TYPES, "image/jpeg"),
        strict=True,
    )
)


class NotFoundError(LocalError):
    """The requested object does not exist."""


class WorkItemRef(NamedTuple):
    """A job, function, service or schedule.

    Attributes:
        kind: "job", "function", "service", "actor" or "schedule"; for an action, also "queue".
        account: the peer id of its owner.
        queue: the queue of a job or schedule; otherwise empty.
        name: its key or name.
    """

    kind: str
    account: str
    queue: str
    name: str

    @classmethod
    def parse(cls, fields: Mapping[str, object]) -> WorkItemRef:
        """Parse a reference to a job, function, service or schedule from the fields of a request."""
        return cls(*(str(fields.get(name, "")) for name in cls._fields))


class WorkViews:
    """Builds the JSON for the web UI's pages about jobs, services, functions and schedules.

    Args:
        health: the cluster.
        content_url: returns the address of a picture or file, given the fields that `content` needs.
    """

    def __init__(self, health: ClusterHealth, content_url: Callable[[Mapping[str, str]], str]) -> None:
        self._health = health
        self._content_url = content_url
        self._last_result: tuple[tuple[WorkItemRef, int], JobResult] | None = None

    def _account_access_for(self, subject: WorkItemRef) -> Access:
        if subject.account in ("", self._health.account):
            return ClientAccess(self._health.fleet.client)
        return AccountWork(self._health, subject.account)

    def _queue(self, subject: WorkItemRef) -> Jobs:
        return Jobs(
            self._account_access_for(subject),
            FUNCTIONS_QUEUE if subject.kind == "function" else subject.queue,
        )

    async def _read_work_record(self, subject: WorkItemRef, kind: str) -> Item | None:
        key = f"{self._queue(subject).name}/{kind}{subject.name}"
        return await self._account_access_for(subject).call_with_record_store(
            lambda records: records.get(key)
        )

    async def describe(self, subject: WorkItemRef) -> dict[str, object]:
        """Return the details of a job, function, service or schedule. Raises `NotFoundError`."""
        views = {
            "job": self._describe_job,
            "function": self._function,
            "service": self._service,
            "actor": self._actor_class,
            "schedule": self._describe_schedule,
        }
        if subject.kind not in views:
            raise NotFoundError(f"unknown kind {subject.kind[:40]!r}: use one of {', '.join(views)}")
        if subject.kind not in _MARKED_KINDS:
            return await views[subject.kind](subject)
        seen = await read_mark(self._account_access_for(subject), self._queue(subject).name, subject.name)
        return {"seen": seen, **await views[subject.kind](subject)}

    def _describe_waiting_reason(self, waiting: WaitingReason) -> dict[str, object]:
        return {
            "text": self._health.replace_ids_with_names(str(waiting)),
            "since": _finite_seconds(waiting.since),
        }

    def _describe_attempts(self, attempts: Iterable[Attempt]) -> list[dict[str, object]]:
        return [
            {
                "number": attempt.number,
                "node": self._health.node_name(str(attempt.node)),
                "started": _finite_seconds(attempt.started),
                "ended": _finite_seconds(attempt.ended),
                "error": self._health.replace_ids_with_names(str(attempt.error)),
            }
            for attempt in attempts
        ]

    # --- results
    async def _result(self, subject: WorkItemRef) -> JobResult | None:
        record = await self._read_work_record(
            subject, RESULT_PREFIX if subject.kind == "function" else DONE_PREFIX
        )
        if record is None:
            return None
        # Without this cache, each refresh and each picture would fetch a result of many megabytes again.
        if self._last_result is None or self._last_result[0] != (subject, record.version):
            source = (
                Functions(self._account_access_for(subject))
                if subject.kind == "function"
                else self._queue(subject)
            )
            if (result := await source.result(subject.name)) is None:
                return None
            self._last_result = (subject, result.version), result
        return self._last_result[1]

    def _describe_result(self, subject: WorkItemRef, result: JobResult) -> dict[str, object]:
        def url(**part: str) -> str:
            return self._content_url({**subject._asdict(), "version": str(result.version), **part})

        def preview(media_type: str, **part: str) -> dict[str, str]:
            return {
                "frame" if media_type in _SCRIPTABLE_MEDIA_TYPES else "image": url(type=media_type, **part)
            }

        pictures, files = [], []
        for number, forms in enumerate(result.display[:MAX_LISTED_ATTACHMENTS]):
            if media_type := next(
                (each for each in (*_IMAGE_TYPES, *_SCRIPTABLE_MEDIA_TYPES) if each in forms), ""
            ):
                pictures.append(preview(media_type, display=str(number)))
            else:
                pictures.append(
                    {"text": _format_value(forms.get("text/plain") or next(iter(forms.values()), ""))}
                )
        for name in sorted(result.files)[:MAX_LISTED_ATTACHMENTS]:
            files.append({"name": name, "size": len(result.files[name]), "url": url(file=name)})
            if media_type := _MEDIA_TYPE_BY_SUFFIX.get(PurePosixPath(name).suffix.lower(), ""):
                pictures.append({"name": name, **preview(media_type, file=name)})
        return {
            "state": "done" if result.ok else "cancelled" if isinstance(result.reason, Killed) else "failed",
            "reason": self._health.replace_ids_with_names(str(result.reason)),
            "backtrace": result.reason.backtrace if isinstance(result.reason, Limit) else (),
            "stdout": result.stdout,
            "stderr": result.stderr,
            "value": result.value_repr
            or ("" if plain_field(result) is None else _format_value(plain_field(result))),
            "seconds": _finite_seconds(result.seconds),
            "cpu": _finite_seconds(result.cpu),
            "memory": result.memory,
            "pictures": pictures,
            "files": files,
            "omitted": sum(
                max(len(parts) - MAX_LISTED_ATTACHMENTS, 0) for parts in (result.display, result.files)
            ),
        }

    async def content(self, fields: Mapping[str, str]) -> bytes:
        """Return a picture or file of a result. Raises `NotFoundError` if the result has changed."""
        result = await self._result(WorkItemRef.parse(fields))
        if result is None or str(result.version) != fields["version"]:
            raise NotFoundError("this result was replaced or removed: reload the page")
        if "file" in fields:
            return result.files[fields["file"]]
        content = result.display[int(fields["display"])][fields["type"]]
        return content.encode(errors="replace") if isinstance(content, str) else content

    # --- the views
    async def _describe_job(self, subject: WorkItemRef) -> dict[str, object]:
        state = await self._queue(subject).state(subject.name)
        if state is None:
            raise NotFoundError(f"queue {subject.queue!r} has no job {subject.name!r}")
        view: dict[str, object] = {
            "state": state.state,
            "group": state.group[:MAX_VALUE_LENGTH],
            "reasons": [self._describe_waiting_reason(each) for each in state.waiting],
            "attempts": self._describe_attempts(state.attempts),
        }
        if (result := await self._result(subject)) is not None:
            return (
                view
                | self._describe_result(subject, result)
                | {"item": _format_value(plain_field(result, "item"))}
            )
        if (record := await self._read_work_record(subject, JOB_PREFIX)) is not None:
            try:
                job = Job.read(record.value)
            except LocalError:  # `reasons` has the error
                return view
            view |= {
                "item": f"blob {job.large}" if job.large else _format_value(opened(job.item).plain),
                "due": _finite_seconds(job.due),
            }
        return view

    async def _function(self, subject: WorkItemRef) -> dict[str, object]:
        view = await self._function_state(subject)
        if (details := await Functions(self._account_access_for(subject)).details(subject.name)) is None:
            return view
        return view | {
            "source": details.source[:MAX_VALUE_LENGTH],
            "file": details.file,
            "first_line": details.first_line,
            "item": "" if details.arguments is None else _format_value(details.arguments),
            "code": details.describe_code(),
            "expires": _finite_seconds(details.expires),
            "history": [each._asdict() for each in details.history],
            "earlier_events": details.omitted,
            "can_retry": details.can_retry,
            "missing": details.missing,
        }

    async def _function_state(self, subject: WorkItemRef) -> dict[str, object]:
        # The function is read first: if it ends meanwhile, its result is found next.
        record = await self._read_work_record(subject, FUNCTION_PREFIX)
        if record is None:
            if (result := await self._result(subject)) is None:
                raise NotFoundError(f"there is no function {subject.name!r}")
            return self._describe_result(subject, result) | {
                "attempts": self._describe_attempts(result.attempts)
            }
        function, access = Function.read(record.value), self._account_access_for(subject)
        stdout, stderr = await Functions(access).output(subject.name) or ("", "")

        async def answered(records: Store) -> set[str]:
            prefix = f"{FUNCTIONS_QUEUE}/{ANSWER_PREFIX}{subject.name}/"
            return {item.key.removeprefix(prefix) async for item in records.items(prefix)}

        place = RecordKey(
            functions_prefix(subject.account or self._health.account), FUNCTION_PREFIX, subject.name
        )
        done, reasons = (
            await access.call_with_record_store(answered),
            await self._queue(subject).waiting(),
        )
        needs_slot = not function.holder and (function.due <= time.time() or bool(done))
        return {
            "state": "running" if function.holder else "suspended" if function.turn else "waiting",
            "started": _finite_seconds(function.started),
            "due": _finite_seconds(function.due),
            "lines": [str(line) for line in function.lines],
            "stays": [str(each) for each in function.stays],
            "warnings": [self._health.replace_ids_with_names(str(each)) for each in function.warnings],
            "waits": [
                {
                    "key": w.id,
                    "to": w.to,
                    "what": w.what,
                    "since": _finite_seconds(w.since),
                    "address": w.address,
                }
                for w in awaited_answers(place, function)
                if w.number not in done
            ],
            "reasons": [
                self._describe_waiting_reason(each)
                for each in reasons
                if each.applies_to(FUNCTION_PREFIX, subject.name) and (needs_slot or not each.is_routine)
            ],
            "stdout": stdout,
            "stderr": stderr,
        }

    async def _service(self, subject: WorkItemRef) -> dict[str, object]:
        return await describe_service(self._health, self._account_access_for(subject), subject.name)

    async def _actor_class(self, subject: WorkItemRef) -> dict[str, object]:
        reports, silent = await query_classes(self._health, subject.account, subject.name)
        uncounted = [f"{self._health.node_name(each.row.peer)}: {each.why}" for each in silent]
        if not reports and uncounted:
            raise LocalError(f"no node has described the class: {uncounted[0]}")
        for report in reports if subject.name else ():
            if report["is_registered"] or report["keys"] or report["has_more_keys"] or report["messages"]:
                service = await self._service(subject) if report["is_registered"] else None
                return {**report, "service": service, "uncounted": uncounted}
        raise NotFoundError(f"there is no class {subject.name!r}")

    async def _read_timetable(self, subject: WorkItemRef) -> Timetable:
        if (schedule := (await self._queue(subject).schedules(packed=True)).get(subject.name)) is None:
            raise NotFoundError(f"queue {subject.queue!r} has no schedule {subject.name!r}")
        return schedule

    async def _describe_schedule(self, subject: WorkItemRef) -> dict[str, object]:
        schedule = await self._read_timetable(subject)
        return {
            "every": _finite_seconds(schedule.every),
            "cron": f"{schedule.cron} ({schedule.zone})",
            "next": _finite_seconds(schedule.due),
            "paused": schedule.paused,
            "item": _format_value(schedule.item.plain),
        }

    async def summary(self) -> dict[str, object]:
        """Return a one-line summary of each of this account's services and queues."""
        client, rows = self._health.fleet.client, []
        for service in await client.services():
            state = f"{service}, {service.ready} of {service.wished}"
            rows.append(
                {"key": f"service {service.name}", "name": service.name, "what": "service", "state": state}
            )
        for name in await client.queues():
            counts = Counter[str]()
            async for each in (
                client.functions if name == FUNCTIONS_QUEUE else await client.jobs(name)
            ).states():
                counts[each.state] += 1
                if counts.total() == MAX_COUNTED_JOBS:
                    break
            state = ", ".join(f"{count} {label}" for label, count in counts.items()) or "none"
            state += " (and more)" if counts.total() == MAX_COUNTED_JOBS else ""
            rows.append({"key": f"queue {name}", "name": name, "what": "jobs", "state": state})
        return {"work": rows}

    # --- actions
    async def answer(self, subject: WorkItemRef, address: str, text: str) -> None:
        """Send an answer to a function that waits in `expect`, like `ww function answer`.

        `text` is parsed as JSON if possible, and is otherwise sent as a string.
        """
        try:
            value = json.loads(text)
        except ValueError, RecursionError:
            value = text
        await Functions(self._account_access_for(subject)).answer(address, value)

    async def retry_failed(self, subject: WorkItemRef, search: str, revision: int) -> None:
        """Retry the failed jobs that match a search, and had failed by the `revision` that was shown."""
        if not revision:
            raise LocalError(
                "nothing was done: this needs a node of 0.6.0; upgrade it, or use `ww job retry`"
            )
        queue = self._queue(subject)
        keys = [
            each.key
            async for each in queue.states()
            if each.state == "failed" and not isinstance(each.reason, Killed) and has_words(each.key, search)
        ]
        if not keys or not await queue._requeue(tuple(keys), until=revision):  # noqa: SLF001 - not for programs
            raise changed_error("the list of failed jobs")

    async def apply_action(self, action: str, subject: WorkItemRef, seen: str) -> None:
        """Apply one of `WORK_ACTIONS` to a work item.

        Raises `LocalError` if the item's state does not allow the action, or if a job or function no longer
        has the mark `seen`.
        """
        access, queue, name, changed = (
            self._account_access_for(subject),
            self._queue(subject),
            subject.name,
            1,
        )
        if subject.kind in _MARKED_KINDS:
            if await read_mark(access, queue.name, name) != seen:  # the action may end before any commit
                raise changed_error(repr(name))
            access = SeenAccess(access, queue.name, name, seen)
            queue = Jobs(access, queue.name)
        match subject.kind, action:
            case "job", "retry":
                changed = await queue.retry(name)
            case "job", "cancel":
                changed = await queue.cancel(name)
            case "job", "remove":
                await queue.remove(name)
            case "function", "retry":
                await Functions(access).retry(name)
            case "function", "restart":
                await Functions(access).restart(name)
            case "function", "cancel":
                changed = await Functions(access).cancel(name)
            case "function", "remove":
                await Functions(access).remove(name)
            case "queue" | "schedule", "pause work" | "resume work":
                change = queue.pause if action == "pause work" else queue.resume
                await change(schedule=name if subject.kind == "schedule" else None)
            case "schedule", "run now":
                schedule = await self._read_timetable(subject)
                key = f"{name} {dt.datetime.now(dt.UTC):%Y-%m-%dT%H:%M:%SZ}"
                if not await queue.add(
                    {key: schedule.item}, priority=schedule.priority, group=schedule.group or None
                ):
                    raise LocalError(
                        f"this schedule already added the job {key!r} within the last second: try again"
                    )
            case _:
                raise LocalError(f"cannot {action} a {subject.kind[:40]}")
        if not changed:
            raise LocalError(f"nothing to {action}: the {subject.kind} has changed its state or was removed")


def _finite_seconds(seconds: object) -> float:
    """Return a time or duration from a record, or 0 if it is not finite, which JSON could not represent."""
    return seconds if isinstance(seconds, int | float) and abs(seconds) < 1e12 else 0.0


def _format_value(value: object) -> str:
    """Format plain data as Python would, up to `MAX_VALUE_LENGTH` characters."""
    if isinstance(value, BlobCid):
        return f"blob {value}"
    try:
        text = value if isinstance(value, str) and value else repr(value)
        if len(text) <= MAX_VALUE_LENGTH:
            return text if text is value else pprint.pformat(value, width=100, sort_dicts=False)
    except ValueError, RecursionError:  # an integer of thousands of digits, or deep nesting
        return "(too large to show)"
    return f"{text[:MAX_VALUE_LENGTH]}\n… ({len(text):,} characters in total)"
