"""Runnable Python programs: their files, and the interpreter component that runs them.

Invariants:

1. A process is an instance of the runner, a call of `load` with the program's files, and a call of `run`.
   Each process has its own interpreter, with no data from any other process.
2. The files are encoded once for all processes. A frequently run program skips `load`: its processes start
   from an image taken after an earlier `load`. A program can run its own code during `load`, so the host
   takes no image if that process has received anything of its own but its name, the time or random numbers
   (`Caller.has_own_data`). An image with preloaded modules does not even have the name (`preloading.py`).
3. The program's modules are compiled once for all processes (`module_code.py`). Only a few sources are passed
   to `load` (`program_files.py`), so packages that are never imported take none of a process's memory.
4. A persistent interpreter returns from `run`, and is called again (`go-on`) for each request on its standard
   input. So between requests, its memory is its entire state.
5. `run` returns the exit code; the guest handles `SystemExit` and exceptions itself. An uncaught
   `MemoryError` is reported as the memory limit.
6. Address 0 is ordinary memory, so native code that ignores a failed `malloc` continues with corrupt data
   where Linux would stop it. After a refused growth, the host looks for such writes
   (`memory_corruption_reason`) before each host call, before it takes buffered output, and after each time
   slice.
"""

from __future__ import annotations

import os
from functools import partial
from typing import TYPE_CHECKING, ClassVar, Final, cast

from wetware.base.guest_protocol.installation import SHIPPED_WHEELS
from wetware.base.records import record
from wetware.process.reasons import Exited, ExitReason, Limit, Trapped
from wetware.wasm.common.traps import UNCAUGHT_EXCEPTION
from wetware.wasm.common.value_types import BOOL, U32, Signature, list_of, option, string, tuple_of
from wetware.wasm.component.program import ComponentProgramBase
from wetware.wasm.files.file_nodes import (
    DEVICES,
    LOCAL_LINK,
    PROGRAM_FILES_SPACE,
    StorageSpace,
    time_zones,
)
from wetware.wasm.files.file_tree import FileTree
from wetware.wasm.memory.memory_budget import INTERPRETER_ALLOWANCE_BYTES
from wetware.wasm.memory.memory_maps import MAPS_PER_MEMORY
from wetware.wasm.python.bundle import MAIN_FILE_NAME, SHELL_SOURCE_PREFIX, SNIPPET_RUNNER_SOURCE
from wetware.wasm.python.program_files import MAX_LOADED_SOURCE_BYTES, ProgramFiles
from wetware.wasm.python.shipped_wheels import LIBRARY_FOLDER, WHEELS_FOLDER
from wetware.wasm.python.stack_reader import StackReader
from wetware.wasm.runtime.image_memory import ESTIMATED_DIRTY_BYTES, MemoryCopy, idle_memory_of
from wetware.wasm.streams.inputs import CLOSED_INPUT
from wetware.wasm.unsafe.component import Export

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from wetware.wasm.binary.cid import Cid
    from wetware.wasm.python.import_inputs import ImportInputs
    from wetware.wasm.python.module_code import ModuleBytecodeCache
    from wetware.wasm.python.runner import Runner
    from wetware.wasm.runtime.bytecode import BytecodeCache
    from wetware.wasm.runtime.caller import Caller, Guest
    from wetware.wasm.runtime.image_memory import MemoryImage
    from wetware.wasm.runtime.program import ModuleSource
    from wetware.wasm.streams.waker import Waker
    from wetware.wasm.unsafe.memory import Region
    from wetware.wasm.unsafe.store import Store

__all__ = [
    "ANY_NAME_FILE",
    "PRELOADED_PROCESS_NAME",
    "PythonProgram",
    "prepare_calls",
]

PRELOADED_PROCESS_NAME: Final = "python"
"""The name (argument 0) of processes that start from an image with preloaded modules."""
ANY_NAME_FILE: Final = ".any-name"
"""If this file has content, the program's files are in `/python` whatever a process is called. So all its
processes can use the image with preloaded modules. The modules' paths are part of that image."""

