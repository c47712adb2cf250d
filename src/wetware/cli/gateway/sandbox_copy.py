"""Copies files and directories between this machine and a sandbox.

Invariants:

1. A name from the sandbox is one component of a path, and no local link below the given paths is followed.
   So nothing outside the local target is written, and nothing outside the local source is read.
2. Only directories and regular files are created. A local file is replaced whole, or not at all.

Tests: `tests/cli/test_cli_sandbox.py`.
"""

from __future__ import annotations

import contextlib
import os
import posixpath
import secrets
import stat
from pathlib import Path
from typing import TYPE_CHECKING

from wetware.base.host_paths import open_without_links, resolve_host_path
from wetware.base.private_paths import find_private
from wetware.cli.render import note
from wetware.errors import LocalError, RemoteError, WetwareError
from wetware.wasm.sandbox_access import CHUNK_BYTES

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterator

    from wetware.sandbox.files import FileInfo, Files

__all__ = ["copy"]


async def copy(files: Files, *, source: str, target: str, upload: bool) -> int:
    """Copy like `cp -r`, and return the number of links and special files that were skipped."""
    local = resolve_host_path(source if upload else target)
    if upload:
        is_tree, into = stat.S_ISDIR(local.stat().st_mode), False
        with contextlib.suppress(FileNotFoundError):
            into = (await files.stat(target)).is_dir
    else:
        info = await files.stat(source)
        is_tree, into = info.is_dir, local.is_dir()
    if target.endswith("/") and not (into or is_tree):
        raise LocalError(f"{target!r} is not a directory: create it, or name the file")
    name = posixpath.basename(source.rstrip("/"))
    name = name if into and name not in (".", "..") else ""
    if upload:
        return await _upload(files, local, posixpath.join(target, name) if name else target)
    return await _download(files, source, info, local / name)


def _skip(path: str | Path) -> int:
    note(f"skipped {str(path)!r}: it is not a regular file or a directory")
    return 1


async def _upload(files: Files, source: Path, target: str) -> int:
    pending, skipped = [(source, target)], 0
    while pending:
        local, remote = pending.pop()
        if private := find_private(Path("/"), [str(local)[1:]]):
            raise LocalError(f"cannot copy {private}, which holds a node's keys or data: copy other files")
        if stat.S_ISDIR(mode := local.lstat().st_mode):
            await files.mkdir(remote)
            pending += [(each, posixpath.join(remote, each.name)) for each in local.iterdir()]
        elif stat.S_ISREG(mode):
            await files.write(remote, _read(local))
            if mode & stat.S_IXUSR:
                await files._chmod(remote, mode & 0o777)  # noqa: SLF001 - not public
        else:
            skipped += _skip(local)
    return skipped


async def _read(path: Path) -> AsyncIterator[bytes]:
    with os.fdopen(open_without_links(path, os.O_RDONLY | os.O_NONBLOCK), "rb") as file:
        while chunk := file.read(CHUNK_BYTES):
            yield chunk


async def _download(files: Files, source: str, info: FileInfo, target: Path) -> int:
    pending, skipped = [(source, info, target)], 0
    while pending:
        remote, info, local = pending.pop()
        if info.is_dir:
            if not local.is_dir() or local.is_symlink():
                with _parent_of(local) as parent:
                    os.mkdir(local.name, dir_fd=parent)
            for each in await files.list(remote, mounts=True):
                if each.name in ("", ".", "..") or "/" in each.name or "\0" in each.name:
                    raise RemoteError(f"the sandbox lists the invalid name {each.name!r:.80} in {remote!r}")
                pending.append((posixpath.join(remote, each.name), each, local / each.name))
        elif stat.S_ISREG(info.mode):
            await _download_file(files, remote, info, local)
        else:
            skipped += _skip(remote)
    return skipped


@contextlib.contextmanager
def _parent_of(path: Path) -> Iterator[int]:
    """Open a path's directory without following links. An error of this machine names the whole path."""
    parent = open_without_links(path.parent)
    try:
        yield parent
    except OSError as error:
        if not isinstance(error, WetwareError):
            error.filename = repr(str(path))
        raise
    finally:
        os.close(parent)


async def _download_file(files: Files, remote: str, info: FileInfo, local: Path) -> None:
    mode, scratch = info.mode, f".ww-{secrets.token_hex(8)}"
    with _parent_of(local) as parent:
        with contextlib.suppress(FileNotFoundError):
            mode = os.stat(local.name, dir_fd=parent, follow_symlinks=False).st_mode
        if not stat.S_ISREG(mode):
            raise LocalError(f"cannot overwrite {str(local)!r}, which is not a regular file: remove it")
        created = os.open(scratch, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode & 0o777, dir_fd=parent)
        try:
            with os.fdopen(created, "wb") as file:
                async for chunk in files.read_chunks(remote):
                    if file.write(chunk) and file.tell() >= info.size:  # a growing file might never end
                        break
            os.replace(scratch, local.name, src_dir_fd=parent, dst_dir_fd=parent)
        except BaseException:
            os.unlink(scratch, dir_fd=parent)
            raise
