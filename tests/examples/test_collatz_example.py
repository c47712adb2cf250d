"""Builds `examples/collatz` with the commands of its tutorial, and runs the example's own tests."""

import re
import shutil
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from rust_sdk import CHEAP_BUILD, skip_without_rust_sdk

ROOT = Path(__file__).parents[2]
EXAMPLE = ROOT / "examples" / "collatz"
TUTORIAL = (ROOT / "docs" / "tutorials/distributed-application.md").read_text()


def run(module, *arguments):
    command = [sys.executable, "-m", module, *arguments]
    subprocess.run(command, cwd=EXAMPLE, check=True)


@pytest.mark.nightly
@pytest.mark.timeout(1800)
@pytest.mark.skipif(not shutil.which("go"), reason="Go is not installed")
@NEEDS_PYTHON_GUESTS
@pytest.mark.parametrize(
    ("count", "max_kills"), [(300, 1), pytest.param(10_000, 100, marks=pytest.mark.soak)]
)
def test_each_item_is_processed_while_nodes_are_killed(monkeypatch, tmp_path, count, max_kills):
    skip_without_rust_sdk()
    for name, value in {**CHEAP_BUILD, "COLLATZ_COUNT": count, "COLLATZ_MAX_KILLS": max_kills}.items():
        monkeypatch.setenv(name, str(value))
    builds = re.findall(r"(?m)^\$ ww (build .*)", TUTORIAL)
    assert len(builds) == 3
    for command in builds:  # in place, because cargo would compile the SDK again for each copy
        run("wetware", *command.split())
    run("pytest", "-s", "--basetemp", tmp_path / "example")


@pytest.mark.parametrize(
    ("language", "file", "indent"),
    [
        ("toml", "app.toml", 0),
        ("capnp", "collatz.capnp", 0),
        ("rust", "rust-worker/src/main.rs", 4),
        ("python", "supervisor/__main__.py", 8),
    ],
)
def test_tutorial_quotes_the_example(language, file, indent):
    (excerpt,) = re.findall(rf"(?s)```{language}\n(.*?)```", TUTORIAL)
    assert textwrap.indent(excerpt, " " * indent) in (EXAMPLE / file).read_text()
