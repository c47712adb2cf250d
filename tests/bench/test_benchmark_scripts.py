"""Each script in `benchmarks/` runs once with a tiny workload (`sizes.py`), and reports figures."""

import contextlib
import importlib
import json
import math
import os
import re
import runpy
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
from node_fleet import environment

ROOT = Path(__file__).parents[2]
BENCHMARKS = ROOT / "benchmarks"
SCRIPTS = runpy.run_path(str(ROOT / "make.py"))["benchmarks"](BENCHMARKS)
MEASURING_SCRIPTS = sorted(SCRIPTS.keys() - {"figures"})  # it runs the others; see test_figures.py

LAST_LINES = {
    "functions": r"resumes \d+ ms after its answer",
    "other_release": r"1 MiB write.*( +\d+\.\d+){3}",
    "raft_failover": r"5 voters.*: mean \d+ ms.*",
    "raft_log_mutants": r".*found \d of 2: .*",
    "raft_mutants": r"found \d of 1: .*",
}
"""The output of the scripts that do not write rows of JSON."""

COSTLY_PARTS = {
    "engine": ["native"],
    "guest": ["go"],
    "libraries": ["tomlkit", "openai"],
    "sandbox": ["packages"],
    "serving": ["starlette", "component"],
    "store": ["requests"],
}
"""The parts that first install or compile something large. Only the slow suite runs them."""
GO_CLIENT_PARTS = {"peers": ["calls"]}
"""The parts that the slow suite runs again with the Go client."""
INCOMPLETE_TABLES = {"packages", "serving", "store", "topics"}
"""The tables of performance.md that need a costly build, or whose rows are named after a full size."""


def run(name, arguments, **variables):
    """Run a script, check that it succeeds, and return its output."""
    with (
        tempfile.TemporaryDirectory() as folder,  # `tmp_path` is too long for the paths of Unix sockets
        tempfile.TemporaryFile("w+") as output,  # a pipe would stay open if a node outlived the script
        subprocess.Popen(
            [sys.executable, SCRIPTS[name], *arguments],
            env=environment(Path(folder), WETWARE_BENCH_TINY="1", TMPDIR=folder, **variables),
            cwd=ROOT,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,
        ) as script,
    ):
        try:
            code = script.wait()
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(script.pid, signal.SIGKILL)
            output.seek(0)
            print(text := output.read())  # also after a timeout
    if code and "the package index is out of reach" in text:
        pytest.skip("the benchmark needs packages from PyPI, which is unreachable")
    if code and "the shell package is missing" in text:
        pytest.skip("the shell package is not installed")
    if code and ("the test internet is unavailable" in text or "install SeaweedFS" in text):
        pytest.skip(text.strip())
    assert code == 0
    return text


def check_figures(path):
    rows = json.loads(path.read_text())["rows"]
    figures = [[value for value in row.values() if type(value) in (int, float)] for row in rows]
    assert any(map(any, figures)), "no figure was measured"
    assert all(row and all(map(math.isfinite, row)) for row in figures), rows


def check_tables(name, path):
    """Render the documentation's tables from the results. A renamed row raises `KeyError`."""
    figures = importlib.import_module("figures")
    for table, render in figures.BLOCKS.values():
        if figures.RUNS[table][0] == name and table not in INCOMPLETE_TABLES:
            assert len([*render(json.loads(path.read_text()))]) > 1, table


def checkout_changes():
    """Return the changes to tracked files, or nothing outside a git checkout."""
    if not (ROOT / ".git").exists():
        return b""
    command = ["git", "--no-optional-locks", "diff", "--", "benchmarks", "docs", "examples", "src"]
    return subprocess.run(command, cwd=ROOT, capture_output=True, check=False).stdout


def test_every_file_is_a_benchmark_or_is_imported_by_one():
    """A script without a `__main__` block would be left out by `make.py bench`, and by the next test."""
    files = {path.stem: path.read_text() for path in BENCHMARKS.glob("*.py")}
    imported = re.findall(r"^(?:from|import) (\w+)", "\n".join(files.values()), re.MULTILINE)
    assert not files.keys() - {*SCRIPTS, *imported}
    assert {*LAST_LINES, *COSTLY_PARTS, *GO_CLIENT_PARTS} <= SCRIPTS.keys()


@pytest.mark.nightly
@pytest.mark.timeout(900)
@pytest.mark.parametrize("name", MEASURING_SCRIPTS)
def test_benchmark_reports_figures(name, tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(BENCHMARKS)
    before = checkout_changes()
    if name in LAST_LINES:
        assert re.search(LAST_LINES[name], run(name, []))
    else:
        skipped = [f"--skip={part}" for part in COSTLY_PARTS.get(name, ())]
        run(name, [*skipped, "--json", tmp_path / "rows.json"], WETWARE_BENCH_GO_CLIENT="0")
        check_figures(tmp_path / "rows.json")
        check_tables(name, tmp_path / "rows.json")
    assert checkout_changes() == before


@pytest.mark.nightly
@pytest.mark.timeout(900)
@pytest.mark.parametrize("name", sorted({*COSTLY_PARTS, *GO_CLIENT_PARTS}))
def test_costly_parts_report_figures(name, tmp_path):
    output = run(name, [*(COSTLY_PARTS | GO_CLIENT_PARTS)[name], "--json", tmp_path / "rows.json"])
    if missing := re.search(r"go is not on PATH|go: skipped.*|numpy is skipped.*", output):
        pytest.skip(missing[0])
    assert "go build failed" not in output
    check_figures(tmp_path / "rows.json")
