"""Checks whether a program can run here, using only its declarations.

The result lists every problem, each as an error of its own type, so that the author can fix them all at once.
An empty list guarantees that linking finds every import and `_start`, but says nothing about the run itself.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from wetware.base.records import record
from wetware.errors import LocalError
from wetware.wasm.binary.module import FuncType, Import, MemoryType, ModuleInfo, ModuleKind
from wetware.wasm.common.abi import MODULE_NAME as PREVIEW1
from wetware.wasm.common.abi import SIGNATURES

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

__all__ = [
    "PROVIDED_IMPORTS",
    "SPIN_ADVICE",
    "ImportTypeError",
    "MissingMemoryError",
    "MissingStartError",
    "NotACommandError",
    "ProgramRequirements",
    "SharedMemoryError",
    "UnknownImportError",
    "check_memories",
    "check_runnable",
    "module_requirements",
]


_TYPE_BY_LETTER = {"i": "i32", "l": "i64"}
PROVIDED_IMPORTS: dict[tuple[str, str], FuncType] = {
    (PREVIEW1, name): FuncType(
        tuple(_TYPE_BY_LETTER[letter] for letter in letters), () if name == "proc_exit" else ("i32",)
    )
    for name, letters in SIGNATURES.items()
}
"""The functions that this host provides: those of WASI preview 1, with their types."""


class MissingStartError(LocalError):
    """The program does not export a `_start` function without parameters and results."""


class UnknownImportError(LocalError):
    """The program has an import that this host does not provide."""


class ImportTypeError(LocalError):
    """The program imports a function with a different type than this host provides."""


class MissingMemoryError(LocalError):
    """The program calls WASI, but does not export the `memory` that WASI needs."""


class SharedMemoryError(LocalError):
    """The program defines a memory for several threads."""


class NotACommandError(LocalError):
    """The program is a component, which is run differently from a core module."""


@record(frozen=True, slots=True)
class ProgramRequirements:
    """What a program needs from its host, according to its imports and exports.

    Attributes:
        wasi: The names of the WASI preview 1 functions that the program imports, sorted.
        others: All other imports, as "module.name", sorted.
        has_start: Whether the program exports a `_start` that can be run.
        exports_memory: Whether the program exports its memory as `memory`.
        minimum_memory: The total initial size of all memories, in bytes.
    """

    wasi: tuple[str, ...]
    others: tuple[str, ...]
    has_start: bool
    exports_memory: bool
    minimum_memory: int


def module_requirements(info: ModuleInfo) -> ProgramRequirements:
    """Return the requirements of a core module."""
    wasi = {i.name for i in info.imports if i.module == PREVIEW1 and i.kind == "function"}
    others = {str(i) for i in info.imports if i.module != PREVIEW1 or i.kind != "function"}
    return ProgramRequirements(
        wasi=tuple(sorted(wasi)),
        others=tuple(sorted(others)),
        has_start=_start_export_problem(info) is None,
        exports_memory=info.export("memory", "memory") is not None,
        minimum_memory=sum(memory.minimum_bytes for memory in info.memories),
    )


def check_runnable(info: ModuleInfo, provided: Mapping[tuple[str, str], FuncType]) -> list[LocalError]:
    """Return every reason why a program cannot run as a command with the `provided` functions.

    Returns:
        Errors of the types in this file, the most useful first; empty if it can run.
    """
    if info.kind is ModuleKind.COMPONENT:
        return [
            NotACommandError("this is a component, not a core module; build it for wasm32-wasip1 instead")
        ]
    problems: list[LocalError] = []
    for wanted in info.imports:
        problem = _import_problem(wanted, provided)
        if problem is not None:
            problems.append(problem)
    start = _start_export_problem(info)
    if start is not None:
        problems.append(start)
    imported = sum(each.kind == "memory" for each in info.imports)
    problems += check_memories(info.memories[imported:])
    asks_through_memory = any(i.module == PREVIEW1 and i.name != "proc_exit" for i in info.imports)
    if asks_through_memory and info.export("memory", "memory") is None:
        problems.append(
            MissingMemoryError("the program calls WASI but exports no memory named 'memory'; export it")
        )
    return problems


def check_memories(memories: Iterable[MemoryType]) -> list[LocalError]:
    """Return the reason why a program cannot have the memories that it defines, if there is one."""
    if any(memory.shared for memory in memories):
        return [SharedMemoryError(f"the program has a shared memory; {_THREADS_ADVICE}")]
    return []


def _import_problem(wanted: Import, provided: Mapping[tuple[str, str], FuncType]) -> LocalError | None:
    given = provided.get((wanted.module, wanted.name))
    if wanted.kind != "function" or given is None:
        thing = "" if wanted.kind == "function" else f"the {wanted.kind} "
        return UnknownImportError(
            f"the program imports {thing}{wanted}, which this host does not provide; "
            f"{_missing_import_advice(wanted)}"
        )
    if given != wanted.type:
        return ImportTypeError(
            f"the program imports {wanted} as {wanted.type}, but its type is {given}; "
            "build it with a current WASI SDK"
        )
    return None


def _missing_import_advice(wanted: Import) -> str:
    if isinstance(wanted.type, MemoryType):
        if wanted.type.shared:
            return _THREADS_ADVICE
        return "build it with a memory of its own (without --import-memory)"
    match wanted.module:
        case "wasi_snapshot_preview1":
            return "build it as a WASI preview 1 command that does not use this call"
        case "wasi_unstable":
            return "it was built for WASI preview 0: build it with a current WASI SDK"
        case "wasi":
            return "it was built for WASI threads: build it for wasm32-wasip1 without threads"
        case "gojs" | "go":
            return "it was built for a browser: build it with GOOS=wasip1 GOARCH=wasm, as `ww build` does"
        case "wbg" | "__wbindgen_placeholder__" | "__wbindgen_externref_xform__":
            return _WASM_BINDGEN_ADVICE
        case module if module.startswith("./") and module.endswith(".js"):
            return _WASM_BINDGEN_ADVICE
        case "env" if _EMSCRIPTEN_IMPORT_PATTERN.match(wanted.name):
            return (
                "it was built by Emscripten for a browser: build it for wasm32-wasip1, as `ww build` does, "
                "or with -sSTANDALONE_WASM"
            )
        case "env" if wanted.name in {"abort", "seed", "trace"}:
            return "AssemblyScript builds for WASI with @assemblyscript/wasi-shim"
        case "env":
            return "link the library that defines it, or build for wasm32-wasip1 instead of a browser"
        case module if ":" in module:  # an interface, as Spin's SDK imports them under wasm32-wasip1
            return "make it a component: build it for wasm32-wasip2, or use `wasm-tools component new`"
        case _:
            return "build it without this import, or as a component to call the host (docs/guides/plugins.md)"


SPIN_ADVICE = "see docs/guides/web-components.md#bring-a-spin-application"
_EXPORTS_ADVICE = "; to call its exports instead, build a component (docs/guides/plugins.md)"
_THREADS_ADVICE = "it was built with threads, but a guest has only one: build it without -pthread"
_WASM_BINDGEN_ADVICE = "it was built for a browser: build it for wasm32-wasip1 without wasm-bindgen"
_EMSCRIPTEN_IMPORT_PATTERN = re.compile(
    r"_*emscripten|invoke_|__syscall_|__cxa_|__assert_fail|_abort_js|setTempRet0|_mmap_js|_munmap_js"
)


def _start_export_problem(info: ModuleInfo) -> MissingStartError | None:
    export = info.export("_start")
    if export is None:
        if info.export("_initialize"):
            return MissingStartError(
                "missing export: _start; this is a library (it exports _initialize): build it as a command, "
                "with a main function and without -mexec-model=reactor or -buildmode=c-shared"
                + _EXPORTS_ADVICE
            )
        return MissingStartError(
            "missing export: _start; build the program as a command, with a main function" + _EXPORTS_ADVICE
        )
    if export.kind != "function":
        return MissingStartError(f"missing export: _start is a {export.kind}, not the main function")
    if export.type != FuncType():
        return MissingStartError(
            f"missing export: _start is a function {export.type}; it must have no parameters and no results"
        )
    return None
