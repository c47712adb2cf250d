"""The plugins that select, order, record and check the suites, tried on small projects."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from cpu_record import Record
from suites import always_quick

import audit_lists

ROOT = Path(__file__).parent.parent

MARKED_TESTS = """
from pytest import fixture, mark, param

def test_new(): ...
def test_long(): ...
def test_guarantee(): ...

@mark.seeds(range(10, 40), quick=2)
def test_seeded(seed): ...

@mark.slow
def test_slow(): ...

@mark.nightly
def test_nightly(): ...

@mark.slow
@mark.parametrize("nodes", [3, 5, param(50, marks=mark.nightly)])
@mark.seeds(range(100, 200, 10))
def test_batch(first, nodes): ...

@fixture(params=["shared", param("process", marks=[mark.slow, mark.one_case])])
def node(): ...

@mark.parametrize("word", ["a", "b"])
def test_both(node, word): ...
"""


def write_project(root: Path, files: dict[str, str]) -> None:
    (root / "tests").mkdir()
    (root / "pytest.ini").write_text("[pytest]\ntestpaths = tests\n")
    for name, text in files.items():
        (root / "tests" / name).write_text(text)


def run_pytest(root: Path, *options: str) -> subprocess.CompletedProcess[str]:
    env = {**os.environ, "PYTHONPATH": str(ROOT / "tests" / "support"), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-m", "pytest", "-p", "suites", "--disable-warnings", *options]
    return subprocess.run(
        command, cwd=root, env=env, capture_output=True, text=True, timeout=120, check=False
    )


@pytest.fixture
def project(tmp_path):
    long = {f"tests/test_marked.py::test_{name}": 9.0 for name in ("long", "guarantee", "removed")}
    files = {
        "test_marked.py": MARKED_TESTS,
        "durations.json": json.dumps({"functions": long, "files": {"quick": {}, "integration": {}}}),
        "always_quick.toml": "[guarantees]\nMemory = ['test_marked.py::test_guarantee']",
    }
    write_project(tmp_path, files)
    return tmp_path


def selected(root: Path, options: str) -> list[str]:
    return re.findall(r"::test_(.*)", run_pytest(root, "--collect-only", "-q", *options.split()).stdout)


@pytest.mark.parametrize(
    ("options", "cases"),
    [
        ("--quick", "new guarantee seeded[10] seeded[11] both[shared-a] both[shared-b]"),
        ("--integration", "long slow batch[100-3] batch[100-5] both[process-a]"),
        ("--slow --slow-part=first", "slow nightly batch[100-50] both[process-b]"),
        ("--slow --slow-part=rest", "batch[100-3] batch[100-5] both[process-a]"),
    ],
)
def test_marks_and_recorded_durations_decide_the_suite_of_each_case(project, options, cases):
    assert selected(project, options) == cases.split()


@pytest.mark.parametrize(
    ("options", "cases"),
    [
        ("--seeds=3 -k test_seeded", "seeded[10] seeded[11] seeded[12]"),
        ("--seed=777 -k test_seeded", "seeded[777]"),
        ("--seed-round=10", "seeded[37] seeded[38] seeded[39]"),
        ("--seed-round=11 --slow -m nightly", "batch[200-50]"),
    ],
)
def test_options_generate_seeded_cases(project, options, cases):
    assert selected(project, options) == cases.split()


def test_no_test_starts_after_the_time_for_seeds_is_used_up(project):
    assert "3 skipped" in run_pytest(project, "--seed-round=1", "--stop-at=1").stdout


@pytest.mark.parametrize("options", ["--quick --slow", "--seeds=0", "--quick --record-durations -k new"])
def test_invalid_options_are_refused(project, options):
    assert run_pytest(project, *options.split()).returncode == pytest.ExitCode.USAGE_ERROR


def test_workers_get_the_longest_file_first(tmp_path):
    files = {f"test_{name}.py": "def test_it(): ..." for name in "abc"}
    times = {"quick": {"tests/test_b.py": 1.0, "tests/test_c.py": 5.0}, "integration": {}}
    files["durations.json"] = json.dumps({"functions": {}, "files": times})
    write_project(tmp_path, files)
    done = run_pytest(tmp_path, "-p", "xdist", "-n", "1", "--dist=loadfile", "--no-loadscope-reorder", "-v")
    assert re.findall(r"PASSED tests/test_(\w)", done.stdout) == ["c", "b", "a"]


TIMED_TESTS = """
import cpu_record, pytest

clock = [0.0]
cpu_record.cpu_seconds = lambda: clock[0]

@pytest.fixture(scope="module")
def shared(): clock[0] += 20

@pytest.mark.parametrize("seconds", [1, 2])
def test_long(seconds): clock[0] += seconds

def test_short(shared): clock[0] += 0.2

def test_skipped(): pytest.skip()
"""


def test_recording_replaces_measured_times_and_keeps_the_others(tmp_path):
    before = {"tests/test_timed.py::test_skipped": 7.0, "tests/test_timed.py::test_short": 7.0}
    before |= {"tests/test_timed.py::test_removed": 7.0}
    record = {"functions": before, "files": {"quick": {"tests/test_removed.py": 1.0}, "integration": {}}}
    write_project(tmp_path, {"test_timed.py": TIMED_TESTS, "durations.json": json.dumps(record)})
    for suite in ("--quick", "--integration"):
        assert run_pytest(tmp_path, suite, "--record-durations").returncode == 0
    after = Record.read(tmp_path)
    assert after.functions == {
        "tests/test_timed.py::test_long": 3.0,
        "tests/test_timed.py::test_skipped": 7.0,
    }
    assert after.files == {
        "quick": {"tests/test_timed.py": 3.0},
        "integration": {"tests/test_timed.py": 23.2},
    }


LOST_TESTS = """
from pytest import mark, param

def test_twice(): ...
def test_twice(): ...

class Misnamed:
    def test_in_a_class(self): ...

@mark.skip
def test_skipped(): ...

@mark.parametrize("case", [])
def test_without_cases(case): ...

@mark.nightly
def test_outside_the_slow_suites(): ...

@mark.skipif(True, reason="a requirement is missing")
def test_with_a_condition(): ...

@mark.parametrize("case", [param(None, marks=mark.skip(reason="a requirement is missing"))])
def test_with_a_placeholder(case): ...
"""


def test_check_lists_the_functions_that_belong_to_no_suite(tmp_path):
    files = {
        "test_lost.py": LOST_TESTS,
        "misnamed.py": "def test_in_a_file(): ...",
        "test_ok.py": MARKED_TESTS,
    }
    files["always_quick.toml"] = "guarantees.Memory = ['test_ok.py::test_both', 'test_ok.py::test_slow']"
    write_project(tmp_path, files)
    done = run_pytest(tmp_path, "--collect-only", "--slow", "--check-suites=tests/test_ok.py")
    assert done.returncode == pytest.ExitCode.USAGE_ERROR
    lost = "in_a_file twice in_a_class skipped without_cases outside_the_slow_suites slow"
    assert re.findall(r"::test_(\w+):", done.stderr) == lost.split()


def test_every_security_guarantee_names_a_test_that_is_always_quick():
    guarantees = audit_lists.guarantees()
    listed = tuple(start for start, names in always_quick(ROOT)["guarantees"].items() if names)
    assert [line for line in guarantees if not line.startswith(listed)] == [], "see tests/always_quick.toml"
