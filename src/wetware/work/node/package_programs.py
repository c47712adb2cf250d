"""Builds the programs for the `packages` and `imports` of accounts' work, and keeps them as their blobs.

    BLOBS/packages/ACCOUNT/KEY    the CID of a program and the names of its packages

Invariants:

1. A program with fetched packages is pinned for its account, so the account's limit and a purge apply to it.
2. Only the node writes the index. The name of a pin would not do: any holder of the account's blobs can pin.
3. An account's least recently used programs make room for its new one.
4. An account runs one build at a time, even if it cancels the work that waits for it.
5. The programs of the template `code-interpreter-v1` belong to the node, since they contain only its extras.

Tests: `tests/accounts/test_account_packages.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import shutil
import time
from collections import defaultdict
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.system.secret_files import write_private
from wetware.base.units import format_size
from wetware.errors import BrokenError, LimitError, LocalError, WetwareError
from wetware.packages.fetch import Receiver
from wetware.packages.findings import Finding, Kind
from wetware.packages.index_wheels import check_allowed, check_requirements, fetch_index_wheels
from wetware.sandbox.packages import build_program, cached_program_path, get_or_build_program
from wetware.services.blobs.core.access import Hold, Principal
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.services.blobs.upload import Upload
from wetware.wasm.binary.cid import Cid
from wetware.wasm.python.bundle import MAX_BUNDLE_BYTES
from wetware.wasm.python.data_package import (
    CORE_PACKAGES,
    INTERPRETER_PACKAGES,
    installed_requirements,
    resolve_to_installed_wheels,
    usual_imports,
)

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence
    from pathlib import Path

    from wetware.cluster.core.policy import Grant
    from wetware.services.blobs.fetch import BlobFetcher
    from wetware.services.blobs.store import BlobStore
    from wetware.wasm.python.wheels import Wheel

__all__ = ["PackagePrograms", "forget_package_programs"]

MAX_PROGRAMS_PER_ACCOUNT: Final = 32
MAX_CONCURRENT_BUILDS: Final = 2
FAILURE_REUSE_SECONDS: Final = 10.0
"""How long a build's error answers the same request. Otherwise each job of a queue would run pip."""
_LABEL: Final = "packages"
_WORK: Final = Receiver(takes_index_numpy=True)
"""`program_with_packages` refuses that numpy for work that was defined since 0.6."""

_log: Final = logging.getLogger("wetware.jobs")


class _Request(NamedTuple):
    requirements: list[str]
    imports: bytes
    allowed: frozenset[str] | None
    limit: int | None

    @property
    def needs_index(self) -> bool:
        return bool(self.requirements) and resolve_to_installed_wheels(self.requirements) is None


@dataclass(slots=True)
class _Builds:
    """The state of one account's builds."""

    turn: asyncio.Lock = field(default_factory=asyncio.Lock)
    running: asyncio.Task[tuple[bytes, list[str]]] | None = None
    failure: tuple[_Request, float, WetwareError] | None = None

    def finished(self, task: asyncio.Task[tuple[bytes, list[str]]]) -> None:
        self.running = None
        if not task.cancelled():
            task.exception()  # its waiter may be gone, and asyncio would log a traceback


class PackagePrograms:
    """The programs of all accounts on a node.

    Args:
        open_blobs: Opens the node's blob store.
        share: Lets all accounts share a program that has only the node's extras (`Loader.share`).
    """

    def __init__(
        self,
        open_blobs: Callable[[], Awaitable[BlobFetcher]],
        share: Callable[[Cid, int], object] = lambda _cid, _size: None,
    ) -> None:
        self._open_blobs, self._share = open_blobs, share
        self._shared: set[Path] = set()
        self._sharing = asyncio.Lock()
        self._builds: defaultdict[str, _Builds] = defaultdict(_Builds)
        self._builders = asyncio.Semaphore(MAX_CONCURRENT_BUILDS)

    async def get(
        self, account: str, grant: Grant, requirements: list[str], imports: bytes
    ) -> tuple[Path, bool]:
        """Return the path of a program, and whether this call built it.

        Raises:
            LocalError: a package is invalid, not allowed, unavailable or too large.
            LimitError: the account's other blobs leave no room.
            BrokenError: the package index is unreachable.
        """
        check_requirements(requirements)
        request = _Request(requirements, imports, grant.packages, grant.limits.blobs)
        if path := await self._program_of_node(request):
            return path, False
        index, builds = _Index((await self._open_blobs()).store, account), self._builds[account]
        if path := await asyncio.to_thread(index.find, request):
            return path, False
        async with builds.turn:
            if builds.running is not None:
                await asyncio.wait([builds.running])
            if path := await asyncio.to_thread(index.find, request):
                return path, False
            if (failure := builds.failure) and failure[0] == request and time.monotonic() < failure[1]:
                raise failure[2].with_traceback(None)
            task = builds.running = asyncio.create_task(self._build(request), name="packages")
            task.add_done_callback(builds.finished)
            await asyncio.wait([task])
            try:
                content, names = task.result()
            except WetwareError as error:
                # A copy, because the traceback keeps the wheels alive. Waiting helps only with the index.
                copy = (BrokenError if isinstance(error, BrokenError) else LocalError)(str(error))
                builds.failure = request, time.monotonic() + FAILURE_REUSE_SECONDS, copy
                raise type(copy)(str(copy)) from None
            # Not in the task: a purge cancels the waiting work, and nothing may be stored afterwards.
            return await asyncio.to_thread(index.add, request, content, names), True

    async def _program_of_node(self, request: _Request) -> Path | None:
        """Return the program if it is one of invariant 5. Other lists would let an account fill the cache."""
        names = request.requirements
        is_usual = request.imports.decode().split() in ([], usual_imports(names))
        if not (names and is_usual and INTERPRETER_PACKAGES.keys() >= set(names)):
            return None
        async with self._sharing:
            offered = await asyncio.to_thread(_interpreter_packages, request.allowed)
            if set(names) not in (offered, offered & CORE_PACKAGES.keys()):
                return None
            try:
                path, is_new = await asyncio.to_thread(get_or_build_program, names, [], request.imports)
                if is_new or path not in self._shared:
                    cid = await asyncio.to_thread(lambda: Cid.of(path.read_bytes()))
                    self._share(cid, path.stat().st_size)
                    self._shared.add(path)
            except OSError:  # the cache is read-only or full
                return None
        return path

    async def _build(self, request: _Request) -> tuple[bytes, list[str]]:
        async with self._builders:
            return await asyncio.to_thread(_build, request)


