"""`ww run --isolated`: running a program in a separate OS process."""

import pytest

pytestmark = pytest.mark.slow


def test_isolated_program_gets_stdin_and_stdout(ww, c_program):
    done = ww("run", "--isolated", "--stdin", c_program("cat"), input=b"a\nb\n")
    assert (done.returncode, done.stdout, done.stderr) == (0, b"a\nb\n", b"")


@pytest.mark.parametrize(
    ("options", "code"), [(["--deadline", "300ms"], 124), (["--cpu", "100ms"], 125)], ids=["deadline", "cpu"]
)
def test_limits_apply_to_an_isolated_program(ww, c_program, options, code):
    done = ww("run", "--isolated", *options, c_program("spin"))
    assert done.returncode == code, done.stderr