_ERROR_HINT_AUDIENCE: Final = os.environ.get("WW_HINTS_FOR", "python")
"""The audience for guests' error hints (`hints.set_hint_audience`). The `ww` command sets this variable."""

LOADS_BEFORE_SNAPSHOT: Final = 3
"""After this many `load` calls with one program name, later processes start from a snapshot."""
MAX_LOAD_COUNTERS: Final = 100
"""The maximum number of program names whose `load` calls are counted before the counts are reset."""

MAX_BYTECODE_CACHE_BYTES: Final = 64 << 20
"""The size of `/usr/cache` (`guest/runner/bytecode_cache.py`), unless an eighth of the memory is less."""

_NULL_PAGE: Final = bytes(1024)
"""The content of the lowest addresses. They are the far end of the C stack, whose last 8 KiB CPython keeps in
reserve (`patches/c_stack.py`). Reporting a `RecursionError` uses part of it, so this must be smaller."""
_NULL_POINTER_WRITE_MESSAGE: Final = "was ended because native code ignored a failed allocation"

_TEXT, _UTF_8 = string(), string(form="utf-8")
_STATUS: Final = option(tuple_of(U32, BOOL))
_LOAD: Final = Export(["load"], Signature((list_of(tuple_of(_UTF_8, _UTF_8)), _TEXT, _TEXT)))
_RUN: Final = Export(
    ["run"], Signature((_TEXT, list_of(_TEXT), list_of(tuple_of(_TEXT, _TEXT)), _TEXT), _STATUS)
)
_RESUME: Final = Export(["go-on"], Signature(result=_STATUS))
_RUN_THREAD: Final = Export(["run-thread"], Signature((U32,)))


@record(frozen=True, slots=True)
class _StartState:
    """How a process starts: its name, its memory image, and the number of startup calls that it can skip."""

    name: str
    image: MemoryImage
    skips: int
    inputs: ImportInputs | None = None


def prepare_calls() -> None:
    """Do the work that the first calls into an interpreter would otherwise do."""
    for export in (_LOAD, _RUN, _RESUME):
        export.prepare()


def _is_snippet_runner(main: bytes) -> bool:
    declared, _, rest = main.rpartition(SNIPPET_RUNNER_SOURCE)
    return (
        main.endswith(SNIPPET_RUNNER_SOURCE)
        and not rest
        and len(declared) <= MAX_LOADED_SOURCE_BYTES  # a list of millions of lines would take gigabytes
        and all(line.startswith(b"#") for line in declared.splitlines() if line)
    )


def _read_exit_status(store: Store) -> tuple[int, bool] | None:
    """Return a process's exit code and whether it ran out of memory, or None if it is idle."""
    return cast("tuple[int, bool] | None", (_RUN if _RUN.was_called_last(store) else _RESUME).result(store))


