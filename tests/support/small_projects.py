"""Small projects on which the tests' own pytest plugins are tried."""

import os
import subprocess
import sys
from pathlib import Path

SETTINGS = """
[pytest]
testpaths = tests
addopts = -ra -p suites -p suite_check -p reruns -p stress -p leaks -p no:cacheprovider
filterwarnings = error::ResourceWarning
    error::pytest.PytestUnraisableExceptionWarning
markers =
    slow
    nightly
    seeds
    guarantee
    search
"""


def write_project(root, files):
    """Write files below `tests/`, and the settings for pytest."""
    (root / "pytest.ini").write_text(SETTINGS)
    for name, text in files.items():
        path = root / "tests" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)


def run_pytest(root, *options):
    env = {**os.environ, "PYTHONPATH": str(Path(__file__).parent), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    env.pop("PYTEST_ADDOPTS", None)
    command = [sys.executable, "-m", "pytest", *options]
    return subprocess.run(
        command, cwd=root, env=env, capture_output=True, text=True, timeout=280, check=False
    )
