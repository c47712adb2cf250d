"""`ww inspect`: show a program's type, imports and exports, and whether it can run here."""

from __future__ import annotations

import errno
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Literal

import click

from wetware.admin.command_error import CommandError
from wetware.base.units import format_size
from wetware.cli.app import json_option
from wetware.cli.exit_codes import ExitCode
from wetware.cli.options import PROGRAM_TYPE
from wetware.cli.results import Block, Fields, Table
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.wasm.binary.module import ModuleInfo
    from wetware.wasm.component.own_functions import OwnFunctions

__all__ = ["Inspection", "group_wasi_imports", "inspect", "inspect_bytes"]

MAX_FILE_BYTES = 1024 * 1024 * 1024
"""The maximum file size. No node accepts a larger program."""
_MAX_ROWS = 40  # per table; a Go program exports one name, but a C program may export thousands

# The purposes of WASI preview 1 functions. The longest prefix of a function's name decides.
_WASI_PURPOSES = {
    "args_": "arguments",
    "clock_": "clock",
    "environ_": "environment",
    "fd_": "files",
    "fd_close": "stdio",
    "fd_fdstat_": "stdio",
    "fd_read": "stdio",
    "fd_readdir": "files",
    "fd_renumber": "stdio",
    "fd_write": "stdio",
    "path_": "files",
    "poll_oneoff": "waiting",
    "proc_": "exit",
    "random_": "random",
    "sched_": "waiting",
    "sock_": "sockets",
}


