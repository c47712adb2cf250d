"""Builds the package `wetware-data`: numpy, pandas, pydantic and regex, precompiled for the sandbox.

    python native/data_package.py [FOLDER]      # writes the wheel into FOLDER, by default dist/

Wheels that are already in FOLDER/data are reused. Building the pandas wheel takes eight minutes
(`pandas_wheel.py`), and precompiling takes four. regex is included for nltk.
"""

from __future__ import annotations

import asyncio
import platform
import subprocess
import sys
import tempfile
import zipfile
from importlib.metadata import version
from pathlib import Path

from wetware.wasm.component.linkage import ComponentLinkage
from wetware.wasm.engine import Engine
from wetware.wasm.image_memory import ImageMemories
from wetware.wasm.loading.compiler import Compiler, open_cache
from wetware.wasm.python import runner
from wetware.wasm.python.data_package import CODE, CONSTRAINTS, NAME, WHEELS
from wetware.wasm.python.interpreter_files import write_linked
from wetware.wasm.python.own_interpreter import libraries_in
from wetware.wasm.python.packaged import compile_into
from wetware.wasm.python.wheels import PYTHON, read_wheel

HERE = Path(__file__).parent
BUILT = ("pandas", "regex")
FETCHED = ("numpy>=2.6.0rc1", "pydantic-core")
EPOCH = (1980, 1, 1, 0, 0, 0)


def say(line: str) -> None:
    """Print a progress message."""
    print(f"==> {line}", flush=True)


def gather_wheels(folder: Path) -> list[Path]:
    """Return the wheels with native code, building or fetching the missing ones."""
    folder.mkdir(parents=True, exist_ok=True)
    for name in BUILT:
        if not any(folder.glob(f"{name}-*.whl")):
            subprocess.run([sys.executable, HERE / f"{name}_wheel.py", folder], check=True)
    target = [
        "--platform",
        "pyemscripten_2026_0_wasm32",
        "--python-version",
        PYTHON,
        "--only-binary",
        ":all:",
    ]
    for name in FETCHED:
        if not any(folder.glob(f"{name.partition('>')[0].replace('-', '_')}-*.whl")):
            say(f"fetching {name}")
            pip = [
                sys.executable,
                "-m",
                "pip",
                "-q",
                "--disable-pip-version-check",
                "download",
                "--no-deps",
                "--pre",
            ]
            subprocess.run([*pip, *target, "-d", folder, name], check=True)
    return sorted(folder.glob("*.whl"))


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
