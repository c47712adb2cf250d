"""Finds everything that a build needs but cannot install itself, before the first recipe starts.

`python -m builder.prerequisites GROUP` needs only the standard library, so it can run before the setup.
"""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from builder.recipe import RUST_TARGET, read_recipes, with_dependencies
from builder.system import BuildError, exit_on_failure
from builder.workspace import Workspace, find_python, python_advice

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from builder.recipe import Recipe

RUST_VERSION = "1.93"
"""Earlier versions unwind with Emscripten's JavaScript."""


def check_prerequisites(recipes: Sequence[Recipe], workspace: Workspace) -> None:
    """Check that this machine can build the recipes.

    Raises:
        BuildError: Something is missing. The message lists all of it, and the commands that provide it.
    """
    compiled = [recipe for recipe in recipes if recipe.kind != "wheel"]
    problems: list[str] = []
    packages: list[str] = []
    commands: list[str] = []

    for program in sorted({program for recipe in compiled for program in _programs_of(recipe)}):
        if shutil.which(program) is None:
            users = _names(recipe for recipe in compiled if program in _programs_of(recipe))
            problems.append(f"the program {program}, for {users}")
            packages.append(program)

    # Every compiled recipe uses the default tools environment, whose version is "".
    for version in sorted({version for recipe in compiled for version in ("", recipe.python)}):
        if (workspace.tools(version) / "pip").exists():
            continue
        python = find_python(version)
        if python is None:
            users = _names(recipe for recipe in compiled if recipe.python == version)
            problems.append(
                f"Python {version} (as python{version} on PATH, or in WW_BUILD_PYTHON), for {users}"
            )
            commands.append(python_advice(version))
        elif subprocess.run([python, "-c", "import ensurepip"], capture_output=True, check=False).returncode:
            problems.append(f"the module ensurepip of {python}, for the build tools")
            packages.append(f"python{version or 3}-venv")

    if (users := _names(each for each in compiled if each.kind == "rust")) and not _has_rust():
        problems.append(f"Rust {RUST_VERSION} or newer with the target {RUST_TARGET}, for {users}")
        commands.append(
            f"rustup toolchain install {RUST_VERSION} --target {RUST_TARGET} && "
            f"export RUSTUP_TOOLCHAIN={RUST_VERSION}"
        )

    if packages:
        commands.insert(0, f"sudo apt install {' '.join(packages)}  # on Debian and Ubuntu")
    if problems:
        lines = ["the build needs:", *(f"  - {problem}" for problem in problems)]
        lines += ["run these commands, and then start the build again:", *(f"  {each}" for each in commands)]
        raise BuildError("\n".join(lines))


def _programs_of(recipe: Recipe) -> list[str]:
    if recipe.kind == "rust":  # its crates are patched, and their build scripts are linked for this machine
        return [*recipe.programs, "gcc", "patch"]
    return [*recipe.programs, *(["patch"] if any(recipe.folder.glob("*.patch")) else [])]


def _has_rust() -> bool:
    if shutil.which("cargo") is None or (rustc := shutil.which("rustc")) is None:
        return False
    version, library = (
        subprocess.run([rustc, *options], capture_output=True, text=True, check=False).stdout.strip()
        for options in (["--version"], ["--print=target-libdir", f"--target={RUST_TARGET}"])
    )
    is_new = _numbers_in(version)[:2] >= _numbers_in(RUST_VERSION)
    return is_new and bool(library) and Path(library).is_dir()


def _numbers_in(text: str) -> list[int]:
    return [int(each) for each in re.findall(r"\d+", text)]


def _names(recipes: Iterable[Recipe]) -> str:
    return ", ".join(sorted(recipe.name for recipe in recipes))


def main(group: str) -> None:
    """Check the prerequisites of a group's recipes."""
    recipes = read_recipes()
    names = [recipe.name for recipe in recipes.values() if recipe.group == group]
    check_prerequisites(with_dependencies(names, recipes), Workspace.from_environment(None))


if __name__ == "__main__":
    with exit_on_failure():
        main(sys.argv[1])
