"""Python programs that can be run: their files, and the component that all Python programs run in.

Rules that hold here:

1. A process is an instance of the runner, with a call of `load`, which gets the program's files, and a call
   of `run`. Each process has its own interpreter, and no data of another process.
2. The files are encoded once, for all processes. A program that runs often skips `load`: the memory of its
   later processes begins as an earlier `load` has left it. That call has got no data of its process but the
   name. An image with imported modules has not even that (`preloading.py`).
3. The program's modules are compiled once, for all processes (`module_code.py`).
4. An interpreter that stays returns from `run`, and is called anew (`go-on`) for each request on its standard
   input. So between two requests its memory is all of its state.
5. The result of `run` is the exit code; the guest handles `SystemExit` and exceptions itself. An uncaught
   `MemoryError` is the limit on memory.
"""

from __future__ import annotations

import ctypes
import os
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.base.snippet_request import MAX_FILE_BYTES
from wetware.process.reasons import Exited, ExitReason, Limit
from wetware.wasm.component.program import Call, InstanceProgram
from wetware.wasm.component.values import decode, encoded_text, list_of, text, tuple_of
from wetware.wasm.image_memory import ESTIMATED_DIRTY_BYTES
from wetware.wasm.python.bundle import MAIN
from wetware.wasm.streams.inputs import CLOSED
from wetware.wasm.wasi2.file_nodes import DEVICES, OWN, Node, Space, folder_of, time_zones
from wetware.wasm.wasi2.file_tree import FileTree

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from wetware.wasm.caller import Caller, Guest
    from wetware.wasm.image_memory import MemoryImage
    from wetware.wasm.loading.bytecode import BytecodeCache
    from wetware.wasm.loading.cid import Cid
    from wetware.wasm.program import ModuleSource
    from wetware.wasm.python.module_code import ModuleCode
    from wetware.wasm.python.runner import Runner
    from wetware.wasm.streams.waker import Waker

__all__ = ["RUN_SNIPPETS", "PythonProgram"]

RUN_SNIPPETS: Final = b"from wetware.guest.snippets import main\nmain()\n"
"""The main module of programs that read Python source and run it."""

_READER: Final = os.environ.get("WW_HINTS_FOR", "python")
"""The reader for whom guests word hints on errors (`hints.address`); `ww` sets the variable for itself."""

MANY: Final = 3
"""The number of calls of `load` under one name after which later processes skip `load`."""
MANY_NAMES: Final = 100
"""The most names whose calls are counted; beyond, all counts begin anew."""

_IMPORTS: Final = b".imports"
_files = list_of(tuple_of(encoded_text, encoded_text))
_arguments = list_of(text)
_environment = list_of(tuple_of(text, text))
_LOAD: Final = [b"load"]
_RUN: Final = [b"run"]
_GO_ON: Final = [b"go-on"]


@dataclass(frozen=True, slots=True)
class _Start:
    """The start of a process: its name, the image of its memory, and the number of calls to skip."""

    name: str
    image: MemoryImage
    skips: int

    def close(self) -> None:
        """Do nothing: all processes share this object."""


def _reads_first(main: bytes) -> bool:
    declared, _, rest = main.rpartition(RUN_SNIPPETS)
    return (
        main.endswith(RUN_SNIPPETS)
        and not rest
        and all(line.startswith(b"#") for line in declared.splitlines() if line)
    )


def _result_of(fiber: Guest) -> tuple[int, bool] | None:
    """The exit code of a process, and whether it lacked memory; None where it rests."""
    result: tuple[int, bool] | None = decode(ctypes.addressof(fiber.keep.result), fiber, fiber.context)
    return result


