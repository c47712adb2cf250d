"""The stored output of a job's attempts. No I/O.

    work/ACCOUNT/NAME/logs/KEY    the output of attempts that were retried, cancelled or watched
    work/ACCOUNT/NAME/tail/KEY    a request to update that record, which the job's node deletes when done

Invariants:

1. A job that runs once, and whose output no client requests meanwhile, has neither record.
2. The record holds at most `MAX_LOG_BYTES` of output. Output that is left out is still counted.
3. An entry names its attempt's start time, so it is never taken for that of a later job with the same key.

Tests: `tests/work/test_job_attempts.py`.
"""

from __future__ import annotations

import contextlib
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from wetware.errors import LocalError
from wetware.work.core.records import Record

__all__ = ["LOGS_PREFIX", "LOG_REQUEST_PREFIX", "JobOutput", "encode_logs", "read_logs"]

LOGS_PREFIX: Final = "logs/"
LOG_REQUEST_PREFIX: Final = "tail/"
MAX_LOG_BYTES: Final = 256 * 1024
MAX_LOG_ENTRIES: Final = 20
_ENTRY_TYPES: Final = [int, float, bytes, bytes, int, int]


class JobOutput(NamedTuple):
    """The end of what one attempt of a job has printed.

    Attributes:
        attempt: the number of the attempt, from 1.
        started: its start time, in seconds since the epoch.
        stdout_bytes: up to 64 KiB of standard output.
        stderr_bytes: up to 64 KiB of standard error.
        stdout_omitted: the number of bytes that are known to be missing before `stdout_bytes`.
        stderr_omitted: the same for `stderr_bytes`.
    """

    attempt: int
    started: float
    stdout_bytes: bytes = b""
    stderr_bytes: bytes = b""
    stdout_omitted: int = 0
    stderr_omitted: int = 0

    @property
    def stdout(self) -> str:
        """The standard output as text."""
        return self.stdout_bytes.decode(errors="replace")

    @property
    def stderr(self) -> str:
        """The standard error as text."""
        return self.stderr_bytes.decode(errors="replace")

    @property
    def size(self) -> int:
        """The number of bytes of both streams that are present."""
        return len(self.stdout_bytes) + len(self.stderr_bytes)


@dataclass(frozen=True, slots=True)
class _Logs(Record):
    entries: list[object] = field(default_factory=list)


def read_logs(content: bytes) -> list[JobOutput]:
    """Return the well-formed entries of a record, which an account may have written."""
    with contextlib.suppress(LocalError):
        return [
            JobOutput(*entry)
            for entry in _Logs.read(content).entries[-MAX_LOG_ENTRIES:]
            if isinstance(entry, list) and list(map(type, entry)) == _ENTRY_TYPES
        ]
    return []


def encode_logs(outputs: list[JobOutput], max_bytes: int = MAX_LOG_BYTES) -> bytes:
    """Encode a record, leaving out the output of the oldest attempts beyond `max_bytes`."""
    entries: list[object] = []
    for each in reversed(outputs[-MAX_LOG_ENTRIES:]):
        max_bytes -= each.size
        omitted = each.stdout_omitted + len(each.stdout_bytes), each.stderr_omitted + len(each.stderr_bytes)
        entries.insert(0, [*each] if max_bytes >= 0 else [each.attempt, each.started, b"", b"", *omitted])
    return _Logs(entries).content()
