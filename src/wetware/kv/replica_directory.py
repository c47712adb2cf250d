"""The directory in which a node stores its replica.

    store/
        identity        the ids of the store, of the member, and of the stores that it has replaced
        log/            the member's durable log, with its snapshots
        history         the starts of all members (`core/history.py`)
        place           the inode and the path of this directory, which differ in a copy
        copied          present in a copy, until the store's bucket has been told (`bucket/collector.py`)
        unskipped       present in a copy, until the store has skipped revisions (`copy_fence.py`)
    store.before/       a replica that was set aside; further ones are store.before.2 and so on
        REASON          present if it may hold data that the store lacks; it is then never deleted
    store.known         the id of the last store with data that the node has used

Invariants:

1. A replica belongs to one store permanently. A replica of another store starts in a new directory.
2. A member id belongs to one log permanently. A node that has lost its log joins with a new member id.
"""

from __future__ import annotations

import contextlib
import fcntl
import itertools
import os
import secrets
import shutil
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.system.private_directory import private_directory
from wetware.base.system.secret_files import read_private, write_private
from wetware.errors import LocalError, RemoteError
from wetware.kv.core.history import HistoryByMember, decode, encode
from wetware.raft.log import DurableLog
from wetware.raft.log.errors import CorruptLogError

if TYPE_CHECKING:
    from pathlib import Path

__all__ = ["Identity", "ReplicaDirectory", "new_incarnation_token", "new_member_id", "new_store_id"]

_HEADER: Final = "wetware store 1"
_FS_IOC_GETVERSION: Final = 0x80087601


def new_store_id() -> str:
    """Generate the id of a new store."""
    return secrets.token_hex(8)


def new_incarnation_token() -> str:
    """Generate the random token that identifies a replica's incarnation (its run from start to stop)."""
    return secrets.token_hex(8)


def new_member_id() -> int:
    """Generate a member id. It is random, because no node knows all earlier members."""
    return secrets.randbits(62) + 1


class Identity(NamedTuple):
    """The store and the member that a replica belongs to.

    Attributes:
        store: the store's id, in hexadecimal.
        member: the replica's member id in the Raft group.
        founder: whether this member created the group.
        replaced: the ids of the stores that this store has replaced.
    """

    store: str
    member: int
    founder: bool
    replaced: tuple[str, ...] = ()


