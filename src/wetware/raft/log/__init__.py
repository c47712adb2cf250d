"""The durable Raft log: segments, snapshots and recovery.

Uses only the standard library, so guests can run it.
"""

from wetware.raft.log.durable import DurableLog, LogConfig
from wetware.raft.log.errors import CorruptLogError, DiskError, DiskFullError, LogFullError, LogLockedError
from wetware.raft.log.files import File, FileSystem, Lock, OsFileSystem

__all__ = [
    "CorruptLogError",
    "DiskError",
    "DiskFullError",
    "DurableLog",
    "File",
    "FileSystem",
    "Lock",
    "LogConfig",
    "LogFullError",
    "LogLockedError",
    "OsFileSystem",
]
