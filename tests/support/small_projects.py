"""Small projects on which the tests' own pytest plugins are tried."""

import os
import subprocess
import sys
from pathlib import Path

SETTINGS = """
[pytest]
testpaths = tests
addopts = -ra -p suites -p suite_check -p reruns -p resuming -p stress -p leaks -p no:cacheprovider
filterwarnings = error::ResourceWarning
    error::pytest.PytestUnraisableExceptionWarning
markers =
    slow
    nightly
    seeds
    guarantee
    search
    soak
    upstream
"""
PRELUDE = """
import gc, os, pathlib, pytest, socket

def act(name, script):
    path = pathlib.Path(f"{name}.tries")
    with path.open("a") as file:
        print(os.getpid(), file=file)
    number = len(path.read_text().split())
    step = (script.split() + ["pass"] * 9)[number - 1]
    assert step != "fail", f"try {number}"
    if step == "skip":
        pytest.skip()
    if step == "timeout":
        raise TimeoutError
    if step == "crash":
        os._exit(0)
    if step == "leak":
        cycle = [socket.socket(socket.AF_UNIX)]
        cycle.append(cycle)
        gc.collect()
        return cycle
"""
PARALLEL = ("-p", "xdist", "-n", "1")
MARKS = {"guarded": '@pytest.mark.guarantee("files")\n', "searching": "@pytest.mark.search\n"}


def scripted(**scripts):
    """Return a file whose tests do the next word of their script in each run, and then pass."""
    return PRELUDE + "".join(
        f"{MARKS.get(name, '')}def test_{name}(): act({name!r}, {each!r})\n" for name, each in scripts.items()
    )


def tries(root, name):
    """Return the number of processes in which a test has run."""
    return len(set((root / f"{name}.tries").read_text().split()))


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
