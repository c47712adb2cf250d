"""The plugins that select and check the suites, tried on small projects."""

import re
from pathlib import Path

import pytest
from small_projects import run_pytest, write_project

pytestmark = pytest.mark.slow

MARKED_TESTS = """
from pytest import fixture, mark, param

def test_new(): ...

@mark.guarantee("files")
def test_guarantee(): ...

@mark.seeds(range(10, 40), quick=2)
def test_seeded(seed): ...

@mark.guarantee("files", "regions")
@mark.slow
def test_slow(): ...

@mark.nightly
def test_nightly(): ...

@mark.nightly
@mark.parametrize("minutes", [1, param(60, marks=mark.soak)])
def test_load(minutes): ...

@mark.upstream
def test_theirs(): ...

@mark.slow
@mark.parametrize("nodes", [3, 5, param(50, marks=mark.nightly)])
@mark.seeds(range(100, 200, 10))
def test_batch(first, nodes): ...

@fixture(params=["shared", param("process", marks=mark.slow)])
def node(): ...

@mark.parametrize("word", ["a", "b"])
def test_both(node, word): ...
"""
PAGE = """
- **Files.** They are confined.
  Key: `files`.
{more}
## Memory safety

### Invariants

| invariant | key |
| --- | --- |
| Regions are checked. | `regions` |
"""


@pytest.fixture
def project(tmp_path):
    write_project(tmp_path, {"test_marked.py": MARKED_TESTS})
    return tmp_path


def selected(root: Path, options: str) -> list[str]:
    return re.findall(r"::test_(.*)", run_pytest(root, "--collect-only", "-q", *options.split()).stdout)


@pytest.mark.parametrize(
    ("options", "cases"),
    [
        ("--quick", "new guarantee seeded[10] seeded[11] both[shared-a] both[shared-b]"),
        ("--integration", "slow batch[100-3] batch[100-5] both[process-a] both[process-b]"),
        ("--gate", "nightly load[1] batch[100-50]"),
        ("--soak", "load[60]"),
        ("--upstream", "theirs"),
        ("--slow -m nightly", "nightly load[1] load[60] theirs batch[100-50]"),
        ("--slow --guarantee=files", "guarantee slow"),
        ("--slow --guarantee=regions", "slow"),
        ("tests --quick -k both", "both[shared-a] both[shared-b]"),
    ],
)
def test_marks_decide_the_suite_of_each_case(project, options, cases):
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


def test_quick_suite_does_not_import_a_file_that_is_marked_as_a_whole(tmp_path):
    modes = "pytest.mark.parametrize('mode', ['a', pytest.param('b', marks=pytest.mark.slow)])"
    files = {
        "test_whole.py": "import missing\npytestmark = [pytest.mark.slow]",
        "test_part.py": f"import pytest\npytestmark = {modes}\ndef test_it(mode): ...",
    }
    write_project(tmp_path, files)
    assert " 1 passed, 1 deselected in " in run_pytest(tmp_path, "--quick").stdout


def test_no_test_starts_after_the_time_for_seeds_is_used_up(project):
    assert "3 skipped" in run_pytest(project, "--seed-round=1", "--stop-at=1").stdout


@pytest.mark.parametrize(
    "options", ["--quick --slow", "--gate --soak", "--seeds=0", "--stress=0", "--resume --stress=2"]
)
def test_invalid_options_are_refused(project, options):
    assert run_pytest(project, *options.split()).returncode == pytest.ExitCode.USAGE_ERROR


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
    write_project(tmp_path, files)
    (tmp_path / "AUDITING.md").write_text(PAGE.format(more=""))
    done = run_pytest(tmp_path, "--collect-only", "--slow", "--check-suites=tests/test_ok.py")
    assert done.returncode == pytest.ExitCode.USAGE_ERROR
    lost = "in_a_file twice in_a_class skipped without_cases outside_the_slow_suites"
    assert re.findall(r"::test_(\w+):", done.stderr) == lost.split()


LINKS = "- **Links.** Key: `links`.\n"


@pytest.mark.parametrize(
    ("more", "marks", "problem"),
    [
        (LINKS, "mark.guarantee('links')", None),
        (LINKS, "", "guarantee 'links' has no test"),
        (LINKS, "mark.guarantee('links'), mark.slow", "guarantee 'links' has no quick test"),
        ("", "mark.guarantee('files', 'links')", "test_it: unknown guarantee 'links'"),
        ("", "mark.guarantee(key='files')", "test_it: its `guarantee` mark has no key"),
        ("", "mark.guarantee('files'), mark.nightly", "'files', but it is nightly"),
        ("", "mark.guarantee('files'), mark.soak", "'files', but it is nightly"),
        ("- **Links.**\n", "", '"**Links.**": this guarantee has no key'),
        ("- **Links.** Key: `files`.\n", "", "also has the key 'files'"),
        ("", "mark.slow", "kv/: this folder has no quick test"),
    ],
)
def test_check_requires_the_guarantees_and_packages_in_the_regular_suites(tmp_path, more, marks, problem):
    other = f"from pytest import mark\npytestmark = [{marks}]\ndef test_it(): ..."
    write_project(tmp_path, {"test_a.py": MARKED_TESTS, "kv/test_b.py": other})
    (tmp_path / "AUDITING.md").write_text(PAGE.format(more=more))
    done = run_pytest(tmp_path, "--collect-only", "--slow", "--check-suites=tests")
    assert done.returncode == (pytest.ExitCode.USAGE_ERROR if problem else 0)
    assert (problem or "") in done.stderr
