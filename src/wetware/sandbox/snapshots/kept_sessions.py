"""The saved sessions of a store of blobs, by their names.

    ROOT/sessions/DIGEST        a name, its account, the CID of the session, and when it expires
    ROOT/sessions/DIGEST.lock   held by whoever goes on with that name, and will save it again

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
    """

    name: str
    cid: BlobCid
    size: int
    saved: float
    expires: float = 0.0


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
            return KeptSession(str(found["name"]), cid, stored.size, path.stat().st_mtime, expires)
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
            session = next((each for each in self.all() if str(each.cid) == name), None)
        if session is None:
            raise NoSessionError(f"no saved session is called {name!r}")
        return session

    def _paths(self) -> list[Path]:
        with os.scandir(self._folder) as entries:
            return [self._folder / entry.name for entry in entries if "." not in entry.name]

    def put(self, cid: BlobCid, name: str = "", expires: float = 0.0, *, new: bool = False) -> None:
        """Give a session whose blob is in the store a name; what had it before is let go.

        Args:
            cid: the CID of the blob.
            name: the name; by default the CID.
            expires: the time at which the session is to be removed, in seconds since 1970; 0 for never.
            new: whether no session may have the name yet.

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
            write_private(path, json.dumps(content).encode(), replace=True)
            if before is not None and before.cid != cid:
                self._let_go(before.cid)
            self._remove_expired()

    def _remove_expired(self) -> None:
        """Remove what has expired, whoever had it."""
        for path in self._paths():
            with contextlib.suppress(OSError, ValueError, KeyError, TypeError, AttributeError, LocalError):
                found = json.loads(path.read_bytes())
                if 0 < float(found.get("expires", 0)) <= time.time():
                    path.unlink()
                    owner = KeptSessions(self._store, found["owner"])
                    owner._let_go(BlobCid.parse(found["cid"]))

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
        if any(each.cid == cid for each in self.all()):
            return False
        self._store.discard(cid, lambda hold: hold.owner == self._owner and hold.kind != "named")
        return True