@dataclass(frozen=True, slots=True)
class Inspection:
    """The properties of a program file that can be determined without running it.

    Attributes:
        name: the file name.
        cid: the program's CID; for WebAssembly text, the CID of the binary form.
        kind: "core module", "component", "WebAssembly text", "Python program" or "no WebAssembly".
        size: the file size in bytes.
        problems: the reasons why the program cannot run; empty if it can.
        memory: the total initial memory size in bytes; None if unknown.
        requests: the imported WASI functions, grouped by purpose.
        imports: the other imports, as (module, name, kind and type).
        exports: the exports, as (name, kind and type).
        files: the files of a Python program.
        packages: the name and version of each package in a Python program.
        capabilities: the capabilities that a component's imports call; it starts only if they are granted.
    """

    name: str
    cid: str
    kind: str
    size: int
    problems: Sequence[str]
    memory: int | None = None
    requests: dict[str, list[str]] = field(default_factory=dict)
    imports: Sequence[tuple[str, str, str]] = ()
    exports: Sequence[tuple[str, str]] = ()
    files: Sequence[str] = ()
    packages: Sequence[str] = ()
    capabilities: Sequence[str] = ()
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """0 if the program can run, else 126."""
        return ExitCode.NOT_RUNNABLE if self.problems else ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return the summary, then the imports and exports."""
        rows = [("name", self.name), ("kind", self.kind), ("size", format_size(self.size)), ("cid", self.cid)]
        if self.memory is not None:
            rows.append(("memory", f"{format_size(self.memory)} at the start"))
        if self.files:
            rows.append(("files", str(len(self.files))))
        if self.packages:
            rows.append(("packages", "\n".join(self.packages)))
        needed = ", ".join(self.capabilities)
        verdict = f"only if you grant these capabilities: {needed}" if needed else "yes"
        rows.append(("would run", "no: " + "\n".join(self.problems) if self.problems else verdict))
        blocks: list[Block] = [Fields(rows)]
        if self.requests:
            groups = [(group, " ".join(names)) for group, names in self.requests.items()]
            blocks.append(Table("WASI imports", ("what", "functions"), groups))
        if self.imports:
            blocks.append(_truncated_table("other imports", ("module", "name", "type"), self.imports))
        if self.exports:
            blocks.append(_truncated_table("exports", ("name", "type"), self.exports))
        return blocks

    def to_json(self) -> dict[str, object]:
        """Return the attributes, except `capabilities`, which follow from the imports."""
        return {
            "name": self.name,
            "cid": self.cid,
            "kind": self.kind,
            "size": self.size,
            "memory": self.memory,
            "would_run": not self.problems,
            "problems": list(self.problems),
            "wasi": self.requests,
            "imports": [
                {"module": module, "name": name, "type": what} for module, name, what in self.imports
            ],
            "exports": [{"name": name, "type": what} for name, what in self.exports],
            "files": list(self.files),
            "packages": list(self.packages),
        }


def _truncated_table(title: str, columns: Sequence[str], rows: Sequence[Sequence[str]]) -> Table:
    shown = list(rows[:_MAX_ROWS])
    if len(rows) > _MAX_ROWS:
        shown.append([f"… and {len(rows) - _MAX_ROWS} more (--json has all)", *[""] * (len(columns) - 1)])
    return Table(title, columns, shown)


@click.command(
    short_help="Show a program's type, imports and exports.", epilog="Example: ww inspect prog.wasm"
)
@click.argument("file", type=PROGRAM_TYPE)
@json_option
def inspect(*, file: str) -> Inspection:
    """Show FILE's type, imports and exports, and check whether it can run here, without running it.

    FILE may be anything that `ww run` accepts, including a folder with a Python program. A component is
    compiled, to check the types of its imports and to list the signatures of its own functions.

    The exit code is 0 if it can run, 126 if it cannot, and 127 if there is no such file.
    """
    path = Path(file)
    if path.is_dir() or path.suffix == ".py":
        return _inspect_source(path)
    try:
        with path.open("rb") as stream:
            content = stream.read(MAX_FILE_BYTES + 1)
    except OSError as problem:
        missing = problem.errno in {errno.ENOENT, errno.ENOTDIR}
        raise CommandError(
            f"{file}: {problem.strerror}",
            exit_code=ExitCode.NOT_FOUND if missing else ExitCode.NOT_RUNNABLE,
        ) from None
    if len(content) > MAX_FILE_BYTES:
        raise CommandError(f"{file} is too large to be a program", exit_code=ExitCode.NOT_RUNNABLE)
    return inspect_bytes(Path(file).name, content)


def _inspect_source(path: Path) -> Inspection:
    """Bundle Python sources as `ww run` would, and inspect the result."""
    from wetware.wasm.python.bundle import BundleError, bundle

    if not path.exists():
        raise CommandError(f"there is no file {path}", exit_code=ExitCode.NOT_FOUND)
    try:
        return inspect_bytes(path.name or path.absolute().name, bundle(str(path)))
    except BundleError as problem:
        raise CommandError(str(problem), exit_code=ExitCode.NOT_RUNNABLE) from None


def inspect_bytes(name: str, content: bytes) -> Inspection:
    """Inspect the content of a program file."""
    from wetware.base.text import to_utf8
    from wetware.wasm.binary.cid import Cid
    from wetware.wasm.binary.module import ModuleKind, kind_of, read_module
    from wetware.wasm.compiling.runnable import PROVIDED_IMPORTS, check_runnable, module_requirements
    from wetware.wasm.python.bundle import is_bundle

    if is_bundle(content):
        return _inspect_bundle(name, content)
    content = to_utf8(content)
    kind = kind_of(content)
    binary = content
    try:
        if kind is ModuleKind.TEXT:
            binary = _wat_to_wasm(content)
        if kind_of(binary) is ModuleKind.COMPONENT:
            return _inspect_component(name, content, binary, kind.value)
        info = read_module(binary)
    except WetwareError as problem:
        return Inspection(name, str(Cid.of(binary)), kind.value, len(content), [str(problem)])
    needs = module_requirements(info)
    return Inspection(
        name=name,
        cid=str(Cid.of(binary)),
        kind=kind.value,
        size=len(content),
        problems=[str(problem) for problem in check_runnable(info, PROVIDED_IMPORTS)],
        memory=needs.minimum_memory,
        requests=group_wasi_imports(needs.wasi),
        imports=_non_wasi_imports(info),
        exports=[(export.name, f"{export.kind} {export.type or ''}".rstrip()) for export in info.exports],
    )


def _inspect_component(name: str, content: bytes, binary: bytes, kind: str) -> Inspection:
    from wetware.wasm.binary.cid import Cid
    from wetware.wasm.binary.component import read_component
    from wetware.wasm.component.linkage import capability_name, check_component

    info = read_component(binary)
    problems, functions = [str(problem) for problem in check_component(info)], None
    if not problems:
        problems, functions = _load_component(binary)
    imports, exports = ([], {}) if functions is None else (functions.imports, functions.exports)
    return Inspection(
        name=name,
        cid=str(Cid.of(binary)),
        kind=kind,
        size=len(content),
        problems=problems,
        memory=sum(memory.minimum_bytes for memory in info.memories),
        imports=[
            *(("".join(each.path[:-1]), each.path[-1], each.in_full()) for each in imports),
            *(
                ("", wanted, what)
                for wanted, what in info.imports.items()
                if what != "function" or not imports
            ),
        ],
        exports=[
            *(
                (method, f"cannot be called: {each.problem}" if each.problem else each.in_full())
                for method, each in exports.items()
            ),
            *(each for each in info.exports.items() if each[1] != "function" or not exports),
        ],
        capabilities=sorted({capability_name(each.path[0]) for each in imports}),
    )


def _load_component(component: bytes) -> tuple[list[str], OwnFunctions | None]:
    """Compile a component as `ww run` would, because only the engine can resolve the types of its imports."""
    import asyncio

    from wetware import Node, NotRunnableError

    async def load() -> OwnFunctions | None:
        async with Node(features=False) as node:
            return (await node.load(component)).functions

    try:
        return [], asyncio.run(load())
    except NotRunnableError as problem:
        return [str(problem)], None


def _inspect_bundle(name: str, content: bytes) -> Inspection:
    from wetware.wasm.binary.cid import Cid
    from wetware.wasm.python.bundle import unbundle

    inspection = Inspection(name, str(Cid.of(content)), "Python program", len(content), [])
    try:
        files = unbundle(content)
    except WetwareError as problem:
        return replace(inspection, problems=[str(problem)])
    packages = sorted({path.partition("/")[0] for path in files if ".dist-info/" in path})
    return replace(
        inspection,
        files=sorted(files),
        packages=[folder.removesuffix(".dist-info").replace("-", " ") for folder in packages],
    )


def _wat_to_wasm(text: bytes) -> bytes:
    from wetware.wasm.runtime.engine import wat_to_wasm

    return wat_to_wasm(text)


def _non_wasi_imports(info: ModuleInfo) -> list[tuple[str, str, str]]:
    from wetware.wasm.common.abi import MODULE_NAME

    return [
        (wanted.module, wanted.name, f"{wanted.kind} {wanted.type}")
        for wanted in info.imports
        if wanted.module != MODULE_NAME or wanted.kind != "function"
    ]


def group_wasi_imports(functions: Sequence[str]) -> dict[str, list[str]]:
    """Group the names of WASI functions by purpose; unknown names are under "unknown"."""
    groups: dict[str, list[str]] = {}
    for function in sorted(functions):
        prefix = max((p for p in _WASI_PURPOSES if function.startswith(p)), key=len, default="")
        groups.setdefault(_WASI_PURPOSES.get(prefix, "unknown"), []).append(function)
    return dict(sorted(groups.items()))