class PythonProgram(InstanceProgram):
    """A program made of a bundle, ready to be run.

    Attributes:
        runner: the interpreter.
        encoded: the names and contents of the files, as the engine takes them.
        modules: the compiled code of the modules; None if the node keeps none.
    """

    explains = True  # `guest/runner/hints.py`
    serves = True
    given_arguments = True

    __slots__ = (
        *("_image", "_loaded", "_loads", "_own_files", "_preloaded", "_source", "_unnamed"),
        *("encoded", "modules", "reads_first", "runner"),
    )

    def __init__(
        self,
        bytecode: BytecodeCache,
        runner: Runner,
        cid: Cid,
        size: int,
        files: Mapping[str, bytes],
        module_code: Callable[[Mapping[str, bytes]], ModuleCode] | None = None,
    ) -> None:
        super().__init__(
            *(runner.linkage.engine, bytecode, cid, size, runner.parts.memories, runner.parts.tables),
            *(runner.linkage, runner.linker, runner.address),
            native=True,
        )
        self.gathers = True
        self.runner = runner  # keeps the linker and the component, which the runner deletes at its end
        self._image = runner.parts.image
        self._loaded: _Start | None = None
        self._preloaded: _Start | None = None
        self._loads: dict[str, int] = {}
        self._unnamed = str(cid)
        # bytes travel as text of one character each (`guest.wit`)
        encoded = {name: content.decode("latin-1").encode() for name, content in files.items()}
        self.encoded = [(name.encode(), content) for name, content in encoded.items()]
        self.modules = None if module_code is None else module_code(encoded)
        self._source: ModuleSource | None = self.modules
        self.reads_first = _reads_first(files.get(MAIN, b""))
        self._own_files: Node | None = None

    def share(self, other: PythonProgram) -> None:
        """Have the files of another program, and their compiled code."""
        self.encoded, self.modules, self._source = other.encoded, other.modules, other._source

    def module_code(self, asker: Waker, path: str) -> bytes | None:
        return b"" if self._source is None else self._source.take(asker, path)

    def take_module_code(self, source: ModuleSource) -> None:
        self._source = source

    def file_tree(self, caller: Caller) -> FileTree:
        """The program's own files, which cannot be changed, `/dev`, time zones, and `/tmp`.

        Files of snippets are sent back to the caller (`guest/snippets.py`), so snippets can write everywhere.
        Files of other programs would be lost with the process, so these can write to `/tmp` alone, whose name
        says as much.
        """
        if self._own_files is None:
            files = ((name.decode(), packed) for name, packed in self.encoded if name != _IMPORTS)
            self._own_files = folder_of(files)
        own, name = self._own_files, self.name_of(caller)
        sends_files = _reads_first(own.content[MAIN].unpacked())
        tree = FileTree(Space(MAX_FILE_BYTES) if sends_files else OWN, caller.take_memory)
        if len(own.content) > 1:
            tree.mount(name, own)
        elif not sends_files:
            tree.mount(name, own.content[MAIN])
        tree.mount("dev", DEVICES)
        tree.mount("usr/share/zoneinfo", time_zones())
        tree.mount("tmp", tree.new_folder(Space()))
        return tree

    def commitment(self, memory: int) -> tuple[int, int]:
        """The memory as for a component, but of the image only the part that a process changes."""
        own = super().commitment(memory)[1] - (self._image.size - ESTIMATED_DIRTY_BYTES)
        return own, own  # no program makes the interpreter's tables grow

    def name_of(self, fiber: Caller) -> str:
        """The program's name in tracebacks: argument 0, unless that is the program's CID."""
        arguments = fiber.wasi.arguments if fiber.wasi is not None else []
        return arguments[0] if arguments and arguments[0] != self._unnamed else MAIN

    def interrupt(self, fiber: Caller, signal: int) -> Callable[[], None] | None:
        address = self._memory_of(fiber)
        return partial(self.runner.parts.landmarks.raise_signal, address, signal) if address else None

    def begin_gathering(self, fiber: Guest, _instance: int, _scratch: int) -> int:
        address = self._memory_of(fiber)
        return address + self.runner.parts.landmarks.printed if address else 0

    def _memory_of(self, fiber: Caller) -> int:
        address: int = self.engine.memories.address_of(fiber)
        return address

    # --- a process: an instance; `load`, unless the image was taken after one; and `run` ---
    def begin_instance(self, fiber: Guest, instance: int, _trap: int, error: int) -> int:
        loaded, name = self._loaded, self.name_of(fiber)
        preloaded = self._preloaded
        if preloaded is not None and preloaded.name == name and self._fits(preloaded.image, fiber):
            fiber.keep = preloaded
        elif loaded is not None and loaded.name == name:
            fiber.keep = loaded
        else:
            fiber.keep = _Start(name, self._image, 0)
        return super().begin_instance(fiber, instance, _trap, error)

    def _fits(self, image: MemoryImage, fiber: Guest) -> bool:
        """Whether a process has room for an image."""
        return image.size <= self.budget(fiber.limits.memory).memory_bytes

    def begin_with(self, name: str, image: MemoryImage | None) -> None:
        """Have processes of this name begin with an image in which `load` was called; None ends that."""
        self._preloaded = None if image is None else _Start(name, image, 1)

    def image_of(self, fiber: Guest) -> MemoryImage:
        """The image that a process's memory begins with."""
        start: _Start = fiber.keep
        return start.image

    def begin_call(self, fiber: Guest, instance: int, error: int) -> int:
        context = fiber.context
        fiber.keep = call = Call(
            [
                _files(self.encoded, fiber, context),
                text(MAIN, fiber, context),
                text(self.name_of(fiber), fiber, context),
            ],
            returns=False,
        )
        return call.begin(context, instance, _LOAD, error)

    def following(self, fiber: Guest, phase: int, instance: int, _trap: int, error: int) -> int | None:
        if phase == 0 and not fiber.keep.skips:
            return self.begin_call(fiber, instance, error)
        if phase == 1 and isinstance(fiber.keep, Call) and not fiber.keep.returns:
            self._keep_loaded(fiber)
        elif phase:
            return self.rest(fiber, instance, error) if _result_of(fiber) is None else None
        return self._begin_run(fiber, instance, error)

    def rest(self, fiber: Guest, instance: int, error: int) -> int:
        """Have a process wait for its next request, with nothing on its stack."""
        fiber.keep.close()
        if fiber.on_rest is not None and fiber.on_rest.prepared:
            take, fiber.on_rest = fiber.on_rest, None
            take(fiber)
        fiber.results, fiber.arguments = 0, (instance, error)
        fiber.attempt = self._go_on
        return 0

    def _go_on(self, fiber: Guest, instance: int, error: int) -> int | None:
        """Call a process that rests, once there is something to read; None before."""
        if fiber.inputs[0].available(fiber) is None:
            return None
        fiber.keep = call = Call([])
        fiber.future = call.begin(fiber.context, instance, _GO_ON, error)
        return 0

    def _keep_loaded(self, fiber: Guest) -> None:
        """Keep the memory after `load` for later processes of this name, once `load` has run `MANY` times."""
        name = self.name_of(fiber)
        if self._loaded is not None and self._loaded.name == name:
            return
        loads = self._loads[name] = self._loads.get(name, 0) + 1
        if loads == MANY:
            self._loads.clear()
            if fiber.handles.given:  # the image would refer to resources that later processes lack
                return
            image = self.engine.memories.copy(fiber).image()
            if image.size == self._image.size:  # else it may not fit into later processes' memory
                self._loaded = _Start(name, image, 1)
        elif len(self._loads) > MANY_NAMES:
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
                    _READER if fiber.inputs.get(0) is not CLOSED else f"{_READER}, no input", fiber, context
                ),
            ]
        )
        return call.begin(context, instance, _RUN, error)

    def final(self, fiber: Guest, reason: ExitReason) -> ExitReason:
        """The exit reason; refused memory explains an abnormal end alone, as `outcome` judges the others."""
        fiber.refused_memory = fiber.refused_memory and not isinstance(reason, Exited)
        return super().final(fiber, reason)

    def outcome(self, fiber: Guest) -> ExitReason:
        code, starved = _result_of(fiber) or (0, False)
        if starved:
            return Limit("memory", None, fiber.limits.memory, str(Exited(code)))
        return Exited(code)
