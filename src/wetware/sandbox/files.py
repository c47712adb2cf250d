"""A session's files, as bytes. Whole files and trees are handled here, so a node takes only small steps."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import os
import posixpath
from collections.abc import AsyncIterable
from typing import TYPE_CHECKING, Final, TypeAlias

from wetware.base.uninterrupted import uninterrupted
from wetware.errors import LimitError, WetwareError
from wetware.sandbox.connection import encoded, os_error
from wetware.sandbox.run import as_bytes
from wetware.wasm.posix.sandbox_access import (
    CHUNK_BYTES,
    LOCAL_WRITE_BYTES,
    MAX_REPLACEMENT_BYTES,
    FileInfo,
    text_of,
)

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Coroutine, MutableSequence, Sequence

    from wetware.sandbox.connection import Connect
    from wetware.schema.sandbox_capnp import Sandbox_FileResults
    from wetware.wasm.posix.sandbox_access import FileOperation

__all__ = ["FileInfo", "Files", "follow_links", "temporary_path"]

DEFAULT_READ_BYTES: Final = 256 << 20
MAX_ENTRIES: Final = 200_000
"""For one listing or removal. A program that keeps creating files would otherwise prolong it for ever."""
_MAX_LINKS: Final = 40
_SPACE_ERRNOS: Final = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)

_Path: TypeAlias = str | os.PathLike[str]


class Files:
    """The files that a session's code sees, with the same rights. They can be used while that code runs.

    Relative paths start at "/". A failed operation raises the usual `OSError`, such as `FileNotFoundError`,
    which here is also a `WetwareError`. If the session has ended, it raises `ClosedError`.
    """

    def __init__(self, connect: Connect) -> None:
        self._connect = connect

    async def read(self, path: _Path, *, limit: int = DEFAULT_READ_BYTES) -> bytes:
        """Return the content of a regular file. Raises `LimitError` if it has more than `limit` bytes."""
        chunks, size = [], 0
        async for chunk in self.read_chunks(path):
            size += len(chunk)
            if size > limit:
                raise LimitError(
                    f"{os.fspath(path)!r} has more than {limit} bytes: raise `limit`, or use `read_chunks`",
                    limit="read",
                    used=size,
                    allowed=limit,
                )
            chunks.append(chunk)
        return b"".join(chunks)

    async def read_chunks(self, path: _Path, *, offset: int = 0) -> AsyncIterator[bytes]:
        """Yield the content of a regular file from `offset` on, in chunks of at most 256 KiB."""
        while chunk := bytes((await self._call("read", path, offset)).content):
            yield chunk
            if len(chunk) < CHUNK_BYTES:
                return
            offset += len(chunk)

    async def write(self, path: _Path, content: bytes | str | AsyncIterable[bytes]) -> None:
        """Create or overwrite a file, and create its directories.

        If the content exceeds the sandbox's limits or a disk's free space, or if its iterable raises, the
        file stays as it was. A cancelled call leaves the old content or the new one. An iterable is
        collected in a temporary file beside the old one, or if that is impossible in the caller's memory,
        up to 1 GiB.
        """
        if isinstance(content, AsyncIterable):
            await self._write_stream(path, _Stream(content))
        elif len(whole := as_bytes(content, "content")) <= CHUNK_BYTES:
            await self._create(path, whole)
        else:
            await self._write_large(path, whole)

    async def _create(self, path: _Path, content: bytes | AsyncIterable[bytes]) -> None:
        chunks = _chunks(content)
        first = bytes(await anext(chunks, b""))
        try:
            await self._call("create", path, content=first)
        except FileNotFoundError:
            await self.mkdir(posixpath.dirname(path) or ".")
            await self._call("create", path, content=first)
        await self._write_from(path, len(first), chunks)

    async def _write_large(self, path: _Path, content: bytes) -> None:
        try:
            old = (await self.stat(path)).size
        except FileNotFoundError:
            async with _undoing(lambda: self._remove_new(path)):
                await self._create(path, content)
            return
        # What needs more space comes first, while the old content is intact.
        async with _undoing(lambda: self._call("shorten", path, old)):
            await self._write_from(path, old, _slices(memoryview(content)[old:]))

        async def overwrite() -> None:
            await self._call("shorten", path, len(content))
            await self._write_from(path, 0, _slices(memoryview(content)[:old]))

        await uninterrupted(overwrite())

    async def _write_stream(self, path: _Path, stream: _Stream) -> None:
        old = None
        with contextlib.suppress(FileNotFoundError):
            old = await self.stat(path)
        if old is None or not old.size:
            async with _undoing(lambda: self._discard_partial(path, stream, is_new=old is None), stream):
                await self._create(path, stream)
            return
        await self.check_writable(path)
        target = await follow_links(self, os.fspath(path))
        staged = temporary_path(posixpath.dirname(target))
        try:
            async with _undoing(lambda: self._call("remove", staged), stream):
                content = await self._write_through(staged, target, old, stream)
        except OSError as error:
            if error.filename != staged or not error.errno:
                raise
            raise os_error(error.errno, os.fspath(path)) from None
        if content is not None:
            await self.write(path, content)

    async def _discard_partial(self, path: _Path, stream: _Stream, *, is_new: bool) -> None:
        """Undo a stream, unless the size shows that a later write, such as a retry, has replaced the file."""
        size = (await self.stat(path)).size
        if stream.yielded_bytes and stream.written_bytes <= size <= stream.yielded_bytes:
            await (self._remove_new(path) if is_new else self._call("shorten", path, 0))

    async def _write_through(self, staged: str, target: str, old: FileInfo, stream: _Stream) -> bytes | None:
        """Overwrite a file by way of a temporary one. If that is refused, return the whole content."""
        chunks = _chunks(stream)
        size = 0
        rest = bytearray()
        try:
            await self._call("create", staged)
        except OSError as error:  # such as a read-only folder
            return await _collect(rest, chunks, MAX_REPLACEMENT_BYTES, error)
        with contextlib.suppress(OSError):  # the file system has no modes
            await self._chmod(staged, 0o600)  # the old file may be hidden from the host's other users
        try:
            async for chunk in chunks:
                rest[:] = chunk
                await self._write_at(staged, size, chunk)
                size += len(chunk)
            rest.clear()
            await uninterrupted(self._move_content(staged, target, old.mode, size))
        except OSError as error:
            if stream.has_failed or error.errno not in _SPACE_ERRNOS or size > MAX_REPLACEMENT_BYTES:
                raise
            # Beyond the chunk that was refused, the content can fit only in the old content's space.
            end = await _collect(rest, chunks, min(len(rest) + old.size, MAX_REPLACEMENT_BYTES - size), error)
            await self._call("shorten", staged, size)
            start = await self.read(staged, limit=size)
            await self._call("remove", staged)
            return start + end
        return None

    async def _move_content(self, source: str, target: str, mode: int, size: int) -> None:
        """Give a file the content of another, which is removed. Only a rename would lose its hard links."""
        if size > MAX_REPLACEMENT_BYTES:
            await self._chmod(source, mode & 0o777)
            await self.rename(source, target)
        else:
            await self._replace(target, source)
            await self._call("remove", source)

    async def _remove_new(self, path: _Path) -> None:
        await self._call("shorten", path, 0)
        if not await self._is_link(path):
            await self._call("remove", path)

    async def _is_link(self, path: _Path) -> bool:
        try:
            await self.readlink(path)
        except OSError:
            return False
        return True

    async def _write_from(self, path: _Path, offset: int, chunks: AsyncIterator[memoryview]) -> None:
        async for chunk in chunks:
            await self._write_at(path, offset, chunk)
            offset += len(chunk)

    async def _write_at(self, path: _Path, offset: int, content: memoryview) -> None:
        async with self._connect() as connection:
            number = await connection.write_locally(encoded("a path", path), offset, content)
        if number is None:
            for start in range(0, len(content), CHUNK_BYTES):
                await self._call("write", path, offset + start, bytes(content[start : start + CHUNK_BYTES]))
        elif number:
            raise os_error(number, os.fspath(path))

    async def check_writable(self, path: _Path) -> None:
        """Raise `OSError` unless an existing regular file can be written. It stays unchanged."""
        await self._call("write", path)

    async def _replace(self, path: _Path, content: bytes | _Path) -> None:
        """Overwrite a file in one step, with at most `CHUNK_BYTES` or with the content of another file."""
        if isinstance(content, bytes):
            await self._call("replace", path, content=content)
        else:
            await self._call("replace", path, target=content)

    async def _overwrite(self, path: _Path, size: int, content: bytes | AsyncIterable[bytes]) -> None:
        """Overwrite a file in chunks. It is not emptied first: a full sandbox might not let it grow again."""
        await self._call("shorten", path, size)
        await self._write_from(path, 0, _chunks(content))

    async def _chmod(self, path: _Path, mode: int) -> None:
        """Set a regular file's permission bits."""
        await self._call("chmod", path, mode)

    async def stat(self, path: _Path) -> FileInfo:
        """Describe a file or directory. A link is followed."""
        return _entries(await self._call("stat", path))[0]

    async def exists(self, path: _Path) -> bool:
        """Return whether a file or directory exists. A link is followed."""
        try:
            await self.stat(path)
        except FileNotFoundError, NotADirectoryError:
            return False
        return True

    async def readlink(self, path: _Path) -> str:
        """Return the target of a symbolic link, like `os.readlink`."""
        return text_of((await self._call("readlink", path)).content)

    async def list(self, path: _Path = ".", *, mounts: bool = False) -> Sequence[FileInfo]:
        """Describe the entries of a directory, sorted by name. Links among them are not followed.

        With `mounts`, the listing is that of commands: it also has the granted directories, `/tmp`, `/dev`
        and `/bin`.
        """
        found: list[FileInfo] = []
        await self._add_pages("list", path, found)
        if not mounts:
            return sorted(found)
        added: list[FileInfo] = []
        await self._add_pages("list-mounts", path, added)
        return sorted({each.name: each for each in (*found, *added)}.values())

    async def _add_pages(
        self, operation: FileOperation, path: _Path, found: MutableSequence[FileInfo]
    ) -> None:
        cookie = 0
        for _ in range(MAX_ENTRIES):
            page = await self._call(operation, path, cookie)
            found += _entries(page)
            if len(found) > MAX_ENTRIES:
                break
            if not (cookie := int.from_bytes(page.content[:8], "little")):
                return
        raise _too_many_entries(path)

    async def mkdir(self, path: _Path) -> None:
        """Create a directory and its parents, unless they exist."""
        parts = text_of(encoded("a path", path)).split("/")
        for count in range(1, len(parts) + 1):
            partial = "/".join(parts[:count]) or "/"
            try:
                await self._call("mkdir", partial)
            except OSError:  # a directory that exists can also give "read-only file system"
                if not await self._is_directory(partial):
                    raise

    async def _is_directory(self, path: str) -> bool:
        try:
            return (await self.stat(path)).is_dir
        except OSError:
            return False

    async def remove(self, path: _Path, *, recursive: bool = False) -> None:
        """Remove a file, a link or an empty directory; with `recursive`, also a directory's content."""
        pending, count = [path], 0
        while pending:
            try:
                await self._call("remove", pending[-1])
                pending.pop()
            except OSError as error:
                has_content = recursive and error.errno == errno.ENOTEMPTY
                if not has_content or not (entries := await self.list(pending[-1])):
                    raise
                if (count := count + len(entries)) > MAX_ENTRIES:
                    raise _too_many_entries(path) from None
                pending += [posixpath.join(pending[-1], each.name) for each in entries]

    async def rename(self, path: _Path, target: _Path) -> None:
        """Move a file or directory, like `os.replace`."""
        await self._call("rename", path, target=target)

    async def _call(
        self, operation: FileOperation, path: _Path, offset: int = 0, content: bytes = b"", target: _Path = ""
    ) -> Sandbox_FileResults:
        old, new = encoded("a path", path), encoded("a path", target)
        async with self._connect() as connection:
            reply = await connection.call(
                connection.sandbox.file(
                    operation=operation, path=old, offset=offset, content=content, target=new
                )
            )
        if reply.errno:
            raise os_error(reply.errno, os.fspath(path))
        return reply