def _interpreter_packages(allowed: frozenset[str] | None) -> set[str]:
    """Return the packages that `code-interpreter-v1` has for an account with this list in its policy."""
    found = installed_requirements(INTERPRETER_PACKAGES)
    return {name for name, needed in found.items() if allowed is None or needed <= allowed}


def _build(request: _Request) -> tuple[bytes, list[str]]:
    """Return a program and the names of its packages."""
    names: list[str] = []
    limit = MAX_BUNDLE_BYTES if request.limit is None else request.limit

    def fetch(requirements: Sequence[str]) -> list[Wheel]:
        wheels = fetch_index_wheels(
            requirements, receiver=_WORK, allowed=request.allowed, max_bytes=limit, note=_log_finding
        )
        names.extend(wheel.name for wheel in wheels)
        return wheels

    content = build_program(request.requirements, [], request.imports, None, fetch)
    if len(content) > limit and request.needs_index:
        raise LocalError(
            f"the packages take {format_size(len(content))}, but the account may keep {format_size(limit)} "
            "on this node: use fewer, or ask the operator to raise the limit 'blobs'"
        )
    return content, names


def forget_package_programs(store: BlobStore, account: str) -> None:
    """Delete an account's index. The programs are removed with the account's other blobs."""
    shutil.rmtree(store.root / _LABEL / account, ignore_errors=True)


class _Index:
    """One account's programs. The methods block on disk I/O."""

    def __init__(self, store: BlobStore, account: str) -> None:
        self._store = store
        self._folder = store.root / _LABEL / account
        self._pin = Hold(account, "pin", private=True, name=_LABEL)

    def find(self, request: _Request) -> Path | None:
        shared = cached_program_path(request.requirements, [], request.imports)
        entry = self._folder / shared.stem
        if (found := _read_entry(entry)) is None or (manifest := self._store.manifest(found[0])) is None:
            # The node's user may have prepared the program, for a node that cannot reach the index.
            return shared if request.allowed is None and shared.is_file() else None
        check_allowed(found[1], request.allowed)  # the policy may have changed
        with contextlib.suppress(FileNotFoundError):
            os.utime(entry)
        if request.needs_index:
            self._pin_within(found[0], request.limit)
        return self._store.content_path(manifest.key(0))

    def add(self, request: _Request, content: bytes, names: list[str]) -> Path:
        for entry, old in self._oldest_first()[: 1 - MAX_PROGRAMS_PER_ACCOUNT]:
            self._store.discard(old, (self._pin, Hold(self._pin.owner, "cached", private=True)).__contains__)
            entry.unlink(missing_ok=True)
        with contextlib.closing(Upload(self._store, Principal(self._pin.owner))) as upload:
            upload.write(content)
            cid = upload.finish()
        self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        key = cached_program_path(request.requirements, [], request.imports).stem
        write_private(self._folder / key, " ".join([cid.hex, *names]).encode(), replace=True)
        if (path := self.find(request)) is None:
            raise LimitError(
                "the node's blob store is too full for the packages: remove blobs", limit="blobs"
            )
        return path

    def _pin_within(self, cid: BlobCid, limit: int | None) -> None:
        if self._pin in self._store.holds.read(cid.hex):
            return
        for _, old in self._oldest_first():
            with contextlib.suppress(LimitError):
                self._store.add_hold_within_limit(cid, self._pin, limit)
                return
            # Only unpinned: a job may be about to load it.
            self._store.release(old, lambda hold: hold == self._pin)
        self._store.add_hold_within_limit(cid, self._pin, limit)

    def _oldest_first(self) -> list[tuple[Path, BlobCid]]:
        found = {}
        for entry in self._folder.glob("[!.]*"):
            with contextlib.suppress(FileNotFoundError):
                if content := _read_entry(entry):
                    found[entry.stat().st_mtime_ns, entry] = content[0]
        return [(entry, found[used, entry]) for used, entry in sorted(found)]


def _read_entry(entry: Path) -> tuple[BlobCid, list[str]] | None:
    try:
        digest, *names = entry.read_text(encoding="utf-8").split()
        return BlobCid.from_hex(digest), names
    except FileNotFoundError, ValueError, LocalError:  # the program is built again
        return None


def _log_finding(finding: Finding) -> None:
    if finding.chosen or finding.kind in {Kind.NATIVE_REMOVED, Kind.LEFT_OUT}:
        _log.warning("%s", finding)
