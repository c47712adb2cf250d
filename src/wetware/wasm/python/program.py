"""Runnable Python programs: their files, and the interpreter component that runs them.

Invariants:

1. A process is an instance of the runner, a call of `load` with the program's files, and a call of `run`.
   Each process has its own interpreter, with no data from any other process.
2. The files are encoded once for all processes. A frequently run program skips `load`: its processes start
   from an image taken after an earlier `load`, which had received no process data except the name. An image
   with preloaded modules does not even have that (`preloading.py`).
3. The program's modules are compiled once for all processes (`module_code.py`). Only a few sources are passed
   to `load` (`_files_to_load`), so packages that are never imported take none of a process's memory.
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

import ctypes
import os
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.base.snippet_request import MAX_FILE_BYTES
from wetware.process.reasons import Exited, ExitReason, Limit, Trapped
from wetware.wasm import capi
from wetware.wasm.component.program import Call, ComponentProgramBase
from wetware.wasm.component.values import decode, encoded_text, list_of, text, tuple_of, u32
from wetware.wasm.image_memory import ESTIMATED_DIRTY_BYTES
from wetware.wasm.memory_maps import MAPS_PER_MEMORY
from wetware.wasm.python.bundle import MAIN_FILE_NAME
from wetware.wasm.streams.inputs import CLOSED_INPUT
from wetware.wasm.traps import UNCAUGHT_EXCEPTION
from wetware.wasm.wasi2.file_nodes import (
    DEVICES,
    PROGRAM_FILES_SPACE,
    Node,
    StorageSpace,
    folder_of,
    time_zones,
)
from wetware.wasm.wasi2.file_tree import FileTree

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from wetware.wasm.caller import Caller, Guest
    from wetware.wasm.image_memory import MemoryImage
    from wetware.wasm.loading.bytecode import BytecodeCache
    from wetware.wasm.loading.cid import Cid
    from wetware.wasm.program import ModuleSource
    from wetware.wasm.python.module_code import ModuleBytecodeCache
    from wetware.wasm.python.runner import Runner
    from wetware.wasm.streams.waker import Waker

__all__ = ["SNIPPET_RUNNER_SOURCE", "PythonProgram"]

SNIPPET_RUNNER_SOURCE: Final = b"from wetware.guest.snippets import main\nmain()\n"
"""The main module of the program that reads and runs snippets."""

_ERROR_HINT_AUDIENCE: Final = os.environ.get("WW_HINTS_FOR", "python")
"""The audience for guests' error hints (`hints.set_hint_audience`). The `ww` command sets this variable."""

LOADS_BEFORE_SNAPSHOT: Final = 3
"""After this many `load` calls with one program name, later processes start from a snapshot."""
MAX_LOAD_COUNTERS: Final = 100
"""The maximum number of program names whose `load` calls are counted before the counts are reset."""

MAX_LOADED_SOURCE_BYTES: Final = 128 << 10
"""The maximum size of the sources that are passed to `load`, apart from the main module."""

_NULL_PAGE: Final = bytes(1024)
"""The content of the lowest addresses. They are the far end of the C stack, whose last 8 KiB CPython keeps in
reserve (`c_stack.py`). Reporting a `RecursionError` uses part of that reserve, so this must be smaller."""
_NULL_POINTER_WRITE_MESSAGE: Final = "was ended because native code ignored a failed allocation"

_IMPORTS_FILE_NAME: Final = b".imports"
_SOURCE_PLACEHOLDER: Final = b"\0"
"""Stands for a source that the guest must request, by its path with a leading slash (`guest.wit`)."""
_files = list_of(tuple_of(encoded_text, encoded_text))
_arguments = list_of(text)
_environment = list_of(tuple_of(text, text))
_LOAD_EXPORT: Final = [b"load"]
_RUN_EXPORT: Final = [b"run"]
_RESUME_EXPORT: Final = [b"go-on"]
_RUN_THREAD_EXPORT: Final = [b"run-thread"]


@dataclass(frozen=True, slots=True)
class _StartState:
    """How a process starts: its name, its memory image, and the number of startup calls that it can skip."""

    name: str
    image: MemoryImage
    skips: int

    def close(self) -> None:
        """Do nothing: all processes share this object."""


def _is_snippet_runner(main: bytes) -> bool:
    declared, _, rest = main.rpartition(SNIPPET_RUNNER_SOURCE)
    return (
        main.endswith(SNIPPET_RUNNER_SOURCE)
        and not rest
        and all(line.startswith(b"#") for line in declared.splitlines() if line)
    )


