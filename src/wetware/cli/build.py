"""`ww build`: compile or bundle a guest's sources into one file for `ww run`."""

from __future__ import annotations

import shlex
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Literal

import click

from wetware.admin.command_error import CommandError
from wetware.base.system.atomic_files import write_atomically
from wetware.base.system.private_paths import scratch_folder
from wetware.base.units import format_size
from wetware.cli.app import json_option
from wetware.cli.exit_codes import ExitCode
from wetware.cli.results import Block, Fields, Table
from wetware.cli.waiting import WaitIndicator
from wetware.toolchains.compilers import C_SUFFIXES, compile_c, compile_go, compile_zig

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.wasm.python.wheels import Wheel

__all__ = ["BuildResult", "Source", "build", "find_source"]

_MAIN_PY = "__main__.py"
_HINTS_BY_FILE = {
    "package.json": "for JavaScript, npx jco componentize builds a component that ww run accepts",
    "main.py": "rename main.py to __main__.py, or build that file: ww build main.py",
    "app.py": "rename app.py to __main__.py, or build that file: ww build app.py",
}


@dataclass(frozen=True, slots=True)
class Source:
    """The sources of a program.

    Attributes:
        language: the source language.
        folder: the compiler's working directory.
        files: the source files that are passed to the compiler.
        name: the program's name.
    """

    language: Literal["python", "go", "c", "zig", "rust"]
    folder: Path
    files: tuple[Path, ...]
    name: str


@dataclass(frozen=True, slots=True)
class BuildResult:
    """The result of a successful build.

    Attributes:
        path: the path of the program.
        cid: the CID of the program.
        size: the size of the program in bytes.
        language: the language of the sources.
        seconds: the duration of the build.
        wheels: the packages in a Python program.
    """

    path: Path
    cid: str
    size: int
    language: str
    seconds: float
    wheels: Sequence[Wheel] = field(default=())
    exit_code: int = 0
    output_stream: Literal["stdout", "stderr"] = "stdout"

    def output_blocks(self) -> Sequence[Block]:
        """Return the path and the CID, then the packages in the program."""
        rows = [("path", str(self.path)), ("cid", self.cid), ("size", format_size(self.size))]
        blocks: list[Block] = [Fields([*rows, ("run", f"ww run {shlex.quote(str(self.path))}")])]
        if self.wheels:
            packages = [(wheel.name, wheel.version, wheel.sha256) for wheel in self.wheels]
            blocks.append(Table("included packages", ("package", "version", "sha256"), packages))
        return blocks

    def to_json(self) -> dict[str, object]:
        """Return all attributes."""
        return {
            "path": str(self.path),
            "cid": self.cid,
            "size": self.size,
            "language": self.language,
            "seconds": self.seconds,
            "packages": [
                {"name": wheel.name, "version": wheel.version, "sha256": wheel.sha256}
                for wheel in self.wheels
            ],
        }


