"""A job's view of itself: `from wetware.guest import job`."""

from __future__ import annotations

import math
import sys
import time
from typing import TYPE_CHECKING, Final, NamedTuple, NoReturn

from wetware.base.guest_protocol.job_protocol import (
    FAIL_EXIT_CODE,
    FAIL_LINE,
    JOB_INFO_VARIABLE,
    RETRY_EXIT_CODE,
    RETRY_LINE,
)
from wetware.base.units import parse_duration
from wetware.base.values import plain_data
from wetware.errors import LocalError
from wetware.guest import threads, unstarted
from wetware.guest.host import require_sandbox

if TYPE_CHECKING:
    import datetime as dt

__all__ = ["JobInfo", "current", "fail", "retry"]

_MAX_REASON_LENGTH: Final = 300
_encoded_info: Final[list[str]] = []


class JobInfo(NamedTuple):
    """The running job.

    Attributes:
        queue: the name of its queue.
        key: its key, which is the same in all attempts.
        attempt: the number of this attempt, from 1.
        max_attempts: the number of attempts that the queue allows.
    """

    queue: str
    key: str
    attempt: int
    max_attempts: int


def take_info(environment: list[tuple[str, str]]) -> None:
    """Take the job's description out of a new process's environment: filling `os.environ` is slow."""
    for entry in environment:
        if entry[0] == JOB_INFO_VARIABLE:
            _encoded_info.append(entry[1])
            environment.remove(entry)
            return


def is_job() -> bool:
    """Return whether this process runs a job."""
    return bool(_encoded_info)


def current() -> JobInfo:
    """Return the running job. Raises `LocalError` in any other process."""
    if not _encoded_info:
        require_sandbox()
        raise LocalError("this process is not a job: use `wetware.guest.job` only in the program of a queue")
    return JobInfo(**plain_data.decode(_encoded_info[0].encode()))


def fail(reason: object = "") -> NoReturn:
    """End the job as failed, even if it has attempts left. Like `sys.exit`, this raises `SystemExit`."""
    _exit(FAIL_EXIT_CODE, FAIL_LINE, reason)


def retry(after: float | str | dt.timedelta, reason: object = "") -> NoReturn:
    """End this attempt, and start the next one after a delay. Like `sys.exit`, this raises `SystemExit`.

    The job fails if it has no attempts left.

    Args:
        after: seconds, a `timedelta`, text such as "5m", or the value of a `Retry-After` header.
        reason: shown as the error of this attempt.

    Raises:
        LocalError: the delay is invalid.
    """
    try:
        seconds = _to_seconds(after)
    except ValueError, AttributeError, OverflowError:
        seconds = math.nan
    if not math.isfinite(seconds):
        raise LocalError(
            f"invalid delay {after!r:.60}: use seconds, a timedelta, an HTTP date, or text such as '5m'"
        )
    _exit(RETRY_EXIT_CODE, RETRY_LINE + f"{max(0.0, seconds):.3f}".removesuffix(".000") + "s", reason)


def _to_seconds(delay: float | str | dt.timedelta) -> float:
    if isinstance(delay, int | float):
        return float(delay)
    if not isinstance(delay, str):
        return delay.total_seconds()
    if ":" not in delay:
        return parse_duration(delay)
    from email.utils import parsedate_to_datetime

    return parsedate_to_datetime(delay).timestamp() - time.time()


def _exit(code: int, line: str, reason: object) -> NoReturn:
    current()
    text = " ".join(str(reason).split())[:_MAX_REASON_LENGTH]
    print(f"{line}: {text}" if text else line, file=sys.__stderr__, flush=True)
    if not threads.is_main():
        unstarted.note_ignored_exit(code)
    raise SystemExit(code)