class PythonProgram(ComponentProgramBase):
    """A runnable Python program, created from a bundle (a zip archive of the program's files).

    Attributes:
        runner: The interpreter.
        is_confined: Whether the program is in a worker, which cannot create the file for an image.
        files: The program's files.
        modules: The compiled code of the modules; None if the node does not cache it.
        pending_imports: The modules to preload, until that is done (`preloading.py`).
        imports: The modules to preload.
        native_variables: The variables that its native modules may read, if it has `imports`.
    """

    explains = True  # `guest/runner/hints.py`
    serves = True
    has_stack = True
    given_arguments = True
    memory_allowance = INTERPRETER_ALLOWANCE_BYTES
    has_subprocesses: ClassVar[bool] = True

    __slots__ = (
        *("_cid_text", "_image", "_loaded", "_loads", "_preloaded", "_source", "files", "imports", "modules"),
        *("native_variables", "pending_imports", "reads_first", "is_confined", "runner"),
    )

    def __init__(
        self,
        bytecode: BytecodeCache,
        runner: Runner,
        cid: Cid,
        size: int,
        files: Mapping[str, bytes] | ProgramFiles,
        module_code: Callable[[Mapping[str, bytes]], ModuleBytecodeCache] | None = None,
    ) -> None:
        super().__init__(
            *(runner.linkage.engine, bytecode, cid, size, runner.parts.memories, runner.parts.tables),
            *(runner.linkage, runner.linker, runner.parts.instance_bytes),
        )
        self.gathers = True
        self.maps += 1  # the guard before the image, which cannot merge with it
        if runner.parts.landmarks.thrown:
            self.maps += MAPS_PER_MEMORY  # the engine's exception heap
        self.runner = runner
        self.is_confined = False
        self.imports = self.pending_imports = self.native_variables = b""
        self._image = runner.parts.image
        self._loaded: _StartState | None = None
        self._preloaded: _StartState | None = None
        self._loads: dict[str, int] = {}
        self._cid_text = str(cid)
        self.files = files if isinstance(files, ProgramFiles) else ProgramFiles.of(files)
        encoded = {name.decode(): content for name, content in self.files.encoded}
        self.modules = None if module_code is None else module_code(encoded)
        self._source: ModuleSource | None = self.modules
        self.reads_first = _is_snippet_runner(encoded.get(MAIN_FILE_NAME, b""))

    def reuse_files_of(self, other: PythonProgram) -> None:
        """Reuse another program's files and their compiled code."""
        self.files, self.modules, self._source = other.files, other.modules, other._source

    def module_code(self, asker: Waker, path: str) -> bytes | None:
        if path.startswith("/"):
            return self.files.read(path[1:])
        return b"" if self._source is None else self._source.request_code(asker, path)

    def set_module_source(self, source: ModuleSource) -> None:
        self._source = source

    def file_tree(self, caller: Caller) -> FileTree:
        """Return a tree with the program's read-only files, `/dev`, `/usr` and `/tmp`.

        A snippet's files are returned to the caller (`guest/snippets.py`), so snippets can write anywhere.
        Other programs would lose their files when they exit, so they can write only to `/tmp`.
        """
        own, name = self.files.folder, self.traceback_name(caller)
        sends_files = _is_snippet_runner(main := own.content[MAIN_FILE_NAME].decoded_content())
        tree = FileTree(
            StorageSpace(caller.limits.file_bytes) if sends_files else PROGRAM_FILES_SPACE,
            caller.charge_memory,
        )
        if len(own.content) > 1:
            tree.mount(name, own)
        elif not sends_files and not main.startswith(SHELL_SOURCE_PREFIX.encode()):
            tree.mount(name, own.content[MAIN_FILE_NAME])
        tree.mount("dev", DEVICES)
        tree.mount("usr/share/zoneinfo", time_zones())
        tree.mount(SHIPPED_WHEELS, WHEELS_FOLDER)
        tree.mount("usr/lib/python3.14", LIBRARY_FOLDER)
        tree.mount("usr/bin", self.files.commands)
        tree.mount("tmp", tree.new_folder(StorageSpace()))
        tree.mount("usr/local", LOCAL_LINK)
        tree.add_standard_folder("tmp/.local/bin")
        cache = StorageSpace(min(caller.limits.memory // 8, MAX_BYTECODE_CACHE_BYTES), is_cache=True)
        tree.mount("usr/cache", tree.new_folder(cache))
        granted = () if caller.wasi is None else caller.wasi.directories
        # The tree shows through a granted directory, so the folder would appear among the user's files.
        if sends_files and not any(each.guest.strip("/.") in {"", "mnt", "mnt/data"} for each in granted):
            tree.add_standard_folder("mnt/data")
        return tree

    def initial_memory_charge(self, memory: int) -> tuple[int, int]:
        """Return the bytes that are charged when a process is spawned.

        The memory image is shared, so a process is charged only for the part that it modifies.
        """
        own = super().initial_memory_charge(memory)[1] - (self._image.size - ESTIMATED_DIRTY_BYTES)
        # The interpreter of a saved session can declare any tables and instances.
        return own + self.budget(memory).beyond_table_share, own

    def traceback_name(self, fiber: Caller) -> str:
        """Return the program's name in tracebacks: argument 0, unless that is the program's CID."""
        return self.name_for([] if fiber.wasi is None else fiber.wasi.arguments)

    def name_for(self, arguments: Sequence[str]) -> str:
        """Like `traceback_name`, for a process with these arguments."""
        name = arguments[0] if arguments and arguments[0] != self._cid_text else MAIN_FILE_NAME
        if name != PRELOADED_PROCESS_NAME and self.files.read(ANY_NAME_FILE):
            return PRELOADED_PROCESS_NAME
        return name

    def interrupt(self, fiber: Caller, signal: int) -> Callable[[], None] | None:
        memory = fiber.image_memory
        return (
            None
            if memory is None
            else partial(self.runner.parts.landmarks.raise_signal, memory.mapping.loan, signal)
        )

    def stack_reader(self, fiber: Guest) -> StackReader | None:
        memory = fiber.image_memory
        return None if memory is None else StackReader(memory.mapping.loan, self.runner.parts)

    def start_output_buffering(self, fiber: Guest, _store: Store) -> tuple[Region, int] | None:
        memory = fiber.image_memory
        return None if memory is None else (memory.mapping.loan, self.runner.parts.landmarks.printed)

    def begin_thread(self, store: Store, identifier: int) -> None:
        """Start calling a new thread's entry point, in the thread's own instance (`runtime/threads.py`)."""
        _RUN_THREAD.begin(store, identifier)

    # --- a process: an instance; `load`, unless the image was taken after one; and `run` ---
    def begin_instance(self, fiber: Guest, store: Store) -> None:
        loaded, name = self._loaded, self.traceback_name(fiber)
        preloaded = self._preloaded
        if (
            preloaded is not None
            and preloaded.name == name
            and self._image_fits_memory_limit(preloaded.image, fiber)
            and (preloaded.inputs is None or self._has_inputs(fiber, preloaded.inputs))
        ):
            fiber.keep = preloaded
        elif loaded is not None and loaded.name == name:
            fiber.keep = loaded
        else:
            fiber.keep = _StartState(name, self._image, 0)
        super().begin_instance(fiber, store)

    def _image_fits_memory_limit(self, image: MemoryImage, fiber: Guest) -> bool:
        """Return whether an image fits within a process's memory limit."""
        return self.budget(fiber.limits.memory).fits_preloaded_image(image.size)

    def _has_inputs(self, fiber: Guest, inputs: ImportInputs) -> bool:
        """Return whether a process's environment suits an image."""
        return fiber.wasi is None or inputs.match_setup(fiber.wasi)

    def set_start_image(
        self, name: str, image: MemoryImage | None, inputs: ImportInputs | None = None
    ) -> None:
        """Make processes named `name` start from `image`, a memory image taken after the program was loaded.

        If `image` is None, processes start normally again.
        """
        self._preloaded = None if image is None else _StartState(name, image, 1, inputs)

    def image_of(self, fiber: Guest) -> MemoryImage:
        """Return the image that a process's memory starts from."""
        start: _StartState = fiber.keep
        return start.image

    def begin_load(self, fiber: Guest, store: Store, *more: tuple[bytes, bytes]) -> None:
        """Start passing the program's files, and `more`, to the interpreter."""
        files = [*self.files.to_load, *more] if more else self.files.to_load
        _LOAD.begin(store, files, MAIN_FILE_NAME, self.traceback_name(fiber))

    def start_next_phase(self, fiber: Guest, store: Store, phase: int) -> bool:
        if phase == 0 and not fiber.keep.skips:
            self.begin_load(fiber, store)
        elif phase == 0 or _LOAD.was_called_last(store):
            if phase:
                self._snapshot_after_load(fiber, self.traceback_name(fiber))
            self._begin_run(fiber, store)
        elif _read_exit_status(store) is None:
            self.wait_for_request(fiber, store)
        else:
            return False
        return True

    def wait_for_request(self, fiber: Guest, store: Store) -> None:
        """Make a process idle: it waits for its next request, with no call on its stack."""
        if fiber.stacks is not None:
            fiber.stacks.trim_main_stack(fiber)
        if fiber.on_rest is not None and fiber.on_rest.prepared:
            take, fiber.on_rest = fiber.on_rest, None
            take(fiber)
        fiber.attempt, fiber.arguments = self._resume_if_input, (store,)

    def _resume_if_input(self, fiber: Guest, store: Store) -> int | None:
        """Resume an idle process if it has input to read. Return None if there is no input yet."""
        if fiber.inputs[0].available(fiber) is None:
            return None
        _RESUME.begin(store)
        return 0

    def _snapshot_after_load(self, fiber: Guest, name: str) -> None:
        """Snapshot the memory after the program is loaded, so that later processes can skip loading.

        The snapshot is taken once `LOADS_BEFORE_SNAPSHOT` processes with the same name have loaded the
        program.
        """
        if self._loaded is not None and self._loaded.name == name:
            return
        loads = self._loads[name] = self._loads.get(name, 0) + 1
        if loads == LOADS_BEFORE_SNAPSHOT:
            self._loads.clear()
            if fiber.has_own_data:  # later processes would get its input, or lack its resources and threads
                return
            memory = idle_memory_of(fiber)
            if memory.size == self._image.size:  # a larger one might not fit later processes' limits
                image = memory.private_image() if self.is_confined else MemoryCopy(memory).image()
                self._loaded = _StartState(name, image, 1)
        elif len(self._loads) > MAX_LOAD_COUNTERS:
            self._loads.clear()

    def _begin_run(self, fiber: Guest, store: Store) -> None:
        wasi, has_input = fiber.wasi, fiber.inputs.get(0) is not CLOSED_INPUT
        _RUN.begin(
            store,
            fiber.application,
            [] if wasi is None else wasi.arguments,
            self._variables_at_start(fiber),
            _ERROR_HINT_AUDIENCE if has_input else f"{_ERROR_HINT_AUDIENCE}, no input",
        )

    def _variables_at_start(self, fiber: Guest) -> Sequence[tuple[str, str]]:
        return [] if fiber.wasi is None else fiber.wasi.environment

    def abnormal_exit_reason(self, fiber: Guest, reason: ExitReason) -> ExitReason:
        """Return the final exit reason of a process.

        This method reports a denied memory request as the cause only if the process ended abnormally.
        `outcome` handles normal exits.
        """
        fiber.refused_memory = fiber.refused_memory and not isinstance(reason, Exited)
        if isinstance(reason, Trapped) and reason.message.startswith(UNCAUGHT_EXCEPTION):
            reason = self._with_exception_type(fiber, reason)
        return super().abnormal_exit_reason(fiber, reason)

    def memory_corruption_reason(self, fiber: Caller) -> Limit | None:
        memory = fiber.image_memory
        if memory is None or memory.mapping.loan.read(0, len(_NULL_PAGE)) == _NULL_PAGE:
            return None
        return Limit("memory", None, fiber.limits.memory, _NULL_POINTER_WRITE_MESSAGE)

    def _with_exception_type(self, fiber: Guest, reason: Trapped) -> Trapped:
        """Add the type of an uncaught C++ exception to the exit reason."""
        memory = fiber.image_memory
        name = "" if memory is None else self.runner.parts.landmarks.last_exception(memory.mapping.loan)
        if not name:
            return reason
        message = reason.message.replace(UNCAUGHT_EXCEPTION, f"uncaught C++ exception {name}", 1)
        return Trapped(message, reason.backtrace)

    def outcome(self, fiber: Guest, store: Store) -> ExitReason:
        code, starved = _read_exit_status(store) or (0, False)
        if starved:
            return Limit("memory", None, fiber.limits.memory, str(Exited(code)))
        return Exited(code)
