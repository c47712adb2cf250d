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
@json_option
def new(*, language: Literal["python", "go", "c", "rust"], directory: str) -> NewProject:
    """Create a project in LANGUAGE (python, go, c or rust) in DIRECTORY, which must be new or empty.

    The project prints a greeting, uses its granted session (except in Rust), and has a test. Nothing is
    downloaded, and existing files are never overwritten.
    """
    folder = Path(directory)
    name = project_name(folder)
    files = project_files(language, name, folder.resolve().name)
    _write(folder, files)
    built = shlex.quote(folder.resolve().name)  # as `ww build` names it
    steps = [] if directory == "." else [(f"cd {shlex.quote(directory)}", "go there")]
    warning = ""
    if language == "python":
        steps += [
            ("ww run . Ada", "runs it"),
            ("ww run --grant executor . Ada", "lets it run processes"),
            ("ww build", f"bundles it with its packages as {built}.pyz"),
            ("python -m unittest discover tests", "tests it"),
        ]
    else:
        steps += [("ww build", f"compiles it to {built}.wasm"), (f"ww run {built}.wasm Ada", "runs it")]
        if language != "rust":
            granted = f"ww run --grant executor {built}.wasm Ada"
            steps.append((granted, "lets it use the executor of its session"))
        steps.append((_TEST_COMMANDS[language], "tests it"))
    if language == "go" and find_go() is None:
        warning = f"no Go compiler was found: {go_install_hint()}"
    if language == "rust":
        from wetware.toolchains.rust import find_rust, rust_install_hint

        if find_rust() is None:
            warning = f"no Rust compiler with a WASI target was found: {rust_install_hint()}"
    return NewProject(folder, language, sorted(files), steps, warning)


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
        .replace(b"@CRATE@", (f"program-{name}" if name[0].isdigit() else name).encode())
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
    package = Path(wetware.__file__).parent
    for place in (package / "sdk" / "go", package.parent.parent / "sdk" / "go"):
        if (place / "go.mod").is_file():
            return place
    raise CommandError("the Go module of wetware's SDK is missing", hint="reinstall wetware")


def _go_mod(name: str, sdk: str) -> str:
    """Return the go.mod for a project that contains a copy of the SDK, with the SDK's requirements."""
    version = re.search(r"^go .*$", sdk, re.MULTILINE)
    requires = re.findall(r"^(?:require )?\s*(\S+ v\S+(?: // indirect)?)$", sdk, re.MULTILINE)
    lines = "".join(f"\t{each}\n" for each in ["ww v0.0.0", *requires])
    go = version[0] if version else "go 1.21"
    return f"module {name}\n\n{go}\n\nrequire (\n{lines})\n\nreplace ww => ./ww\n"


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
