"""The locations of keys, data, sockets and compiled code, which no program may be granted.

Every grant of a host directory passes `check_grantable`: local directories, volumes and uploaded directories.

Other processes, whatever their environment, learn of a node's paths from the directories themselves:

1. While a path is in use, it and its parents have a read lock on one byte, which no crash can leave behind.
2. Data and blob directories also get an extended attribute, which outlasts the node.
"""

from __future__ import annotations

import contextlib
import os
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.base.system.host_paths import trace_links
from wetware.base.system.private_directory import cache_root, private_directory, xdg_directory
from wetware.base.system.range_locks import (
    F_OFD_GETLK,
    F_OFD_SETLK,
    READ_LOCK,
    UNLOCKED,
    WRITE_LOCK,
    range_lock_request,
)
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

__all__ = [
    "check_grantable",
    "cluster_key_path",
    "data_path",
    "find_private",
    "keep_private",
    "mark_private",
    "path_identities",
    "runtime_candidates",
    "scratch_folder",
]

_PRIVATE_MARK: Final = "user.wetware.private"
_SCRATCH_PREFIX: Final = "ww-scratch-"

_in_use: Final[list[tuple[str, Path]]] = []
"""The descriptions and paths that are currently registered with `keep_private`."""


def data_path(environment: Mapping[str, str] | None = None) -> Path:
    """Return the data directory, which may not exist yet.

    Raises:
        LocalError: the user has no home directory, and `WW_DATA` is not set.
    """
    environment = os.environ if environment is None else environment
    if environment.get("WW_DATA"):
        return Path(environment["WW_DATA"])
    try:
        return (xdg_directory(environment, "XDG_DATA_HOME") or Path.home() / ".local" / "share") / "wetware"
    except RuntimeError:
        raise LocalError(
            "the current user has no home directory: set WW_DATA to a directory for keys"
        ) from None


def cluster_key_path(environment: Mapping[str, str] | None = None) -> Path:
    """Return the path of the cluster key: `WW_CLUSTER_KEY`, or `cluster.key` in the data directory."""
    environment = os.environ if environment is None else environment
    named = environment.get("WW_CLUSTER_KEY")
    return Path(named) if named else data_path(environment) / "cluster.key"


def runtime_candidates(environment: Mapping[str, str] | None = None) -> list[Path]:
    """Return the candidate paths of the runtime directory, in order of preference."""
    environment = os.environ if environment is None else environment
    if environment.get("WW_RUNTIME"):
        return [Path(environment["WW_RUNTIME"])]
    user = getattr(os, "getuid", lambda: "user")()
    named = xdg_directory(environment, "XDG_RUNTIME_DIR")
    found = [] if named is None else [named]
    if (own := Path(f"/run/user/{user}")).is_dir():
        found.append(own)
    shared = Path("/tmp")  # noqa: S108 - all shells of this user are to find it; it is checked before it is used
    if not shared.is_dir():
        import tempfile

        shared = Path(tempfile.gettempdir())
    return [*(place / "wetware" for place in found), shared / f"wetware-{user}"]


def _temporary_path() -> Path:
    """Return the directory that `tempfile` prefers, without the cost of importing it and writing a probe."""
    return Path(next(filter(None, map(os.environ.get, ("TMPDIR", "TEMP", "TMP"))), "/tmp"))  # noqa: S108 - only compared


def scratch_folder(*, ignore_cleanup_errors: bool = False) -> contextlib.AbstractContextManager[str]:
    """Create a temporary directory that cannot be granted, for a `with` statement. Raises `OSError`."""
    import tempfile

    # A common parent would need a fixed name, which another user of /tmp could take first.
    return tempfile.TemporaryDirectory(prefix=_SCRATCH_PREFIX, ignore_cleanup_errors=ignore_cleanup_errors)


def _lock_request(descriptor: int, command: int, kind: int) -> int:
    """Set or query the lock on this user's byte of a directory, and return the kind in the reply."""
    return range_lock_request(descriptor, command, kind, os.geteuid(), 1)


def _lock_with_parents(paths: Iterable[Path], cleanup: contextlib.ExitStack) -> None:
    places = set[Path]()
    for real, links in map(trace_links, paths):
        places.update([Path(real)], *(Path(each).parents for each in (real, *links)))
    for place in places:
        with contextlib.suppress(OSError):  # a file, or a directory that is missing or unreadable
            descriptor = os.open(place, os.O_RDONLY | os.O_DIRECTORY)
            cleanup.callback(os.close, descriptor)
            _lock_request(descriptor, F_OFD_SETLK, READ_LOCK)
            # Closing alone would keep the lock while a forked child shares the descriptor.
            cleanup.callback(_lock_request, descriptor, F_OFD_SETLK, UNLOCKED)


