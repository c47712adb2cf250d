"""The saved sessions of a store of blobs, by their names.

    ROOT/sessions/DIGEST        a name, its account, the CID of the session, and when it expires
    ROOT/sessions/DIGEST.lock   held by whoever goes on with that name, and will save it again
    ROOT/sessions.sweep         the time at which to look for expired sessions next

Rules that hold here:

1. Each saved session has a name: the one that it was given, or its CID. Several names may stand for one
   session, whose blob stays pinned as long as there is one.
2. A session that has expired is not there any more, and is removed when the next one is saved.
3. A new state of a session is kept whole before its name leads there. So whenever a process is killed, the
   name leads to the old state or the new one (test: `test_killed_while_it_is_saved`).

Every method waits for the disk, and may be called from any thread.
"""

from __future__ import annotations

import contextlib
import json
import os
import time
from dataclasses import dataclass
from hashlib import blake2b
from typing import TYPE_CHECKING, Final

from wetware.base.locks import lock, one_at_a_time
from wetware.base.secret_files import write_private
from wetware.errors import LocalError
from wetware.services.blobs.core.access import Hold
from wetware.services.blobs.core.blob_cid import BlobCid

if TYPE_CHECKING:
    from pathlib import Path

    from wetware.services.blobs.store import BlobStore

__all__ = ["KeptSession", "KeptSessions", "NoSessionError", "SessionLock"]

_FOLDER: Final = "sessions"
_LONGEST: Final = 200
_NEXT_SWEEP: Final = "sessions.sweep"
_SWEEP_INTERVAL_SECONDS: Final = 3600.0
"""The maximum time between sweeps: earlier versions save sessions without scheduling one."""


class NoSessionError(LocalError):
    """No session has this name."""


@dataclass(frozen=True, slots=True)
class KeptSession:
    """A saved session.

    Attributes:
        name: its name.
        cid: the CID of its blob.
        size: the bytes of all files of the blob, which it may share with others.
        saved: the time at which it got the name, in seconds since 1970.
        expires: the time at which it is to be removed, likewise; 0 for never.
        forked: whether it is a fork that has not run yet, and so needs new random seeds.
    """

    name: str
    cid: BlobCid
    size: int
    saved: float
    expires: float = 0.0
    forked: bool = False


class SessionLock:
    """The right to save a session under its name, held by one interpreter at a time."""

    def __init__(self, path: Path, name: str) -> None:
        self._file = path.open("wb")
        if not lock(self._file):
            self._file.close()
            raise LocalError(f"the session {name!r} is in use: end it there, or fork it")

    def release(self) -> None:
        """Let others have it."""
        self._file.close()


