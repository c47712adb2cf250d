"""Copies files and directories between this machine and a sandbox.

Invariants:

1. A name from the sandbox is one component of a path, and no local link below the given paths is followed.
   So nothing outside the local target is written, and nothing outside the local source is read.
2. Only directories and regular files are created. A local file is replaced whole, or not at all.
3. A download is bounded. It changes neither a node's files nor an existing `.git`, whose hooks git runs.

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

from wetware.base.system.host_paths import open_without_links, resolve_host_path
from wetware.base.system.private_paths import find_private
from wetware.base.units import format_size
from wetware.cli.render import note
from wetware.errors import LimitError, LocalError, RemoteError, WetwareError
from wetware.sandbox.files import MAX_ENTRIES
from wetware.wasm.posix.sandbox_access import CHUNK_BYTES

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterator

    from wetware.sandbox.files import FileInfo, Files

__all__ = ["copy"]


async def copy(files: Files, *, source: str, target: str, upload: bool, max_bytes: int) -> int:
    """Copy like `cp -r`, and return the number of entries that were skipped."""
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
    return await _download(files, source, info, local / name, max_bytes)


def _skip(path: str | Path, why: str = "it is not a regular file or a directory") -> int:
    note(f"skipped {str(path)!r}: {why}")
    return 1


def _refuse_private(local: Path) -> None:
    if private := find_private(Path("/"), [str(local)[1:]]):
        raise LocalError(
            f"cannot copy to or from {private}, which holds a node's keys or data: use another path"
        )


async def _upload(files: Files, source: Path, target: str) -> int:
    pending, skipped = [(source, target)], 0
    while pending:
        local, remote = pending.pop()
        _refuse_private(local)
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


async def _download(files: Files, source: str, info: FileInfo, target: Path, max_bytes: int) -> int:
    pending, skipped, entries, size = [(source, info, target)], 0, 0, 0
    while pending:
        remote, info, local = pending.pop()
        _refuse_private(local)
        if (entries := entries + 1) + len(pending) > MAX_ENTRIES:
            raise LimitError(
                f"{source!r} has more than {MAX_ENTRIES} entries: pack it with tar", limit="entries"
            )
        if local.name.lower() == ".git" and local is not target and os.path.lexists(local):  # noqa: ASYNC240 - nothing else runs
            skipped += _skip(remote, "it could make git run the sandbox's code here; take a patch instead")
        elif info.is_dir:
            if not local.is_dir() or local.is_symlink():
                with _parent_of(local) as parent:
                    os.mkdir(local.name, dir_fd=parent)
            for each in await files.list(remote, mounts=True):
                if each.name in ("", ".", "..") or "/" in each.name or "\0" in each.name:
                    raise RemoteError(f"the sandbox lists the invalid name {each.name!r:.80} in {remote!r}")
                pending.append((posixpath.join(remote, each.name), each, local / each.name))
        elif stat.S_ISREG(info.mode):
            info = await files.stat(remote)  # the listing can be minutes old
            if (size := size + info.size) > max_bytes:  # hard links cost the sandbox almost nothing
                raise LimitError(
                    f"{source!r} has more than {format_size(max_bytes)}: raise --max-size", limit="max-size"
                )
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
                    if file.tell() + len(chunk) > info.size:  # it might never end
                        raise RemoteError(f"{remote!r} has grown while it was copied: copy it again")
                    file.write(chunk)
            os.replace(scratch, local.name, src_dir_fd=parent, dst_dir_fd=parent)
        except BaseException:
            os.unlink(scratch, dir_fd=parent)
            raise
