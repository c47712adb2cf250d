"""The one line that says why a job, a function or a replica has failed."""

import subprocess
import sys

import pytest

from wetware.process.reasons import Exited, Killed
from wetware.work.core.failure_cause import failure_cause
from wetware.work.node.attempts import MAX_ERROR_LENGTH, describe_run_failure

LOGGED = "import logging, sys\ntry: {}['a']\nexcept KeyError: logging.exception('ignored')\n"
GROUP = "try: {}['a']\nexcept KeyError as error: inner = error\nraise ExceptionGroup('tasks', [inner])"


def stderr_of(source):
    return subprocess.run(
        [sys.executable, "-I", "-c", source], capture_output=True, text=True, check=False
    ).stderr


@pytest.mark.parametrize(
    ("source", "cause"),
    [
        ("raise KeyError('x')", "KeyError: 'x'"),
        (
            r"raise ValueError('invalid\n  field: amount\n\nsee docs')",
            "ValueError: invalid field: amount see docs",
        ),
        ("try: 1 / 0\nexcept Exception: raise OSError('second')", "OSError: second"),
        (GROUP, "KeyError: 'a'"),
        ("x = (", "SyntaxError: '(' was never closed"),
        (r"import sys; sys.exit('first\nbad config')", "bad config"),
        (LOGGED + r"sys.exit('line\n' * 40 + 'bad config')", "bad config"),
        ("", ""),
    ],
)
def test_cause_is_the_whole_last_exception_or_else_the_last_line(source, cause):
    assert failure_cause(stderr_of(source), max_length=100) == cause


def test_hint_follows_its_exception():
    stderr = stderr_of("import nothing") + "hint: pass `packages`\n"
    assert describe_run_failure(Exited(1), stderr) == (
        "exited with code 1: ModuleNotFoundError: No module named 'nothing' hint: pass `packages`"
    )


def test_source_line_that_starts_with_an_operator_is_no_margin():
    stderr = 'Traceback:\n  File "a.py", line 2, in f\n    | flags[name]\n      ~~~~~^^^^^^\nKeyError: 1\n'
    assert failure_cause(stderr, max_length=100) == "KeyError: 1"


def test_run_that_was_stopped_is_not_blamed_on_a_traceback_that_it_has_logged():
    stderr = stderr_of(LOGGED + "print('halfway', file=sys.stderr)")
    assert describe_run_failure(Killed(), stderr) == f"{Killed()}: halfway"


def test_long_cause_keeps_its_class_and_its_end_within_the_stored_length():
    described = describe_run_failure(Exited(1), stderr_of("raise ValueError('x' * 2000 + ' the end')"))
    assert described.startswith("exited with code 1: ValueError: xxx")
    assert described.endswith("xxx the end")
    assert len(described) <= MAX_ERROR_LENGTH
