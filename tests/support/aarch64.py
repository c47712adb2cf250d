"""An aarch64 Python under qemu: a Debian tree in a folder, plus wheels of wetware's dependencies.

Nothing is installed on the host: `mmdebstrap` unpacks the Debian packages, and `qemu-aarch64` runs them.
"""

import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
INSTALL_DIR = ROOT / "build" / "aarch64"
TOOLS = {"qemu-aarch64": "qemu-user", "mmdebstrap": "mmdebstrap"}
DEBIAN = ("sid", "http://deb.debian.org/debian")  # no stable release has Python 3.14
PACKAGES = "python3.14,libsqlite3-0,libssl3t64,libgcc-s1,libstdc++6"
PLATFORMS = ("manylinux_2_28_aarch64", "manylinux_2_17_aarch64", "manylinux2014_aarch64")


def interpreting_ww():
    """Return the `ww` command for aarch64. Its nodes interpret, because compiling under qemu takes hours."""
    program = python()
    code = (
        f"import sys; sys.executable = {str(program)!r}\n"  # used to start its child processes
        "from wetware import Node; Node.__init__.__kwdefaults__['interpreted'] = True\n"
        "from wetware.cli.main import main; main()"
    )
    return str(program), "-c", code


def python():
    """Return an executable for that Python with wetware, built once. Skip the test if it is unavailable."""
    missing = [package for tool, package in TOOLS.items() if not shutil.which(tool)]
    if missing:
        pytest.skip(f"needs Debian's packages {' and '.join(missing)}")
    program = INSTALL_DIR / "python"
    if not program.exists():
        shutil.rmtree(INSTALL_DIR, ignore_errors=True)
        INSTALL_DIR.mkdir(parents=True)
        _unpack(INSTALL_DIR / "debian")
        _install(INSTALL_DIR / "site")
    # With qemu's option -L, opening "/" would open the Debian tree, and no granted directory would be found.
    debian = INSTALL_DIR / "debian"
    libraries = f"{debian}/usr/lib/aarch64-linux-gnu"
    program.write_text(
        f'#!/bin/sh\nexport PYTHONPATH="{ROOT / "src"}:{INSTALL_DIR / "site"}"\n'
        f'exec qemu-aarch64 "{libraries}/ld-linux-aarch64.so.1" --library-path "{libraries}" '
        f'"{debian}/usr/bin/python3.14" "$@"\n'
    )
    program.chmod(0o755)
    return program


def _unpack(target):
    command = ["mmdebstrap", "--arch=arm64", "--variant=extract", f"--include={PACKAGES}"]
    suite, mirror = DEBIAN
    done = subprocess.run([*command, suite, target, mirror], capture_output=True, text=True, check=False)
    if done.returncode:
        pytest.skip(f"cannot download Debian's arm64 packages: {done.stderr[-300:]}")


def _install(target):
    needs = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]["dependencies"]
    platforms = [f"--platform={name}" for name in PLATFORMS]
    subprocess.run(
        [
            *(sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check"),
            *("--target", str(target), "--only-binary=:all:", "--python-version=3.14", *platforms, *needs),
        ],
        check=True,
    )
