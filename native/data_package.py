"""Builds the package `wetware-data`: numpy, pandas, pydantic and regex, precompiled for the sandbox.

    python native/data_package.py [FOLDER]      # writes the wheel into FOLDER, by default dist/

Wheels that are already in FOLDER/data are reused. Building the pandas wheel takes eight minutes
(`build.py`), and precompiling takes four. regex is included for nltk.
"""

from __future__ import annotations

import asyncio
import dataclasses
import platform
import sys
import tempfile
import zipfile
from importlib.metadata import version
from pathlib import Path

from builder.recipe import read_recipes, with_dependencies
from builder.steps import build, wheels_of
from builder.workspace import Workspace

from wetware.wasm.component.linkage import ComponentLinkage
from wetware.wasm.engine import Engine
from wetware.wasm.image_memory import ImageMemories
from wetware.wasm.loading.compiler import Compiler, open_cache
from wetware.wasm.python import runner
from wetware.wasm.python.data_package import CODE, CONSTRAINTS, NAME, WHEELS
from wetware.wasm.python.interpreter_files import write_linked
from wetware.wasm.python.own_interpreter import libraries_in
from wetware.wasm.python.packaged import compile_into
from wetware.wasm.python.wheels import read_wheel

HERE = Path(__file__).parent
EPOCH = (1980, 1, 1, 0, 0, 0)


def say(line: str) -> None:
    """Print a progress message."""
    print(f"==> {line}", flush=True)


def gather_wheels(folder: Path) -> list[Path]:
    """Return the wheels with native code, building or fetching the missing ones."""
    recipes, workspace = read_recipes(), dataclasses.replace(Workspace.from_environment(), wheels=folder)
    chosen = with_dependencies([name for name in recipes if recipes[name].group == "data"], recipes)
    for recipe in chosen:
        build(recipe, recipes, workspace)
    return [path for recipe in chosen for path in wheels_of(recipe, workspace)]


async def interpreter() -> Path:
    """Return the path of the interpreter that the modules are linked to."""
    engine = Engine()
    other = engine.with_memories(ImageMemories())
    compiler = Compiler(other, open_cache(None))
    linkage = ComponentLinkage(other, engine)
    try:
        return await runner.files(compiler, linkage)
    finally:
        await compiler.close()


def write_wheel(folder: Path, files: dict[str, bytes]) -> Path:
    """Pack files into a wheel, and return its path."""
    release = version("wetware")
    tag = f"py3-none-manylinux_2_17_{platform.machine()}"
    info = f"{NAME}-{release}.dist-info"
    files |= {
        f"{NAME}/__init__.py": b'"""numpy, pandas, pydantic and regex for programs of wetware."""\n',
        f"{info}/METADATA": f"Metadata-Version: 2.1\nName: wetware-data\nVersion: {release}\n".encode(),
        f"{info}/WHEEL": f"Wheel-Version: 1.0\nRoot-Is-Purelib: false\nTag: {tag}\n".encode(),
    }
    files[f"{info}/RECORD"] = "".join(f"{name},,\n" for name in [*files, f"{info}/RECORD"]).encode()
    path = folder / f"{NAME}-{release}-{tag}.whl"
    with zipfile.ZipFile(path, "w") as wheel:
        for name, content in files.items():
            wheel.writestr(zipfile.ZipInfo(name, EPOCH), content, zipfile.ZIP_DEFLATED)
    return path


def main() -> None:
    """Build the package."""
    folder = Path(sys.argv[1] if len(sys.argv) > 1 else HERE.parent / "dist").resolve()
    wheels = gather_wheels(folder / "data")
    base = asyncio.run(interpreter())
    libraries = {
        name: content for path in wheels for name, content in libraries_in(read_wheel(path).files).items()
    }
    files = {f"{NAME}/{WHEELS}/{path.name}": path.read_bytes() for path in wheels}
    pins = ("==".join(path.name.split("-")[:2]) for path in wheels)
    files[f"{NAME}/{CONSTRAINTS}"] = "".join(f"{pin}\n" for pin in pins).encode()
    say(f"compiling {len(libraries)} native modules, which takes four minutes of a processor")
    with tempfile.TemporaryDirectory(prefix="ww-data-") as name:
        scratch = Path(name)
        units = write_linked(
            scratch / "all.wasm", base, {f"/{name}": libraries[name] for name in sorted(libraries)}
        )
        largest = max(units.modules.values(), key=len)  # the interpreter itself, which wetware already ships
        modules = [module for module in units.modules.values() if module is not largest]
        (scratch / CODE).mkdir()
        for path in compile_into(scratch / CODE, [], modules):
            files[f"{NAME}/{CODE}/{path.name}"] = path.read_bytes()
    wheel = write_wheel(folder, files)
    say(f"{wheel}: {wheel.stat().st_size >> 20} MB, {sum(map(len, files.values())) >> 20} MB installed")


if __name__ == "__main__":
    main()
