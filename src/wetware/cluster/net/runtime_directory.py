"""The run-time directory, in which the nodes of one user on one machine find each other.

    $WW_RUNTIME, or else the first that can be used of $XDG_RUNTIME_DIR/wetware, /run/user/$UID/wetware (where
    the system made one, and a shell does not say so) and /tmp/wetware-$UID, whatever $TMPDIR is
        runtime.key          the key of this user's nodes, made by the first process that needs it
        nodes/12D3KooW….json an entry for each node: address, pid, namespace, names
        programs/….sock      a control socket for each program that reports to its user
        routed/…             the addresses that load balancers may still use (`serving/routed_addresses.py`)

Invariants:

1. The directory has mode 0700 and belongs to this user, or it is not used
   (`base/system/private_directory.py`).
2. An entry is created atomically by rename, and removed when the node stops. A running node holds a lock on
   its entry, which the operating system releases however the node exits. An unlocked entry is stale: it is
   never returned, and is cleaned up (test_entry_of_a_killed_node_is_removed).
3. An entry's content is validated and bounded as untrusted input.
4. Cleaners of /tmp remove files that have not been read for days. Running nodes restore their entries
   (`Registration.refresh`), and the key (`RuntimeDirectory.key`).

The named tests are in `tests/cluster/test_runtime_directory.py`.
"""

from __future__ import annotations

import contextlib
import json
import math
import os
import secrets
from dataclasses import dataclass
from typing import IO, TYPE_CHECKING, Any, Final

from wetware.base.system.locks import is_locked, lock
from wetware.base.system.private_directory import private_directory
from wetware.base.system.private_paths import runtime_candidates
from wetware.base.system.secret_files import load_or_create_secret, write_private
from wetware.cluster.keys.cluster_key import ClusterKey
from wetware.cluster.keys.identity import PeerId
from wetware.cluster.net.addresses import Address, parse_address
from wetware.errors import LocalError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping
    from pathlib import Path

__all__ = ["Entry", "Registration", "RuntimeDirectory", "runtime_path"]

_MAX_ENTRY_BYTES: Final = 4096
_MAX_REPORT_BYTES: Final = 1 << 20
_MAX_ENTRIES: Final = 1024


def runtime_path(environment: Mapping[str, str] | None = None) -> Path:
    """Return the default path of the runtime directory."""
    return runtime_candidates(environment)[0]


@dataclass(frozen=True, slots=True)
class Entry:
    """A node's record in the runtime directory, by which the user's other processes find the node.

    Attributes:
        peer: the node.
        address: the address that it listens on.
        pid: the id of its operating-system process.
        ns: its namespace.
        started: the time of its start, in seconds since 1970.
        names: the values of its `name` metadata. Earlier versions do not record them.
    """

    peer: PeerId
    address: Address
    pid: int
    ns: str
    started: float
    names: tuple[str, ...] = ()


