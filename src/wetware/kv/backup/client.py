"""Takes a backup from a node, and restores one through a node.

Invariants:

1. The backup file appears complete or not at all, and only its owner can read it.
2. A node that needs the space may delete a blob of a snapshot. The backup then takes a newer snapshot,
   and keeps the blobs that it already has.
3. A restore verifies the whole file before it changes anything.

Tests: `tests/kv/test_backup.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import datetime as dt
import logging
import shutil
import tempfile
import time
from pathlib import Path
from typing import TYPE_CHECKING, Any, BinaryIO, Final

from wetware.base.system.atomic_files import atomic_file
from wetware.capnp.client import hook_of, release
from wetware.errors import LocalError, RemoteError, WetwareError
from wetware.kv.backup.chunks import decode_chunk
from wetware.kv.backup.file import CONTENT, ITEMS, MANIFEST, BackupReader, BackupWriter, Summary
from wetware.kv.blob_owners import key_owner
from wetware.kv.core.revision_skips import revision_after_gap
from wetware.kv.durability import BUCKET_UNAVAILABLE
from wetware.schema.backup_capnp import Backups
from wetware.schema.blobs_capnp import BlobSource_Server
from wetware.services.blobs.core.blob_cid import BlobCid, digest_of
from wetware.services.blobs.core.manifest import MAX_BATCH_BYTES, PIECE_BYTES
from wetware.services.blobs.fetch import fetch_manifest

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from wetware.schema.backup_capnp import Snapshot
    from wetware.schema.blobs_capnp import BlobSource
    from wetware.schema.core_capnp import Session

    Report = Callable[[str, int, int], None]
    """A progress callback.

    It receives the unit (`bytes`, `keys` or `blobs`), the count so far, and the total.
    """

__all__ = [
    "backup_capability_of",
    "open_backup",
    "restore_backup",
    "take_backup",
]

MAX_SNAPSHOT_ATTEMPTS: Final = 10

_log: Final = logging.getLogger("wetware.store")


def _ignore_progress(unit: str, done: int, total: int) -> None:
    """Do nothing. This is the default progress callback."""


def backup_capability_of(session: Session) -> Backups:
    """Return a session's capability for backups. Raises `RemoteError` if it was not granted."""
    for extra in session.extra:
        if extra.name == "backup":
            return Backups(hook_of(extra.client))
    raise RemoteError(
        "this account may not back up or restore the store: add 'backup' to its grant in the node's policy"
    )


async def take_backup(
    backups: Backups, path: Path, *, allow_missing: bool = False, report: Report = _ignore_progress
) -> Summary:
    """Write a backup to a file, replacing an existing one.

    Raises:
        LocalError: the file cannot be written.
        RemoteError: a blob that a key refers to is missing from all nodes, and `allow_missing` is false.
    """
    try:
        if path.exists() and not path.is_file():  # noqa: ASYNC240 - a rename would replace a device or a pipe
            raise LocalError(f"cannot write {path}: it is not a regular file")
        with atomic_file(path) as file, tempfile.TemporaryFile(dir=path.parent) as spool:
            return await _Download(BackupWriter(file), spool, report).run(
                backups, allow_missing=allow_missing
            )
    except OSError as error:
        raise LocalError(f"cannot write {path}: {error.strerror or error}") from None


class _Download:
    """A backup that is being downloaded. Items are buffered in `spool` until all blobs are written.

    If a blob is deleted during the download, the items are replaced with those of a newer snapshot.
    """

    def __init__(self, writer: BackupWriter, spool: BinaryIO, report: Report) -> None:
        self._writer = writer
        self._spool = spool
        self._report = report
        self._chunks: list[int] = []
        self._blobs: set[BlobCid] = set()
        self._contents: set[str] = set()
        self._omitted = 0, 0

    async def run(self, backups: Backups, *, allow_missing: bool) -> Summary:
        missing: dict[str, str] = {}
        for _ in range(MAX_SNAPSHOT_ATTEMPTS):
            time = dt.datetime.now(dt.UTC).isoformat(timespec="seconds")
            taken = await backups.snapshot()
            snapshot, before = taken.snapshot, missing
            try:
                keys = await self._read_items(snapshot, taken.keys)
                blobs, missing = await self._read_blobs(snapshot, allow_missing=allow_missing)
            finally:
                release(snapshot)
            if missing.keys() <= before.keys():  # none, or only those that are really lost
                break
        if missing and not allow_missing:
            cid, cause = next(iter(missing.items()))
            raise RemoteError(
                f"cannot read {len(missing)} of the referenced blobs, such as {cid} ({cause}): "
                "start the nodes that have them, or use --allow-missing-blobs"
            )
        summary = Summary(taken.revision, keys, blobs, sorted(missing), time, *self._omitted, taken.unsaved)
        await asyncio.to_thread(self._finish, summary)
        return summary

    def _finish(self, summary: Summary) -> None:
        self._spool.seek(0)
        for size in self._chunks:
            self._writer.frame(ITEMS, self._spool.read(size))
        self._writer.finish(summary)

    async def _read_items(self, snapshot: Snapshot, estimate: int) -> int:
        self._spool.seek(0)
        self._chunks, keys = [], 0
        while chunk := bytes((await snapshot.read()).chunk):
            keys += len(decode_chunk(chunk))
            self._chunks.append(await asyncio.to_thread(self._spool.write, chunk))
            self._report("keys", keys, max(keys, estimate))
        return keys

    async def _read_blobs(self, snapshot: Snapshot, *, allow_missing: bool) -> tuple[int, dict[str, str]]:
        cids: list[BlobCid] = []
        while page := list((reply := await snapshot.blobs(start=len(cids))).cids):
            cids += [BlobCid(bytes(cid)) for cid in page]
        self._omitted = reply.omitted_pins, reply.omitted_sessions
        missing = {}
        for done, cid in enumerate(cids, 1):
            if cid not in self._blobs:
                try:
                    if source := (await snapshot.source(cid=cid.binary)).source:
                        await self._read_blob(source, cid)
                    else:
                        missing[str(cid)] = "no reachable node has it"
                except WetwareError as error:
                    if error.error_code == BUCKET_UNAVAILABLE and not allow_missing:  # the blob is not lost
                        raise RemoteError(f"{error}; repeat the backup when it is back") from None
                    self._writer.rewind()
                    missing[str(cid)] = str(error)
            self._report("blobs", done, len(cids))
        return len(cids) - len(missing), missing

    async def _read_blob(self, source: BlobSource, cid: BlobCid) -> None:
        manifest, step = await fetch_manifest(source, cid), MAX_BATCH_BYTES // PIECE_BYTES
        for key, number in manifest.contents().items():
            if key in self._contents:
                continue
            entry, pieces = manifest.entries[number], manifest.pieces_of(number)
            self._writer.frame(CONTENT, bytes.fromhex(key), entry.size)
            for first in pieces[::step]:
                count = min(step, pieces.stop - first)
                content = bytes((await source.pieces(cid=cid.binary, first=first, count=count)).content)
                digests = [
                    digest_of(content[at : at + PIECE_BYTES]) for at in range(0, len(content), PIECE_BYTES)
                ]
                if digests != [entry.content.digest(first - pieces.start + each) for each in range(count)]:
                    raise RemoteError("the node's copy of the blob is damaged")
                await asyncio.to_thread(self._writer.write, content)
            self._contents.add(key)
            self._writer.set_rewind_point()
        self._writer.frame(MANIFEST, manifest.encode())
        self._writer.set_rewind_point()
        self._blobs.add(cid)