@click.command(
    short_help="Build a program for ww run from its sources.",
    epilog="Example: ww build greeter -o greeter.pyz",
)
@click.argument("source", default=".", type=click.Path())
@click.option("-o", "--output", type=click.Path(), help="The output file; by default NAME.pyz or NAME.wasm.")
@click.option(
    "--find-links",
    type=click.Path(exists=True),
    multiple=True,
    help="Use the Python wheels in this folder instead of downloading packages. Repeatable.",
)
@click.option(
    "--schema",
    "schemas",
    type=click.Path(exists=True),
    multiple=True,
    help="Also generate bindings for this .capnp file, or for those in this folder. Repeatable.",
)
@json_option
def build(
    *, source: str, output: str | None, find_links: tuple[str, ...], schemas: tuple[str, ...] = ()
) -> BuildResult:
    """Build the program in SOURCE, a file or a folder (by default the current one), and print its CID.

    \b
    Python  a folder with a __main__.py, or a .py file, plus the pure-Python or WASI packages
            listed in requirements.txt or pyproject.toml, or found in wheels/
    Go      a folder with a go.mod, or a .go file
    C, C++  a folder with .c or .cpp files, or one of them
    Zig     a folder with a main.zig, or a .zig file
    Rust    a folder with a Cargo.toml, or a .rs file

    In a Python, Go or Rust folder, each NAME.capnp (at the top or in schema/) becomes the module NAME_capnp.

    Builds are reproducible: the same sources and packages give the same CID. The exit code is 0 on success,
    126 if SOURCE contains no program, 127 if it does not exist, and 1 if the build fails.
    """  # noqa: D301  # \b stops click from rewrapping lines
    from wetware.cli.render import note

    started = time.perf_counter()
    found = find_source(Path(source))
    path = Path(output) if output is not None else Path(f"{found.name}.{_output_suffix(found)}")
    _check_output_path(path, found)
    _generate_bindings(found, [Path(each) for each in schemas], note)
    wheels: Sequence[Wheel] = ()
    if found.language == "python":
        content, wheels = _build_python(Path(source), [Path(each) for each in find_links], note)
    elif find_links:
        raise click.UsageError(
            f"--find-links applies only to Python programs, but the language of {source} is {found.language}"
        )
    else:
        with WaitIndicator() as waiting:
            message = f"compiling {found.name} ({found.language}); the first build is the slowest"
            waiting.begin(message, after=1.0)
            content = _compile_to_wasm(found)
    _write(path, content)
    from wetware.wasm.binary.cid import Cid

    return BuildResult(
        path, str(Cid.of(content)), len(content), found.language, time.perf_counter() - started, wheels
    )


def _output_suffix(source: Source) -> str:
    return "pyz" if source.language == "python" else "wasm"


# --- finding the sources ---
def find_source(path: Path) -> Source:
    """Determine what to build, using the extension if `path` is a file, or the contents if it is a folder.

    Raises:
        CommandError: the path does not exist (127), or has no sources in a known language (126).
        click.UsageError: the folder contains programs in several languages.
    """
    if not path.exists():
        raise CommandError(f"there is no file {path}", exit_code=ExitCode.NOT_FOUND)
    if path.is_dir():
        return _find_source_in_folder(path)
    folder, file = path.resolve().parent, path.resolve()
    if path.suffix == ".py":
        return Source("python", folder, (file,), path.stem if path.name != _MAIN_PY else folder.name)
    if path.suffix == ".go":
        return Source("go", folder, (file,), path.stem)
    if path.suffix in C_SUFFIXES:
        return Source("c", folder, (file,), path.stem)
    if path.suffix == ".zig":
        return Source("zig", folder, (file,), path.stem)
    if path.suffix == ".rs":
        return Source("rust", folder, (file,), path.stem)
    hint = "ww build accepts .py, .go, .c, .cpp, .zig and .rs files, and folders"
    if path.suffix in {".wasm", ".wat", ".pyz"}:
        hint = f"it is already built: ww run {path}"
    raise CommandError(
        f"cannot build {path}: unsupported file type", exit_code=ExitCode.NOT_RUNNABLE, hint=hint
    )


def _find_source_in_folder(path: Path) -> Source:
    folder = path.resolve()
    name = folder.name or "program"
    candidates: list[tuple[Source, str]] = []
    if (folder / _MAIN_PY).is_file():
        candidates.append((Source("python", folder, (), name), _MAIN_PY))
    if (folder / "go.mod").is_file():
        candidates.append((Source("go", folder, (), name), "go.mod"))
    zig = next((file for file in (folder / "main.zig", folder / "src" / "main.zig") if file.is_file()), None)
    if zig is not None:
        candidates.append((Source("zig", folder, (zig,), name), zig.name))
    c = tuple(
        sorted(
            file
            for place in (folder, folder / "src")
            if place.is_dir()
            for file in place.iterdir()
            if file.suffix in C_SUFFIXES
        )
    )
    if (folder / "Cargo.toml").is_file() and not candidates:
        candidates.append((Source("rust", folder, (), name), "Cargo.toml"))
    if c and not candidates:
        candidates.append((Source("c", folder, c, name), c[0].name))
    if len(candidates) > 1:
        names = " and ".join(why for _, why in candidates)
        raise click.UsageError(f"{path} contains {names}: specify which file or folder to build")
    if not candidates:
        hint = next((said for file, said in _HINTS_BY_FILE.items() if (folder / file).is_file()), "")
        raise CommandError(
            f"there is no program in {path}: no {_MAIN_PY}, go.mod, main.zig, Cargo.toml or C file",
            exit_code=ExitCode.NOT_RUNNABLE,
            hint=hint or "create one with ww new",
        )
    return candidates[0][0]


