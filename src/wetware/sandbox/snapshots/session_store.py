"""Stores the saved sessions of a node as blobs.

Invariants:

1. A session's blob is self-contained: it has the interpreter, the program, the memory pages and the files
   (`session_format.py`). Successive snapshots share the files that have not changed.
2. The whole blob is verified before any of it is used: first the hash of each chunk, then the description.
3. A session is private to the account that saved it. The program that runs the node is the account "", and
   may resume any session.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import secrets
import sys
import threading
from copy import copy
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final, cast
from weakref import WeakKeyDictionary, WeakValueDictionary, finalize

from wetware.base.system.linux import fill_holes, memfd_create
from wetware.base.uninterrupted import uninterrupted
from wetware.base.units import format_size
from wetware.capnp.client import hook_of
from wetware.errors import BrokenError, LimitError, LocalError, WetwareError
from wetware.host.installed_code import with_saved_modules
from wetware.sandbox.snapshots.current_files import LocalFiles, reader_of_files
from wetware.sandbox.snapshots.file_packs import PackedFiles, pack_files
from wetware.sandbox.snapshots.loaded_session import LoadedSession, with_files
from wetware.sandbox.snapshots.saved import SavedSession
from wetware.sandbox.snapshots.session_files import SessionFiles
from wetware.sandbox.snapshots.session_index import SessionIndex
from wetware.sandbox.snapshots.shared_pages import SharedPages
from wetware.schema.blobs_capnp import BlobSource
from wetware.services.blobs.core.access import Hold
from wetware.services.blobs.core.blob_cid import BlobCid, digest_of
from wetware.services.blobs.core.manifest import PIECE_BYTES
from wetware.services.blobs.local_files import LocalBlob, scan
from wetware.services.blobs.local_source import LocalSource
from wetware.services.blobs.repair import repair
from wetware.services.blobs.reserve import check_reserve
from wetware.services.blobs.store import NoBlobError
from wetware.services.holder_quota import HolderQuota
from wetware.wasm.compiling.turns import on_behalf_of
from wetware.wasm.files.saved_files import SavedFiles
from wetware.wasm.memory.dirty_pages import PAGE_BYTES, OwnedFile
from wetware.wasm.memory.memory_image import (
    MemoryImage,
    MemoryRange,
    PageRun,
    differing_ranges,
    visible_page_runs,
)
from wetware.wasm.memory.node_memory import NODE_MEMORY_LIMIT_NAME
from wetware.wasm.python import session_format as layout
from wetware.wasm.python.resumed import ProcessSnapshot, ResumedProgram, capture_when_idle
from wetware.wasm.python.session_format import InvalidSessionError, SessionDescription
from wetware.wasm.runtime.fiber import Fiber

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Iterable, Sequence
    from pathlib import Path

    from wetware.host.process import Process
    from wetware.process.handle import ProcessHandle
    from wetware.sandbox.snapshots.saved import SessionLimits, Start
    from wetware.sandbox.snapshots.session_copies import SessionReplicator
    from wetware.services.blobs.bucket import BlobBucket
    from wetware.services.blobs.core.manifest import Entry
    from wetware.services.blobs.server import NodeBlobs
    from wetware.services.blobs.store import BlobStore
    from wetware.wasm.binary.cid import Cid
    from wetware.wasm.isolation.worker_snapshot import WorkerSnapshot
    from wetware.wasm.limits import Limits
    from wetware.wasm.loading.loader import Loader
    from wetware.wasm.memory.node_memory import NodeMemory
    from wetware.wasm.python.program import PythonProgram
    from wetware.wasm.python.resumed import IdleProcessCapture
    from wetware.wasm.python.runner import Runner
    from wetware.wasm.runtime.program import Program

__all__ = ["LoadedSession", "SessionBlob", "SessionStore"]

_BLOB_NAME: Final = "session"
_FILE_BYTES: Final = "bytes of files"
MAX_INLINE_DESCRIPTION_BYTES: Final = 256 << 10
"""The size above which a session's description is parsed in the compiler process."""
MAX_VERIFIED_FILES: Final = 10_000
"""The maximum number of files whose verification result is cached."""
MAX_GROWTH_OVER_LIMIT_BYTES: Final = 4 << 20
"""How much a function's state may grow in one turn while its account is over its blob quota."""
QUIESCE_TIMEOUT_SECONDS: Final = 15.0
"""How long an interpreter may take to become idle for a snapshot."""


