"""A process whose package is replaced while it runs reports that, and never mixes versions."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

SRC = Path(__file__).parents[2] / "src"
PROGRAM = """
import os, shutil, sys
import wetware
from wetware.wasm.system.installation import InstallationReplacedError, guard_imports
from wetware.wasm.compiling.processes import _Child

package = os.path.dirname(wetware.__file__)
guard_imports()
import wetware.base.backoff
os.rename(package, package + ".old")
if sys.argv[1] == "upgraded":
    shutil.copytree(package + ".old", package)
import wetware.base.backoff
for use in (lambda: wetware.Node, lambda: _Child(low_priority=False)):
    try:
        use()
    except InstallationReplacedError as error:
        print(error)
"""


@pytest.mark.parametrize("how", ["upgraded", "removed"])
def test_import_is_refused_after_the_installed_package_has_been_replaced(tmp_path, how):
    shutil.copytree(SRC, tmp_path / "src", ignore=shutil.ignore_patterns("__pycache__"))
    done = subprocess.run(
        [sys.executable, "-P", "-c", PROGRAM, how],
        env={"PYTHONPATH": str(tmp_path / "src")},
        capture_output=True,
        text=True,
        timeout=100,
        check=False,
    )
    assert done.stderr.count("start this node again") == 1  # logged once
    assert done.stdout.count("start this node again") == 2
