"""Directories that only the current user can write to, and a secret stored in one.

These directories contain keys and native code that is executed. Anyone with write access could run arbitrary
code as this user, or impersonate the user.

Invariants:

1. The directory belongs to the user, and only the user can write to it. Every parent belongs to the user or
   the system, and is not world-writable unless it is sticky, like /tmp. A directory with keys is readable
   only by the user. Otherwise it is rejected, and the error gives the command that fixes it. Fixing it
   silently would trust files that someone else may already have put there.
2. New directories have mode 0700 from the start, regardless of the umask.
3. On platforms without owners (Windows), the platform's defaults apply.
4. `WW_PRIVATE_VOLUME` names a directory that no other user can reach, such as a pod's volume. File modes
   inside it are not checked, because the kubelet sets them (`fsGroup`). File owners are still checked, as are
   all paths outside the volume.
"""

from __future__ import annotations

import contextlib
import errno
import os
import shlex
import stat
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING

from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = [
    "UnsafeDirectoryError",
    "cache_root",
    "directory_secret",
    "in_private_volume",
    "private_directory",
    "secret_path",
    "xdg_directory",
]

_SECRET_BYTES = 32
_FULL_UID_RANGE = 4_294_967_295


class UnsafeDirectoryError(LocalError):
    """Another user could write to the directory, or it is unusable."""


def xdg_directory(environment: Mapping[str, str], variable: str) -> Path | None:
    """Return the directory that an XDG Base Directory environment variable specifies.

    A relative path is ignored, as the specification requires.
    """
    named = Path(environment.get(variable, ""))
    return named if named.is_absolute() else None


def cache_root() -> Path:
    """Return the user's cache directory: `$WW_CACHE`, or `wetware` in `$XDG_CACHE_HOME` or `~/.cache`.

    Raises:
        UnsafeDirectoryError: the user has no home directory, as in some containers.
    """
    try:
        if chosen := os.environ.get("WW_CACHE"):
            return Path(chosen).expanduser().absolute()
        return (xdg_directory(os.environ, "XDG_CACHE_HOME") or Path.home() / ".cache") / "wetware"
    except RuntimeError:
        raise UnsafeDirectoryError("this user has no home directory: set WW_CACHE to a directory") from None


def private_directory(path: Path, *, variable: str = "WW_CACHE", readable: bool = True) -> Path:
    """Create the directory if it is missing, check it, and return its real path.

    Args:
        path: the directory.
        variable: the setting that selects another directory, for error messages.
        readable: whether other users may read the directory. Use False if it contains keys.

    Raises:
        UnsafeDirectoryError: another user could write to it, it is not a directory, or it cannot be created.
    """
    other = f"set {variable} to another directory"
    try:
        made = _create_directory(path)
        real = path.resolve(strict=True)
        problem = _describe_why_unsafe(real, own=True, readable=readable)
        if problem and made:
            raise UnsafeDirectoryError(
                f"{problem}, and its file system ignores chown and chmod; "
                f"set {variable} to a directory on another file system"
            )
        for above in real.parents:
            problem = problem or _describe_why_unsafe(above, own=False, readable=True)
    except OSError as error:
        raise UnsafeDirectoryError(f"{path} cannot be used: {error.strerror or error}; {other}") from None
    if problem:
        raise UnsafeDirectoryError(f"{problem}, or {other}")
    return real


def in_private_volume(path: Path) -> bool:
    """Return whether a path is the directory given in `WW_PRIVATE_VOLUME`, or is inside it.

    See rule 4 in the module docstring.

    Raises:
        UnsafeDirectoryError: the variable is a relative path, or the root directory.
    """
    named = os.environ.get("WW_PRIVATE_VOLUME")
    if not named:
        return False
    volume = Path(os.path.realpath(named))
    if not Path(named).is_absolute() or volume == volume.parent:
        raise UnsafeDirectoryError(
            f"invalid WW_PRIVATE_VOLUME {named!r}: use the absolute path of the volume, such as /data"
        )
    # Links are resolved: otherwise a link in the volume would exempt a shared directory.
    return Path(os.path.realpath(path)).is_relative_to(volume)


def _create_directory(path: Path, *, parents: bool = True) -> bool:
    """Create a private directory and its parents. Return True if the directory did not exist before."""
    try:
        path.mkdir(mode=0o700)
    except FileNotFoundError:
        if not parents or path.parent == path:  # as in /proc, where nothing can be created
            raise
        _create_directory(path.parent)  # another thread may just have done that
        return _create_directory(path, parents=False)
    except OSError:
        if path.is_dir():  # a read-only file system reports EROFS rather than EEXIST
            return False
        if path.exists():
            raise OSError(errno.ENOTDIR, "the path is not a directory") from None
        raise
    with contextlib.suppress(OSError):
        path.chmod(0o700)  # the umask may have removed the owner's permissions
    return True


def _describe_why_unsafe(path: Path, *, own: bool, readable: bool) -> str:
    """Describe why a directory is unsafe and how to fix it. Return an empty string if it is safe."""
    found = path.lstat()
    me = getattr(os, "geteuid", None)
    if me is None:
        return ""
    isolated = in_private_volume(path)  # the top directory of a pod's volume belongs to root
    if found.st_uid != me() and ((own and not isolated) or found.st_uid not in _system_uids()):
        return f"{path} belongs to another user (uid {found.st_uid}): use a directory of your own"
    if isolated:
        return ""
    place, mode = shlex.quote(str(path)), stat.S_IMODE(found.st_mode)
    if own and not readable and mode & 0o077:
        return f"{path} is open to other users (mode {mode:o}): chmod 700 {place}"
    writable = stat.S_IWGRP | stat.S_IWOTH if own else stat.S_IWOTH
    if mode & writable and (own or not mode & stat.S_ISVTX):
        return f"{path} can be written by others (mode {mode:o}): chmod go-w {place}"
    return ""


@cache
def _system_uids() -> frozenset[int]:
    """Return the uids that may own system directories.

    In a rootless container these include the overflow uid ("nobody"), because the host's root is not mapped.
    """
    try:
        known = [line.split() for line in Path("/proc/self/uid_map").read_text(encoding="ascii").splitlines()]
        nobody = int(Path("/proc/sys/kernel/overflowuid").read_text(encoding="ascii"))
    except OSError, ValueError:
        return frozenset({0})
    everybody = any(int(count) == _FULL_UID_RANGE for _, _, count in known)
    return frozenset({0} if everybody else {0, nobody})


def secret_path(directory: Path) -> Path:
    """Return the path of this directory's secret."""
    return directory / "secret"


def directory_secret(directory: Path) -> bytes:
    """Return the directory's 32-byte secret, creating it on first use. All processes get the same secret."""
    path = secret_path(directory)
    for _ in range(3):
        try:
            secret = path.read_bytes()
        except FileNotFoundError:
            secret = b""
        except OSError as error:
            raise UnsafeDirectoryError(
                f"{path} cannot be read: {error.strerror}; remove it, or set WW_CACHE to another directory"
            ) from None
        if len(secret) == _SECRET_BYTES:
            return secret
        _make_secret(path, replace=bool(secret))
    raise UnsafeDirectoryError(
        f"{path} cannot be used to store a secret; remove it, or set WW_CACHE to another directory"
    )


def _make_secret(path: Path, *, replace: bool) -> None:
    import secrets

    from wetware.base.system.secret_files import write_private

    try:
        write_private(path, secrets.token_bytes(_SECRET_BYTES), replace=replace)
    except LocalError as error:
        raise UnsafeDirectoryError(f"{error}; set WW_CACHE to another directory") from None
