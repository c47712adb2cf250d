"""Builds the distributions behind wetware's extras, such as `data`.

Each has the wheels of one group of recipes, with their native code and bytecode compiled in advance.
`wetware/wasm/python/data_package.py` describes the layout, and docs/reference/building-packages.md the
commands.
"""

from __future__ import annotations

import argparse
import asyncio
import email
import json
import platform
import sys
import zipfile
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from builder import wheel_file
from builder.precompile import bytecode_of, native_code_of, prepared_libraries_of
from builder.prerequisites import check_prerequisites
from builder.program_package import DESCRIPTION, SHELL_GROUP, build_programs, program_files, program_licenses
from builder.recipe import NATIVE, read_recipes, with_dependencies
from builder.steps import build, is_up_to_date, wheels_of
from builder.system import BuildError, exit_on_failure, say
from builder.workspace import Workspace
from python_wheels import pack_of

from wetware import __version__
from wetware.errors import WetwareError
from wetware.packages.guest_pip import GUEST_ENVIRONMENT_MARKERS
from wetware.wasm.python.data_package import (
    BYTECODE_FOLDER,
    INDEX_FOLDER,
    NATIVE_CODE_FOLDER,
    PACKAGE_NAME,
    PARTS_FOLDER,
    PREPARED_LIBRARIES_FOLDER,
    WHEELS_FOLDER,
)
from wetware.wasm.python.shipped_wheels import PACK_NAME
from wetware.wasm.python.wheels import normalize_package_name

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from builder.recipe import Recipe

BASE_GROUP = "data"
"""The group that all other groups of Python packages require."""
MAX_WHEEL_BYTES = 95_000_000
"""PyPI accepts files of up to 100 MB."""
ENTRY_BYTES = 1_000
"""An upper bound for a file's zip headers and its line in RECORD."""
PACKAGES_DESCRIPTION = (
    "Summary: Python packages for the wetware sandbox, compiled to WebAssembly",
    "License: Apache-2.0; each wheel in wetware_data/wheels contains its own licences",
)


def chosen_groups(names: Sequence[str], recipes: Mapping[str, Recipe]) -> list[str]:
    """Return the groups to build for the names on a command line, the base group first."""
    known = sorted({recipe.group for recipe in recipes.values()} - {""})
    if unknown := [name for name in names if name not in (*known, "all")]:
        raise BuildError(f"unknown group {unknown[0]!r}: choose from {', '.join(known)}, all")
    if set(names) == {SHELL_GROUP}:
        return [SHELL_GROUP]
    return list(dict.fromkeys([BASE_GROUP, *(known if "all" in names else names)]))


def dependency_index(wheels: Sequence[Path], available: Sequence[Path]) -> dict[str, list[str]]:
    """Return the dependencies of each wheel whose requirements the available wheels satisfy."""
    from pip._vendor.packaging.requirements import Requirement

    versions: dict[str, str] = {}
    for path in available:
        name, release = path.name.split("-")[:2]
        if versions.setdefault(normalize_package_name(name), release) != release:
            raise BuildError(f"the recipes ship two versions of {name}: keep one")
    index = {}
    for path in wheels:
        with zipfile.ZipFile(path) as wheel:
            name = min((each for each in wheel.namelist() if each.endswith(".dist-info/METADATA")), key=len)
            lines = email.message_from_bytes(wheel.read(name)).get_all("Requires-Dist", [])
        needed = [
            each
            for each in map(Requirement, lines)
            if each.marker is None or each.marker.evaluate({**GUEST_ENVIRONMENT_MARKERS, "extra": ""})
        ]
        missing = [
            str(each)
            for each in needed
            if each.extras
            or normalize_package_name(each.name) not in versions
            or not each.specifier.contains(versions[normalize_package_name(each.name)], prereleases=True)
        ]
        if missing:
            say(f"warning: no recipe has {', '.join(missing)}, so using {path.name} will need the index")
        else:
            index[path.name] = sorted({normalize_package_name(each.name) for each in needed})
    return index


def write_wheel(
    folder: Path,
    files: Mapping[str, bytes],
    name: str = "wetware-data",
    requires: Sequence[str] = (),
    *,
    description: Sequence[str] = PACKAGES_DESCRIPTION,
    licenses: Mapping[str, bytes] | None = None,
) -> Path:
    """Write one distribution, which is tied to this version of wetware. Return its path."""
    release = __version__
    fields = [
        *("Metadata-Version: 2.1", f"Name: {name}", f"Version: {release}"),
        *description,
        *(f"Requires-Dist: {each}=={release}" for each in ("wetware", *requires)),
    ]
    info = {"METADATA": "".join(f"{field}\n" for field in fields).encode()}
    info |= {f"licenses/{each}": (NATIVE.parent / each).read_bytes() for each in ("LICENSE", "NOTICE")}
    info |= licenses or {}
    tag = f"py3-none-manylinux_2_17_{platform.machine()}"
    return wheel_file.write_wheel(folder, wheel_file.file_stem(name, release), tag, files, info)


