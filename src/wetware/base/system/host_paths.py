"""Resolves and opens host paths in which a guest may have put symbolic links.

A guest cannot follow a link out of a writable directory, but it can create or move one, and wait for the host
to follow it.

Invariants:

1. A directory gets an extended attribute before a guest can write to it, so later commands recognize it.
2. A path that passes through a link in such a directory must end in that directory.
3. A resolved path is opened without following any link, so a link that appears later leads nowhere.

Tested in `tests/node/test_grant_links.py`.
"""

from __future__ import annotations

import contextlib
import errno
import os
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

__all__ = [
    "check_links",
    "mark_writable",
    "open_host_path",
    "open_without_links",
    "resolve_host_path",
    "trace_links",
]

_WRITABLE_MARK: Final = "user.wetware.writable"
_MAX_LINKS: Final = 40  # as in Linux
_DIRECTORY_FLAGS: Final = getattr(os, "O_PATH", 0) | getattr(os, "O_DIRECTORY", 0)


def mark_writable(directory: str) -> None:
    """Record that a guest can write to a directory, if its file system has extended attributes."""
    with contextlib.suppress(OSError):
        os.setxattr(directory, _WRITABLE_MARK, b"1", os.XATTR_CREATE)


def _is_marked_writable(directory: Path) -> bool:
    try:
        return hasattr(os, "getxattr") and bool(os.getxattr(directory, _WRITABLE_MARK))
    except OSError:
        return False


def trace_links(path: str | os.PathLike[str]) -> tuple[str, list[str]]:
    """Return the real path, which need not exist, and the location of each link that led to it."""
    text = os.fspath(path)
    pending = (text if text.startswith("/") else f"{Path.cwd()}/{text}").split("/")[::-1]
    real, links = "", list[str]()
    while pending:
        name = pending.pop()
        if name == "..":
            real = real.rpartition("/")[0]
        elif name not in ("", "."):
            parent, real = real, f"{real}/{name}"
            try:
                target = os.readlink(real)  # noqa: PTH115 - `Path` would triple the time of each step
            except OSError:
                continue
            if len(links) < _MAX_LINKS:  # otherwise the link stays in the path, which then cannot be opened
                links.append(real)
                pending += target.split("/")[::-1]
                real = "" if target.startswith("/") else parent
    return real or "/", links


def check_links(real: str | Path, links: Iterable[str], writable: Collection[Path] = ()) -> None:
    """Raise `LocalError` if a link led out of a directory that is marked, or is listed in `writable`."""
    for link in links:
        for above in Path(link).parents:
            if not Path(real).is_relative_to(above) and (above in writable or _is_marked_writable(above)):
                raise LocalError(
                    f"{link!r} is a symbolic link that leads out of {above}, where a sandboxed program could "
                    f"have put it; remove the link or, if you made it, use the path {str(real)!r}"
                )


def resolve_host_path(path: str | os.PathLike[str]) -> Path:
    """Return the real path. Raises `LocalError` if a guest could have redirected it."""
    real, links = trace_links(path)
    check_links(real, links)
    return Path(real)


def open_host_path(path: str | os.PathLike[str], flags: int) -> int:
    """Like `os.open`, but raise `LocalError` if a guest could have redirected the path."""
    real, links = trace_links(path)
    check_links(real, links)
    if flags & os.O_EXCL and Path(path).is_symlink():  # or the caller would take the link for its own file
        raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), os.fspath(path))
    if links and links[-1].startswith("/proc/"):  # /dev/stdin may lead to a pipe, which has no real path
        return os.open(path, flags, 0o666)
    return open_without_links(real if links else path, flags)


def open_without_links(
    path: str | os.PathLike[str], flags: int = _DIRECTORY_FLAGS, *, create_parents: bool = False
) -> int:
    """Open a path, by default as a directory for use as a `dir_fd`.

    Raises:
        OSError: As from `os.open`. The code is `ELOOP` or `ENOTDIR` if any component is a link.
    """
    *parents, last = Path(path).parts or (".",)
    at: int | None = None
    try:
        for name in parents:  # O_NOFOLLOW applies only to the last component of a path
            if create_parents:
                with contextlib.suppress(FileExistsError):
                    os.mkdir(name, dir_fd=at)
            above, at = at, os.open(name, _DIRECTORY_FLAGS | os.O_NOFOLLOW, dir_fd=at)
            if above is not None:
                os.close(above)
        return os.open(last, flags | os.O_NOFOLLOW, 0o666, dir_fd=at)
    except OSError as error:
        error.filename = os.fspath(path)
        raise
    finally:
        if at is not None:
            os.close(at)
