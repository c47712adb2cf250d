"""Builds the pandas wheel for the sandbox from its source archive, because the index has none.

    python native/pandas_wheel.py [FOLDER]         # writes the wheel into FOLDER, by default dist/data

It cross-compiles with the package's own build system, the compiler of `ziglang` (`wasi_compiler.py`) and the
headers of CPython 3.14. This takes eight minutes of CPU time, and downloads 300 MB of packages.
"""

from __future__ import annotations

import shutil
import subprocess
import zipfile
from typing import TYPE_CHECKING

from source_wheels import COMPILER, Tools, fetch_source, make, pack, run, say

if TYPE_CHECKING:
    from pathlib import Path

VERSION = "3.1.2"
TOOLS = (
    "ziglang==0.17.1",
    "cython>3.1,<4",
    "meson>=1.12,<2",
    "meson-python>=0.22,<1",
    "ninja",
    "versioneer[toml]",
    "numpy>=2.0,!=2.5.0",
)
HEADERS_OF_NUMPY = "numpy>=2.6.0rc1"
CROSS_FILE = """[binaries]
c = ['{python}', '{compiler}', 'cc']
cpp = ['{python}', '{compiler}', 'c++']
ar = ['{python}', '-m', 'ziglang', 'ar']
cython = '{bin}/cython'
python = '{python}'
[host_machine]
system = 'wasi'
cpu_family = 'wasm32'
cpu = 'wasm32'
endian = 'little'
"""


def use_headers_of_numpy(tools: Tools, scratch: Path) -> None:
    """Replace the installed numpy's headers with the sandbox's, whose C types have other sizes."""
    target = [
        "--platform",
        "pyemscripten_2026_0_wasm32",
        "--python-version",
        "3.14",
        "--only-binary",
        ":all:",
    ]
    run(*tools.pip, "download", "--no-deps", "--pre", *target, "-d", scratch, HEADERS_OF_NUMPY)
    with zipfile.ZipFile(next(scratch.glob("numpy-*wasm32.whl"))) as wheel:
        names = [name for name in wheel.namelist() if "/_core/include/" in name]
        wheel.extractall(scratch / "numpy", names)
    found = subprocess.run(
        [tools.python, "-c", "import numpy; print(numpy.get_include())"],
        capture_output=True,
        text=True,
        check=True,
    )
    shutil.copytree(scratch / "numpy/numpy/_core/include", found.stdout.strip(), dirs_exist_ok=True)


def build(scratch: Path, into: Path) -> Path:
    """Build the wheel, and return its path."""
    tools = Tools(scratch)
    say(f"fetching the sources of pandas {VERSION}")
    source = fetch_source("pandas", VERSION, tools.pip, scratch / "sources")
    say("installing the tools that pandas is built with")
    run(*tools.pip, "install", *TOOLS)
    use_headers_of_numpy(tools, scratch)
    cross, python = scratch / "cross.ini", tools.python
    cross.write_text(CROSS_FILE.format(python=python, bin=tools.bin, compiler=COMPILER))
    options = [f"-D{language}_args=-msimd128 -g0 -w" for language in ("c", "cpp")]
    build, meson, environment = scratch / "build", tools.bin / "meson", tools.environment
    run(meson, "setup", build, source, "--cross-file", cross, "-Doptimization=2", *options, **environment)
    say("compiling pandas, which takes eight minutes of a processor")
    run(tools.bin / "ninja", "-C", build, **environment)
    run(meson, "install", "-C", build, "--no-rebuild", "--destdir", scratch / "installed", **environment)
    packages = next((scratch / "installed").rglob("site-packages"))
    return pack("pandas", VERSION, packages, (source / "PKG-INFO").read_bytes(), into)


if __name__ == "__main__":
    make(build)