class _Stream:
    """The caller's iterable, which notes its progress, and whether an error was its own."""

    def __init__(self, content: AsyncIterable[bytes]) -> None:
        self._content = content
        self.has_failed = False
        self.yielded_bytes = 0
        self.written_bytes = 0  # a writer requests a part only after it has written the previous one

    async def __aiter__(self) -> AsyncIterator[bytes]:
        try:
            async for part in self._content:
                content = as_bytes(part, "content")
                self.yielded_bytes += len(content)
                yield content
                self.written_bytes = self.yielded_bytes
        except Exception:
            self.has_failed = True
            raise


@contextlib.asynccontextmanager
async def _undoing(
    undo: Callable[[], Coroutine[object, object, object]], stream: _Stream | None = None
) -> AsyncIterator[None]:
    """Call `undo` if the block fails or is cancelled, unless the sandbox was lost.

    After such a loss, the path may lead to a file from an earlier save.
    """
    try:
        yield
    except (Exception, asyncio.CancelledError) as error:
        is_lost = isinstance(error, WetwareError) and not isinstance(error, OSError)
        if not is_lost or (stream is not None and stream.has_failed):
            with contextlib.suppress(OSError, WetwareError):  # the first error says more
                await uninterrupted(undo())
        raise


async def _collect(start: bytearray, chunks: AsyncIterator[memoryview], limit: int, error: OSError) -> bytes:
    """Return `start` and the remaining chunks. Raise `error` if they have more than `limit` bytes."""
    async for chunk in chunks:
        start += chunk
        if len(start) > limit:
            raise error
    return bytes(start)


