"""On macOS and Windows, the first use of a part that needs Linux raises one clear error."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

SOURCES = Path(__file__).parent.parent / "src"
# The standard library is imported first, because it would load the other system's modules.
PRETEND = """
import asyncio, ctypes, json, shutil, ssl, subprocess, sys, sysconfig, tempfile, uuid, zoneinfo
import click, click.testing
sysconfig.get_config_vars()
asyncio.new_event_loop().close()  # since Python 3.14, the first loop chooses the kind of all
sys.platform = sys.argv.pop(1)
find = ctypes.CDLL.__getitem__
ctypes.CDLL.__getitem__ = lambda library, name: find(library, name.replace("mremap", "missing_mremap"))
if sys.platform == "win32":
    sys.modules.update(dict.fromkeys(["fcntl", "grp", "pwd", "resource", "termios"]))
"""
USE_EVERY_NAME = """
import wetware, wetware.capnp, wetware.raft
errors = {}
for name in wetware.__all__:
    try:
        found = getattr(wetware, name)
        if name == "run":  # its node starts with the first call
            found("")
    except wetware.WetwareError as error:
        assert isinstance(error, ImportError)
        errors[name] = str(error)
print(json.dumps(errors))
"""
WW = "from wetware.cli.main import main; main()"


def run_on(system, code, *arguments, folder):
    environment = {name: str(folder / name) for name in ("WW_DATA", "WW_CACHE", "WW_RUNTIME")}
    return subprocess.run(
        [sys.executable, "-c", PRETEND + code, system, *arguments],
        cwd=folder,
        env={**os.environ, **environment, "PYTHONPATH": str(SOURCES)},
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )


@pytest.mark.parametrize(
    ("system", "name", "has_client"), [("darwin", "macOS", True), ("win32", "Windows", False)]
)
def test_each_public_name_works_or_raises_the_same_clear_error(tmp_path, system, name, has_client):
    done = run_on(system, USE_EVERY_NAME, folder=tmp_path)
    assert done.returncode == 0, done.stderr
    errors = json.loads(done.stdout)
    assert {"Node", "run", "Pool", "Jobs"} <= set(errors)
    (message,) = set(errors.values())
    assert f"need Linux, but this system is {name}: run wetware in " in message
    assert ("connect" not in errors) == ("wetware.connect" in message) == has_client


@pytest.mark.usefixtures("real_processes")
@pytest.mark.parametrize(
    ("system", "command"), [("darwin", "run a.wat"), ("darwin", "inspect a.wat"), ("win32", "ps")]
)
def test_command_reports_the_unsupported_system(tmp_path, system, command):
    (tmp_path / "a.wat").write_text('(module (func (export "_start")))')
    done = run_on(system, WW, *command.split(), folder=tmp_path)
    assert done.returncode != 0
    assert "need Linux, but this system is" in " ".join((done.stdout + done.stderr).split())
    assert "Traceback" not in done.stderr