def _check_output_path(path: Path, source: Source) -> None:
    if path.is_dir():
        raise click.UsageError(f"{path} is a folder, but -o expects a file")
    if not path.absolute().parent.is_dir():
        raise click.UsageError(f"there is no folder {path.absolute().parent}")
    inside = path.resolve()
    if inside in source.files or (inside.exists() and inside.suffix not in {"", ".wasm", ".pyz"}):
        raise click.UsageError(
            f"{path} already exists and is not a build output: choose another file with -o"
        )


# --- building ---
def _generate_bindings(source: Source, further: Sequence[Path], note: Callable[[str], object]) -> None:
    if source.files:
        if further:
            raise click.UsageError("--schema applies only to the folder of a Python, Go or Rust project")
        return
    from wetware.capnp.errors import CompilerError
    from wetware.toolchains.go_bindings import generate_go
    from wetware.toolchains.schemas import find_schemas, generate_python, generate_rust, is_any_used

    generate = {"python": generate_python, "go": generate_go, "rust": generate_rust}[source.language]
    try:
        with WaitIndicator() as waiting:
            if schemas := find_schemas(source.folder, further):
                waiting.begin(f"compiling the schemas of {source.name}", after=1.0)
            generate(source.folder, schemas, note)
    except CompilerError as problem:
        if further or is_any_used(source.folder, schemas):
            raise
        note(f"generating no bindings, which the program does not import anyway: {problem}")
    except OSError as problem:
        raise CommandError(f"cannot generate the bindings: {problem.filename}: {problem.strerror}") from None


def _build_python(
    path: Path, links: list[Path], note: Callable[[str], object]
) -> tuple[bytes, Sequence[Wheel]]:
    from wetware.packages.build import build as build_python
    from wetware.wasm.python.bundle import unbundle

    built = build_python(path, links=links, say=lambda line: note(line[:1].lower() + line[1:]))
    unbundle(built.content)  # checks that the archive is a program that nodes accept
    return built.content, built.wheels


def _compile_to_wasm(source: Source) -> bytes:
    from wetware.wasm.binary.module import read_module
    from wetware.wasm.compiling.runnable import PROVIDED_IMPORTS, check_runnable
    from wetware.wasm.loading.loader import NotRunnableError

    with scratch_folder() as scratch:
        output = Path(scratch, "program.wasm")
        if source.language == "go":
            compile_go(str(source.files[0]) if source.files else ".", source.folder, output)
        elif source.language == "rust":
            from wetware.toolchains.rust import compile_rust

            compile_rust(source.files[0] if source.files else None, source.folder, output)
        elif source.language == "zig":
            compile_zig(source.files[0], source.folder, output)
        else:
            compile_c(source.files, source.folder, output)
        try:
            content = output.read_bytes()
        except OSError:
            content = b""
    if source.language == "go" and not content.startswith(b"\0asm"):
        raise CommandError(
            "this Go package is not a program", hint="it must be package main and have a main function"
        )
    problems = check_runnable(read_module(content), PROVIDED_IMPORTS)
    if problems:
        raise CommandError(
            f"the built program cannot be run: {NotRunnableError(list(problems))}",
            exit_code=ExitCode.NOT_RUNNABLE,
        )
    return content


def _write(path: Path, content: bytes) -> None:
    """Write the program atomically, so that a failure cannot damage an existing program."""
    try:
        write_atomically(path, content, mode=0o644)
    except OSError as problem:
        raise CommandError(f"cannot write {path}: {problem.strerror}") from None