class Registration:
    """A node's registration file, which exists as long as the node is running."""

    __slots__ = ("_content", "_file", "_path")

    def __init__(self, path: Path, content: bytes) -> None:
        self._path = path
        self._content = content
        self._file: IO[bytes] | None = None
        self._write()

    def _write(self) -> None:
        _ensure_private_directory(self._path.parent)
        draft = self._path.with_name(f".{self._path.name}.{secrets.token_hex(8)}")
        try:
            descriptor = os.open(draft, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
            file = os.fdopen(descriptor, "r+b")
            lock(file)
            file.write(self._content)
            file.flush()
            draft.replace(self._path)
        except OSError as error:
            raise LocalError(
                f"cannot write {self._path}: {error.strerror}; set WW_RUNTIME to another directory"
            ) from error
        if self._file is not None:
            self._file.close()
        self._file = file

    def refresh(self) -> None:
        """Write the entry again if it was removed or replaced."""
        if self._file is None:
            return
        with contextlib.suppress(OSError, LocalError):
            try:
                there = self._path.stat().st_ino == os.fstat(self._file.fileno()).st_ino
            except FileNotFoundError:
                there = False
            if not there:
                self._write()

    def report_unsaved(self, lines: Iterable[str]) -> None:
        """Append what the stopping node could not save. `ww stop` has the file open, and reads it later."""
        if self._file is not None:
            with contextlib.suppress(OSError):  # the node's log and exit code report it too
                os.write(self._file.fileno(), "\n".join(lines).encode(errors="replace"))

    def keep_lock_until_exit(self) -> None:
        """Hold the entry's lock until this process exits, even after `close` has removed the entry."""
        if self._file is not None:
            os.dup(self._file.fileno())  # shares the lock, and is never closed

    def close(self) -> None:
        """Remove the entry, because the node is stopping."""
        if self._file is None:
            return
        with contextlib.suppress(OSError):
            if self._path.stat().st_ino == os.fstat(self._file.fileno()).st_ino:
                self._path.unlink()
        self._file.close()
        self._file = None


class RuntimeDirectory:
    """The runtime directory, which is created or checked on construction.

    Raises:
        LocalError: the directory cannot be made, or is not private to this user.
    """

    def __init__(self, path: Path | None = None) -> None:
        *others, last = runtime_candidates() if path is None else [path]
        self._secret: bytes | None = None
        for place in others:
            with contextlib.suppress(LocalError):
                self.path = _ensure_usable_directory(place)
                break
        else:
            self.path = _ensure_usable_directory(last)
        self._nodes = _ensure_private_directory(self.path / "nodes")

    def key(self) -> ClusterKey:
        """Return the key that this user's local nodes share. If the key file was deleted, restore it."""
        path = self.path / "runtime.key"
        if self._secret is not None and not path.exists():
            _ensure_private_directory(self.path)
            write_private(path, self._secret, replace=False)
        self._secret = load_or_create_secret(path)
        return ClusterKey(self._secret)

    def folder(self, name: str) -> Path:
        """Return a subfolder, creating it if necessary."""
        return _ensure_private_directory(self.path / name)

    def register(self, entry: Entry) -> Registration:
        """Write a node's entry to the directory, and return the registration that keeps it there."""
        content = {
            "peer": str(entry.peer),
            "address": str(entry.address),
            "pid": entry.pid,
            "ns": entry.ns,
            "started": entry.started,
        }
        named = content | {"names": entry.names}
        if len(json.dumps(named)) < _MAX_ENTRY_BYTES:  # readers ignore a longer entry
            content = named
        return Registration(self._nodes / f"{entry.peer}.json", json.dumps(content).encode() + b"\n")

    @contextlib.contextmanager
    def watch_lock(self, entry: Entry) -> Iterator[Callable[[], bool]]:
        """Yield a function that returns whether a node's entry is still locked, even after its removal."""
        try:
            file = (self._nodes / f"{entry.peer}.json").open("rb")
        except OSError:
            yield lambda: False
            return
        with file:
            yield lambda: bool(is_locked(file))

    @contextlib.contextmanager
    def collect_unsaved(self, entry: Entry, lines: list[str]) -> Iterator[None]:
        """Add to `lines` what a node passes to `Registration.report_unsaved` during the block."""
        try:
            file = (self._nodes / f"{entry.peer}.json").open("rb")
        except OSError:
            yield
            return
        with file:
            yield
            lines += file.read(_MAX_REPORT_BYTES).decode(errors="replace").splitlines()[1:]

    def entries(self, ns: str | None = None) -> list[Entry]:
        """Return the entries of running nodes, newest first, optionally only those in namespace `ns`."""
        found = []
        try:
            paths = sorted(self._nodes.glob("*.json"))[:_MAX_ENTRIES]
        except OSError:
            return []
        for path in paths:
            entry = _read_entry(path)
            if entry is not None and ns in (None, entry.ns):
                found.append(entry)
        return sorted(found, key=lambda entry: entry.started, reverse=True)


def _ensure_private_directory(path: Path) -> Path:
    return private_directory(path, variable="WW_RUNTIME", readable=False)


def _ensure_usable_directory(path: Path) -> Path:
    """Make a run-time directory, or check an existing one.

    Raises:
        LocalError: the directory cannot be made, or is not this user's alone.
    """
    if path.is_symlink() and path.lstat().st_uid != path.stat().st_uid:
        raise LocalError(
            f"{path} is a symbolic link that belongs to another user: set WW_RUNTIME to another directory"
        )
    return _ensure_private_directory(path)


def _read_entry(path: Path) -> Entry | None:
    try:
        # opening a FIFO would block forever, and opening a device may have side effects
        if not path.is_file():
            return None
        with path.open("rb") as file:
            locked = is_locked(file)
            if locked is False:
                # remove the entry only if it is the file that was looked at: a restarted node may have
                # replaced it
                if path.stat().st_ino == os.fstat(file.fileno()).st_ino:
                    path.unlink()
                return None
            content = file.read(_MAX_ENTRY_BYTES + 1)
    except OSError:
        return None
    try:
        entry: Any = json.loads(content)
        found = Entry(
            PeerId.parse(str(entry["peer"])),
            parse_address(str(entry["address"])),
            int(entry["pid"]),
            str(entry["ns"]),
            float(entry["started"]),
            tuple(map(str, entry.get("names", ()))),
        )
    except ValueError, TypeError, KeyError, OverflowError, RecursionError, WetwareError:
        return None
    if not math.isfinite(found.started):
        return None
    if locked is None and not _is_running(found.pid):
        path.unlink(missing_ok=True)
        return None
    return found


def _is_running(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    except OSError:
        return True
    return True
