"""Failures are confirmed, flaky cases stay visible, and `--stress` repeats them."""

import asyncio
import re
import subprocess
from types import SimpleNamespace

import pytest
import virtual_time
from failure_kinds import FailureKind, kind_of_failure
from small_projects import PARALLEL, PRELUDE, run_pytest, scripted, tries, write_project


@pytest.mark.slow
@pytest.mark.parametrize("options", [(), PARALLEL], ids=["serial", "parallel"])
def test_flaky_case_runs_alone_and_is_reported_with_its_first_traceback(tmp_path, options):
    write_project(tmp_path, {"test_a.py": scripted(it="fail pass fail", other="pass")})
    done = run_pytest(tmp_path, "tests", *options)
    assert (done.returncode, tries(tmp_path, "it"), tries(tmp_path, "other")) == (0, 4, 1)
    [report] = (tmp_path / "build" / "flaky").iterdir()
    verdict = "FLAKY tests/test_a.py::test_it (alone: passed, failed, passed)\n"
    assert done.stdout.endswith(verdict)
    for text in (report.read_text(), done.stdout.partition(" 1 passed, 1 flaky in ")[2]):
        assert verdict in text
        assert "AssertionError: try 1" in text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "script"),
    [
        ("it", "fail fail fail"),
        ("it", "fail skip pass skip"),
        ("it", "fail crash"),
        ("guarded", "timeout fail"),
    ],
)
def test_case_that_does_not_pass_twice_fails_the_run(tmp_path, name, script):
    write_project(tmp_path, {"test_a.py": scripted(**{name: script})})
    done = run_pytest(tmp_path)
    assert (done.returncode, tries(tmp_path, name)) == (1, len(script.split()))
    assert f"CONFIRMED tests/test_a.py::test_{name}" in done.stdout
    assert "FLAKY" not in done.stdout


@pytest.mark.slow
def test_five_failures_run_again_and_flaky_ones_do_not_excuse_another(tmp_path):
    write_project(tmp_path, {"test_a.py": scripted(**dict.fromkeys("abcd", "fail"), e="fail fail fail")})
    done = run_pytest(tmp_path)
    assert done.returncode == 1
    assert " 1 failed, 4 flaky in " in done.stdout


@pytest.mark.slow
@pytest.mark.parametrize(
    ("other_file", "options", "reason"),
    [
        pytest.param(scripted(**dict.fromkeys("abcde", "fail")), (), "more than 5", id="six"),
        pytest.param(scripted(guarded="fail"), PARALLEL, "of a guarantee's test", id="guarantee"),
        pytest.param(scripted(searching="fail"), (), "found a violation", id="violation"),
        pytest.param(scripted(a="crash"), PARALLEL, "a worker has crashed", id="crash"),
        pytest.param("import missing", PARALLEL, "collecting the tests", id="collection"),
        pytest.param(scripted(a="pass"), ["-x"], "stopped early", id="stopped"),
        pytest.param("", ["--no-rerun"], "1 failed", id="off"),
    ],
)
def test_some_failures_fail_the_run_without_reruns(tmp_path, other_file, options, reason):
    write_project(tmp_path, {"test_a.py": scripted(it="fail"), "test_b.py": other_file})
    done = run_pytest(tmp_path, *options)
    assert (done.returncode, tries(tmp_path, "it")) == (1, 1)
    assert reason in done.stdout.splitlines()[-1]


@pytest.mark.slow
@pytest.mark.parametrize(("script", "code"), [("leak leak leak", 1), ("leak", 0)])
def test_leak_runs_its_whole_file_again_and_no_other(tmp_path, script, code):
    files = {"test_a.py": scripted(guilty=script, last="skip skip skip"), "test_b.py": scripted(other="pass")}
    write_project(tmp_path, files)
    done = run_pytest(tmp_path)
    assert (done.returncode, tries(tmp_path, "guilty"), tries(tmp_path, "other")) == (code, 3, 1)


@pytest.mark.slow
def test_leak_in_a_fixture_of_the_last_test_fails_its_own_file(tmp_path):
    guilty = PRELUDE + "@pytest.fixture\ndef held(): return act('held', 'leak')\ndef test_guilty(held): ..."
    write_project(tmp_path, {"test_a.py": guilty, "test_b.py": scripted(other="pass")})
    done = run_pytest(tmp_path, "--no-rerun")
    assert re.findall(r"(?m)^(?:FAILED|ERROR) \S*::(\w+)", done.stdout) == ["test_guilty"]


def timeout_in_virtual_time():
    with pytest.raises(TimeoutError) as raised:
        virtual_time.run(asyncio.wait_for(asyncio.sleep(2), 1))
    return raised.value


def during(first, second):
    second.__context__ = first
    return second


@pytest.mark.parametrize(
    ("mark", "phase", "error", "kind"),
    [
        ("guarantee", "call", pytest.fail.Exception("DID NOT RAISE"), FailureKind.GUARANTEE),
        ("guarantee", "call", ExceptionGroup("", [OSError(), AssertionError()]), FailureKind.GUARANTEE),
        ("guarantee", "call", during(AssertionError(), TimeoutError()), FailureKind.GUARANTEE),
        ("guarantee", "teardown", AssertionError(), FailureKind.GUARANTEE),
        ("guarantee", "call", pytest.fail.Exception("Timeout (>300.0s)"), FailureKind.ORDINARY),
        ("guarantee", "call", pytest.PytestUnraisableExceptionWarning(), FailureKind.LEAK),
        ("slow", "call", AssertionError(), FailureKind.ORDINARY),
        ("seeds", "call", KeyError(), FailureKind.VIOLATION),
        ("search", "call", AssertionError(), FailureKind.VIOLATION),
        ("search", "call", subprocess.TimeoutExpired("ww", 1), FailureKind.ORDINARY),
        ("search", "setup", OSError(), FailureKind.ORDINARY),
        ("search", "call", pytest.PytestUnhandledThreadExceptionWarning(), FailureKind.VIOLATION),
        ("search", "call", ResourceWarning(), FailureKind.LEAK),
        (None, "call", timeout_in_virtual_time(), FailureKind.VIOLATION),
        (None, "teardown", AssertionError(), FailureKind.LEAK),
    ],
)
def test_kind_of_a_failure_depends_on_its_marks_and_all_its_exceptions(mark, phase, error, kind):
    item = SimpleNamespace(fixturenames=[], function=None, get_closest_marker=lambda name: name == mark)
    assert kind_of_failure(item, phase, error) is kind


STALLED = """
import asyncio, pytest, time

stalls = []
time.sleep = stalls.append

@pytest.mark.parametrize("turns", [0, 100])
async def test_race(turns):
    stalls.clear()
    for _ in range(turns):
        await asyncio.sleep(0)
    assert not stalls
"""


@pytest.mark.slow
def test_stress_repeats_the_selected_case_with_stalls_and_without_reruns(tmp_path):
    write_project(tmp_path, {"test_a.py": STALLED})
    options = ["-p", "pytest_asyncio.plugin", "--asyncio-mode=auto", "tests/test_a.py::test_race[100]"]
    assert run_pytest(tmp_path, *options).returncode == 0
    done = run_pytest(tmp_path, *options, *PARALLEL, "--dist=loadfile", "--stress=3")
    assert " 3 failed in " in done.stdout.splitlines()[-1]
    assert len(set(re.findall(r"E +assert not (.*)", done.stdout))) == 3
