"""Writes a set of files to a sandbox, or leaves the sandbox as it was.

Invariants:

1. Content of several chunks goes to a temporary file first, so a lost process, token or node leaves no file
   partly written. If the sandbox cannot hold that copy, an existing file is overwritten under a temporary
   name. No path ever leads to a mixture of old and new content.
2. New files are written first, and removed after an error.
3. Existing files are replaced last, once it is known that they can be written and that their growth fits. A
   rename would lose their permissions and links, and both versions would count towards the limit `files`.
4. If a failure may have left a change, its error says so.

Tests: `tests/gateway/test_e2b_uploads.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import posixpath
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.uninterrupted import uninterrupted
from wetware.errors import ClosedError, WetwareError
from wetware.kept.records import StateLostError
from wetware.sandbox.files import follow_links, temporary_path
from wetware.wasm.posix.sandbox_access import CHUNK_BYTES, MAX_REPLACEMENT_BYTES

if TYPE_CHECKING:
    from collections.abc import AsyncIterable, AsyncIterator, Mapping

    from wetware.kept.client import KeptSandbox
    from wetware.sandbox.files import Files

__all__ = ["Content", "move_across", "write_all"]

_MAY_BE_WRITTEN: Final = "some of the files may have been written: upload all of them again"
_STAGING_FOLDER: Final = "/tmp"  # noqa: S108 - in the sandbox, where only its memory limits it


class Content(NamedTuple):
    """The content of a file, which can be read repeatedly, and its size in bytes."""

    size: int
    source: bytes | AsyncIterable[bytes]


async def write_all(files: Files, contents: Mapping[str, Content], effects: list[str]) -> None:
    """Write files, by their absolute paths. Raises `WetwareError`.

    A cancellation takes effect once the new files are removed, or else all files are written.
    After either, `effects` says what may have changed.
    """
    await uninterrupted(_write_all(files, contents, effects, asyncio.current_task()))


async def move_across(sandbox: KeptSandbox, source: str, target: str, mode: int) -> None:
    """Move a regular file to another file system. As in a rename, a link at `target` is not followed."""
    files = sandbox.files
    created: list[str] = []
    try:
        staged = await _stage(files, target, posixpath.dirname(target), files.read_chunks(source), created)
        await files._chmod(staged, mode)  # noqa: SLF001 - not a public method
        await files.rename(staged, target)
    except WetwareError as error:
        await _undo(files, created)
        if isinstance(error, OSError) and error.filename in created:
            error.filename = target
        raise
    await files.remove(source)


async def _write_all(
    files: Files, contents: Mapping[str, Content], effects: list[str], caller: asyncio.Task[object] | None
) -> None:
    def check_caller() -> None:
        if caller and caller.cancelling():  # a gateway that stops cannot wait for thousands of files
            raise ClosedError("the upload was cancelled")

    created: list[str] = []
    folders, existing, placeholders = {"/", "//"}, {}, {}  # both are their own parents
    can_undo = True
    effects.append(_MAY_BE_WRITTEN)
    try:
        for path, content in contents.items():
            check_caller()
            if (size := await _size_of(files, path)) is not None:
                await files.check_writable(path)
                existing[path] = content.size - size
                continue
            await _make_folders(files, posixpath.dirname(path), folders, created)
            created.append(path)
            if content.size <= CHUNK_BYTES:
                await files.write(path, content.source)
            else:
                target = await follow_links(files, path)
                staged = await _stage(files, path, posixpath.dirname(target), content.source, created)
                await files.rename(staged, target)
        for path, growth in existing.items():
            if growth > 0:
                placeholders[path] = await _reserve(files, path, growth, created)
        replacements = {}
        for path in existing:  # last, or the copies would take memory that the files need
            check_caller()
            replacements[path] = await _replacement(files, path, contents[path], created)
        for path, replacement in replacements.items():
            if path in placeholders:
                with contextlib.suppress(FileNotFoundError):
                    await files.remove(placeholders[path])
            can_undo = False
            if replacement is None:
                await _overwrite(files, path, contents[path], effects)
            else:
                await files._replace(path, replacement)
            if isinstance(replacement, str):
                with contextlib.suppress(OSError):  # other code has emptied the folder
                    await files.remove(replacement)
    except WetwareError:
        if await _undo(files, created) and can_undo:
            effects.clear()
        raise


async def _overwrite(files: Files, path: str, content: Content, effects: list[str]) -> None:
    """Overwrite a large file in place. It has a temporary name meanwhile."""
    target = await follow_links(files, path)
    temporary = temporary_path(posixpath.dirname(target))
    effects.append(f"{path!r} may be missing, and its content left in {temporary!r}")
    try:
        await files.rename(target, temporary)
    except OSError:  # its folder is read-only
        effects[-1] = f"{path!r} may have only the beginning of its new content"
        await files.write(path, b"")
        await files.write(path, content.source)
    else:
        await files._overwrite(temporary, *content)  # noqa: SLF001 - not a public method
        await files.rename(temporary, target)
    effects.pop()


async def _replacement(files: Files, path: str, content: Content, created: list[str]) -> bytes | str | None:
    """Return the content if one message can carry it, or else a temporary file that has it, or else None."""
    if isinstance(content.source, bytes) and content.size <= CHUNK_BYTES:
        return content.source
    if content.size > MAX_REPLACEMENT_BYTES:
        return None
    for folder in _STAGING_FOLDER, posixpath.dirname(await follow_links(files, path)):
        try:
            return await _stage(files, path, folder, content.source, created)
        except OSError:  # the memory is nearly full, or the folder is read-only
            with contextlib.suppress(OSError):
                await files.remove(created[-1])
    return None


async def _undo(files: Files, created: list[str]) -> bool:
    """Remove what was created. Return False if the sandbox cannot be reached."""

    async def remove_all() -> None:
        made = set(created)
        for path in reversed(created):
            with contextlib.suppress(OSError):  # it was never created, or other code has filled it
                may_be_link = posixpath.dirname(path) not in made
                await files.remove(await follow_links(files, path) if may_be_link else path)

    with contextlib.suppress(WetwareError):  # the first error says more
        try:
            await remove_all()
        except StateLostError:  # `common.reporting_losses` passes it on
            await remove_all()
        return True
    return False


async def _reserve(files: Files, path: str, size: int, created: list[str]) -> str:
    """Write a placeholder in the nearest folder above a file that is writable, and return its path."""
    folder = posixpath.dirname(await follow_links(files, path))
    while True:
        try:
            return await _stage(files, path, folder, _filler(size), created)
        except PermissionError:
            if folder == (folder := posixpath.dirname(folder)):
                raise


async def _stage(
    files: Files, path: str, folder: str, source: bytes | AsyncIterable[bytes], created: list[str]
) -> str:
    """Write a temporary file for `path` in a folder. Add it to `created`, and return its path."""
    created.append(temporary := temporary_path(folder))
    try:
        await files.write(temporary, source)
    except OSError as error:
        if error.filename == temporary:  # the client does not know this name
            error.filename = path
        raise
    return temporary


async def _size_of(files: Files, path: str) -> int | None:
    try:
        return (await files.stat(path)).size
    except FileNotFoundError:
        return None


async def _make_folders(files: Files, folder: str, known: set[str], created: list[str]) -> None:
    """Create a folder and its parents. Add all of them to `known`, and the new ones to `created`."""
    missing, parent = [], folder
    while parent not in known and await _size_of(files, parent) is None:
        missing.append(parent)
        parent = posixpath.dirname(parent)
    known.update((parent, *missing))
    if missing:
        created += reversed(missing)
        await files.mkdir(folder)


async def _filler(size: int) -> AsyncIterator[bytes]:
    for start in range(0, size, CHUNK_BYTES):
        yield b"-" * min(CHUNK_BYTES, size - start)
