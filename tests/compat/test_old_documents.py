"""The documented programs, examples and `ww new` projects of the previous release still work.

They are read from a checkout of that release, and run with the current code.
"""

import importlib.util
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
from versions import PREVIOUS_RELEASE, ROOT, START, TIMEOUT_SECONDS, checkout_or_skip, environment, ww

pytestmark = pytest.mark.slow
RUNNABLE = re.compile(r"^```(python|sh) run\n(.*?)^```$", re.MULTILINE | re.DOTALL)
OFFLINE = ("dial tcp", "lookup ", "module lookup disabled")


@pytest.fixture(scope="module")
def before():
    """Provide the checkout of the previous release."""
    return checkout_or_skip(PREVIOUS_RELEASE)


UPGRADE_STEP = 'next(numbers)").value == [4, 9]', 'next(numbers)").value == (4, 9)'
"""The one change that the changelog asks of these programs: a tuple no longer arrives as a list."""


@pytest.fixture
def run(before, tmp_path):
    """Run a command in the checkout with the current `ww` and `python`, and return its output."""
    tools = tmp_path / "tools"
    tools.mkdir()
    (tools / "ww").write_text(f'#!/bin/sh\nexec {shlex.quote(sys.executable)} -P -c "{START}" "$@"\n')
    (tools / "ww").chmod(0o755)
    (tools / "python").symlink_to(sys.executable)
    env = environment(ROOT, tmp_path)

    def run(*command, folder=before, expected=0):
        done = subprocess.run(
            list(map(str, command)),
            cwd=folder,
            env={**env, "PATH": f"{tools}:{env['PATH']}"},
            capture_output=True,
            text=True,
            timeout=20 * TIMEOUT_SECONDS,
            check=False,
        )
        if any(sign in done.stderr for sign in OFFLINE):
            pytest.skip("Go's module proxy is unreachable, and go-capnp is not in Go's cache")
        assert done.returncode == expected, done.stdout + done.stderr
        return done.stdout

    return run


def documented_programs(tree: Path) -> list[tuple[str, str]]:
    """Return the language and code of each runnable block in a source tree's documents."""
    texts = [path.read_text(encoding="utf-8") for path in (tree / "README.md", *tree.glob("docs/**/*.md"))]
    return [block for text in texts for block in RUNNABLE.findall(text)]


@pytest.mark.parametrize("blocks", ["changed", pytest.param("all", marks=pytest.mark.nightly)])
def test_programs_documented_in_the_previous_release_still_run(before, run, blocks):
    found = documented_programs(before)
    assert {"python", "sh"} == {language for language, _ in found}
    if blocks == "changed":  # `tests/manual` runs the others, but with the current `examples/`
        current = documented_programs(ROOT)
        found = [block for block in found if block not in current or "examples/" in block[1]]
    for language, code in found:
        upgraded = code.replace(*UPGRADE_STEP)
        run(*([sys.executable, "-W", "error"] if language == "python" else ["sh", "-eu"]), "-c", upgraded)


@pytest.mark.parametrize(
    "words",
    [
        ["cluster/three_nodes.py"],
        ["cluster/supervised.py"],
        ["python/embedding/run.py"],
        pytest.param(["raft_kv/run.py", "--kills", "1"], marks=pytest.mark.nightly),
        pytest.param(["raft_kv/cluster.py", "--kills", "1"], marks=pytest.mark.nightly),
        ["services/leader.py"],
        ["services/pipeline.py"],
    ],
    ids=lambda words: words[0],
)
def test_examples_of_the_previous_release_still_run(before, run, words):
    if importlib.util.find_spec("componentize_py") is None:
        pytest.skip("some examples need Python guests: pip install componentize-py")
    run(sys.executable, before / "examples" / words[0], *words[1:])


def test_old_python_supervisor_example_runs(run):
    said = run("ww", "run", "--grant", "executor", "examples/python/supervisor").splitlines()
    assert said[0] == "primes: [25, 168, 669]"
    assert said[-1] == "still there: ['one']"


@pytest.mark.parametrize("language", ["python", "c", pytest.param("go", marks=pytest.mark.nightly)])
def test_projects_created_by_the_previous_release_still_build_and_pass_their_tests(
    before, run, tmp_path, language
):
    ww(environment(before, tmp_path), "new", language, tmp_path / "greeter")
    project = tmp_path / "greeter"
    run("ww", "build", folder=project)
    [program] = [*project.glob("*.pyz"), *project.glob("*.wasm")]
    said = run("ww", "run", "--grant", "executor", program, "Ada", folder=project).splitlines()
    assert said[0] == "hello, Ada"
    assert len(said) > 1
    if language == "go":
        run("go", "test", ".", folder=project)
    else:
        tests = ["discover", "tests"] if language == "python" else []
        run(sys.executable, "-m", "unittest", *tests, folder=project)


@pytest.mark.nightly
def test_old_go_supervisor_example_runs(run, tmp_path):
    program = tmp_path / "supervisor.wasm"
    run("ww", "build", "examples/go/supervisor", "--output", program)
    said = run("ww", "run", "--memory", "1GiB", "--grant", "executor", program).splitlines()
    assert "first answers: true" in said
