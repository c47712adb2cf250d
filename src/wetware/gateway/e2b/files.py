"""E2B's routes for the files of a sandbox."""

from __future__ import annotations

import contextlib
import errno
import posixpath
import stat
import zlib
from typing import TYPE_CHECKING, Final

from fastapi import APIRouter, Request, Response
from pydantic import Field
from pydantic.dataclasses import dataclass

from wetware.gateway.caller import caller_of
from wetware.gateway.e2b.common import Stream, absolute, addressed, answer, timestamp, unsupported
from wetware.gateway.e2b.connect import Service
from wetware.gateway.errors import HttpError
from wetware.gateway.exchange import check_body_size
from wetware.wasm.sandbox_access import CHUNK_BYTES

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from wetware.kept.client import KeptSandbox
    from wetware.wasm.sandbox_access import FileInfo

__all__ = ["router"]

router = APIRouter(include_in_schema=False)

MAX_LISTING_CHARACTERS: Final = 8 << 20
_ENTRY_CHARACTERS: Final = 200
_TYPES: Final = {stat.S_IFDIR: "FILE_TYPE_DIRECTORY", stat.S_IFLNK: "FILE_TYPE_SYMLINK"}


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
        with addressed(request) as sandbox:
            async for chunk in sandbox.files.read_chunks(absolute(path)):
                await stream.write(chunk)

    return Stream(produce, "application/octet-stream")  # a browser must not render a sandbox's file


@router.post("/files")
async def _upload(request: Request, path: str = "") -> Response:
    encoding = request.headers.get("content-encoding", "")
    is_form = request.headers.get("content-type", "").startswith("multipart/form-data")
    if encoding and (encoding != "gzip" or is_form):
        raise unsupported(f"the encoding {encoding!r:.40} for this upload")
    with addressed(request) as sandbox:
        if not is_form:
            body, limit = await request.body(), caller_of(request).settings.max_upload
            return answer([await _write(sandbox, path, _decompress(body, limit) if encoding else body)])
        async with request.form() as form:
            parts = [each for each in form.getlist("file") if not isinstance(each, str)]
            if not parts or (path and len(parts) > 1):
                raise HttpError(
                    400, "invalid upload: send files in the field `file`, and with `path` only one"
                )
            return answer([await _write(sandbox, path or each.filename, await each.read()) for each in parts])


async def _decompress(body: bytes, limit: int) -> AsyncIterator[bytes]:
    inflater, size = zlib.decompressobj(16 + zlib.MAX_WBITS), 0
    with contextlib.suppress(zlib.error):
        for start in range(0, len(body), CHUNK_BYTES):
            rest = body[start : start + CHUNK_BYTES]
            while not inflater.unused_data and (chunk := inflater.decompress(rest, CHUNK_BYTES)):
                check_body_size(size := size + len(chunk), limit)
                rest = inflater.unconsumed_tail
                yield chunk
    if not inflater.eof or inflater.unused_data:
        raise HttpError(400, "the upload is not one complete gzip stream: send it again")


async def _write(sandbox: KeptSandbox, path: str | None, content: bytes | AsyncIterator[bytes]) -> object:
    if not path:
        raise HttpError(400, "the upload has no path: add the parameter `path`")
    path = absolute(path)
    try:
        await sandbox.files.write(path, content)
    except OSError as error:
        if error.errno != errno.ENOSPC:
            raise
        raise HttpError(
            507, f"{error}; remove files, or raise the template's limits `files` and `memory`"
        ) from None
    return {"name": posixpath.basename(path), "path": path, "type": "file"}


def _entry(path: str, info: FileInfo) -> object:
    return {
        "name": posixpath.basename(path),
        "path": path,
        "type": _TYPES.get(stat.S_IFMT(info.mode), "FILE_TYPE_FILE"),
        "size": str(info.size),
        "mode": stat.S_IMODE(info.mode),
        "permissions": stat.filemode(info.mode),
        "owner": "user",
        "group": "user",
        "modifiedTime": timestamp(info.modified),
    }


async def _stat(sandbox: KeptSandbox, given: _Path) -> object:
    path = absolute(given.path)
    return {"entry": _entry(path, await sandbox.files.stat(path))}


async def _list(sandbox: KeptSandbox, given: _Path) -> object:
    found: dict[str, FileInfo] = {}
    folders, size = [(absolute(given.path), 1)], 0
    for folder, depth in folders:  # the list grows
        for info in await sandbox.files.list(folder):
            found[path := posixpath.join(folder, info.name)] = info
            if (size := size + len(path) + _ENTRY_CHARACTERS) > MAX_LISTING_CHARACTERS:
                raise HttpError(
                    400, f"the listing has more than {len(found)} entries: lower `depth`, or use `find`"
                )
            if info.is_dir and depth < given.depth:
                folders.append((path, depth + 1))
    return {
        "entries": [_entry(path, found[path]) for path in sorted(found, key=lambda path: path.split("/"))]
    }


async def _make_directory(sandbox: KeptSandbox, given: _Path) -> object:
    path = absolute(given.path)
    with contextlib.suppress(FileNotFoundError):
        if (await sandbox.files.stat(path)).is_dir:
            raise HttpError(409, f"the directory {path!r} already exists")
    await sandbox.files.mkdir(path)
    return await _stat(sandbox, given)


async def _move(sandbox: KeptSandbox, given: _Move) -> object:
    source, target = absolute(given.source), absolute(given.destination)
    info = await sandbox.files.stat(source)
    await sandbox.files.mkdir(posixpath.dirname(target))
    try:
        await sandbox.files.rename(source, target)
    except OSError as error:
        if error.errno != errno.EXDEV or info.is_dir:
            raise
        # Programs for E2B expect /tmp to be on the same file system as all else.
        await sandbox.files.write(target, sandbox.files.read_chunks(source))
        await sandbox.files.remove(source)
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
