"""Records why work is waiting, and classifies the errors that prevent a start. No I/O.

    work/ACCOUNT/NAME/waiting/NODE/DIGEST    why one node does not start a task, or any task of a queue

A node writes such a record once, under its lease, and deletes it when the obstacle is gone.
"""

from __future__ import annotations

import datetime as dt
import errno
from dataclasses import dataclass
from enum import Enum, auto
from hashlib import blake2b
from typing import TYPE_CHECKING, Final

from wetware.base.versions import TooNewError
from wetware.errors import NO_WORKERS, BrokenError, ClosedError, LimitError, RemoteError
from wetware.work.core.records import Record, RecordKey

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = [
    "NO_FREE_SLOT",
    "OUTCOME_NOT_STORED",
    "WAITING_REASON_PREFIX",
    "RefusedError",
    "RunsElsewhereError",
    "StartError",
    "WaitingError",
    "WaitingReason",
    "classify_start_error",
    "waiting_reason_key",
]

WAITING_REASON_PREFIX: Final = "waiting/"
NO_FREE_SLOT: Final = "no free slot"
OUTCOME_NOT_STORED: Final = "its outcome is not stored yet"
_SHORTAGES: Final = (errno.EAGAIN, errno.EDQUOT, errno.EMFILE, errno.ENFILE, errno.ENOMEM, errno.ENOSPC)


class RefusedError(RemoteError):
    """This node's policy or installation does not allow the work, but another node may accept it."""


class RunsElsewhereError(RefusedError):
    """The work is for other nodes, of which the cluster has at least one. That is not a reason to wait."""


class WaitingError(RefusedError):
    """The work waits for something that should return, such as a worker. Listings show the message.

    Attributes:
        persists: returns whether the wait continues. It is called every second, so it must do no I/O.
    """

    def __init__(self, message: str, persists: Callable[[], bool]) -> None:
        super().__init__(message)
        self.persists = persists


class StartError(Enum):
    """The categories of errors that prevent a task from starting. Such errors do not count as attempts."""

    BUSY = auto()
    """The node has no capacity now. The task waits."""
    REFUSED = auto()
    """The node's configuration forbids the task. The task waits for another node or a policy change."""
    INVALID = auto()
    """No node can start the task, so it fails."""


def classify_start_error(error: BaseException) -> StartError:
    """Classify an error that was raised before the program started."""
    from wetware.services.blobs.store import NoBlobError  # clients read these records, and need no blob store

    if isinstance(error, RefusedError | TooNewError) or getattr(error, "error_code", "") == NO_WORKERS:
        return StartError.REFUSED
    if isinstance(error, LimitError):
        # `run` checks the size of the files itself, and does so in the same way on every node.
        is_input = error.limit == "files" and not isinstance(error, RemoteError)
        return StartError.INVALID if is_input else StartError.BUSY
    if isinstance(error, BrokenError | ClosedError | NoBlobError):
        return StartError.BUSY
    if isinstance(error, RemoteError) and error.error_code == "directory-busy":
        return StartError.BUSY
    if isinstance(error, OSError) and error.errno in _SHORTAGES:
        return StartError.BUSY
    return StartError.INVALID


@dataclass(frozen=True, slots=True)
class WaitingReason(Record):
    """The reason why a node does not start work.

    Attributes:
        task: the kind and key of the task, such as `function/april`; the kind alone for a whole queue.
        node: the node's peer id.
        reason: the error message.
        since: when the node first encountered the problem, in seconds since the epoch.
    """

    task: str = ""
    node: str = ""
    reason: str = ""
    since: float = 0.0

    @property
    def is_routine(self) -> bool:
        """Whether the work only waits for its turn, which needs no warning."""
        return self.reason.startswith(NO_FREE_SLOT)

    def applies_to(self, kind: str, key: str, *, running: bool = False) -> bool:
        """Return whether this reason for waiting applies to the task with the given kind and key."""
        return self.task in (kind, f"{kind}{key}") and running == self.reason.startswith(OUTCOME_NOT_STORED)

    def __str__(self) -> str:
        return f"node {self.node}: {self.reason}" if self.node else self.reason

    def describe_with_time(self) -> str:
        """Return the node and the reason as text, followed by the time at which the work began waiting."""
        try:
            since = dt.datetime.fromtimestamp(self.since, dt.UTC)
        except OverflowError, OSError, ValueError:  # an account can write anything into its records
            return str(self)
        return f"{self} (since {since:%Y-%m-%d %H:%M:%S} UTC)"


def waiting_reason_key(target: RecordKey, node: str) -> str:
    """Return the key under which a node stores its reason for not starting a task.

    The key contains a hash, so it stays short even if the task's key is long.
    """
    digest = blake2b(f"{target.kind}{target.key}".encode(errors="replace"), digest_size=8).hexdigest()
    return f"{target.queue}{WAITING_REASON_PREFIX}{node}/{digest}"
