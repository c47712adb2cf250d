"""E2B's routes for the files of a sandbox."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import posixpath
import stat
from typing import TYPE_CHECKING, Final
from weakref import WeakValueDictionary

from fastapi import APIRouter, Request, Response
from pydantic import Field
from pydantic.dataclasses import dataclass

from wetware.base.uninterrupted import uninterrupted
from wetware.gateway.caller import caller_of
from wetware.gateway.e2b.common import Stream, absolute, answer, reporting_losses, timestamp, unsupported
from wetware.gateway.e2b.connect import Service
from wetware.gateway.e2b.uploads import decompressed, form_files
from wetware.gateway.e2b.whole_writes import Content, move_across, write_all
from wetware.gateway.errors import HttpError
from wetware.wasm.posix.sandbox_access import FileInfo

if TYPE_CHECKING:
    from wetware.kept.client import KeptSandbox

__all__ = ["router"]

router = APIRouter(include_in_schema=False)

MAX_LISTING_CHARACTERS: Final = 8 << 20
_ENTRY_CHARACTERS: Final = 200
_DIRECTORY_BYTES: Final = 4096
"""What Linux reports for a small directory. One in memory has no size."""
_BROKEN_LINK: Final = FileInfo("", stat.S_IFLNK | 0o777, 0, 0.0)
_TYPES: Final = {stat.S_IFDIR: "FILE_TYPE_DIRECTORY", stat.S_IFLNK: "FILE_TYPE_SYMLINK"}

_upload_turns: Final[WeakValueDictionary[tuple[str, str], asyncio.Lock]] = WeakValueDictionary()
"""By token and sandbox. Overlapping uploads could mix their chunks, or take each other's reserved space."""


@dataclass
class _Path:
    path: str = ""
    depth: int = Field(default=1, ge=0)


@dataclass
class _Move:
    source: str
    destination: str


@router.get("/files")
async def _download(request: Request, path: str) -> Response:
    async def produce(stream: Stream) -> None:
        async with reporting_losses(request, stream) as sandbox:
            async for chunk in sandbox.files.read_chunks(absolute(path)):
                await stream.write(chunk)

    return Stream(produce, "application/octet-stream")  # a browser must not render a sandbox's file


@router.post("/files")
async def _upload(request: Request, path: str = "") -> Response:
    encoding = request.headers.get("content-encoding", "")
    is_form = request.headers.get("content-type", "").startswith("multipart/form-data")
    if encoding and (encoding != "gzip" or is_form):
        raise unsupported(f"the encoding {encoding!r:.40} for this upload")
    async with reporting_losses(request) as sandbox:
        body, limit = await request.body(), caller_of(request).settings.max_upload
        if is_form:
            parts = await form_files(request.headers["content-type"], body)
            if not parts or (path and len(parts) > 1):
                raise HttpError(
                    400, "invalid upload: send files in the field `file`, and with `path` only one"
                )
        else:
            parts = [(path, await decompressed(body, limit) if encoding else Content(len(body), body))]
        if not all(path or name for name, _ in parts):
            raise HttpError(400, "the upload has no path: add the parameter `path`")
        files = [(absolute(path or name), content) for name, content in parts]
        turn = _upload_turns.setdefault((caller_of(request).credential.token, sandbox.id), asyncio.Lock())
        try:
            async with turn:
                await write_all(sandbox.files, dict(files), caller_of(request).effects)
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise
            raise HttpError(
                507, f"{error}; remove files, or raise the template's limits `files` and `memory`"
            ) from None
    return answer([{"name": posixpath.basename(each), "path": each, "type": "file"} for each, _ in files])


def _entry(path: str, info: FileInfo, target: str = "") -> object:
    return {
        "name": posixpath.basename(path),
        "path": path,
        "type": _TYPES.get(stat.S_IFMT(info.mode), "FILE_TYPE_FILE"),
        "size": str(info.size or (_DIRECTORY_BYTES if info.is_dir else 0)),
        "mode": stat.S_IMODE(info.mode),
        "permissions": stat.filemode(info.mode),
        "owner": "user",
        "group": "user",
        "modifiedTime": timestamp(info.modified),
        **({"symlinkTarget": target} if target else {}),
    }


async def _inspect(sandbox: KeptSandbox, path: str) -> tuple[FileInfo, str]:
    """Describe a file. As in E2B, a link is described by its target, whose path is the second result."""
    try:
        target = posixpath.join(posixpath.dirname(path), await sandbox.files.readlink(path))
    except OSError:
        return await sandbox.files.stat(path), ""
    info = _BROKEN_LINK
    with contextlib.suppress(OSError):
        info = await sandbox.files.stat(path)
    return info, posixpath.normpath(target)


async def _stat(sandbox: KeptSandbox, given: _Path) -> object:
    path = absolute(given.path)
    return {"entry": _entry(path, *await _inspect(sandbox, path))}


async def _list(sandbox: KeptSandbox, given: _Path) -> object:
    found: dict[str, tuple[FileInfo, str]] = {}
    folders, size = [(absolute(given.path), 1)], 0
    for folder, depth in folders:  # the list grows
        for info in await sandbox.files.list(folder, mounts=True):
            path = posixpath.join(folder, info.name)
            found[path] = _, target = await _inspect(sandbox, path) if stat.S_ISLNK(info.mode) else (info, "")
            if (size := size + len(path) + len(target) + _ENTRY_CHARACTERS) > MAX_LISTING_CHARACTERS:
                raise HttpError(
                    400, f"the listing has more than {len(found)} entries: lower `depth`, or use `find`"
                )
            if info.is_dir and depth < given.depth:
                folders.append((path, depth + 1))
    return {
        "entries": [_entry(path, *found[path]) for path in sorted(found, key=lambda path: path.split("/"))]
    }


async def _make_directory(sandbox: KeptSandbox, given: _Path) -> object:
    path = absolute(given.path)
    with contextlib.suppress(FileNotFoundError):
        if (await sandbox.files.stat(path)).is_dir:
            raise HttpError(409, f"the directory {path!r} already exists")
        raise HttpError(400, f"the path {path!r} already exists, but is not a directory: remove it first")
    await sandbox.files.mkdir(path)
    return await _stat(sandbox, given)


async def _move(sandbox: KeptSandbox, given: _Move) -> object:
    source, target = absolute(given.source), absolute(given.destination)
    info, link = await _inspect(sandbox, source)
    await sandbox.files.mkdir(posixpath.dirname(target))
    try:
        await sandbox.files.rename(source, target)
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise
        if link or info.is_dir:
            raise unsupported(
                "moving a directory or a link to another file system, except with `mv`,"
            ) from None
        # Programs for E2B expect /tmp to be on the same file system as all else.
        await uninterrupted(move_across(sandbox, source, target, stat.S_IMODE(info.mode)))
    return await _stat(sandbox, _Path(target))


async def _remove(sandbox: KeptSandbox, given: _Path) -> object:
    if not given.path:  # it would mean the whole home directory
        raise HttpError(400, "the path is empty: name the file to remove")
    with contextlib.suppress(FileNotFoundError):
        await sandbox.files.remove(absolute(given.path), recursive=True)
    return {}


_service = Service(router, "filesystem.Filesystem")
_service.unary("Stat", _Path, _stat)
_service.unary("ListDir", _Path, _list)
_service.unary("MakeDir", _Path, _make_directory)
_service.unary("Move", _Move, _move)
_service.unary("Remove", _Path, _remove)
_service.refuse_other_methods()
