"""Add the generated parts to packages: the commit, the interpreter for Python guests, and compiled modules.

If the interpreter cannot be built, the build fails: pip hides warnings, and an installation without it lacks
the tools to build it later. `WETWARE_INTERPRETER=0` omits it on purpose.

Modules run as Python unless `WETWARE_COMPILED=1` requests native code, as `make.py wheel` does for releases.
Compiling takes minutes. If it was requested and fails, the build fails.
"""

from __future__ import annotations

import contextlib
import os
import platform
import runpy
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

ROOT = Path(__file__).parent.parent
SOURCES = ROOT / "src"
MIN_PYTHON = (3, 14)
MACHINES = ("x86_64", "aarch64")
WITHOUT_INTERPRETER = (
    "to install wetware without it, set WETWARE_INTERPRETER=0 (see docs/tutorials/installation.md)"
)


def has_tools() -> bool:
    """Return whether the build tools for both are available prebuilt for this platform."""
    return platform.libc_ver()[0] == "glibc" and platform.machine() in MACHINES


def supports_this_python() -> bool:
    """Return whether this Python can import wetware."""
    return sys.version_info[:2] >= MIN_PYTHON


def makes_interpreter() -> bool:
    """Return whether to build the interpreter. Other systems than Linux cannot run it."""
    return sys.platform == "linux" and os.environ.get("WETWARE_INTERPRETER") != "0"


def makes_compiled() -> bool:
    """Return whether to compile modules, which needs a C compiler and the Python headers."""
    return os.environ.get("WETWARE_COMPILED") == "1"


def say(line: str) -> None:
    """Print a progress message to the terminal, because pip hides a build hook's output."""
    print(f"wetware: {line}", flush=True)
    with contextlib.suppress(OSError), open("/dev/tty", "w", encoding="utf-8") as terminal:  # noqa: PTH123
        if not os.isatty(1):
            terminal.write(f"\r\nwetware: {line}\r\n")


class CustomBuildHook(BuildHookInterface[Any]):
    """The Hatchling hook that adds files to a wheel or a source archive."""

    def dependencies(self) -> list[str]:
        """Return the additional build requirements."""
        if self.target_name != "wheel" or not supports_this_python():
            return []
        project = self.build_config.builder.metadata.core
        extras = project.optional_dependencies
        needed: list[str] = []
        if makes_interpreter() and has_tools():
            for_interpreter = ("wasmtime", "blake3", "packaging", "msgpack")
            needed += [need for need in project.dependencies if need.startswith(for_interpreter)]
            needed += extras["python-guests"]
        if makes_compiled():
            needed += [need for need in extras["dev"] if need.startswith(("mypy", "setuptools"))]
        return needed

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Build the files and add them to the package, unless it is editable."""
        if version == "editable":
            return
        if self.target_name == "wheel" and not supports_this_python():
            if "PIP_BUILD_TRACKER" in os.environ:  # pip builds a wheel to read its metadata, then refuses it
                return
            raise SystemExit(
                f"wetware requires Python {'.'.join(map(str, MIN_PYTHON))} or newer, but this is "
                f"{platform.python_version()}: build it with a newer Python"
            )
        self._scratch = tempfile.TemporaryDirectory()
        self._add_commit(Path(self._scratch.name), build_data["force_include"])
        if self.target_name != "wheel":
            return
        for library in SOURCES.glob("wetware/wasm/packaged_engine/*.so"):  # from `make.py engine`
            build_data["artifacts"].append(f"/{library.relative_to(ROOT)}")
            build_data["pure_python"] = False
            build_data["tag"] = f"py3-none-linux_{platform.machine()}"
        if makes_interpreter():
            self._add_interpreter(Path(self._scratch.name), build_data)
        if makes_compiled():
            self._add_compiled(Path(self._scratch.name), build_data)

    def _add_commit(self, scratch: Path, included: dict[str, str]) -> None:
        build_info = runpy.run_path(str(SOURCES / "wetware" / "base" / "distribution" / "build_info.py"))
        if commit := build_info["find_commit"](SOURCES / "wetware"):
            file = scratch / build_info["COMMIT_FILE"]
            file.write_text(f"{commit}\n", encoding="ascii")
            included[str(file)] = f"{'' if self.target_name == 'wheel' else 'src/'}wetware/{file.name}"

    def _add_interpreter(self, scratch: Path, build_data: dict[str, Any]) -> None:
        if not has_tools():
            raise SystemExit(
                f"the interpreter for Python programs needs glibc on {' or '.join(MACHINES)} to be built, "
                f"but this system is {platform.platform()}\n{WITHOUT_INTERPRETER}"
            )
        sys.path.insert(0, str(SOURCES))
        say("building the interpreter for Python programs, which takes about a minute")
        try:
            from wetware.wasm.python.packaged import build_packaged_files
            from wetware.wasm.python.runner import PACKAGED_INTERPRETER_DIRECTORY

            files = build_packaged_files(scratch)
        except Exception as error:  # noqa: BLE001 - pip shows the message, and a traceback would bury it
            raise SystemExit(
                f"cannot build the interpreter for Python programs: {str(error) or repr(error)}\n"
                f"{WITHOUT_INTERPRETER}"
            ) from None
        finally:
            sys.path.remove(str(SOURCES))
        for file in files:
            build_data["force_include"][str(file)] = str(
                PACKAGED_INTERPRETER_DIRECTORY.relative_to(SOURCES) / file.name
            )
        build_data["pure_python"] = False
        # Native code compiled from WebAssembly needs no system library.
        build_data["tag"] = f"py3-none-manylinux_2_17_{platform.machine()}"

    def _add_compiled(self, scratch: Path, build_data: dict[str, Any]) -> None:
        say("compiling modules, which takes some minutes")
        target = scratch / "compiled"
        # Use a subprocess, because the compilers exit their process on errors.
        command = [sys.executable, str(ROOT / "build_hooks/compiled_modules.py"), str(target)]
        made = subprocess.run(command, capture_output=True, text=True, check=False)
        if made.returncode:
            said = (made.stderr or made.stdout).strip()[-2_000:]
            raise SystemExit(
                f"WETWARE_COMPILED=1, and the modules cannot be compiled: {said or made.returncode}"
            )
        for file in target.rglob("*.so"):
            build_data["force_include"][str(file)] = str(file.relative_to(target))
        build_data["pure_python"] = False
        build_data.pop("tag", None)
        build_data["infer_tag"] = True  # tag the wheel for this Python version and platform

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:  # noqa: ARG002 - hatchling's
        """Remove the temporary build files."""
        if hasattr(self, "_scratch"):
            self._scratch.cleanup()
