"""Directories that nobody but this user can put anything into, and a secret kept in one.

What lies in such a directory is run as native code, or is a key: whoever could write there could run anything
as this user, or be him.

Rules that hold here:

1. The directory is ours and only we may write in it; every directory above it belongs to us or to the
   system, and cannot be written by everyone (but for the sticky kind, as /tmp is). One that holds keys can be
   read by us alone. Otherwise it is refused, with the command that mends it: a check that mends in silence
   would trust what was put there before.
2. What is made here has mode 0700 from the beginning, whatever the umask is.
3. Where the platform has no owners (Windows), the platform's own defaults have to do.
4. `WW_PRIVATE_VOLUME` names a directory that no other user can reach, such as a pod's volume. Modes in it
   are not checked, because the kubelet sets them (`fsGroup`). Owners are, and so is everything outside it.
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
    "in_private_volume",
    "overlap",
    "private_directory",
    "same_or_inside",
    "secret_in",
    "secret_path",
    "xdg_directory",
]

_SECRET_BYTES = 32
_ALL_USERS = 4_294_967_295


class UnsafeDirectoryError(LocalError):
    """Somebody else could write in the directory, or it cannot be used at all."""


def xdg_directory(environment: Mapping[str, str], variable: str) -> Path | None:
    """The directory that a variable of the XDG Base Directory Specification names.

    A relative path is no value of these variables, and ignored, as the specification demands.
    """
    named = Path(environment.get(variable, ""))
    return named if named.is_absolute() else None


def cache_root() -> Path:
    """Where caches of this user belong: `$WW_CACHE`, or `wetware` in `$XDG_CACHE_HOME` or in `~/.cache`.

    Raises:
        UnsafeDirectoryError: this user has no home directory, as in some containers.
    """
    try:
        if chosen := os.environ.get("WW_CACHE"):
            return Path(chosen).expanduser().absolute()
        return (xdg_directory(os.environ, "XDG_CACHE_HOME") or Path.home() / ".cache") / "wetware"
    except RuntimeError:
        raise UnsafeDirectoryError("this user has no home directory: name a directory in WW_CACHE") from None


def private_directory(path: Path, *, variable: str = "WW_CACHE", readable: bool = True) -> Path:
    """Make the directory where it is missing, check it, and return its real path.

    Args:
        path: the directory.
        variable: what names another one: the message says it.
        readable: whether others may read what is in it; no, where it holds keys.

    Raises:
        UnsafeDirectoryError: somebody else could write there, or it is no directory, or it cannot be made.
    """
    other = f"name another directory in {variable}"
    try:
        made = _make(path)
        real = path.resolve(strict=True)
        problem = _problem(real, own=True, readable=readable)
        if problem and made:
            raise UnsafeDirectoryError(
                f"{problem}, and its file system changes neither owners nor modes; {other}, on another one"
            )
        for above in real.parents:
            problem = problem or _problem(above, own=False, readable=True)
    except OSError as error:
        raise UnsafeDirectoryError(f"{path} cannot be used: {error.strerror or error}; {other}") from None
    if problem:
        raise UnsafeDirectoryError(f"{problem}, or {other}")
    return real


def in_private_volume(path: Path) -> bool:
    """Return whether a path is, or is inside, the directory that `WW_PRIVATE_VOLUME` names (rule 4).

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


def _make(path: Path) -> bool:
    """Make a directory, and those above it, for this user alone; whether it was missing."""
    try:
        path.mkdir(mode=0o700)
    except FileNotFoundError:
        if path.parent.exists():  # as in /proc, where nothing can be made
            raise
        _make(path.parent)
        return _make(path)
    except OSError:
        if path.is_dir():  # a file system that is read-only says so before it says that it is there
            return False
        if path.exists():
            raise OSError(errno.ENOTDIR, "it is no directory") from None
        raise
    with contextlib.suppress(OSError):
        path.chmod(0o700)  # the umask may have taken our own rights away
    return True


def _problem(path: Path, *, own: bool, readable: bool) -> str:
    """The fault of a directory, with the command that mends it; nothing where it can be trusted."""
    found = path.lstat()
    me = getattr(os, "geteuid", None)
    if me is None:
        return ""
    isolated = in_private_volume(path)  # the top directory of a pod's volume belongs to root
    if found.st_uid != me() and ((own and not isolated) or found.st_uid not in _system()):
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
def _system() -> frozenset[int]:
    """The users to whom the directories of the system belong.

    In a container of a user who is not root, that is who is nobody there: the container knows no other name
    for the root outside.
    """
    try:
        known = [line.split() for line in Path("/proc/self/uid_map").read_text(encoding="ascii").splitlines()]
        nobody = int(Path("/proc/sys/kernel/overflowuid").read_text(encoding="ascii"))
    except (OSError, ValueError):
        return frozenset({0})
    everybody = any(int(count) == _ALL_USERS for _, _, count in known)
    return frozenset({0} if everybody else {0, nobody})


def secret_path(directory: Path) -> Path:
    """The file of this directory's secret."""
    return directory / "secret"


def secret_in(directory: Path) -> bytes:
    """The 32 secret bytes of this directory, made at the first call; several processes agree on them."""
    path = secret_path(directory)
    for _ in range(3):
        try:
            secret = path.read_bytes()
        except FileNotFoundError:
            secret = b""
        except OSError as error:
            raise UnsafeDirectoryError(
                f"{path} cannot be read: {error.strerror}; remove it, or name another WW_CACHE"
            ) from None
        if len(secret) == _SECRET_BYTES:
            return secret
        _make_secret(path, replace=bool(secret))
    raise UnsafeDirectoryError(f"{path} does not keep a secret; remove it, or name another WW_CACHE")


def _make_secret(path: Path, *, replace: bool) -> None:
    import secrets

    from wetware.base.secret_files import write_private

    try:
        write_private(path, secrets.token_bytes(_SECRET_BYTES), replace=replace)
    except LocalError as error:
        raise UnsafeDirectoryError(f"{error}; name another directory in WW_CACHE") from None


def overlap(one: Path, other: Path) -> bool:
    """Whether one of two paths is the other or leads into it: who reaches the one reaches of the other."""
    return same_or_inside(one, other) or same_or_inside(other, one)


def same_or_inside(path: Path, directory: Path) -> bool:
    """Whether the path is the directory or leads into it, also by a symbolic link or a bind mount."""
    real, target = Path(os.path.realpath(path)), Path(os.path.realpath(directory))
    if real == target or target in real.parents:
        return True
    try:
        wanted = target.stat()
    except OSError:
        return False
    for place in (real, *real.parents):
        try:
            found = place.stat()
        except OSError:
            continue
        if (found.st_dev, found.st_ino) == (wanted.st_dev, wanted.st_ino):
            return True
    return False
