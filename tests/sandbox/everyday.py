"""Runs everyday Python snippets in every supported way, and compares them with standard Python.

A test file lists snippets under headings, and specifies inputs or expected differences by name:

    SNIPPETS = '''
    ### a product
    print(6 * 7)
    '''
    test_snippets = everyday.compare(SNIPPETS, {"a product": {"files": {"a.txt": "1"}}})

A snippet runs with `python -c` in a folder with its files, with `node.run`, in a session, and with `ww run`
with that folder granted as `/`. Stdout, the exit code, and created or changed files must be the same. If they
cannot be, `differs` gives the way and the reason.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
from dataclasses import dataclass, field
from pathlib import Path

import pytest

TIMEOUT_SECONDS = 120.0
SAME_BYTES = (".txt", ".csv", ".json", ".py", ".bin", "")
"""Files whose content is compared. Other files depend on the time or on library versions."""


@dataclass(frozen=True)
class Snippet:
    """A Python snippet.

    Attributes:
        name: its topic.
        source: its code, whose output is compared.
        files: the contents of the current directory.
        stdin: the content of standard input.
        differs: the reason for a different outcome, by way: "run", "session" or "ww run".
    """

    name: str
    source: str
    files: dict[str, str] = field(default_factory=dict)
    stdin: str = ""
    differs: dict[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class Outcome:
    """The result of running a snippet."""

    stdout: str
    code: int
    files: dict[str, bytes | None]


def _outcome(stdout, code, files):
    kept = {name: text if Path(name).suffix in SAME_BYTES else None for name, text in files.items()}
    return Outcome(stdout, code, dict(sorted(kept.items())))


def _changed(folder, snippet):
    found = {}
    for path in folder.rglob("*"):
        name = path.relative_to(folder).as_posix()
        if path.is_file() and "__pycache__" not in name:
            content = path.read_bytes()
            if content != snippet.files.get(name, "").encode() or name not in snippet.files:
                found[name] = content
    return found


def _lay_out(folder, snippet):
    folder.mkdir()
    for name, content in snippet.files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content.encode())


def _in_a_folder(snippet, folder, command):
    """Run a command in a folder with the snippet's files, and return its outcome."""
    env = {**os.environ, "PYTHONDONTWRITEBYTECODE": "1", "PYTHONUTF8": "1", "WW_DATA": f"{folder}.data"}
    done = subprocess.run(
        command,
        cwd=folder,
        env=env,
        input=snippet.stdin.encode(),
        capture_output=True,
        timeout=TIMEOUT_SECONDS,
        check=False,
    )
    return _outcome(done.stdout.decode(), done.returncode, _changed(folder, snippet)), done.stderr.decode()


def in_python(snippet, folder):
    """Run a snippet in standard Python."""
    _lay_out(folder, snippet)
    return _in_a_folder(snippet, folder, [sys.executable, "-c", snippet.source])


async def by_run(snippet, folder, node):
    """Run a snippet with `node.run`."""
    result = await node.run(snippet.source, files=snippet.files, stdin=snippet.stdin)
    return _outcome(result.stdout, result.exit_code, result.files), result.stderr


async def in_a_session(snippet, folder, node):
    """Run a snippet as the second one of a session."""
    async with node.interpreter(files=snippet.files) as python:
        await python.run("None")
        result = await python.run(snippet.source, stdin=snippet.stdin)
        return _outcome(result.stdout, result.exit_code, result.files), result.stderr


async def by_command(snippet, folder, node):
    """Run a snippet with `ww run`, next to its modules."""
    _lay_out(folder, snippet)
    program = folder.with_name("program")
    program.mkdir()
    for name, content in {**snippet.files, "__main__.py": snippet.source}.items():
        if name.endswith(".py"):
            (program / name).parent.mkdir(parents=True, exist_ok=True)
            (program / name).write_text(content, encoding="utf-8")
    start = "import sys; from wetware.cli.main import main; sys.exit(main())"
    words = ["run", "--stdin", "--dir", f"{folder}:/:rw", program]
    return _in_a_folder(snippet, folder, [sys.executable, "-P", "-c", start, *map(str, words)])


WAYS = {"run": by_run, "session": in_a_session, "ww run": by_command}


def read(text, given):
    """Parse the snippets of a text."""
    _, *parts = re.split(r"^### (.*)\n", text, flags=re.MULTILINE)
    snippets = [
        Snippet(name, source, **given.get(name, {}))
        for name, source in zip(parts[::2], parts[1::2], strict=True)
    ]
    assert given.keys() <= {snippet.name for snippet in snippets}, "something is given to nobody"
    return snippets


def compare(text, given):
    """Return a test function for the snippets of a text, to assign in a test module."""
    snippets = read(text, given)

    # Starting `ww run` costs far more than the snippet, so the integration suite does it for a sample.
    cases = [
        pytest.param(
            snippet,
            way,
            id=f"{snippet.name}-{way}",
            marks=pytest.mark.nightly if way == "ww run" and number % 4 and not snippet.differs else (),
        )
        for number, snippet in enumerate(snippets)
        for way in WAYS
    ]

    @pytest.mark.parametrize(("snippet", "way"), cases)
    async def test_snippets(snippet, way, node, tmp_path):
        expected, _ = in_python(snippet, tmp_path / "python")
        found, said = await WAYS[way](snippet, tmp_path / "here", node)
        if way in snippet.differs:
            assert found != expected, f"it does not differ any more: {snippet.differs[way]}"
        else:
            assert found == expected, said

    return test_snippets
