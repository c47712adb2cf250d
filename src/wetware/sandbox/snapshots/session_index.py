"""The index of saved sessions in a blob store, by name.

    ROOT/sessions/DIGEST        a name, its account, the session's CID, and its expiry time
    ROOT/sessions/DIGEST.lock   held by the interpreter that is using the name, and will save it again
    ROOT/sessions.names/        the names of each session (`name_index.py`)
    ROOT/sessions.sweep         the time of the next scan for expired sessions
    ROOT/sessions.uptime        a clock that cannot be set (`uptime.py`)

Invariants:

1. Every saved session has a name, which defaults to its CID. Several names may refer to one session, whose
   blob stays pinned while any of them exists.
2. An expired session is treated as missing, and is removed when the next session is saved. A session
   expires only once both the wall clock and the uptime say so.
3. A new snapshot is stored completely before its name is updated. So after a crash at any point, the name
   refers to either the old or the new snapshot.

All methods block on disk I/O, and may be called from any thread.
"""

from __future__ import annotations

import contextlib
import json
import os
import time
from dataclasses import dataclass
from hashlib import blake2b
from typing import TYPE_CHECKING, Final

from wetware.base.system.locks import directory_lock, lock
from wetware.base.system.secret_files import write_private
from wetware.errors import LocalError
from wetware.sandbox.snapshots.name_index import NameIndex
from wetware.sandbox.snapshots.saved import NameInUseError
from wetware.sandbox.snapshots.uptime import uptime
from wetware.services.blobs.core.access import Hold
from wetware.services.blobs.core.blob_cid import BlobCid

if TYPE_CHECKING:
    from collections.abc import Mapping
    from pathlib import Path

    from wetware.services.blobs.store import BlobStore

__all__ = ["NoSessionError", "SessionEntry", "SessionIndex", "SessionLock"]

_SESSIONS_FOLDER: Final = "sessions"
_MAX_NAME_LENGTH: Final = 200
_NEXT_SWEEP_FILE: Final = "sessions.sweep"
_UPTIME_FILE: Final = "sessions.uptime"
_SWEEP_INTERVAL_SECONDS: Final = 3600.0
"""The maximum time between sweeps. Older versions save sessions without scheduling a sweep."""


class NoSessionError(LocalError):
    """No session has this name."""


@dataclass(frozen=True, slots=True)
class SessionEntry:
    """The index entry of a saved session.

    Attributes:
        name: Its name.
        cid: The CID of its blob.
        size: The total size of the blob's files in bytes, including files shared with other sessions.
        saved: The Unix time at which it was saved under this name.
        expires: The Unix time at which it expires; 0 for never.
        forked: Whether it is a fork that has not run yet, and so needs new random seeds.
    """

    name: str
    cid: BlobCid
    size: int
    saved: float
    expires: float = 0.0
    forked: bool = False


class SessionLock:
    """An exclusive lock on a session name, held by the interpreter that uses it.

    Attributes:
        was_unsaved: Whether its previous holder has ended, as by a signal, with unsaved changes.
    """

    def __init__(self, path: Path, name: str) -> None:
        self._file = path.open("ab", buffering=0)
        if not lock(self._file):
            self._file.close()
            raise NameInUseError(
                f"the session {name!r} is in use: close or pause it in the program that has opened it"
            )
        self.was_unsaved = os.fstat(self._file.fileno()).st_size > 0

    def mark(self, *, unsaved: bool) -> None:
        """Set `was_unsaved` for the next holder. The file stays sparse, so this works on a full disk."""
        self._file.truncate(int(unsaved))

    def release(self) -> None:
        """Release the lock."""
        self._file.close()


