"""The locations of keys, data, sockets and compiled code, which no program may be granted.

Every grant of a host directory passes `check_grantable`: local directories, volumes and uploaded directories.
`ww run` imports this module, so it must not import the rest of the package.
"""

from __future__ import annotations

import contextlib
import os
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.base.host_paths import trace_links
from wetware.base.private_directory import cache_root, xdg_directory
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

__all__ = ["check_grantable", "cluster_key_path", "data_path", "keep_private", "runtime_candidates"]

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


@contextlib.contextmanager
def keep_private(paths: Mapping[str, Path | None]) -> Iterator[None]:
    """Add paths, keyed by their descriptions, to the private paths of all nodes in this process."""
    added = [(what, path.absolute()) for what, path in paths.items() if path is not None]
    _in_use.extend(added)
    try:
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


def _identities(real: str, known: dict[str, list[object]]) -> list[object]:
    """Identify a path and then each of its parents: by inode, which a bind mount keeps, or else by name."""
    if real not in known:
        identity: object = real
        with contextlib.suppress(OSError):
            found = os.lstat(real)
            identity = found.st_dev, found.st_ino
        known[real] = [identity, *(() if real == "/" else _identities(real.rpartition("/")[0] or "/", known))]
    return known[real]


def check_grantable(directories: Iterable[Path]) -> None:
    """Raise `LocalError` if a directory contains a private path, even a missing one, or is inside one."""
    known: dict[str, list[object]] = {}
    grants = [(each, _identities(trace_links(each)[0], known)) for each in directories]
    for what, path in _private_paths():
        real, links = trace_links(path)
        for place in (real, *links):  # a program that replaced one of the links would redirect the node
            private = _identities(place, known)
            for directory, granted in grants:
                if granted[0] in private or private[0] in granted:
                    raise LocalError(
                        f"granting {directory} would expose the node's own files: programs could access "
                        f"{path}; grant another directory, or move the {what}"
                    )
