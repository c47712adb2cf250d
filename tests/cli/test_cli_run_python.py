"""`-c`, `--package` and `--timeout` of `ww run`, and its hint about unused input."""

from functools import partial

import pytest
from guests_fixtures import PYTHON_GUESTS
from tiny_wheels import make_wheel

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

HINT = b"did not get this command's input"


@pytest.fixture
def wheels(tmp_path):
    """The environment in which pip finds two packages, and no index."""
    for name in "cli_given", "cli_declared":
        make_wheel(tmp_path / "wheels", name, files={f"{name}.py": "value = 7"})
    return {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": str(tmp_path / "wheels")}


def test_code_runs_like_python_c(ww):
    source = "  import sys\n  print(sys.argv, __name__, input())\n  sys.exit(3)"
    done = ww("run", "--stdin", "-c", source, "a", "--timeout", "-c", input="é\n".encode())
    assert (done.returncode, done.stderr) == (3, b"")
    assert done.stdout.decode() == "['-c', 'a', '--timeout', '-c'] __main__ é\n"
    assert ww("run", "-c", "").returncode == 0


def test_timeout_is_the_deadline_and_ignores_the_variable_for_connections(ww):
    sleep = "import time; time.sleep(9999)"
    assert ww("run", "--timeout", "10ms", "-c", sleep).returncode == 124
    assert ww("run", "-c", sleep, env={"WW_RUN_TIMEOUT": "10ms"}).returncode == 124
    assert ww("run", "--timeout", "1h", "-c", sleep, env={"WW_RUN_DEADLINE": "10ms"}).returncode == 124
    assert ww("run", "-c", "import time; time.sleep(0.1)", env={"WW_TIMEOUT": "1ms"}).returncode == 0


def test_package_adds_to_those_of_the_script_block(ww, wheels, tmp_path):
    (script := tmp_path / "a.py").write_text(
        '# /// script\n# dependencies = ["cli_declared"]\n# ///\n'
        "import cli_given; print(cli_given.value); import cli_declared"
    )
    done = ww("run", "--package", "cli_given", script, env=wheels)
    assert (done.returncode, done.stdout) == (0, b"7\n"), done.stderr
    done = ww("run", "--no-fetch", "--package", "cli_given", script, env=wheels)
    assert (done.stdout, b"No module named 'cli_declared'" in done.stderr) == (b"7\n", True)
    for words in ("--package", "cli_given", tmp_path), ("--package", "./wheels", script):
        assert ww("run", *words, env=wheels).returncode == 2


def test_cluster_run_takes_code_and_packages(fleet, wheels):
    fleet.start()
    source = "import cli_given, sys; print(cli_given.value, sys.argv)"
    done = fleet.ww("cluster", "run", "--package", "cli_given", "-c", source, "a", code=0, **wheels)
    assert done.stdout == b"7 ['-c', 'a']\n"


@pytest.mark.parametrize("switch", ["", "shared"], ids=["default", "shared"])
def test_hint_appears_only_if_a_program_reads_its_input_and_there_is_some(ww, switch):
    ww = partial(ww, env={"WW_ISOLATION": switch})
    reads = "import sys; print(len(sys.stdin.read()))"
    done = ww("run", "-c", reads, input=b"x")
    assert (done.returncode, done.stdout, HINT in done.stderr) == (0, b"0\n", True)
    assert ww("run", "-c", "pass", input=b"for the next command of a loop").stderr == b""
    assert ww("run", "-", input=reads.encode()).stderr == b""
