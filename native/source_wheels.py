"""The common steps for building sandbox wheels from source archives, if the index has none for WebAssembly.

`pandas_wheel.py` and `regex_wheel.py` add what each package needs.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

HERE = Path(__file__).parent
COMPILER = HERE / "wasi_compiler.py"
TAG = "cp314-cp314-wasi_0_0_0_wasm32"
LEFT_OUT = {"tests", "__pycache__"}
SOURCES = {".pyi", ".pyx", ".pxd", ".h", ".c"}
EPOCH = (1980, 1, 1, 0, 0, 0)


def say(line: str) -> None:
    """Print a progress message."""
    print(f"==> {line}", flush=True)


def run(*words: str | Path, cwd: Path | None = None, **more: str) -> None:
    """Run a command, and show its output if it fails."""
    done = subprocess.run(
        [str(word) for word in words],
        cwd=cwd,
        env=os.environ | more,
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode:
        sys.exit(f"{' '.join(map(str, words))} failed:\n{done.stdout[-4000:]}{done.stderr[-4000:]}")


class Tools:
    """A virtual environment with a package's build tools.

    Attributes:
        python, pip: The command prefixes that run them.
        environment: The variables that make a package's build cross-compile for the sandbox.
    """

    def __init__(self, scratch: Path) -> None:
        run(sys.executable, "-m", "venv", scratch / "tools")
        self.bin = scratch / "tools" / "bin"
        self.python = self.bin / "python"
        self.pip = [self.python, "-m", "pip", "-q", "--disable-pip-version-check"]
        headers = scratch / "headers"
        with tarfile.open(HERE / "python-headers.tar.xz") as archive:
            archive.extractall(headers, filter="data")
        shutil.copy(HERE / "pyconfig.h", headers)
        self.environment = {
            "PATH": os.pathsep.join((str(self.bin), os.environ.get("PATH", ""))),
            "PYTHONPATH": str(HERE / "cross"),
            "WASI_PYTHON_HEADERS": str(headers),
        }


def fetch_source(name: str, version: str, pip: list[str | Path], into: Path) -> Path:
    """Download, verify and unpack a source archive with pip, and return its folder.

    pip runs the package's build to get its name, which would compile everything for the host. So call this
    before the build tools are installed: pip then fails, and leaves the source behind.
    """
    into.mkdir()
    command = [*pip, "download", "--no-deps", "--no-binary", name, "--no-build-isolation", "--no-clean"]
    done = subprocess.run(
        [*map(str, command), "-d", str(into), f"{name}=={version}"],
        env=os.environ | {"TMPDIR": str(into)},
        capture_output=True,
        text=True,
        check=False,
    )
    found = next(into.glob(f"pip-download-*/{name}_*/PKG-INFO"), None)
    if found is None:
        sys.exit(f"the sources of {name} could not be fetched:\n{done.stdout[-4000:]}{done.stderr[-4000:]}")
    return found.parent


def pack(name: str, version: str, installed: Path, metadata: bytes, into: Path) -> Path:
    """Pack the installed files into a wheel, and return its path."""
    path = into / f"{name}-{version}-{TAG}.whl"
    info = f"{name}-{version}.dist-info"
    files = {
        str(inside): file.read_bytes()
        for file in sorted(installed.rglob("*"))
        if file.is_file()
        and LEFT_OUT.isdisjoint((inside := file.relative_to(installed)).parts)
        and file.suffix not in SOURCES
    }
    files[f"{info}/METADATA"] = metadata
    files[f"{info}/WHEEL"] = f"Wheel-Version: 1.0\nRoot-Is-Purelib: false\nTag: {TAG}\n".encode()
    files[f"{info}/RECORD"] = "".join(f"{each},,\n" for each in [*files, f"{info}/RECORD"]).encode()
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as wheel:
        for each, content in files.items():
            wheel.writestr(zipfile.ZipInfo(each, EPOCH), content, zipfile.ZIP_DEFLATED)
    return path


def make(build: Callable[[Path, Path], Path]) -> None:
    """Run a wheel's `build` function with a scratch folder and an output folder."""
    into = Path(sys.argv[1] if len(sys.argv) > 1 else HERE.parent / "dist" / "data").resolve()
    into.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="ww-wheel-") as scratch:
        wheel = build(Path(scratch), into)
    say(f"{wheel}: {wheel.stat().st_size >> 10} KiB")
