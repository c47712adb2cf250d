"""The errors of a durable log. Each type needs a different response from the caller.

These messages may contain local paths, so show them to the operator but never send them to a peer.
"""

from __future__ import annotations

from wetware.errors import BrokenError, LimitError, LocalError

__all__ = ["CorruptLogError", "DiskError", "DiskFullError", "LogFullError", "LogLockedError"]


class CorruptLogError(BrokenError):
    """Acknowledged data is damaged or missing. The log was not opened, and nothing was changed.

    A member with such a log has lost votes or entries that others rely on, so it must not rejoin under the
    same id. Remove it from the group, empty the directory, and add it as a new member.

    Attributes:
        file: the name of the damaged file in the log's directory.
        offset: the earliest position at which the damage may start.
        reason: the check that failed.
    """

    def __init__(self, file: str, offset: int, reason: str) -> None:
        super().__init__(
            f"log file {file!r} is damaged at byte {offset}: {reason}; acknowledged data is lost: remove "
            f"this member from its group, move the directory away, and join it again empty under a new id"
        )
        self.file = file
        self.offset = offset
        self.reason = reason


class DiskError(BrokenError):
    """A write or sync failed, and the log accepts no more appends.

    After a failed sync, it is unknown which data reached the disk. A second sync may even report success for
    data that the kernel has dropped (Rebello et al., "Can Applications Recover from fsync Failures?", 2020).
    The only safe recovery is to reopen the log. Everything that was acknowledged earlier is still readable.
    """


class DiskFullError(DiskError):
    """No space is left on the device. Free some, then reopen the log."""


class LogFullError(LimitError):
    """The configured total size is reached; nothing was written. Compact the log, or raise `total_size`."""


class LogLockedError(LocalError):
    """Another writer holds the log, or has taken it over."""
