"""Runs the shell blocks of docs/guides/guests.md in order, and compares their output with the page."""

import os
import re
import subprocess
import sys
from importlib import metadata
from pathlib import Path

import pytest
from tiny_wheels import make_wheel

pytestmark = pytest.mark.timeout(600)  # the first Python program builds the interpreter

ROOT = Path(__file__).parents[2]
DOCUMENT = (ROOT / "docs" / "guides/guests.md").read_text(encoding="utf-8")
BLOCKS = re.findall(r"^```sh\n(.*?)^```\n(?:\n```text\n(.*?)^```\n)?", DOCUMENT, re.MULTILINE | re.DOTALL)


@pytest.fixture(scope="module")
def place(tmp_path_factory):
    try:
        metadata.version("componentize-py")
    except metadata.PackageNotFoundError:
        pytest.skip("cannot build the interpreter: pip install componentize-py")
    folder = tmp_path_factory.mktemp("guests")
    (folder / "bin").mkdir()
    ww = folder / "bin" / "ww"
    ww.write_text(f"#!{sys.executable} -P\nfrom wetware.cli.main import main\nmain()\n")
    ww.chmod(0o755)
    code = "def naturalsize(size): return f'{size / 1e6:.1f} MB'\n"
    make_wheel(folder / "index", "humanize", files={"humanize.py": code})  # in place of the index's package
    return folder


@pytest.mark.slow
@pytest.mark.parametrize("index", range(len(BLOCKS)))
def test_each_shell_example_prints_the_documented_output(place, index):
    command, said = BLOCKS[index]
    done = subprocess.run(
        ["sh", "-eu", "-c", command],
        cwd=place,
        env={
            **os.environ,
            "PATH": f"{place / 'bin'}:{os.environ['PATH']}",
            "PYTHONPATH": str(ROOT / "src"),
            "NO_COLOR": "1",
            "PIP_NO_INDEX": "1",
            "PIP_FIND_LINKS": str(place / "index"),
        },
        capture_output=True,
        text=True,
        timeout=500,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    if said:
        assert done.stdout == said


def test_guests_document_contains_runnable_shell_examples():
    assert len(BLOCKS) >= 3
    assert sum(bool(said) for _, said in BLOCKS) >= 2


@pytest.mark.parametrize("name", ["new", "build"])
def test_every_option_is_documented(name):
    import importlib

    from wetware.cli.app import COMMANDS

    module, variable, _ = COMMANDS[name]
    command = getattr(importlib.import_module(module), variable)
    options = {option for parameter in command.params for option in parameter.opts if option.startswith("-")}
    assert {option for option in options - {"--output"} if option not in DOCUMENT} == set()