class ReplicaDirectory:
    """The files of a node's replica.

    Args:
        data: the node's data directory.
    """

    def __init__(self, data: Path) -> None:
        self._path = data / "store"

    def identity(self) -> Identity | None:
        """Read the replica's identity. Return None if there is no replica.

        Raises:
            LocalError: the file is damaged, or was written by a newer version.
        """
        path = self._path / "identity"
        if not path.exists():
            if (self._path / "log").exists():  # `create` would delete it
                raise self._damage_error(f"{path} is missing")
            return None
        try:
            header, *lines = read_private(path).decode(errors="replace").splitlines()
            fields = dict(line.partition(" ")[::2] for line in lines)
            if header != _HEADER:
                raise ValueError(header)
            replaced = tuple(fields.get("replaced", "").split())
            return Identity(fields["store"], int(fields["member"]), fields["founder"] == "yes", replaced)
        except KeyError, ValueError:
            raise self._damage_error(
                f"{path} is damaged, or was written by a newer version of wetware"
            ) from None

    def _damage_error(self, problem: str) -> LocalError:
        return LocalError(
            f"{problem}: move {self._path} away and start the node again. It then gets a new replica from "
            "the other nodes; if there are none, restore a backup"
        )

    def create(self, identity: Identity) -> None:
        """Create a replica with an empty log. An existing replica is moved to a backup directory."""
        self.move_to_backup()
        private_directory(self._path, variable="--data", readable=False)
        lines = [
            _HEADER,
            f"store {identity.store}",
            f"member {identity.member}",
            f"founder {'yes' if identity.founder else 'no'}",
            f"replaced {' '.join(identity.replaced)}",
        ]
        write_private(self._path / "identity", "\n".join(lines).encode() + b"\n", replace=False)

    def move_to_backup(self, reason: str = "") -> str:
        """Move the replica to a backup directory, and return its new path.

        If a `reason` is given, the backup is kept permanently. Otherwise the next call overwrites the backup.
        """
        before = self._path.with_name("store.before")
        if (self._path / "identity").exists():
            numbers = itertools.count(2)
            while (before / "REASON").exists():
                before = self._path.with_name(f"store.before.{next(numbers)}")
            if reason:
                write_private(self._path / "REASON", reason.encode() + b"\n", replace=True)
            shutil.rmtree(before, ignore_errors=True)
            self._path.rename(before)
        shutil.rmtree(self._path, ignore_errors=True)  # a replica whose creation was interrupted
        return str(before)

    def replica_backups(self) -> dict[str, str]:
        """Return the path of each permanent backup of a discarded replica, with the reason for the backup."""
        notes = sorted(self._path.parent.glob("store.before*/REASON"))
        return {str(note.parent): note.read_text(errors="replace")[:1000].strip() for note in notes}

    def history(self) -> HistoryByMember:
        """Read the recorded incarnations of each Raft member. Raises `LocalError` if the file is damaged."""
        path = self._path / "history"
        try:
            return decode(read_private(path, 1 << 20)) if path.exists() else {}
        except RemoteError:
            raise self._damage_error(f"{path} is damaged") from None

    def save_history(self, history: HistoryByMember) -> None:
        """Durably write the recorded incarnations of each Raft member. Raises `LocalError` on failure."""
        write_private(self._path / "history", encode(history), replace=True)
        try:  # if a power failure undid the rename, the replica would look like an old copy
            descriptor = os.open(self._path, os.O_RDONLY)
            try:
                os.fsync(descriptor)
            finally:
                os.close(descriptor)
        except OSError as error:
            raise LocalError(f"cannot sync {self._path}: {error.strerror}") from error

    def record_place(self) -> bool:
        """Record where the directory is. Return whether it was copied or moved since the last call.

        Raises `LocalError` or `OSError` if the disk fails.
        """
        descriptor, generation = os.open(self._path, os.O_RDONLY), bytes(8)
        try:
            inode = os.fstat(descriptor).st_ino
            # A copy that replaces the directory can get its inode number, but not its generation.
            with contextlib.suppress(OSError):  # the file system has none
                generation = fcntl.ioctl(descriptor, _FS_IOC_GETVERSION, generation)
        finally:
            os.close(descriptor)
        path = self._path / "place"
        place = b"%d %s %s\n" % (inode, generation.hex().encode(), os.fsencode(self._path.resolve()))
        former = read_private(path) if path.exists() else None
        if has_changed := former not in (None, place):
            for note in "copied", "unskipped":  # first, or a crash would hide the copy
                write_private(self._path / note, b"", replace=True)
        if former != place:
            write_private(path, place, replace=True)
        return has_changed

    @property
    def is_copy(self) -> bool:
        """Whether `record_place` has found a copy since the last `forget_copy`."""
        return (self._path / "copied").exists()

    def forget_copy(self) -> None:
        """Treat the directory as an original from now on."""
        if self.is_copy:  # a read-only disk refuses to remove even a missing file
            (self._path / "copied").unlink()

    @property
    def must_skip_revisions(self) -> bool:
        """Whether `record_place` has found a copy since the last `record_skip`."""
        return (self._path / "unskipped").exists()

    def record_skip(self) -> None:
        """Record that the store has skipped the revisions that the original may have issued."""
        (self._path / "unskipped").unlink()

    def last_store_id(self) -> str:
        """Return the id of the last store that the node has used; empty if there is none."""
        path = self._path.with_suffix(".known")
        return read_private(path).decode(errors="replace").strip() if path.exists() else ""

    def save_store_id(self, store: str) -> None:
        """Record the id of the store that the node uses."""
        private_directory(self._path.parent, variable="--data", readable=False)
        write_private(self._path.with_suffix(".known"), f"{store}\n".encode(), replace=True)

    def log(self) -> DurableLog:
        """Open the Raft log. Raises `LocalError` if it is damaged, and the errors of `DurableLog.open`."""
        if self.history() and not (self._path / "log").exists():  # a founder would start over, empty
            raise self._damage_error(f"{self._path / 'log'} is missing")
        try:
            return DurableLog.open(self._path / "log")
        except CorruptLogError as error:
            file = self._path / "log" / error.file
            raise self._damage_error(f"{file} is damaged at byte {error.offset} ({error.reason})") from None