@contextlib.contextmanager
def open_backup(path: Path, report: Report = _ignore_progress) -> Iterator[BackupReader]:
    """Open and verify a backup. Raises `LocalError` if it is unreadable or damaged."""
    try:
        with contextlib.ExitStack() as stack:
            file: BinaryIO = stack.enter_context(path.open("rb"))
            if not file.seekable():  # a pipe: the backup is read twice, to verify it and to restore it
                pipe, file = file, stack.enter_context(tempfile.TemporaryFile())
                shutil.copyfileobj(pipe, file)
                file.flush()
            yield BackupReader(file, str(path), lambda done, total: report("bytes", done, total))
    except OSError as error:
        raise LocalError(f"cannot read {path}: {error.strerror or error}") from None


async def restore_backup(
    backups: Backups,
    backup: BackupReader,
    *,
    gap: int | None = None,
    report: Report = _ignore_progress,
    warn: Callable[[str], object] = _log.warning,
    account: str = "",
) -> int:
    """Restore a backup into an empty store, and return the store's new version.

    `gap` is the number of versions to skip; by default, `revision_after_gap` decides.
    `warn` is called for each problem with the restored data, such as secrets that cannot be decrypted.
    With the caller's `account`, it is also called if all restored work belongs to other accounts.

    Raises:
        RemoteError: the store is not empty.
        LimitError: the store or the nodes have no capacity for the backup.
    """
    last = backup.summary.revision
    revision = revision_after_gap(last, time.time()) if gap is None else last + gap
    restore = (await backups.restore(revision=revision)).restore
    try:
        keys, source, owners = 0, _BackupSource(backup), set[str]()
        for place in backup.chunks:
            chunk = await asyncio.to_thread(backup.read, *place)
            keys += len(items := decode_chunk(chunk))
            owners.update(filter(None, (key_owner(item.key) for item in items)))
            await restore.write(chunk=chunk)
            report("keys", keys, backup.summary.keys)
        for done, cid in enumerate(backup.blobs, 1):
            await restore.add_blob(cid=cid.binary, source=source)
            report("blobs", done, len(backup.blobs))
        committed = await restore.commit()
        for warning in (*committed.warnings, *backup.summary.warnings()):
            warn(warning)
        if account and owners and account not in owners:
            warn(
                f"your account {account} owns none of the restored work, which belongs to {min(owners)}"
                f"{f' and {len(owners) - 1} more' if len(owners) > 1 else ''}: if some of it is yours, put "
                "the old account.key back into your data directory (WW_DATA)"
            )
        return committed.revision
    finally:
        release(restore)


class _BackupSource(BlobSource_Server):
    """Serves the blobs of a backup to the node that restores it."""

    __slots__ = ("_backup",)

    def __init__(self, backup: BackupReader) -> None:
        self._backup = backup

    async def manifest(self, *, cid: Any, context: Any) -> Any:
        return {"manifest": (await asyncio.to_thread(self._backup.manifest, BlobCid(bytes(cid)))).encode()}

    async def held(self, *, cid: Any, context: Any) -> Any:
        return {"all": BlobCid(bytes(cid)) in self._backup.blobs}

    async def pieces(self, *, cid: Any, first: int, count: int, context: Any) -> Any:
        return {"content": await asyncio.to_thread(self._backup.pieces, BlobCid(bytes(cid)), first, count)}
