"""Links the spans of jobs and functions to the span that submitted them.

The link is stored with the attempts. Nothing extra is written or read unless tracing is on.
"""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING

from wetware.sandbox.tracing import traced_submission, traced_task
from wetware.work.core.records import AttemptHistory

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator
    from contextlib import AbstractContextManager

    from wetware.sandbox.tracing import TracedSpan
    from wetware.work.core.records import RecordKey

__all__ = ["task_span", "trace_submission"]


@contextmanager
def trace_submission(queue: str, kind: str, keys: Collection[str]) -> Iterator[dict[str, bytes]]:
    """Trace the submission of work, and yield the trace link records to write along with it.

    The yielded `AttemptHistory` records have keys with the prefix `kind`.
    """
    with traced_submission(queue, len(keys)) as traceparent:
        link = AttemptHistory(trace=traceparent).content() if traceparent else b""
        yield {f"{kind}{key}": link for key in keys} if link else {}


def task_span(place: RecordKey, runs: AttemptHistory) -> AbstractContextManager[TracedSpan | None]:
    """Return the tracing span for the last attempt in `runs`."""
    number = runs.attempts[-1][0] if runs.attempts else 1
    return traced_task(place.name, runs.trace, {"messaging.message.id": place.key, "wetware.attempt": number})