class KeptSessions:
    """The sessions that an account keeps in a store.

    Args:
        store: the store of blobs.
        owner: the account; empty for whoever runs the node.
        most: the most bytes that the account may have pinned; None for no limit.
    """

    def __init__(self, store: BlobStore, owner: str = "", most: int | None = None) -> None:
        self._store = store
        self._owner = owner
        self._most = most
        self._folder = store.root / _FOLDER
        self._folder.mkdir(mode=0o700, exist_ok=True)

    def _path(self, name: str) -> Path:
        if not name or len(name) > _LONGEST or not name.isprintable():
            raise LocalError(
                f"{name[:60]!r} is no name of a session: up to {_LONGEST} characters that are shown"
            )
        return self._folder / blake2b(f"{self._owner}\\0{name}".encode(), digest_size=20).hexdigest()

    def _read(self, path: Path) -> KeptSession | None:
        try:
            found = json.loads(path.read_bytes())
            expires = float(found.get("expires", 0))
            if found["owner"] != self._owner or 0 < expires <= time.time():
                return None
            cid = BlobCid.parse(found["cid"])
            stored = self._store.stored(cid)
            if stored is None:
                return None
            saved, forked = path.stat().st_mtime, bool(found.get("forked"))
            return KeptSession(str(found["name"]), cid, stored.size, saved, expires, forked)
        except (OSError, ValueError, KeyError, TypeError, AttributeError, LocalError):
            return None

    def lock(self, name: str) -> SessionLock:
        """Keep others from saving a session of this name. Raises `LocalError` where another one does that."""
        return SessionLock(self._path(name).with_suffix(".lock"), name)

    def all(self) -> list[KeptSession]:
        """All sessions, the latest first."""
        found = [session for path in self._paths() if (session := self._read(path)) is not None]
        return sorted(found, key=lambda session: (-session.saved, session.name))

    def find(self, name: str) -> KeptSession:
        """The session of this name, or with this CID. Raises `NoSessionError`."""
        session = self._read(self._path(name))
        if session is None:
            with contextlib.suppress(LocalError):  # only a CID is worth reading all records for
                session = self._with_cid(BlobCid.parse(name))
        if session is None:
            raise NoSessionError(f"no saved session is called {name!r}")
        return session

    def _with_cid(self, cid: BlobCid) -> KeptSession | None:
        """Return the latest session with this CID, without reading the manifests of the others."""
        wanted, found = str(cid).encode(), []
        for path in self._paths():
            with contextlib.suppress(OSError):
                if wanted in path.read_bytes() and (each := self._read(path)) and each.cid == cid:
                    found.append(each)
        return max(found, key=lambda session: session.saved, default=None)

    def _paths(self) -> list[Path]:
        with os.scandir(self._folder) as entries:
            return [self._folder / entry.name for entry in entries if "." not in entry.name]

    def put(
        self, cid: BlobCid, name: str = "", expires: float = 0.0, *, new: bool = False, forked: bool = False
    ) -> None:
        """Give a session whose blob is in the store a name; what had it before is let go.

        Args:
            cid: the CID of the blob.
            name: the name; by default the CID.
            expires: the time at which the session is to be removed, in seconds since 1970; 0 for never.
            new: whether no session may have the name yet.
            forked: whether the session gets new random seeds when it is resumed under this name.

        Raises:
            LocalError: a session has this name, or the name cannot be one.
            LimitError: the account has no room for the session.
        """
        path = self._path(name or str(cid))
        with one_at_a_time(self._folder):
            before = self._read(path)
            if new and before is not None:
                raise LocalError(f"there is a session {name!r} already: remove it, or choose another name")
            self._store.hold(cid, Hold(self._owner, "session", private=True), self._most)
            content = {"name": name or str(cid), "owner": self._owner, "cid": str(cid), "expires": expires}
            if forked:
                content["forked"] = True
            if 0 < expires < self._next_sweep():
                self._schedule_sweep(expires)
            write_private(path, json.dumps(content).encode(), replace=True)
            if before is not None and before.cid != cid:
                self._let_go(before.cid)
            self._remove_expired()

    def _next_sweep(self) -> float:
        """Return the time before which no session expires; 0 if it is unknown."""
        try:
            return float((self._store.root / _NEXT_SWEEP).read_bytes())
        except (OSError, ValueError):
            return 0.0

    def _schedule_sweep(self, moment: float) -> None:
        write_private(self._store.root / _NEXT_SWEEP, str(moment).encode(), replace=True)

    def _remove_expired(self) -> None:
        """Remove the expired sessions of all accounts, if one may have expired."""
        if time.time() < self._next_sweep():
            return
        earliest = time.time() + _SWEEP_INTERVAL_SECONDS
        for path in self._paths():
            with contextlib.suppress(OSError, ValueError, KeyError, TypeError, AttributeError, LocalError):
                found = json.loads(path.read_bytes())
                expires = float(found.get("expires", 0))
                if expires > time.time():
                    earliest = min(earliest, expires)
                elif expires > 0:
                    path.unlink()
                    owner = KeptSessions(self._store, found["owner"])
                    owner._let_go(BlobCid.parse(found["cid"]))
        self._schedule_sweep(earliest)

    def remove(self, name: str) -> BlobCid | None:
        """Take a name away, and remove the session if it was the last one; then returns its CID.

        Raises `NoSessionError`.
        """
        with one_at_a_time(self._folder):
            session = self.find(name)
            self._path(session.name).unlink(missing_ok=True)
            return session.cid if self._let_go(session.cid) else None

    def _let_go(self, cid: BlobCid) -> bool:
        """Remove a session without a name; False for one that has another."""
        if self._with_cid(cid) is not None:
            return False
        self._store.discard(cid, lambda hold: hold.owner == self._owner and hold.kind != "named")
        return True