def _files_to_load(files: Sequence[tuple[bytes, bytes]]) -> list[tuple[bytes, bytes]]:
    """Return the files to pass to the guest at startup.

    All are listed, but only the main module and the smallest source files come with their content.

    The guest reads data files through its file system.
    """
    passed, space = {}, MAX_LOADED_SOURCE_BYTES
    for name, content in sorted(files, key=lambda file: len(file[1])):
        if name in (MAIN_FILE_NAME.encode(), _IMPORTS_FILE_NAME):
            passed[name] = content
        elif name.endswith(b".py"):
            space -= len(content)
            passed[name] = content if space >= 0 else _SOURCE_PLACEHOLDER
    return [(name, passed.get(name, b"")) for name, _ in files]


def _read_exit_status(fiber: Guest) -> tuple[int, bool] | None:
    """Return a process's exit code and whether it ran out of memory, or None if it is idle."""
    result: tuple[int, bool] | None = decode(ctypes.addressof(fiber.keep.result), fiber, fiber.context)
    return result


class PythonProgram(ComponentProgramBase):
    """A runnable Python program, created from a bundle (a zip archive of the program's files).

    Attributes:
        runner: The interpreter.
        encoded: The names and contents of the files, encoded as text for the engine.
        modules: The compiled code of the modules; None if the node does not cache it.
    """

    explains = True  # `guest/runner/hints.py`
    serves = True
    given_arguments = True

    __slots__ = (
        *("_image", "_loaded", "_loads", "_own_files", "_preloaded", "_source", "_cid_text"),
        *("_by_name", "_to_load", "encoded", "modules", "reads_first", "runner"),
    )

    def __init__(
        self,
        bytecode: BytecodeCache,
        runner: Runner,
        cid: Cid,
        size: int,
        files: Mapping[str, bytes],
        module_code: Callable[[Mapping[str, bytes]], ModuleBytecodeCache] | None = None,
    ) -> None:
        super().__init__(
            *(runner.linkage.engine, bytecode, cid, size, runner.parts.memories, runner.parts.tables),
            *(runner.linkage, runner.linker, runner.address),
            native=True,
        )
        self.gathers = True
        if runner.parts.landmarks.thrown:
            self.maps += MAPS_PER_MEMORY  # the engine's exception heap
        self.runner = runner  # keeps the linker and the component alive
        self._image = runner.parts.image
        self._loaded: _StartState | None = None
        self._preloaded: _StartState | None = None
        self._loads: dict[str, int] = {}
        self._cid_text = str(cid)
        # Bytes are passed as text with one character per byte (`guest.wit`).
        encoded = {name: content.decode("latin-1").encode() for name, content in files.items()}
        self.encoded = [(name.encode(), content) for name, content in encoded.items()]
        self.modules = None if module_code is None else module_code(encoded)
        self._source: ModuleSource | None = self.modules
        self.reads_first = _is_snippet_runner(files.get(MAIN_FILE_NAME, b""))
        self._own_files: Node | None = None
        self._to_load: list[tuple[bytes, bytes]] | None = None
        self._by_name: dict[bytes, bytes] | None = None

    def reuse_files_of(self, other: PythonProgram) -> None:
        """Reuse another program's files and their compiled code."""
        self.encoded, self.modules, self._source = other.encoded, other.modules, other._source

    def module_code(self, asker: Waker, path: str) -> bytes | None:
        if path.startswith("/"):
            if self._by_name is None:
                self._by_name = dict(self.encoded)
            return self._by_name.get(path[1:].encode(errors="replace"), b"").decode().encode("latin-1")
        return b"" if self._source is None else self._source.request_code(asker, path)

    def set_module_source(self, source: ModuleSource) -> None:
        self._source = source

    def file_tree(self, caller: Caller) -> FileTree:
        """Return a tree with the program's read-only files, `/dev`, time zones and `/tmp`.

        A snippet's files are returned to the caller (`guest/snippets.py`), so snippets can write anywhere.
        Other programs would lose their files when they exit, so they can write only to `/tmp`.
        """
        if self._own_files is None:
            files = ((name.decode(), packed) for name, packed in self.encoded if name != _IMPORTS_FILE_NAME)
            self._own_files = folder_of(files)
        own, name = self._own_files, self.traceback_name(caller)
        sends_files = _is_snippet_runner(own.content[MAIN_FILE_NAME].decoded_content())
        tree = FileTree(
            StorageSpace(MAX_FILE_BYTES) if sends_files else PROGRAM_FILES_SPACE, caller.charge_memory
        )
        if len(own.content) > 1:
            tree.mount(name, own)
        elif not sends_files:
            tree.mount(name, own.content[MAIN_FILE_NAME])
        tree.mount("dev", DEVICES)
        tree.mount("usr/share/zoneinfo", time_zones())
        tree.mount("tmp", tree.new_folder(StorageSpace()))
        return tree

    def initial_memory_charge(self, memory: int) -> tuple[int, int]:
        """Return the bytes that are charged when a process is spawned.

        The memory image is shared, so a process is charged only for the part that it modifies.
        """
        own = super().initial_memory_charge(memory)[1] - (self._image.size - ESTIMATED_DIRTY_BYTES)
        return own, own  # no program makes the interpreter's tables grow

    def traceback_name(self, fiber: Caller) -> str:
        """Return the program's name in tracebacks: argument 0, unless that is the program's CID."""
        arguments = fiber.wasi.arguments if fiber.wasi is not None else []
        return arguments[0] if arguments and arguments[0] != self._cid_text else MAIN_FILE_NAME

    def interrupt(self, fiber: Caller, signal: int) -> Callable[[], None] | None:
        address = self._memory_of(fiber)
        return partial(self.runner.parts.landmarks.raise_signal, address, signal) if address else None

    def start_output_buffering(self, fiber: Guest, _instance: int, _scratch: int) -> int:
        address = self._memory_of(fiber)
        return address + self.runner.parts.landmarks.printed if address else 0

    def _memory_of(self, fiber: Caller) -> int:
        address: int = self.engine.memories.address_of(fiber)
        return address

    # --- a thread: another instance, and a call of `run-thread` (`wasm/threads.py`) ---
    def begin_thread_instance(self, fiber: Guest, instance: int, error: int) -> int:
        """Start instantiating the interpreter in a thread's store, and return the future."""
        capi.raise_if_error(capi.context_set_wasi(fiber.context, capi.wasi_config_new()))  # for `NATIVE`
        return super().begin_instance(fiber, instance, 0, error)

    def begin_thread(self, fiber: Guest, identifier: int, instance: int, error: int) -> int:
        """Start calling a new thread's entry point, and return the call's future."""
        fiber.keep = call = Call([u32(identifier, fiber, fiber.context)], returns=False)
        return call.begin(fiber.context, instance, _RUN_THREAD_EXPORT, error)

    def prepare(self, fiber: Guest) -> None:
        super().prepare(fiber)
        fiber.handles.numbered = self.runner.has_threads

    # --- a process: an instance; `load`, unless the image was taken after one; and `run` ---
    def begin_instance(self, fiber: Guest, instance: int, _trap: int, error: int) -> int:
        loaded, name = self._loaded, self.traceback_name(fiber)
        preloaded = self._preloaded
        if (
            preloaded is not None
            and preloaded.name == name
            and self._image_fits_memory_limit(preloaded.image, fiber)
        ):
            fiber.keep = preloaded
        elif loaded is not None and loaded.name == name:
            fiber.keep = loaded
        else:
            fiber.keep = _StartState(name, self._image, 0)
        return super().begin_instance(fiber, instance, _trap, error)

    def _image_fits_memory_limit(self, image: MemoryImage, fiber: Guest) -> bool:
        """Return whether an image fits within a process's memory limit."""
        return image.size <= self.budget(fiber.limits.memory).memory_bytes

    def set_start_image(self, name: str, image: MemoryImage | None) -> None:
        """Make processes named `name` start from `image`, a memory image taken after the program was loaded.

        If `image` is None, processes start normally again.
        """
        self._preloaded = None if image is None else _StartState(name, image, 1)

    def image_of(self, fiber: Guest) -> MemoryImage:
        """Return the image that a process's memory starts from."""
        start: _StartState = fiber.keep
        return start.image

    def begin_call(self, fiber: Guest, instance: int, error: int) -> int:
        context = fiber.context
        if self._to_load is None:
            self._to_load = _files_to_load(self.encoded)
        fiber.keep = call = Call(
            [
                _files(self._to_load, fiber, context),
                text(MAIN_FILE_NAME, fiber, context),
                text(self.traceback_name(fiber), fiber, context),
            ],
            returns=False,
        )
        return call.begin(context, instance, _LOAD_EXPORT, error)

    def start_next_phase(self, fiber: Guest, phase: int, instance: int, _trap: int, error: int) -> int | None:
        if phase == 0 and not fiber.keep.skips:
            return self.begin_call(fiber, instance, error)
        if phase == 1 and isinstance(fiber.keep, Call) and not fiber.keep.returns:
            self._snapshot_after_load(fiber)
        elif phase:
            return self.wait_for_request(fiber, instance, error) if _read_exit_status(fiber) is None else None
        return self._begin_run(fiber, instance, error)

    def wait_for_request(self, fiber: Guest, instance: int, error: int) -> int:
        """Make a process idle: it waits for its next request, with no call on its stack."""
        fiber.keep.close()
        if fiber.stacks is not None:
            fiber.stacks.trim_main_stack(fiber)
        if fiber.on_rest is not None and fiber.on_rest.prepared:
            take, fiber.on_rest = fiber.on_rest, None
            take(fiber)
        fiber.results, fiber.arguments = 0, (instance, error)
        fiber.attempt = self._resume_if_input
        return 0

    def _resume_if_input(self, fiber: Guest, instance: int, error: int) -> int | None:
        """Resume an idle process if it has input to read. Return None if there is no input yet."""
        if fiber.inputs[0].available(fiber) is None:
            return None
        if isinstance(fiber.keep, Call) and fiber.keep.path is _RESUME_EXPORT:
            fiber.future = fiber.keep.repeat(fiber.context, error)
        else:
            fiber.keep = call = Call([])
            fiber.future = call.begin(fiber.context, instance, _RESUME_EXPORT, error)
        return 0

    def _snapshot_after_load(self, fiber: Guest) -> None:
        """Snapshot the memory after the program is loaded, so that later processes can skip loading.

        The snapshot is taken once `LOADS_BEFORE_SNAPSHOT` processes with the same name have loaded the
        program.
        """
        name = self.traceback_name(fiber)
        if self._loaded is not None and self._loaded.name == name:
            return
        loads = self._loads[name] = self._loads.get(name, 0) + 1
        if loads == LOADS_BEFORE_SNAPSHOT:
            self._loads.clear()
            # The image would refer to resources or threads that later processes lack.
            if fiber.handles.has_ever_held_a_resource or fiber.threads is not None:
                return
            image = self.engine.memories.copy_idle_memory(fiber).image()
            if image.size == self._image.size:  # a larger one might not fit later processes' limits
                self._loaded = _StartState(name, image, 1)
        elif len(self._loads) > MAX_LOAD_COUNTERS:
            self._loads.clear()

    def _begin_run(self, fiber: Guest, instance: int, error: int) -> int:
        fiber.keep.close()
        context, wasi = fiber.context, fiber.wasi
        fiber.keep = call = Call(
            [
                text(fiber.application, fiber, context),
                _arguments([] if wasi is None else wasi.arguments, fiber, context),
                _environment([] if wasi is None else wasi.environment, fiber, context),
                text(
                    _ERROR_HINT_AUDIENCE
                    if fiber.inputs.get(0) is not CLOSED_INPUT
                    else f"{_ERROR_HINT_AUDIENCE}, no input",
                    fiber,
                    context,
                ),
            ]
        )
        return call.begin(context, instance, _RUN_EXPORT, error)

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
        address = self._memory_of(fiber)
        if not address or ctypes.string_at(address, len(_NULL_PAGE)) == _NULL_PAGE:
            return None
        return Limit("memory", None, fiber.limits.memory, _NULL_POINTER_WRITE_MESSAGE)

    def _with_exception_type(self, fiber: Guest, reason: Trapped) -> Trapped:
        """Add the type of an uncaught C++ exception to the exit reason."""
        address = self._memory_of(fiber)
        name = self.runner.parts.landmarks.last_exception(address, self._image.size) if address else ""
        if not name:
            return reason
        return Trapped(reason.message.replace(UNCAUGHT_EXCEPTION, f"uncaught C++ exception {name}", 1))

    def outcome(self, fiber: Guest) -> ExitReason:
        code, starved = _read_exit_status(fiber) or (0, False)
        if starved:
            return Limit("memory", None, fiber.limits.memory, str(Exited(code)))
        return Exited(code)