def write_group(
    folder: Path,
    group: str,
    files: Mapping[str, bytes],
    max_bytes: int = MAX_WHEEL_BYTES,
    licenses: Mapping[str, bytes] | None = None,
) -> list[Path]:
    """Write `wetware-GROUP`. Files that do not fit go to `wetware-GROUP-2` and so on, which it requires."""
    name, base = f"wetware-{group}", [] if group in (BASE_GROUP, SHELL_GROUP) else [f"wetware-{BASE_GROUP}"]
    description = DESCRIPTION if group == SHELL_GROUP else PACKAGES_DESCRIPTION
    write = partial(write_wheel, folder, description=description, licenses=licenses)
    for pattern in (f"wetware_{group}-*.whl", f"wetware_{group}_*.whl"):
        for old in folder.glob(pattern):
            old.unlink()
    whole = write(files, name, base)
    if whole.stat().st_size <= max_bytes:
        return [whole]
    with zipfile.ZipFile(whole) as wheel:
        sizes = {entry.filename: entry.compress_size + ENTRY_BYTES for entry in wheel.infolist()}
    capacity = max_bytes - sum(size for path, size in sizes.items() if path not in files)
    parts: list[dict[str, bytes]] = []
    free = 0
    for path in sorted(files):
        if sizes[path] > capacity:
            whole.unlink()
            raise BuildError(f"{path} alone exceeds the {max_bytes} bytes that a released wheel may have")
        if sizes[path] > free:
            parts.append({})
            free = capacity
        parts[-1][path] = files[path]
        free -= sizes[path]
    others = {f"{name}-{number}": part for number, part in enumerate(parts[1:], 2)}
    first = write(parts[0], name, [*base, *others])
    return [first, *(write(_in_own_folder(part, other), other) for other, part in others.items())]


def _in_own_folder(files: Mapping[str, bytes], distribution: str) -> dict[str, bytes]:
    """Move the files of a further part to paths that no other distribution has, in any version.

    pip upgrades one distribution after the other. If a file had moved from one to another, uninstalling its
    old owner would delete the file that its new owner has just installed.
    """
    folder = f"{PACKAGE_NAME}/{PARTS_FOLDER}/{distribution}"
    return {folder + path.removeprefix(PACKAGE_NAME): content for path, content in files.items()}


def write_shell(folder: Path, recipes: list[Recipe], workspace: Workspace) -> None:
    """Write `wetware-shell`, which needs no other group."""
    files, licenses = program_files(recipes, workspace), program_licenses(recipes, workspace)
    wheels = [path for recipe in recipes if recipe.kind == "wheel" for path in wheels_of(recipe, workspace)]
    files[f"{PACKAGE_NAME}/{SHELL_GROUP}/{PACK_NAME}"] = pack_of(wheels, workspace)
    for path in write_group(folder, SHELL_GROUP, files, licenses=licenses):
        say(f"{path}: {path.stat().st_size / 1e6:.0f} MB")


def main(arguments: list[str]) -> None:
    """Build the groups that the command line names."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("groups", nargs="*", metavar="GROUP", help=f"or `all`; default: {BASE_GROUP}")
    parser.add_argument("--output", type=Path, default=NATIVE.parent / "dist", help="default: dist/")
    parser.add_argument("--portable", action="store_true", help="compile for other CPUs too, for a release")
    parser.add_argument("--skip-build", action="store_true", help="pack the guest wheels that already exist")
    parser.add_argument("-j", "--jobs", type=int, help="parallel compiler processes; default: one per CPU")
    options = parser.parse_args(arguments)
    recipes, workspace = read_recipes(), Workspace.from_environment(options.jobs)
    groups = chosen_groups(options.groups, recipes)
    if not options.skip_build:
        names = [recipe.name for recipe in recipes.values() if recipe.group in groups]
        needed = with_dependencies(names, recipes)
        check_prerequisites(
            [each for each in needed if not is_up_to_date(each, recipes, workspace)], workspace
        )
    base_wheels: list[Path] = []
    base_files: set[str] = set()
    for group in groups:
        members = [recipe for recipe in recipes.values() if recipe.group == group]
        steps = with_dependencies([each.name for each in members], recipes)
        if group == SHELL_GROUP:
            build_programs([] if options.skip_build else steps, recipes, workspace)
            write_shell(options.output, steps, workspace)
            continue
        for number, recipe in enumerate([] if options.skip_build else steps, 1):
            say(f"group {group}, recipe {number} of {len(steps)}: {recipe.name}")
            build(recipe, recipes, workspace)
        wheels = sorted({path for each in members for path in wheels_of(each, workspace)} - set(base_wheels))
        for path in [path for path in wheels if not path.exists()]:
            say(f"warning: {path.name} has not been built, and is left out")
            wheels.remove(path)
        index = dependency_index(wheels, [*base_wheels, *wheels])
        files = {f"{INDEX_FOLDER}/{group}.json": json.dumps(index, indent=1).encode()}
        files |= {
            f"{PREPARED_LIBRARIES_FOLDER}/{name}": content
            for name, content in prepared_libraries_of(wheels).items()
        }
        for path in wheels:
            files[f"{WHEELS_FOLDER}/{path.name}"] = path.read_bytes()
            files[f"{BYTECODE_FOLDER}/{path.stem}.code"] = bytecode_of(path, workspace)
        code = asyncio.run(native_code_of(wheels, base_wheels, workspace, portable=options.portable))
        files |= {f"{NATIVE_CODE_FOLDER}/{name}": content for name, content in code.items()}
        # If two distributions had the same file, uninstalling one would break the other.
        files = {
            f"{PACKAGE_NAME}/{name}": content for name, content in files.items() if name not in base_files
        }
        say(f"packing group {group}: {sum(map(len, files.values())) / 1e6:.0f} MB when installed")
        for path in write_group(options.output, group, files):
            say(f"{path}: {path.stat().st_size / 1e6:.0f} MB")
        if group == BASE_GROUP:
            base_wheels, base_files = wheels, {name.partition("/")[2] for name in files}


if __name__ == "__main__":
    with exit_on_failure(WetwareError):
        main(sys.argv[1:])
