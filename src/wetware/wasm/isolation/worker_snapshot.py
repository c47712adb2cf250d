"""Transfers the snapshot of an isolated guest from its worker to the node.

A worker can neither create nor send files. So the node gives it one, into which it writes the guest's dirty
pages and the description (`wasm/python/session_format.py`). Its files arrive through `file_mirror.py`.

Invariants:

1. The file's size is fixed and sealed. A compromised worker can write to it, but cannot truncate it while the
   node reads it.
2. The node makes a copy, and validates the description as untrusted input.
3. The file is then emptied, and used for the guest's next snapshot. A worker could keep every file that it is
   given, so a new one each time would let it hold any amount of memory.
"""

from __future__ import annotations

import contextlib
import mmap
import os
import time
from typing import TYPE_CHECKING, Any, Final

from wetware.base.system.linux import memfd_create, seal_size
from wetware.errors import LocalError, WetwareError
from wetware.wasm.files.saved_files import NO_FILES, SavedFiles
from wetware.wasm.isolation import messages
from wetware.wasm.isolation.messages import U64, MessageError
from wetware.wasm.memory.dirty_pages import PAGE_BYTES, OwnedFile
from wetware.wasm.memory.memory_budget import INTERPRETER_ALLOWANCE_BYTES
from wetware.wasm.memory.memory_image import MemoryImage, MemoryRange, PageRun, visible_page_runs
from wetware.wasm.python import session_format as layout
from wetware.wasm.python.resumed import (
    ProcessSnapshot,
    ResumedProgram,
    check_no_threads,
)
from wetware.wasm.runtime.image_memory import changed_pages, idle_memory_of

if TYPE_CHECKING:
    from wetware.wasm.isolation.file_mirror import FileSender
    from wetware.wasm.isolation.streams import Link
    from wetware.wasm.limits import Limits
    from wetware.wasm.python.program import PythonProgram
    from wetware.wasm.runtime.caller import Guest

__all__ = [
    "LatestMemory",
    "SnapshotWriter",
    "WorkerSnapshot",
    "create_snapshot_file",
    "recycle_snapshot_file",
]

_CODE_BYTES: Final = 32

LatestMemory = list[tuple[MemoryImage, list[PageRun]]]
"""At most one item: a guest's latest snapshot, and the pages in which that differs from its first image."""


# --- in the worker
class SnapshotWriter:
    """Writes an idle guest's snapshot to the node's file, and notifies the node (`SNAPSHOT_WRITTEN`)."""

    def __init__(self, link: Link, file: int, sender: FileSender) -> None:
        self._link, self._sender = link, sender
        self._file = file
        self.prepared = False

    def __call__(self, fiber: Guest) -> None:
        try:
            report = b"".join(map(U64.pack, _write_snapshot(fiber, self._file)))
            with fiber.handles.lock:
                self._sender.send(fiber.handles.tree, snapshot=True)
        except (OSError, WetwareError) as error:
            code = error.error_code if isinstance(error, WetwareError) else ""
            # The padding keeps a short message from having the size of a successful report.
            report = f"{code:{_CODE_BYTES}}{error}".encode()[: messages.MAX_CHUNK_BYTES]
        os.close(self._file)
        while not self._link.send(messages.SNAPSHOT_WRITTEN, report):
            self._link.drain()