@dataclass(frozen=True, slots=True)
class SessionBlob:
    """A saved session in the form of a local blob, and the open files that the blob is read from."""

    content: LocalBlob
    files: tuple[OwnedFile, ...]
    packed: PackedFiles

    @property
    def cid(self) -> BlobCid:
        """The CID of the blob."""
        return self.content.cid


class SessionStore:
    """The saved sessions of one node.

    Args:
        blobs: The node's blob service.
        loader: The node's program loader.
        copies: Returns the object that replicates sessions to other nodes.
        memory: The node's memory, to which the files from packs are charged until they are freed.
    """

    def __init__(
        self,
        blobs: NodeBlobs[Any],
        loader: Loader,
        copies: Callable[[], SessionReplicator],
        memory: NodeMemory,
    ) -> None:
        self._blobs = blobs
        self._loader = loader
        self._copies = copies
        self._memory, self._unpacked = memory, WeakValueDictionary[str, HolderQuota]()
        self._account = ""
        self._max_bytes: int | None = None
        self._pages = SharedPages()
        self._copying = threading.Lock()  # or sandboxes that are saved together would each make a copy
        self._sources: WeakValueDictionary[Cid, OwnedFile] = WeakValueDictionary()
        self._resident_source: set[OwnedFile] = set()  # or a first save would copy and hash all packages
        self._program_cids: dict[str, Cid] = {}  # by the hash that blobs have for the same content
        self._hashed: WeakKeyDictionary[OwnedFile, Entry] = WeakKeyDictionary()
        self._verified: dict[tuple[str, int, int], None] = {}  # an ordered set, oldest first
        self._imported: WeakKeyDictionary[OwnedFile, list[PageRun]] = WeakKeyDictionary()

    def for_account(self, account: str, max_bytes: int | None) -> SessionStore:
        """Return an account's view of this store, with a quota in bytes or None for no limit."""
        view = copy(self)  # a shallow copy shares the caches
        view._account, view._max_bytes = account, max_bytes  # noqa: SLF001 - of this class
        return view

    # --- saving
    async def capture_when_idle(
        self,
        process: Any,
        request_snapshot: Coroutine[Any, Any, None],
        _limits: SessionLimits | None = None,
    ) -> IdleProcessCapture | WorkerSnapshot:
        """See `Sessions.capture_when_idle`."""
        guest: Any = process.fiber
        loop = asyncio.get_running_loop()
        taken: asyncio.Future[IdleProcessCapture | WorkerSnapshot] = loop.create_future()

        def deliver(found: IdleProcessCapture | WorkerSnapshot | Exception) -> None:
            if not taken.done():
                taken.set_exception(found) if isinstance(found, Exception) else taken.set_result(found)

        if isinstance(guest, Fiber):
            capture_when_idle(guest, lambda found: loop.call_soon_threadsafe(deliver, found))
        else:
            await guest.started.wait()
            guest.capture_when_idle(deliver)
        await request_snapshot
        ended = asyncio.ensure_future(process.monitor())
        try:
            await asyncio.wait(
                [taken, ended], timeout=QUIESCE_TIMEOUT_SECONDS, return_when=asyncio.FIRST_COMPLETED
            )
        finally:
            ended.cancel()
        if not taken.done():
            taken.cancel()
            raise BrokenError("cannot save the interpreter: it did not become idle in time")
        return taken.result()

    async def snapshot_from_capture(
        self, capture: IdleProcessCapture | WorkerSnapshot, limits: SessionLimits
    ) -> LoadedSession:
        """See `Sessions.snapshot_from_capture`."""
        return LoadedSession(await asyncio.to_thread(capture.state), limits.whole, step_limits=limits.step)

    async def keep_files(
        self, process: ProcessHandle, start: SavedSession | None, limits: SessionLimits
    ) -> LocalFiles:
        """See `Sessions.keep_files`."""
        if start is not None and not isinstance(start, LoadedSession):
            start = await self.open(start.cid)
        replacement = None if start is None or start.has_memory else start.files
        reader = await reader_of_files(cast("Process", process), replacement)
        return LocalFiles(reader, start, limits, cast("Process", process).entry)

    with_files = staticmethod(with_files)

    async def keep(
        self, saved: SavedSession, name: str = "", *, copies: int = 1, expires: float = 0.0
    ) -> LoadedSession:
        """See `Sessions.keep`."""
        kept = await self.index()
        saved = await self._store_and_pin_blob(saved, partial(kept.put, name=name, expires=expires))
        if copies > 1:
            await self._copies().replicate(saved.cid, self._account, copies, expires)
        return saved

    async def store_provisionally(
        self,
        saved: SavedSession,
        account: str,
        previous: str = "",
        *,
        may_grow: bool = True,
    ) -> BlobCid:
        """Store an account's session provisionally.

        The session is kept only temporarily, unless an entry in the key-value store then refers to it (see
        `kv/named_blobs.py`).

        Sessions that are stored this way share identical memory pages (`shared_pages.py`). If the session
        replaces the session with the CID `previous`, the account's quota limits only how much larger the new
        session is. Without `may_grow`, the account can exceed its quota only by the size of `previous`.

        See `keep` for errors.
        """
        store, limit = (await self._blobs.ensure_open()).store, self._blobs.rights_of(account).limit
        allowed = limit

        def pin(cid: BlobCid) -> None:
            nonlocal allowed
            old, new = store.blob_info(BlobCid.parse(previous)) if previous else None, store.blob_info(cid)
            if limit is not None and old and new and new.size <= old.size + MAX_GROWTH_OVER_LIMIT_BYTES:
                allowed = None if may_grow else limit + old.size
            store.add_hold_within_limit(cid, Hold(account, "named", private=True), allowed)

        stored = await self._store_and_pin_blob(saved, pin, account)
        cid = stored.cid
        if allowed is not None and self.bucket is not None and stored.blob and str(cid) != previous:
            try:
                await self.bucket.check_limit(stored.blob.content.manifest, account, allowed)
            except WetwareError:
                await self.release(cid, account)
                raise
        return cid

    async def check_reserve(self, account: str, awake: Sequence[str]) -> None:
        """Raise `LimitError` if there is no space for another sandbox. See `services/blobs/reserve.py`."""
        store = (await self._blobs.ensure_open()).store
        await check_reserve(store, self.bucket, account, self._blobs.rights_of(account).limit, awake)

    @property
    def bucket(self) -> BlobBucket | None:
        """The bucket to which a session is uploaded before a record can name it, if the node has one."""
        return self._blobs.bucket

    async def release(self, cid: BlobCid, account: str) -> None:
        """Release a provisionally stored session, once the key-value store no longer refers to it."""
        store = (await self._blobs.ensure_open()).store

        def is_offer(hold: Hold) -> bool:
            # The CID comes from a record that the account can forge: it must release only its own hold.
            kinds = ("named", "cached") if self.bucket else ("named",)
            return hold.owner == account and hold.private and hold.kind in kinds

        def drop() -> None:
            if store.session_owner(cid) is not None and any(map(is_offer, store.holds.read(cid.hex))):
                # The last session stays as a cache: removing it would remove the interpreter that all share.
                (store.discard if store.session_count() > 1 else store.release)(cid, is_offer)

        await asyncio.to_thread(drop)

    async def _store_and_pin_blob(
        self,
        saved: SavedSession,
        pin: Callable[[BlobCid], None],
        shares: str | None = None,
    ) -> LoadedSession:
        """Add a session's blob to the node's blob store, and pin the blob.

        The blob may share memory pages with other sessions that belong to the account given in `shares`.
        """
        assert isinstance(saved, LoadedSession)  # it was captured on this node
        state, blob = saved.state, saved.blob
        if blob is None:
            source = (state.source or await self._source_file(state.program)) if state else None
            blob = await asyncio.to_thread(self._make_blob, saved, source, shares)
        fetcher = await self._blobs.ensure_open()
        imported = {run.file for run in self._imported.get(state.image.file, ())} if state else set()
        imported |= self._resident_source

        def pin_and_free_packs(cid: BlobCid) -> None:
            pin(cid)
            for file in (*blob.packed.files, *imported.intersection(blob.files)):
                # The stored copy replaces the one in memory, which is charged to no process.
                with contextlib.suppress(OSError):
                    stored = OwnedFile(fetcher.store.content_path(self._hash_file(file).content.key))
                    os.dup2(stored.descriptor, file.descriptor, inheritable=False)

        content = BlobSource(hook_of(LocalSource(blob.content)))
        try:
            await fetcher.fetch(blob.cid, content, pin=pin_and_free_packs, private=True)
        except NoBlobError:  # a pack is damaged, so every save that builds on it would fail too
            saved.files.mark_stored(None)
            self._imported.clear()
            self._resident_source.clear()
            self._sources.clear()
            raise
        saved.files.mark_stored(blob.packed)
        return LoadedSession(
            state or saved.files,
            saved.limits,
            blob,
            files_are_newer=saved.files_are_newer,
            step_limits=saved.step_limits,
        )

    async def _source_file(self, program: PythonProgram) -> OwnedFile:
        """Return a program as a file, which the saves that exist at the same time share."""

        def copy_once(source: bytes) -> OwnedFile:
            with self._copying:
                if (file := self._sources.get(program.cid)) is None:
                    file = self._sources[program.cid] = _memory_file(source)
                return file

        if (known := self._sources.get(program.cid)) is None:
            known = await asyncio.to_thread(copy_once, self._loader.source_of(program))
        if program.cid == self._loader.resident:
            self._resident_source.clear()
            self._resident_source.add(known)
        return known

    async def index(self) -> SessionIndex:
        """Return the index of named sessions on this node."""
        store = (await self._blobs.ensure_open()).store
        return await asyncio.to_thread(SessionIndex, store, self._account, self._max_bytes)

    async def remove(self, session: object) -> None:
        """Remove a saved session, given as an object or a name, and its replicas on other nodes.

        Raises `NoSessionError` if it does not exist.
        """
        gone = await asyncio.to_thread((await self.index()).remove, str(session))
        if gone is not None and (await self._blobs.ensure_open()).peers is not None:
            await self._copies().delete_replicas(gone, self._account)

    def _make_blob(self, saved: LoadedSession, source: OwnedFile | None, shares: str | None) -> SessionBlob:
        if saved.state is None or source is None:
            description = SessionDescription("", 0, [], [], 0, 0, saved.limits)
            paths = layout.PROGRAM_PATH, layout.COMPONENT_PATH, layout.IMAGE_PATH
            files = dict[str, OwnedFile].fromkeys(paths, _memory_file(b""))
        else:
            description, files = self._describe_memory(saved.state, saved.limits, source, shares)
        packed = pack_files(saved.files)
        files_id = secrets.token_hex(16) if saved.files_are_newer else ""
        description = replace(
            description, packed=packed.describe(), files_id=files_id, step_limits=saved.step_limits
        )
        files.update((layout.pack_path(number), file) for number, file in enumerate(packed.files))
        files[layout.FILE_CONTENTS_PATH] = _memory_file(b"")
        files[layout.DESCRIPTION_PATH] = _memory_file(layout.encode(description))
        hashed = {path: (self._hash_file(file), file.descriptor) for path, file in files.items()}
        return SessionBlob(LocalBlob.of_open_files(_BLOB_NAME, hashed), tuple(files.values()), packed)

    def _describe_memory(
        self, state: ProcessSnapshot, limits: Limits, source: OwnedFile, shares: str | None
    ) -> tuple[SessionDescription, dict[str, OwnedFile]]:
        parts = state.program.runner.parts
        assert parts.source is not None  # it is None only in an isolated worker
        runs = self._changed_page_runs(state.image, parts.image)
        if shares is not None:
            runs = self._pages.deduplicate_page_runs(runs, shares)
        page_files = list(dict.fromkeys(run.file for run in runs))
        numbers = {file: number for number, file in enumerate(page_files)}
        description = SessionDescription(
            name=state.name,
            memory=state.image.size,
            pages=[
                (run.begin // PAGE_BYTES, run.size // PAGE_BYTES, numbers[run.file], run.offset // PAGE_BYTES)
                for run in runs
            ],
            files=[],
            clock=state.clock,
            cpu_ns=state.cpu_ns,
            limits=limits,
            protocol=state.protocol,
        )
        return description, {
            layout.PROGRAM_PATH: source,
            layout.COMPONENT_PATH: parts.source,
            layout.IMAGE_PATH: parts.image.file,
            **{layout.pages_file_path(number): file for number, file in enumerate(page_files)},
        }

    def _changed_page_runs(self, image: MemoryImage, interpreter: MemoryImage) -> list[PageRun]:
        """Return the page ranges in which `image` differs from the interpreter's base image."""
        if image.file is interpreter.file:
            return image.runs
        with self._copying:
            if (below := self._imported.get(image.file)) is None:  # an image with preloaded modules
                base, same = MemoryImage(image.file), interpreter.size
                parts = list(differing_ranges(MemoryRange(0, same, base.content, 0), interpreter.content, 0))
                if base.size > same:
                    parts.append(MemoryRange(same, base.size - same, base.content, same))
                below = self._imported[image.file] = interpreter.with_changed_pages(base.size, parts).runs
        return visible_page_runs(below, image.runs)

    def _hash_file(self, file: OwnedFile) -> Entry:
        found = self._hashed.get(file)
        if found is None:
            found = self._hashed[file] = scan(f"/proc/self/fd/{file.descriptor}").manifest.entries[0]
        return found

    # --- resuming
    async def find(self, start: Start) -> SavedSession:
        """See `Sessions.find`."""
        if isinstance(start, SavedSession):
            return start
        return await self.open(BlobCid.parse(start) if isinstance(start, str) else start)

    async def program(self, saved: SavedSession, limits: Limits) -> Program:
        """See `Sessions.program`."""
        if not isinstance(saved, LoadedSession):
            saved = await self.open(saved.cid)
        elif saved.state and not self._loader.owns_program(saved.state.program):  # of another embedded node
            saved = await self.open((await self.keep(saved)).cid)
        if saved.state is None:
            raise LocalError("the saved session has only files: start a new interpreter with them")
        program = ResumedProgram(saved.state)
        if program.budget(limits.memory).memory_bytes < saved.size:
            raise LimitError(
                f"the saved session has {format_size(saved.size)} of memory, and the limit is "
                f"{format_size(limits.memory)}",
                limit="memory",
                used=saved.size,
                allowed=limits.memory,
            )
        return program

    async def program_for_files(self, saved: SavedSession, program: bytes | Path, limits: Limits) -> object:
        """See `Sessions.program_for_files`."""
        if not saved.may_have_modules:
            return program
        return await self.link_saved_modules(saved, await self._loader.load(program), limits)

    async def with_new_modules(self, process: ProcessHandle, saved: SavedSession) -> LoadedSession | None:
        """See `Sessions.with_new_modules`."""
        from wetware.sandbox.snapshots.paid_links import link_and_charge  # slow to import

        if not isinstance(saved, LoadedSession) or saved.state is None:
            raise LocalError("the saved session has no interpreter: take a snapshot of a running one")
        states = await link_and_charge(self._loader, cast("Process", process), saved.state)
        if states is None:
            return None
        saved.state, linked = states
        return LoadedSession(linked, saved.limits, step_limits=saved.step_limits)

    async def link_saved_modules(self, saved: SavedSession, program: Program, limits: Limits) -> Program:
        """Like `program_for_files`, for a loaded program."""
        if not isinstance(saved, LoadedSession):
            saved = await self.open(saved.cid)
        return await with_saved_modules(self._loader, program, saved.files, limits, self._account)

    async def open(self, cid: BlobCid, *, files_only: bool = False) -> LoadedSession:
        """Load a session from this node or another node of the cluster. See `Sessions.find` for errors."""
        if self._account and not await self._copies().is_owned_by(cid, self._account):
            raise NoBlobError(f"this account has no saved session {cid}")
        fetcher = await self._blobs.ensure_open()
        await fetcher.fetch(cid, private=True)
        try:
            files = await asyncio.to_thread(self._open_files, fetcher.store, cid)
        except InvalidSessionError, NoBlobError:
            # Only a session, or a client could have any large blob hashed again and again.
            if await asyncio.to_thread(fetcher.store.session_owner, cid) is None:
                raise
            with contextlib.suppress(BrokenError):  # the next attempt names the file
                await repair(fetcher, cid)
            files = await asyncio.to_thread(self._open_files, fetcher.store, cid)
        load = partial(self._load, cid, files, files_only=files_only)
        loading = self._loader.compiler.turns.run(load, is_session=True)
        return await (on_behalf_of(self._account, loading) if self._account else loading)

    def _open_files(self, store: BlobStore, cid: BlobCid) -> SessionFiles:
        files = SessionFiles(store, cid)
        try:
            for _, file in files.entries.values():
                fill_holes(file.descriptor)
        except OSError as error:
            raise BrokenError(
                f"cannot load the saved session: {error.strerror}; check the node's disk"
            ) from None
        self._verify_file_hashes(files.entries.values())
        return files

    async def _load(self, cid: BlobCid, files: SessionFiles, *, files_only: bool) -> LoadedSession:
        if files.entries[layout.DESCRIPTION_PATH][0].size > MAX_INLINE_DESCRIPTION_BYTES:
            found = await self._loader.compiler.call(await asyncio.to_thread(files.description_decoder))
        else:
            found = await asyncio.to_thread(files.describe)
        for entry, file in files.entries.values():  # they have been verified, so no save need read them
            self._hashed[file] = entry
        if files_only or not found.memory:
            return LoadedSession(
                await self._read_files(files, found), found.limits, cid=cid, step_limits=found.step_limits
            )
        interpreter = [files.entries[path] for path in (layout.COMPONENT_PATH, layout.IMAGE_PATH)]
        name = " ".join(entry.content.key for entry, _ in interpreter)
        runner = await self._loader.interpreters.from_snapshot(name, *(file for _, file in interpreter))
        program = await self._load_program(runner, files)
        state = await asyncio.to_thread(
            _load_state, files, program, found, await self._read_files(files, found)
        )
        return LoadedSession(
            state, found.limits, cid=cid, files_are_newer=bool(found.files_id), step_limits=found.step_limits
        )

    async def _load_program(self, runner: Runner, files: SessionFiles) -> PythonProgram:
        """Load a session's program. If that is in memory, its file is not read: its hash was verified."""
        entry, _ = files.entries[layout.PROGRAM_PATH]
        cid = self._program_cids.get(entry.content.key)
        if cid is None or (program := self._loader.reuse_for_runner(runner, cid, entry.size)) is None:
            source = await asyncio.to_thread(files.content, layout.PROGRAM_PATH)
            program = await self._loader.load_for_runner(runner, source)
            if len(self._program_cids) >= MAX_VERIFIED_FILES:
                self._program_cids.clear()
            self._program_cids[entry.content.key] = program.cid
        return program

    async def _read_files(self, files: SessionFiles, found: SessionDescription) -> SavedFiles:
        if found.packed is None:
            return await asyncio.to_thread(files.saved_files, found)
        # The session's limits may be forged. A process pays only for its own copy, once it uses a file.
        quota = self._unpacked.setdefault(self._account, HolderQuota({_FILE_BYTES: sys.maxsize}))
        quota.charge_to(self._memory)
        try:
            quota.acquire(_FILE_BYTES, size := found.packed.memory_bytes)
        except LimitError:
            raise LimitError(
                f"the node has no memory for the saved session's {format_size(size)} of files: end some "
                "processes, or raise the limit of the node",
                limit=NODE_MEMORY_LIMIT_NAME,
            ) from None
        try:
            saved = await uninterrupted(asyncio.to_thread(files.saved_files, found))
        except BaseException:
            quota.add(_FILE_BYTES, -size)
            raise
        finalize(saved.origin, quota.add, _FILE_BYTES, -size).atexit = False
        return saved

    def _verify_file_hashes(self, files: Iterable[tuple[Entry, OwnedFile]]) -> None:
        """Raise `InvalidSessionError` if a file does not match the hashes in the blob's manifest."""
        for entry, file in files:
            state = os.fstat(file.descriptor)
            version = entry.content.key, state.st_ino, state.st_mtime_ns
            if not entry.size or version in self._verified:
                continue
            for number, start in enumerate(range(0, entry.size, PIECE_BYTES)):
                piece = os.pread(file.descriptor, PIECE_BYTES, start)
                if state.st_size != entry.size or digest_of(piece) != entry.content.digest(number):
                    raise InvalidSessionError(
                        f"the saved session is damaged: its file {entry.path} has changed"
                    )
            self._verified[version] = None
            if len(self._verified) > MAX_VERIFIED_FILES:
                self._verified.pop(next(iter(self._verified)), None)


def _load_state(
    files: SessionFiles, program: PythonProgram, found: SessionDescription, saved: SavedFiles
) -> ProcessSnapshot:
    runs = [
        PageRun(
            begin * PAGE_BYTES,
            count * PAGE_BYTES,
            files.file(layout.pages_file_path(number)),
            first * PAGE_BYTES,
        )
        for begin, count, number, first in found.pages
    ]
    return ProcessSnapshot(
        program=program,
        name=found.name,
        image=MemoryImage(program.runner.parts.image.file, runs, found.memory, lazy=True),
        files=saved,
        clock=found.clock,
        cpu_ns=found.cpu_ns,
        source=files.file(layout.PROGRAM_PATH),
        protocol=found.protocol,
    )


def _memory_file(content: bytes) -> OwnedFile:
    file = OwnedFile(memfd_create("ww-session"))
    with open(file.descriptor, "wb", closefd=False) as opened:
        opened.write(content)
    return file
