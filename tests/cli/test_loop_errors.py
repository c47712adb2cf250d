"""What a node says of errors that nobody was waiting for."""

import errno
import resource

from wetware.cli.loop_errors import QUIET, LoopErrors, raise_open_files


def test_each_cause_is_said_once_in_a_while():
    said, now = [], [0.0]
    errors = LoopErrors(said.append, 15, lambda: now[0])
    full = {"message": "socket.accept() out of system resource", "exception": OSError(errno.EMFILE, "many")}
    for _ in range(1000):
        errors(None, full)
    errors(None, {"message": "something else"})
    assert len(said) == 2
    assert "(15); restart it with a higher limit (ulimit -n)" in said[0]
    assert "something else" in said[1]
    now[0] = QUIET
    errors(None, full)
    assert len(said) == 3


def test_the_limit_on_open_files_is_raised():
    before = resource.getrlimit(resource.RLIMIT_NOFILE)
    try:
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(256, before[1]), before[1]))
        assert raise_open_files() == before[1]
        assert resource.getrlimit(resource.RLIMIT_NOFILE) == (before[1], before[1])
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, before)
