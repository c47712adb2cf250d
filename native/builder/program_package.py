"""Packs recipes of programs into a distribution of their own, `wetware-shell`.

Most of the programs are under the GPL, so the wheel also contains everything that they are built from.

    shell/commands.json   the module of each command
    shell/NAME.wasm       the modules
    shell/sources/        the upstream archives, and the parts of `native/` that build them
    code/                 native code, named by the CID of its module
"""

from __future__ import annotations

import json
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

from builder.download import download
from builder.precompile import portable_code
from builder.recipe import NATIVE
from builder.steps import build, licenses_of
from builder.system import BuildError, files_in, say
from builder.workspace import Tree
from wetware.wasm.binary.cid import Cid
from wetware.wasm.python.data_package import NATIVE_CODE_FOLDER, PACKAGE_NAME
from wetware.wasm.runtime.engine import CODE_SUFFIX

if TYPE_CHECKING:
    from builder.recipe import Recipe
    from builder.workspace import Workspace

SHELL_GROUP = "shell"
DESCRIPTION = (
    "Summary: bash and Unix tools for the wetware sandbox, compiled to WebAssembly",
    "License: GPL 3 (GNU's programs), GPL 2 (git, busybox, tree, column), permissive licences (the rest)",
)
BUILD_SCRIPTS = ("build.py", "wasi_compiler.py", "pyconfig.h", "python-headers.tar.xz")
HOW_TO_BUILD = b"To build the programs, copy this folder and run: python native/build.py RECIPE\n"


def build_programs(chosen: list[Recipe], recipes: dict[str, Recipe], workspace: Workspace) -> None:
    """Build the libraries, and then two recipes at a time, because each has long steps that use one core."""
    for recipe in chosen:
        if not recipe.program:
            build(recipe, recipes, workspace)
    programs = [recipe for recipe in chosen if recipe.program]
    with ThreadPoolExecutor(min(2, workspace.jobs)) as pool:
        list(pool.map(lambda recipe: build(recipe, recipes, workspace), programs))


def program_files(recipes: list[Recipe], workspace: Workspace) -> dict[str, bytes]:
    """Return the contents of the wheel, for built recipes and all that they need."""
    commands: dict[str, str] = {}
    files = {f"{SHELL_GROUP}/sources/{name}": data for name, data in _sources(recipes, workspace).items()}
    for recipe in recipes:
        for program in recipe.program:
            path = Tree(workspace, recipe).install / f"{program.name}.wasm"
            if not path.exists():
                raise BuildError(f"{path.name} has not been built: python native/build.py {recipe.name}")
            say(f"compiling {path.name} to machine code")
            module = files[f"{SHELL_GROUP}/{path.name}"] = path.read_bytes()
            cid = Cid.of(module)
            files[f"{NATIVE_CODE_FOLDER}/{cid}{CODE_SUFFIX}"] = portable_code(cid, module, workspace)
            commands |= dict.fromkeys(program.commands, path.name)
    files[f"{SHELL_GROUP}/commands.json"] = json.dumps(commands, indent=1, sort_keys=True).encode()
    return {f"{PACKAGE_NAME}/{name}": data for name, data in files.items()}


def program_licenses(recipes: list[Recipe], workspace: Workspace) -> dict[str, bytes]:
    """Return the licences of the recipes and of zig's C library, by their paths in `.dist-info`."""
    zig = next(workspace.tools().parent.glob("lib/python3*/site-packages/ziglang"))
    names = ("LICENSE", "lib/libc/musl/COPYRIGHT", "lib/libc/wasi/LICENSE", "lib/libc/wasi/LICENSE-MIT")
    libc = {f"licenses/zig/{name}": (zig / name).read_bytes() for name in names}
    return licenses_of(recipes, workspace) | libc


def _sources(recipes: list[Recipe], workspace: Workspace) -> dict[str, bytes]:
    """Return the sources in the layout of a checkout, so that they build without downloading them again."""
    sources = [source for recipe in recipes for source in recipe.source]
    folders = [NATIVE / "builder", NATIVE / "cross", *(recipe.folder for recipe in recipes)]
    folders += [NATIVE / source.local for source in sources if source.local]
    own = [path for folder in folders for path in files_in(folder).values()]
    own += [NATIVE / name for name in BUILD_SCRIPTS]
    archives = [download(source, workspace.root / "downloads") for source in sources if not source.local]
    return {
        "README": HOW_TO_BUILD,
        **{f"native/{path.relative_to(NATIVE)}": path.read_bytes() for path in own},
        **{f"build/native/downloads/{path.name}": path.read_bytes() for path in archives},
    }
