"""`--resume` repeats only what has not passed on the commit, tried on small projects."""

import json
import shutil
import subprocess

import pytest
from small_projects import PARALLEL, run_pytest, scripted, tries, write_project

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not shutil.which("git"), reason="git is not installed")]


def git(root, *words):
    settings = ["-c", "user.name=Test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"]
    subprocess.run(["git", *settings, *words], cwd=root, capture_output=True, check=True)


def commit_project(root, **files):
    write_project(root, {f"{name}.py": text for name, text in files.items()})
    (root / ".gitignore").write_text("build/\n__pycache__/\n*.tries\n")
    git(root, "init")
    git(root, "add", ".")
    git(root, "commit", "--allow-empty", "--message=Add tests")


def resume(root, *options):
    return run_pytest(root, "--resume", "--no-rerun", *options)


def recorded(root):
    [record] = (root / "build" / "results").iterdir()
    return [json.loads(line) for line in record.read_text().splitlines()]


@pytest.mark.parametrize("options", [(), PARALLEL], ids=["serial", "parallel"])
def test_second_run_repeats_only_the_cases_that_have_not_passed(tmp_path, options):
    commit_project(tmp_path, test_a=scripted(good="pass", bad="fail", missing="skip"))
    first, second, third = (resume(tmp_path, *options) for _ in range(3))
    assert (first.returncode, second.returncode, third.returncode) == (1, 0, 0)
    assert [tries(tmp_path, name) for name in ("good", "bad", "missing")] == [1, 2, 2]
    assert "1 cases have passed on this commit, 1 were skipped, and 1 have failed" in first.stdout
    assert "passed only after a failure: tests/test_a.py::test_bad" in second.stdout
    assert "this run left out 3" in third.stdout
    assert resume(tmp_path, *options, "-k", "typo").returncode == pytest.ExitCode.NO_TESTS_COLLECTED


def test_killed_run_keeps_the_results_and_durations_of_finished_cases(tmp_path):
    commit_project(tmp_path, test_a=scripted(first="pass", second="crash", third="pass"))
    resume(tmp_path)
    [result] = recorded(tmp_path)
    assert (result["case"], result["outcome"]) == ("tests/test_a.py::test_first", "passed")
    assert result["seconds"] >= 0
    assert resume(tmp_path).returncode == 0
    assert [tries(tmp_path, name) for name in ("first", "second", "third")] == [1, 2, 1]


def test_results_serve_only_their_commit_and_settings(tmp_path):
    commit_project(tmp_path, test_a=scripted(it="pass"))
    resume(tmp_path)
    resume(tmp_path, "-o", "pythonpath=compiled")
    commit_project(tmp_path)
    resume(tmp_path)
    assert tries(tmp_path, "it") == 3


@pytest.mark.parametrize("name", ["tests/test_a.py", "untracked.py"])
def test_working_tree_with_changes_is_refused(tmp_path, name):
    commit_project(tmp_path, test_a=scripted(it="pass"))
    (tmp_path / name).write_text("")
    done = resume(tmp_path)
    assert done.returncode == pytest.ExitCode.USAGE_ERROR
    assert f"the working tree has changes ({name})" in done.stderr


def test_nothing_is_recorded_after_a_change_during_the_run(tmp_path):
    edits = "def test_edit(): pathlib.Path('new').touch()\ndef test_undo(): pathlib.Path('new').unlink()"
    commit_project(tmp_path, test_a=scripted(it="pass") + edits)
    done = resume(tmp_path)
    assert done.returncode == 1
    assert "the working tree has changed" in done.stdout
    assert [result["case"] for result in recorded(tmp_path)] == ["tests/test_a.py::test_it"]


@pytest.mark.parametrize("name", ["guarded", "searching"])
def test_final_failure_fails_every_later_run_on_its_commit(tmp_path, name):
    commit_project(tmp_path, test_a=scripted(**{name: "fail"}))
    runs = [resume(tmp_path) for _ in range(3)]
    assert [done.returncode for done in runs] == [1, 1, 1]
    assert f"commit a fix: tests/test_a.py::test_{name}" in runs[-1].stdout


def test_leak_repeats_its_whole_file_and_no_other(tmp_path):
    commit_project(tmp_path, test_a=scripted(guilty="leak leak", last="pass"), test_b=scripted(other="pass"))
    assert [resume(tmp_path).returncode for _ in range(2)] == [1, 1]
    assert (tries(tmp_path, "guilty"), tries(tmp_path, "other")) == (2, 1)


@pytest.mark.parametrize("script", ["fail", "leak"])
def test_reruns_confirm_a_failure_and_are_recorded(tmp_path, script):
    commit_project(tmp_path, test_a=scripted(it=script, last="pass"))
    assert [run_pytest(tmp_path, "--resume").returncode for _ in range(2)] == [0, 0]
    assert tries(tmp_path, "it") == 3


def test_one_pass_does_not_clear_a_confirmed_failure(tmp_path):
    commit_project(tmp_path, test_a=scripted(it="fail fail fail"))
    assert run_pytest(tmp_path, "--resume").returncode == 1
    again = resume(tmp_path)
    assert (again.returncode, "has failed more often than passed" in again.stdout) == (1, True)


def test_crashed_worker_fails_every_later_run_on_its_commit(tmp_path):
    commit_project(tmp_path, test_a=scripted(it="crash"))
    assert [resume(tmp_path, *PARALLEL).returncode for _ in range(2)] == [1, 1]