def temporary_path(folder: str) -> str:
    """Return an unused path in a folder."""
    return posixpath.join(folder, f".upload-{os.urandom(8).hex()}")


async def follow_links(files: Files, path: str) -> str:
    """Follow links. A write to a broken one creates its target, and the link itself must stay."""
    with contextlib.suppress(OSError):
        for _ in range(_MAX_LINKS):
            path = posixpath.join(posixpath.dirname(path), await files.readlink(path))
    return path


async def _chunks(content: bytes | str | AsyncIterable[bytes]) -> AsyncIterator[memoryview]:
    if isinstance(content, AsyncIterable):
        async for part in content:
            async for chunk in _chunks(part):
                yield chunk
    else:
        async for chunk in _slices(memoryview(as_bytes(content, "content"))):
            yield chunk


async def _slices(whole: memoryview) -> AsyncIterator[memoryview]:
    """Yield a chunk that fits into any call, and then larger ones."""
    if whole:
        yield whole[:CHUNK_BYTES]
    for start in range(CHUNK_BYTES, len(whole), LOCAL_WRITE_BYTES):
        yield whole[start : start + LOCAL_WRITE_BYTES]


def _entries(reply: Sandbox_FileResults) -> list[FileInfo]:
    return [FileInfo(text_of(each.name), each.mode, each.size, each.modified) for each in reply.entries]


def _too_many_entries(path: _Path) -> LimitError:
    return LimitError(
        f"{os.fspath(path)!r} has more than {MAX_ENTRIES} entries: use a command, such as `find` or `rm`",
        limit="entries",
        allowed=MAX_ENTRIES,
    )
