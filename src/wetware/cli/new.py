"""`ww new`: create a small guest project that is ready to build and run."""

from __future__ import annotations

import re
import shlex
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Final, Literal

import click

import wetware
from wetware.admin.command_error import CommandError
from wetware.cli.app import json_option
from wetware.cli.results import Block, Table, Text
from wetware.toolchains.compilers import find_go, go_install_hint

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = ["NewProject", "go_sdk_directory", "new", "project_files"]

_TEMPLATES: Final = Path(__file__).parent / "templates"
_TEMPLATE_SUFFIX: Final = ".txt"  # keeps tools from treating the templates as wetware's sources
_MAX_NAME_LENGTH: Final = 100
_TEST_COMMANDS: Final = {"go": "go test .", "c": "python -m unittest", "rust": "cargo test"}


@dataclass(frozen=True, slots=True)
class NewProject:
    """A newly created project.

    Attributes:
        path: the project's folder.
        language: the source language.
        files: the project's files, relative to the folder.
        steps: (command, purpose) for each suggested next step.
        warning: a message about missing tools; empty if none is missing.
    """

    path: Path
    language: str
    files: Sequence[str]
    steps: Sequence[tuple[str, str]]
    warning: str = ""
    exit_code: int = 0
    output_stream: Literal["stdout", "stderr"] = "stdout"

    def output_blocks(self) -> Sequence[Block]:
        """Return the path and the next steps."""
        blocks: list[Block] = [Text(f"created a {self.language} project in {self.path}")]
        if self.warning:
            blocks.append(Text(self.warning))
        return [*blocks, Table("next steps", ("command", "what it does"), self.steps)]

    def to_json(self) -> dict[str, object]:
        """Return all attributes."""
        return {
            "path": str(self.path),
            "language": self.language,
            "files": list(self.files),
            "steps": [command for command, _ in self.steps],
            "warning": self.warning,
        }


@click.command(
    short_help="Create a small project that is ready to build and run.",
    epilog="Example: ww new python greeter",
)
@click.argument("language", type=click.Choice(["python", "go", "c", "rust"]))
@click.argument("directory", type=click.Path(file_okay=False))
@click.option(
    "--sdk/--no-sdk",
    default=None,
    help="Rust only: whether to include the SDK. By default it is included, unless Rust is too old for it "
    "or the schema compiler is missing.",
)
@json_option
def new(
    *, language: Literal["python", "go", "c", "rust"], directory: str, sdk: bool | None = None
) -> NewProject:
    """Create a project in LANGUAGE (python, go, c or rust) in DIRECTORY, which must be new or empty.

    The project prints a greeting, uses its granted session, and has a test. Nothing is
    downloaded, and existing files are never overwritten.
    """
    folder = Path(directory)
    name = project_name(folder)
    warning = ""
    if language == "rust":
        sdk, warning = _check_rust(sdk=sdk)
    elif sdk is not None:
        raise click.UsageError(f"--sdk and --no-sdk apply only to Rust, but the language is {language}")
    files = project_files(language, name, folder.resolve().name)
    if sdk:
        files |= project_files("rust-sdk", name, folder.resolve().name) | _rust_sdk_files()
    _write(folder, files)
    built = shlex.quote(folder.resolve().name)  # as `ww build` names it
    steps = [] if directory == "." else [(f"cd {shlex.quote(directory)}", "go there")]
    if language == "python":
        steps += [
            ("ww run . Ada", "runs it"),
            ("ww run --grant executor . Ada", "lets it run processes"),
            ("ww build", f"bundles it with its packages as {built}.pyz"),
            ("python -m unittest discover tests", "tests it"),
        ]
    else:
        steps += [("ww build", f"compiles it to {built}.wasm"), (f"ww run {built}.wasm Ada", "runs it")]
        if language != "rust" or sdk:
            granted = f"ww run --grant executor {built}.wasm Ada"
            steps.append((granted, "lets it use the executor of its session"))
        steps.append((_TEST_COMMANDS[language], "tests it"))
    if language == "go" and find_go() is None:
        warning = f"no Go compiler was found: {go_install_hint()}"
    return NewProject(folder, language, sorted(files), steps, warning)


