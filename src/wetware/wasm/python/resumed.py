"""Snapshots idle Python processes, and resumes new processes from their memory and files.

Invariants:

1. A process is captured between two calls, when its memory is its entire state, by the thread that owns it.
   That thread only copies the dirty pages; `IdleProcessCapture.state` does the rest.
2. Besides the memory, a snapshot has the in-memory files, the monotonic clock (which is paused meanwhile),
   and the CPU time used.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from wetware.base.records import record
from wetware.errors import LocalError
from wetware.wasm.common.traps import EndOfProcess, trap
from wetware.wasm.files.file_types import FileError
from wetware.wasm.files.saved_files import NO_FILES, SavedEntry, SavedFiles
from wetware.wasm.python.program import PythonProgram
from wetware.wasm.python.session_format import PROTOCOL_VERSION
from wetware.wasm.runtime.image_memory import MemoryCopy, idle_memory_of
from wetware.wasm.wasi2.descriptors import tree_of

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from wetware.wasm.files.file_tree import FileTree
    from wetware.wasm.memory.dirty_pages import OwnedFile
    from wetware.wasm.memory.memory_image import MemoryImage
    from wetware.wasm.runtime.caller import Caller, Guest
    from wetware.wasm.unsafe.store import Store

__all__ = [
    "IdleProcessCapture",
    "ProcessSnapshot",
    "ResumedProgram",
    "capture_when_idle",
    "check_no_threads",
    "initial_files",
    "replace_files",
]


@record(frozen=True, slots=True)
class ProcessSnapshot:
    """The state of a Python process between two calls.

    Attributes:
        program: The program that it runs.
        name: The program's name (argument 0).
        image: The content of its memory.
        files: Its in-memory files.
        clock: Its monotonic clock, in nanoseconds.
        cpu_ns: The CPU time that it has used, in nanoseconds.
        source: The file that contains the program, if the program was loaded together with the state.
        protocol: The `PROTOCOL_VERSION` of its interpreter.
        private_bytes: The memory that it holds for a single process, which therefore pays for that.
    """

    program: PythonProgram
    name: str
    image: MemoryImage
    files: SavedFiles
    clock: int
    cpu_ns: int
    source: OwnedFile | None = None
    protocol: int = PROTOCOL_VERSION
    private_bytes: int = 0


class _IdleProcessCapture:
    """Captures an idle process, and passes the result to a callback."""

    def __init__(self, callback: Callable[[IdleProcessCapture | Exception], object]) -> None:
        self._callback = callback
        self.prepared = False

    def __call__(self, fiber: Guest) -> None:
        try:
            self._callback(IdleProcessCapture(fiber))
        except Exception as error:  # noqa: BLE001 - a failed snapshot must not end the process
            self._callback(error)


def capture_when_idle(fiber: Guest, callback: Callable[[IdleProcessCapture | Exception], object]) -> None:
    """Capture a process's state once the process has prepared for a snapshot and become idle.

    The guest prepares by calling the host function `prepare-rest`.

    `prepare-rest` is declared in `guest/runner/guest.wit`. The thread that runs the process calls `callback`.
    """
    fiber.on_rest = _IdleProcessCapture(callback)


def check_no_threads(fiber: Guest) -> None:
    """Raise `LocalError` if a process has threads or subprocesses, which a snapshot would lack."""
    if fiber.posix is not None and (running := fiber.posix.sandbox.running()):
        more = f" and {len(running) - 3} more" if running[3:] else ""
        raise LocalError(
            f"subprocesses are still running: {', '.join(running[:3])}{more}; wait for them or kill them"
        ).with_code("sandbox-busy")
    threads = fiber.threads
    if threads is not None and threads.count and not threads.may_be_left_out:
        names = threads.names or f"{threads.count} without a name"
        raise LocalError(f"threads are still running ({names}): stop and join them first").with_code(
            "sandbox-busy"
        )


def initial_files(program: object) -> SavedFiles:
    """Return the files of a process that has not accessed any since it started."""
    # A save marks its files as stored, which must not reach the value that all accounts start from.
    return program.state.files if isinstance(program, ResumedProgram) else NO_FILES.branch()


class IdleProcessCapture:
    """The raw data captured from an idle process.

    The process can continue while its `ProcessSnapshot` is built from this data.
    """

    def __init__(self, fiber: Guest) -> None:
        program = fiber.program
        assert isinstance(program, PythonProgram)
        try:
            check_no_threads(fiber)
        except LocalError as error:
            raise LocalError(f"the session cannot be saved: {error}").with_code(error.error_code) from None
        self._program, self._name = program, program.traceback_name(fiber)
        with fiber.handles.lock:  # the host may be writing a file
            tree = fiber.handles.tree
            self._files = initial_files(program) if tree is None else tree.saved_files(snapshot=True)
        self._clock = time.monotonic_ns() - fiber.clock_base
        self._cpu_ns = fiber.cpu_now_ns() + fiber.subprocess_ns
        self._memory = MemoryCopy(idle_memory_of(fiber))

    def state(self) -> ProcessSnapshot:
        """Build the state. May run on any thread. Raises `OSError`."""
        program = self._program
        before = program.state if isinstance(program, ResumedProgram) else None
        return ProcessSnapshot(
            program=program if before is None else before.program,
            name=self._name,
            image=self._memory.image(),
            files=self._files,
            clock=self._clock,
            cpu_ns=self._cpu_ns,
            source=None if before is None else before.source,
            protocol=PROTOCOL_VERSION if before is None else before.protocol,
        )


def _until_ended(caller: Caller, files: Iterable[SavedEntry]) -> Iterator[SavedEntry]:
    """Yield the files, but stop at a kill or a deadline: restoring the largest session takes seconds."""
    for each in files:
        if caller.ending is not None:
            raise EndOfProcess(caller.ending)
        yield each


def _restore(caller: Caller, tree: FileTree, files: SavedFiles, entries: Iterable[SavedEntry] | None) -> None:
    try:
        tree.restore(files, _until_ended(caller, entries or files.walk()))
    except FileError as error:  # the host call that needs the tree may have no way to return an error
        raise trap(f"the files of the saved session cannot be restored: {error.code}") from None


def replace_files(caller: Caller, files: SavedFiles, entries: Iterable[SavedEntry] | None = None) -> None:
    """Give a new interpreter the files of an earlier one, like `FileTree.restore`. Raises `EndOfProcess`."""
    with caller.handles.lock:
        if (tree := tree_of(caller)) is not None:
            _restore(caller, tree, files, entries)


class ResumedProgram(PythonProgram):
    """A program whose processes resume from a snapshot."""

    __slots__ = ("entries", "spent_ns", "state")

    def __init__(self, state: ProcessSnapshot) -> None:
        program = state.program
        super().__init__(program.bytecode, program.runner, program.cid, program.size, {})
        self.reuse_files_of(program)
        self.reads_first = False  # a prestarted process would resume from the previous run's state
        self.spent_ns = state.cpu_ns
        self.maps = program.maps + state.image.maps
        self.state = state
        self.entries: Iterable[SavedEntry] | None = None  # in a worker, the files arrive on a socket

    def initial_memory_charge(self, memory: int) -> tuple[int, int]:
        committed, counted = super().initial_memory_charge(memory)
        return committed + self.state.private_bytes, counted

    def image_of(self, _fiber: Guest) -> MemoryImage:
        return self.state.image

    def traceback_name(self, _fiber: Caller) -> str:
        return self.state.name

    def file_tree(self, caller: Caller) -> FileTree:
        tree = super().file_tree(caller)
        _restore(caller, tree, self.state.files, self.entries)
        return tree

    def begin_instance(self, fiber: Guest, store: Store) -> None:
        super().begin_instance(fiber, store)
        fiber.clock_base -= self.state.clock

    def start_next_phase(self, fiber: Guest, store: Store, phase: int) -> bool:
        if phase:
            return super().start_next_phase(fiber, store, phase)
        self.wait_for_request(fiber, store)
        return True