class SessionIndex:
    """The saved sessions of one account in a blob store.

    Args:
        store: The blob store.
        owner: The account; empty for the node's operator.
        max_bytes: The maximum number of bytes that the account may pin; None for no limit.
    """

    def __init__(self, store: BlobStore, owner: str = "", max_bytes: int | None = None) -> None:
        self._store = store
        self._owner = owner
        self._max_bytes = max_bytes
        self._folder = store.root / _SESSIONS_FOLDER
        self._folder.mkdir(mode=0o700, exist_ok=True)
        self._index = NameIndex(self._folder)

    def _path(self, name: str) -> Path:
        if not name or len(name) > _MAX_NAME_LENGTH or not name.isprintable():
            raise LocalError(
                f"invalid session name {name[:60]!r}: use 1 to {_MAX_NAME_LENGTH} printable characters"
            )
        return self._folder / blake2b(f"{self._owner}\\0{name}".encode(), digest_size=20).hexdigest()

    def _expiry_time(self, path: Path, found: Mapping[str, float]) -> float:
        """Return a record's expiry time, postponed if less time has passed than the wall clock says."""
        if not (expires := float(found.get("expires", 0))):
            return 0.0
        # Earlier versions wrote their records before the uptime was counted.
        deadline = float(found.get("expires_at_uptime", expires - path.stat().st_mtime))
        by_uptime = time.time() + deadline - uptime(self._store.root / _UPTIME_FILE)
        return by_uptime if by_uptime > expires + 1 else expires  # so that it does not jitter

    def _read_entry(self, path: Path) -> SessionEntry | None:
        try:
            found = json.loads(path.read_bytes())
            expires = self._expiry_time(path, found)
            if found["owner"] != self._owner or 0 < expires <= time.time():
                return None
            cid = BlobCid.parse(found["cid"])
            stored = self._store.blob_info(cid)
            if stored is None:
                return None
            saved, forked = path.stat().st_mtime, bool(found.get("forked"))
            return SessionEntry(str(found["name"]), cid, stored.size, saved, expires, forked)
        except OSError, ValueError, KeyError, TypeError, AttributeError, LocalError:
            return None

    def lock(self, name: str) -> SessionLock:
        """Lock a session name for exclusive use. Raises `LocalError` if it is already in use."""
        path = self._path(name).with_suffix(".lock")
        if not path.exists():
            with directory_lock(self._folder), self._index.keep_current_during_change():
                path.touch()
        return SessionLock(path, name)

    def all(self) -> list[SessionEntry]:
        """Return all sessions, newest first."""
        found = [session for path in self._index.records() if (session := self._read_entry(path)) is not None]
        return sorted(found, key=lambda session: (-session.saved, session.name))

    def find(self, name: str) -> SessionEntry:
        """Return the session with this name or CID. Raises `NoSessionError`."""
        session = self._read_entry(self._path(name))
        if session is None:
            with contextlib.suppress(LocalError):  # the name is not a CID
                session = self._find_by_cid(BlobCid.parse(name))
        if session is None:
            raise NoSessionError(f"no saved session is named {name!r}")
        return session

    def _find_by_cid(self, cid: BlobCid) -> SessionEntry | None:
        """Return the latest session with this CID, without reading the manifests of the others."""
        wanted, found = str(cid).encode(), []
        for path in self._index.candidate_record_paths(cid):
            with contextlib.suppress(OSError):
                if wanted in path.read_bytes() and (each := self._read_entry(path)) and each.cid == cid:
                    found.append(each)
        return max(found, key=lambda session: session.saved, default=None)

    def put(
        self, cid: BlobCid, name: str = "", expires: float = 0.0, *, new: bool = False, forked: bool = False
    ) -> None:
        """Give a name to a session whose blob is in the store.

        If another session had that name, the other session is released.

        Args:
            cid: The CID of the blob.
            name: The name; by default the CID.
            expires: The Unix time at which the session expires; 0 for never.
            new: Whether to fail if the name is taken.
            forked: Whether the session gets new random seeds when it is resumed under this name.

        Raises:
            LocalError: The name is invalid, or `new` is set and the name is taken.
            LimitError: The session exceeds the account's quota.
        """
        path = self._path(name or str(cid))
        with directory_lock(self._folder):
            before = self._read_entry(path)
            if new and before is not None:
                raise LocalError(
                    f"a session named {name!r} already exists: remove it, or choose another name"
                )
            self._store.add_hold_within_limit(
                cid, Hold(self._owner, "session", private=True), self._max_bytes
            )
            content = {"name": name or str(cid), "owner": self._owner, "cid": str(cid), "expires": expires}
            if expires:
                content["expires_at_uptime"] = uptime(self._store.root / _UPTIME_FILE) + expires - time.time()
            if forked:
                content["forked"] = True
            if 0 < expires < self._next_sweep_time():
                self._schedule_sweep(expires)
            with self._index.keep_current_during_change():
                self._index.add(cid, path)
                write_private(path, json.dumps(content).encode(), replace=True)
            if before is not None and before.cid != cid:
                self._index.discard(before.cid, path)
                self._remove_if_unnamed(before.cid)
            self._remove_expired()

    def _next_sweep_time(self) -> float:
        """Return the earliest time at which a session may expire, or 0 if that is unknown."""
        try:
            return float((self._store.root / _NEXT_SWEEP_FILE).read_bytes())
        except OSError, ValueError:
            return 0.0

    def _schedule_sweep(self, moment: float) -> None:
        write_private(self._store.root / _NEXT_SWEEP_FILE, str(moment).encode(), replace=True)

    def _remove_expired(self) -> None:
        """Remove the expired sessions of all accounts, if a sweep is due."""
        if 0 < self._next_sweep_time() - time.time() <= _SWEEP_INTERVAL_SECONDS:
            return
        earliest = time.time() + _SWEEP_INTERVAL_SECONDS
        for path in self._index.records():
            with contextlib.suppress(OSError, ValueError, KeyError, TypeError, AttributeError, LocalError):
                found = json.loads(path.read_bytes())
                expires = self._expiry_time(path, found)
                if expires > time.time():
                    earliest = min(earliest, expires)
                elif expires > 0:
                    owner = SessionIndex(self._store, found["owner"])
                    owner._remove_record(path, BlobCid.parse(found["cid"]))
        self._schedule_sweep(earliest)

    def remove(self, name: str) -> BlobCid | None:
        """Remove a name. If the session has no other name, remove the session too and return its CID.

        Raises `NoSessionError` if the name does not exist.
        """
        with directory_lock(self._folder):
            session = self.find(name)
            return session.cid if self._remove_record(self._path(session.name), session.cid) else None

    def _remove_record(self, path: Path, cid: BlobCid) -> bool:
        """Remove a session name, and also remove the session if it has no other name.

        Return True if the session was removed.
        """
        with self._index.keep_current_during_change():
            path.unlink(missing_ok=True)
        self._index.discard(cid, path)
        return self._remove_if_unnamed(cid)

    def _remove_if_unnamed(self, cid: BlobCid) -> bool:
        """Remove a session unless another name refers to it. Return True if it was removed."""
        if self._find_by_cid(cid) is not None:
            return False
        self._store.discard(cid, lambda hold: hold.owner == self._owner and hold.kind != "named")
        return True