def _is_locked(directory: str) -> bool:
    with contextlib.suppress(OSError):
        descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
        try:
            return _lock_request(descriptor, F_OFD_GETLK, WRITE_LOCK) != UNLOCKED
        finally:
            os.close(descriptor)
    return False


def mark_private(directory: Path | None) -> None:
    """Create a node's directory, and make it private for good if its file system has extended attributes."""
    if directory is not None:
        with contextlib.suppress(OSError, LocalError):  # an unusable directory is reported at its first use
            os.setxattr(private_directory(directory, readable=False), _PRIVATE_MARK, b"1")


@contextlib.contextmanager
def keep_private(paths: Mapping[str, Path | None]) -> Iterator[None]:
    """Add paths, keyed by their descriptions, to the private paths of all processes of this user."""
    added = [(what, path.absolute()) for what, path in paths.items() if path is not None]
    _in_use.extend(added)
    try:
        with contextlib.ExitStack() as cleanup:
            if added and sys.platform == "linux":
                _lock_with_parents([_temporary_path(), *(path for _, path in added)], cleanup)
            yield
    finally:
        for each in added:
            _in_use.remove(each)


def _private_paths() -> list[tuple[str, Path]]:
    found = _in_use.copy()
    for what, locate in (
        ("compilation cache (WW_CACHE)", cache_root),
        ("data directory (WW_DATA)", data_path),
        ("cluster key (WW_CLUSTER_KEY)", cluster_key_path),
    ):
        with contextlib.suppress(LocalError):  # a user without a home directory may have none
            found.append((what, locate()))
    return found + [("runtime directory (WW_RUNTIME)", path) for path in runtime_candidates()]


def path_identities(real: str, known: dict[str, list[object]]) -> list[object]:
    """Identify a path and then each of its parents: by inode, which a bind mount keeps, or else by name."""
    if real not in known:
        identity: object = real
        with contextlib.suppress(OSError):
            found = os.lstat(real)
            identity = found.st_dev, found.st_ino
        above = () if real == "/" else path_identities(real.rpartition("/")[0] or "/", known)
        known[real] = [identity, *above]
    return known[real]


def _exposure_error(directory: Path, exposed: str | Path, remedy: str) -> LocalError:
    return LocalError(
        f"sharing {directory} would expose the node's own files: programs could access "
        f"{exposed}; use another directory, or {remedy}"
    )


def _is_marked(path: str | Path) -> bool:
    try:
        os.getxattr(path, _PRIVATE_MARK)
    except OSError:
        return False
    return True


def find_private(root: Path, names: Iterable[str]) -> Path | None:
    """Return a private path that is, or contains, one of these files below `root`; None if there is none."""
    real, private = trace_links(root)[0], {trace_links(path)[0] for _, path in _private_paths()}
    seen = {""}
    for name in names:
        part = name
        while part not in seen:
            seen.add(part)
            place = f"{real.rstrip('/')}/{part}"
            if place in private or (part != name and sys.platform == "linux" and _is_marked(place)):
                return root / part
            part = part.rpartition("/")[0]
    return None


def _check_other_nodes(directory: Path, real: str) -> None:
    place = real
    while place:
        if _is_marked(place):
            remedy = f"run `setfattr -x {_PRIVATE_MARK}` on it if it no longer holds a node's data"
            raise _exposure_error(directory, place, remedy)
        place = place.rpartition("/")[0]
    if _is_locked(real):
        exposed = "the keys, data, policy or temporary files that a running node or command has there"
        raise _exposure_error(directory, exposed, "move those files")


def check_grantable(directories: Iterable[Path]) -> None:
    """Raise `LocalError` if a directory contains a private path, even a missing one, or is inside one."""
    known: dict[str, list[object]] = {}
    resolved = [(each, trace_links(each)[0]) for each in directories]
    grants = [(each, path_identities(real, known)) for each, real in resolved]
    for what, path in _private_paths():
        real, links = trace_links(path)
        for place in (real, *links):  # a program that replaced one of the links would redirect the node
            private = path_identities(place, known)
            for directory, granted in grants:
                if granted[0] in private or private[0] in granted:
                    raise _exposure_error(directory, path, f"move the {what}")
    temporary, links = trace_links(_temporary_path())
    # Users have directories of their own in there, so of its content only our folders are refused.
    above_scratch = [each for place in (temporary, *links) for each in path_identities(place, known)]
    for directory, real in resolved:
        if known[real][0] in above_scratch or f"/{_SCRATCH_PREFIX}" in real.removeprefix(temporary):
            raise _exposure_error(directory, f"its temporary files in {temporary}", "set TMPDIR")
        if sys.platform == "linux":  # other systems run only clients
            _check_other_nodes(directory, real)
