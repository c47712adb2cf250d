"""Sandboxes that their template or the policy no longer lets wake, and the reading of their saved files.

Invariants:

1. A read starts no process, and sees only the last save: no directory, package or secret of a template.
2. The saved tree is untrusted. A path is resolved in a bounded number of steps.

Tests: `tests/kept/test_stranded_sandboxes.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import posixpath
import stat
from itertools import islice
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.units import format_size
from wetware.errors import BrokenError, LimitError, LocalError, RemoteError
from wetware.kept.placement import CANNOT_WAKE
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.services.blobs.store import NoBlobError
from wetware.wasm.files import saved_files
from wetware.wasm.files.file_types import MAX_PATH_BYTES
from wetware.wasm.files.saved_files import NO_FILES, ROOT, TMP, SavedFiles, SavedNode, is_valid_name
from wetware.wasm.memory.memory_budget import without_allowance
from wetware.wasm.posix.sandbox_access import CHUNK_BYTES, PAGE_ENTRIES, bytes_of, text_of
from wetware.work.core.waiting import RefusedError

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from wetware.kept.node.ledger import Address, Ledger
    from wetware.sandbox.core.losses import Receipt
    from wetware.sandbox.snapshots.session_store import LoadedSession
    from wetware.schema.sandbox_capnp import Sandbox_FileResults_Fields as Reply
    from wetware.wasm.limits import Limits

__all__ = ["READ_OPERATIONS", "StrandedFiles", "check_fits", "waking"]

READ_OPERATIONS: Final = frozenset({"read", "stat", "readlink", "list", "list-mounts"})
OPEN_SECONDS: Final = 10.0
"""How long reads use a loaded save, before one tries again to wake its sandbox."""
_MAX_OPEN_BYTES: Final = 512 << 20
"""For each account. Its latest save stays loaded even if it is larger."""
_MIN_SAVE_BYTES: Final = 1 << 20
_MAX_LINKS: Final = 40
_EMPTY_FOLDER: Final = SavedNode(stat.S_IFDIR | 0o755, 0)


@contextlib.contextmanager
def waking() -> Iterator[None]:
    """Give a refusal to wake a sandbox the code `CANNOT_WAKE`. It must not look like a missing object."""
    try:
        yield
    except (LocalError, RemoteError, LimitError) as error:
        problem = f"the sandbox cannot wake, so it only allows reading its saved files: {error}"
        if isinstance(error, LimitError) and error.limit in ("memory", "files"):
            refusal = LimitError(problem, limit=error.limit, used=error.used, allowed=error.allowed)
            raise refusal.with_code(CANNOT_WAKE) from None
        # `where` and secrets raise a plain `RemoteError`. Its other subclasses report failures.
        if type(error) not in (RemoteError, RefusedError) and error.error_code != "no-template":
            raise
        raise LocalError(problem).with_code(CANNOT_WAKE) from None


async def check_fits(saved: LoadedSession, limits: Limits) -> None:
    """Raise `LimitError` if a save exceeds a lowered limit. Its process would end when it uses a file."""

    def measure() -> tuple[int, int]:
        outside_tmp, size = {ROOT}, 0
        for entry in saved.files.walk():
            if entry.folder in outside_tmp:
                outside_tmp.add(entry.inode)
                size += sum(map(len, entry.chunks)) if stat.S_ISREG(entry.mode) else 0
        return without_allowance(saved.size) + saved.files.weight(), size

    if limits.memory < saved.limits.memory or limits.file_bytes < saved.limits.file_bytes:
        memory, files = await asyncio.to_thread(measure)
        for name, used, allowed in ("memory", memory, limits.memory), ("files", files, limits.file_bytes):
            if used > allowed:
                problem = f"it needs {format_size(used)} of {name}, and the limit is {format_size(allowed)}"
                raise LimitError(
                    f"{problem}: raise it in the template", limit=name, used=used, allowed=allowed
                ).with_code(CANNOT_WAKE)


class _OpenSave(NamedTuple):
    cid: str
    files: SavedFiles
    size: int
    timer: asyncio.TimerHandle


class StrandedFiles:
    """Reads the last saves of sandboxes. A save stays loaded briefly, for the requests of a download."""

    def __init__(self, ledger: Ledger) -> None:
        self._ledger = ledger
        self._open: dict[Address, _OpenSave] = {}  # oldest first

    async def is_open(self, address: Address) -> bool:
        """Return whether a sandbox could not wake a moment ago, and still sleeps with the same save."""
        if (known := self._open.get(address)) is None:
            return False
        entry = await self._ledger.get(address)
        return not entry.holder and entry.cid == known.cid

    async def read(
        self, address: Address, known: Receipt, operation: str, path: memoryview, offset: int
    ) -> Reply | None:
        """Perform one of `READ_OPERATIONS`, unless a node holds the sandbox. The caller holds its lock."""
        if (entry := await self._ledger.get(address)).holder:
            return None
        entry.record.without_holder().check_losses(known)
        if (save := self._open.get(address)) and save.cid == entry.cid:
            files = save.files
        else:
            files = await self._load(address, entry.cid) if entry.cid else NO_FILES
        if len(path) > MAX_PATH_BYTES:
            return {"errno": errno.ENAMETOOLONG}
        try:
            return await asyncio.to_thread(_perform, files, operation, text_of(path), offset)
        except OSError as error:
            return {"errno": error.errno or errno.EIO}
        except LocalError:
            if not entry.record.volumes:
                raise
            return None  # the path may be in a volume, which the refusal to wake then names

    async def _load(self, address: Address, cid: str) -> SavedFiles:
        sessions = self._ledger.sessions.for_account(address.account, None)
        try:
            files = (await sessions.open(BlobCid.parse(cid), files_only=True)).files
        except NoBlobError as error:
            raise BrokenError(f"cannot load the sandbox's saved files ({error}): try again") from None
        size = total = max(await asyncio.to_thread(files.weight), _MIN_SAVE_BYTES)
        for old in [each for each in reversed(self._open) if each.account == address.account]:
            if old == address or (total := total + self._open[old].size) > _MAX_OPEN_BYTES:
                self._open.pop(old).timer.cancel()
        timer = asyncio.get_running_loop().call_later(OPEN_SECONDS, self._open.pop, address, None)
        self._open[address] = _OpenSave(cid, files, size, timer)
        return files


def _perform(files: SavedFiles, operation: str, path: str, offset: int) -> Reply:
    node = files.nodes.get(inode := _resolve(files, operation, path), _EMPTY_FOLDER)
    if operation == "stat":
        return _describe({posixpath.basename(path.rstrip("/")): node})
    if operation == "readlink":
        return {"content": b"".join(node.chunks[:1])} if stat.S_ISLNK(node.mode) else {"errno": errno.EINVAL}
    if operation == "read":
        if not stat.S_ISREG(node.mode):
            return {"errno": errno.EISDIR if stat.S_ISDIR(node.mode) else errno.ESPIPE}
        first, skipped = divmod(offset, saved_files.CHUNK_BYTES)
        chunks = node.chunks[first : first + CHUNK_BYTES // saved_files.CHUNK_BYTES + 1]
        return {"content": b"".join(chunks)[skipped : skipped + CHUNK_BYTES]}
    if not stat.S_ISDIR(node.mode):
        return {"errno": errno.ENOTDIR}
    if operation == "list-mounts":
        return _describe({"tmp": _EMPTY_FOLDER} if inode == ROOT else {})
    end = (offset := min(offset, len(node.names))) + PAGE_ENTRIES
    page = islice(node.names.items(), offset, end)
    found = {name: files.nodes[each] for name, each in page if each in files.nodes and is_valid_name(name)}
    return {**_describe(found), "content": end.to_bytes(8, "little") if end < len(node.names) else b""}


def _describe(nodes: Mapping[str, SavedNode]) -> Reply:
    try:
        return {
            "entries": [
                {
                    "name": bytes_of(name),
                    "mode": node.mode,
                    "size": node.size,
                    "modified": node.modified / 1e9,
                }
                for name, node in nodes.items()
            ]
        }
    except UnicodeEncodeError:  # a forged name
        return {"errno": errno.EILSEQ}


def _resolve(files: SavedFiles, operation: str, path: str) -> int:
    """Return the inode number of a path. Raises `OSError`, or `LocalError` if a template may have had it."""
    parents, pending, links = [ROOT], path.split("/")[::-1], 0
    while pending:
        name, folder = pending.pop(), files.nodes.get(parents[-1], _EMPTY_FOLDER)
        if not stat.S_ISDIR(folder.mode):
            raise OSError(errno.ENOTDIR, path)
        if name in ("", ".", ".."):
            if name == ".." and len(parents) > 1:
                parents.pop()
        elif parents == [ROOT] and name == "tmp":
            parents.append(TMP)
        elif (node := files.nodes.get(folder.names.get(name, -1))) is None:
            if (links and operation == "stat") or not (pending or operation == "list"):
                raise OSError(errno.ENOENT, path)
            raise LocalError(
                f"the sandbox cannot wake, and {path!r:.200} is not among its saved files: "
                "restore its template"
            ).with_code(CANNOT_WAKE)
        elif stat.S_ISLNK(node.mode) and (pending or operation != "readlink"):
            if (links := links + 1) > _MAX_LINKS or node.size > MAX_PATH_BYTES:
                raise OSError(errno.ELOOP, path)
            target = text_of(b"".join(node.chunks))
            parents = [ROOT] if target.startswith("/") else parents
            pending += target.split("/")[::-1]
        else:
            parents.append(folder.names[name])
    return parents[-1]