def _write_snapshot(fiber: Guest, file: int) -> tuple[int, int]:
    """Write a guest's snapshot. Return the sizes of its memory pages and of its description."""
    check_no_threads(fiber)
    program: Any = fiber.program
    memory = idle_memory_of(fiber)
    size, runs = memory.size, memory.write_changes(file)
    pages = sum(count for _, count in runs)
    placed, at = [], 0
    for begin, count in runs:
        placed.append((begin // PAGE_BYTES, count // PAGE_BYTES, 0, at // PAGE_BYTES))
        at += count
    clock = time.monotonic_ns() - fiber.clock_base
    name = program.traceback_name(fiber)
    described = layout.encode(
        layout.SessionDescription(name, size, placed, (), clock, fiber.cpu_now_ns(), fiber.limits)
    )
    rest = memoryview(described)
    while rest:
        written = os.pwrite(file, rest, at)
        rest, at = rest[written:], at + written
    return pages, len(described)


# --- in the node
def create_snapshot_file(limits: Limits) -> OwnedFile:
    """Create the snapshot file for a guest with these limits. Raises `OSError`."""
    file = memfd_create("ww-rested", sealable=True)
    held = OwnedFile(file)
    memory = min(limits.memory + INTERPRETER_ALLOWANCE_BYTES, layout.MAX_MEMORY_BYTES)
    os.ftruncate(file, memory + layout.MAX_DESCRIPTION_BYTES)
    seal_size(file)
    return held


def recycle_snapshot_file(file: OwnedFile, spare: list[OwnedFile]) -> None:
    """Free a snapshot file's pages, and add it to its guest's spare files. Thread-safe."""
    with contextlib.suppress(OSError), mmap.mmap(file.descriptor, 0) as content:
        content.madvise(mmap.MADV_REMOVE)
    spare.append(file)


class WorkerSnapshot:
    """A snapshot that a worker has written to a file.

    Args:
        program: The guest's program.
        file: The file.
        report: The worker's `SNAPSHOT_WRITTEN` message.
        latest: The snapshot with which this one shares unchanged pages. `state` replaces it.
        files: The files that the worker has sent for it.
        start: The image with preloaded modules from which the guest has started, if any.
    """

    def __init__(
        self,
        program: PythonProgram,
        file: OwnedFile,
        report: bytes,
        latest: LatestMemory,
        files: SavedFiles | None = NO_FILES,
        start: OwnedFile | None = None,
    ) -> None:
        if len(report) != 2 * U64.size:
            problem = report[_CODE_BYTES:].decode(errors="replace")[:200]
            code = (
                "sandbox-busy" if report.startswith(b"sandbox-busy ") else ""
            )  # a worker gets no other code
            raise LocalError(f"the session cannot be saved: {problem}").with_code(code)
        if files is None:
            raise MessageError("the snapshot lacks its files")
        self._program, self._latest, self._files = program, latest, files
        self._file, self._start = file, start
        self._sizes = [U64.unpack_from(report, at * U64.size)[0] for at in range(2)]
        if (
            sum(self._sizes) > os.fstat(file.descriptor).st_size
            or self._sizes[1] > layout.MAX_DESCRIPTION_BYTES
        ):
            raise MessageError("the reported snapshot size exceeds the size of its file")

    def state(self) -> ProcessSnapshot:
        """Copy the state out of the worker's file. Raises `InvalidSessionError`."""
        pages, described = self._sizes
        start = self._program.state if isinstance(self._program, ResumedProgram) else None
        image = self._program.runner.parts.image if start is None else start.image
        if self._start is not None:
            image = MemoryImage(self._start)
        previous, earlier = self._latest[0] if self._latest else (image, [])
        found = layout.decode(
            os.pread(self._file.descriptor, described, pages),
            b"",
            image.size,
            {layout.pages_file_path(0): pages},
        )
        runs = [
            PageRun(begin * PAGE_BYTES, count * PAGE_BYTES, self._file, first * PAGE_BYTES)
            for begin, count, _, first in found.pages
        ]
        theirs = MemoryImage(image.file, visible_page_runs(image.runs, runs), found.memory)
        if found.memory < previous.size:  # a later snapshot has finished first
            previous, earlier = image, []
        # The worker omits a page that has returned to its first content, so compare the earlier ones too.
        candidates = visible_page_runs(earlier, runs)
        parts = [MemoryRange(run.begin, run.size, theirs.content, run.begin) for run in candidates]
        made = previous.with_changed_pages(found.memory, changed_pages(parts, previous))
        self._latest[:] = [(made, runs)]
        return ProcessSnapshot(
            program=self._program if start is None else start.program,
            name=found.name,
            image=made,
            files=self._files,
            clock=found.clock,
            cpu_ns=found.cpu_ns,
            source=None if start is None else start.source,
            protocol=layout.PROTOCOL_VERSION if start is None else start.protocol,
        )
