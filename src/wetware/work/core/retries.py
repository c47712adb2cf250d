"""Decides whether and when a failed job runs again. No I/O.

1. A job never starts more often than its queue's `max_attempts`, whatever its program requests.
2. Every delay is finite and not negative, whatever the program prints or the account stores.

Tests: `tests/work/test_job_attempts.py`.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from wetware.base.backoff import exponential_delay
from wetware.base.guest_protocol.job_protocol import (
    FAIL_EXIT_CODE,
    FAIL_LINE,
    RETRY_EXIT_CODE,
    RETRY_LINE,
)
from wetware.process.reasons import Exited, Shutdown

if TYPE_CHECKING:
    from wetware.process.reasons import ExitReason
    from wetware.work.core.records import QueueConfig

__all__ = ["request_line", "requested_delay", "retry_delay"]

FIRST_RETRY_SECONDS: Final = 1.0
MAX_RETRY_SECONDS: Final = 300.0
MAX_DELAY_SECONDS: Final = 365 * 86400.0
_SEARCHED_BYTES: Final = 64 * 1024
_RETRY_PATTERN: Final = re.compile(RETRY_LINE.encode() + rb"(\d+(?:\.\d+)?)s.*")


def request_line(reason: ExitReason, stderr: str) -> str:
    """Return the line with which a program has requested or declined a retry; empty if it has not."""
    for code, start in ((FAIL_EXIT_CODE, FAIL_LINE), (RETRY_EXIT_CODE, RETRY_LINE)):
        if reason == Exited(code) and start in stderr:
            return stderr[stderr.rindex(start) :].partition("\n")[0]
    return ""


def requested_delay(reason: ExitReason, stderr: bytes) -> float | None:
    """Return the seconds after which a program has asked to run again; None if it has not."""
    if reason == Exited(RETRY_EXIT_CODE) and (found := _RETRY_PATTERN.findall(stderr[-_SEARCHED_BYTES:])):
        return min(float(found[-1]), MAX_DELAY_SECONDS)
    return None


def retry_delay(config: QueueConfig, attempt: int, reason: ExitReason, stderr: bytes) -> float | None:
    """Return the seconds between a failed attempt and the next one; None if the failure is final."""
    if attempt >= config.tries or (reason == Exited(FAIL_EXIT_CODE) and FAIL_LINE.encode() in stderr):
        return None
    if isinstance(reason, Shutdown):  # the job is not at fault
        return 0.0
    if (requested := requested_delay(reason, stderr)) is not None:
        return requested
    first = _setting(config.backoff, FIRST_RETRY_SECONDS)
    longest = _setting(config.max_backoff, max(first, MAX_RETRY_SECONDS))
    return exponential_delay(max(attempt - 1, 0), first, longest)


def _setting(stored: object, default: float) -> float:
    return min(stored, MAX_DELAY_SECONDS) if isinstance(stored, int | float) and stored >= 0 else default