def _check_rust(*, sdk: bool | None) -> tuple[bool, str]:
    """Return whether to include the SDK, and a warning about missing tools."""
    from wetware.toolchains.rust import find_rust, rust_install_hint, sdk_problem

    rust = find_rust()
    warnings = [] if rust else [f"no Rust compiler with a WASI target was found: {rust_install_hint()}"]
    problem = "" if sdk is False else sdk_problem(rust, Path())
    if problem:
        warnings.append(problem if sdk else f"the project has no SDK, and so no capabilities: {problem}")
    return not problem if sdk is None else sdk, "\n".join(warnings)


def _rust_sdk_files() -> dict[str, bytes]:
    """Return a copy of the SDK's crate, with the schemas from which it generates its bindings."""
    patterns = {
        _sdk_directory("rust", "Cargo.toml"): ("*.toml", "*.md", "*.rs", "src/*.rs"),
        Path(wetware.__file__).parent: ("schema/*.capnp", "capnp/standard/include/capnp/*.capnp"),
    }
    return {
        f"ww/{path.relative_to(root).as_posix()}": path.read_bytes()
        for root, own in patterns.items()
        for pattern in own
        for path in root.glob(pattern)
    }


def project_name(folder: Path) -> str:
    """Derive a project name from a folder.

    Raises:
        click.UsageError: the folder's name has no usable characters, or is too long.
    """
    name = re.sub(r"[^A-Za-z0-9_-]+", "-", folder.absolute().resolve().name).strip("-_")
    if not name or len(name) > _MAX_NAME_LENGTH:
        raise click.UsageError(f"cannot derive a project name from {folder}: use letters and digits")
    return name


def project_files(language: str, name: str, built: str = "") -> dict[str, bytes]:
    """Return the files of a new project, by relative path.

    Args:
        language: the source language.
        name: the project's name.
        built: the file name that `ww build` gives the program. If it is not safe to put in source code,
            `name` is used instead.
    """
    file = built if re.fullmatch(r"[\w.-]+", built) else name
    root = _TEMPLATES / language
    files = {
        path.relative_to(root).as_posix().removesuffix(_TEMPLATE_SUFFIX): path.read_bytes()
        .replace(b"@NAME@", name.encode())
        .replace(b"@CRATE@", (f"program-{name}" if name[0].isdigit() or name == "ww" else name).encode())
        .replace(b"@FILE@", file.encode())
        for path in sorted(root.rglob(f"*{_TEMPLATE_SUFFIX}"))
    }
    if language == "go":
        sdk = go_sdk_directory()
        for path in sorted(sdk.rglob("*")):
            if path.suffix in {".go", ".md"} or path.name in {"go.mod", "go.sum"}:
                files[f"ww/{path.relative_to(sdk).as_posix()}"] = path.read_bytes()
        files["go.mod"] = _go_mod(name, files["ww/go.mod"].decode()).encode()
        files["go.sum"] = files["ww/go.sum"]
    return files


def go_sdk_directory() -> Path:
    """Return the folder of the SDK's Go module, in the installed package or in the repository.

    Raises:
        CommandError: the folder is missing.
    """
    return _sdk_directory("go", "go.mod")


def _sdk_directory(language: str, manifest: str) -> Path:
    package = Path(wetware.__file__).parent
    for place in (package / "sdk" / language, package.parent.parent / "sdk" / language):
        if (place / manifest).is_file():
            return place
    raise CommandError(f"wetware's {language.title()} SDK is missing", hint="reinstall wetware")


def _go_mod(name: str, sdk: str) -> str:
    """Return the go.mod for a project that contains a copy of the SDK, with the SDK's requirements."""
    requires = re.findall(r"^(?:require )?\s*(\S+ v\S+(?: // indirect)?)$", sdk, re.MULTILINE)
    lines = "".join(f"\t{each}\n" for each in ["ww v0.0.0", *requires])
    return f"module {name}\n\ngo 1.27\n\nrequire (\n{lines})\n\nreplace ww => ./ww\n"


def _write(folder: Path, files: dict[str, bytes]) -> None:
    if folder.exists() and any(folder.iterdir()):
        raise CommandError(
            f"{folder} is not empty; existing files are never overwritten",
            hint="choose a new or empty folder",
        )
    for name, content in files.items():
        path = folder / name
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            with path.open("xb") as file:
                file.write(content)
        except OSError as problem:
            raise CommandError(
                f"cannot write {path}: {problem.strerror}",
                hint=f"some files may already have been written to {folder}: remove them before you try "
                "again",
            ) from None
